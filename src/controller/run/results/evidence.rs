//! Evidence from the system under test for a record, without the values of Secrets.

use std::{collections::BTreeSet, time::Duration};

use chrono::{DateTime, SubsecRound, Utc};
use kube::Api;
use serde_json::json;
use tokio::time::timeout;

use crate::controller::run::{
    context::{TaskContext, run_identity},
    redaction::{self, Redactor, Unread},
};
use soak_actions::evidence::{Kept, LINE_BYTES, LOG_BYTES, MAX_EVENTS, MAX_PODS, Selection, SystemPods};
use soak_api::{
    RunState, SoakRun,
    records::{EvidenceRecord, MAX_IMAGES, MonitorRecord},
    spec::{evidence::PodSelection, owner::PodFilter},
    text,
};
use soak_expr::render_json;
use soak_limits::{clock, memory};
use soak_net::cluster::{Cluster, connections::RunClusters, object::is_path_segment};
use soak_plan::Plan;

/// Maximum time by which the evidence delays a record.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of Secrets of the pods of one selection.
const MAX_SECRETS: usize = 32;
/// Upper bound of the memory for the pods and their logs before they are shortened, in bytes.
const MEMORY: usize = 6 << 20;

/// Returns the evidence since a time if something has failed or a line has matched. Also redacts the matched lines of `monitors`.
pub(super) async fn collect(
    task_ctx: &TaskContext,
    has_failures: bool,
    since: DateTime<Utc>,
    monitors: &mut [MonitorRecord],
) -> Option<EvidenceRecord> {
    let has_lines = monitors.iter().any(|monitor| !monitor.lines.is_empty());
    if task_ctx.plan.evidence.is_empty() || !has_failures && !has_lines {
        return None;
    }
    let record = EvidenceRecord { at: clock::now().trunc_subsecs(3), ..EvidenceRecord::default() };
    let redactors = vec![redaction::load(&task_ctx.ctx, &task_ctx.run).await];
    let mut collector = Collector { task_ctx, since, record, redactors, has_all_names: true };
    if timeout(TIMEOUT, Box::pin(collector.add_all())).await.is_err() {
        collector.record.problems.push(format!("failed to read all pods within {} s", TIMEOUT.as_secs()));
    }
    let withheld = collector.withheld();
    let Collector { mut record, redactors, .. } = collector;
    let clean = |line: &str| text::cut(&redactors.iter().fold(line.to_owned(), |line, it| it.redact(line)), LINE_BYTES);
    for line in monitors.iter_mut().flat_map(|monitor| &mut monitor.lines) {
        line.text = withheld.clone().unwrap_or_else(|| clean(&line.text));
    }
    for log in record.logs_mut() {
        *log = if withheld.is_some() { String::new() } else { log.lines().map(|line| clean(line) + "\n").collect() };
    }
    record.problems.extend(withheld);
    record.shorten_logs(LOG_BYTES);
    record.events.truncate(MAX_EVENTS);
    record.events.sort_by_key(|event| event.at);
    let states = record
        .pods
        .iter_mut()
        .flat_map(|pod| pod.containers.iter_mut().map(|it| &mut it.state).chain([&mut pod.state]));
    let messages = record.events.iter_mut().map(|event| &mut event.message);
    states.chain(messages).chain(&mut record.problems).for_each(|message| *message = clean(message));
    Some(record)
}

/// Returns the images of the selected pods. An incomplete list would look like a change, so any error leaves it empty.
pub(super) async fn images(task_ctx: &TaskContext) -> Vec<String> {
    let list = async {
        let mut images = BTreeSet::new();
        if !task_ctx.plan.evidence.is_empty() {
            memory::reserve(MEMORY).await.ok()?;
        }
        for (_, selection) in &task_ctx.plan.evidence {
            images.extend(select(task_ctx, selection).await.ok()?.pods.images());
        }
        Some(images.into_iter().take(MAX_IMAGES).collect())
    };
    timeout(TIMEOUT, Box::pin(list)).await.ok().flatten().unwrap_or_default()
}

/// Pods of a selection, with their place.
struct Selected {
    pods: SystemPods,
    selection: Selection,
    cluster_name: String,
}

/// Place of the pods of a selection.
pub(super) struct Place {
    pub(super) selection: Selection,
    pub(super) cluster: Cluster,
    cluster_name: String,
}

async fn select(task_ctx: &TaskContext, selection: &PodSelection) -> Result<Selected, String> {
    let TaskContext { ctx, plan, run, .. } = task_ctx;
    let status = run.status.as_ref().ok_or("the run has not started")?;
    let clusters = ctx.caches.get(&run_identity(run).uid).connections.clusters(&ctx.controller.clusters);
    let Place { selection, cluster_name, .. } = locate(plan, run, status, &clusters, selection)?;
    let pods = SystemPods::list(&selection).await.map_err(|failure| format!("failed to list the pods: {failure}"))?;
    Ok(Selected { pods, selection, cluster_name })
}

