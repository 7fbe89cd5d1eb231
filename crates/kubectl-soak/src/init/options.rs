//! Options of `init`.

use std::path::PathBuf;

use super::{
    credentials::{SecretHeader, SecretKey},
    faults::Selection,
    openapi::{Method, Pattern},
    requests::{Varying, find_placeholders},
    script::{Script, Tool},
};
use soak_api::{Duration, spec::load::MAX_RATE};

/// Options that adapt the soak.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(group = clap::ArgGroup::new("requests").multiple(true))]
pub struct Shape {
    /// Duration of the run. A longer run finds slower leaks, and repeats the faults more often. All faults need 8m, which is the default of test.
    /// For init, it defaults to 5m, and to about 16m with --faults all. With --new-image, it defaults to about 10m.
    #[arg(long)]
    pub duration: Option<Duration>,
    /// Faults, separated by commas: all, stall, reset, dead-connections, burst, abort, connect-and-close, unknown-paths, restart and kill.
    /// A minus leaves one out, as in all,-burst. Defaults to all for test, to restart,kill for init, and to no fault with --new-image.
    #[arg(long, value_name = "LIST", allow_hyphen_values = true)]
    pub faults: Option<Selection>,
    /// Image of a release. The soak rolls it out, compares it with the current one, and rolls it back. The faults then test this image.
    #[arg(long, value_name = "IMAGE")]
    pub new_image: Option<String>,
    /// Intended change of the release: an operation such as "GET /cart", a field such as price, or both, as in "GET /items: [].price".
    #[arg(long, value_name = "CHANGE", requires = "new_image", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub accept: Vec<String>,
    /// Container of the application. Defaults to the one that serves the clients, or whose repository --new-image names.
    #[arg(long, value_name = "NAME")]
    pub container: Option<String>,
    /// Number of requests per second. With 0, the soak sends no load. Defaults to 50 for each of up to four replicas, and to 5 for plain TCP.
    #[arg(long, value_parser = clap::value_parser!(u32).range(..=i64::from(MAX_RATE)), conflicts_with = "script")]
    pub rate: Option<u32>,
    /// Name or number of the port that gets the load. Defaults to the one for clients.
    #[arg(long)]
    pub port: Option<String>,
    /// Path that the load gets with HTTP. Can be repeated. Each request replaces `{uuid}` with a random UUID, and `n` in braces with a new
    /// number. Defaults to the path of a probe of the port.
    #[arg(long, conflicts_with = "script", group = "requests")]
    pub path: Vec<String>,
    /// Description of the API whose operations the load sends: a file, or a path of the service such as /openapi.json. It can have the
    /// version 2.0, 3.0, 3.1 or 3.2, as JSON or YAML.
    #[arg(long, value_name = "FILE|PATH", conflicts_with = "script", group = "requests")]
    pub openapi: Option<String>,
    /// Methods of the operations that the load sends, separated by commas. Defaults to GET,HEAD.
    #[arg(long, value_name = "LIST", value_delimiter = ',', ignore_case = true, requires = "openapi")]
    pub methods: Vec<Method>,
    /// Operations that the load may send, separated by commas: a path with all below it such as /items, an operation such as "GET /items", or a
    /// tag. Defaults to all.
    #[arg(long, value_name = "LIST", value_delimiter = ',', requires = "openapi")]
    pub include: Vec<Pattern>,
    /// Operations that the load leaves out, as in --include, or by the names of their requests.
    #[arg(long, value_name = "LIST", value_delimiter = ',', requires = "openapi")]
    pub exclude: Vec<Pattern>,
    /// Start of the paths of all operations, such as /api/v1. Defaults to that in the description.
    #[arg(long, value_name = "PATH", requires = "openapi")]
    pub base_path: Option<String>,
    /// Value of a parameter of the paths or operations, such as realm=master, or a range such as id=1..100. Can be repeated, and several
    /// values of one name take turns.
    #[arg(long, value_name = "NAME=VALUE", requires = "requests", value_parser = parse_parameter)]
    pub parameter: Vec<(String, String)>,
    /// Key of a Secret with a bearer token for the requests of the load.
    #[arg(long, value_name = "SECRET/KEY", conflicts_with = "script")]
    pub token_from: Option<SecretKey>,
    /// Header of the requests of the load, with the key of a Secret that has its value. Can be repeated.
    #[arg(long, value_name = "NAME=SECRET/KEY", conflicts_with = "script")]
    pub header_from: Vec<SecretHeader>,
    /// Script for k6 that sends the load. The variable `BASE_URL` has the URL of the Service.
    #[arg(long, value_name = "FILE", group = "script")]
    pub k6: Option<PathBuf>,
    /// Script for Locust that sends the load.
    #[arg(long, value_name = "FILE", group = "script")]
    pub locust: Option<PathBuf>,
    /// Image that runs the script. Defaults to the official one.
    #[arg(long, requires = "script")]
    pub image: Option<String>,
    /// Resource whose leaks and residues are accepted, such as heap, or a part of the name of a function, class, file or peer. Can be repeated.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub ignore: Vec<String>,
    /// Regular expression for lines of the log that are accepted. Can be repeated.
    #[arg(long, value_name = "PATTERN", value_parser = parse_pattern)]
    pub ignore_log: Vec<String>,
    /// Cron schedule, which only `init` has.
    #[arg(skip)]
    pub schedule: Option<String>,
    /// Settings that only `test` has.
    #[arg(skip)]
    pub test: Option<Test>,
}

