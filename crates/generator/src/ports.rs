//! The port that the clients of a workload use: one of the main container, behind a Service that respects readiness.

use k8s_openapi::{
    api::core::v1::{Container, ContainerPort, Probe, Service, ServicePort},
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};
use kube::ResourceExt;

use crate::{TestOptions, Workload, container, neighbors, options::OptionsExt};
use soak_api::{
    advice,
    advice::{Advice, TestOption},
};

/// Words in the names of ports and Services for monitoring.
const MONITORING: [&str; 17] = [
    "admin",
    "debug",
    "exporter",
    "health",
    "healthz",
    "jmx",
    "management",
    "metric",
    "metrics",
    "mgmt",
    "monitor",
    "monitoring",
    "pprof",
    "prom",
    "prometheus",
    "stats",
    "telemetry",
];
/// Words in the names of ports that only report the health. Their probes can be the load, but the paths of the user don't exist there.
const PROBES: [&str; 9] =
    ["actuator", "healthcheck", "liveness", "ping", "probe", "probes", "readiness", "ready", "status"];
/// Words in the names of ports between the pods of a workload.
const PEERS: [&str; 15] = [
    "bus",
    "cluster",
    "controller",
    "dist",
    "election",
    "epmd",
    "follower",
    "gossip",
    "interbroker",
    "memberlist",
    "peer",
    "peers",
    "raft",
    "replication",
    "transport",
];
/// Words in the names of ports on which a web server passes requests to the application.
const GATEWAYS: [&str; 5] = ["ajp", "fastcgi", "fcgi", "fpm", "uwsgi"];
/// Ports on which servers usually speak HTTP, and those for HTTPS.
const HTTP_PORTS: [i32; 5] = [80, 3_000, 5_000, 8_000, 8_080];
const HTTPS_PORTS: [i32; 2] = [443, 8_443];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Http,
    /// HTTP/2 without TLS.
    Http2,
    Https,
    Grpc,
    Tcp,
}

/// TCP port of a Service that selects the pods, or of the one in `--via`.
#[derive(Clone, Copy)]
pub(crate) struct Port<'a> {
    workload: &'a Workload,
    pub(crate) service: &'a Service,
    pub(crate) spec: &'a ServicePort,
    /// Number of the port in the pods.
    pub(crate) target: i32,
    /// Whether the Service leads to other pods, so that the probes and the ports of the workload say nothing about it.
    pub(crate) is_indirect: bool,
}

/// Reason why no port gets the load. Each has the list of the ports in question.
#[derive(Debug)]
pub(crate) enum NoPort {
    NoService,
    /// The Service in `--via` has this name, and no TCP port.
    NoOtherService(String),
    Unknown {
        name: String,
        ports: String,
    },
    NotForClients(String),
    /// The workload has clients, but they can use any of these ports.
    Ambiguous(String),
}

impl NoPort {
    pub(crate) fn describe(&self) -> Advice {
        match self {
            Self::NoService => "no Service selects the pods".into(),
            Self::NoOtherService(name) => format!("the namespace has no Service {name} with a TCP port").into(),
            Self::Unknown { name, ports } => format!("no Service has the port {name}; the ports are {ports}").into(),
            Self::NotForClients(ports) => {
                advice![format!("no port seems to be for clients; choose one of {ports} with "), TestOption::Port]
            }
            Self::Ambiguous(ports) => {
                advice![format!("several ports can be for clients; choose one of {ports} with "), TestOption::Port]
            }
        }
    }
}

