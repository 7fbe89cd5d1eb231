//! Pods of other workloads behind the same Service, such as the stable ones next to a canary.

use std::collections::BTreeMap;

use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::util::intstr::IntOrString};
use kube::ResourceExt;

use crate::{Workload, ports::Port};

/// Service that a test creates for itself, so that its load reaches all pods of the workload, and no others.
#[derive(Debug)]
pub(crate) struct OwnService {
    pub(crate) name: String,
    pub(crate) selector: BTreeMap<String, String>,
    pub(crate) port: i32,
    pub(crate) target_port: i32,
    /// Name and protocol of the original port, from which a mesh takes its protocol.
    pub(crate) port_name: Option<String>,
    pub(crate) app_protocol: Option<String>,
}

/// Returns a pod of another workload that gets a part of the requests to a port.
pub(crate) fn find<'a>(workload: &'a Workload, port: &Port<'_>) -> Option<&'a Pod> {
    let selector = port.service.spec.as_ref()?.selector.as_ref()?;
    let has_port = |pod: &Pod| {
        let Some(IntOrString::String(name)) = &port.spec.target_port else { return true };
        let containers =
            pod.spec.iter().flat_map(|spec| spec.containers.iter().chain(spec.init_containers.iter().flatten()));
        containers.flat_map(|it| it.ports.iter().flatten()).any(|it| it.name.as_ref() == Some(name))
    };
    workload.neighbors.iter().find(|pod| has_labels(pod, selector) && has_port(pod))
}

/// Returns whether the Service of a port sends all requests of a client to one pod, or only to those on its node.
pub(crate) fn is_sticky(port: &Port<'_>) -> bool {
    let Some(spec) = &port.service.spec else { return false };
    if port.is_headless() {
        return false;
    }
    spec.session_affinity.as_deref() == Some("ClientIP") || spec.internal_traffic_policy.as_deref() == Some("Local")
}

fn has_labels(pod: &Pod, labels: &BTreeMap<String, String>) -> bool {
    labels.iter().all(|(key, value)| pod.labels().get(key) == Some(value))
}

impl OwnService {
    /// Returns a Service with all labels of the pods.
    ///
    /// # Errors
    ///
    /// Returns an error if the pods of another workload have all of them too.
    pub(crate) fn new(workload: &Workload, port: &Port<'_>, name: String) -> Result<Self, String> {
        let selector = workload.pods.template.metadata.as_ref().and_then(|it| it.labels.clone()).unwrap_or_default();
        if let Some(pod) = workload.neighbors.iter().find(|pod| has_labels(pod, &selector)) {
            return Err(format!(
                "the Service {} also sends requests to pod {}, which has all labels of {} {}, so the gate can't measure only the release; give its pods a separate label",
                port.service.name_any(),
                pod.name_any(),
                workload.kind,
                workload.name
            ));
        }
        Ok(Self {
            name,
            selector,
            port: port.spec.port,
            target_port: port.target,
            port_name: port.spec.name.clone(),
            app_protocol: port.spec.app_protocol.clone(),
        })
    }
}
