//! Monitors of the pods, their logs and their rollouts.

use super::{Builder, INSPECTORS, escape, fault_phases, release_phases::image_injection, watch};
use crate::{Design, WorkloadKind, experiments::Experiment, release::Release, timetable::WARM_UP_SECONDS};
use soak_api::{
    Duration,
    gitops::Tool,
    spec::{
        monitor::{
            AlertPolicy, AlertRule, KeepAlivePort, LifecycleSearch, Monitor, PodHealthMonitor, PodLeaksMonitor,
            PodLogsMonitor, PodUsageMonitor, ResidueSearch, Severity,
        },
        step::ResourceRef,
    },
};

const PANIC: &str = r"\b(panic|panicked|PANIC)\b";
/// Lines that a program logs when it ends.
const FATAL: [&str; 4] = ["^fatal error:", "DATA RACE", r"\bOutOfMemoryError\b", "Segmentation fault"];
const STACK_TRACES: [&str; 2] = ["^Traceback ", "^Exception in thread"];
const ERRORS: [&str; 3] = [
    r#"(?i)(level|lvl|severity)"?\s*[=:]\s*"?(err|fatal|crit|[56]0\b)"#,
    r"\b(ERROR|FATAL|CRITICAL|SEVERE)\b|(?i:\[(err|error|crit)\])|^E\d{4} ",
    r"^[\w.]*(Error|Exception)\b|^error\b|(?i:connection refused)|ECONNREFUSED|ENOTFOUND",
];
/// Time for which a pod can wait for a node, which an autoscaler may add, and for its creation. The waits of the steps are longer.
const SCHEDULING_TIME: Duration = Duration::from_secs(240);
const CREATION_TIME: Duration = Duration::from_secs(120);
/// Maximum length of the path for idle connections.
const MAX_PATH: usize = 512;

