use std::time::{Duration, Instant};

use super::*;

/// Without a budget, these expressions would take hours or all memory. Their loops alone are within the budget.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test limits the time")]
fn expensive_expression_exceeds_budget() {
    let text = "a,".repeat(200_000);
    let scope = Scope::new()
        .with("text", json!(text))
        .with("map", json!({ "a": text }))
        .with("list", json!((0..3_000).collect::<Vec<_>>()))
        .with("names", json!((0..1_000).map(|n| format!("pod-{n}")).collect::<Vec<_>>()))
        .with("lines", json!(vec!["x".repeat(1_000); 100]));
    for (source, why) in [
        ("list.all(a, list.all(b, a + b >= 0))", "nine million iterations"),
        ("list.all(a, text.split(',').size() > a)", "string split in a loop"),
        ("list.map(a, text).size() == 1", "string copied in a loop"),
        ("text.replace('', text).size() == 1", "replacement with quadratic size"),
        ("text.split(',').join(text).size() == 1", "separator with quadratic size"),
        ("list.map(a, list).flatten().map(b, list).flatten().size() == 1", "nested lists with cubic size"),
        ("list.all(a, (text + text).size() > a)", "strings concatenated in a loop"),
        ("list.all(a, text.contains('b' + string(a)) || true)", "string searched in a loop"),
        ("list.all(a, size(text) > a)", "size of a string in a loop"),
        ("list.all(a, 'a'.contains(text) || true)", "long string searched for in a loop"),
        ("list.all(a, text <= text)", "strings compared in a loop"),
        ("list.all(a, !map[?text].hasValue())", "long key looked up in a loop"),
        ("list.all(a, string(a).matches('(a{50}){50}' + string(a)) || true)", "regular expressions compiled in a loop"),
        ("text.matches('a[a,]{2000}b')", "regular expression with many states"),
        ("text.find('a[a,]{2000}b') == ''", "first match of a regular expression with many states"),
        ("text.findAll('a[a,]{2000}b') == []", "regular expression with many states and no match"),
        (&format!(r"''.matches(r'(?i)(?:{}){{0}}')", r"\p{Any}".repeat(140)), "large classes that ignore case"),
        ("list.all(a, list.sum() > a)", "sum in a loop"),
        ("list.all(a, list.max() >= a)", "largest value in a loop"),
        ("list.all(a, list.min() <= a)", "smallest value in a loop"),
        ("list.all(a, list.slice(0, 1) != [])", "part of a list in a loop"),
        ("list.all(a, list == list)", "equal lists compared in a loop"),
        ("list.all(a, names != list)", "different lists compared in a loop"),
        ("list.all(a, 7 in list)", "list searched in a loop"),
        ("names.all(a, names == names)", "lists of short strings compared in a loop"),
        ("list.map(a, [list, list, list]).size() == 1", "lists copied in a loop"),
        ("list.map(a, {'k': lines}).size() == 1", "maps created in a loop"),
        ("list.map(a, a >= 0 ? text : text).size() == 1", "copies in a branch"),
        ("list.filter(a, text.size() > a).map(a, text).size() == 1", "copies after a filter"),
        ("list.map(a, text.findAll(',')).size() == 1", "matches in a loop"),
        ("text.findAll(',').size() == 1 || true", "ignored error"),
    ] {
        let condition =
            Condition::parse(source, &scope.variable_names()).unwrap_or_else(|error| panic!("{source}: {error}"));
        let start = Instant::now();
        let result = condition.evaluate(&scope);
        assert!(start.elapsed() < Duration::from_secs(20), "{source}: {why}: took {:?}", start.elapsed());
        assert!(matches!(result, Err(ExprError::TooCostly { .. })), "{source}: {why}: {result:?}");
    }
}

