use super::{super::*, *};

#[test]
fn too_long_or_deep_expression_is_rejected() {
    let long = format!("'{}' == ''", "a".repeat(MAX_SOURCE_BYTES));
    assert_eq!(Condition::parse(&long, &variable_names()).unwrap_err(), ExprError::TooLong { bytes: long.len() });
    for (source, why) in [
        (format!("{}true{}", "(".repeat(40), ")".repeat(40)), "brackets"),
        (format!("{}1{}  == 1", "[".repeat(2_000), "]".repeat(2_000)), "lists"),
        (format!("{}true", "!".repeat(4_000)), "negations"),
        (format!("{}1 == 1", "-".repeat(4_000)), "minus signs"),
        (format!("object{} == 1", ".a".repeat(1_900)), "selections"),
        (format!("object{} == 1", ".size()".repeat(500)), "calls"),
        (format!("object{} == 1", "[0]".repeat(1_000)), "indexes"),
        (format!("1{} == 1", " + 1".repeat(900)), "sums"),
        (format!("{}true", "true ? true : ".repeat(200)), "conditionals"),
        (format!("true{}", " == true".repeat(300)), "comparisons"),
        (format!("1{}", " in [1]".repeat(300)), "searches"),
        (format!("object{} == 1", ".a".repeat(MAX_DEPTH + 1)), "one level too many"),
    ] {
        let error = Condition::parse(&source, &variable_names()).map(|_| ()).unwrap_err();
        let expected = matches!(error, ExprError::TooDeep { .. } | ExprError::Syntax { .. });
        assert!(expected, "{why}: {error}");
    }
    let flat = vec!["object.a == 1"; 200].join(" && ");
    assert!(Condition::parse(&flat, &variable_names()).is_ok(), "long conjunction");
    let list = format!("[{}].size() == 1", vec!["object.a.b"; 300].join(", "));
    assert!(Condition::parse(&list, &variable_names()).is_ok(), "long list");
}

#[test]
fn expression_at_limit_is_accepted() {
    let scope = Scope::new().with("text", json!("a".repeat(300)));
    let parse = |source: String| Expression::parse(&source, &scope.variable_names());
    let deep = |expression: Result<Expression, ExprError>| matches!(expression, Err(ExprError::TooDeep { .. }));
    let sum = |operators| parse(format!("1{}", " + 1".repeat(operators)));
    assert!(sum(MAX_DEPTH).is_ok() && deep(sum(MAX_DEPTH + 1)), "operators");
    let brackets = |depth| parse(format!("{}true{}", "(".repeat(depth), ")".repeat(depth)));
    assert!(brackets(MAX_DEPTH).is_ok() && deep(brackets(MAX_DEPTH + 1)), "brackets");
    let signs = |count| parse(format!("{}true", "!".repeat(count)));
    assert!(signs(4 * MAX_DEPTH).is_ok() && deep(signs(4 * MAX_DEPTH + 1)), "negations that cancel out");
    let equal = parse(format!("true{}", " == true".repeat(MAX_DEPTH - 2)));
    assert!(equal.is_ok(), "operator with two characters");
    let source = |bytes| parse(format!("'{}'", "a".repeat(bytes - 2)));
    assert!(source(MAX_SOURCE_BYTES).is_ok() && source(MAX_SOURCE_BYTES + 1).is_err(), "bytes");
    for (needle, expected) in [(256, Ok(json!(0))), (257, Err(()))] {
        for function in ["indexOf", "lastIndexOf"] {
            let found = parse(format!("text.{function}('{}') * 0", "a".repeat(needle))).unwrap().evaluate(&scope);
            assert_eq!(found.map_err(drop), expected, "{function} of {needle} bytes");
        }
    }
}

#[test]
fn result_size_is_limited() {
    let half = "x".repeat(MAX_OUTPUT_BYTES / 2);
    let scope = Scope::new().with("half", json!(half)).with("lines", json!(vec!["x".repeat(1_024); 1_024]));
    for (source, fits, why) in [
        ("[half]", true, "string"),
        ("[half, half]", false, "two strings"),
        ("half + half", false, "string that is too large"),
        ("{half: 1}", true, "key"),
        ("{half + 'a': 1, half + 'b': 1}", false, "two keys"),
    ] {
        let result = Expression::parse(source, &scope.variable_names()).unwrap().evaluate(&scope);
        let expected = if fits { result.is_ok() } else { matches!(result, Err(ExprError::TooLarge { .. })) };
        assert!(expected, "{source}: {why}: {:?}", result.err());
    }
    let joined = |source: &str| Condition::parse(source, &scope.variable_names()).unwrap().evaluate(&scope);
    assert_eq!(joined("lines.join().size() == 1048576"), Ok(true), "string of the maximum size");
    let error = joined("lines.map(l, l != '', l + 'x').join().size() == 1").unwrap_err().to_string();
    assert!(error.contains("join: the result is larger than 1048576 bytes"), "string that is too large: {error}");
}