impl Builder<'_> {
    pub(super) fn monitors(&mut self) -> Vec<Monitor> {
        let design = self.design;
        let mut all = vec![self.health()];
        all.extend(design.release.as_ref().map(|release| self.image(release)));
        if design.inspects() {
            let main = self.leaks();
            let others = self.memory_of_others(&main);
            all.extend([main].into_iter().chain(others));
        } else if design.workload.can_read_usage {
            all.push(self.usage());
        }
        if design.has_log_monitor() {
            all.extend(self.logs());
        }
        if design.creates_pods() {
            all.push(self.rollout());
        }
        all
    }

    fn container(&self) -> Option<String> {
        self.design.workload.container().map(|container| escape(&container.name))
    }

    fn health(&mut self) -> Monitor {
        self.comment("monitors/health", "Fails the run if a container crashes or runs out of memory.");
        let fail =
            |name, when| AlertRule { severity: Severity::Critical, policy: AlertPolicy::FailCycle, ..rule(name, when) };
        let mut alerts = vec![fail("OOMKilled", "pod.oomKilled"), fail("Restarted", "pod.restarted")];
        if self.design.creates_pods() {
            let message = "the cluster has no room for a new pod; make room, and repeat the test";
            alerts.push(AlertRule {
                hold: Some(SCHEDULING_TIME),
                ..invalidate("Unschedulable", "pod.unschedulable", message)
            });
        }
        let workload = self.design.workload;
        let pods = PodHealthMonitor {
            selector: workload.pods.selector.clone(),
            owner: Some(workload.owner()),
            policy: Some(AlertPolicy::Record),
            same_builds: true,
            watch_changes: self.design.setting.author.has_test(),
            ..Default::default()
        };
        Monitor { pod_health: Some(pods), alerts, ..named("health") }
    }

    fn image(&mut self, release: &Release) -> Monitor {
        self.comment("monitors/image", "The run would otherwise measure the old version in place of the release.");
        let message = match release.gitops {
            Some(Tool { name, feature }) => {
                format!("{name} has restored the old image; suspend its {feature} during the run")
            }
            None => {
                "another client has replaced the new image; pause the deployments of the workload during the run".into()
            }
        };
        let when = "object != null && object.?status.?terminationReason.orValue('') == 'TargetModified'";
        watch_for("image", image_injection(), invalidate("Replaced", when, &message))
    }

    fn rollout(&mut self) -> Monitor {
        self.comment("monitors/rollout", "A rollout that the cluster blocks says nothing about the service.");
        let message = "the cluster refuses to create a new pod, for example because of a quota; the events of the namespace say why";
        let blocked = invalidate("Blocked", lacks_pods(self.design.workload.kind), message);
        watch_for("rollout", self.workload_ref(), AlertRule { hold: Some(CREATION_TIME), ..blocked })
    }

    fn leaks(&mut self) -> Monitor {
        let Design { workload, options, release, faults, times, .. } = self.design;
        self.comment(
            "monitors/pods",
            "Fails the run if memory, goroutines, threads, files, sockets or processes leak. `ignore` takes exceptions, such as a cache.",
        );
        let residues = (!faults.repeated.is_empty()).then(ResidueSearch::default);
        if residues.is_some() {
            self.comment(
                "monitors/pods",
                "With `residues`, it also fails the run if a fault leaves some of them behind each time.",
            );
        }
        if let Some(fault) = faults.lifecycle {
            self.comment("monitors/pods/podLeaks/lifecycle", fault.description);
        }
        // A heap has a sample in every second interval. A short run needs twice as many as a decision does, because inspectors can start late.
        let lifetime = times.unbroken_seconds + if release.is_some() { WARM_UP_SECONDS } else { 0 };
        let interval = (lifetime < 250).then(|| Duration::from_secs((lifetime / 50).max(1)));
        let pods = PodLeaksMonitor {
            selector: workload.pods.selector.clone(),
            owner: Some(workload.owner()),
            container: self.container(),
            residues,
            lifecycle: faults.lifecycle.map(|_| LifecycleSearch { keep_alive: self.keep_alive() }),
            force_collections: options.no_signals.then_some(false),
            profile_cpu: release.is_some() && self.design.has_load() && !options.no_signals,
            ignore: options
                .ignore
                .iter()
                .filter(|name| *name != "cpu" && !soak_findings::is_of_rule(name))
                .map(|name| escape(name))
                .collect(),
            ..PodLeaksMonitor::default()
        };
        Monitor { interval, pod_leaks: Some(pods), ..named(INSPECTORS) }
    }

    /// Returns a monitor for each other container, because the application can be one of them.
    fn memory_of_others(&mut self, main: &Monitor) -> Vec<Monitor> {
        let Some(leaks) = &main.pod_leaks else {
            return Vec::new();
        };
        let mut all = Vec::new();
        for (number, container) in (2..).zip(self.design.followed_containers()) {
            let name = format!("pods-{number}");
            self.comment(&format!("monitors/{name}"), "The memory of another container must not leak either.");
            let pod_leaks = Some(PodLeaksMonitor {
                container: Some(escape(container)),
                only_memory: true,
                profile_cpu: false,
                lifecycle: None,
                ..leaks.clone()
            });
            all.push(Monitor { name, interval: main.interval, pod_leaks, ..Monitor::default() });
        }
        all
    }

    fn keep_alive(&self) -> Option<KeepAlivePort> {
        let traffic = self.design.keep_alive_traffic()?;
        let requests = traffic.http_requests().into_iter().flat_map(|requests| &requests.all);
        let mut paths = requests.filter(|request| request.method.is_none()).map(|request| request.path.as_str());
        // The inspector has no values for variables.
        let path = paths.find(|path| !path.contains("$(") && path.len() <= MAX_PATH).unwrap_or("/");
        Some(KeepAlivePort {
            port: traffic.pod_port.try_into().ok()?,
            url: escape(&format!("{}{path}", traffic.base_url)),
            load_balancer: escape(&self.design.pooling_balancer()?.title),
        })
    }

    fn usage(&self) -> Monitor {
        let Design { workload, times, .. } = self.design;
        let pods = PodUsageMonitor {
            selector: workload.pods.selector.clone(),
            owner: Some(workload.owner()),
            namespace: None,
        };
        let interval = Some(Duration::from_secs((times.unbroken_seconds / 24).clamp(5, 60)));
        Monitor { interval, pod_usage: Some(pods), ..named("usage") }
    }

    fn logs(&mut self) -> Vec<Monitor> {
        self.comment(
            "monitors/logs",
            "Fails the run if a line matches one of these regular expressions. `ignore` takes exceptions.",
        );
        self.comment("monitors/logs/podLogs/outside", "Healthy servers log these lines when a client aborts.");
        self.comment("monitors/crashes", "The same for lines that also count during faults.");
        self.comment("monitors/errors", "Without a load, only the log can show that the pods fail at their work.");
        let Design { workload, options, faults, .. } = self.design;
        let search = |patterns: &[&[&str]], policy| PodLogsMonitor {
            selector: workload.pods.selector.clone(),
            owner: Some(workload.owner()),
            container: self.container(),
            other_containers: self.design.followed_containers().into_iter().map(escape).collect(),
            patterns: patterns.concat().into_iter().map(str::to_owned).collect(),
            ignore: options.ignore_log.iter().map(|pattern| escape(pattern)).collect(),
            policy: Some(policy),
            ..PodLogsMonitor::default()
        };
        let monitor = |name, logs| Monitor { pod_logs: Some(logs), ..named(name) };
        // A program may give up while it starts during an outage.
        let crash = Vec::from_iter(faults.crash.map(Experiment::name));
        let mut all = match super::criteria::outside(&fault_phases::names(self.design)) {
            None => vec![monitor("logs", search(&[&[PANIC], &FATAL, &STACK_TRACES], AlertPolicy::FailCycle))],
            outside => vec![
                monitor(
                    "logs",
                    PodLogsMonitor { outside, ..search(&[&[PANIC], &STACK_TRACES], AlertPolicy::FailCycle) },
                ),
                monitor(
                    "crashes",
                    PodLogsMonitor {
                        outside: super::criteria::outside(&crash),
                        ..search(&[&["^panic:"], &FATAL], AlertPolicy::FailCycle)
                    },
                ),
            ],
        };
        if !self.design.has_load() {
            let keep_firing_for = Some(Duration::from_secs(60));
            let alert = AlertRule { keep_firing_for, severity: Severity::Info, ..rule("ErrorLogged", "value > 0") };
            // The errors of a helper, such as a log shipper, say nothing about the work of the pods.
            let errors = PodLogsMonitor { other_containers: Vec::new(), ..search(&[&ERRORS], AlertPolicy::Record) };
            all.push(Monitor { alerts: vec![alert], ..monitor("errors", errors) });
        }
        all
    }
}

