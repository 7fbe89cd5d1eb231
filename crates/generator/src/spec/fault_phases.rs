//! Phases with the faults of clients and of the network.

use serde_json::{Value, json};

use super::{
    Builder, INSPECTORS, LOAD, calm_phases, escape, outages,
    steps::{self, all_of, phase, sleep},
};
use crate::{
    Design,
    experiments::{BREAK_TIME, Experiment, Fault},
    timetable::RECONNECT_SECONDS,
    traffic::Request,
};
use soak_api::{
    Duration, Phase, Step,
    findings::ExperimentKind,
    spec::{
        failureinjection::{Recovery, TargetOrder, TargetSelector},
        fault::{ClientBehavior, ConnectionFault},
        phase::{FaultPolicy, Repair},
        step::InjectStep,
    },
    status::test_plan::PartKind,
};

const CLIENT_FAULTS: &str = "client-faults";
const NETWORK_FAULTS: &str = "network-faults";
const LEADER_FAULTS: &str = "leader-faults";
const LATE_STALLS: &str = "late-stalls";
const FILL_POOLS: &str = "fill-pools";
/// Time in which a queue worker must notice dead connections. With the defaults of `RabbitMQ`, its heartbeats need up to three minutes.
const HEARTBEAT_TIME: Duration = Duration::from_secs(200);
const EXPLANATION: [&str; 4] = [
    "After each fault, the load must be back to normal within 90 s, and the monitor `pods` compares what the pods hold with the time before.",
    "Requests may fail during a fault, and the pods may log errors that they survive. You can delete any of these steps.",
    "A fault that leaves something occurs again at once. One that has caused a finding doesn't.",
    "Pods that don't recover fail the run. The load pauses, and if that doesn't help, they are replaced one at a time.",
];

/// Pods that get a fault, up to the limit of the targets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pods {
    All,
    AllButOldest,
}

/// Adds the time in which requests can still meet a broken connection.
fn with_reconnect(mut network: Phase) -> Phase {
    network.steps.push(sleep(calm_phases::RECONNECT, RECONNECT_SECONDS));
    network
}

