//! Steps that run for each item of a list.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde_json::{Value, json};

use crate::{
    PlanError,
    run::{check_step_count, count_parts, steps_with_paths, template::parse_template},
};
use soak_api::{
    SoakRunSpec,
    limits::{MAX_TREE, enforced, tree_bytes},
    spec::phase::{ForEach, MAX_ITEMS},
};
use soak_expr::Scope;

/// Maximum length of a step name.
const MAX_NAME: usize = 40;
/// Maximum length of an evaluated item in bytes. A short expression can return a megabyte, and each step keeps its item.
const MAX_ITEM_BYTES: usize = 16 << 10;

/// Item for which a step runs.
#[derive(Clone, Debug, PartialEq)]
pub enum StepItem {
    /// Item that the spec contains.
    Value(Arc<Value>),
    /// Object that a `list` step finds.
    Object {
        /// Name of the `list` step.
        list: String,
        /// Position of the object in its output `names`.
        index: usize,
    },
}

impl StepItem {
    /// Returns the value of the item. `None` if it is an object that was not found.
    pub(in crate::run) fn value(&self, scope: &Scope) -> Option<Arc<Value>> {
        match self {
            Self::Value(value) => Some(value.clone()),
            Self::Object { list, index } => {
                let names = scope.get("steps")?.get(list)?["outputs"]["names"].as_str()?;
                names.split(',').nth(*index).map(|name| Arc::new(name.into()))
            }
        }
    }
}

/// Item of a list, and the name of the step that runs for it.
#[derive(Clone, Debug, PartialEq)]
pub(in crate::run) struct Item {
    pub name: String,
    pub value: StepItem,
}

/// Returns the items of a step. `lists` contains the limits of earlier `list` steps, and `path` is that of the step's `forEach`.
pub(in crate::run) fn items(
    for_each: &ForEach,
    parameters: &BTreeMap<String, String>,
    lists: &BTreeMap<String, u32>,
    path: &str,
) -> Result<Vec<Item>, PlanError> {
    let check_count = |count: usize| {
        if count > MAX_ITEMS as usize {
            return Err(PlanError::new(path, format!("must have at most {MAX_ITEMS} items, but has {count}")));
        }
        Ok(())
    };
    check_count(for_each.items.len())?;
    let values: Vec<String> = match for_each {
        ForEach { items, parameter: None, step: None } if !items.is_empty() => {
            let scope = Scope::new().with("params", json!(parameters));
            let evaluate = |(index, item): (usize, &String)| {
                let path = format!("{path}.items[{index}]");
                if !item.contains("${") {
                    return Ok(item.clone());
                }
                let template = parse_template(item, parameters, &path)?;
                let value = template.render(&scope).map_err(|error| PlanError::expression(&path, &error))?;
                if value.len() > MAX_ITEM_BYTES {
                    return Err(PlanError::new(&path, format!("must have at most {MAX_ITEM_BYTES} bytes")));
                }
                Ok(value)
            };
            items.iter().enumerate().map(evaluate).collect::<Result<_, _>>()?
        }
        ForEach { items, parameter: Some(name), step: None } if items.is_empty() => {
            let list = parameters.get(name).ok_or_else(|| {
                PlanError::new(format!("{path}.parameter"), format!("{name}: no such parameter in spec.parameters"))
            })?;
            list.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect()
        }
        ForEach { items, parameter: None, step: Some(list) } if items.is_empty() => {
            let limit = lists.get(list).ok_or_else(|| {
                PlanError::new(format!("{path}.step"), format!("{list}: no such list step runs before this one"))
            })?;
            let objects = (0..(*limit).min(MAX_ITEMS) as usize).map(|index| Item {
                name: (index + 1).to_string(),
                value: StepItem::Object { list: list.clone(), index },
            });
            return Ok(objects.collect());
        }
        _ => {
            return Err(PlanError::new(
                path,
                "exactly one of items, parameter and step is required, and items must not be empty",
            ));
        }
    };
    check_count(values.len())?;
    let are_names =
        values.iter().all(|value| is_name(value)) && values.iter().collect::<BTreeSet<_>>().len() == values.len();
    let named = values.into_iter().enumerate().map(|(index, value)| {
        let name = if are_names { value.clone() } else { (index + 1).to_string() };
        Item { name, value: StepItem::Value(Arc::new(value.into())) }
    });
    Ok(named.collect())
}

/// Returns the limits of all `list` steps by their names. Of two steps with the same name, the higher limit counts.
fn limits(spec: &SoakRunSpec) -> BTreeMap<String, u32> {
    let mut limits = BTreeMap::new();
    for (step, _) in steps_with_paths(spec) {
        if let Some(list) = &step.body.list {
            let limit = limits.entry(step.name.clone()).or_default();
            *limit = list.limit.max(*limit);
        }
    }
    limits
}

/// Returns whether a string is a valid name of a step.
fn is_name(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    text.len() <= MAX_NAME
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
        && text.chars().all(|c| is_alphanumeric(c) || c == '-')
}

/// Returns the number of steps in the plan, and the memory of the copies of steps that run for several items.
///
/// # Errors
///
/// Returns an error if a list is invalid, or if the copies take too much memory.
pub(in crate::run) fn measure(
    spec: &SoakRunSpec,
    parameters: &BTreeMap<String, String>,
) -> Result<(usize, usize), PlanError> {
    let (mut count, mut copied_bytes) = (0, 0);
    let lists = limits(spec);
    for (step, path) in steps_with_paths(spec) {
        let Some(for_each) = &step.for_each else {
            count += count_parts(step);
            continue;
        };
        let path = format!("{path}.forEach");
        let items = items(for_each, parameters, &lists, &path)?;
        count += items.len();
        // Checked for each step, because evaluating the items can take long.
        check_step_count(count)?;
        let values = items.iter().filter_map(|item| match &item.value {
            StepItem::Value(value) => value.as_str().map(str::len),
            StepItem::Object { .. } => None,
        });
        copied_bytes += values.sum::<usize>()
            + items.len().saturating_sub(1) * tree_bytes(&serde_json::to_vec(step).unwrap_or_default());
        if copied_bytes > enforced(MAX_TREE) {
            let problem = format!("the steps for all items must take at most {MAX_TREE} bytes of memory");
            return Err(PlanError::new(path, problem));
        }
    }
    Ok((count, copied_bytes))
}
