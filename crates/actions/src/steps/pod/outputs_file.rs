//! Parses the outputs that a container writes to its termination message.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use crate::steps::outputs::{MAX_OUTPUTS, to_output_value};
use soak_api::checkpoint::OutputValue;
use soak_plan::protocol::observations::Mentions;

/// Maximum length of an output name.
const MAX_NAME_LENGTH: usize = 63;
/// Length from which a termination message may be truncated. The kubelet keeps the last 4,096 bytes and removes incomplete characters.
const TRUNCATION_THRESHOLD: usize = soak_api::checkpoint::MAX_OUTPUT_BYTES - 4;
const BYTE_ORDER_MARK: char = '\u{feff}';

type Outputs = BTreeMap<String, OutputValue>;

/// Returns the outputs at the end of a termination message: a JSON object, or lines of the form `NAME=VALUE`.
///
/// # Errors
///
/// Returns an error if the message starts with an invalid JSON object. Any other message can be plain text or a log, so it is never an
/// error. Checks and expressions detect the outputs that they miss.
pub(crate) fn parse(message: &str) -> Result<Outputs, String> {
    let may_be_truncated = message.len() >= TRUNCATION_THRESHOLD;
    let lines: Vec<&str> = message.lines().map(|line| line.trim_start_matches(BYTE_ORDER_MARK)).collect();
    let text = lines.join("\n");
    let text = text.trim();
    if text.starts_with('{') {
        return parse_object(text)?.into_iter().map(|(name, value)| to_output(name, &value)).collect();
    }
    let fields = match text.find("\n{").map(|start| parse_object(&text[start + 1..])) {
        Some(Ok(fields)) => fields,
        // This is the end of a truncated JSON object.
        _ if may_be_truncated && text.ends_with('}') => {
            return Err("the outputs are longer than 4,096 bytes, the limit of the kubelet".into());
        }
        _ => parse_pairs(text),
    };
    Ok(fields.into_iter().filter_map(|(name, value)| to_output(name, &value).ok()).collect())
}

/// Returns whether a message has `NAME=` or `"NAME":` for a name that is not among its outputs. Such a value was invalid, contradictory or in
/// the wrong place, and could be the one that fails a check.
pub(crate) fn has_unread(message: &str, outputs: &Outputs) -> bool {
    let is_name_part = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let separators = message.match_indices(['=', ':']);
    let mut names = separators.filter_map(|(at, separator)| {
        let before = message[..at].trim_end_matches(' ');
        let before = if separator == ":" { before.strip_suffix(['"', '\''])? } else { before };
        before.rsplit(|c| !is_name_part(c)).next()
    });
    names.any(|name| !name.is_empty() && !outputs.contains_key(name))
}