/// Evaluates the expressions of a selection, and finds its cluster.
pub(super) fn locate(
    plan: &Plan,
    run: &SoakRun,
    status: &RunState,
    clusters: &RunClusters,
    selection: &PodSelection,
) -> Result<Place, String> {
    let identity = run_identity(run);
    let scope = soak_engine::monitor::scope(plan, run, status.attempt);
    let rendered = render_json(&json!(selection), &scope).map_err(|error| error.to_string())?;
    let PodSelection { cluster, namespace, selector, owner } =
        serde_json::from_value(rendered).map_err(|error| error.to_string())?;
    let namespace = namespace.filter(|it| !it.is_empty()).unwrap_or_else(|| identity.namespace.clone());
    if !is_path_segment(&namespace) {
        return Err("namespace must be a name in Kubernetes".into());
    }
    let cluster_name = cluster.map_or_default(|name| status.roles.get(&name).cloned().unwrap_or(name));
    let cluster = clusters.get(&cluster_name).map_err(|failure| failure.message)?.clone();
    let client = cluster.clients.client(&identity.account()).map_err(|error| error.to_string())?;
    Ok(Place {
        selection: Selection { client, namespace, filter: PodFilter::parse(&selector, owner.as_ref())? },
        cluster,
        cluster_name,
    })
}

struct Collector<'a> {
    task_ctx: &'a TaskContext,
    since: DateTime<Utc>,
    record: EvidenceRecord,
    /// Redactors for the Secrets of the spec, and for those of the selected pods.
    redactors: Vec<Redactor>,
    /// Whether the pods of each selection use at most [`MAX_SECRETS`].
    has_all_names: bool,
}

impl Collector<'_> {
    /// Returns the text that stands for the logs, if they can have values that no redactor knows.
    fn withheld(&self) -> Option<String> {
        if self.redactors.len() <= self.task_ctx.plan.evidence.len() {
            return Some("the log is withheld, because the Secrets of the pods are unknown".into());
        }
        let too_many = (!self.has_all_names).then_some(&Unread::TooLarge);
        self.redactors.iter().find_map(Redactor::unread).or(too_many).map(Unread::in_place_of_log)
    }

    async fn add_all(&mut self) {
        if let Err(error) = memory::reserve(MEMORY).await {
            return self.record.problems.push(error.to_string());
        }
        let selections = &self.task_ctx.plan.evidence;
        for (index, (field, selection)) in selections.iter().enumerate() {
            // Each selection gets an equal share of the pods that are left.
            let limit = (MAX_PODS - self.record.pods.len()).div_ceil(selections.len() - index);
            let kept = self.task_ctx.ctx.caches.get(&run_identity(&self.task_ctx.run).uid).keepers.kept(index);
            if let Err(problem) = self.add(selection, kept, limit).await {
                self.record.problems.push(format!("{field}: {problem}"));
            }
        }
    }

    async fn add(&mut self, selection: &PodSelection, kept: Kept, limit: usize) -> Result<(), String> {
        let (ctx, identity) = (&self.task_ctx.ctx, run_identity(&self.task_ctx.run));
        let Selected { pods, selection, cluster_name } = select(self.task_ctx, selection).await?;
        let mut names: Vec<String> = pods.secret_names().union(&kept.secret_names).cloned().collect();
        self.has_all_names &= names.len() <= MAX_SECRETS;
        names.truncate(MAX_SECRETS);
        let secrets = Api::namespaced(selection.client, &selection.namespace);
        self.redactors.push(redaction::load_other(ctx, &identity.namespace, &secrets, &names).await);

        let current = pods.describe(limit, self.since, &mut self.record.problems).await;
        for mut pod in kept.combine(current).into_iter().take(limit) {
            if !cluster_name.is_empty() {
                pod.name = format!("{cluster_name}/{}", pod.name);
            }
            if self.record.pods.iter().all(|known| known.uid != pod.uid) {
                self.record.pods.push(pod);
            }
        }
        let events = pods.events(self.since, &kept.names()).await;
        let events = events.map_err(|failure| format!("failed to list the events: {failure}"))?;
        // Half of the places are for the time of the failures.
        for event in kept.events.into_iter().take(MAX_EVENTS / 2).chain(events) {
            if !self.record.events.contains(&event) {
                self.record.events.push(event);
            }
        }
        Ok(())
    }
}
