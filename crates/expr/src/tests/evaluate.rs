use super::*;

#[test]
fn condition_evaluates_to_expected_bool() {
    for (source, expected) in [
        ("object.status.phase == 'Enabled'", true),
        ("object.status.conditions.exists(c, c.type == 'Ready' && c.status == 'True')", true),
        ("object.status.conditions.all(c, c.status == 'True')", false),
        ("has(object.status.phase)", true),
        ("has(object.status.missing)", false),
        ("has(object.spec) && !has(object.spec.template)", true),
        ("object.spec.replicas > 2.5", true),
        ("object.status.ratio < 1", true),
        ("object.spec.replicas == 3.0", true),
        ("object.spec.big > 9223372036854775807", true),
        ("object.spec.nothing == null", true),
        ("duration('90s') > duration('1m')", true),
        ("duration(string(phases.activation.durationMilliseconds) + 'ms') < duration('90s')", true),
        ("timestamp('2026-11-24T00:00:00Z') - timestamp(cycle.startedAt) == duration('14h')", true),
        ("quantity(object.spec.memory).isLessThan(quantity('1Gi'))", true),
        ("quantity('1Gi') == quantity('1024Mi')", true),
        ("params.image.matches('^registry[.]example/')", true),
        ("steps['backups-enabled'].outputs == {}", true),
        ("steps.`backups-enabled`.outputs == {}", true),
        ("object.spec.missing == 1 || true", true),
        ("object.?spec.?missing.orValue(4) == 4", true),
        ("math.greatest(1, 2, 3) == 3", true),
        ("[3, 1, 2].sort() == [1, 2, 3]", true),
        ("[{'a': 2}, {'a': 1}].sortBy(x, x.a)[0].a == 1", true),
        ("[1, 2, 3].sum() == 6 && [1.5, 2.5].sum() == 4.0 && [].sum() == 0", true),
        ("[2, 9, 4].max() == 9 && [2, 9, 4].min() == 2", true),
        ("'a-b-c'.replace('-', '+') == 'a+b+c' && 'a-b-c'.replace('-', '+', 1) == 'a+b-c'", true),
        ("['a', 'b'].join('-') == 'a-b' && ['a', 'b'].join() == 'ab'", true),
        ("'tacocat'.indexOf('c') == 2 && 'tacocat'.lastIndexOf('c') == 4 && 'tacocat'.indexOf('c', 3) == 4", true),
        ("'abc'.indexOf('', 3) == 3 && 'abc'.lastIndexOf('b', 0) == -1", true),
        ("'tacocat'.indexOf('x') == -1 && 'abc'.lastIndexOf('') == 3", true),
        (
            "'v1.2.3'.find('[0-9]+') == '1' && 'v1.2.3'.findAll('[0-9]+') == ['1', '2', '3'] && '1 2 3'.findAll('[0-9]', 2).size() == 2",
            true,
        ),
        ("optional.of(1).hasValue()", true),
        ("[-1, 1].all(n, math.abs(n) == 1 && optional.of(n).hasValue())", true),
    ] {
        assert_eq!(evaluate_condition(source), Ok(expected), "{source}");
    }
}

#[test]
fn result_is_converted_to_json() {
    for (source, expected) in [
        ("1", json!(1)),
        ("1.5", json!(1.5)),
        ("object.spec.big", json!(18_446_744_073_709_551_615_u64)),
        ("'a'", json!("a")),
        ("null", Json::Null),
        ("{'b': [1, true], 'a': {}}", json!({ "a": {}, "b": [1, true] })),
        ("{1: 'a', true: 'b'}", json!({ "1": "a", "true": "b" })),
        ("duration('90s')", json!("90s")),
        ("duration('-1500ms')", json!("-1.5s")),
        ("duration('-90s')", json!("-90s")),
        ("[duration('500ms'), duration('-500ms')]", json!(["0.5s", "-0.5s"])),
        ("duration('0s')", json!("0s")),
        ("timestamp(cycle.startedAt)", json!("2026-11-23T10:00:00Z")),
        ("timestamp('2026-11-23T10:00:00.5+02:00')", json!("2026-11-23T10:00:00.500+02:00")),
        ("quantity('1Ki')", json!("1024")),
        ("optional.none()", Json::Null),
        ("optional.of('x')", json!("x")),
        ("type(1)", json!("int")),
        ("object.status.conditions.map(c, c.type)", json!(["Ready", "Stalled"])),
        ("object.metadata.labels.map(key, key)", json!(["app"])),
        ("{'b': 1, 'c': 2, 'a': 3, 2: 0, 1: 0}.map(key, key)", json!([1, 2, "a", "b", "c"])),
        ("{5u: 0, 3u: 0, 1u: 0, 4u: 0, 2u: 0}.map(key, key)", json!([1, 2, 3, 4, 5])),
        ("lists.range(9).all(n, {true: n, false: n}.map(key, key) == [false, true])", json!(true)),
    ] {
        assert_eq!(evaluate(source), Ok(expected), "{source}");
    }
}

