//! Strings and JSON trees with `${...}` expressions.

use std::{fmt::Write as _, sync::Arc};

use serde_json::{Map, Value as Json};

use super::{
    ExprError, Expression, MAX_COST, MAX_OUTPUT_BYTES, MAX_TOTAL_SOURCE_BYTES, MAX_VALUE_DEPTH, Reference, Scope,
    VariableNames,
    blocking::run_blocking,
    error::{Quoted, SourceLocation},
    meter,
    scan::{ScanEnd, scan},
};
use soak_api::limits::{MAX_TREE, tree_bytes};

/// Maximum cost of all expressions of a string or a JSON tree.
const MAX_TOTAL_COST: u64 = 4 * MAX_COST;
/// Maximum number of expressions of a JSON tree that is rendered on the current thread.
const MAX_FAST_EXPRESSIONS: usize = 64;

/// String with CEL expressions in `${...}`.
///
/// `$${` stands for a literal `${`, and any other `$` for itself. In a string with white space, a whole number such as `${1}` is an argument of
/// a script and remains unchanged. Cloning is cheap.
#[derive(Clone, Debug)]
pub struct Template {
    source: Arc<str>,
    parts: Arc<[Part]>,
}

#[derive(Debug)]
enum Part {
    Text(String),
    Expression(Expression),
}

impl Template {
    /// Parses a string whose expressions can use these variables.
    pub fn parse(source: &str, variables: &VariableNames) -> Result<Self, ExprError> {
        let mut parts = Vec::new();
        let mut text = String::new();
        let (mut rest, mut expression_bytes) = (source, 0);
        // Without white space, the string is a value such as `${3}` or `shard-${3}`, which no script needs.
        let may_be_script = source.contains(char::is_whitespace);
        while let Some(at) = rest.find('$') {
            text.push_str(&rest[..at]);
            rest = &rest[at..];
            if let Some(after) = rest.strip_prefix("$${") {
                text.push_str("${");
                rest = after;
            } else if let Some(inside) = rest.strip_prefix("${").filter(|it| !(may_be_script && is_argument(it))) {
                let ScanEnd::Brace(end) = scan(inside).end else {
                    let location = SourceLocation::after(&source[..source.len() - rest.len()]);
                    return Err(ExprError::Unclosed { template: Quoted::new(source), location });
                };
                expression_bytes += end + "${}".len();
                if expression_bytes > MAX_TOTAL_SOURCE_BYTES {
                    return Err(ExprError::TooManyExpressions);
                }
                if !text.is_empty() {
                    parts.push(Part::Text(std::mem::take(&mut text)));
                }
                parts.push(Part::Expression(
                    Expression::parse(&inside[..end], variables)
                        .map_err(|error| add_shell_hint(error, &inside[..end]))?,
                ));
                rest = &inside[end + 1..];
            } else {
                text.push('$');
                rest = &rest[1..];
            }
        }
        text.push_str(rest);
        if !text.is_empty() {
            parts.push(Part::Text(text));
        }
        Ok(Self { source: source.into(), parts: parts.into() })
    }

    /// Returns the variables and fields that the expressions read.
    pub fn references(&self) -> impl Iterator<Item = Reference<'_>> {
        self.expressions().flat_map(Expression::references)
    }

    fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.parts.iter().filter_map(|part| match part {
            Part::Text(_) => None,
            Part::Expression(expression) => Some(expression),
        })
    }

    /// Returns the string with each expression replaced by its value.
    ///
    /// Strings are inserted unchanged, numbers and bools as in JSON, and lists and maps as compact JSON with sorted keys.
    ///
    /// # Errors
    ///
    /// Returns an error if an expression fails or returns null, or if the result is larger than [`MAX_OUTPUT_BYTES`].
    pub fn render(&self, scope: &Scope) -> Result<String, ExprError> {
        let render = || self.render_parts(scope);
        if is_fast_text(&self.source, &mut 0) { render() } else { run_blocking(render) }
    }

    fn render_parts(&self, scope: &Scope) -> Result<String, ExprError> {
        let (mut rendered, start) = (String::new(), meter::total_cost());
        for part in self.parts.iter() {
            match part {
                Part::Text(text) => rendered.push_str(text),
                Part::Expression(expression) => match expression.evaluate(scope)? {
                    Json::String(text) => rendered.push_str(&text),
                    Json::Null => {
                        return Err(ExprError::WrongResult {
                            expression: expression.quoted(),
                            got: "null".to_owned(),
                            expected: "a value for the string; check for null first, as in `x == null ? \"none\" : x`"
                                .to_owned(),
                        });
                    }
                    value => rendered.push_str(&value.to_string()),
                },
            }
            self.check_size(rendered.len())?;
            check_total_cost(start, &self.source)?;
        }
        Ok(rendered)
    }

    /// Renders the template like [`render`](Self::render), but keeps the type of the value if the template is a single `${...}`.
    pub fn render_value(&self, scope: &Scope) -> Result<Json, ExprError> {
        match self.parts.as_ref() {
            [Part::Expression(expression)] => expression.evaluate(scope),
            _ => self.render(scope).map(Json::String),
        }
    }

    fn check_size(&self, bytes: usize) -> Result<(), ExprError> {
        if bytes > MAX_OUTPUT_BYTES {
            Err(ExprError::TooLarge { expression: Quoted::new(&self.source) })
        } else {
            Ok(())
        }
    }
}

