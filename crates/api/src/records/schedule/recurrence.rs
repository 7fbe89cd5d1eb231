//! Comparison of a failed run with the earlier runs of its schedule.

use std::collections::{BTreeMap, BTreeSet};

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::HistoryEntry;
use crate::text;

/// Maximum number of changes that are stored, and that a sentence names.
const MAX_CHANGES: usize = 16;
const MAX_NAMED_CHANGES: usize = 3;
/// Maximum length of a changed value in bytes.
const MAX_VALUE: usize = 120;
/// Maximum number of values in the command of a search.
const MAX_CANDIDATES: usize = 32;
/// Length of a digest that tells two images apart, with its algorithm.
const SHORT_DIGEST: usize = "sha256:".len() + 12;

/// Earlier run of the same schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct EarlierRun {
    /// Name of the run.
    pub name: String,
    /// Time at which the run was created.
    pub created_at: DateTime<Utc>,
}

/// Earlier runs that have failed for the same cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind")]
pub enum Occurrence {
    /// No earlier run has failed for this cause.
    New,
    /// The failure has already occurred since the last success.
    Ongoing {
        /// First of these runs.
        since: EarlierRun,
        /// Number of these runs, including this one.
        runs: usize,
    },
    /// The failure has occurred only before the last success.
    Returned {
        /// Latest of these runs.
        previous: EarlierRun,
        /// Number of these runs.
        runs: usize,
    },
}

/// Type of an input of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum InputKind {
    /// Parameter of the run.
    Parameter,
    /// Image of the system under test.
    Image,
    /// Environment variable of a workload in `spec.snapshots`. Its values are digests.
    Variable,
    /// Probe, hook or limit of a tested workload, or option of its test.
    Setting,
}

/// Input that differs between two runs.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InputChange {
    /// Type of the input.
    pub kind: InputKind,
    /// Name of the parameter, repository of the image, name of the setting, or `WORKLOAD/CONTAINER/NAME` of the variable.
    pub name: String,
    /// Value or tag in the earlier run. Unset if the input is new.
    pub before: Option<String>,
    /// Value or tag in the later run. Unset if the input was removed.
    pub after: Option<String>,
}

/// Comparison of a failed run with the earlier runs of its schedule.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Recurrence {
    /// Earlier runs that have failed for the same cause.
    pub occurrence: Occurrence,
    /// Latest successful run. Unset if the history has none.
    pub last_success: Option<EarlierRun>,
    /// Up to 16 inputs that have changed since that run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<InputChange>,
    /// Command that finds the first bad value. Only set if exactly one parameter has changed.
    pub search: Option<String>,
}

impl From<&HistoryEntry> for EarlierRun {
    fn from(entry: &HistoryEntry) -> Self {
        Self { name: entry.run.name.clone(), created_at: entry.created_at }
    }
}

impl Recurrence {
    /// Compares a run with the `earlier` ones, oldest first. Returns `None` unless the run has failed.
    pub fn find(schedule: &str, earlier: &[HistoryEntry], run: &HistoryEntry) -> Option<Self> {
        run.failure()?;
        let success = earlier.iter().rposition(HistoryEntry::is_success);
        let (before, since_success) = earlier.split_at(success.unwrap_or(0));
        let is_same = |entry: &&HistoryEntry| entry.shares_failure_of(run);
        let ongoing: Vec<_> = since_success.iter().filter(is_same).collect();
        let past: Vec<_> = before.iter().filter(is_same).collect();
        let occurrence = match (ongoing.first(), past.last()) {
            (Some(first), _) => Occurrence::Ongoing { since: (*first).into(), runs: ongoing.len() + 1 },
            (None, Some(latest)) => Occurrence::Returned { previous: (*latest).into(), runs: past.len() },
            (None, None) => Occurrence::New,
        };
        let last_success = success.map(|index| &earlier[index]);
        let mut changes = last_success.map_or_default(|success| InputChange::between(success, run));
        let parameters: Vec<_> = changes.iter().filter(|change| change.kind == InputKind::Parameter).collect();
        let search = match parameters[..] {
            [parameter] => search_command(schedule, &parameter.name, since_success, run),
            _ => None,
        };
        changes.truncate(MAX_CHANGES);
        Some(Self { occurrence, last_success: last_success.map(Into::into), changes, search })
    }

    /// Returns since when the failure occurs, as a part of a sentence.
    pub fn describe_occurrence(&self) -> String {
        let day = |run: &EarlierRun| format!("{} (run {})", run.created_at.format("%F"), run.name);
        match &self.occurrence {
            Occurrence::New => "this failure is new".to_owned(),
            Occurrence::Ongoing { since, runs } => {
                format!("this failure has occurred {runs} times since {}", day(since))
            }
            Occurrence::Returned { previous, runs: 1 } => {
                format!("this failure has occurred before, on {}", day(previous))
            }
            Occurrence::Returned { previous, runs } => {
                format!("this failure has occurred {runs} times before, last on {}", day(previous))
            }
        }
    }