#[test]
fn evaluation_error_names_cause_and_fix() {
    for (source, parts) in [
        (
            "object.status.phse == 'a'",
            &["`object.status` has no key `phse` (keys: conditions, phase, ratio)", "did you mean phase?"][..],
        ),
        ("object.spec.template.x == 1", &["`object.spec` has no key `template`", "has(object.spec.template)"]),
        ("params['nope'] == ''", &["`params` has no key `nope`"]),
        ("steps['load'].outputs.p99 == 1", &["`steps[\"load\"].outputs` has no key `p99` (keys: p95, requests)"]),
        ("object._owner == 1", &["check it with has(object._owner) first"]),
        ("object.metadata.labels['a/b'] == 1", &["check it with `in` first"]),
        ("object.metadata.labels['2nd'] == 1", &["check it with `in` first"]),
        (
            "object.status.conditions[1].reason == ''",
            &["`object.status.conditions[1]` has no key `reason` (keys: status, type)"],
        ),
        ("object.status.conditions[2 - 1].reason == ''", &["`object.status.conditions[...]` has no key `reason`"]),
        ("dyn(object.spec).reason == ''", &["`...` has no key `reason` (keys: "]),
        ("{true: object.spec}[has(object.spec)].reason == ''", &["`...[...]` has no key `reason`"]),
        ("['load'].all(name, steps[name].reason == '')", &["`steps[name]` has no key `reason`"]),
        ("['a', 'b'].all(key, params[key] == '')", &["`a map` has no key `b`", "check it with `in` first"]),
        ("params[object.metadata.name] == 1", &["`params` has no key `schedule`"]),
        ("steps['load'].attempt == 1", &["`steps[\"load\"]` has no key `attempt`"]),
        ("object.status.conditions.all(c, c.reason == 'x')", &["`c` has no key `reason`"]),
        ("object.spec.nothing.x == 1", &["null"]),
        ("object.spec.replicas + object.status.phase > 1", &["`+` does not take int and string"]),
        ("int(object.spec.replicas) / 0 == 1", &["division by zero"]),
        ("0.0 / 0.0 < 0.01", &["NaN"]),
        ("object.status.conditions[5].type == 'x'", &["no element with this index"]),
        ("object.spec.replicas", &["returned int, expected a bool"]),
        ("duration(object.metadata.name) > duration('1s')", &["duration"]),
        ("9223372036854775807 + object.spec.replicas > 1", &["too large"]),
        (
            "object.metadata.name.matches(object.metadata.name + '(')",
            &["matches: `schedule(` is not a valid regular expression (RE2 syntax): unclosed group"],
        ),
        ("[1, 2].join() == object.metadata.name", &["join: the list must contain only strings"]),
        ("[].max() == object", &["max: the list is empty"]),
        ("['a', 'b'].sum() == object", &["use join() for strings"]),
        ("[[1], [2]].sum() == object", &["flatten() for lists"]),
        ("'abc'.indexOf('a', 4) == 0", &["index out of range: 4"]),
        ("quantity('1.5').asInteger() == object.spec.replicas", &["1.5 is not an int"]),
    ] {
        let text =
            evaluate_condition(source).map_or_else(|error| error.to_string(), |value| format!("no error, but {value}"));
        for part in parts {
            assert!(text.contains(part), "{source}: {text}");
        }
    }
}

