use super::*;
use crate::checks::functions;

#[test]
fn unknown_name_error_lists_known_names() {
    for (source, parts) in [
        (
            "parms.image == ''",
            &["unknown variable `parms`", "known: cycle, object, params, phases, steps", "did you mean params?"][..],
        ),
        ("elephant == 1", &["unknown variable `elephant`", "(column 1)", "known: "]),
        ("true && elephant", &["(column 9)"]),
        ("true &&\n  elephant", &["(line 2, column 3)"]),
        ("'äöü' == elephant", &["(column 10)"]),
        ("steps.load-test.outputs.x == 1", &["unknown variable `test`", "steps[\"load-test\"]"]),
        ("object.items.all(item, itm == 1)", &["unknown variable `itm`", "did you mean item?"]),
        ("object.items.all(item, true) && item", &["unknown variable `item`"]),
        ("sise(object) == 1", &["unknown function `sise`", "did you mean size?", "functions: bool, bytes"]),
        ("object.name.startWith('a')", &["unknown function `startWith`", "did you mean startsWith?", "methods: "]),
        ("startsWith(object.name, 'a')", &["call it as x.startsWith()"]),
        ("startWith(object.name, 'a')", &["did you mean startsWith?", "functions: bool, bytes"]),
        ("object.name.sting() == ''", &["did you mean string?", "methods: "]),
        ("type(object) == has(google.protobuf).Timestamp", &["unknown variable `google`"]),
        ("object.name.int() == 1", &["call it as int(x)"]),
        ("math.absolute(1) == 1", &["unknown function `absolute`"]),
        ("[1, 1].distinct() == [1]", &["unknown function `distinct`"]),
        ("Point{x: 1} == 1", &["message types such as `Point` are not supported"]),
        ("@charge(1) == 1", &["not valid CEL"]),
    ] {
        let text = parse_error(source);
        for part in parts {
            assert!(text.contains(part), "{source}: {text}");
        }
    }
}

#[test]
fn invalid_syntax_is_rejected() {
    for (source, part) in [
        ("", "the expression is empty"),
        ("  \n", "the expression is empty"),
        ("1 +", "the expression is incomplete"),
        ("1 +\n", "the expression is incomplete"),
        (r"'a'.matches('\d')", "or a raw string"),
        ("object.load-2.outputs == 1", "needs brackets and quotes"),
        ("(true", "the expression is incomplete"),
        ("object.status.phase = 'x'", "write `==`"),
        ("object.status.phase =", "write `==`"),
        ("true & false", "write `&&`"),
        ("true | false", "`||` for or"),
        ("object.phase == 'x", "a string is not closed"),
        ("object.phase == \"x", "a string is not closed"),
        ("${ready(object)}", "write expressions without `${...}` here"),
        ("object.name == 'a-${params.image}'", "is not replaced inside an expression"),
        ("true}", "has no opening `{`"),
        ("'äöü' == 1 2", "(column 12)"),
        ("1 2", "not valid CEL"),
        // These would hold the lock of the parser for a long time.
        ("-1[-1[[1, 1]]]", "(column 3): a number has no fields"),
        ("-1.5 // comment\n.size()", "a number has no fields"),
        ("'\n-1[1] //'", "a string has a line break"),
        (r"rb'\' + ' -1[1] //'", "an invalid prefix"),
        ("r'''\0 -1[1] //'''", "unexpected character"),
        ("-1 # [1]", "unexpected character"),
    ] {
        let text = parse_error(source);
        assert!(text.contains(part), "{source}: {text}");
    }
}

