//! Meaning and limits of the options.

use regex::RegexBuilder;

use crate::{
    Refusal, TestOptions, Workload,
    requests::{Varying, find_placeholders},
    selection::{self, Selection},
    slips, writes,
};
use soak_api::spec::{
    criteria::MAX_ACCEPTED_CHANGES,
    test::{Method, TestSpec, is_name},
};
use soak_api::{advice, advice::TestOption};

/// Maximum number and length of the exceptions of a monitor.
const MAX_IGNORED: usize = 16;
const MAX_IGNORED_BYTES: usize = 160;
/// Times for a recovery. The load must be healthy for 5 seconds of them, and a step has 30 minutes.
const RECOVERY_SECONDS: std::ops::RangeInclusive<u64> = 10..=1_200;
/// Maximum number of expected statuses.
const MAX_STATUSES: usize = 8;
/// Maximum length of the text that ends a job.
const MAX_UNTIL_BYTES: usize = 256;
/// Maximum size of a compiled pattern.
const MAX_PATTERN_BYTES: usize = 1 << 20;

/// Checks what doesn't depend on the workload.
pub fn check_options(options: &TestOptions) -> Result<(), Refusal> {
    for (option, values) in [(TestOption::Ignore, &options.ignore), (TestOption::IgnoreLog, &options.ignore_log)] {
        if values.len() > MAX_IGNORED || values.iter().any(|value| value.len() > MAX_IGNORED_BYTES) {
            return Err(Refusal::invalid(
                option,
                format!("must be given at most {MAX_IGNORED} times, with at most {MAX_IGNORED_BYTES} bytes"),
            ));
        }
    }
    for pattern in &options.ignore_log {
        check_pattern(pattern).map_err(|problem| Refusal::invalid(TestOption::IgnoreLog, problem))?;
    }
    if options.accept.len() > MAX_ACCEPTED_CHANGES {
        return Err(Refusal::invalid(
            TestOption::Accept,
            format!("must be given at most {MAX_ACCEPTED_CHANGES} times"),
        ));
    }
    if !options.accept.is_empty() && options.new_image.is_none() {
        return Err(Refusal::invalid(TestOption::Accept, advice!["requires ", TestOption::NewImage]));
    }
    let is_percentage = |text: &String| {
        text.strip_suffix('%').and_then(|number| number.parse().ok()).is_some_and(|it: f64| (0.0..100.0).contains(&it))
    };
    if !options.max_failure_rate.as_ref().is_none_or(is_percentage) {
        return Err(Refusal::invalid(TestOption::MaxFailureRate, "must be a percentage below 100%, such as 0.1%"));
    }
    if options.max_latency.is_some_and(|limit| limit.as_std().is_zero()) {
        return Err(Refusal::invalid(TestOption::MaxLatency, "must be positive, such as 500ms"));
    }
    if options.recovery_timeout.is_some_and(|time| !RECOVERY_SECONDS.contains(&time.as_std().as_secs())) {
        return Err(Refusal::invalid(TestOption::RecoveryTimeout, "must be from 10s to 20m"));
    }
    if options.expected_status.len() > MAX_STATUSES
        || options.expected_status.iter().any(|status| !(300..500).contains(status))
    {
        return Err(Refusal::invalid(
            TestOption::ExpectStatus,
            format!("must be at most {MAX_STATUSES} statuses from 300 to 499"),
        ));
    }
    if options.body.is_some() && options.write.is_none() {
        return Err(Refusal::invalid(TestOption::Body, advice!["requires ", TestOption::Write]));
    }
    if options.write.is_some() && options.rate == Some(0) {
        return Err(Refusal::invalid(
            TestOption::Write,
            advice!["needs a load, so it must not be set together with ", TestOption::Rate.set(0)],
        ));
    }
    if options.via.is_some() && options.via_service().is_none() {
        return Err(Refusal::invalid(TestOption::Via, "must be service/NAME"));
    }
    if options.via.is_some() && options.rate == Some(0) {
        return Err(Refusal::invalid(
            TestOption::Via,
            advice!["needs a load, so it must not be set together with ", TestOption::Rate.set(0)],
        ));
    }
    if options.until.as_ref().is_some_and(|text| text.trim().is_empty() || text.len() > MAX_UNTIL_BYTES) {
        return Err(Refusal::invalid(TestOption::Until, format!("must be text with at most {MAX_UNTIL_BYTES} bytes")));
    }
    if options.oauth2.is_some() && options.token_from.is_some() {
        return Err(Refusal::invalid(
            TestOption::Oauth2,
            advice!["must not be set together with ", TestOption::TokenFrom],
        ));
    }
    writes::parse(options)?;
    Selection::new(&options.faults, false).resolve()?;
    slips::check(options)
}

