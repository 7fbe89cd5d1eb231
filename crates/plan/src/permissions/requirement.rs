//! Permissions for the objects of one kind, and how a spec names these objects.

use serde_json::Value;

use soak_api::permission::Permission;
use soak_expr::{Scope, render_json};

/// API version and kind of the resource usage of pods.
pub(super) const POD_METRICS: (&str, &str) = ("metrics.k8s.io/v1beta1", "PodMetrics");
/// Verbs that a role can't grant for single objects.
pub(super) const VERBS_WITHOUT_NAME: [&str; 3] = ["create", "list", "watch"];

/// Consequence of a missing permission.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Necessity {
    /// The run can't work, so it doesn't start.
    #[default]
    Required,
    /// The run probably fails, but a condition can skip the step, or a role can name the selected objects. Only a dry run requires it.
    Expected,
    /// The run works, with the given restriction.
    Optional(&'static str),
}

impl Necessity {
    /// Returns the end of a sentence that says what happens without the permission.
    pub const fn consequence(self) -> &'static str {
        match self {
            Self::Required => "the run can't start",
            Self::Expected => "the run can fail",
            Self::Optional(restriction) => restriction,
        }
    }
}

/// Verbs that a field of a spec needs for objects of one kind.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirement {
    /// Path of the field.
    pub field: String,
    /// Name of the cluster. Empty for the operator's cluster.
    pub cluster: String,
    pub necessity: Necessity,
    pub verbs: Vec<&'static str>,
    pub api_version: String,
    pub kind: String,
    /// Whether the kind must exist before the run starts, unless the setup can install it.
    pub needs_kind: bool,
    pub subresource: String,
    /// Namespace of the objects. Empty for that of the spec, and unset for all namespaces.
    pub namespace: Option<String>,
    /// Name of the object. Empty for all objects.
    pub name: String,
}

impl Requirement {
    /// Returns the permissions, given the resource of the kind, whether it is namespaced, and the namespace of the spec.
    pub fn permissions(&self, resource: &str, is_namespaced: bool, own_namespace: &str) -> Vec<Permission> {
        let group = self.api_version.rsplit_once('/').map_or("", |(group, _)| group);
        let namespace = self.namespace.as_deref().filter(|_| is_namespaced);
        let namespace = namespace.map(|it| if it.is_empty() { own_namespace } else { it });
        let permission = |verb: &&str| {
            let has_name = !self.subresource.is_empty() || !VERBS_WITHOUT_NAME.contains(verb);
            let name = if has_name { &self.name } else { "" };
            Permission::new(verb, group, resource, namespace).with_subresource(&self.subresource).with_name(name)
        };
        self.verbs.iter().map(permission).collect()
    }

    /// Returns the requirement that replaces this one if the cluster doesn't serve its kind.
    pub fn fallback(&self) -> Option<Self> {
        ((&*self.api_version, &*self.kind) == POD_METRICS).then(|| Self {
            field: format!("{}, because the cluster does not serve metrics.k8s.io", self.field),
            verbs: vec!["get"],
            api_version: "v1".into(),
            kind: "Node".into(),
            subresource: "proxy".into(),
            ..self.clone()
        })
    }
}

/// Permissions that a spec needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Requirements {
    pub known: Vec<Requirement>,
    /// Paths of the fields whose kind or namespace is known only during the run.
    pub unknown: Vec<String>,
}

impl Requirements {
    /// Returns a collector for the requirements of a field on a cluster.
    pub(super) fn collector<'a>(&'a mut self, field: &str, cluster: &'a str, scope: &'a Scope) -> Collector<'a> {
        Collector {
            found: self,
            field: field.to_owned(),
            cluster,
            scope,
            necessity: Necessity::Required,
            needs_kind: false,
        }
    }
}

/// Objects as a spec names them. The values can contain `${...}`.
#[derive(Clone, Default)]
pub(super) struct Objects {
    pub(super) api_version: Value,
    pub(super) kind: Value,
    pub(super) namespace: Value,
    pub(super) name: Value,
    pub(super) subresource: Value,
    pub(super) in_all_namespaces: bool,
}

