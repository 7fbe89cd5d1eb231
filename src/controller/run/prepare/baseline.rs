//! Reads the summaries of the earlier runs in `criteria.baseline`, with the service account of the run. For runs that the history limit
//! has deleted, the history of their schedule stands in.

use chrono::{DateTime, Utc};
use kube::{Api, Client, ResourceExt, api::ListParams};

use crate::controller::run::{
    context::{self, TaskContext, run_identity},
    results::{history, records},
};
use soak_api::{
    Reason, SoakRun, SoakSchedule,
    checkpoint::BaselineData,
    names::label,
    records::{Environment, HistoryEntry, RunRef},
    spec::criteria::Baseline,
};
use soak_engine::baseline;
use soak_limits::fair;
use soak_net::cluster::{error::ApiFailure, object::is_path_segment, pages::Pages};
use soak_plan::Validation;
use soak_store::StoreError;

/// Maximum number of runs of a schedule that are listed.
const MAX_LISTED: usize = 1_000;
/// Maximum number of runs of a schedule that are read, newest first. A schedule keeps up to 200 failed runs.
const MAX_READ: usize = 220;
/// Cure for a baseline that is lost.
const RESET: &str = "to start a new baseline, delete the earlier runs or use `kubectl soak reset-baseline`";

/// Reason why an earlier run is not part of the baseline.
enum Problem {
    /// A later attempt can succeed.
    Temporary(String),
    /// The summary of the run is missing or damaged.
    Lost(String),
    Unusable(String),
}

impl From<kube::Error> for Problem {
    fn from(error: kube::Error) -> Self {
        Self::Temporary(ApiFailure::from(error).message)
    }
}

impl From<StoreError> for Problem {
    fn from(error: StoreError) -> Self {
        Self::Temporary(error.to_string())
    }
}

/// Loads the baseline before the run starts, so that a wrong name doesn't waste hours.
pub async fn load(task_ctx: &TaskContext, spec: &Baseline) -> Validation {
    let reason = Reason::BaselineUnusable;
    let describe = |problem: String| format!("spec.criteria.baseline: {problem}");
    match try_load(task_ctx, spec).await {
        Ok(data) => Validation::AcceptedWithBaseline(Box::new(data)),
        Err(Problem::Temporary(problem)) => Validation::NotYet { reason, message: describe(problem) },
        Err(Problem::Lost(problem) | Problem::Unusable(problem)) => {
            Validation::Invalid { reason, message: describe(problem) }
        }
    }
}

async fn try_load(task_ctx: &TaskContext, spec: &Baseline) -> Result<BaselineData, Problem> {
    let identity = run_identity(&task_ctx.run);
    let client = task_ctx.ctx.controller.clusters.operator_cluster().clients.client(&identity.account());
    let client = client.map_err(|error| Problem::Unusable(error.to_string()))?;
    let mut loader = Loader {
        task_ctx,
        runs: Api::namespaced(client.clone(), &identity.namespace),
        client,
        environment: records::comparable_environment(task_ctx).await,
        data: BaselineData::default(),
    };
    if let Some(count) = spec.last_runs {
        loader.add_last_runs(count.into()).await?;
    } else if let Some(run) = spec.stored_run(&identity.namespace) {
        let digest = match records::object_store(task_ctx).await? {
            Some(objects) => objects.summary_digest(&run).await?,
            None => None,
        };
        loader.add_summary(&run, digest.as_deref()).await?;
    } else {
        let name = spec.run.as_deref().filter(|name| is_path_segment(name) && *name != identity.name);
        let name = name.ok_or_else(|| Problem::Unusable("run must be the name of another run".into()))?;
        loader.add_run(loader.runs.get(name).await?).await?;
    }
    Ok(loader.data)
}

/// Other run of the same schedule.
struct Candidate {
    created_at: DateTime<Utc>,
    name: String,
    uid: String,
    source: Source,
}

enum Source {
    Run {
        is_older: bool,
    },
    /// The history limit has deleted the run.
    Entry(Box<HistoryEntry>),
}

struct Loader<'a> {
    task_ctx: &'a TaskContext,
    client: Client,
    runs: Api<SoakRun>,
    environment: Environment,
    data: BaselineData,
}

