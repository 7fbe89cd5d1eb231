//! Starts the monitors of a run, and adds their samples and alerts to the records.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use chrono::{DateTime, Utc};
use kube::{Resource, runtime::reflector::ObjectRef};

use super::{cache::RunCache, prepare::plans::PlanResult, redaction::Redactor};
use crate::controller::run::context::{RunContext, run_identity};
use soak_actions::monitors::{IgnoredTimes, InspectorSettings, MonitorCluster, MonitorContext, Monitors, Signals};
use soak_analysis::Series;
use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::SectionStatus,
    names::event,
    records::{AlertRecord, MonitorRecord, SeriesRecord},
};
use soak_engine::monitor::{self, bucket_width, was_firing_during};
use soak_limits::memory::CacheMemory;
use soak_net::cluster::connections::RunClusters;
use soak_plan::{
    ObjectEvent, ObjectEventType, Plan,
    monitor::{MonitorObservation, MonitorPlan, PodSeries, VALUE},
};

/// Number of buckets for the samples of one monitor in a record.
const RECORD_BUCKETS: usize = 60;
/// Number of buckets for each resource of a pod in the record of a cycle. The summary has more.
const POD_BUCKETS: usize = 2;
/// Lifetime of an inspector in a run that has only a number of cycles.
const DEFAULT_LIFETIME: Duration = Duration::from_hours(7 * 24);
/// Maximum lifetime of an inspector.
const MAX_LIFETIME: Duration = Duration::from_hours(60 * 24);

/// Returns the observations of the monitors. Starts the monitors when the run has started, and stops them when it has
/// finished.
pub fn observe(
    ctx: &RunContext,
    plan: &PlanResult,
    run: &SoakRun,
    status: &RunState,
    (cache, clusters): (&RunCache, &RunClusters),
) -> BTreeMap<String, MonitorObservation> {
    let plan = plan.as_ref().ok().filter(|plan| !plan.monitors.is_empty() && !status.phase.is_final());
    let (Some(plan), Some(started_at)) = (plan, status.started_at) else {
        cache.stop_monitors();
        return BTreeMap::new();
    };
    // Warnings, and the reason why a monitor failed, can quote a response of a server.
    let redactor = cache.redactor(Duration::MAX).unwrap_or_default();
    let find_cluster = |monitor: &MonitorPlan| monitor_cluster(monitor, status, clusters);
    let mut observations = cache.observe_monitors(status.monitors(), |monitors| {
        if monitors.is_running() {
            if status.termination.is_some() {
                monitors.prepare_end();
            }
            monitors.ignored_times().set(monitor::ignored_times(plan, status));
            return monitors.update_clusters(&plan.monitors, find_cluster);
        }
        let context = monitor_context(ctx, plan, run, status, started_at, redactor.clone());
        let mut memory = CacheMemory::for_namespace(&context.namespace);
        match memory.resize(plan.monitor_memory) {
            Ok(()) => *monitors = Monitors::start(&plan.monitors, &context, find_cluster).with_memory(memory),
            // The next reconcile tries it again.
            Err(error) => monitors.set_error(&plan.monitors, &error.to_string()),
        }
    });
    for (_, message) in observations.values_mut().filter_map(|observation| observation.error.as_mut()) {
        *message = redactor.redact(std::mem::take(message));
    }
    observations
}

/// Returns the cluster that a monitor currently watches, according to the roles and the connections.
fn monitor_cluster(monitor: &MonitorPlan, status: &RunState, clusters: &RunClusters) -> MonitorCluster {
    let target = monitor::resolve_cluster(monitor, &status.roles).unwrap_or_default();
    let cluster = match clusters.remote_clusters.get(&target) {
        Some((_, health)) if health.reason == Reason::Connecting => Ok(None),
        Some((_, health)) if !health.reachable => Err(format!("cluster {target}: {}", health.message)),
        _ => clusters.get(&target).map(|cluster| Some(cluster.clone())).map_err(|failure| failure.message),
    };
    MonitorCluster { name: target, connection: cluster }
}