/// Soak that `test` starts.
#[derive(Clone, Debug)]
pub struct Test {
    /// End of the names of its objects, which makes them unique.
    pub suffix: String,
    pub stops_on_finding: bool,
}

fn parse_parameter(text: &str) -> Result<(String, String), &'static str> {
    match text.split_once('=') {
        Some((name, value)) if !name.is_empty() && !value.is_empty() => {
            Ok((name.trim_matches(['{', '}']).to_owned(), value.to_owned()))
        }
        _ => Err("must be NAME=VALUE, such as realm=master"),
    }
}

/// Returns both ends of a range such as `1..100`, which includes them.
fn parse_range(text: &str) -> Option<(i64, i64)> {
    let (min, max) = text.split_once("..")?;
    Some((min.parse().ok()?, max.parse().ok()?)).filter(|(min, max)| min <= max)
}

fn parse_pattern(text: &str) -> Result<String, String> {
    match regex::Regex::new(text) {
        Ok(pattern) if pattern.is_match("") => Err("must not match every line".into()),
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!("must be a regular expression: {error}")),
    }
}

impl Shape {
    /// Returns whether the user has named the requests.
    pub(super) const fn has_paths(&self) -> bool {
        !self.path.is_empty() || self.openapi.is_some()
    }

    pub(super) const fn has_script(&self) -> bool {
        self.k6.is_some() || self.locust.is_some()
    }

    /// Returns the values that the user has given a parameter.
    pub(super) fn values_of(&self, name: &str) -> Option<Varying> {
        let given = self.parameter.iter().filter(|(own, _)| own == name);
        let values: Vec<String> = given.map(|(_, value)| value.clone()).collect();
        match &values[..] {
            [] => None,
            [only] if let Some((min, max)) = parse_range(only) => Some(Varying::Range(min, max)),
            _ => Some(Varying::Choice(values)),
        }
    }

    /// Returns whether a value of `--path` has a placeholder with a name.
    pub(super) fn is_in_path(&self, name: &str) -> bool {
        self.path.iter().flat_map(|path| find_placeholders(path)).any(|(_, own)| own == name)
    }

    /// Returns whether the soak has all faults and the shortest duration by default.
    pub(super) const fn is_short(&self) -> bool {
        self.test.is_some() && self.new_image.is_none()
    }

    pub(super) fn methods(&self) -> &[Method] {
        if self.methods.is_empty() { &[Method::Get, Method::Head] } else { &self.methods }
    }

    /// Returns the names of the headers whose values come from Secrets.
    pub(super) fn secret_headers(&self) -> Vec<&str> {
        let token = self.token_from.as_ref().map(|_| "Authorization");
        self.header_from.iter().map(|header| header.name.as_str()).chain(token).collect()
    }
    pub(super) fn read_script(&self) -> Result<Option<Script>, String> {
        let k6 = self.k6.as_ref().map(|path| (Tool::K6, path));
        let script = k6.or(self.locust.as_ref().map(|path| (Tool::Locust, path)));
        script.map(|(tool, path)| Script::read(tool, path, self.image.as_deref())).transpose()
    }
}