#[test]
fn function_error_names_argument_types() {
    for (source, expected) in [
        ("object.metadata.name.matches(object.spec.replicas)", "`matches` does not take string and int"),
        (
            "object.metadata.name.contains(object.spec.nothing)",
            "`contains` does not take string and null; a value is null, check it with `!= null` first",
        ),
    ] {
        let error = evaluate_condition(source).unwrap_err().to_string();
        assert_eq!(error, format!("`{source}` failed: {expected}"));
    }
}

#[test]
fn missing_key_error_lists_up_to_twelve_keys() {
    for (count, end) in [(0, "(the map is empty)"), (1, "(keys: key-00)"), (12, "key-11)"), (13, "key-11, ...)")] {
        let labels: serde_json::Map<_, _> = (0..count).map(|n| (format!("key-{n:02}"), json!(n))).collect();
        let scope = Scope::new().with("labels", Json::Object(labels));
        let error = Expression::parse("labels.owner", &scope.variable_names())
            .unwrap()
            .evaluate(&scope)
            .unwrap_err()
            .to_string();
        assert!(error.contains(&format!("{end} in `labels.owner`")), "{count}: {error}");
    }
}

/// A server can return thousands of long keys.
#[test]
fn similar_key_is_suggested_only_for_small_map() {
    for (count, is_suggested) in [(100, true), (101, false)] {
        let labels: serde_json::Map<_, _> = (0..count).map(|n| (format!("key{n:03}"), json!(n))).collect();
        let scope = Scope::new().with("labels", Json::Object(labels));
        let error = Expression::parse("labels.key0000", &scope.variable_names()).unwrap().evaluate(&scope).unwrap_err();
        assert_eq!(error.to_string().contains("did you mean key000?"), is_suggested, "{error}");
    }
}

#[test]
fn quantity_functions_compare_add_and_convert() {
    for (source, expected) in [
        ("['1', '1Ki', '2Ki'].map(q, quantity(q).isGreaterThan(quantity('1Ki')))", json!([false, false, true])),
        ("['1', '1Ki', '2Ki'].map(q, quantity(q).isLessThan(quantity('1Ki')))", json!([true, false, false])),
        ("['1', '1Ki', '2Ki'].map(q, quantity(q).compareTo(quantity('1Ki')))", json!([-1, 0, 1])),
        ("['1', '1Ki', '2Ki'].map(q, quantity(q) == quantity('1Ki'))", json!([false, true, false])),
        ("['-1m', '0', '1m'].map(q, quantity(q).sign())", json!([-1, 0, 1])),
        ("[quantity('1Ki').add(quantity('500m')), quantity('1').sub(quantity('1Ki'))]", json!(["1024.5", "-1023"])),
        (
            "['1500m', '2Ki', '-3', '1E', '99E'].map(q, quantity(q).isInteger())",
            json!([false, true, true, true, false]),
        ),
        ("['2Ki', '-3', '1E'].map(q, quantity(q).asInteger())", json!([2048, -3, 1_000_000_000_000_000_000_i64])),
        ("['1500m', '2Ki', '-250m'].map(q, quantity(q).asApproximateFloat())", json!([1.5, 2048.0, -0.25])),
        ("['1Gi', '1gi'].map(q, isQuantity(q))", json!([true, false])),
        ("dyn(quantity('1')) == dyn(1)", json!(false)),
    ] {
        assert_eq!(evaluate(source), Ok(expected), "{source}");
    }
}

#[test]
fn missing_value_errors_are_distinguished() {
    for (source, missing, why) in [
        ("object.status.later == 1", true, "a missing key may appear"),
        ("object.spec.nothing.later == 1", true, "a field of null may appear"),
        ("object.spec.replicas / 0 == 1", false, "a division by zero is permanent"),
    ] {
        assert_eq!(evaluate_condition(source).map_err(|error| error.is_missing()), Err(missing), "{source}: {why}");
    }
    let condition = Condition::parse("response.status == 200", &VariableNames::new(["response"])).unwrap();
    let error = condition.evaluate(&scope()).unwrap_err();
    assert!(error.is_missing(), "a missing variable may appear: {error}");
    assert!(error.to_string().contains("uses the variable `response`"), "a missing variable may appear: {error}");
    assert!(
        error.to_string().contains("(available variables: cycle, object, params, phases, steps)"),
        "a missing variable may appear: {error}"
    );
}