fn monitor_context(
    ctx: &RunContext,
    plan: &Plan,
    run: &SoakRun,
    status: &RunState,
    started_at: DateTime<Utc>,
    redactor: Redactor,
) -> MonitorContext {
    let identity = run_identity(run);
    let (wakeups, object) = (ctx.wakeups.clone(), ObjectRef::from_obj(run));
    let (events, reference) = (ctx.controller.events.clone(), run.object_ref(&()));
    let own_redactor = redactor.clone();
    let inspectors = InspectorSettings {
        image: ctx.step_settings.helper_image.clone(),
        limits: ctx.injection_limits.clone(),
        run_uid: identity.uid.clone(),
        attempt: status.attempt,
        lifetime: inspector_lifetime(plan),
        redact: Arc::new(move |text| own_redactor.redact(text)),
        is_ending: Arc::new(status.termination.is_some().into()),
        signals: Signals::new(status.signals()),
    };
    let warn = move |message| {
        let (reason, message) = (event::QUERY_WARNING.into(), redactor.redact(message));
        events.record(reference.clone(), ObjectEvent { type_: ObjectEventType::Warning, reason, message });
    };
    let ignored_times = IgnoredTimes::default();
    ignored_times.set(monitor::ignored_times(plan, status));
    MonitorContext {
        ignored_times,
        warn: Arc::new(warn),
        namespace: identity.namespace.clone(),
        account: identity.account(),
        started_at,
        observed_until: monitor::observed_until(status),
        scope: monitor::scope(plan, run, status.attempt),
        networks: ctx.step_settings.networks.clone(),
        secrets: ctx.step_settings.secrets.clone(),
        inspectors,
        wake: Arc::new(move || wakeups.add(object.clone())),
    }
}

/// Returns the time after which an inspector exits if the operator fails to stop it. A longer run starts another one.
fn inspector_lifetime(plan: &Plan) -> Duration {
    let expected = plan.duration.map(|it| it.as_std().saturating_mul(2).saturating_add(Duration::from_hours(1)));
    plan.active_deadline.map(soak_api::Duration::as_std).or(expected).unwrap_or(DEFAULT_LIFETIME).min(MAX_LIFETIME)
}

/// Returns the alerts that fired during a section.
pub fn section_alerts(status: &RunState, section: &SectionStatus) -> Vec<AlertRecord> {
    let until = section.finished_at.unwrap_or(DateTime::<Utc>::MAX_UTC);
    let list = status.alerts.iter().flat_map(|alerts| &alerts.items);
    list.filter(|alert| was_firing_during(alert, section.started_at, until)).filter_map(AlertRecord::of).collect()
}

/// Returns the latest alerts of the run.
pub fn latest_alerts(status: &RunState) -> Vec<AlertRecord> {
    status.alerts.iter().flat_map(|alerts| &alerts.items).filter_map(AlertRecord::of).collect()
}

/// Returns the samples of a section. Matched lines are not redacted yet.
pub fn section_samples(
    plan: &Plan,
    status: &RunState,
    section: &SectionStatus,
    observations: &BTreeMap<String, MonitorObservation>,
) -> Vec<MonitorRecord> {
    let until = section.finished_at.map_or(i64::MAX, |at| at.timestamp_millis());
    let from = section.started_at.timestamp_millis();
    monitor_records(plan, status, |monitor| {
        let width = bucket_width(monitor);
        let (mut series, mut pods) = (Series::new(RECORD_BUCKETS, width), PodSeries::new(POD_BUCKETS, width));
        if let Some(observation) = observations.get(&monitor.name) {
            series.merge_range(&observation.series, from, until);
            pods.merge_range(&observation.pods, from, until);
        }
        let observation = observations.get(&monitor.name);
        let collections = observation.iter().flat_map(|it| &it.inspections.collections);
        let profilings = observation.iter().flat_map(|it| &it.inspections.profilings);
        let starvations = observation.iter().flat_map(|it| &it.inspections.starvations);
        let stored = status.monitors().iter().filter(|it| it.name == monitor.name);
        let waits = stored.flat_map(|it| &it.residues).flat_map(|it| &it.waits);
        let details = MonitorRecord {
            waits: waits.filter(|it| it.at >= section.started_at).cloned().collect(),
            restarts: monitor::restarts(status, &monitor.name, section),
            lines: observation.map_or_default(|it| it.lines.until(until)),
            collections: collections.filter(|it| it.at.timestamp_millis() <= until).cloned().collect(),
            profilings: profilings.filter(|it| it.at.timestamp_millis() <= until).cloned().collect(),
            starvations: starvations.filter(|it| it.from.timestamp_millis() <= until).cloned().collect(),
            ..MonitorRecord::default()
        };
        (series, pods, details)
    })
}

