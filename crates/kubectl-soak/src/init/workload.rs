//! A workload with the Services and disruption budgets of its pods.

use std::{collections::BTreeMap, str::FromStr};

use kube::core::{ApiResource, GroupVersionKind, SelectorExt};
use serde_json::{Value, json};

use crate::{
    cluster::{self, Cluster, ClusterError},
    error::CliError,
};
use soak_api::spec::selector;
use soak_expr::parse_quantity;
use soak_net::cluster::object::is_path_segment;

/// Kinds of workloads, each with its short name in kubectl.
const KINDS: [(&str, &str); 3] = [("Deployment", "deploy"), ("StatefulSet", "sts"), ("DaemonSet", "ds")];
/// Number of targets that the operator allows by default.
const MAX_KILLED: u64 = 16;

/// Workload on the command line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkloadRef {
    kind: &'static str,
    name: String,
}

impl FromStr for WorkloadRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "must be deployment/NAME, statefulset/NAME or daemonset/NAME";
        let (given, name) = text.split_once('/').filter(|(_, name)| is_path_segment(name)).ok_or(EXPECTED)?;
        let given = given.strip_suffix(".apps").unwrap_or(given);
        let singular = given.strip_suffix('s').unwrap_or(given);
        let (kind, _) = KINDS
            .into_iter()
            .find(|(kind, short)| kind.eq_ignore_ascii_case(singular) || *short == given)
            .ok_or(EXPECTED)?;
        Ok(Self { kind, name: name.to_owned() })
    }
}

/// Workload with the other objects of its namespace.
#[derive(Clone, Debug, Default)]
pub struct Workload {
    pub(super) kind: &'static str,
    pub(super) name: String,
    pub(super) namespace: String,
    pub(super) object: Value,
    pub(super) services: Vec<Value>,
    pub(super) budgets: Vec<Value>,
}

impl Workload {
    pub async fn read(cluster: &Cluster, WorkloadRef { kind, name }: &WorkloadRef) -> Result<Self, CliError> {
        let api = |group, kind| cluster.dynamic_api(&ApiResource::from_gvk(&GroupVersionKind::gvk(group, "v1", kind)));
        let list = async |group, kind| {
            cluster::list(&api(group, kind), "").await.map(|all| all.iter().map(|it| json!(it)).collect())
        };
        let namespace = cluster.namespace().to_owned();
        let Some(object) = api("apps", kind).get_opt(name).await.map_err(ClusterError::from)? else {
            return Err(CliError::InvalidWorkload(format!(
                "{kind} {name} not found in namespace {namespace}; select its namespace with --namespace"
            )));
        };
        let (services, budgets) = (list("", "Service").await?, list("policy", "PodDisruptionBudget").await?);
        Ok(Self { kind, name: name.clone(), namespace, object: json!(object), services, budgets })
    }

    pub(super) fn spec(&self) -> &Value {
        &self.object["spec"]
    }

    /// Returns the spec of the pods.
    pub(super) fn pod(&self) -> &Value {
        &self.spec()["template"]["spec"]
    }

    pub(super) fn containers(&self) -> impl Iterator<Item = &Value> + Clone {
        self.pod()["containers"].as_array().into_iter().flatten()
    }

    /// Returns the container of the application, which is the one that kubectl chooses.
    pub(super) fn container(&self) -> &Value {
        let default = &self.spec()["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/default-container"];
        self.containers().find(|container| container["name"] == *default).unwrap_or(&self.pod()["containers"][0])
    }

    pub(super) fn replicas(&self) -> u64 {
        self.spec()["replicas"].as_u64().or(self.object["status"]["desiredNumberScheduled"].as_u64()).unwrap_or(0)
    }

    pub(super) fn memory_limit(&self) -> Option<f64> {
        let limit = |parent: &Value| parse_quantity(parent["resources"]["limits"]["memory"].as_str()?);
        limit(self.container()).or_else(|| limit(self.pod()))
    }

    /// Returns the strategy for updates.
    pub(super) fn strategy(&self) -> &Value {
        self.spec().get("strategy").unwrap_or(&self.spec()["updateStrategy"])
    }

    /// Returns whether a change of the template replaces the pods.
    pub(super) fn can_restart(&self) -> bool {
        self.strategy()["type"] != "OnDelete" && self.spec()["paused"] != true
    }

    /// Returns whether a label selector selects the pods.
    pub(super) fn is_selected_by(&self, selector: &Value) -> bool {
        let labels: BTreeMap<String, String> =
            serde_json::from_value(self.spec()["template"]["metadata"]["labels"].clone()).unwrap_or_default();
        let selector = serde_json::from_value(selector.clone()).ok().and_then(|it| selector::parse(&it).ok());
        selector.is_some_and(|selector| selector.matches(&labels))
    }

    /// Returns the name of the disruption budget of the pods, and how many of them it allows to be down.
    pub(super) fn budget(&self) -> Option<(&str, u64)> {
        let budget = self.budgets.iter().find(|budget| self.is_selected_by(&budget["spec"]["selector"]))?;
        let by_minimum =
            self.count(&budget["spec"]["minAvailable"]).map(|minimum| self.replicas().saturating_sub(minimum));
        let allowed = self.count(&budget["spec"]["maxUnavailable"]).or(by_minimum).unwrap_or(self.replicas());
        Some((budget["metadata"]["name"].as_str()?, allowed))
    }

    /// Returns how many pods the soak deletes at the same time: as many as the budget allows, and at least one.
    pub(super) fn killed_pods(&self) -> u64 {
        self.budget().map_or(1, |(_, allowed)| allowed.min(self.replicas()).clamp(1, MAX_KILLED))
    }

    /// Returns the number of pods for a number or a percentage, rounded up.
    fn count(&self, value: &Value) -> Option<u64> {
        let percent = || value.as_str()?.strip_suffix('%')?.parse::<u64>().ok();
        value.as_u64().or_else(|| Some(percent()?.saturating_mul(self.replicas()).div_ceil(100)))
    }
}