/// Returns the words in lowercase that a message has before a colon or a number. One of them can be an output in an unknown form.
pub(crate) fn mentioned_names(message: &str) -> Mentions {
    let mut names = BTreeSet::new();
    for line in message.lines() {
        let mut rest = line;
        while !rest.is_empty() {
            let end = rest.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            let has_value = after.trim_start().starts_with(':') || after.contains(|c: char| c.is_ascii_digit());
            if has_value && check_name(word).is_ok() {
                names.insert(word.to_lowercase());
            }
            rest = after.trim_start_matches(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        }
    }
    Mentions(names)
}

fn parse_object(text: &str) -> Result<Map<String, Value>, String> {
    let fields: Map<String, Value> = serde_json::from_str(text).map_err(|error| {
        // The line is quoted as a whole, because the redaction would not find a part of a secret value.
        let line = text.lines().nth(error.line().saturating_sub(1)).unwrap_or_default().trim();
        format!("the outputs are not a valid JSON object: {error}: `{line}`")
    })?;
    if fields.len() > MAX_OUTPUTS {
        return Err(format!("{} outputs; the maximum is {MAX_OUTPUTS}", fields.len()));
    }
    Ok(fields)
}

/// Returns the `NAME=VALUE` lines at the end of a text, or nothing if there are too many. Omits a name that has different values, because
/// the last one could hide a worse one.
fn parse_pairs(text: &str) -> Map<String, Value> {
    let mut fields = Map::new();
    for (name, value) in text.lines().rev().map(str::trim).filter(|line| !line.is_empty()).map_while(split_pair) {
        let value = parse_value(value);
        let known = fields.entry(name).or_insert_with(|| value.clone());
        if *known != value {
            *known = Value::Null;
        }
    }
    if fields.len() > MAX_OUTPUTS { Map::new() } else { fields }
}

/// Returns the name and the value of a line. A line with several pairs, such as `level=info msg=done`, belongs to a log.
fn split_pair(line: &str) -> Option<(&str, &str)> {
    let is_pair = |text: &str| text.split_once('=').is_some_and(|(name, _)| check_name(name).is_ok());
    let (name, value) = line.split_once('=').filter(|(name, _)| !name.contains(char::is_whitespace))?;
    (!line.split_whitespace().skip(1).any(is_pair)).then_some((name, value.trim()))
}

/// Returns a number, a boolean or a quoted string as in JSON, and anything else as a string.
fn parse_value(text: &str) -> Value {
    // Calculators such as `bc` omit the zero before the point.
    let padded = match text.split_once('.') {
        Some((sign @ ("" | "-"), digits)) => format!("{sign}0.{digits}"),
        _ => text.to_owned(),
    };
    match serde_json::from_str(&padded) {
        Ok(value @ (Value::Number(_) | Value::Bool(_) | Value::String(_))) => value,
        _ => text.into(),
    }
}

fn to_output(name: String, value: &Value) -> Result<(String, OutputValue), String> {
    check_name(&name)?;
    match to_output_value(value) {
        Ok(value) => Ok((name, value)),
        Err(problem) if value.is_object() || value.is_array() => Err(format!(
            "output {name} {problem}; select one value, as in jq '{{value: .{name}{}}}'",
            first_path(value)
        )),
        Err(problem) => Err(format!("output {name} {problem}")),
    }
}

/// Returns the path of the first value in an object or a list, in the syntax of jq.
fn first_path(value: &Value) -> String {
    match value {
        Value::Array(items) => items.first().map(|item| format!("[0]{}", first_path(item))),
        Value::Object(fields) => fields.iter().next().map(|(key, field)| {
            let part = if check_name(key).is_ok() { format!(".{key}") } else { format!("[{}]", json!(key)) };
            part + &first_path(field)
        }),
        _ => None,
    }
    .unwrap_or_default()
}

fn check_name(name: &str) -> Result<(), String> {
    let problem = if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
        "must consist of letters, digits and `_`".to_owned()
    } else if name.starts_with(|c: char| c.is_ascii_digit()) {
        "must not start with a digit; put a letter or `_` before it".to_owned()
    } else if name.len() > MAX_NAME_LENGTH {
        format!("must have at most {MAX_NAME_LENGTH} characters")
    } else {
        return Ok(());
    };
    Err(format!("output name `{}` {problem}", name.chars().take(40).collect::<String>()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_booleans_and_strings_are_valid_outputs() {
        let outputs = parse("{\"p95\": 12.5, \"n\": 3, \"ok\": true, \"who\": \"a\"}\n").unwrap();
        assert_eq!(outputs["p95"], OutputValue::Number(12.5));
        assert_eq!(outputs["n"], OutputValue::Integer(3));
        assert_eq!(outputs["ok"], OutputValue::Bool(true));
        assert_eq!(outputs["who"], OutputValue::Text("a".into()));
    }

    #[test]
    fn invalid_output_error_names_output() {
        assert!(parse("plain text").unwrap().is_empty());
        assert!(parse("{\"a\": [1]}").unwrap_err().contains("output a is a list"));
        assert!(parse("{\"a\": 1").unwrap_err().contains("not a valid JSON object"));
        let long = format!("{{\"a\": \"{}\", \"errors\": 1}}", "x".repeat(4_100));
        assert!(parse(&long[long.len() - 4_096..]).unwrap_err().contains("longer than 4,096 bytes"));
        assert!(parse(&"plain text ".repeat(400)).unwrap().is_empty());
        assert!(parse("{\"a-b\": 1}").unwrap_err().contains("a-b"));
        let many: BTreeMap<String, u32> = (0..17).map(|number| (format!("o{number}"), number)).collect();
        assert!(parse(&serde_json::to_string(&many).unwrap()).unwrap_err().contains("17 outputs"));
    }

    #[test]
    fn outputs_are_read_with_bom_after_log_lines_and_as_pairs() {
        let after_long_log = "slow response\n".repeat(300) + "{\"v\": 900}";
        for message in [
            "\u{feff}{\"v\": 900}",
            "WARN slow responses\n{\"v\": 900}\n",
            "[WARN] slow\r\n\u{feff}{\r\n  \"v\": 900\r\n}\r\n",
            &after_long_log,
            "v=900\n",
            "\u{feff}v=900\r\n",
            "level=warn msg=slow\nv=900\n\n",
        ] {
            assert_eq!(json!(parse(message).unwrap()), json!({"v": 900}), "{message}");
        }
    }

    #[test]
    fn values_of_pairs_have_types() {
        let outputs = parse("a=.5\nb=-1e3\nok=true\nid=007\nquoted=\"1\"\nnote=two words\np-95=1\nurl=/?a=b").unwrap();
        let expected = json!({"a": 0.5, "b": -1000.0, "ok": true, "id": "007", "quoted": "1", "note": "two words", "url": "/?a=b"});
        assert_eq!(json!(outputs), expected);
    }

    #[test]
    fn logs_and_ambiguous_values_have_no_outputs() {
        for message in
            ["started\n{\"v\": 900}\n{\"v\": 1}", "v=900\nv=1", "port=80\nrefused", "set v=1", "done\n{a, b}"]
        {
            assert_eq!(parse(message), Ok(Outputs::new()), "{message}");
        }
    }

    #[test]
    fn omitted_output_differs_from_unread_one() {
        let has_unread = |message| has_unread(message, &parse(message).unwrap());
        for message in ["", "nothing to do: no garbage", "{}", r#"{"other": 1}"#, "done\nother=1"] {
            assert!(!has_unread(message), "{message}");
        }
        for message in
            ["v=900\nv=1", "v = 900", "v=900\ndone", "log\n{\"v\": null}", "log\n{\"v\": NaN}", "log {'v': 9}"]
        {
            assert!(has_unread(message), "{message}");
        }
    }

    #[test]
    fn output_in_unknown_form_is_mentioned() {
        for message in ["lag: 700", "Lag 700", "the lag is 700 ms", "lag,700", "<lag>700</lag>", "- lag: high"] {
            assert!(mentioned_names(message).contains("lag"), "{message}");
        }
        for message in ["no lag to measure", "flag: 700", "skipped: 3 items\nno lag"] {
            assert!(!mentioned_names(message).contains("lag"), "{message}");
        }
    }

    #[test]
    fn error_quotes_text_and_names_fix() {
        for message in [r#"{"v": NaN}"#, r#"{"v": .5}"#, r#"{"v": }"#, r#"{"v": 900,5}"#] {
            let error = parse(message).unwrap_err();
            assert!(error.ends_with(&format!("`{message}`")), "{error}");
        }
        assert!(parse("{\n  \"a\": 1,\n  \"v\": NaN\n}").unwrap_err().ends_with("`\"v\": NaN`"));
        assert!(parse(r#"{"v": 900, "5xx": 3}"#).unwrap_err().contains("`5xx` must not start with a digit"));
        let error = parse(r#"{"metrics": {"http_req_duration": {"p(95)": 31.7}}}"#).unwrap_err();
        assert!(error.ends_with(r#"jq '{value: .metrics.http_req_duration["p(95)"]}'"#), "{error}");
    }
}
