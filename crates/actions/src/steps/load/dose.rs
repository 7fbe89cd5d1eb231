//! Pod that sends the dose of a `clients` fault. It has the defaults and the template of a load's workers.

use std::net::SocketAddr;

use serde_json::{Value, json};

use super::{
    config::Inputs,
    manifest::{SCRIPT_USER, add_values, default_template},
};
use crate::steps::pod::manifest::{self, FILES_PATH, PodParts};
use soak_api::{
    names::label,
    spec::{
        fault::{ClientBehavior, ClientsFault},
        load::LoadSpec,
    },
};
use soak_helper::PROGRAM;
use soak_load_config::{Behavior, BuiltIn, Dose, Origin, Protocol, Tls};

/// Requests of a fault, with the Secrets that they need.
pub(crate) struct DoseSource {
    spec: LoadSpec,
    inputs: Inputs,
    /// Unset without a load, because the URL then has the address of the pod.
    load: Option<BuiltIn>,
}

/// Values of a pod that don't come from the fault.
pub(crate) struct DosePod<'a> {
    pub(crate) address: SocketAddr,
    pub(crate) image: &'a str,
    pub(crate) namespace: &'a str,
    pub(crate) service_account: Option<&'a str>,
    pub(crate) deadline_seconds: u64,
}

impl DoseSource {
    /// Returns the requests that go to the server of the first one. An error starts with the invalid field.
    pub(crate) fn new(fault: &ClientsFault) -> Result<Self, String> {
        let mut inputs = Inputs::default();
        let Some(spec) = fault.selected_load().map_err(|(field, problem)| format!("{field}: {problem}"))? else {
            return Ok(Self { spec: LoadSpec::default(), inputs, load: None });
        };
        let common = spec.built_in().ok_or("load: must be a built-in load")?;
        let mut load = inputs.built_in(BuiltIn::DEFAULT_TIMEOUT, &spec, &common)?;
        let server = load.requests.first().and_then(|first| origin(&first.url, &load.protocol));
        let protocol = load.protocol.clone();
        load.requests.retain(|request| origin(&request.url, &protocol) == server);
        if let Some((path, server)) = fault.path.as_ref().zip(server) {
            load.requests.truncate(1);
            for request in &mut load.requests {
                (request.method, request.url, request.body) = ("GET".into(), format!("{server}{path}"), String::new());
            }
        }
        Ok(Self { spec, inputs, load: Some(load) })
    }

    /// Returns the port in the URL of the requests.
    pub(crate) fn url_port(&self) -> Option<u16> {
        let load = self.load.as_ref()?;
        Some(origin(&load.requests.first()?.url, &load.protocol)?.port)
    }

    /// Returns the manifest of the pod, without a name.
    pub(crate) fn manifest(&self, fault: &ClientsFault, pod: &DosePod<'_>) -> Result<Value, String> {
        let behavior = match fault.behavior {
            ClientBehavior::Abort => Behavior::Abort,
            ClientBehavior::ConnectAndClose => Behavior::ConnectAndClose,
            ClientBehavior::Burst => Behavior::Burst,
            ClientBehavior::UnknownPaths => Behavior::UnknownPaths,
        };
        let load = self.load.clone().unwrap_or_else(|| plain_request(fault, pod.address));
        let dose = Dose { behavior, count: fault.dose(), rate: fault.clients_per_second(), address: pod.address, load };
        let mut template = default_template(&self.spec, pod.image, &Value::Null, SCRIPT_USER);
        template["spec"]["containers"][0]["command"] = json!([PROGRAM, "clients", format!("{FILES_PATH}/dose.json")]);
        template["spec"]["topologySpreadConstraints"] = json!([]);
        add_values(&mut template["spec"], &self.inputs.sources);
        if let Some(custom) = self.spec.template.clone() {
            template = manifest::merge_template(template, custom)?;
        }
        // Faults, monitors and evidence leave workers out, and a NetworkPolicy can admit those of a load.
        let load_label =
            fault.load.as_ref().map(|name| (label::LOAD, super::super::context::label_value(&name.replace('/', "."))));
        let parts = PodParts {
            name: String::new(),
            namespace: pod.namespace,
            owner: None,
            service_account: pod.service_account,
            labels: [(label::WORKER, "clients".to_owned())].into_iter().chain(load_label).collect(),
            annotations: Vec::new(),
            env: Vec::new(),
            deadline_seconds: pod.deadline_seconds,
            helper_image: None,
        };
        let env = [&self.inputs.env[..], &self.spec.env].concat();
        let files = json!({"dose.json": json!(dose).to_string()});
        let mut manifest = manifest::build(json!({"env": env, "files": files, "template": template}), parts)?;
        manifest["metadata"]["name"] = Value::Null;
        Ok(manifest)
    }
}

fn origin(url: &str, protocol: &Protocol) -> Option<Origin> {
    match protocol {
        Protocol::Http1 | Protocol::Http2 => Origin::parse(url).ok().map(|(origin, _)| origin),
        Protocol::Grpc { .. } | Protocol::Tcp { .. } => Origin::from_address(url, false).ok(),
    }
}

/// Returns the request of a fault without a load. Like a probe of the kubelet, it can't know the name in the certificate.
fn plain_request(fault: &ClientsFault, address: SocketAddr) -> BuiltIn {
    let (scheme, path) = (if fault.https { "https" } else { "http" }, fault.path.as_deref().unwrap_or("/"));
    let tls = fault.https.then(|| Tls { skips_verification: true, ..Tls::default() });
    BuiltIn { tls, ..BuiltIn::get(format!("{scheme}://{address}{path}"), 0) }
}
