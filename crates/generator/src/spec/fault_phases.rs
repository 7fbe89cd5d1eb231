//! Phases with the faults of clients and of the network, and the calm times around them.

use serde_json::{Value, json};

use super::{
    Builder, INSPECTORS, LOAD, escape, outages,
    steps::{self, calm_phase, phase, sleep},
};
use crate::{
    Design,
    experiments::{Experiment, Fault},
    faults::Faults,
    options::OptionsExt,
    timetable::{PAUSE_SECONDS, RECONNECT_SECONDS},
    traffic::Request,
};
use soak_api::{
    Duration, Phase, Step, StepBody,
    findings::ExperimentKind,
    spec::{
        failureinjection::{Recovery, TargetOrder, TargetSelector},
        fault::{ClientBehavior, ConnectionFault},
        phase::{FaultPolicy, Repair},
        step::{InjectStep, SleepStep},
    },
    status::test_plan::PartKind,
};

const CLIENT_FAULTS: &str = "client-faults";
const NETWORK_FAULTS: &str = "network-faults";
const FILL_POOLS: &str = "fill-pools";
/// Duration of a stall or a reset.
const OUTAGE: Duration = Duration::from_secs(15);
const SHORT_STALL: Duration = Duration::from_secs(3);
/// Time in which a queue worker must notice dead connections. With the defaults of `RabbitMQ`, its heartbeats need up to three minutes.
const HEARTBEAT_TIME: Duration = Duration::from_secs(200);
/// Time in which the load writes again after its pause, before the pods are replaced, in seconds.
const WRITE_SECONDS: u64 = 15;
const EXPLANATION: [&str; 4] = [
    "After each fault, the load must be back to normal within 90 s, and the monitor `pods` compares what the pods hold with the time before.",
    "Requests may fail during a fault, and the pods may log errors that they survive. You can delete any of these steps.",
    "A fault that leaves something occurs again at once. One that has caused a finding doesn't.",
    "Pods that don't recover fail the run. The load pauses, and if that doesn't help, they are replaced one at a time.",
];

/// Returns the names of the phases in which requests may fail because of a fault.
pub(super) fn names(faults: &Faults) -> Vec<&'static str> {
    let all = [(CLIENT_FAULTS, faults.clients()), (NETWORK_FAULTS, faults.network())];
    let repeated = all.into_iter().filter(|(_, faults)| !faults.is_empty()).map(|(name, _)| name);
    repeated
        .chain(faults.outage.map(|_| outages::PHASE))
        .chain(faults.late().map(Experiment::name))
        .chain(faults.refill().map(|_| FILL_POOLS))
        .collect()
}

