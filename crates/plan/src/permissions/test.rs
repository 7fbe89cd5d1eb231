//! Permissions of the service account for tests. They cover each plan, because a workload can change between two runs.

use super::{
    Necessity,
    requirement::{Collector, Objects},
};
use soak_api::{
    names::{GROUP, VERSION},
    spec::owner::ROLLOUTS_API,
};

const READ: &[&str] = &["get", "list", "watch"];
const MANAGE: &[&str] = &["create", "delete", "get", "list", "patch", "watch"];
const WORKLOADS: [&str; 3] = ["Deployment", "StatefulSet", "DaemonSet"];

/// Adds the permissions with which a schedule finds its workloads, and starts and aborts their tests.
pub(super) fn add_for_selector(collector: &mut Collector<'_>) {
    let own = format!("{GROUP}/{VERSION}");
    for kind in WORKLOADS {
        collector.add(&["list"], &Objects::of("apps/v1", kind));
    }
    collector.add(&["list"], &Objects::of(ROLLOUTS_API, "Rollout"));
    collector.add(&["list"], &Objects::of("v1", "Service"));
    collector.add(&["create", "patch"], &Objects::of(&own, "SoakSchedule"));
    collector.add(&["patch"], &Objects::of(&own, "SoakRun"));
}

pub(super) fn add(collector: &mut Collector<'_>) {
    let (pods, own) = (Objects::of("v1", "Pod"), format!("{GROUP}/{VERSION}"));
    collector.add(MANAGE, &pods);
    collector.add(&["get"], &pods.subresource("log"));
    collector.add(MANAGE, &Objects::of(&own, "FailureInjection"));
    for kind in WORKLOADS {
        collector.add(&[READ, &["patch"]].concat(), &Objects::of("apps/v1", kind));
    }
    collector.add(&["list"], &Objects::of("v1", "Service"));
    collector.add(&["list"], &Objects::of("policy/v1", "PodDisruptionBudget"));

    collector.necessity = Necessity::Optional("the test leaves out the parts that need it");
    collector.add(&["patch"], &pods.subresource("ephemeralcontainers"));
    collector.add(&["create"], &pods.subresource("exec"));
    collector.add(&[READ, &["patch"]].concat(), &Objects::of(ROLLOUTS_API, "Rollout"));
    collector.add(&["create"], &pods.subresource("eviction"));
    collector.add(MANAGE, &Objects::of("v1", "Service"));
    collector.add(&["get"], &Objects::of("v1", "Service").subresource("proxy"));
    collector.add(&["list", "delete"], &Objects::of("apps/v1", "ReplicaSet"));
    for kind in ["ConfigMap", "Secret"] {
        collector.add(&["get"], &Objects::of("v1", kind));
    }
    for kind in ["Event", "LimitRange", "ResourceQuota"] {
        collector.add(&["list"], &Objects::of("v1", kind));
    }
    for kind in ["Ingress", "NetworkPolicy"] {
        collector.add(&["list"], &Objects::of("networking.k8s.io/v1", kind));
    }
    collector.add(&["list"], &Objects::of("discovery.k8s.io/v1", "EndpointSlice"));
    collector.add(&["list"], &Objects::pod_metrics());
    collector.add(&["get", "list"], &Objects::of(&own, "SoakRun"));
}