#[test]
fn loop_nesting_is_limited() {
    for (source, ok, why) in [
        ("object.all(a, object.all(b, a == b))", true, "two nested loops"),
        ("object.all(a, object.all(b, object.all(c, true)))", false, "three nested loops"),
        ("object.map(a, a).map(b, b).map(c, c).all(d, d == d)", true, "consecutive loops"),
        ("object.sortBy(a, a.x).all(b, object.exists(c, b == c))", true, "sortBy binds a variable without a loop"),
        ("object.all(a, object.all(b, object.sortBy(c, c) == b))", false, "sortBy computes its keys in a loop"),
    ] {
        let parsed = Condition::parse(source, &variable_names());
        assert_eq!(parsed.is_ok(), ok, "{source}: {why}");
        if let Err(error) = parsed {
            assert!(matches!(error, ExprError::TooManyLoops { .. }), "{source}: {error}");
        }
    }
}

#[test]
fn too_deep_value_is_rejected() {
    let mut value = json!(1);
    for _ in 0..=MAX_VALUE_DEPTH {
        value = json!([value]);
    }
    let scope = Scope::new().with("object", value.clone());
    let error = Condition::parse("size(object) == 1", &scope.variable_names()).unwrap().evaluate(&scope).unwrap_err();
    assert!(matches!(error, ExprError::DeepValue { .. }), "{error}");
    assert!(matches!(render_json(&value, &scope), Err(ExprError::DeepValue { .. })));
    assert!(check_json(&value, &scope.variable_names()).is_err());
}

/// Threads of async runtimes have a stack of 2 MiB. The parser needs up to 8 MiB unless it is optimized. A stack overflow would end all
/// tests.
#[test]
fn deepest_expressions_fit_small_stack() {
    let stack = if cfg!(debug_assertions) { 16 << 20 } else { 2 << 20 };
    let sources = [
        format!("object{} == 1", ".a".repeat(MAX_DEPTH * 3)),
        format!("{}true{}", "(".repeat(MAX_DEPTH), ")".repeat(MAX_DEPTH)),
        format!("{}1{} == 1", "[".repeat(MAX_DEPTH - 2), "]".repeat(MAX_DEPTH - 2)),
        format!("{}true", "true ? true : ".repeat(MAX_DEPTH - 1)),
        format!("{}true", "!".repeat(4 * MAX_DEPTH)),
        format!("1{} == 1", " + 1".repeat(MAX_DEPTH - 2)),
        format!("1{} == 1", " + 1".repeat(MAX_DEPTH * 3)),
        format!("{}1{} == 1", "(((1+".repeat(10), ")))".repeat(10)),
        // The scan ignores the text after a backtick, a wrong escape sequence or a wrong prefix, but the parser doesn't.
        format!("`( + {}a{}{}", "(".repeat(95), "+a".repeat(1_950), ")".repeat(95)),
        format!("'\\q{}a{}{}'", "(".repeat(95), "+a".repeat(1_950), ")".repeat(95)),
    ];
    let small = std::thread::Builder::new().stack_size(stack).spawn(move || {
        for source in sources {
            if let Ok(condition) = Condition::parse(&source, &variable_names()) {
                drop(condition.evaluate(&scope()));
            }
        }
    });
    small.unwrap().join().unwrap();
}

#[test]
fn parsed_expression_takes_at_most_its_estimated_memory() {
    let source = format!("object.all(a, [{}] == [])", vec![["a"; 20].join("<"); 100].join(","));
    let parse = || Condition::parse(&source, &variable_names()).unwrap();
    // The parser fills its caches.
    drop(parse());
    let mut parsed = None;
    let allocated = allocation_counter::measure(|| parsed = Some(parse()));
    // The allocator needs up to 16 bytes for each block.
    let bytes = allocated.bytes_current + 16 * allocated.count_current;
    assert!(bytes <= i64::try_from(crate::PARSED_FACTOR * source.len()).unwrap(), "{allocated:?}");
}

#[test]
fn each_level_of_nested_optional_values_is_charged() {
    let nest = format!(".map(v, {}v{})", "optional.of(".repeat(20), ")".repeat(20));
    let source = format!("[1]{}.all(v, size(lists.range(10000).map(i, v)) > 0)", nest.repeat(5));
    let result = Expression::parse(&source, &variable_names()).unwrap().evaluate(&Scope::new());
    assert!(matches!(result, Err(ExprError::TooCostly { .. })), "{result:?}");
}
