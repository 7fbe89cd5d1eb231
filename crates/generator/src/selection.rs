//! The faults that `--faults` selects.

use crate::{
    Refusal,
    experiments::{EXPERIMENTS, Experiment, names},
};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
    findings::{ExperimentGroup, ExperimentKind},
};

pub(crate) const NETWORK: &str = "network";
const CLIENTS: &str = "clients";
const ALL: &str = "all";
const NONE: &str = "none";

/// Items of `--faults`, each with a single name.
#[derive(Clone, Debug)]
pub(crate) struct Selection(Vec<String>);

/// Returns the experiments that a name stands for.
pub(crate) fn find(name: &str) -> Result<Vec<&'static Experiment>, String> {
    let is_named = |experiment: &&Experiment| match name {
        ALL => true,
        NETWORK => experiment.kind.group() == ExperimentGroup::Network,
        CLIENTS => experiment.kind.group() == ExperimentGroup::Clients,
        _ => experiment.name() == name,
    };
    let found: Vec<&Experiment> = EXPERIMENTS.iter().filter(is_named).collect();
    if found.is_empty() && name != NONE {
        return Err(format!(
            "`{name}` must be all, network, clients, none, or one of {}",
            names(&Vec::from_iter(&EXPERIMENTS))
        ));
    }
    Ok(found)
}

impl Selection {
    /// Reads the option. An item of `spec.test.faults` can be a list too, and a release replaces the pods anyway.
    pub(crate) fn new(items: &[String], is_release: bool) -> Self {
        if items.is_empty() {
            return Self(vec![if is_release { NONE } else { ALL }.into()]);
        }
        Self(items.iter().flat_map(|item| item.split(',')).map(|name| name.trim().to_owned()).collect())
    }

    pub(crate) fn of(kinds: &[ExperimentKind]) -> Self {
        Self(if kinds.is_empty() {
            vec![NONE.into()]
        } else {
            kinds.iter().map(|kind| kind.name().to_owned()).collect()
        })
    }

    pub(crate) fn items(&self) -> &[String] {
        &self.0
    }

    pub(crate) fn option(&self) -> Advice {
        TestOption::Faults.list(&self.0)
    }

    /// Returns whether the user has written the name of an experiment.
    pub(crate) fn names(&self, kind: ExperimentKind) -> bool {
        self.0.iter().any(|item| item == kind.name())
    }

    /// Returns the selection without an experiment or a group.
    pub(crate) fn without(&self, name: &str) -> Self {
        let removed = find(name).unwrap_or_default();
        let overlaps = |item: &String| find(item).is_ok_and(|own| own.iter().any(|it| removed.contains(it)));
        let is_within = |item: &String| find(item).is_ok_and(|own| own.iter().all(|it| removed.contains(it)));
        let mut items: Vec<String> = self.0.iter().filter(|item| !is_within(item)).cloned().collect();
        if items.iter().any(overlaps) {
            items.push(format!("-{name}"));
        }
        if Self(items.clone()).apply().is_ok_and(|rest| rest.is_empty()) {
            items = vec![NONE.into()];
        }
        Self(items)
    }

    fn apply(&self) -> Result<Vec<&'static Experiment>, Refusal> {
        let mut selected = Vec::new();
        for item in &self.0 {
            let named =
                find(item.trim_start_matches('-')).map_err(|problem| Refusal::invalid(TestOption::Faults, problem))?;
            selected.retain(|experiment| !named.contains(experiment));
            if !item.starts_with('-') {
                selected.extend(named);
            }
        }
        Ok(selected)
    }

    /// Returns the experiments in the order of their table, with those that they need.
    pub(crate) fn resolve(&self) -> Result<Vec<&'static Experiment>, Refusal> {
        let mut kinds: Vec<ExperimentKind> = self.apply()?.iter().map(|experiment| experiment.kind).collect();
        if kinds.is_empty() && self.0.iter().all(|item| item != NONE) {
            return Err(Refusal::invalid(
                TestOption::Faults,
                "must select a fault; to leave one out, start with all, as in all,-burst",
            ));
        }
        if !kinds.contains(&ExperimentKind::Kill) && !self.names(ExperimentKind::Crash) {
            kinds.retain(|kind| *kind != ExperimentKind::Crash);
        }
        let has = |kind| kinds.contains(&kind);
        let lacks_scout = !has(ExperimentKind::Stall) && !has(ExperimentKind::Reset);
        let is_excluded = |name: &str| self.0.iter().any(|item| item.strip_prefix('-') == Some(name));
        let crash_needs_scout =
            self.names(ExperimentKind::Crash) && !is_excluded(NETWORK) && !is_excluded(ExperimentKind::Reset.name());
        let is_idle_named = self.names(ExperimentKind::IdleConnections) && has(ExperimentKind::IdleConnections);
        if lacks_scout
            && (has(ExperimentKind::Outage) || is_idle_named || has(ExperimentKind::Crash) && crash_needs_scout)
        {
            if is_excluded(ExperimentKind::Reset.name()) {
                let name = if is_idle_named { ExperimentKind::IdleConnections } else { ExperimentKind::Outage }.name();
                let start = format!("{name} needs stall or reset, which find the dependencies; add one, or use ");
                let problem = advice![start, self.without(name).option()];
                return Err(Refusal::invalid(TestOption::Faults, problem));
            }
            kinds.push(ExperimentKind::Reset);
        }
        Ok(EXPERIMENTS.iter().filter(|experiment| kinds.contains(&experiment.kind)).collect())
    }
}