#[test]
fn certain_type_error_is_rejected() {
    for (source, part) in [
        ("1 + 1", "expected a bool, got an int"),
        ("params.image == true", "write bool(...) around the string"),
        ("params['count'] != 3", "write int(...) around the string"),
        ("'a'", "expected a bool, got a string"),
        ("size(object)", "expected a bool, got an int"),
        ("object.name.lowerAscii()", "expected a bool, got a string"),
        ("[true]", "expected a bool, got a list"),
        ("null", "expected a bool, got null"),
        ("true ? 1 : 2", "expected a bool, got an int"),
        ("[1].map(x, x)", "expected a bool, got a list"),
        ("!3", "expected a bool, got an int"),
        ("-'a' == 1", "requires a number"),
        ("1 && true", "expected a bool, got an int"),
        ("1 ? true : false", "expected a bool, got an int"),
        ("1 in 2", "`in` does not take an int and an int"),
        ("object.all(x, 1)", "expected a bool, got an int"),
        ("'abc'.all(x, true)", "a loop requires a list or a map, got a string"),
        ("1.size() == 1", "an int has no method `size`"),
        ("'a'.b == 1", "a string has no field `b`"),
        ("[1]['a'] == 1", "a list index must be an int"),
        ("size(1, 2) == 1", "`size` takes 1 argument, got 2"),
        ("duration('1s') > 1", "`>` does not take a duration and an int"),
        ("object.age < duration('90x')", "90x"),
        ("quantity('1gi').isInteger()", "is not a valid quantity"),
        ("object.name.matches('a(')", "not a valid regular expression"),
        ("quantity('1').isLessThan(quantity('2')) && quantity('1') < quantity('2')", "quantities have methods"),
    ] {
        let text = parse_error(source);
        assert!(text.contains(part), "{source}: {text}");
    }
}

/// Compares the end of the message, so that a superfluous hint is an error.
#[test]
fn operator_type_error_names_types_and_fix() {
    for (source, end) in [
        ("1 + 'a' == 1", "`+` does not take an int and a string; write string(...) around the other value"),
        ("'a' + true == ''", "`+` does not take a string and a bool; write string(...) around the other value"),
        ("'a' + null == ''", "`+` does not take a string and null"),
        ("'a' - 1 == 1", "`-` does not take a string and an int; write int(...) around the string"),
        ("'a' - 'b' == ''", "`-` does not take a string and a string"),
        ("'a' * 2 == ''", "`*` does not take a string and an int; write int(...) around the string"),
        ("'a' / 'b' == ''", "`/` does not take a string and a string"),
        ("1.5 % 1.0 == 0.5", "`%` does not take a double and a double"),
        ("1 % 1.0 == 0", "`%` does not take an int and a double; write int(...) around the double"),
        ("1 + 1u == 2", "`+` does not take an int and a uint; write int(...) around the uint"),
        ("'a' < 1", "`<` does not take a string and an int; write int(...) around the string"),
        ("[1] < [2]", "`<` does not take a list and a list"),
        ("1 == 'a'", "`==` does not take an int and a string; write int(...) around the string"),
        ("1 != 'a'", "`!=` does not take an int and a string; write int(...) around the string"),
        ("1 in 'a'", "`in` does not take an int and a string"),
        ("duration('1s') < '1s'", "`<` does not take a duration and a string; write duration(...) around the string"),
        ("'1' == quantity('1')", "`==` does not take a string and a quantity; write quantity(...) around the string"),
        (
            "timestamp('2026-11-23T10:00:00Z') < '2026'",
            "`<` does not take a timestamp and a string; write timestamp(...) around the string",
        ),
        (
            "timestamp('2026-11-23T10:00:00Z') + timestamp('2026-11-23T10:00:00Z') == null",
            "`+` does not take a timestamp and a timestamp",
        ),
        ("duration('1s') - timestamp('2026-11-23T10:00:00Z') == null", "`-` does not take a duration and a timestamp"),
        ("timestamp('2026-11-23T10:00:00Z') - duration('1s')", "expected a bool, got a timestamp"),
        ("duration('1s') + timestamp('2026-11-23T10:00:00Z')", "expected a bool, got a timestamp"),
        ("timestamp('2026-11-23T10:00:00Z') - timestamp('2026-11-23T10:00:00Z')", "expected a bool, got a duration"),
        ("duration('1s') - duration('1s')", "expected a bool, got a duration"),
        ("object.a - 1", "expected a bool, got a number"),
    ] {
        let text = parse_error(source);
        assert!(text.ends_with(end), "{source}: {text}");
    }
}

