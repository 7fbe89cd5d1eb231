//! Runs of a schedule as the runs of a search.

use kube::ResourceExt;
use serde_json::{Value, json};

use crate::{cluster::Cluster, error::CliError};
use soak_api::{SoakSchedule, SoakTemplate, checkpoint::RunPhase, names::label, spec::criteria::Difference};

/// Fields that a search doesn't allow, or with which each of its runs would alarm the team.
const OMITTED_FIELDS: [&str; 2] = ["ttlAfterFinished", "notifications"];

/// Spec of the runs of a search, and the service account that creates them.
pub(super) struct ScheduledRuns {
    pub(super) spec: Value,
    pub(super) account: String,
}

impl ScheduledRuns {
    pub(super) async fn read(cluster: &Cluster, name: &str) -> Result<Self, CliError> {
        let found = cluster.api::<SoakSchedule>().get_opt(name).await.map_err(CliError::api)?;
        let schedule = found.ok_or_else(|| cluster.not_found("soakschedules", name))?;
        if schedule.spec.workload_selector.is_some() {
            let problem = format!(
                "schedule {name} tests several workloads; name the schedule of one, which kubectl soak history {name} lists"
            );
            return Err(CliError::InvalidRun(problem));
        }
        let mut run = schedule.run(name, None);
        let template = match run["spec"]["templateRef"]["name"].as_str() {
            Some(name) => Some(cluster.api::<SoakTemplate>().get(name).await.map_err(CliError::api)?.spec),
            None => None,
        };
        let resolved = soak_plan::search::resolve(&run, template.as_ref());
        let mut criteria = resolved.map_err(|error| CliError::InvalidRun(error.to_string()))?.criteria;
        // The runs of a search belong to no schedule, so they need a fixed baseline.
        if let Some(baseline) = criteria.baseline.as_mut().filter(|baseline| baseline.last_runs.is_some()) {
            baseline.last_runs = None;
            baseline.run = Some(last_success(cluster, name).await?);
            if !baseline.ignore.contains(&Difference::Parameters) {
                baseline.ignore.push(Difference::Parameters);
            }
            run["spec"]["criteria"] = json!(criteria);
        }
        if let Some(fields) = run["spec"].as_object_mut() {
            fields.retain(|field, _| !OMITTED_FIELDS.contains(&field.as_str()));
        }
        Ok(Self { spec: run["spec"].take(), account: schedule.spec.service_account_name })
    }
}

async fn last_success(cluster: &Cluster, schedule: &str) -> Result<String, CliError> {
    let runs = cluster.list_runs(&format!("{}={schedule}", label::SCHEDULE)).await?;
    let successful = runs.iter().filter(|run| {
        run.status
            .as_ref()
            .is_some_and(|status| status.phase == RunPhase::Succeeded && status.records.summary.is_some())
    });
    successful.max_by_key(|run| run.creation_timestamp()).map(ResourceExt::name_any).ok_or_else(|| {
        CliError::InvalidRun(format!(
            "schedule {schedule} has baseline.lastRuns, but no successful run to compare with; write the search in a file"
        ))
    })
}
