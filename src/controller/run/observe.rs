//! Collects the observations of a run from caches, without sending requests.

use std::{collections::BTreeMap, time::Duration};

use chrono::{DateTime, Utc};

use super::{
    cache::{RunCache, StepCache, UNKNOWN_GRACE_PERIOD, ValidationKey},
    monitors,
    prepare::plans::PlanResult,
};
use crate::controller::run::context::{RunContext, run_identity};
use soak_actions::steps::{self, RunIdentity, StepContext};
use soak_api::{Reason, RunState, SoakRun, names::FINALIZER};
use soak_expr::Scope;
use soak_limits::clock;
use soak_net::cluster::{OPERATOR_CLUSTER, connections::RunClusters};
use soak_plan::{ClusterObservation, Observations, Plan, StepKey, StepObservation};

/// Returns the current observations of a run.
pub fn observe(ctx: &RunContext, plan: &PlanResult, run: &SoakRun, cache: &RunCache) -> Observations {
    let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
    let uid = run.metadata.uid.as_deref().unwrap_or_default();
    let status = run.status.clone().unwrap_or_default();
    let digest = plan.as_ref().map_or_else(|_| String::new(), |plan| plan.digest.clone());
    let active_steps = status.live_steps();
    if is_completed(run, &status) {
        cache.connections.disconnect();
        cache.drop_redactor();
    } else if let Ok(plan) = plan {
        let identity = run_identity(run);
        cache.connections.connect(
            &ctx.controller.clusters,
            plan,
            &identity.account(),
            &identity.run_ref(),
            &status.tracked_objects,
        );
    }
    let clusters = cache.connections.clusters(&ctx.controller.clusters);
    if cache.connections.update_health(&clusters) {
        cache.clear_all_backoffs();
    }
    let tracked_objects: Vec<String> = status.tracked_objects.iter().map(soak_plan::object_key).collect();
    cache.retain(status.attempt, &active_steps, &tracked_objects, &status.records.pending_upload);
    let cached = cache.observations(&ValidationKey { attempt: soak_engine::run_attempt(run), digest });
    // Tasks finish at any time. Their results are read before any watch, so that no watch is older than the write of a finished step.
    let active_steps: Vec<_> = active_steps.into_iter().map(|key| (cache.step(&key), key)).collect();
    // The monitors must receive new credentials before the steps are observed.
    let monitors = monitors::observe(ctx, plan, run, &status, (cache, &clusters));
    // A watch can catch up at any time, so this check must precede the observation of the steps.
    let outdated = active_steps.iter().filter(|(step, _)| step.handle.as_ref().is_some_and(|it| it.is_outdated()));
    let outdated_steps = outdated.map(|(_, key)| key.clone()).collect();
    let steps = match plan {
        Ok(plan) if !active_steps.is_empty() => {
            observe_steps(ctx, plan, run, &status, (cache, &clusters), active_steps)
        }
        _ => BTreeMap::new(),
    };
    Observations {
        since: Some(cache.observed_since()),
        outages: ctx.controller.clusters.operator_cluster().pods.outages().and(&cache.failures.outages()),
        steps,
        outdated_steps,
        monitors,
        signals: cache.signals(),
        workers: cache.workers.observe(status.attempt),
        clusters: plan.as_ref().map_or_default(|plan| observe_clusters(ctx, plan, run, &clusters)),
        pods: clusters
            .all()
            .filter(|(_, cluster)| cluster.pods.is_synced())
            .flat_map(|(target, cluster)| steps::observe_pods(target, cluster, namespace, uid))
            .collect(),
        ..cached
    }
}

/// Returns whether the run has finished and its cleanup is complete.
fn is_completed(run: &SoakRun, status: &RunState) -> bool {
    status.phase.is_final() && !run.metadata.finalizers.iter().flatten().any(|it| it == FINALIZER)
}

