//! Values for the evaluation of expressions.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    sync::{Arc, OnceLock},
};

use cel::{
    common::{
        types::{CelBool, CelDouble, CelInt, CelList, CelMap, CelMapKey, CelNull, CelString, CelUInt},
        value::{CowVal, Val},
    },
    context::VariableResolver,
};
use serde_json::Value as Json;

use super::{MAX_VALUE_DEPTH, VariableNames, variables::join_names};

/// Named values. Clones share them. A value is converted for the interpreter only once, when an expression first uses it.
#[derive(Clone, Default)]
pub struct Scope(BTreeMap<String, Variable>);

#[derive(Clone)]
struct Variable {
    json: Arc<Json>,
    /// `None` if the value is nested too deeply.
    converted: Arc<OnceLock<Option<Box<dyn Val>>>>,
}

impl Scope {
    /// Creates a scope without variables.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the value of a variable.
    pub fn set(&mut self, name: impl Into<String>, value: impl Into<Arc<Json>>) {
        self.0.insert(name.into(), Variable { json: value.into(), converted: Arc::default() });
    }

    /// Returns the scope with another variable.
    #[must_use]
    pub fn with(mut self, name: impl Into<String>, value: impl Into<Arc<Json>>) -> Self {
        self.set(name, value);
        self
    }

    /// Returns the value of a variable.
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.0.get(name).map(|variable| variable.json.as_ref())
    }

    /// Returns the names of the variables.
    pub fn variable_names(&self) -> VariableNames {
        VariableNames::new(self.0.keys())
    }

    pub(super) fn list_names(&self) -> String {
        join_names(self.0.keys().map(String::as_str))
    }

    /// Returns the value for the interpreter, or `None` if the variable doesn't exist or is nested too deeply.
    pub(super) fn value(&self, name: &str) -> Option<&dyn Val> {
        let variable = self.0.get(name)?;
        variable.converted.get_or_init(|| convert(&variable.json, MAX_VALUE_DEPTH)).as_deref()
    }
}

impl fmt::Debug for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.0.iter().map(|(name, variable)| (name, &variable.json))).finish()
    }
}

impl VariableResolver for Scope {
    fn resolve<'b>(&'b self, variable: &str) -> Option<CowVal<'b, 'b>> {
        self.value(variable).map(CowVal::Borrowed)
    }
}

/// Converts whole numbers to `int`, or to `uint` if they are too large, and other numbers to `double`.
fn convert(value: &Json, depth: usize) -> Option<Box<dyn Val>> {
    Some(match value {
        Json::Null => Box::new(CelNull),
        Json::Bool(value) => Box::new(CelBool::from(*value)),
        Json::Number(number) => match (number.as_i64(), number.as_u64()) {
            (Some(int), _) => Box::new(CelInt::from(int)),
            (None, Some(uint)) => Box::new(CelUInt::from(uint)),
            (None, None) => Box::new(CelDouble::from(number.as_f64().unwrap_or(f64::NAN))),
        },
        Json::String(text) => Box::new(CelString::from(text.clone())),
        Json::Array(items) => {
            let depth = depth.checked_sub(1)?;
            let items = items.iter().map(|item| convert(item, depth)).collect::<Option<Vec<_>>>()?;
            Box::new(CelList::from(items))
        }
        Json::Object(fields) => {
            let depth = depth.checked_sub(1)?;
            let fields = fields
                .iter()
                .map(|(name, field)| Some((CelMapKey::from(name.clone()), convert(field, depth)?)))
                .collect::<Option<HashMap<_, _>>>()?;
            Box::new(CelMap::from(fields))
        }
    })
}
