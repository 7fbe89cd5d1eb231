//! The request that the load of a generated soak sends, from the Service and the probes of a workload.

use serde::Serialize;
use serde_json::{Value, json};

use super::Workload;

/// Ports on which servers usually speak HTTP, and those for HTTPS.
const HTTP_PORTS: [u64; 5] = [80, 3_000, 5_000, 8_000, 8_080];
const HTTPS_PORTS: [u64; 2] = [443, 8_443];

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
    timeout_seconds: u64,
}

impl Traffic {
    /// Returns the best request, or the reason why no request is possible. A port with a probe is preferred, and then a Service that is not headless.
    pub(super) fn find(workload: &Workload) -> Result<Self, String> {
        let selects = |service: &&Value| {
            let labels = &service["spec"]["selector"];
            labels.as_object().is_some_and(|it| !it.is_empty())
                && workload.is_selected_by(&json!({"matchLabels": labels}))
        };
        let services: Vec<&Value> = workload.services.iter().filter(selects).collect();
        let Some(first) = services.first() else { return Err("no Service selects the pods".into()) };
        let ports =
            services.iter().flat_map(|service| items(&service["spec"]["ports"]).map(move |port| (*service, port)));
        let found =
            ports.filter_map(|(service, port)| Some((Self::for_port(workload, service, port)?, is_headless(service))));
        let best = found.min_by_key(|(it, is_headless)| (!it.is_probed, *is_headless, it.service != workload.name));
        best.map(|(traffic, _)| traffic).ok_or_else(|| {
            let name = text(&first["metadata"]["name"]);
            format!("no port of the Service {name} seems to speak HTTP; add a client as a background pod step, or set appProtocol: http")
        })
    }

    fn for_port(workload: &Workload, service: &Value, port: &Value) -> Option<Self> {
        let target = port_number(workload, port.get("targetPort").unwrap_or(&port["port"]))?;
        let probes = ["readinessProbe", "livenessProbe", "startupProbe"].into_iter();
        let mut probes = probes.flat_map(|field| workload.containers().map(move |container| &container[field]));
        let probe = probes.find(|probe| port_number(workload, &probe["httpGet"]["port"]) == Some(target));
        let protocol = port["appProtocol"].as_str().or(port["name"].as_str()).unwrap_or_default();
        let has_number = |known: &[u64]| known.iter().any(|number| port["port"] == *number || target == *number);
        let is_https = probe.map_or_else(
            || protocol.starts_with("https") || has_number(&HTTPS_PORTS),
            |it| it["httpGet"]["scheme"] == "HTTPS",
        );
        let is_http =
            protocol.starts_with("http") || protocol == "web" || has_number(&HTTP_PORTS) && !protocol.contains("grpc");
        if port["protocol"].as_str().is_some_and(|it| it != "TCP") || !(probe.is_some() || is_https || is_http) {
            return None;
        }
        let request = probe.map_or(&Value::Null, |probe| &probe["httpGet"]);
        // The name of a headless Service leads to the pods themselves.
        let number = if is_headless(service) { target } else { port["port"].as_u64()? };
        let (name, scheme) = (text(&service["metadata"]["name"]), if is_https { "https" } else { "http" });
        let path = text(&request["path"]);
        Some(Self {
            url: format!("{scheme}://{name}:{number}/{}", path.trim_start_matches('/')),
            service: name,
            is_https,
            headers: items(&request["httpHeaders"])
                .map(|header| (text(&header["name"]), text(&header["value"])))
                .collect(),
            is_probed: probe.is_some(),
            timeout_seconds: probe.and_then(|probe| probe["timeoutSeconds"].as_u64()).unwrap_or(1),
        })
    }
}

fn is_headless(service: &Value) -> bool {
    service["spec"]["clusterIP"] == "None"
}

/// Returns the number of a port of the pods that is given by its number or its name.
fn port_number(workload: &Workload, port: &Value) -> Option<u64> {
    let mut declared = workload.containers().flat_map(|container| items(&container["ports"]));
    port.as_u64().or_else(|| declared.find(|it| port.is_string() && it["name"] == *port)?["containerPort"].as_u64())
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