/// Returns whether the text after a `${` is the number of a script's argument, followed by `}`.
fn is_argument(inside: &str) -> bool {
    let rest = inside.trim_start_matches(|c: char| c.is_ascii_digit());
    rest.len() < inside.len() && rest.starts_with('}')
}

/// Adds a hint to the error for an expression that is probably a shell variable, such as `${VAR}` or `${VAR:-default}`.
fn add_shell_hint(mut error: ExprError, source: &str) -> ExprError {
    let shell_hint = |variable: &str| format!("; for a shell variable, write $${{{variable}}}");
    match &mut error {
        ExprError::UnknownVariable { name, hint, .. } if hint.is_empty() => *hint = shell_hint(name).into(),
        ExprError::Syntax { problem, .. } if [":-", ":=", ":?", ":+"].iter().any(|it| source.contains(it)) => {
            problem.push_str(&shell_hint(source));
        }
        _ => {}
    }
    error
}

/// Renders all strings in a JSON tree, including keys.
///
/// A string that is a single `${...}` becomes the value itself, such as a number, an object or null. Keys must be strings.
///
/// # Errors
///
/// Returns an error if a template is invalid or fails, if two keys of an object become equal, or if the strings together are larger than
/// [`MAX_OUTPUT_BYTES`].
pub fn render_json(value: &Json, scope: &Scope) -> Result<Json, ExprError> {
    let variables = scope.variable_names();
    let render = || {
        let start_cost = meter::total_cost();
        Renderer { scope, variables: &variables, bytes_left: MAX_OUTPUT_BYTES, tree_left: MAX_TREE, start_cost }
            .render(value, MAX_VALUE_DEPTH)
    };
    // If each expression waited for a thread, hundreds of partly rendered trees could be in memory.
    if is_fast(value, &mut 0) { render() } else { run_blocking(render) }
}

/// Parses and renders a string, see [`Template::render`].
pub fn render_text(text: &str, scope: &Scope) -> Result<String, ExprError> {
    let render = || Template::parse(text, &scope.variable_names())?.render(scope);
    if is_fast_text(text, &mut 0) { render() } else { run_blocking(render) }
}

/// Returns whether a JSON tree has only a few expressions, and none with a call or a loop. Adds their number to `count`.
fn is_fast(value: &Json, count: &mut usize) -> bool {
    match value {
        Json::String(text) => is_fast_text(text, count),
        Json::Array(items) => items.iter().all(|item| is_fast(item, count)),
        Json::Object(fields) => fields.iter().all(|(key, field)| is_fast_text(key, count) && is_fast(field, count)),
        _ => true,
    }
}

fn is_fast_text(text: &str, count: &mut usize) -> bool {
    text.split("${").skip(1).all(|inside| {
        *count += 1;
        *count <= MAX_FAST_EXPRESSIONS
            && matches!(scan(inside).end, ScanEnd::Brace(end) if !inside[..end].contains('('))
    })
}

/// Returns an error if the cost of this thread has grown by more than [`MAX_TOTAL_COST`] since it was `start`.
fn check_total_cost(start: u64, source: &str) -> Result<(), ExprError> {
    if meter::total_cost() - start > MAX_TOTAL_COST {
        let problem = format!("all expressions of a manifest or string must cost at most {MAX_TOTAL_COST} together");
        return Err(ExprError::Evaluation { expression: Quoted::new(source), problem });
    }
    Ok(())
}

struct Renderer<'a> {
    scope: &'a Scope,
    variables: &'a VariableNames,
    bytes_left: usize,
    /// Memory that further rendered values can use, in bytes.
    tree_left: usize,
    /// Value of [`meter::total_cost`] before the first expression.
    start_cost: u64,
}

