//! Determines the permissions that steps need, so that missing ones are reported before the first cycle.

use crate::steps::{StepKind, context::StepContext};
use soak_api::{
    each_kind,
    spec::step::{ResourceRef, StepSpec},
};
use soak_net::cluster::{
    access::Permission,
    error::ApiFailure,
    kinds::{Kind, group_version_kind},
};

/// Access of a step to objects of one kind.
pub(crate) struct ObjectAccess {
    kind: Kind,
    namespace: String,
    name: String,
    /// Whether the objects are on another cluster. There, the kubeconfig's user needs permission to watch pods.
    pub(crate) remote: bool,
}

impl ObjectAccess {
    /// Returns a permission for all objects of the kind in the namespace.
    pub(crate) fn permission(&self, verb: &str) -> Permission {
        Permission::new(
            verb,
            &self.kind.resource.group,
            &self.kind.resource.plural,
            self.kind.effective_namespace(&self.namespace),
        )
    }

    /// Returns permissions for all objects of the kind in the namespace.
    pub(crate) fn permissions(&self, verbs: &[&str]) -> Vec<Permission> {
        verbs.iter().map(|verb| self.permission(verb)).collect()
    }

    /// Returns a permission for this object only, which a role can grant by name. This does not work for `create` and `list`.
    pub(crate) fn object_permission(&self, verb: &str) -> Permission {
        self.permission(verb).with_name(&self.name)
    }
}

/// Returns the object that a step creates, for [`StepKind::object_ref`].
pub(crate) fn created_object_ref(ctx: &StepContext<'_>, step: &impl StepSpec) -> Option<ResourceRef> {
    let reference = ctx.render(&step.created_object()?.reference).ok()?;
    let text = |field: &str| reference[field].as_str().map(str::to_owned);
    Some(ResourceRef {
        api_version: text("apiVersion")?,
        kind: text("kind")?,
        name: text("name").unwrap_or_default(),
        namespace: text("namespace"),
    })
}

/// Returns the permissions that a step needs for its object.
///
/// # Errors
///
/// Returns an error if the kind does not exist or if the API server does not respond.
pub(crate) async fn required_permissions(
    ctx: &StepContext<'_>,
    reference: &ResourceRef,
) -> Result<Vec<Permission>, ApiFailure> {
    let ResourceRef { api_version, kind, name, namespace } = reference;
    let kind = ctx.cluster.kinds.get(&ctx.client()?, &group_version_kind(api_version, kind)).await?;
    let namespace =
        namespace.clone().filter(|namespace| !namespace.is_empty()).unwrap_or_else(|| ctx.run.namespace.clone());
    let access = ObjectAccess { kind, namespace, name: name.clone(), remote: ctx.cluster.is_remote };
    Ok(each_kind!(&ctx.step.action, step => step.permissions(&access)))
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fs};

    use kube::core::{ApiResource, GroupVersionKind};

    use super::*;

    #[test]
    fn reference_names_verbs_that_validation_requires() {
        const VERBS: [&str; 6] = ["create", "delete", "get", "list", "patch", "watch"];
        let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/examples/soakrun.spec.phases.steps");
        for (kind, text) in soak_api::spec::step::Action::PERMISSIONS {
            let example = fs::read_to_string(format!("{examples}.{kind}.yaml")).unwrap();
            let steps: Vec<soak_api::Step> = serde_yaml_ng::from_str(&example).unwrap();
            let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("apps", "v1", "Deployment"));
            let access = ObjectAccess {
                kind: Kind { resource, namespaced: true, watchable: true, scalable: true },
                namespace: "shop".into(),
                name: "shop".into(),
                remote: true,
            };
            let actions = steps.iter().filter_map(|step| step.body.action()).filter(|action| action.kind() == *kind);
            let required: BTreeSet<String> = actions
                .flat_map(|action| each_kind!(&action, step => step.permissions(&access)))
                .map(|it| it.verb)
                .collect();
            let named = VERBS.into_iter().filter(|verb| text.contains(&format!("`{verb}`")));
            assert_eq!(named.map(str::to_owned).collect::<BTreeSet<_>>(), required, "{kind}: {text}");
        }
    }
}
