//! Permissions that a spec needs. The operator checks them before a run starts, and the plugin prints and checks them.
//!
//! This folder may use the plans of runs and monitors. It names kinds, and leaves it to the caller to find their resources.

mod faults;
pub mod kinds;
mod requirement;
mod rule;
mod secrets;
mod steps;
mod test;
#[cfg(test)]
mod tests;

use serde_json::{Value, json};

use crate::{
    Plan,
    monitor::{MonitorPlan, Source},
};
pub use faults::for_check;
use requirement::{Collector, Objects};
pub use requirement::{Necessity, Requirement, Requirements};
pub use rule::{Check, On, Resource, Rule, When};
pub use secrets::{referenced_secrets, secret_names};
use soak_api::{
    FailureInjectionSpec, SoakRunSpec,
    checkpoint::SectionKind,
    names::{GROUP, VERSION},
    spec::{
        soakschedule::{ConcurrencyPolicy, SoakScheduleSpec},
        soaksearch::SoakSearchSpec,
    },
};
use soak_expr::Scope;

/// Returns all permissions that a run needs. `scope` has the variables that are known before the run starts.
pub fn for_run(spec: &SoakRunSpec, plan: &Plan, scope: &Scope) -> Requirements {
    let mut found = Requirements::default();
    let phases = [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup].map(|section| plan.section(section));
    for phase in phases.into_iter().flatten() {
        for step in &phase.steps {
            steps::add(&mut found, step, phase.when.is_none(), plan, &step.scope(scope));
        }
    }
    for step in phases.into_iter().flatten().flat_map(|phase| &phase.steps) {
        steps::add_own_injection(&mut found, step, &spec.service_account_name, &step.scope(scope));
    }
    plan.run_loads.iter().for_each(|load| steps::add(&mut found, load, true, plan, scope));
    for (index, monitor) in plan.monitors.iter().enumerate() {
        for cluster in plan.clusters.possible_clusters_or_default(monitor.cluster.as_deref()) {
            let field = format!("spec.monitors[{index}].{}", monitor.source.kind());
            add_monitor(&mut found.collector(&field, &cluster, scope), monitor);
        }
        match &monitor.source {
            Source::Http(it) => secrets::add_connection(&mut found, "http", it.connection(), scope),
            Source::Promql(it) => secrets::add_connection(&mut found, "promql", it.connection(), scope),
            Source::Resource(_)
            | Source::PodHealth(_)
            | Source::PodUsage(_)
            | Source::PodLeaks(_)
            | Source::PodLogs(_) => {}
        }
    }
    for (field, pods) in &plan.evidence {
        for cluster in plan.clusters.possible_clusters_or_default(pods.cluster.as_deref()) {
            let mut collector = found.collector(field, &cluster, scope);
            let namespace = json!(pods.namespace);
            collector.necessity = Necessity::Optional("the records lack the states and logs of the pods");
            collector.add(&["list"], &Objects::pods(&namespace));
            collector.add(&["get"], &Objects::pods(&namespace).subresource("log"));
            collector.necessity =
                Necessity::Optional("the records lack pods that were deleted before a failure showed");
            collector.add(&["watch"], &Objects::pods(&namespace));
            collector.necessity = Necessity::Optional("the records lack the events of the pods");
            collector.add(&["list"], &Objects::of("v1", "Event").in_namespace(&namespace));
        }
    }
    for (index, snapshot) in spec.snapshots.iter().enumerate() {
        let field = format!("spec.snapshots[{index}]");
        let verb = if snapshot.objects.name.as_deref().is_none_or(str::is_empty) { "list" } else { "get" };
        for cluster in plan.clusters.possible_clusters_or_default(snapshot.cluster.as_deref()) {
            let mut collector = found.collector(&field, &cluster, scope);
            collector.necessity = Necessity::Optional("the snapshots lack these objects");
            collector.add(&[verb], &Objects::referenced(&json!(snapshot.objects)));
        }
    }
    if spec.test.is_some() {
        test::add(&mut found.collector("spec.test", "", scope));
    }
    add_baseline(&mut found.collector("spec.criteria.baseline", "", scope), spec);
    secrets::add(&mut found, spec, scope);
    found
}

/// Returns the permissions that cover each test.
pub fn for_test() -> Requirements {
    let (mut found, scope) = (Requirements::default(), Scope::new());
    test::add(&mut found.collector("spec.test", "", &scope));
    found
}