fn observe_clusters(
    ctx: &RunContext,
    plan: &Plan,
    run: &SoakRun,
    clusters: &RunClusters,
) -> BTreeMap<String, ClusterObservation> {
    let deleting = run.metadata.deletion_timestamp.is_some();
    let observations = plan.clusters.items.iter().map(|target| {
        let observation = match clusters.remote_clusters.get(&target.name) {
            // The operator's cluster is always reachable, because the operator can't observe anything without it.
            None => ClusterObservation {
                reachable: true,
                reason: Reason::Reachable,
                version: Some(ctx.kubernetes_version.lock().clone()),
                cluster_id: OPERATOR_CLUSTER.into(),
                ..ClusterObservation::default()
            },
            Some((cluster, health)) => ClusterObservation {
                cluster_id: cluster.as_ref().map_or_else(String::new, |cluster| cluster.identity.to_string()),
                secret: target.secret_ref.as_ref().map_or_else(String::new, |it| format!("{}/{}", it.name, it.key)),
                pods_unknown: target.runs_pods
                    && match cluster {
                        Some(cluster) => !cluster.pods.is_synced(),
                        // The Secret was deleted with the run, so only earlier connections can show pods.
                        None if deleting && health.reason == Reason::SecretNotFound => {
                            clusters.previous_clusters.values().any(|cluster| !cluster.pods.is_synced())
                        }
                        None => true,
                    },
                ..health.clone()
            },
        };
        (target.name.clone(), observation)
    });
    observations.collect()
}

fn observe_steps(
    ctx: &RunContext,
    plan: &Plan,
    run: &SoakRun,
    status: &RunState,
    (cache, clusters): (&RunCache, &RunClusters),
    active_steps: Vec<(StepCache, StepKey)>,
) -> BTreeMap<StepKey, StepObservation> {
    let identity = run_identity(run);
    let scope = soak_plan::scope(plan, run, status);
    // The redactor was loaded before the step started.
    let redactor = cache.redactor(Duration::MAX).unwrap_or_default();
    let mut observations = BTreeMap::new();
    for (cached, key) in active_steps {
        let observed = match (cached.final_observation, cached.handle) {
            (Some(observation), _) => observation,
            (None, Some(handle)) if !handle.is_alive() => {
                cache.drop_handle(&key);
                StepObservation::Unknown
            }
            (None, Some(handle)) => {
                let scope = soak_plan::step_scope(plan, &key, &scope);
                let Some(context) = step_context(ctx, plan, status, &identity, clusters, &key, &scope) else {
                    continue;
                };
                redactor.redact_observation(steps::observe(&context, &handle, clock::now()))
            }
            (None, None) => cached
                .waiting_message
                .map_or(StepObservation::Unknown, |message| StepObservation::Running { since: None, message }),
        };
        let is_unknown = observed == StepObservation::Unknown;
        let is_new = cache.update_unknown_duration(&key, is_unknown) < UNKNOWN_GRACE_PERIOD;
        observations.insert(key, if is_unknown && is_new { StepObservation::Searching } else { observed });
    }
    observations
}

/// Returns the next time at which a pending pod times out, for example because its image can't be pulled. No watch
/// event reports this.
pub fn next_pending_deadline(ctx: &RunContext, cache: &RunCache, run: &SoakRun) -> Option<DateTime<Utc>> {
    let clusters = cache.connections.clusters(&ctx.controller.clusters);
    let active_steps = run.status.as_ref().map_or_default(RunState::live_steps);
    let identity = run_identity(run);
    let now = clock::now();
    active_steps
        .iter()
        .flat_map(|key| clusters.all().filter_map(|(_, cluster)| steps::next_check_at(cluster, &identity, key)))
        .filter(|at| *at > now)
        .min()
}

/// Returns the context to start and observe an active step attempt. Returns `None` if the spec has no such step or its
/// cluster is not available.
pub fn step_context<'a>(
    ctx: &'a RunContext,
    plan: &'a Plan,
    status: &RunState,
    identity: &'a RunIdentity,
    clusters: &'a RunClusters,
    key: &'a StepKey,
    scope: &'a Scope,
) -> Option<StepContext<'a>> {
    let step_plan = plan.step(key.section, &key.phase, &key.step)?;
    let step = status
        .current_section
        .iter()
        .flat_map(|section| &section.phases)
        .filter(|phase| phase.name == key.phase)
        .flat_map(|phase| &phase.steps)
        .find(|step| step.name == key.step)?;
    let step_cluster = step.cluster.as_deref().unwrap_or_default();
    let cluster_name = if step_plan.action.runs_on_operator_cluster() { "" } else { step_cluster };
    Some(StepContext {
        run: identity,
        key,
        step: step_plan,
        scope,
        cluster: clusters
            .get_by_identity(cluster_name, if cluster_name.is_empty() { "" } else { &step.cluster_id })
            .ok()?,
        kubeconfig: plan.clusters.secret_ref(step_cluster),
        settings: &ctx.step_settings,
        has_external_writes: plan.has_external_writes(),
        started_at: step.started_at.unwrap_or_default(),
        has_started: step.has_started,
        stop_requested_at: step.stop_requested_at,
    })
}