impl Renderer<'_> {
    fn render(&mut self, value: &Json, depth: usize) -> Result<Json, ExprError> {
        let deeper = || {
            depth
                .checked_sub(1)
                .ok_or(ExprError::DeepValue { name: "the value to render".to_owned(), depth: MAX_VALUE_DEPTH })
        };
        match value {
            Json::String(text) => {
                let rendered = if text.contains("${") {
                    Template::parse(text, self.variables)?.render_value(self.scope)?
                } else {
                    value.clone()
                };
                self.consume(text, &rendered)?;
                Ok(rendered)
            }
            Json::Array(items) => {
                let depth = deeper()?;
                items.iter().map(|item| self.render(item, depth)).collect::<Result<_, _>>().map(Json::Array)
            }
            Json::Object(fields) => {
                let depth = deeper()?;
                let mut rendered = Map::new();
                for (key, field) in fields {
                    let field = self.render(field, depth)?;
                    let key = if key.contains("${") {
                        let text = Template::parse(key, self.variables)?.render(self.scope)?;
                        self.consume(key, &text.as_str().into())?;
                        text
                    } else {
                        key.clone()
                    };
                    if rendered.contains_key(&key) {
                        let problem = "two keys of an object are equal after rendering".to_owned();
                        return Err(ExprError::Evaluation { expression: Quoted::new(&key), problem });
                    }
                    rendered.insert(key, field);
                }
                Ok(Json::Object(rendered))
            }
            other => Ok(other.clone()),
        }
    }

    fn consume(&mut self, source: &str, rendered: &Json) -> Result<(), ExprError> {
        let (bytes, tree) = rendered.as_str().map_or_else(
            || {
                let json = rendered.to_string();
                (json.len(), tree_bytes(json.as_bytes()))
            },
            |text| (text.len(), text.len()),
        );
        let left = self.bytes_left.checked_sub(bytes).zip(self.tree_left.checked_sub(tree));
        (self.bytes_left, self.tree_left) =
            left.ok_or_else(|| ExprError::TooLarge { expression: Quoted::new(source) })?;
        check_total_cost(self.start_cost, source)
    }
}

/// Parses all templates in a JSON tree, including keys.
///
/// # Errors
///
/// Returns the path of the first invalid string and its error. The path is relative to the value, as in `spec.containers[0].args[1]` and
/// `labels["a/b"]`. It is empty if the value is a string. An invalid key has the path of its field.
pub fn check_json(value: &Json, variables: &VariableNames) -> Result<(), (String, ExprError)> {
    check_json_at(value, variables, &mut String::new(), MAX_VALUE_DEPTH).map_err(|(path, error)| (path, *error))
}

fn check_json_at(
    value: &Json,
    variables: &VariableNames,
    path: &mut String,
    depth: usize,
) -> Result<(), (String, Box<ExprError>)> {
    let deeper = |path: &str| {
        depth.checked_sub(1).ok_or_else(|| {
            (path.to_owned(), Box::new(ExprError::DeepValue { name: "the value".to_owned(), depth: MAX_VALUE_DEPTH }))
        })
    };
    let check = |text: &str, path: &str| {
        if !text.contains("${") {
            return Ok(());
        }
        Template::parse(text, variables).map(drop).map_err(|error| (path.to_owned(), Box::new(error)))
    };
    let length = path.len();
    match value {
        Json::String(text) => check(text, path)?,
        Json::Array(items) => {
            let depth = deeper(path)?;
            for (index, item) in items.iter().enumerate() {
                // Writing to a string can't fail.
                let _ = write!(path, "[{index}]");
                check_json_at(item, variables, path, depth)?;
                path.truncate(length);
            }
        }
        Json::Object(fields) => {
            let depth = deeper(path)?;
            for (key, field) in fields {
                push_key(path, key);
                check(key, path)?;
                check_json_at(field, variables, path, depth)?;
                path.truncate(length);
            }
        }
        _ => {}
    }
    Ok(())
}

/// Appends a key to a path. Keys with special characters are quoted in brackets.
fn push_key(path: &mut String, key: &str) {
    let is_plain = !key.is_empty() && key.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
    if !is_plain {
        let _ = write!(path, "[{}]", Json::String(Quoted::new(key).to_string()));
    } else if path.is_empty() {
        path.push_str(key);
    } else {
        path.push('.');
        path.push_str(key);
    }
}
