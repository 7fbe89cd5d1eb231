//! The request that the load of a generated soak sends, from the Service and the probes of a workload.

use k8s_openapi::{
    api::core::v1::{HTTPGetAction, Probe, Service, ServicePort},
    apimachinery::pkg::{apis::meta::v1::LabelSelector, util::intstr::IntOrString},
};
use kube::ResourceExt;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde::Serialize;

use super::Workload;

/// Characters that the path of a probe can have, but a URL can't.
const UNSAFE_IN_URL: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');
/// Ports on which servers usually speak HTTP, and those for HTTPS.
const HTTP_PORTS: [i32; 5] = [80, 3_000, 5_000, 8_000, 8_080];
const HTTPS_PORTS: [i32; 2] = [443, 8_443];

/// Request to a Service.
#[derive(Debug, Serialize)]
pub(super) struct Traffic {
    service: String,
    url: String,
    is_https: bool,
    headers: Vec<(String, String)>,
    /// Whether a probe shows that the path exists.
    is_probed: bool,
    /// Time after which the workload itself considers a response too late.
    timeout_seconds: i32,
}

impl Traffic {
    /// Returns the best request, or the reason why no request is possible. A port with a probe is preferred, and then a Service that is not headless.
    pub(super) fn find(workload: &Workload) -> Result<Self, String> {
        let services: Vec<&Service> = workload.services.iter().filter(|it| selects(it, workload)).collect();
        let Some(first) = services.first() else { return Err("no Service selects the pods".into()) };
        let mut found = Vec::new();
        for service in &services {
            let ports = service.spec.iter().flat_map(|spec| spec.ports.iter().flatten());
            found.extend(
                ports.filter_map(|port| Some((Self::for_port(workload, service, port)?, is_headless(service)))),
            );
        }
        let best = found
            .into_iter()
            .min_by_key(|(it, is_headless)| (!it.is_probed, *is_headless, it.service != workload.name));
        best.map(|(traffic, _)| traffic).ok_or_else(|| {
            let name = first.name_any();
            format!("no port of the Service {name} seems to speak HTTP; add a client as a background pod step, or set appProtocol: http")
        })
    }

    fn for_port(workload: &Workload, service: &Service, port: &ServicePort) -> Option<Self> {
        let target = port.target_port.as_ref().map_or(Some(port.port), |target| port_number(workload, target))?;
        let (probe, request) = find_probe(workload, target).unzip();
        let protocol = port.app_protocol.as_deref().or(port.name.as_deref()).unwrap_or_default();
        let has_number = |known: &[i32]| known.contains(&port.port) || known.contains(&target);
        let is_https = match request {
            Some(request) => request.scheme.as_deref() == Some("HTTPS"),
            None => protocol.starts_with("https") || has_number(&HTTPS_PORTS),
        };
        let is_http =
            protocol.starts_with("http") || protocol == "web" || has_number(&HTTP_PORTS) && !protocol.contains("grpc");
        if port.protocol.as_deref().is_some_and(|it| it != "TCP") || !(probe.is_some() || is_https || is_http) {
            return None;
        }
        // The name of a headless Service leads to the pods themselves.
        let number = if is_headless(service) { target } else { port.port };
        let name = service.name_any();
        let scheme = if is_https { "https" } else { "http" };
        let path = request.and_then(|request| request.path.as_deref()).unwrap_or_default();
        let headers = request.into_iter().flat_map(|request| request.http_headers.iter().flatten());
        Some(Self {
            url: format!(
                "{scheme}://{name}:{number}/{}",
                utf8_percent_encode(path.trim_start_matches('/'), UNSAFE_IN_URL)
            ),
            service: name,
            is_https,
            headers: headers.map(|header| (header.name.clone(), header.value.clone())).collect(),
            is_probed: probe.is_some(),
            timeout_seconds: probe.and_then(|probe| probe.timeout_seconds).unwrap_or(1),
        })
    }
}

fn selects(service: &Service, workload: &Workload) -> bool {
    let match_labels = service.spec.as_ref().and_then(|spec| spec.selector.clone()).filter(|it| !it.is_empty());
    match_labels.is_some() && workload.is_selected_by(&LabelSelector { match_labels, match_expressions: None })
}

fn is_headless(service: &Service) -> bool {
    service.spec.as_ref().is_some_and(|spec| spec.cluster_ip.as_deref() == Some("None"))
}

/// Returns an HTTP probe of a port with its request. Readiness probes come first.
fn find_probe(workload: &Workload, port: i32) -> Option<(&Probe, &HTTPGetAction)> {
    let containers = workload.containers().iter();
    let readiness = containers.clone().flat_map(|it| &it.readiness_probe);
    let liveness = containers.clone().flat_map(|it| &it.liveness_probe);
    let startup = containers.flat_map(|it| &it.startup_probe);
    let mut probes = readiness.chain(liveness).chain(startup).filter_map(|it| Some((it, it.http_get.as_ref()?)));
    probes.find(|(_, request)| port_number(workload, &request.port) == Some(port))
}

/// Returns the number of a port of the pods that is given by its number or its name.
fn port_number(workload: &Workload, port: &IntOrString) -> Option<i32> {
    match port {
        IntOrString::Int(number) => Some(*number),
        IntOrString::String(name) => {
            let mut declared = workload.containers().iter().flat_map(|container| container.ports.iter().flatten());
            Some(declared.find(|it| it.name.as_ref() == Some(name))?.container_port)
        }
    }
}