#[test]
fn non_finite_doubles_and_bytes_have_no_json() {
    for (source, part) in [("1.0 / 0.0", "math.isFinite"), ("b'abc'", "base64.encode")] {
        let text = evaluate(source).map_or_else(|error| error.to_string(), |value| value.to_string());
        assert!(text.contains(part), "{source}: {text}");
    }
}

#[test]
fn scope_debug_output_shows_values() {
    let scope = Scope::new().with("cycle", json!({ "number": 7 }));
    assert_eq!(format!("{scope:?}"), r#"{"cycle": Object {"number": Number(7)}}"#);
}

#[test]
fn cloned_scope_shares_unchanged_values() {
    let scope = scope();
    let mut other = scope.clone();
    other.set("cycle", json!({ "number": 8 }));
    let expression = Expression::parse("cycle.number", &variable_names()).unwrap();
    assert_eq!(expression.evaluate(&scope), Ok(json!(7)), "the original scope keeps its value");
    assert_eq!(expression.evaluate(&other), Ok(json!(8)), "the clone has the new value");
    assert!(
        std::ptr::eq(scope.get("object").unwrap(), other.get("object").unwrap()),
        "both scopes share unchanged values"
    );
}

#[test]
fn comparison_of_parameter_with_number_is_error() {
    for source in [
        "object.spec.replicas == params.count",
        "params['count'] != cycle.number",
        "params.count in [1, 3]",
        "cycle.number in [params.count]",
        "params.?count.orValue('') == 3",
        "cycle.number in params.count.split(',')",
    ] {
        let error = evaluate_condition(source).unwrap_err().to_string();
        assert!(error.contains("write int(...) around the string"), "{error}");
    }
    assert_eq!(evaluate_condition("object.spec.replicas == int(params.count)"), Ok(true));
    assert_eq!(evaluate_condition("object.spec.nothing == params.count"), Ok(false));
}

#[test]
fn arithmetic_accepts_whole_and_fractional_numbers_from_json() {
    for source in [
        "object.status.ratio * 100 == 50",
        "object.spec.replicas * 0.5 == 1.5",
        "1 - object.status.ratio + 1 == 1.5",
        "object.spec.replicas / 2.0 == 1.5",
        "int(object.spec.replicas) / 2 == 1",
        "[0, 0.5, 1].map(x, x * 2).sum() == 3",
    ] {
        assert_eq!(evaluate_condition(source), Ok(true), "{source}");
    }
}

#[test]
fn division_that_may_drop_remainder_unexpectedly_is_rejected() {
    for source in [
        "object.errors / object.total * 100 > 5",
        "object.errors * 100 / 7 > 5",
        "(100 - object.sent) / 100 > 0",
        "size(steps) / 10 > 0.5",
    ] {
        assert!(parse_error(source).contains("drops the remainder"), "{source}");
    }
    assert_eq!(parse_error("double(object.errors) / object.total > 0.05"), "no error");
}

#[test]
fn comparison_of_item_with_number_is_rejected() {
    let variables = scope().with("item", json!("1")).variable_names();
    assert!(Condition::parse("item == 1", &variables).unwrap_err().to_string().contains("int(...)"));
    assert!(Condition::parse("[1].all(item, item == 1)", &variables).is_ok());
}

#[test]
fn ordering_of_parameter_requires_conversion() {
    for source in ["object.data.lag > params.count", "params.count <= params.image"] {
        assert!(parse_error(source).contains("write double(...)"), "{source}");
    }
    for source in ["object.name > string(params.count)", "params.count < 'b'"] {
        assert_eq!(parse_error(source), "no error");
    }
}

#[test]
fn comparison_of_status_code_with_string_is_rejected() {
    assert!(Condition::parse("response.status != '500'", &VariableNames::new(["response"])).is_err());
}
