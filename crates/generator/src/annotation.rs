//! The annotation `soak.dev/test`, in which the owners of a workload keep the options of its tests.

use serde_json::{Map, Value, json};

use crate::check_test;
use soak_api::{
    advice::{Author, TestOption},
    limits::with_parser_stack,
    names::label,
    spec::{
        fields,
        test::{Method, TestSpec, WorkloadRef},
    },
};

/// Fields of `spec.test`. Unlike the type, they tell a default from a value that equals it.
pub type Fields = Map<String, Value>;

/// Fields that concern one test, or disturb another workload.
pub(crate) const RESERVED: [&str; 4] = ["workloadRef", "newImage", "agreedPlan", "replaceDependency"];
/// Maximum size of the annotation in bytes, its maximum nesting, and its maximum number of values.
const MAX_BYTES: usize = 16 << 10;
const MAX_DEPTH: usize = 8;
const MAX_VALUES: usize = 4_096;
/// Fields that exclude each other. One of a group replaces all of the other groups.
const LOADS: [&[&str]; 3] = [
    &[
        "paths",
        "openapi",
        "write",
        "body",
        "until",
        "rate",
        "expectedStatus",
        "methods",
        "include",
        "exclude",
        "basePath",
        "parameters",
        "tokenFrom",
        "oauth2",
        "headersFrom",
    ],
    &["k6"],
    &["locust"],
];
const TOKENS: [&[&str]; 2] = [&["tokenFrom"], &["oauth2"]];

/// Options of a command or a schedule.
#[derive(Clone, Debug)]
pub struct Defaults {
    pub fields: Fields,
    /// A command overrides the annotation, and the annotation overrides a manifest.
    pub author: Author,
    /// Whether they are for all workloads of a selector.
    pub is_shared: bool,
}

/// Returns whether the annotation keeps selectors from testing its workload.
pub fn is_skip(annotation: &str) -> bool {
    annotation.trim() == "skip"
}

impl Defaults {
    /// Returns the test of a workload with its annotation.
    pub fn combine(&self, workload: &WorkloadRef, annotation: Option<&str>) -> Result<TestSpec, String> {
        let own = annotation.filter(|text| !is_skip(text)).map(parse).transpose()?.unwrap_or_default();
        let has_own = !own.is_empty();
        let (lower, upper) = match self.author {
            Author::Command => (own, self.fields.clone()),
            Author::Manifest | Author::Run => (self.fields.clone(), own),
        };
        let mut test = to_test(workload, overlay(lower, upper))?;
        self.limit_writes(&mut test)?;
        // Without an OpenAPI spec, the methods have only allowed the writes.
        if test.openapi.is_none() && self.fields.contains_key("methods") && (self.is_shared || has_own) {
            test.options.methods.clear();
        }
        let source = if has_own { format!(" (with the annotation {})", label::TEST) } else { String::new() };
        check_test(&test).map_err(|refusal| refusal.word(self.author) + &source)?;
        Ok(test)
    }

    /// Lets a test write only with the methods that these options name. If they name only others, it just reads.
    fn limit_writes(&self, test: &mut TestSpec) -> Result<(), String> {
        let given = to_test(&test.workload_ref, self.fields.clone())?.options;
        let allowed: Vec<Method> = given.methods.iter().copied().chain(given.write.as_deref().map(method_of)).collect();
        let is_denied = |method: &Method| !is_read(*method) && !allowed.contains(method);
        let options = &mut test.options;
        let write = options.write.as_deref().map(method_of);
        let Some(denied) = options.methods.iter().copied().chain(write).find(is_denied) else { return Ok(()) };
        if given.methods.is_empty() {
            let methods = ["GET".to_owned(), denied.to_string()];
            let [allow, refuse] =
                [&methods[..], &methods[..1]].map(|it| TestOption::Methods.list(it).word(self.author));
            return Err(format!(
                "the annotation {} asks for writes; allow them with {allow}, or test without them with {refuse}",
                label::TEST
            ));
        }
        options.methods.retain(|method| !is_denied(method));
        if write.as_ref().is_some_and(is_denied) {
            (options.write, options.body) = (None, None);
        }
        if options.write.is_none() && options.methods.iter().copied().all(is_read) {
            options.until = None;
        }
        Ok(())
    }
}

const fn is_read(method: Method) -> bool {
    matches!(method, Method::Get | Method::Head | Method::Options)
}

/// Returns the method of a request such as `PUT /items/{token}`. A write has no other one than these two.
fn method_of(write: &str) -> Method {
    let is_put = write.split_whitespace().next().is_some_and(|method| method.eq_ignore_ascii_case("PUT"));
    if is_put { Method::Put } else { Method::Post }
}

fn parse(text: &str) -> Result<Fields, String> {
    let invalid = |problem: String| format!("the annotation {} is invalid: {problem}", label::TEST);
    if text.len() > MAX_BYTES {
        return Err(invalid(format!("must have at most {} KiB", MAX_BYTES >> 10)));
    }
    let budget = serde_saphyr::budget! { max_depth: MAX_DEPTH, max_nodes: MAX_VALUES, max_events: 2 * MAX_VALUES };
    let options = serde_saphyr::options! { with_snippet: false, strict_booleans: true, budget: budget };
    let value = with_parser_stack(|| serde_saphyr::from_str_with_options(text, options).map_err(|it| it.to_string()));
    let fields = match value.map_err(invalid)? {
        Value::Null => Fields::new(),
        Value::Object(fields) => fields,
        _ => {
            return Err(invalid(
                "must be `skip`, or the fields of spec.test as YAML, such as `paths: [/items]`".into(),
            ));
        }
    };
    if let Some(name) = RESERVED.into_iter().find(|name| fields.contains_key(*name)) {
        return Err(invalid(format!("{name} must not be set")));
    }
    let unknown = |error: fields::UnknownField| {
        invalid(format!("{}: unknown field; see kubectl explain soakrun.spec.test", error.path.trim_start_matches('.')))
    };
    fields::check_test(&fields.clone().into(), "").map_err(unknown)?;
    to_test(&WorkloadRef::default(), fields.clone()).map_err(invalid)?;
    Ok(fields)
}

/// Returns the fields of both, of which the upper ones win.
fn overlay(mut lower: Fields, upper: Fields) -> Fields {
    for groups in [&LOADS[..], &TOKENS[..]] {
        let is_used = |group: &[&str]| group.iter().any(|name| upper.get(*name).is_some_and(|value| !value.is_null()));
        if groups.iter().any(|group| is_used(group)) {
            lower.retain(|name, _| groups.iter().all(|group| is_used(group) || !group.contains(&name.as_str())));
        }
    }
    lower.extend(upper);
    lower
}

fn to_test(workload: &WorkloadRef, mut fields: Fields) -> Result<TestSpec, String> {
    fields.retain(|_, value| !value.is_null());
    // The path of an error is lost inside of flattened fields, so the options are read on their own first.
    let options: Result<crate::TestOptions, _> = serde_path_to_error::deserialize(Value::Object(fields.clone()));
    options.map_err(|error| error.to_string())?;
    fields.insert("workloadRef".into(), json!(workload));
    serde_path_to_error::deserialize(Value::Object(fields)).map_err(|error| error.to_string())
}