impl Objects {
    pub(super) fn of(api_version: &str, kind: &str) -> Self {
        Self { api_version: api_version.into(), kind: kind.into(), ..Self::default() }
    }

    pub(super) fn pods(namespace: &Value) -> Self {
        Self::of("v1", "Pod").in_namespace(namespace)
    }

    pub(super) fn pod_metrics() -> Self {
        Self::of(POD_METRICS.0, POD_METRICS.1)
    }

    pub(super) fn secret(name: &str) -> Self {
        Self { name: name.into(), ..Self::of("v1", "Secret") }
    }

    /// Returns the objects in the fields `apiVersion`, `kind`, `namespace` and `name`.
    pub(super) fn referenced(reference: &Value) -> Self {
        let [api_version, kind, namespace, name] =
            ["apiVersion", "kind", "namespace", "name"].map(|field| reference[field].clone());
        Self { api_version, kind, namespace, name, ..Self::default() }
    }

    /// Returns the object that a manifest describes.
    pub(super) fn in_manifest(manifest: &Value) -> Self {
        let [namespace, name] = ["namespace", "name"].map(|field| manifest["metadata"][field].clone());
        Self { namespace, name, ..Self::referenced(manifest) }
    }

    /// Returns the proxy of a Service. Roles name it with its scheme and port.
    pub(super) fn service(service: &Value) -> Self {
        let scheme = if service["scheme"] == "HTTPS" { "https:" } else { "" };
        let [name, port] = ["name", "port"].map(|field| to_text(&service[field]).unwrap_or_default());
        let name = format!("{scheme}{name}:{port}").into();
        Self { name, ..Self::of("v1", "Service") }.in_namespace(&service["namespace"]).subresource("proxy")
    }

    pub(super) fn in_namespace(&self, namespace: &Value) -> Self {
        Self { namespace: namespace.clone(), ..self.clone() }
    }

    pub(super) fn subresource(&self, subresource: &str) -> Self {
        Self { subresource: subresource.into(), ..self.clone() }
    }

    pub(super) fn without_name(&self) -> Self {
        Self { name: Value::Null, ..self.clone() }
    }
}

/// Collects the requirements of one field on one cluster.
pub(super) struct Collector<'a> {
    found: &'a mut Requirements,
    pub(super) field: String,
    pub(super) cluster: &'a str,
    scope: &'a Scope,
    pub(super) necessity: Necessity,
    pub(super) needs_kind: bool,
}

impl Collector<'_> {
    pub(super) fn add(&mut self, verbs: &[&'static str], objects: &Objects) {
        self.add_as(self.necessity, verbs, objects);
    }

    /// Adds verbs that are at most as necessary as `necessity`.
    pub(super) fn add_as(&mut self, necessity: Necessity, verbs: &[&'static str], objects: &Objects) {
        let render = |value| self.render(value).filter(|text| text.len() <= 1_024);
        let [Some(api_version), Some(kind), Some(namespace), Some(subresource)] =
            [&objects.api_version, &objects.kind, &objects.namespace, &objects.subresource].map(render)
        else {
            return self.found.unknown.push(self.field.clone());
        };
        // A role can still name the object that the run will compute.
        let name = render(&objects.name);
        let by_name = if name.is_some() { Necessity::Required } else { Necessity::Expected };
        self.found.known.push(Requirement {
            field: self.field.clone(),
            cluster: self.cluster.to_owned(),
            necessity: necessity.max(self.necessity).max(by_name),
            verbs: verbs.to_vec(),
            api_version,
            kind,
            needs_kind: self.needs_kind,
            subresource,
            namespace: (!objects.in_all_namespaces).then_some(namespace),
            name: name.unwrap_or_default(),
        });
    }

    /// Returns the string that a value has before the run starts, or `None` if it is not known yet.
    pub(super) fn render(&self, value: &Value) -> Option<String> {
        to_text(&render_json(value, self.scope).ok()?)
    }
}

fn to_text(value: &Value) -> Option<String> {
    match value {
        Value::Null => Some(String::new()),
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Array(_) | Value::Object(_) => None,
    }
}
