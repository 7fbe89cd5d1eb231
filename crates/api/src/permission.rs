//! Permissions that RBAC grants.

use std::fmt;

/// RBAC permission.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Permission {
    /// Verb, such as `get` or `create`.
    pub verb: String,
    /// API group. Empty for the core group.
    pub group: String,
    /// Plural name of the resource.
    pub resource: String,
    /// Subresource, such as `log` or `scale`. Empty for the resource itself.
    pub subresource: String,
    /// Namespace. `None` for cluster-scoped resources.
    pub namespace: Option<String>,
    /// Name of the object. Empty for all objects.
    pub name: String,
}

impl Permission {
    /// Creates a permission for all objects of a resource in a namespace.
    pub fn new(verb: &str, group: &str, resource: &str, namespace: Option<&str>) -> Self {
        Self {
            verb: verb.into(),
            group: group.into(),
            resource: resource.into(),
            namespace: namespace.map(Into::into),
            ..Self::default()
        }
    }

    /// Changes the permission to a subresource.
    #[must_use]
    pub fn with_subresource(mut self, subresource: &str) -> Self {
        self.subresource = subresource.into();
        self
    }

    /// Limits the permission to one object.
    #[must_use]
    pub fn with_name(mut self, name: &str) -> Self {
        self.name = name.into();
        self
    }
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.resource)?;
        if !self.subresource.is_empty() {
            write!(f, "/{}", self.subresource)?;
        }
        if !self.group.is_empty() {
            write!(f, ".{}", self.group)?;
        }
        if !self.name.is_empty() {
            write!(f, " named {}", self.name)?;
        }
        match &self.namespace {
            Some(namespace) => write!(f, " in namespace {namespace}"),
            None => f.write_str(" in the whole cluster"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn permission_display_names_verb_resource_and_namespace() {
        assert_eq!(Permission::new("create", "", "pods", Some("x")).to_string(), "create pods in namespace x");
        assert_eq!(
            Permission::new("get", "", "pods", Some("x")).with_subresource("log").to_string(),
            "get pods/log in namespace x"
        );
        assert_eq!(
            Permission::new("patch", "apps", "deployments", Some("x"))
                .with_subresource("scale")
                .with_name("web")
                .to_string(),
            "patch deployments/scale.apps named web in namespace x"
        );
        assert_eq!(Permission::new("get", "", "nodes", None).to_string(), "get nodes in the whole cluster");
    }
}