#[test]
fn possibly_valid_types_are_accepted() {
    for (source, why) in [
        ("object.ready", "a field can be a bool"),
        ("object.a + object.b == 1", "fields can be numbers"),
        ("object.a == null", "any value can be null"),
        ("null != object.a", "null as the left operand"),
        ("1 < 1.5", "order of numbers with different types"),
        ("1 == 1.0", "equality of numbers with different types"),
        ("object.started + duration('1s') < object.ended", "a field can be a timestamp"),
        (
            "object.started + duration('1s') < timestamp('2026-11-23T10:00:00Z')",
            "a field can be a timestamp if the other operand is one",
        ),
        ("timestamp('2026-11-23T10:00:00Z') + object.lag < object.ended", "a field can be a duration"),
        ("object.ended - timestamp('2026-11-23T10:00:00Z') > duration('1s')", "difference of a field and a timestamp"),
        ("object.ended - duration('1s') > timestamp('2026-11-23T10:00:00Z')", "difference of a field and a duration"),
        ("timestamp('2026-11-23T10:00:00Z') - object.x == object.y", "difference of a timestamp and a field"),
        ("object.x ? true : object.y", "one branch can be a bool"),
        ("type(object) == map", "name of a type"),
        ("type(object.at) == google.protobuf.Timestamp", "qualified name of a type"),
        ("object.?a.orValue(true)", "optional field"),
        ("steps.`backups-enabled`.outputs == {}", "name in backticks"),
        ("object.items.map(x, x.y).sum() > 1", "sum of unknown values"),
        ("math.greatest(1, object.a) > 1", "function in a namespace"),
        ("dyn(1) == 'a'", "dyn() disables the type check"),
        ("has(object.a.b) || true", "presence test"),
        (".object.ready", "absolute name"),
    ] {
        assert!(Condition::parse(source, &variable_names()).is_ok(), "{source}: {why}: {}", parse_error(source));
    }
}

#[test]
fn expression_lists_references() {
    for (source, expected) in [
        ("params.image == 'a'", &["params.image"][..]),
        ("params[\"image\"] == 'a'", &["params.image"]),
        ("steps.load.outputs.p95 < 1.0", &["steps.load"]),
        ("steps['a'].state == steps['a'].reason", &["steps.a"]),
        ("params[cycle.name] == 'a'", &["cycle.name", "params"]),
        ("size(params) == 1", &["params"]),
        ("has(params.image)", &["params.image?"]),
        ("params.?image.hasValue()", &["params.image?"]),
        ("has(steps.load.outputs)", &["steps.load"]),
        ("[1].all(params, params == 1)", &[]),
        ("[{}].all(params, params.image == params['tag'])", &[]),
        ("object.a.all(x, x == params.b)", &["object.a", "params.b"]),
        ("{'k': params.a} == {params.b: 1}", &["params.a", "params.b"]),
    ] {
        let parsed = Condition::parse(source, &variable_names()).unwrap_or_else(|error| panic!("{source}: {error}"));
        let found: Vec<String> = parsed
            .references()
            .map(|it| {
                format!(
                    "{}{}{}",
                    it.variable,
                    it.field.map_or_default(|field| format!(".{field}")),
                    if it.optional { "?" } else { "" }
                )
            })
            .collect();
        assert_eq!(found, expected, "{source}");
        assert_eq!(parsed.source(), source);
    }
}

/// The table of functions is written by hand and must match the environment.
#[test]
fn listed_functions_can_be_called() {
    for function in functions::FUNCTIONS {
        let (call, arguments) = match function.style {
            functions::CallStyle::Global => (function.name.to_owned(), function.argument_count.1),
            functions::CallStyle::Method(_) => (format!("object.value.{}", function.name), function.argument_count.0),
        };
        let arguments = vec!["object.argument"; arguments].join(", ");
        let source = format!("{call}({arguments})");
        let scope = Scope::new().with("object", json!({ "value": null, "argument": null }));
        let expression =
            Expression::parse(&source, &scope.variable_names()).unwrap_or_else(|error| panic!("{source}: {error}"));
        if let Err(error) = expression.evaluate(&scope) {
            assert!(!error.to_string().contains("Undeclared"), "{source}: {error}");
        }
    }
}