impl Builder<'_> {
    /// Returns the phases. `first` and `last` are the conditions for these cycles.
    pub(super) fn fault_phases(&mut self, first: Option<&String>, last: Option<&String>) -> Vec<Phase> {
        let Design { faults, times, .. } = self.design;
        for (name, line) in names(faults).first().into_iter().flat_map(|name| EXPLANATION.map(|line| (name, line))) {
            self.comment(&format!("phases/{name}"), line);
        }
        let mut all = Vec::from_iter(self.fault_phase(CLIENT_FAULTS, &faults.clients()));
        if times.rest_seconds > 0 {
            self.comment(
                "phases/rest",
                "Shows whether the pods release what the clients have left, and lets a leak grow before a broken connection can clear it.",
            );
            all.push(calm_phase("rest", first, times.rest_seconds));
        }
        if let Some(mut network) = self.fault_phase(NETWORK_FAULTS, &faults.network()) {
            self.comment(
                "phases/network-faults/steps/reconnect",
                "A few more requests can meet a connection that these faults have broken.",
            );
            self.add_short_stalls(&mut network, first);
            network.steps.push(sleep("reconnect", RECONNECT_SECONDS));
            all.push(network);
        }
        all.extend(self.outages(first));
        self.add_part(PartKind::Between);
        all.extend(self.calm_end(last));

        all
    }

    /// Adds the short stalls right after the long one, unless that has found no dependency or has failed.
    fn add_short_stalls(&mut self, network: &mut Phase, first: Option<&String>) {
        let stall = ExperimentKind::Stall.name();
        let Some(position) = network.steps.iter().position(|step| step.name == stall) else { return };
        let mut template = self.fault_template();
        (template["network"], template["duration"]) = (self.network(ConnectionFault::Stall), json!(SHORT_STALL));
        let has_worked =
            format!("steps.{stall}.state == 'Succeeded' && has(steps.{stall}.outputs.{})", InjectStep::PEERS);
        let when = first.into_iter().cloned().chain([has_worked]).collect::<Vec<_>>().join(" && ");
        let step = |number| {
            let mut step = steps::inject(&format!("short-{stall}-{number}"), template.clone());
            step.body.when = Some(when.clone());
            step
        };
        let steps: Vec<Step> = (1..=self.design.faults.short_stalls).map(step).collect();
        self.comment(
            &format!("phases/{NETWORK_FAULTS}/steps/short-{stall}-1"),
            "A retry can outlast a short stall, and then store its write twice.",
        );
        self.add_steps(PartKind::Experiment(ExperimentKind::Stall), NETWORK_FAULTS, &steps);
        let later = network.steps.split_off(position + 1);
        network.steps.extend(steps.into_iter().chain(later));
    }

    /// Returns the phase with the burst before the restart. A burst that has caused a finding doesn't occur again.
    pub(super) fn fill_pools(&mut self, last: Option<&String>) -> Option<Phase> {
        let burst = self.design.faults.refill()?;
        self.comment(
            &format!("phases/{FILL_POOLS}"),
            "Another burst fills the pools, because old and new pods need their connections at the same time.",
        );
        let when = format!("{} && steps.{}.state == 'Succeeded'", last?, burst.name());
        let step = Step { name: FILL_POOLS.into(), ..self.fault_step(burst) };
        Some(self.part(
            PartKind::SecondBurst,
            Phase { on_not_recovered: self.repair(), ..phase(FILL_POOLS, Some(&when), vec![step]) },
        ))
    }

    fn fault_phase(&mut self, name: &str, faults: &[&Experiment]) -> Option<Phase> {
        let steps: Vec<Step> = faults.iter().map(|fault| self.fault_step(fault)).collect();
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

    fn fault_step(&self, fault: &Experiment) -> Step {
        let mut template = self.fault_template();
        match fault.fault {
            Fault::Connections(connections) => {
                template["network"] = self.network(connections);
                // Dead connections last until the load has recovered.
                if connections == ConnectionFault::Dead {
                    template["recovery"]["examine"] = true.into();
                    if self.design.is_queue_worker() {
                        template["recovery"]["timeout"] =
                            json!(self.design.options.recovery_timeout.unwrap_or(HEARTBEAT_TIME));
                    }
                } else {
                    template["duration"] = json!(OUTAGE);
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

    fn calm_end(&mut self, when: Option<&String>) -> Option<Phase> {
        let (end, inspects) = (self.design.times.calm_end, self.design.inspects());
        let can_miss_data = self.design.checks_responses() && !self.design.faults.network().is_empty()
            || self.design.writes().is_some();
        let reasons = [
            inspects.then(|| "monitors.pods.suspects > 0".to_owned()),
            can_miss_data.then(|| format!("loads.{LOAD}.missesData")),
        ];
        let reasons: Vec<String> = reasons.into_iter().flatten().collect();
        if end.is_optional && reasons.is_empty() {
            return None;
        }
        self.comment(
            "phases/calm/steps/calm",
            "A timeout can still release what the faults have left, or clear a cache.",
        );
        let mut calm = sleep("calm", end.seconds);
        calm.body.when = end.is_optional.then(|| reasons.join(" || "));
        self.comment(
            "phases/calm/steps/no-requests",
            "Fails the run if a container spins: it keeps using most of a core without any request.",
        );
        let pause = SleepStep { duration: Duration::from_secs(PAUSE_SECONDS), pause_loads: true };
        let pause = steps::step("no-requests", StepBody { sleep: Some(pause.into()), ..StepBody::default() });
        let finds_spins = inspects && !self.design.options.ignores("cpu");
        if finds_spins {
            self.add_steps(PartKind::Idle, "calm", std::slice::from_ref(&pause));
        }
        self.comment(
            "phases/calm/steps/write-again",
            "The pause has ended all writes, and the new pods must find some from the old ones.",
        );
        let write = (finds_spins && self.design.writes().is_some() && self.design.faults.replaces_pods())
            .then(|| sleep("write-again", WRITE_SECONDS));
        Some(phase("calm", when, [calm].into_iter().chain(finds_spins.then_some(pause)).chain(write).collect()))
    }
}