impl Loader<'_> {
    /// Adds the latest runs of the schedule. Skips unusable runs, so that the schedule continues after a change of its spec.
    async fn add_last_runs(&mut self, count: usize) -> Result<(), Problem> {
        let namespace = self.task_ctx.run.namespace().unwrap_or_default();
        let mut unfinished = None;
        let (candidates, lost) = fair::run_for_namespace(namespace.clone(), Box::pin(self.find_candidates())).await?;
        for Candidate { name, source, .. } in candidates {
            let add = async {
                let is_older = match source {
                    Source::Run { is_older } => is_older,
                    Source::Entry(entry) => return self.add_entry(&entry),
                };
                // The history limit may just have deleted the run, so that the next attempt finds its entry.
                let deleted = || Problem::Temporary(format!("run {name} was just deleted"));
                let mut run = self.runs.get_opt(&name).await?.ok_or_else(deleted)?;
                let status = run.status.get_or_insert_default();
                if baseline::may_start_baseline(status, is_older) {
                    unfinished = Some(name.clone());
                }
                if baseline::is_candidate(status) { self.add_run(run).await } else { Ok(()) }
            };
            match fair::run_for_namespace(namespace.clone(), Box::pin(add)).await {
                Err(Problem::Lost(problem)) if self.data.rejection.is_none() => {
                    self.data.rejection = Some(format!("{problem}; {RESET}"));
                    self.data.is_lost = true;
                }
                Err(Problem::Lost(problem) | Problem::Unusable(problem)) => {
                    _ = self.data.rejection.get_or_insert(problem);
                }
                result => result?,
            }
            if self.data.runs.len() >= count {
                break;
            }
        }
        // This affects only the checks whose metric no earlier run has measured.
        let unfinished = unfinished.map(|name| format!("run {name} had not finished when this run read its baseline"));
        if let Some(problem) = unfinished.or(lost).filter(|_| !self.data.is_lost) {
            self.data.rejection = Some(problem);
            self.data.is_lost = true;
        }
        Ok(())
    }

    /// Returns the other runs of the schedule since the last reset, newest first, and a message if a part of their history is lost.
    async fn find_candidates(&self) -> Result<(Vec<Candidate>, Option<String>), Problem> {
        // The status of the schedule names a run before it is deleted, so no run can be missing in both.
        let mut candidates = self.list_schedule().await?;
        let is_alone = candidates.is_empty();
        let if_expired = |schedule: &SoakSchedule, entry: HistoryEntry| {
            let history = &schedule.status.as_ref()?.history;
            // The schedule may not have noticed yet that a user has deleted all its runs.
            let is_reset = is_alone && schedule.spec.successful_runs_history_limit > 0 && history.has_lost_run(&[]);
            (!is_reset && history.expired_runs.contains(&entry.run.uid)).then_some(entry)
        };
        let mut lost = None;
        if let Some(history) = history::read(&self.task_ctx.ctx, &self.task_ctx.run, if_expired).await? {
            let since = history.schedule.baseline_since().map_err(Problem::Unusable)?;
            for entry in history.entries {
                if candidates.iter().all(|it| it.uid != entry.run.uid) {
                    let RunRef { name, uid, .. } = entry.run.clone();
                    candidates.push(Candidate {
                        created_at: entry.created_at,
                        name,
                        uid,
                        source: Source::Entry(entry.into()),
                    });
                }
            }
            candidates.retain(|it| Some(it.created_at) >= since);
            lost = history
                .lost
                .iter()
                .rfind(|page| Some(page.until) >= since)
                .map(|page| format!("the history in ConfigMap {} was deleted or modified; {RESET}", page.name));
        }
        candidates.sort_by(|one, other| (other.created_at, &other.name).cmp(&(one.created_at, &one.name)));
        candidates.truncate(MAX_READ);
        Ok((candidates, lost))
    }

    /// Returns the other runs of the schedule that exist.
    async fn list_schedule(&self) -> Result<Vec<Candidate>, Problem> {
        // The cache contains no labels.
        let own = self.runs.get_metadata(&self.task_ctx.run.name_any()).await?;
        let schedule = own.labels().get(label::SCHEDULE).ok_or_else(|| {
            Problem::Unusable(format!("lastRuns requires a run of a schedule, or the label {}", label::SCHEDULE))
        })?;
        let selector = ListParams::default().labels(&format!("{}={schedule}", label::SCHEDULE));
        let (mut pages, mut runs) = (Pages::new(&self.runs, selector, MAX_LISTED), Vec::new());
        while let Some(page) = pages.next_metadata().await? {
            runs.extend(page.iter().filter(|run| run.uid() != own.uid()).map(|run| {
                let is_older = (run.creation_timestamp(), run.name_any()) < (own.creation_timestamp(), own.name_any());
                let created_at = run.creation_timestamp().and_then(|at| DateTime::from_timestamp(at.0.as_second(), 0));
                Candidate {
                    created_at: created_at.unwrap_or_default(),
                    name: run.name_any(),
                    uid: run.uid().unwrap_or_default(),
                    source: Source::Run { is_older },
                }
            }));
        }
        Ok(runs)
    }

    fn add_entry(&mut self, entry: &HistoryEntry) -> Result<(), Problem> {
        if entry.environment.is_none() {
            return Err(Problem::Lost(format!("the history has no summary of run {}", entry.run.name)));
        }
        baseline::add(&self.task_ctx.plan, &self.environment, &entry.to_summary(), &mut self.data)
            .map_err(Problem::Unusable)
    }

    async fn add_run(&mut self, run: SoakRun) -> Result<(), Problem> {
        let finished = run.status.as_ref().filter(|status| status.phase.is_final());
        let status = finished.ok_or_else(|| Problem::Temporary(format!("run {} has not finished", run.name_any())))?;
        let (reference, digest) = (context::run_ref(&run, status.attempt), status.records.summary.clone());
        drop(run);
        self.add_summary(&reference, Some(&digest.unwrap_or_default())).await
    }

    /// Adds a summary from the store of this run. `digest` comes from the status or the index of the earlier run.
    async fn add_summary(&mut self, run: &RunRef, digest: Option<&str>) -> Result<(), Problem> {
        let lost = |problem: &str| Problem::Lost(format!("the summary of run {} {problem}", run.name));
        let objects = records::object_store(self.task_ctx).await?;
        let text = soak_store::read_summary(self.client.clone(), objects.as_deref(), run).await?;
        let place = if objects.is_some() { "the object store" } else { "a ConfigMap" };
        let text = text.ok_or_else(|| lost(&format!("does not exist in {place}")))?;
        if digest.is_some_and(|digest| digest != soak_api::records::digest(&text)) {
            return Err(lost("was modified"));
        }
        let summary = soak_api::limits::parse(&text).map_err(|_| lost("is invalid"))?;
        baseline::add(&self.task_ctx.plan, &self.environment, &summary, &mut self.data).map_err(Problem::Unusable)
    }
}
