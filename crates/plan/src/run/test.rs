//! Fields that a run with `spec.test` can have, and how they join the spec that is planned for it.

use serde_json::json;

use super::Plan;
use crate::PlanError;
use soak_api::{
    SoakRunSpec,
    spec::{cluster::MutexSpec, criteria::Criteria, soakrun::FailurePolicy},
};

/// Checks that a spec with `test` has no field that would replace a part of that test.
pub fn check_fields(spec: &SoakRunSpec) -> Result<(), PlanError> {
    let has_other_criteria = Criteria { baseline: None, ..spec.criteria.clone() } != Criteria::default();
    // A search sets this field, and it changes no verdict.
    let policy = FailurePolicy { stop_on_failure: false, ..spec.failure_policy.clone() };
    let conflicts = [
        ("cycles", spec.cycles.is_some(), "use test.duration"),
        ("duration", spec.duration.is_some(), "use test.duration"),
        ("failurePolicy", policy != FailurePolicy::default(), "use test.failFast"),
        ("setup", !spec.setup.is_empty(), EDIT),
        ("phases", !spec.phases.is_empty(), EDIT),
        ("injections", !spec.injections.is_empty(), "use test.faults"),
        ("loads", !spec.loads.is_empty(), "use test.paths, test.openapi or a script"),
        ("monitors", !spec.monitors.is_empty(), EDIT),
        ("snapshots", !spec.snapshots.is_empty(), EDIT),
        ("evidence", spec.evidence.is_some(), EDIT),
        ("criteria", has_other_criteria, "only criteria.baseline can be set"),
    ];
    match conflicts.into_iter().find(|(_, is_set, _)| *is_set) {
        Some((field, _, fix)) => {
            Err(PlanError::new(format!("spec.{field}"), format!("must not be set together with test; {fix}")))
        }
        None => Ok(()),
    }
}

const EDIT: &str = "to change the whole run, print it with kubectl soak init";

/// Returns the spec that a run with `test` executes: the parts that were planned, with all other fields of the run.
pub fn merge(run: &SoakRunSpec, planned: SoakRunSpec) -> SoakRunSpec {
    let SoakRunSpec {
        cycles,
        duration,
        failure_policy,
        setup,
        phases,
        loads,
        monitors,
        snapshots,
        evidence,
        criteria,
        ..
    } = planned;
    let stop_on_failure = failure_policy.stop_on_failure || run.failure_policy.stop_on_failure;
    SoakRunSpec {
        test: None,
        mutex: run.test.as_ref().map(|test| MutexSpec { name: test.workload_ref.mutex() }),
        criteria: Criteria { baseline: run.criteria.baseline.clone(), ..criteria },
        cycles,
        duration,
        failure_policy: FailurePolicy { stop_on_failure, ..failure_policy },
        setup,
        phases,
        loads,
        monitors,
        snapshots,
        evidence,
        ..run.clone()
    }
}

impl Plan {
    /// Parses a spec without a cluster. A test can't be planned then, so one step stands for it. Never execute the result.
    pub fn check(spec: &SoakRunSpec) -> Result<Self, PlanError> {
        if spec.test.is_none() {
            return Self::parse(spec);
        }
        check_fields(spec)?;
        let change = json!({"name": "change", "metric": "cycle", "statistic": "Change", "max": "20%"});
        let stand_in = json!({
            "serviceAccountName": "", "cycles": 1, "phases": [{"name": "test", "steps": [{"name": "test", "sleep": {"duration": "1s"}}]}],
            "criteria": {"checks": Vec::from_iter(spec.criteria.baseline.as_ref().map(|_| change))},
        });
        Self::parse(&merge(spec, PlanError::parse_spec(stand_in)?))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn with(field: &str, value: &Value) -> SoakRunSpec {
        let test = json!({"workloadRef": {"kind": "Deployment", "name": "shop"}});
        serde_json::from_value(json!({"serviceAccountName": "a", "test": test, field: value})).unwrap()
    }

    #[test]
    fn fields_that_would_replace_part_of_test_are_rejected() {
        for (field, value) in [
            ("phases", json!([{"name": "a", "steps": []}])),
            ("loads", json!([{"name": "a"}])),
            ("monitors", json!([{"name": "a"}])),
            ("cycles", json!(1)),
            ("criteria", json!({"minSuccessRate": "0.5"})),
            ("failurePolicy", json!({"stopOnFinding": true})),
        ] {
            let error = Plan::check(&with(field, &value)).err().unwrap().to_string();
            assert!(error.starts_with(&format!("spec.{field}: must not be set together with test")), "{error}");
        }
    }

    #[test]
    fn other_fields_join_planned_spec() {
        let planned = || serde_json::from_value(json!({"serviceAccountName": "b", "cycles": 3})).unwrap();
        for (field, value) in [
            ("ttlAfterFinished", json!("1h")),
            ("failurePolicy", json!({"stopOnFailure": true})),
            ("criteria", json!({"baseline": {"run": "yesterday"}})),
        ] {
            let run = with(field, &value);
            Plan::check(&run).unwrap();
            let merged = merge(&run, planned());
            assert_eq!(json!(merged)[field], json!(run)[field]);
            assert_eq!((merged.cycles, &*merged.service_account_name), (Some(3), "a"));
            assert!(merged.test.is_none() && merged.mutex.is_some());
        }
    }
}
