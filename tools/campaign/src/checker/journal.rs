//! Versions of injections, and the entries of their journals.

use chrono::{DateTime, Utc};
use serde_json::Value;

use crate::{
    history::{History, Version},
    names::text,
};

/// Finalizer of the operator.
pub(super) const FINALIZER: &str = "soak.dev/cleanup";

/// All versions of an injection, in order.
pub(super) struct Injection<'a>(pub(super) Vec<&'a Version>);

/// Entry of a journal.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a>(pub(super) &'a Value);

impl<'a> Entry<'a> {
    pub(super) fn uid(self) -> &'a str {
        text(&self.0["target"]["uid"])
    }

    pub(super) fn revert_type(self) -> &'a str {
        text(&self.0["revert"]["type"])
    }

    pub(super) fn state(self) -> &'a str {
        text(&self.0["state"])
    }

    pub(super) fn is_final(self) -> bool {
        matches!(self.state(), "Reverted" | "Superseded" | "TargetDeleted" | "NotInjected")
    }

    /// Returns the fields that the fault changes.
    pub(super) fn changes(self) -> impl Iterator<Item = (&'a str, Option<&'a Value>, Option<&'a Value>)> {
        self.fields().filter(|(_, before, after)| before != after)
    }

    /// Returns the path of each journaled field, with its values before and after the fault.
    pub(super) fn fields(self) -> impl Iterator<Item = (&'a str, Option<&'a Value>, Option<&'a Value>)> {
        let fields = self.0["revert"]["fields"].as_array().into_iter().flatten();
        fields.map(|field| (text(&field["path"]), field.get("before"), field.get("after")))
    }

    /// Returns the parts of the target that no other injection can change at the same time.
    pub(super) fn claimed_parts(self) -> Vec<(String, String)> {
        let revert = &self.0["revert"];
        match self.revert_type() {
            "Fields" => self.fields().map(|(path, ..)| (self.uid().to_owned(), path.to_owned())).collect(),
            "Toxic" => vec![(text(&revert["proxy"]).to_owned(), revert["toxic"]["type"].to_string())],
            "Restore" => vec![(self.uid().to_owned(), String::new())],
            _ => Vec::new(),
        }
    }
}

impl<'a> Injection<'a> {
    /// Returns all injections of a history.
    pub(super) fn all(history: &'a History) -> Vec<Self> {
        history.objects("failureinjections").into_iter().map(Self).collect()
    }

    pub(super) fn name(&self) -> &'a str {
        self.0.first().map_or("", |version| version.name())
    }

    pub(super) fn uid(&self) -> &'a str {
        self.0.first().map_or("", |version| version.uid())
    }

    /// Returns the last version before a revision.
    pub(super) fn before(&self, revision: u64) -> Option<&'a Version> {
        self.0.iter().rev().find(|version| version.revision() < revision).copied()
    }

    /// Returns the first version that meets a condition.
    pub(super) fn first(&self, condition: impl Fn(&Version) -> bool) -> Option<&'a Version> {
        self.0.iter().find(|version| condition(version)).copied()
    }

    /// Returns the version with which the journal was stored for the last time.
    pub(super) fn last_journaled(&self) -> Option<&'a Version> {
        let stores_journal = |index: &usize| {
            let before = index.checked_sub(1).and_then(|before| self.0.get(before));
            self.0.get(*index).is_some_and(|it| has_journal(it)) && before.is_none_or(|it| !has_journal(it))
        };
        (0..self.0.len()).rev().find(stores_journal).and_then(|index| self.0.get(index).copied())
    }

    /// Returns the journal as it was first stored.
    pub(super) fn journal(&self) -> Vec<Entry<'a>> {
        self.last_journaled().map_or_default(entries)
    }
}

/// Returns the entries of the journal in a version.
pub(super) fn entries(version: &Version) -> Vec<Entry<'_>> {
    version.object["status"]["journal"].as_array().into_iter().flatten().map(Entry).collect()
}

pub(super) fn has_journal(version: &Version) -> bool {
    version.object["status"]["journal"].as_array().is_some_and(|entries| !entries.is_empty())
}

pub(super) fn phase(version: &Version) -> &str {
    match text(&version.object["status"]["phase"]) {
        "" => "Pending",
        phase => phase,
    }
}

pub(super) fn is_final(phase: &str) -> bool {
    matches!(phase, "Recovered" | "Failed" | "Skipped")
}

pub(super) fn has_finalizer(version: &Version) -> bool {
    version.object["metadata"]["finalizers"].as_array().is_some_and(|all| all.iter().any(|it| it == FINALIZER))
}

pub(super) fn is_deleting(version: &Version) -> bool {
    version.object["metadata"]["deletionTimestamp"].is_string()
}

/// Converts a time in a status to milliseconds since the start of the session.
pub(super) fn time(history: &History, value: &Value) -> Option<u128> {
    let at: DateTime<Utc> = text(value).parse().ok()?;
    Some(u128::try_from((at - history.started_at?).num_milliseconds()).unwrap_or(0))
}
