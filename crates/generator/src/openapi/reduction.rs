//! Reduces a large document to the operations that a load sends, so that the operator can read it.

use std::collections::BTreeSet;

use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use strum::VariantArray;

use super::{Document, add_requests, operation, pairs::Family};
use crate::{Refusal, TestOptions, options::OptionsExt, requests::Requests};
use soak_api::spec::test::Method;
use soak_api::{advice, advice::TestOption};

/// Size up to which a document stays whole. A ConfigMap has at most 1 MiB.
const MAX_BYTES: usize = 900_000;
/// Fields of a document that say nothing about single operations.
const COMMON: [&str; 8] =
    ["openapi", "swagger", "servers", "basePath", "consumes", "produces", "security", "securityDefinitions"];

/// Returns a document as JSON, and the options that select the same operations from it.
pub fn reduce(document: &Document, options: &TestOptions) -> Result<(String, TestOptions), Refusal> {
    let whole = document.root.to_string();
    if whole.len() <= MAX_BYTES {
        return Ok((whole, options.clone()));
    }
    let mut requests = Requests::default();
    for path in &options.paths {
        requests.add_path(&format!("GET {path}"), path, options)?;
    }
    let omissions = add_requests(document, options, &mut requests)?;
    let titles = requests.all.into_iter().skip(options.paths.len()).map(|it| it.title);
    let include: Vec<String> = titles.chain(requests.writes.into_iter().map(|it| it.title)).collect();
    let all = operation::read_all(document, options);
    let (selected, others): (Vec<_>, Vec<_>) =
        all.iter().map(|(it, _)| it).partition(|it| include.contains(&it.title()));

    let mut reduced: Value = COMMON.iter().filter_map(|name| Some((*name, document.root.get(name)?.clone()))).collect();
    for operation in &selected {
        let item = document
            .resolve(&document.root["paths"][&operation.path])
            .map_err(|problem| Refusal::invalid(TestOption::Openapi, problem))?;
        for field in ["parameters", "servers", &operation.method.to_lowercase()] {
            if let Some(value) = item.get(field) {
                reduced["paths"][&operation.path][field] = value.clone();
            }
        }
    }
    // A write needs to know which operations its items have.
    for operation in &selected {
        let method = Method::VARIANTS.iter().find(|method| method.to_string() == operation.method);
        let Some(family) = method.and_then(|method| Family::find(document, *method, &operation.path)) else { continue };
        for (path, method) in family.operations() {
            if reduced["paths"][path][method].is_null() {
                reduced["paths"][path][method] = json!({});
            }
        }
    }
    add_referenced(&document.root, &mut reduced);
    // The verdict counts the operations that aren't tested.
    let mut with_others = reduced.clone();
    let untested: BTreeSet<&String> =
        omissions.iter().filter(|(exclusion, _)| !exclusion.is_wanted).flat_map(|(_, titles)| titles).collect();
    for operation in others
        .iter()
        .filter(|it| untested.contains(&it.title()))
        .filter(|it| Method::VARIANTS.iter().any(|method| method.to_string() == it.method))
    {
        with_others["paths"][&operation.path][operation.method.to_lowercase()] = json!({});
    }
    let text = [with_others, reduced].map(|it| it.to_string()).into_iter().find(|text| text.len() <= MAX_BYTES);
    let text = text.ok_or_else(|| {
        Refusal::invalid(
            TestOption::Openapi,
            advice!["the selected operations have more than 900 kB; select fewer with ", TestOption::Include],
        )
    })?;
    let mut parameters = options.parameters.clone();
    parameters.retain(|it| {
        options.is_in_path(&it.name) || selected.iter().any(|operation| operation.has_parameter(&it.name))
    });
    Ok((text, TestOptions { include, exclude: Vec::new(), parameters, ..options.clone() }))
}

/// Copies all that the references in a part lead to.
fn add_referenced(root: &Value, part: &mut Value) {
    let (mut known, mut pending) = (BTreeSet::new(), Vec::new());
    find_references(part, &mut pending);
    while let Some(pointer) = pending.pop() {
        // Whole components are copied, because the rest of a pointer can lead into a list.
        let Ok(pointer) = jsonptr::Pointer::parse(&pointer) else { continue };
        let mut names: Vec<String> = pointer.tokens().map(|token| token.decoded().into_owned()).collect();
        names.truncate(if names.first().is_some_and(|it| it == "components" || it == "paths") { 3 } else { 2 });
        let Some(value) = names.iter().try_fold(root, |parent, name| parent.get(name)) else { continue };
        if !names.is_empty() && known.insert(names.clone()) {
            find_references(value, &mut pending);
            *names.iter().fold(&mut *part, |parent, name| &mut parent[name]) = value.clone();
        }
    }
}

fn find_references(value: &Value, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            let pointer = value["$ref"].as_str().and_then(|it| it.strip_prefix('#'));
            found.extend(pointer.map(|it| percent_decode_str(it).decode_utf8_lossy().into_owned()));
            fields.values().for_each(|field| find_references(field, found));
        }
        Value::Array(items) => items.iter().for_each(|item| find_references(item, found)),
        _ => {}
    }
}