    /// Returns since when the failure occurs and what has changed, as a part of a sentence.
    pub fn describe(&self) -> String {
        let occurrence = self.describe_occurrence();
        if self.changes.is_empty() {
            return occurrence;
        }
        let mut named: Vec<String> = self.changes.iter().take(MAX_NAMED_CHANGES).map(InputChange::describe).collect();
        named.extend((self.changes.len() > MAX_NAMED_CHANGES).then(|| "and more".to_owned()));
        format!("{occurrence}; changed since the last success: {}", named.join(", "))
    }
}

impl InputChange {
    /// Returns the parameters, images, environment variables and settings that differ. Inputs that one of the runs has not recorded don't count.
    pub fn between(earlier: &HistoryEntry, later: &HistoryEntry) -> Vec<Self> {
        let mut changes = Vec::new();
        if let (Some(earlier), Some(later)) = (&earlier.environment, &later.environment) {
            changes.extend(Self::compare(InputKind::Parameter, &earlier.parameters, &later.parameters));
        }
        if !earlier.images.is_empty() && !later.images.is_empty() {
            let (earlier, later) = (Image::parse_all(&earlier.images), Image::parse_all(&later.images));
            changes.extend(Self::compare(InputKind::Image, &versions(&earlier, &later), &versions(&later, &earlier)));
        }
        if let (Some(earlier), Some(later)) = (&earlier.variables, &later.variables) {
            changes.extend(Self::compare(InputKind::Variable, earlier, later));
        }
        if !earlier.settings.is_empty() && !later.settings.is_empty() {
            changes.extend(Self::compare(InputKind::Setting, &earlier.settings, &later.settings));
        }
        changes
    }

    fn compare(kind: InputKind, before: &BTreeMap<String, String>, after: &BTreeMap<String, String>) -> Vec<Self> {
        let names: BTreeSet<&String> = before.keys().chain(after.keys()).collect();
        let describe = |name: &String| {
            let [before, after] = [before, after].map(|values| values.get(name).map(|it| text::cut(it, MAX_VALUE)));
            Self { kind, name: name.clone(), before, after }
        };
        names.into_iter().filter(|name| before.get(*name) != after.get(*name)).map(describe).collect()
    }

    /// Returns a text such as `parameter version from 1.7 to 1.8`.
    pub fn describe(&self) -> String {
        let kind = match self.kind {
            InputKind::Parameter => "parameter ",
            InputKind::Image => "image ",
            InputKind::Setting => "",
            InputKind::Variable if self.before.is_none() => return format!("new variable {}", self.name),
            InputKind::Variable if self.after.is_none() => return format!("removed variable {}", self.name),
            InputKind::Variable => return format!("value of the variable {}", self.name),
        };
        let [before, after] = [&self.before, &self.after].map(|value| match value.as_deref() {
            None => "none",
            Some("") => "empty",
            Some(value) => value,
        });
        format!("{kind}{} from {before} to {after}", self.name)
    }
}

/// Reference in the form `REPOSITORY[:TAG][@DIGEST]`.
struct Image<'a> {
    repository: &'a str,
    tag: &'a str,
    digest: Option<&'a str>,
}

impl<'a> Image<'a> {
    fn parse_all(references: &'a [String]) -> Vec<Self> {
        references.iter().map(|reference| Self::parse(reference)).collect()
    }

    fn parse(reference: &'a str) -> Self {
        let (name, digest) = reference.split_once('@').map_or((reference, None), |(name, it)| (name, Some(it)));
        // The colon before the port of a registry starts no tag.
        let (repository, tag) = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).unwrap_or((name, "latest"));
        Self { repository, tag, digest }
    }
}

/// Returns the tags of each repository. A tag has its digest if the `other` run has the same tag with a digest, because tags can move.
fn versions(images: &[Image<'_>], other: &[Image<'_>]) -> BTreeMap<String, String> {
    let mut all = BTreeMap::<&str, BTreeSet<String>>::new();
    for Image { repository, tag, digest } in images {
        let is_comparable =
            other.iter().any(|it| it.repository == *repository && it.tag == *tag && it.digest.is_some());
        all.entry(repository).or_default().insert(match digest {
            Some(digest) if is_comparable => format!("{tag}@{}", text::head(digest, SHORT_DIGEST)),
            _ => (*tag).to_owned(),
        });
    }
    all.into_iter().map(|(repository, tags)| (repository.to_owned(), Vec::from_iter(tags).join(" and "))).collect()
}