/// Returns the port that `--port` names or that clients use, or the reason why the soak can have no load.
pub(crate) fn choose<'a>(workload: &'a Workload, options: &TestOptions, has_paths: bool) -> Result<Port<'a>, NoPort> {
    let (requested, via) = (options.port.as_deref(), options.via_service());
    let all = via.map_or_else(|| find_all(workload), |name| find_of_service(workload, name));
    if all.is_empty() {
        return Err(via.map_or(NoPort::NoService, |name| NoPort::NoOtherService(name.into())));
    }
    let is_candidate = |port: &Port<'_>| match requested {
        Some(name) => port.has_name(name),
        None => port.is_for_clients() && !(has_paths && port.has_word(&PROBES)),
    };
    let mut candidates: Vec<Port<'a>> = all.iter().copied().filter(is_candidate).collect();
    candidates.sort_by_key(|port| {
        (port.rank(has_paths), neighbors::find(workload, port).is_some(), port.service.name_any() != workload.name)
    });
    let Some(best) = candidates.first().copied() else {
        return Err(match requested {
            Some(name) => NoPort::Unknown { name: name.into(), ports: list(&all) },
            None => NoPort::NotForClients(list(&all)),
        });
    };
    candidates.retain(|port| port.rank(has_paths) == best.rank(has_paths));
    if requested.is_none() && candidates.iter().any(|port| port.target != best.target) {
        return Err(NoPort::Ambiguous(list(&candidates)));
    }
    Ok(best)
}

/// Returns whether a container can be the one behind a port for clients. If no container declares that port, each one can.
pub(crate) fn serves_clients(workload: &Workload, container: &Container) -> bool {
    let is_own = |port: &Port<'_>| port.container().is_none_or(|own| own.name == container.name);
    find_all(workload).iter().any(|port| port.has_clients_name() && is_own(port))
}

pub(crate) fn find_all(workload: &Workload) -> Vec<Port<'_>> {
    let mut all = Vec::new();
    for service in workload.services.iter().filter(|service| selects(service, workload)) {
        let ports = service.spec.iter().flat_map(|spec| spec.ports.iter().flatten());
        for spec in ports.filter(|port| port.protocol.as_deref().is_none_or(|it| it == "TCP")) {
            let target = spec.target_port.as_ref().map_or(Some(spec.port), |target| find_number(workload, target));
            all.extend(target.map(|target| Port { workload, service, spec, target, is_indirect: false }));
        }
    }
    all
}

/// Returns the ports of the Service with a name. Only its own pods could say which number the name of a port has there.
fn find_of_service<'a>(workload: &'a Workload, name: &str) -> Vec<Port<'a>> {
    let Some(service) = workload.services.iter().find(|service| service.name_any() == name) else { return Vec::new() };
    if selects(service, workload) {
        return find_all(workload).into_iter().filter(|port| port.service.name_any() == name).collect();
    }
    let ports = service.spec.iter().flat_map(|spec| spec.ports.iter().flatten());
    let describe = |spec: &'a ServicePort| {
        let target = if let Some(IntOrString::Int(number)) = spec.target_port { number } else { spec.port };
        Port { workload, service, spec, target, is_indirect: true }
    };
    ports.filter(|port| port.protocol.as_deref().is_none_or(|it| it == "TCP")).map(describe).collect()
}

