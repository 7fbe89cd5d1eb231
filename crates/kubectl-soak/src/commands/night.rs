//! `kubectl soak trigger` for a schedule with `workloadSelector`.

use std::{process::ExitCode, time::Duration};

use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{
    arguments::WaitOptions,
    control::{FAILED, NO_VERDICT},
    results::history::write_overview,
};
use crate::{
    cluster::{Cluster, ClusterError},
    error::CliError,
    output::print::{print, warn},
    report::history::Overview,
};
use soak_api::{
    ConditionStatus, SoakSchedule,
    checkpoint::RunPhase,
    names::{condition_type, label},
    status::{condition, night::Night},
    text,
};

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Starts a night. Waits for its end if the options say so.
pub(super) async fn trigger(
    cluster: &Cluster,
    schedule: &SoakSchedule,
    run_name: Option<&str>,
    options: WaitOptions,
) -> Result<ExitCode, CliError> {
    let name = schedule.name_any();
    if run_name.is_some() || options.output.is_some() {
        return Err(CliError::InvalidRun(format!(
            "--name and --output require one run, but schedule {name} creates one for each workload"
        )));
    }
    let patch =
        Patch::Merge(json!({"metadata": {"annotations": {label::TRIGGER: format!("{:x}", fastrand::u64(..))}}}));
    let triggered =
        cluster.api::<SoakSchedule>().patch(&name, &PatchParams::default(), &patch).await.map_err(CliError::api)?;
    let is_busy = Overview::new(&triggered).is_some_and(|overview| overview.night.finished_at.is_none());
    let start = if is_busy { "; its night starts after the current one" } else { "" };
    print(&format!("soakschedule.soak.dev/{name} triggered{start}\n"))?;
    if !options.wait && options.timeout.is_none() && options.report.is_none() {
        return Ok(ExitCode::SUCCESS);
    }
    let limit = options.timeout.map_or(Duration::MAX, soak_api::Duration::as_std);
    let finished = timeout(limit, wait(cluster, &triggered)).await.map_err(|_| CliError::NightNotFinished(name))??;
    let Some(overview) = Overview::new(&finished) else { return Ok(ExitCode::from(NO_VERDICT)) };
    print(&overview.to_text())?;
    if let Some(directory) = &options.report {
        Box::pin(write_overview(cluster, overview, directory, false)).await?;
    }
    Ok(exit_code(overview.night))
}

/// Returns the worst exit code of the tests.
pub(super) fn exit_code(night: &Night) -> ExitCode {
    match night.verdict() {
        RunPhase::Succeeded => ExitCode::SUCCESS,
        RunPhase::Failed => ExitCode::from(FAILED),
        _ => ExitCode::from(NO_VERDICT),
    }
}

/// Returns the schedule when the night of its trigger has finished. Prints each change of its message.
async fn wait(cluster: &Cluster, triggered: &SoakSchedule) -> Result<SoakSchedule, CliError> {
    let (id, mut printed) = (triggered.trigger(), String::new());
    loop {
        sleep(POLL_INTERVAL).await;
        let schedule = match cluster.get_schedule(&triggered.name_any()).await {
            Ok(schedule) => schedule,
            Err(error @ ClusterError::NotFound { .. }) => return Err(error.into()),
            // The night continues while the API server is unavailable.
            Err(error) => {
                warn(format_args!("warning: {error}"));
                continue;
            }
        };
        let status = schedule.status.clone().unwrap_or_default();
        let has_started = status.observed_trigger == id;
        if status.night.is_some_and(|night| night.finished_at.is_some() && has_started) {
            return Ok(schedule);
        }
        if !has_started && schedule.trigger() != id {
            return Err(CliError::InvalidRun("another trigger has replaced this one".into()));
        }
        let Some(ready) = condition::find(&status.conditions, condition_type::READY) else { continue };
        if ready.status == ConditionStatus::False && !has_started {
            return Err(CliError::InvalidRun(format!("the night starts as soon as this is fixed: {}", ready.message)));
        }
        if has_started && ready.message != printed {
            warn(format_args!("{}", text::printable(&ready.message)));
            printed.clone_from(&ready.message);
        }
    }
}