/// Returns the search over the values that a parameter has had since the last success, which is the first of `earlier`.
fn search_command(schedule: &str, parameter: &str, earlier: &[HistoryEntry], run: &HistoryEntry) -> Option<String> {
    fn value_of<'a>(entry: &'a HistoryEntry, parameter: &str) -> Option<&'a str> {
        entry.environment.as_ref()?.parameters.get(parameter).map(String::as_str)
    }
    let (good, bad) = (value_of(earlier.first()?, parameter)?, value_of(run, parameter)?);
    let mut values = vec![good];
    for value in earlier.iter().filter_map(|entry| value_of(entry, parameter)) {
        if value != bad && !values.contains(&value) && values.len() < MAX_CANDIDATES - 1 {
            values.push(value);
        }
    }
    values.push(bad);
    // The option separates its values by commas.
    if values.iter().any(|value| value.len() > MAX_VALUE || value.contains(|c: char| c == ',' || c.is_control())) {
        return None;
    }
    let [question, schedule, namespace] =
        [&format!("{parameter}={}", values.join(",")), schedule, &run.run.namespace].map(text::quote_for_shell);
    Some(format!("kubectl soak search soakschedule/{schedule} --first-bad {question} --namespace {namespace}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        checkpoint::{Cause, RunPhase},
        records::{Environment, RunRef, Verdict},
    };

    /// Returns one run for each letter: `.` has succeeded, and other letters name the check that has failed.
    fn nights(verdicts: &str, versions: &[&str]) -> Vec<HistoryEntry> {
        let night = |(index, letter): (usize, char)| HistoryEntry {
            run: RunRef { name: format!("n{index}"), namespace: "shop".into(), ..RunRef::default() },
            verdict: Verdict {
                phase: if letter == '.' { RunPhase::Succeeded } else { RunPhase::Failed },
                cause: Cause::Check { check: letter.into() },
                ..Verdict::default()
            },
            environment: versions.get(index).map(|version| Environment {
                parameters: [("version".into(), (*version).into())].into(),
                ..Environment::default()
            }),
            ..HistoryEntry::default()
        };
        verdicts.chars().enumerate().map(night).collect()
    }

    fn find(nights: &[HistoryEntry]) -> Option<Recurrence> {
        let (last, earlier) = nights.split_last().unwrap();
        Recurrence::find("nightly", earlier, last)
    }

    #[test]
    fn failure_is_new_ongoing_or_returned() {
        for (verdicts, expected) in [
            ("a", "is new"),
            ("b.ba", "is new"),
            ("a.aba", "has occurred 2 times since 1970-01-01 (run n2)"),
            ("aa", "has occurred 2 times since 1970-01-01 (run n0)"),
            ("a.ba", "has occurred before, on 1970-01-01 (run n0)"),
            ("a.a.a", "has occurred 2 times before, last on 1970-01-01 (run n2)"),
        ] {
            assert_eq!(find(&nights(verdicts, &[])).unwrap().describe(), format!("this failure {expected}"));
        }
        assert_eq!(find(&nights("a.", &[])), None);
    }

    #[test]
    fn search_has_each_value_since_last_success() {
        let found = find(&nights("..baaa", &["1", "2", "3", "3", "it's $4", "5"])).unwrap();
        assert!(found.describe().ends_with("changed since the last success: parameter version from 2 to 5"));
        let expected =
            r#"kubectl soak search soakschedule/nightly --first-bad "version=2,3,it's "'$4,5' --namespace shop"#;
        assert_eq!(found.search.as_deref(), Some(expected));
        for versions in [&["1", "1"][..], &["1", "2,3"], &["1"]] {
            assert_eq!(find(&nights(".a", versions)).unwrap().search, None, "{versions:?}");
        }
    }

    #[test]
    fn images_differ_by_tag_or_by_digest_of_same_tag() {
        let changes = |before: &[&str], after: &[&str]| {
            let [before, after] = [before, after].map(|images| HistoryEntry {
                images: images.iter().map(|it| (*it).to_owned()).collect(),
                ..HistoryEntry::default()
            });
            InputChange::between(&before, &after).iter().map(InputChange::describe).collect::<Vec<_>>()
        };
        assert_eq!(
            changes(&["r:5000/shop:1@sha256:a"], &["r:5000/shop:2@sha256:b"]),
            ["image r:5000/shop from 1 to 2"]
        );
        assert_eq!(
            changes(&["shop@sha256:a"], &["shop@sha256:b"]),
            ["image shop from latest@sha256:a to latest@sha256:b"]
        );
        assert_eq!(changes(&["shop:1"], &["shop:1@sha256:b", "proxy:7"]), ["image proxy from none to 7"]);
        assert!(changes(&[], &["shop:1"]).is_empty(), "the images of the earlier run are unknown");
    }
}