/// Returns the permissions that an injection needs, except those of the user in its kubeconfig.
pub fn for_injection(spec: &FailureInjectionSpec) -> Requirements {
    let (mut found, scope) = (Requirements::default(), Scope::new());
    match &spec.kubeconfig_secret_ref {
        Some(secret) => {
            found.collector("spec.kubeconfigSecretRef", "", &scope).add(&["get"], &Objects::secret(&secret.name));
        }
        None => faults::add(&mut found.collector("spec", "", &scope), &json!(spec)),
    }
    secrets::add_probes(&mut found, &json!(spec), &scope);
    found
}

/// Returns the permissions with which a schedule manages its runs.
pub fn for_schedule(spec: &SoakScheduleSpec) -> Requirements {
    let (mut found, scope) = (Requirements::default(), Scope::new());
    let runs = own_kind("SoakRun");
    found.collector("spec.runTemplate", "", &scope).add(&["create"], &runs);
    found.collector("the history limits", "", &scope).add(&["delete"], &runs);
    if spec.concurrency_policy == ConcurrencyPolicy::Replace {
        found.collector("spec.concurrencyPolicy", "", &scope).add(&["patch"], &runs);
    }
    if spec.workload_selector.is_some() {
        test::add_for_selector(&mut found.collector("spec.workloadSelector", "", &scope));
    }
    found
}

/// Returns the permissions with which a search manages its runs and sends its notification.
pub fn for_search(spec: &SoakSearchSpec) -> Requirements {
    let (mut found, scope) = (Requirements::default(), Scope::new());
    found.collector("spec.runTemplate", "", &scope).add(&["create", "patch", "delete"], &own_kind("SoakRun"));
    if let Some(receiver) = &spec.notifications {
        found.collector("spec.notifications", "", &scope).add(&["get"], &Objects::secret(&receiver.secret_name));
    }
    found
}

fn own_kind(kind: &str) -> Objects {
    Objects::of(&format!("{GROUP}/{VERSION}"), kind)
}

fn add_monitor(collector: &mut Collector<'_>, monitor: &MonitorPlan) {
    const WATCH: &[&str] = &["list", "watch"];
    let fields = monitor.source.fields();
    let pods = Objects::pods(&fields["namespace"]);
    match &monitor.source {
        // Also a monitor of a single object watches all objects of the kind.
        Source::Resource(_) => collector.add(WATCH, &Objects::referenced(&fields)),
        Source::PodHealth(it) => {
            collector.add(WATCH, &pods);
            if let Some(owner) = it.owner.as_ref().filter(|_| it.watch_changes) {
                collector.add(WATCH, &Objects::of(owner.api_version(), &owner.kind).in_namespace(&fields["namespace"]));
                for objects in [Objects::of("v1", "Service"), own_kind("FailureInjection")] {
                    let necessity =
                        Necessity::Optional("the restarts and faults of dependencies count against the service");
                    collector.add_as(necessity, WATCH, &objects.in_namespace(&fields["namespace"]));
                }
            }
        }
        Source::PodUsage(_) => {
            collector.add(WATCH, &pods);
            collector.add(&["list"], &Objects::pod_metrics().in_namespace(&fields["namespace"]));
        }
        Source::PodLeaks(_) => {
            collector.add(WATCH, &pods);
            collector.add(&["get"], &pods.subresource("log"));
            collector.add(&["patch"], &pods.subresource("ephemeralcontainers"));
            let services = Objects::of("v1", "Service").in_namespace(&fields["namespace"]);
            collector.add_as(
                Necessity::Optional("leaked sockets have addresses instead of names"),
                &["list"],
                &services,
            );
        }
        Source::PodLogs(_) => {
            collector.add(WATCH, &pods);
            collector.add(&["get"], &pods.subresource("log"));
        }
        Source::Http(_) if !fields["service"].is_null() => {
            collector.add(&["get"], &Objects::service(&fields["service"]));
        }
        Source::Http(_) | Source::Promql(_) => {}
    }
}

fn add_baseline(collector: &mut Collector<'_>, spec: &SoakRunSpec) {
    let Some(baseline) = spec.criteria.baseline.as_ref().filter(|it| it.path.is_none()) else { return };
    // The run reports a baseline that it can't read with a more precise reason.
    collector.necessity = Necessity::Expected;
    let verbs: &[&str] = if baseline.last_runs.is_some() { &["get", "list"] } else { &["get"] };
    collector
        .add(verbs, &Objects { name: baseline.run.clone().map_or(Value::Null, Value::from), ..own_kind("SoakRun") });
    if spec.results.object_store.is_none() {
        collector.add(&["get"], &Objects::of("v1", "ConfigMap"));
    }
}