/// Returns the samples of the whole run. Matched lines are not redacted yet.
pub fn run_samples(
    plan: &Plan,
    status: &RunState,
    observations: &BTreeMap<String, MonitorObservation>,
) -> Vec<MonitorRecord> {
    monitor_records(plan, status, |monitor| {
        let (series, pods) = monitor::samples(monitor, status, observations);
        let observation = observations.get(&monitor.name);
        let stored = status.monitors().iter().find(|it| it.name == monitor.name);
        let details = MonitorRecord {
            phases: stored.map_or_default(|it| it.phases.clone()),
            lines: observation.map_or_default(|it| it.lines.first.clone()),
            inspections: soak_engine::inspections(monitor, status, observation).iter().map(Into::into).collect(),
            ..MonitorRecord::default()
        };
        (series, pods, details)
    })
}

/// Returns the record of each monitor. `samples` returns its series, those of its pods, and the fields that only some kinds have.
fn monitor_records(
    plan: &Plan,
    status: &RunState,
    samples: impl Fn(&MonitorPlan) -> (Series, PodSeries, MonitorRecord),
) -> Vec<MonitorRecord> {
    let record = |monitor: &MonitorPlan| {
        let (series, pods, details) = samples(monitor);
        let mut pods: Vec<_> = pods.pods().iter().map(|pod| pod.map(|series| SeriesRecord::from(series))).collect();
        let subjects = pods.iter_mut().filter_map(|it| Some((it.pod.clone(), it.series.remove(VALUE)?))).collect();
        pods.retain(|pod| !pod.series.is_empty());
        MonitorRecord {
            name: monitor.name.clone(),
            kind: monitor.source.kind(),
            samples: series.buckets().iter().map(|bucket| u64::from(bucket.count)).sum(),
            fired: status.monitors().iter().find(|it| it.name == monitor.name).map_or(0, |it| it.fired),
            width_milliseconds: series.width(),
            buckets: SeriesRecord::from(&series).buckets,
            pods,
            series: subjects,
            ..details
        }
    };
    plan.monitors.iter().map(record).collect()
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use serde_json::json;

    use super::*;
    use crate::controller::test_operator;

    /// Monitors keep their parsed expressions as long as the run is active.
    #[test]
    fn monitors_start_only_if_their_namespace_has_memory() {
        test_operator::run_with_all_memory(async {
            let endless = |_| std::future::ready(test_operator::watch(Vec::new(), stream::empty()));
            let ctx = test_operator::start(endless).await.ctx;
            let when = format!("response.body == '{}'", "a".repeat(4_000));
            let alerts: Vec<_> = (0..8).map(|number| json!({"name": format!("A{number}"), "when": when})).collect();
            let spec = json!({
                "serviceAccountName": "soak", "cycles": 1,
                "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1h"}}]}],
                "monitors": [{"name": "m", "http": {"url": "http://192.0.2.1"}, "alerts": alerts}],
            });
            let plan = Ok(Arc::new(Plan::parse(&serde_json::from_value(spec.clone()).unwrap()).unwrap()));
            let status = RunState { started_at: Some(Utc::now()), ..RunState::default() };
            let error = |namespace: &str, cache: &RunCache| {
                let run =
                    serde_json::from_value(json!({"metadata": {"name": "r", "namespace": namespace}, "spec": spec}));
                let clusters = cache.connections.clusters(&ctx.controller.clusters);
                observe(&ctx, &plan, &run.unwrap(), &status, (cache, &clusters)).remove("m")?.error
            };
            let caches: [RunCache; 60] = std::array::from_fn(|_| RunCache::default());
            let started = caches.iter().take_while(|cache| error("attacker", cache).is_none()).count();
            assert!((1..10).contains(&started), "{started} runs keep 10 MB each");
            assert!(error("attacker", &caches[started]).unwrap().1.contains("share of the operator's memory"));
            assert_eq!(error("victim", &RunCache::default()), None);
            caches[0].stop_monitors();
            assert_eq!(error("attacker", &caches[started]), None);
        });
    }
}