fn list(ports: &[Port<'_>]) -> String {
    let mut names: Vec<String> = ports.iter().map(Port::describe).collect();
    names.sort();
    names.dedup();
    names.join(", ")
}

impl<'a> Port<'a> {
    /// Returns the host and the port for a client. The name of a headless Service leads to the pods themselves.
    pub(crate) fn address(&self) -> String {
        format!("{}:{}", self.service.name_any(), if self.is_headless() { self.target } else { self.spec.port })
    }

    /// Returns the name under which the API server passes requests on to the port.
    pub(crate) fn proxy_name(&self) -> String {
        let scheme = if self.protocol() == Protocol::Https { "https" } else { "http" };
        format!("{scheme}:{}:{}", self.service.name_any(), self.spec.port)
    }

    pub(crate) fn is_headless(&self) -> bool {
        self.service.spec.as_ref().is_some_and(|spec| spec.cluster_ip.as_deref() == Some("None"))
    }

    /// Returns a probe of the port. Those that show its protocol come first, and then readiness probes.
    pub(crate) fn probe(&self) -> Option<&'a Probe> {
        let probes = self.workload.containers().iter().flat_map(|container| self.probes_of(container));
        probes.min_by_key(|probe| probe.tcp_socket.is_some())
    }

    fn probes_of(&self, container: &'a Container) -> Vec<&'a Probe> {
        let probes = [&container.readiness_probe, &container.liveness_probe, &container.startup_probe];
        let is_own = |probe: &&Probe| {
            let port = probe.http_get.as_ref().map(|it| &it.port).or(probe.tcp_socket.as_ref().map(|it| &it.port));
            let number = port.and_then(|port| find_number(self.workload, port));
            !self.is_indirect && number.or(probe.grpc.as_ref().map(|it| it.port)) == Some(self.target)
        };
        probes.into_iter().flatten().filter(is_own).collect()
    }

    /// Returns the container that declares the port, or that has a probe of it.
    fn container(&self) -> Option<&'a Container> {
        let with_probe = || self.workload.containers().iter().find(|container| !self.probes_of(container).is_empty());
        self.declaration().map(|(container, _)| container).or_else(with_probe)
    }

    /// Returns the protocol from a probe, `appProtocol`, the name or the number, in this order.
    pub(crate) fn protocol(&self) -> Protocol {
        match self.probe() {
            Some(Probe { http_get: Some(request), .. }) if request.scheme.as_deref() == Some("HTTPS") => {
                Protocol::Https
            }
            Some(Probe { http_get: Some(_), .. }) => Protocol::Http,
            Some(Probe { grpc: Some(_), .. }) => Protocol::Grpc,
            _ => match &self.spec.app_protocol {
                Some(name) => find_protocol(name).unwrap_or(Protocol::Tcp),
                None => self.names().find_map(find_protocol).unwrap_or_else(|| self.guess_protocol()),
            },
        }
    }

    fn guess_protocol(&self) -> Protocol {
        let has_number = |known: &[i32]| known.contains(&self.spec.port) || known.contains(&self.target);
        match (has_number(&HTTPS_PORTS), has_number(&HTTP_PORTS)) {
            (true, _) => Protocol::Https,
            (_, true) => Protocol::Http,
            _ => Protocol::Tcp,
        }
    }

    /// Returns whether the name or the number of a port for gRPC says that it has TLS. Probes of gRPC have no TLS.
    pub(crate) fn seems_encrypted(&self) -> bool {
        let mut words = self.names().chain(self.spec.app_protocol.as_deref()).flat_map(words);
        self.probe().is_none_or(|probe| probe.grpc.is_none())
            && (words.any(|word| ["tls", "grpcs"].contains(&&*word)) || HTTPS_PORTS.contains(&self.target))
    }

    fn declaration(&self) -> Option<(&'a Container, &'a ContainerPort)> {
        declared(self.workload).find(|(_, port)| !self.is_indirect && port.container_port == self.target)
    }

    /// Returns the names of the port in the Service and in its container.
    fn names(&self) -> impl Iterator<Item = &'a str> {
        [self.spec.name.as_deref(), self.declaration().and_then(|(_, port)| port.name.as_deref())].into_iter().flatten()
    }

    fn has_name(&self, name: &str) -> bool {
        self.names().any(|it| it == name) || name.parse().is_ok_and(|it| [self.spec.port, self.target].contains(&it))
    }

    fn describe(&self) -> String {
        self.names().next().map_or_else(|| self.spec.port.to_string(), |name| format!("{} ({name})", self.spec.port))
    }

    fn respects_readiness(&self) -> bool {
        self.service.spec.as_ref().is_none_or(|spec| spec.publish_not_ready_addresses != Some(true))
    }

    fn has_word(&self, known: &[&str]) -> bool {
        self.names().flat_map(words).any(|word| known.contains(&&*word))
    }

    /// Returns whether the names of the port and its Service allow that clients use it.
    fn has_clients_name(&self) -> bool {
        let service = self.service.name_any();
        // A container can call its only port `metrics`, although the Service has it for clients.
        let is_plain = self.spec.name.as_deref().is_some_and(|name| ["http", "https", "web"].contains(&name));
        let names = self.names().take(if is_plain { 1 } else { 2 });
        self.respects_readiness()
            && !names.chain([&*service]).any(|name| is_monitoring(self.workload, name))
            && !self.has_word(&PEERS)
            && !self.has_word(&GATEWAYS)
    }

    fn is_of_main_container(&self) -> bool {
        let main = self.workload.container().map(|container| &container.name);
        self.container().is_none_or(|container| Some(&container.name) == main)
    }

    /// Returns whether clients use the port. That of a proxy leads to the main container too.
    fn is_for_clients(&self) -> bool {
        let is_of_helper = self.container().is_some_and(|it| container::is_helper(self.workload, it));
        self.has_clients_name() && (self.is_of_main_container() || !is_of_helper)
    }

    /// Returns the order of preference, in which the best port has the smallest value. Paths need the port that says that it is for
    /// HTTP, because many programs have a second one that only their probes use.
    fn rank(&self, has_paths: bool) -> impl Ord + use<> {
        let protocol = self.protocol();
        let (is_unknown, is_encrypted) = (protocol == Protocol::Tcp, protocol == Protocol::Https);
        let is_for_web = self.has_word(&["api", "http", "https", "web"]) || self.guess_protocol() != Protocol::Tcp;
        let place = (!self.respects_readiness(), !self.is_of_main_container(), self.is_headless());
        let is_internal = self.has_word(&PROBES) || self.has_word(&["internal"]);
        (place, has_paths && is_internal, has_paths && !is_for_web, self.probe().is_none(), is_unknown, is_encrypted)
    }
}

