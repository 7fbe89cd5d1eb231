//! Short runs that test the other methods, the other actions for the old hub, and the failures of the switchover.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::{
    NAME, NAMESPACE, Session,
    hubs::{self, BACKUP},
};
use crate::examples::example::{self, text};

/// Name and test of a scenario. Each starts with hubs in their initial state.
type Scenario = (&'static str, fn(&Session<'_>) -> Result<()>);

const SCENARIOS: [Scenario; 5] = [
    ("full", full),
    ("keep-old-hub", keep_old_hub),
    ("decommission", decommission),
    ("rollback", rollback),
    ("data-loss", data_loss),
];

/// Returns the scenario with this name, or all of them for `all`.
pub fn select(name: &str) -> Result<Vec<Scenario>> {
    let selected: Vec<Scenario> = SCENARIOS.into_iter().filter(|(known, _)| [*known, "all"].contains(&name)).collect();
    ensure!(!selected.is_empty(), "--scenario: must be all or one of {}", SCENARIOS.map(|(name, _)| name).join(", "));
    Ok(selected)
}

fn full(session: &Session<'_>) -> Result<()> {
    session.succeed(2, &[("method", "full"), ("fault", "delay-restore"), ("faultPhase", "finalization")])?;
    expect_roles(session, 0, "Enabled")
}

fn keep_old_hub(session: &Session<'_>) -> Result<()> {
    session.succeed(2, &[("oldHubAction", "none"), ("fault", "none")])?;
    expect_roles(session, 0, "")
}

fn decommission(session: &Session<'_>) -> Result<()> {
    let (old, parameters) = (&session.hubs[0], [("oldHubAction", "decommission")]);
    let preserve = |is_preserved: bool| {
        let patch = format!(r#"{{"spec": {{"preserveOnDelete": {is_preserved}}}}}"#);
        old.run(&["patch", "clusterdeployment", "cluster-1", "-n", "cluster-1", "--type=merge", "-p", &patch])
    };
    preserve(false)?;
    let status = session.execute(1, &parameters)?;
    preserve(true)?;
    ensure!(
        text(&status, "message").contains("preflight: step preserve-on-delete"),
        "the preflight accepted the cluster"
    );
    expect_roles(session, 0, "Enabled")?;
    session.succeed(1, &parameters)?;
    let remaining =
        old.run(&["get", "managedclusters,multiclusterhubs,multiclusterobservabilities", "-A", "-o", "name"])?;
    ensure!(remaining.lines().all(|line| line.ends_with("/local-cluster")), "the old hub still has {remaining}");
    expect_roles(session, 1, "")
}

/// Lets a cycle fail before the clusters have moved, and another one after that.
fn rollback(session: &Session<'_>) -> Result<()> {
    let new = &session.hubs[1];
    let annotate = |annotation| new.run(&["annotate", "deployment/velero", "-n", BACKUP, "--overwrite", annotation]);
    annotate("simulation.soak.dev/restore-result=PartiallyFailed")?;
    let status = session.execute(1, &[])?;
    annotate("simulation.soak.dev/restore-result-")?;
    ensure!(text(&status, "message").contains("activation: step restored"), "the restore did not fail the cycle");
    ensure!(outcome_after_rollback(session, &status)? == "Succeeded", "the rollback has lost data");
    expect_roles(session, 0, "Enabled")?;

    let api = ["deployment/observability-observatorium-api", "-n", "open-cluster-management-observability"];
    new.run(&[&["delete"], &api[..]].concat())?;
    let status = session.execute(1, &[])?;
    ensure!(text(&status, "message").contains("post-activation: step restart-api"), "the cycle failed at another step");
    ensure!(outcome_after_rollback(session, &status)? == "Succeeded", "the rollback has lost data");
    expect_roles(session, 0, "Enabled")
}

/// Lets the switchover lose a credential, and the rollback that follows a resource. No restore reports an error.
fn data_loss(session: &Session<'_>) -> Result<()> {
    let annotate = |changes: [&str; 2]| {
        session.hubs.iter().zip(changes).try_for_each(|(hub, change)| {
            let annotation = format!("simulation.soak.dev/loses{change}");
            hub.run(&["annotate", "deployment/velero", "-n", BACKUP, "--overwrite", &annotation]).map(drop)
        })
    };
    annotate(["=limit-memory", "=cloud-account"])?;
    let status = session.execute(1, &[]);
    annotate(["-", "-"])?;
    let status = status?;
    let message = text(&status, "message");
    let names_loss = message.contains("the hub has the credentials [registry-login] instead of");
    ensure!(status["phase"] == "Failed" && names_loss, "the run has missed the loss of the switchover: {message}");
    ensure!(outcome_after_rollback(session, &status)? == "Failed", "the run has missed the loss of the rollback");
    expect_roles(session, 0, "Enabled")
}

/// Returns the outcome of the step that compares the data after a rollback.
fn outcome_after_rollback(session: &Session<'_>, status: &Value) -> Result<String> {
    let cycles = example::records(&session.hubs[0], NAMESPACE, NAME, "cycle", status)?;
    let step = example::steps(&cycles).find(|step| step["name"] == "data-intact-again");
    Ok(step.map_or("", |step| text(step, "outcome")).to_owned())
}

/// Returns an error unless one hub has all clusters and creates backups, and the restore of the other one has this phase.
pub fn expect_roles(session: &Session<'_>, active: usize, restore: &str) -> Result<()> {
    let (active, passive) = (&session.hubs[active], &session.hubs[1 - active]);
    let clusters = [hubs::available_clusters(active)?, hubs::available_clusters(passive)?];
    ensure!(clusters[0].len() == 3 && clusters[1].is_empty(), "the active and the passive hub have {clusters:?}");
    let schedules = [hubs::phases(active, "backupschedules")?, hubs::phases(passive, "backupschedules")?];
    ensure!(schedules[0] == "Enabled" && schedules[1] != "Enabled", "the schedules of the hubs are {schedules:?}");
    let restores = [hubs::phases(active, "restores")?, hubs::phases(passive, "restores")?];
    ensure!(restores == ["", restore], "the restores of the hubs are {restores:?}");
    Ok(())
}
