//! Cause of the requests that a test loses while pods are replaced. Their error tells a setting of the workload from a full database.

use crate::{Run, parts, words::count};
use soak_analysis::load::cause;
use soak_api::{
    checkpoint::FailedRequests,
    findings::{Dependency, Finding},
    status::test_plan::{PartKind, Suspect},
};

/// Ports of the databases whose default limit of connections a few pools can reach. `docs/reference/findings.md` names them.
const DATABASE_PORTS: [&str; 4] = ["5432", "6432", "3306", "1521"];
/// Number of connections of a pod from which its pool can be the cause.
const MIN_POOL: u32 = 5;
/// Fix for pods that have a hook and a readiness probe.
const WITH_HOOK: &str = "finish the open requests on SIGTERM, and let the preStop hook last until no new ones arrive";

/// Adds what is known about the cause to a finding about failed requests, and replaces its fix.
pub(super) fn explain(run: &Run<'_>, finding: &mut Finding, failed: &FailedRequests) {
    let Some(part) =
        parts::origin(run, finding).filter(|kind| kind.replaces_pods()).and_then(|kind| run.plan?.part(kind))
    else {
        return;
    };
    let suspects = run.plan.and_then(|plan| plan.suspects.get(part.kind.name())).map_or(&[][..], Vec::as_slice);
    let dependencies = &run.incidents.dependencies[..];
    let error = failed.by_cause.iter().max_by_key(|(_, count)| **count).map(|(error, _)| error.as_str());
    let has_status = error.is_some_and(|error| cause::to_status(error).is_some());
    let is_closed = matches!(error, Some(cause::CONNECTION_REFUSED | cause::CONNECTION_CLOSED));
    let found = if has_status || suspects.is_empty() && !is_closed {
        explain_status(suspects, dependencies)
    } else if suspects.is_empty() {
        Some((Vec::new(), WITH_HOOK.into()))
    } else {
        let fixes: Vec<&str> = suspects.iter().map(|suspect| fix(*suspect)).collect();
        Some((suspects.iter().map(|suspect| suspect.describe().to_owned()).collect(), fixes.join("; ")))
    };
    let Some((details, mut fix)) = found else { return };
    let concerns_hook =
        if suspects.is_empty() { is_closed } else { !has_status && suspects.contains(&Suspect::NoPreStop) };
    if concerns_hook && run.plan.is_some_and(|plan| plan.load_balancer.is_some()) {
        fix += "; a load balancer of a cloud needs 30 seconds or more, and a longer grace period";
    }
    // Only full pools exceed the limit of a database.
    if has_status && find_pool(dependencies).is_some() {
        finding.repeat = parts::repeat(run, PartKind::SecondBurst);
    }
    finding.details.splice(..0, details);
    finding.fix = fix;
}

/// Returns the details and the fix for requests that have reached a pod.
fn explain_status(suspects: &[Suspect], dependencies: &[Dependency]) -> Option<(Vec<String>, String)> {
    let pool = find_pool(dependencies);
    let lacks_probe = suspects.contains(&Suspect::NoReadinessProbe).then_some(Suspect::NoReadinessProbe);
    let mut details = Vec::from_iter(lacks_probe.map(|suspect| suspect.describe().to_owned()));
    let Some(Dependency { name, connections, .. }) = pool else { return Some((details, fix(lacks_probe?).into())) };
    details.push(format!(
        "each pod had up to {} connections to {name}, and old and new pods need theirs at the same time",
        count(*connections)
    ));
    let fix = format!(
        "if {name} refused connections, lower the size of the pool, so that the pools of old and new pods together fit its limit; otherwise, let new pods get ready only when they can serve"
    );
    Some((details, fix))
}

/// Returns the database to which the pods have had most connections, if those can exceed its limit.
fn find_pool(dependencies: &[Dependency]) -> Option<&Dependency> {
    let is_database =
        |it: &&Dependency| it.name.rsplit([':', ' ']).next().is_some_and(|port| DATABASE_PORTS.contains(&port));
    dependencies.iter().filter(is_database).max_by_key(|it| it.connections).filter(|it| it.connections >= MIN_POOL)
}

const fn fix(suspect: Suspect) -> &'static str {
    match suspect {
        Suspect::UpdateOfAll => "use a rolling update that keeps some pods",
        Suspect::BudgetForAll => "let the disruption budget keep some pods",
        Suspect::NoPreStop => "add a preStop hook that waits, such as lifecycle: {preStop: {sleep: {seconds: 5}}}",
        Suspect::NoReadinessProbe => "add a readiness probe",
        Suspect::Other => WITH_HOOK,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use soak_api::{
        findings::Incidents,
        records::SummaryRecord,
        status::test_plan::{PlannedPart, TestPlan},
    };

    /// Returns the details and the fix on one line.
    fn explained(phase: &str, suspects: &[Suspect], error: &str, dependency: &str) -> String {
        let restart = PlannedPart::new(
            PartKind::Experiment(soak_api::findings::ExperimentKind::Restart),
            vec!["restart/restart".into()],
        );
        let plan = TestPlan {
            parts: vec![restart],
            suspects: [("restart".into(), suspects.into())].into(),
            ..TestPlan::default()
        };
        let dependencies = vec![Dependency { name: dependency.into(), connections: 25, ..Dependency::default() }];
        let summary = SummaryRecord {
            test: Some(plan.into()),
            incidents: Some(Incidents { dependencies, ..Incidents::default() }),
            ..SummaryRecord::default()
        };
        let failed = FailedRequests { by_cause: [(error.into(), 9)].into(), ..FailedRequests::default() };
        let mut finding = Finding { during: Some(phase.into()), fix: "general".into(), ..Finding::default() };
        explain(&Run::new(&summary, &[]), &mut finding, &failed);
        [finding.details, vec![finding.fix]].concat().join(" / ")
    }

    #[test]
    fn fix_names_only_what_is_missing() {
        let of_hook = explained("restart", &[Suspect::NoPreStop], cause::CONNECTION_REFUSED, "db:5432");
        assert!(
            of_hook.contains("add a preStop") && !of_hook.contains("readiness") && !of_hook.contains("SIGTERM"),
            "{of_hook}"
        );
        assert_eq!(explained("restart", &[], cause::CONNECTION_CLOSED, "db:5432"), WITH_HOOK);
        assert_eq!(explained("serve", &[Suspect::NoPreStop], cause::CONNECTION_REFUSED, "db:5432"), "general");
    }

    #[test]
    fn only_response_of_pod_with_large_pool_points_to_database() {
        let of_pool = explained("restart", &[Suspect::NoPreStop], "HTTP503", "db:5432");
        assert!(of_pool.contains("up to 25 connections to db:5432") && !of_pool.contains("preStop"), "{of_pool}");
        assert_eq!(explained("restart", &[], "HTTP503", "prices:8080"), "general");
    }
}