/// Returns whether a name says that something is for monitoring. Monitoring can also be the job of the workload itself.
pub(crate) fn is_monitoring(workload: &Workload, name: &str) -> bool {
    words(name).any(|word| MONITORING.contains(&&*word) && words(&workload.name).all(|own| own != word))
}

pub(crate) fn words(name: &str) -> impl Iterator<Item = String> {
    name.split(|c: char| !c.is_ascii_alphanumeric()).map(str::to_ascii_lowercase)
}

fn find_protocol(name: &str) -> Option<Protocol> {
    let has = |known: &[&str]| words(name).any(|word| known.contains(&&*word));
    let protocols = [
        (has(&["grpc", "grpcs"]) && !has(&["web"]), Protocol::Grpc),
        (has(&["https", "wss"]), Protocol::Https),
        (has(&["h2c"]), Protocol::Http2),
        (has(&["http", "http2", "web", "ws"]), Protocol::Http),
        (has(&["tcp"]), Protocol::Tcp),
    ];
    protocols.into_iter().find(|(applies, _)| *applies).map(|(_, protocol)| protocol)
}

/// Returns whether a Service selects the pods of the workload.
pub(crate) fn selects(service: &Service, workload: &Workload) -> bool {
    let match_labels = service.spec.as_ref().and_then(|spec| spec.selector.clone()).filter(|it| !it.is_empty());
    match_labels.is_some() && workload.is_selected_by(&LabelSelector { match_labels, match_expressions: None })
}

/// Returns the ports of all containers. Sidecars can also be among the init containers.
fn declared(workload: &Workload) -> impl Iterator<Item = (&Container, &ContainerPort)> {
    let sidecars = workload.pod().into_iter().flat_map(|pod| pod.init_containers.iter().flatten());
    let containers = workload.containers().iter().chain(sidecars);
    containers.flat_map(|container| container.ports.iter().flatten().map(move |port| (container, port)))
}

/// Returns the number of a port of the pods that is given by its number or its name.
fn find_number(workload: &Workload, port: &IntOrString) -> Option<i32> {
    match port {
        IntOrString::Int(number) => Some(*number),
        IntOrString::String(name) => {
            declared(workload).find(|(_, it)| it.name.as_ref() == Some(name)).map(|(_, it)| it.container_port)
        }
    }
}
