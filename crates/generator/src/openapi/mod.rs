//! Requests from the description of an API, in the versions 2.0 and 3.0 to 3.2 of OpenAPI.
//!
//! The crates for OpenAPI each read one version, and reject a document for a flaw in any part. A load needs only a few fields, which
//! are nearly the same in all versions.

mod document;
mod harm;
mod operation;
mod pairs;
mod reduction;
mod selection;
mod side_effects;
mod streams;
#[cfg(test)]
mod tests;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Refusal, TestOptions,
    options::OptionsExt,
    requests::{MAX_REQUESTS, Requests},
    writes::Write,
};
use operation::{Draft, Found};
use selection::Pattern;
use soak_api::{
    advice,
    advice::{Advice, TestOption},
    spec::load::Writes,
    text,
};

pub use document::{Document, Limits};
pub use reduction::reduce;

/// Maximum number of tags that an error lists.
const MAX_TAGS: usize = 40;

/// Operations that the load leaves out, such as `POST /items`, by their reason.
pub(super) type Omissions = BTreeMap<Exclusion, Vec<String>>;

/// Reason why the load leaves an operation out.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Exclusion {
    pub(super) reason: Advice,
    /// Whether the user has asked for that, so that it isn't a gap.
    pub(super) is_wanted: bool,
}

impl Exclusion {
    fn by_user() -> Self {
        Self { reason: advice![TestOption::Exclude, " names it"], is_wanted: true }
    }

    fn unwanted(reason: impl Into<Advice>) -> Self {
        Self { reason: reason.into(), is_wanted: false }
    }
}

/// Adds a request for each operation that can be sent, and returns the others.
///
/// # Errors
///
/// Returns an error if an option names something that the description doesn't have.
pub(super) fn add_requests(
    document: &Document,
    options: &TestOptions,
    requests: &mut Requests,
) -> Result<Omissions, Refusal> {
    let all = operation::read_all(document, options);
    document.check_reads().map_err(|problem| Refusal::invalid(TestOption::Openapi, problem))?;
    let (include, exclude) = (Pattern::list(&options.include), Pattern::list(&options.exclude));
    let mut unknown = find_unknown_patterns(&all, options)?;
    let mut omissions = Omissions::new();
    let mut omit = |operation: &Found, reason: Exclusion| omissions.entry(reason).or_default().push(operation.title());
    let mut drafts: Vec<(Found, Draft)> = Vec::new();
    for (operation, draft) in all {
        let is_named = |patterns: &[Pattern]| patterns.iter().any(|pattern| pattern.matches(&operation));
        match draft {
            _ if is_named(&exclude) => omit(&operation, Exclusion::by_user()),
            _ if !include.is_empty() && !is_named(&include) => {
                omit(
                    &operation,
                    Exclusion {
                        reason: advice![TestOption::Include, " doesn't name it"],
                        is_wanted: !operation.is_stub,
                    },
                );
            }
            Ok(draft) => drafts.push((operation, draft)),
            Err(reason) => {
                let is_wanted =
                    !options.methods.is_empty() && options.methods.iter().all(|it| it.to_string() != operation.method);
                omit(&operation, Exclusion { reason, is_wanted });
            }
        }
    }
    let (writes, mut drafts): (Vec<_>, Vec<_>) = drafts.into_iter().partition(|(_, draft)| draft.write.is_some());
    for (operation, draft) in selection::spread(writes, |draft| draft.invented_values) {
        let (title, name) = (operation.title(), requests.find_name(&operation.title()));
        if exclude.contains(&Pattern::Name(name.clone())) {
            unknown.retain(|it| *it != name);
            requests.reserve(name);
            omit(&operation, Exclusion::by_user());
        } else if requests.writes.len() == Writes::MAX_REQUESTS || requests.count() == MAX_REQUESTS {
            let reason = format!("a load has at most {} writes; to choose them, use ", Writes::MAX_REQUESTS);
            omit(&operation, Exclusion::unwanted(advice![reason, TestOption::Include]));
        } else if let Some(write) = draft.write.filter(|_| requests.writes.iter().all(|known| known.title != title)) {
            requests.add_write(Write { name, title, ..write });
        }
    }
    if requests.count() + drafts.len() > MAX_REQUESTS {
        drafts = selection::spread(drafts, |draft| draft.invented_values);
    } else {
        drafts.sort_by_key(|(_, draft)| draft.invented_values);
    }
    for (operation, draft) in drafts {
        let name = requests.find_name(&operation.title());
        let result = if exclude.contains(&Pattern::Name(name.clone())) {
            unknown.retain(|it| *it != name);
            // The other requests keep the names that a verdict has shown.
            requests.reserve(name);
            Err(Exclusion::by_user())
        } else if requests.count() < MAX_REQUESTS {
            draft.add_to(&operation.title(), requests).map_err(Exclusion::unwanted)
        } else {
            Err(Exclusion::unwanted(advice![
                format!("a load has at most {MAX_REQUESTS} requests; to choose them, use "),
                TestOption::Include,
                " and ",
                TestOption::Exclude
            ]))
        };
        if let Err(reason) = result {
            omit(&operation, reason);
        }
    }
    match unknown.first() {
        Some(name) => Err(Refusal::invalid(
            TestOption::Exclude,
            format!("no operation has the tag {name}, and no request has that name"),
        )),
        None => Ok(omissions),
    }
}

/// Checks that the options name parts of the description. Returns the names in `--exclude` that are no tags, which requests can still have.
fn find_unknown_patterns(
    all: &[(Found, Result<Draft, Advice>)],
    options: &TestOptions,
) -> Result<Vec<String>, Refusal> {
    let operations = || all.iter().map(|(operation, _)| operation);
    let is_unknown = |pattern: &&Pattern| !operations().any(|operation| pattern.matches(operation));
    if let Some(pattern) = Pattern::list(&options.include).iter().find(is_unknown) {
        let tags: BTreeSet<&str> = operations().flat_map(|it| &it.tags).map(String::as_str).collect();
        let tags = tags.into_iter().take(MAX_TAGS).map(|tag| text::cut(tag, 64)).collect::<Vec<_>>().join(", ");
        let tags = if tags.is_empty() { "a path starts with /".into() } else { format!("the tags are {tags}") };
        return Err(Refusal::invalid(TestOption::Include, format!("no operation matches {pattern}; {tags}")));
    }
    let is_known = |name: &str| options.is_in_path(name) || operations().any(|it| it.has_parameter(name));
    if let Some(name) = options.parameters.iter().map(|it| &it.name).find(|name| !is_known(name)) {
        return Err(Refusal::invalid(TestOption::Parameter, format!("no operation has the parameter {name}")));
    }
    let check = |pattern: &Pattern| match pattern {
        Pattern::Name(name) => Ok(name.clone()),
        _ => Err(Refusal::invalid(TestOption::Exclude, format!("no operation matches {pattern}"))),
    };
    Pattern::list(&options.exclude).iter().filter(is_unknown).map(check).collect()
}