fn named(name: &str) -> Monitor {
    Monitor { name: name.into(), ..Monitor::default() }
}

fn rule(name: &str, when: &str) -> AlertRule {
    AlertRule { name: name.into(), when: when.into(), ..AlertRule::default() }
}

/// Returns an alert that ends the run without a verdict.
fn invalidate(name: &str, when: &str, message: &str) -> AlertRule {
    AlertRule { policy: AlertPolicy::Invalidate, message: Some(message.into()), ..rule(name, when) }
}

fn watch_for(name: &str, object: ResourceRef, alert: AlertRule) -> Monitor {
    Monitor { resource: Some(watch(object)), value: Some("0".into()), alerts: vec![alert], ..named(name) }
}

/// Returns the CEL condition on a workload that is true while its controller fails to create a pod.
const fn lacks_pods(kind: WorkloadKind) -> &'static str {
    match kind {
        WorkloadKind::Deployment | WorkloadKind::Rollout => {
            "object != null && object.?status.?conditions.orValue([]).exists(c, c.type == 'ReplicaFailure' && c.status == 'True')"
        }
        // The other kinds have no such condition. They have a reason to wait only while one of their pods isn't available.
        WorkloadKind::StatefulSet => {
            "object != null && object.status.replicas < object.spec.replicas && object.status.?availableReplicas.orValue(0) == object.status.replicas"
        }
        WorkloadKind::DaemonSet => {
            "object != null && object.status.currentNumberScheduled < object.status.desiredNumberScheduled && object.status.numberReady == object.status.currentNumberScheduled"
        }
    }
}