/// Checks a test without its workload. The parser of the command line has the same rules for its options.
pub fn check_test(test: &TestSpec) -> Result<(), Refusal> {
    let TestSpec { options, openapi, k6, locust, .. } = test;
    let (has_openapi, has_script) = (openapi.is_some(), k6.is_some() || locust.is_some());
    let of_requests = [
        (TestOption::Path, !options.paths.is_empty()),
        (TestOption::Write, options.write.is_some()),
        (TestOption::Rate, options.rate.is_some()),
        (TestOption::ExpectStatus, !options.expected_status.is_empty()),
        (TestOption::TokenFrom, options.token_from.is_some()),
        (TestOption::HeaderFrom, !options.headers_from.is_empty()),
        (TestOption::Oauth2, options.oauth2.is_some()),
        (TestOption::Openapi, has_openapi),
        (TestOption::Locust, k6.is_some() && locust.is_some()),
    ];
    if let Some((option, _)) = of_requests.iter().find(|(_, is_set)| *is_set && has_script) {
        return Err(Refusal::invalid(*option, "must not be set together with a script"));
    }
    let of_operations = [
        (TestOption::Methods, !options.methods.is_empty()),
        (TestOption::Include, !options.include.is_empty()),
        (TestOption::Exclude, !options.exclude.is_empty()),
        (TestOption::BasePath, options.base_path.is_some()),
        (TestOption::Parameter, !options.parameters.is_empty() && options.paths.is_empty()),
    ];
    if let Some((option, _)) = of_operations.iter().find(|(_, is_set)| *is_set && !has_openapi) {
        return Err(Refusal::invalid(*option, advice!["requires ", TestOption::Openapi]));
    }
    if options.image.is_some() && !has_script {
        return Err(Refusal::invalid(
            TestOption::Image,
            advice![
                "requires ",
                TestOption::K6,
                " or ",
                TestOption::Locust,
                "; to test a release, use ",
                TestOption::NewImage
            ],
        ));
    }
    if openapi.as_ref().is_some_and(|it| it.path.is_some() == it.config_map_key_ref.is_some()) {
        return Err(Refusal::invalid(TestOption::Openapi, "must have exactly one of path and configMapKeyRef"));
    }
    check_options(options)
}

/// Checks one item of `--faults`, and returns it.
pub fn check_fault(name: &str) -> Result<String, String> {
    selection::find(name.trim().trim_start_matches('-')).map(|_| name.to_owned())
}

/// Checks a value of `--ignore-log`, and returns it.
pub fn check_pattern(text: &str) -> Result<String, String> {
    match RegexBuilder::new(text).size_limit(MAX_PATTERN_BYTES).build() {
        Ok(pattern) if pattern.is_match("") => Err("must not match every line".into()),
        Ok(_) => Ok(text.to_owned()),
        Err(error) => Err(format!("must be a regular expression: {error}")),
    }
}

/// Questions about the options.
pub(crate) trait OptionsExt {
    /// Returns whether the user has named the requests.
    fn has_paths(&self, workload: &Workload) -> bool;
    /// Returns the name of the Service in `--via`.
    fn via_service(&self) -> Option<&str>;

    /// Returns the values that the user has given a parameter.
    fn values_of(&self, name: &str) -> Option<Varying>;
    /// Returns the same for a placeholder in a path, where `n` and `uuid` vary by default.
    fn values_of_placeholder(&self, name: &str) -> Option<Varying>;
    /// Returns whether a path has a placeholder with a name.
    fn is_in_path(&self, name: &str) -> bool;
    fn methods(&self) -> &[Method];
    /// Returns whether the findings about a resource are allowed.
    fn ignores(&self, resource: &str) -> bool;
    /// Returns the names of the headers whose values come from Secrets.
    fn secret_headers(&self) -> Vec<&str>;
}

impl OptionsExt for TestOptions {
    fn has_paths(&self, workload: &Workload) -> bool {
        !self.paths.is_empty() || self.write.is_some() || workload.description.is_some()
    }

    fn via_service(&self) -> Option<&str> {
        let (kind, name) = self.via.as_ref()?.split_once('/')?;
        (["service", "services", "svc"].contains(&&*kind.to_lowercase()) && is_name(name)).then_some(name)
    }

    fn values_of(&self, name: &str) -> Option<Varying> {
        let given = self.parameters.iter().filter(|it| it.name == name);
        let values: Vec<String> = given.map(|it| it.value.clone()).collect();
        match &values[..] {
            [] => None,
            [only] if let Some((min, max)) = parse_range(only) => Some(Varying::Range(min, max)),
            _ => Some(Varying::Choice(values)),
        }
    }

    fn values_of_placeholder(&self, name: &str) -> Option<Varying> {
        self.values_of(name).or(match name {
            "n" => Some(Varying::Counter),
            "uuid" => Some(Varying::Uuid),
            _ => None,
        })
    }

    fn is_in_path(&self, name: &str) -> bool {
        self.paths.iter().flat_map(|path| find_placeholders(path)).any(|(_, own)| own == name)
    }

    fn methods(&self) -> &[Method] {
        if self.methods.is_empty() { &[Method::Get, Method::Head] } else { &self.methods }
    }

    fn ignores(&self, resource: &str) -> bool {
        self.ignore.iter().any(|name| name == resource)
    }

    fn secret_headers(&self) -> Vec<&str> {
        let token = (self.token_from.is_some() || self.oauth2.is_some()).then_some("Authorization");
        self.headers_from.iter().map(|header| header.name.as_str()).chain(token).collect()
    }
}

/// Returns both ends of a range such as `1..100`, which includes them.
pub(crate) fn parse_range(text: &str) -> Option<(i64, i64)> {
    let (min, max) = text.split_once("..")?;
    Some((min.parse().ok()?, max.parse().ok()?)).filter(|(min, max)| min <= max)
}