/// The interpreter returns only the missing key, so the message evaluates the maps that could lack it.
#[test]
#[expect(clippy::disallowed_methods, reason = "the test limits the time")]
fn message_for_missing_key_shares_one_budget() {
    let scope = Scope::new().with("object", json!({"data": (0..300).collect::<Vec<_>>()}));
    let slow = "dyn(object.data.all(a, object.data.all(b, a + b >= 0)))";
    let source = format!("false ? [{}] == [] : object.k", vec![format!("{slow}.k.k.k.k"); 15].join(", "));
    let condition = Condition::parse(&source, &scope.variable_names()).unwrap();
    let start = Instant::now();
    assert!(matches!(condition.evaluate(&scope), Err(ExprError::MissingKey { .. })));
    assert!(start.elapsed() < Duration::from_secs(5), "took {:?}", start.elapsed());
}

/// Some functions of the interpreter allocate as much memory as their result needs. Their replacements check the size first.
#[test]
fn function_result_size_is_limited_everywhere() {
    let scope = Scope::new().with("text", json!("a,".repeat(200_000)));
    for (form, why) in [
        ("#.size() == 1", "receiver of a method"),
        ("size(#) == 1", "argument"),
        ("{'k': 1}[#] == 1", "index"),
        ("true ? # == '' : false", "branch"),
        ("[#].size() == 1", "element of a list"),
        ("{'k': #}.size() == 1", "value of a map"),
        ("{#: 1}.size() == 1", "key of a map"),
        ("has({'k': #}.k)", "operand of a presence test"),
        ("[#].all(x, x == '')", "range of a loop"),
        ("[1].all(x, # == '')", "condition of all"),
        ("[1].map(x, #).size() == 1", "result of map"),
        ("[1].map(x, # != '', x).size() == 1", "condition of map"),
        ("[1].filter(x, # == '').size() == 0", "condition of filter"),
        ("[1].exists_one(x, # == '')", "condition of exists_one"),
        ("[#].sortBy(x, x).size() == 1", "list that is sorted"),
        ("[1].sortBy(x, #).size() == 1", "sort key"),
        ("optional.of(1).optMap(x, #).hasValue()", "result of optMap"),
        ("(true ? optional.of(#) : optional.none()).optMap(x, x).hasValue()", "operand of optMap"),
    ] {
        let source = form.replace('#', "text.replace('', '1234')");
        let condition =
            Condition::parse(&source, &scope.variable_names()).unwrap_or_else(|error| panic!("{source}: {error}"));
        let text =
            condition.evaluate(&scope).map_or_else(|error| error.to_string(), |value| format!("no error, but {value}"));
        assert!(text.ends_with("replace: the result is larger than 1048576 bytes"), "{source}: {why}: {text}");
    }
}

#[test]
fn common_expressions_fit_budget() {
    let pod = |n: u32| {
        json!({
            "metadata": { "name": format!("pod-{n}"), "labels": { "app": "soak" } },
            "status": { "phase": "Running", "restarts": n % 3 },
        })
    };
    let pods: Vec<_> = (0..2_000).map(pod).collect();
    let log = format!("{}{}", "x".repeat(100_000), ",".repeat(1_000));
    let scope = Scope::new().with("object", json!({ "items": pods })).with("log", json!(log));
    for source in [
        "object.items.all(pod, pod.status.phase == 'Running')",
        "object.items.filter(pod, pod.status.restarts > 1).size() < 1000",
        "object.items.map(pod, pod.status.restarts).sum() > 5",
        "object.items.all(pod, pod.metadata.name.startsWith('pod-') && pod.metadata.labels['app'] in ['soak', 'load'])",
        "object.items.all(pod, object.items.size() > pod.status.restarts)",
        "object.items.all(pod, '' != log)",
        "log.findAll(',').size() == 1000",
        r"'Pod-1'.matches(r'(?i)^[\w.-]+$')",
        "!log.matches('(?m)^(ERROR|FATAL) [0-9]{4}-[0-9]{2}-[0-9]{2} .*connection (refused|reset by peer)$')",
        "log.replace(',', ';').size() == 101000",
    ] {
        assert_eq!(Condition::parse(source, &scope.variable_names()).unwrap().evaluate(&scope), Ok(true), "{source}");
    }
}
