//! HTTP requests of a generated load, with the variables that change their URLs.

use std::{collections::BTreeSet, sync::LazyLock};

use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use regex::Regex;

use crate::{Refusal, TestOptions, options::OptionsExt, writes::Write};
use soak_analysis::load::MAX_NAMES;
use soak_api::{advice::TestOption, text};
use soak_load_config::escape;

/// Characters that the path of a probe can have, but a URL can't.
pub(crate) const UNSAFE_IN_URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');
/// Maximum number of requests, and of variables, of a load.
pub(crate) const MAX_REQUESTS: usize = MAX_NAMES;
const MAX_VARIABLES: usize = 16;
/// Maximum length of a name without the number that makes it unique.
const MAX_NAME: usize = 37;

/// Value that changes with each request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Varying {
    /// A number that no earlier request had.
    Counter,
    Uuid,
    /// A random number between two bounds.
    Range(i64, i64),
    Choice(Vec<String>),
}

/// Responses with which a request succeeds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Expectation {
    /// A probe or the user has named the request.
    #[default]
    Success,
    /// The request has invented values, or needs a permission, so the application may reject it.
    NoServerError,
    /// Nothing names a path, so any answer of the application counts.
    AnyAnswer,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HttpRequest {
    pub(crate) name: String,
    /// Method and path as the user knows them. Empty for the path of a probe.
    pub(crate) title: String,
    /// Method other than `GET`.
    pub(crate) method: Option<String>,
    /// Path with its query, in which `$(NAME)` stands for a variable.
    pub(crate) path: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Option<String>,
    pub(crate) expectation: Expectation,
}

/// Requests of a load.
#[derive(Clone, Debug, Default)]
pub(crate) struct Requests {
    pub(crate) all: Vec<HttpRequest>,
    pub(crate) writes: Vec<Write>,
    pub(crate) variables: Vec<(String, Varying)>,
    reserved: Vec<String>,
    /// Names of the placeholders in queries that have no value.
    pub(crate) unfilled: BTreeSet<String>,
}

impl Requests {
    /// Adds a request, and makes its name valid and unique.
    pub(crate) fn add(&mut self, request: HttpRequest) {
        self.all.push(HttpRequest { name: self.find_name(&request.name), ..request });
    }

    /// Returns the name that the next request with a title gets.
    pub(crate) fn find_name(&self, title: &str) -> String {
        let words = title.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let words = words.collect::<Vec<_>>().join("-").to_ascii_lowercase();
        let start = text::head(&words, MAX_NAME).trim_end_matches('-');
        let mut candidates = [start.to_owned()].into_iter().chain((2..100).map(|number| format!("{start}-{number}")));
        let is_free = |name: &String| !self.reserved.contains(name) && self.all.iter().all(|known| known.name != *name);
        candidates.find(is_free).unwrap_or_default()
    }

    /// Adds a write, and makes its name valid and unique.
    pub(crate) fn add_write(&mut self, write: Write) {
        let name = self.find_name(&write.name);
        self.reserve(name.clone());
        self.writes.push(Write { name, ..write });
    }

    /// Returns the number of requests and writes, which share one limit.
    pub(crate) const fn count(&self) -> usize {
        self.all.len() + self.writes.len()
    }

    /// Keeps a name from being used.
    pub(crate) fn reserve(&mut self, name: String) {
        self.reserved.push(name);
    }

    /// Adds the request for a value of `--path`. Its placeholders get the values of `--parameter`, and `{n}` and `{uuid}` vary.
    pub(crate) fn add_path(&mut self, name: &str, path: &str, options: &TestOptions) -> Result<(), Refusal> {
        let mut request = HttpRequest { name: name.to_owned(), path: encode_path(path), ..HttpRequest::default() };
        for (placeholder, name) in find_placeholders(path) {
            let varying = match options.values_of_placeholder(name) {
                Some(Varying::Choice(values)) if values.len() == 1 => {
                    request.path = request.path.replace(placeholder, &escape(&values[0]).to_string());
                    continue;
                }
                Some(varying) => varying,
                None => {
                    self.unfilled.insert(name.to_owned());
                    continue;
                }
            };
            // Not each number of a range is the ID of an object.
            if !matches!(varying, Varying::Choice(_)) {
                request.expectation = Expectation::NoServerError;
            }
            let too_many = || {
                Refusal::invalid(TestOption::Parameter, format!("a load has at most {MAX_VARIABLES} values that vary"))
            };
            request.path = request.path.replace(placeholder, &self.refer_to(varying).ok_or_else(too_many)?);
        }
        self.add(HttpRequest { title: format!("GET {path}"), ..request });
        Ok(())
    }

    /// Returns the text that stands for a variable, or `None` if the load has no room for it.
    pub(crate) fn refer_to(&mut self, varying: Varying) -> Option<String> {
        if let Some((name, _)) = self.variables.iter().find(|(_, known)| *known == varying) {
            return Some(format!("$({name})"));
        }
        if self.variables.len() == MAX_VARIABLES {
            return None;
        }
        let name = match varying {
            Varying::Counter => "n".to_owned(),
            Varying::Uuid => "uuid".to_owned(),
            Varying::Range(..) => format!("number{}", self.variables.len() + 1),
            Varying::Choice(_) => format!("choice{}", self.variables.len() + 1),
        };
        let reference = format!("$({name})");
        self.variables.push((name, varying));
        Some(reference)
    }
}

/// Returns the placeholders of a path as routers write them, such as `{id}` or `{id:int}`, each with its name.
pub(crate) fn find_placeholders(path: &str) -> impl Iterator<Item = (&str, &str)> {
    static PLACEHOLDER: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r"\{([A-Za-z_][\w.-]*)(?::[^{}\s]*)?\}").expect("the pattern is constant"));
    PLACEHOLDER.captures_iter(path).map(|found| found.extract()).map(|(whole, [name])| (whole, name))
}

/// Returns a path that a user or a probe has named as the end of a URL.
pub(crate) fn encode_path(path: &str) -> String {
    format!("/{}", utf8_percent_encode(path.trim_start_matches('/'), UNSAFE_IN_URL))
}