/// Returns the names of the phases in which requests may fail because of a fault.
pub(super) fn names(design: &Design<'_>) -> Vec<&'static str> {
    let faults = &design.faults;
    let all = [(CLIENT_FAULTS, faults.clients()), (NETWORK_FAULTS, faults.network())];
    let repeated = all.into_iter().filter(|(_, faults)| !faults.is_empty()).map(|(name, _)| name);
    repeated
        .chain(faults.spares_pod.then_some(LEADER_FAULTS))
        .chain((faults.late_stall.is_some() || !faults.write_stalls.is_empty()).then_some(LATE_STALLS))
        .chain(faults.outage.map(|_| outages::PHASE))
        .chain(faults.idle.map(Experiment::name))
        .chain(calm_phases::excused(design))
        .chain(faults.late().map(Experiment::name))
        .chain(faults.refill().map(|_| FILL_POOLS))
        .chain(faults.can_break_requests().then_some(calm_phases::RECONNECT))
        .collect()
}

impl Builder<'_> {
    /// Returns the phases up to the pause of the load. `last` is the condition for the last cycle.
    pub(super) fn fault_phases(&mut self, last: Option<&String>) -> Vec<Phase> {
        let faults = &self.design.faults;
        for (name, line) in names(self.design).first().into_iter().flat_map(|name| EXPLANATION.map(|line| (name, line)))
        {
            self.comment(&format!("phases/{name}"), line);
        }
        let mut all = Vec::from_iter(self.fault_phase(CLIENT_FAULTS, &faults.clients(), Pods::All));
        if faults.spares_pod {
            self.comment("phases/network-faults", "These leave the oldest pod out, so that its leaks can grow.");
            all.extend(self.fault_phase(NETWORK_FAULTS, &faults.network(), Pods::AllButOldest).map(with_reconnect));
        }
        all.extend(self.rest());
        let (network, spare_time) = (self.network_faults_of_all(last), self.spare_time(last));
        // No request may fail in the spare time, so it can't follow a fault of the network at once.
        all.extend(if spare_time.is_some() { network.map(with_reconnect) } else { network });
        all.extend(spare_time);
        all.extend(self.late_stalls(last));
        all.extend(self.outages(last));
        all.extend(self.idle_time(last));
        self.add_part(PartKind::Between);
        all.extend(self.calm_end(last));
        all
    }

    /// Returns the faults of the network that affect the oldest pod too. If it was spared, they occur only if the earlier ones missed a dependency.
    fn network_faults_of_all(&mut self, last: Option<&String>) -> Option<Phase> {
        let faults = &self.design.faults;
        let name = if faults.spares_pod { LEADER_FAULTS } else { NETWORK_FAULTS };
        let mut conditions = Vec::from_iter(last.cloned());
        if faults.spares_pod {
            self.comment(&format!("phases/{name}"), "The oldest pod can call a server that no other pod calls.");
            conditions.push(format!("monitors.{INSPECTORS}.sparedDependencies > 0"));
        }
        Some(Phase { when: all_of(conditions), ..self.fault_phase(name, &faults.network(), Pods::All)? })
    }

    /// Returns the further stalls of all pods, unless the first stall has found no dependency or has failed.
    fn late_stalls(&mut self, last: Option<&String>) -> Option<Phase> {
        let (faults, stall) = (&self.design.faults, ExperimentKind::Stall.name());
        let of_writes = |(number, duration): (u32, &Duration)| {
            let mut template = self.fault_template();
            (template["network"], template["duration"]) = (self.network(ConnectionFault::Stall), json!(duration));
            steps::inject(&format!("write-{stall}-{number}"), template)
        };
        // With the name of the first stall, it would replace the dependencies that the outages need, although it can miss rare calls.
        let long = faults
            .late_stall
            .map(|fault| Step { name: format!("{stall}-of-all"), ..self.fault_step(fault, Pods::All) });
        let steps: Vec<Step> = long.into_iter().chain((1..).zip(&faults.write_stalls).map(of_writes)).collect();
        steps.first()?;
        self.comment(
            &format!("phases/{LATE_STALLS}"),
            "The retries of all pods can keep a dependency overloaded, or store a write twice.",
        );
        self.add_steps(PartKind::Experiment(ExperimentKind::Stall), LATE_STALLS, &steps);
        let has_worked =
            format!("steps.{stall}.state == 'Succeeded' && has(steps.{stall}.outputs.{})", InjectStep::PEERS);
        let when = all_of(last.cloned().into_iter().chain([has_worked]));
        Some(Phase { on_not_recovered: self.repair(), ..phase(LATE_STALLS, when.as_ref(), steps) })
    }

    /// Returns the phase with the burst before the restart. A burst that has caused a finding doesn't occur again.
    pub(super) fn fill_pools(&mut self, last: Option<&String>) -> Option<Phase> {
        let burst = self.design.faults.refill()?;
        self.comment(
            &format!("phases/{FILL_POOLS}"),
            "Another burst fills the pools, because old and new pods need their connections at the same time.",
        );
        let when = all_of(last.cloned().into_iter().chain([format!("steps.{}.state == 'Succeeded'", burst.name())]));
        let step = Step { name: FILL_POOLS.into(), ..self.fault_step(burst, Pods::All) };
        Some(self.part(
            PartKind::SecondBurst,
            Phase { on_not_recovered: self.repair(), ..phase(FILL_POOLS, when.as_ref(), vec![step]) },
        ))
    }

    fn fault_phase(&mut self, name: &str, faults: &[&Experiment], pods: Pods) -> Option<Phase> {
        let steps: Vec<Step> = faults.iter().map(|fault| self.fault_step(fault, pods)).collect();
        for (fault, step) in faults.iter().zip(&steps) {
            self.comment(&format!("phases/{name}/steps/{}", step.name), fault.description);
            self.add_steps(PartKind::Experiment(fault.kind), name, std::slice::from_ref(step));
        }
        (!steps.is_empty()).then(|| Phase {
            fault_policy: Some(FaultPolicy::Adaptive),
            on_not_recovered: self.repair(),
            ..phase(name, None, steps)
        })
    }

    pub(super) fn repair(&self) -> Option<Box<Repair>> {
        let repair = Repair { replace_pods_of: self.workload_ref(), strategy: None };
        self.design.repairs().then(|| repair.into())
    }

    /// Returns the template of an injection with its target and its recovery, but without a fault.
    pub(super) fn fault_template(&self) -> Value {
        // A percentage would also include the pods that an autoscaler adds later.
        let count = self.design.max_targets().try_into().ok();
        let target = TargetSelector { count, order: Some(TargetOrder::Oldest), ..self.pods() };
        json!({"target": target, "recovery": self.recovery()})
    }

    /// Returns what shows that the pods have recovered. Without jobs, only its connections show that of a queue worker.
    pub(super) fn recovery(&self) -> Recovery {
        let design = self.design;
        let needs_traffic = design.is_queue_worker() && !design.has_jobs() && design.inspects();
        Recovery {
            load: design.has_load().then(|| LOAD.into()),
            monitor: needs_traffic.then(|| INSPECTORS.into()),
            timeout: design.options.recovery_timeout,
            ..Recovery::default()
        }
    }

    /// Returns the fields of a `network` fault for all connections that the pods open.
    pub(super) fn network(&self, connections: ConnectionFault) -> Value {
        let mode = self.design.workload.network_mode.to_string();
        // In a mesh, each call has two connections.
        let counts = self.design.workload.proxy.is_none();
        json!({"connections": connections, "outgoing": true, "allowNoPeers": true, "mode": mode, "countTraffic": counts})
    }

    fn fault_step(&self, fault: &Experiment, pods: Pods) -> Step {
        let mut template = self.fault_template();
        match fault.fault {
            Fault::Connections(connections) => {
                template["network"] = self.network(connections);
                if pods == Pods::AllButOldest {
                    (template["target"]["skip"], template["target"]["count"]) =
                        (1.into(), self.design.network_targets().into());
                }
                // Dead connections last until the load has recovered.
                if connections == ConnectionFault::Dead {
                    template["recovery"]["examine"] = true.into();
                    if self.design.is_queue_worker() {
                        template["recovery"]["timeout"] =
                            json!(self.design.options.recovery_timeout.unwrap_or(HEARTBEAT_TIME));
                    }
                } else {
                    template["duration"] = json!(BREAK_TIME);
                }
            }
            Fault::Clients(behavior) => template["clients"] = self.clients(behavior, fault.sends_request()),
            Fault::OfPods => {}
        }
        steps::inject(fault.name(), template)
    }

    /// Returns the fields of a `clients` fault. Its clients copy the requests of the load, unless that is a script.
    fn clients(&self, behavior: ClientBehavior, sends_request: bool) -> Value {
        let mut clients = json!({"behavior": behavior});
        let Ok(traffic) = &self.design.traffic else { return clients };
        clients["port"] = traffic.pod_port.into();
        if self.design.workload.script.is_none() {
            clients["load"] = LOAD.into();
            if sends_request && matches!(traffic.request, Request::Grpc { .. }) {
                clients["request"] = super::load::HEALTH_CHECK.into();
            }
            return clients;
        }
        if let Some(request) = traffic.http_requests().and_then(|it| it.all.first()).filter(|_| sends_request) {
            clients["path"] = escape(&request.path).into();
        }
        if traffic.has_tls && behavior != ClientBehavior::ConnectAndClose {
            clients["https"] = true.into();
        }
        clients
    }
}
