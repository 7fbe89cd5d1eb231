//! `list`: returns the names of the selected objects.

use kube::{ResourceExt, api::ListParams};
use serde_json::json;

use super::{
    StepKind,
    context::{StartedStep, StepContext},
    objects::object::{ObjectError, is_path_segment, render_reference},
};
use soak_api::{
    Reason,
    checkpoint::OutputValue,
    spec::{
        selector,
        step::{ListStep, ResourceRef},
    },
    text,
};
use soak_net::cluster::{error::classify, kinds::group_version_kind, pages::Pages};
use soak_plan::StepResult;

/// Maximum number of terminating objects that a `list` step can match.
const MAX_TERMINATING: usize = 256;

impl StepKind for ListStep {
    async fn begin(&self, ctx: &StepContext<'_>) -> StartedStep {
        match list(self, ctx).await {
            Ok((names, terminating)) => StartedStep::finished(result(&names, terminating, self.limit)),
            Err(error) => error.into_started_step().await,
        }
    }

    fn object_ref(&self, ctx: &StepContext<'_>) -> Option<ResourceRef> {
        render_reference(ctx, &self.reference()).ok()
    }
}

/// Returns the sorted names of the objects that are not being deleted, and the number of the others. Stops soon after the limit.
async fn list(step: &ListStep, ctx: &StepContext<'_>) -> Result<(Vec<String>, usize), ObjectError> {
    let invalid = |problem: String| {
        ObjectError::Invalid(StepResult::failed(Reason::Invalid, format!("{}: {problem}", ctx.step.field)))
    };
    let ResourceRef { api_version, kind, namespace, .. } =
        render_reference(ctx, &step.reference()).map_err(ObjectError::Invalid)?;
    let namespace = namespace.filter(|namespace| !namespace.is_empty()).unwrap_or_else(|| ctx.run.namespace.clone());
    if !is_path_segment(&namespace) {
        return Err(invalid(format!("`{namespace}` is not a valid namespace")));
    }
    let mut selector = ctx.render(&json!(step.selector)).map_err(ObjectError::Invalid)?;
    super::objects::manifest::restore_strings(&json!(step.selector), &mut selector);
    let selector = serde_json::from_value(selector).map_err(|error| invalid(format!("selector: {error}")))?;
    let selector = selector::parse(&selector).map_err(|problem| invalid(format!("selector: {problem}")))?;
    let client = ctx.client().map_err(ObjectError::Request)?;
    let kind = ctx.cluster.kinds.get(&client, &group_version_kind(&api_version, &kind)).await;
    let api = kind.map_err(ObjectError::Request)?.api(client, &namespace);
    let limit = usize::try_from(step.limit).unwrap_or_default();
    let mut pages = Pages::new(&api, ListParams::default().labels_from(&selector), limit + MAX_TERMINATING + 1);
    let (mut names, mut terminating) = (Vec::new(), 0);
    while names.len() <= limit
        && let Some(mut page) = pages.next_metadata().await.map_err(|error| ObjectError::Request(classify(&error)))?
    {
        terminating += page.extract_if(.., |object| object.metadata.deletion_timestamp.is_some()).count();
        // Names in Kubernetes have at most 253 bytes, but the server of a tenant can return any string.
        names.extend(page.iter().map(|object| text::cut(&object.name_any(), 253)));
    }
    names.sort_unstable();
    Ok((names, terminating))
}

fn result(names: &[String], terminating: usize, limit: u32) -> StepResult {
    if terminating > MAX_TERMINATING {
        let problem =
            format!("more than {MAX_TERMINATING} matching objects are being deleted; use a narrower selector");
        return StepResult::failed(Reason::TooManyObjects, problem);
    }
    let [count, terminating] = [names.len(), terminating].map(|it| i64::try_from(it).unwrap_or(i64::MAX));
    if count > i64::from(limit) {
        let problem = format!("more than {limit} objects match; use a narrower selector, or a higher limit");
        return StepResult::failed(Reason::TooManyObjects, problem);
    }
    if let Some(name) = names.iter().find(|name| name.contains(',')) {
        return StepResult::failed(
            Reason::InvalidOutput,
            format!("the name `{name}` contains a comma; use a selector that excludes it"),
        );
    }
    let outputs = [
        ("count", OutputValue::Integer(count)),
        ("names", OutputValue::Text(names.join(","))),
        ("terminating", OutputValue::Integer(terminating)),
    ];
    let outputs = outputs.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    StepResult { outputs, ..StepResult::succeeded() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn result_has_names_unless_there_are_too_many() {
        let names = ["a".to_owned(), "b".to_owned()];
        let outputs = result(&names, 3, 2).outputs;
        assert_eq!(
            (&outputs["count"], &outputs["names"]),
            (&OutputValue::Integer(2), &OutputValue::Text("a,b".into()))
        );
        assert_eq!(result(&names, 0, 1).failure.unwrap().reason, "TooManyObjects");
        assert_eq!(result(&["a,b".into()], 0, 1).failure.unwrap().reason, "InvalidOutput");
        assert_eq!(outputs["terminating"], OutputValue::Integer(3));
        assert_eq!(result(&[], 257, 1).failure.unwrap().reason, "TooManyObjects");
        assert_eq!(result(&[], 0, 1).outputs["names"], OutputValue::Text(String::new()));
    }
}
