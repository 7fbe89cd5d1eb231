//! Parts of a statement such as "with `evict`, `create` on `pods/eviction`".

use super::{
    Necessity,
    requirement::{Collector, Objects, VERBS_WITHOUT_NAME},
};
use soak_api::permission::Permission;

/// Verbs that a kind of step or fault needs for some objects.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    pub verbs: &'static [&'static str],
    pub on: On,
    /// Empty for the objects themselves.
    pub subresource: &'static str,
    pub when: When,
    pub necessity: Necessity,
    /// Check of an injection that asks for the permission, because no dry run would notice that it is missing.
    pub(super) check: Option<Check>,
}

/// Objects of a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum On {
    /// The objects that the step or fault names.
    Object,
    /// The same, or their subresource if the step has one.
    ObjectOrSubresource,
    /// The targets of a fault. If a selector picks them, a role can still name each of them.
    Targets,
    /// All objects of their kind in their namespace.
    Kind,
    /// The owners of the targets. Only the injection knows them.
    Owners,
    /// The proxy of a Service. The method of the request determines the verb.
    ServiceProxy,
    /// All objects of another kind in the same namespace.
    Other(Resource),
    AllNamespaces(Resource),
    /// All objects of a kind in the namespace of the run or the injection.
    InRunNamespace(Resource),
    /// All objects of a kind in the namespace of `peerService`.
    Peers(Resource),
}

/// Kind that each cluster with the operator serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resource {
    api_version: &'static str,
    pub kind: &'static str,
    pub plural: &'static str,
}

impl Resource {
    pub const POD: Self = Self { api_version: "v1", kind: "Pod", plural: "pods" };
    pub const NODE: Self = Self { api_version: "v1", kind: "Node", plural: "nodes" };
    pub(super) const SERVICE: Self = Self { api_version: "v1", kind: "Service", plural: "services" };
    pub(super) const CLAIM: Self =
        Self { api_version: "v1", kind: "PersistentVolumeClaim", plural: "persistentvolumeclaims" };
    pub(super) const ENDPOINT_SLICE: Self =
        Self { api_version: "discovery.k8s.io/v1", kind: "EndpointSlice", plural: "endpointslices" };
    pub(super) const BUDGET: Self =
        Self { api_version: "policy/v1", kind: "PodDisruptionBudget", plural: "poddisruptionbudgets" };
    pub(super) const REPLICA_SET: Self = Self { api_version: "apps/v1", kind: "ReplicaSet", plural: "replicasets" };
    pub(super) const JOB: Self = Self { api_version: "batch/v1", kind: "Job", plural: "jobs" };
    pub(super) const NETWORK_POLICY: Self =
        Self { api_version: "networking.k8s.io/v1", kind: "NetworkPolicy", plural: "networkpolicies" };
    pub(super) const INJECTION: Self =
        Self { api_version: "soak.dev/v1alpha1", kind: "FailureInjection", plural: "failureinjections" };

    fn objects(self) -> Objects {
        Objects::of(self.api_version, self.kind)
    }
}

/// Fields with which a rule applies. The reference has a phrase for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    Always,
    OnOtherCluster,
    Waits,
    DeletesLater,
    HasService,
    Selects,
    GroupsByZone,
    Deletes,
    Evicts,
    ReplacesOneByOne,
    RespectsBudget,
    Restores,
    RollsStatefulSet,
    RollsDeployment,
    ListsPeers,
    HasPeerService,
    InContainer,
    OnNode,
    UsesHelper,
    UsesPolicy,
    UsesContainer,
    HasOutgoingPeers,
    Drains,
}

/// Question that an injection asks before it changes anything.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// Whether it may affect a target, and restore it.
    Change,
    /// Whether it may read an owner of a target.
    Owner,
    /// Whether it may replace the pods of a `StatefulSet`.
    Rollback,
    /// Whether it may delete the revisions that it creates in a Deployment.
    Revisions,
    /// Whether it may start a canary pod.
    Canary,
}

pub(super) const fn rule(verbs: &'static [&'static str], on: On) -> Rule {
    Rule { verbs, on, subresource: "", when: When::Always, necessity: Necessity::Required, check: None }
}

impl Rule {
    pub(super) const fn subresource(self, subresource: &'static str) -> Self {
        Self { subresource, ..self }
    }

    pub(super) const fn when(self, when: When) -> Self {
        Self { when, ..self }
    }

    pub(super) const fn at_most(self, necessity: Necessity) -> Self {
        Self { necessity, ..self }
    }

    pub(super) const fn checked(self, check: Check) -> Self {
        Self { check: Some(check), ..self }
    }

    /// Adds the requirement for the objects that a spec names.
    pub(super) fn require(&self, collector: &mut Collector<'_>, subject: &Objects) {
        let mut objects = match self.on {
            On::Object | On::ObjectOrSubresource | On::Targets | On::ServiceProxy => subject.clone(),
            On::Kind => subject.without_name(),
            On::Owners => return,
            On::Other(resource) | On::Peers(resource) => resource.objects().in_namespace(&subject.namespace),
            On::InRunNamespace(resource) => resource.objects(),
            On::AllNamespaces(resource) => Objects { in_all_namespaces: true, ..resource.objects() },
        };
        if !self.subresource.is_empty() {
            objects = objects.subresource(self.subresource);
        }
        let is_selected = self.on == On::Targets && subject.name.is_null();
        let necessity = if is_selected { self.necessity.max(Necessity::Expected) } else { self.necessity };
        collector.add_as(necessity, self.verbs, &objects);
    }

    /// Returns the permissions for an object that exists. `object` has its group, resource, namespace and name.
    pub fn permissions(&self, object: &Permission) -> Vec<Permission> {
        let whole = |resource: Resource, namespace| {
            let group = resource.api_version.rsplit_once('/').map_or("", |(group, _)| group);
            Permission::new("", group, resource.plural, namespace)
        };
        let objects = match self.on {
            On::Object | On::ObjectOrSubresource | On::Targets | On::Owners | On::ServiceProxy => object.clone(),
            On::Kind => object.clone().with_name(""),
            On::Other(resource) | On::Peers(resource) | On::InRunNamespace(resource) => {
                whole(resource, object.namespace.as_deref())
            }
            On::AllNamespaces(resource) => whole(resource, None),
        };
        let permission = |verb: &&str| {
            let permission = Permission { verb: (*verb).into(), ..objects.clone() }.with_subresource(self.subresource);
            let has_name = !self.subresource.is_empty() || !VERBS_WITHOUT_NAME.contains(verb);
            if has_name { permission } else { permission.with_name("") }
        };
        self.verbs.iter().map(permission).collect()
    }
}
