//! Examples of changes that break an operation, and of those that don't.

mod simulation;

use std::time::Duration;

use serde_json::{Value, json};

use super::*;
use crate::load::{Tally, cause};

fn shape(text: &str) -> Shape {
    Shape::read(&mut serde_json::Deserializer::from_str(text)).0
}

/// Adds one request. A 4xx is allowed, as in the loads of `--openapi`.
fn add(period: &mut Operation, status: u16, milliseconds: f64, body: Option<&Value>, first: Option<&Operation>) {
    let (mut tally, mut responses, name) = (Tally::default(), Responses::default(), cause::status(status));
    tally.record(Duration::from_secs_f64(milliseconds / 1e3), (status >= 500).then_some(&*name));
    tally.client_errors = (400..500).contains(&status).into();
    responses.statuses.extend((status < 500).then_some((name, 1)));
    responses.shape = body.map_or_default(|body| Shape::read(body).0);
    period.add(&tally, &responses, first);
}

/// Compares the periods before, with and after a release. `respond` gets the numbers of the period and of the request.
fn gate(is_steady: bool, respond: impl Fn(usize, u32) -> (u16, f64, Option<Value>)) -> Comparison {
    let period = |index: usize, first: Option<&Operation>| {
        let mut period = Operation::default();
        for number in 0..400 {
            let (status, milliseconds, body) = respond(index, number);
            add(&mut period, status, milliseconds, if number < 30 { body.as_ref() } else { None }, first);
        }
        period
    };
    let first = period(0, None);
    compare(&period(1, Some(&first)), &[&first, &period(2, Some(&first))], is_steady)
}

fn statuses(is_steady: bool, statuses: [u16; 3]) -> Comparison {
    gate(is_steady, |period, _| (statuses[period], 2.0, None))
}

fn bodies(old: &Value, new: &Value) -> Vec<Change> {
    gate(true, |period, _| (200, 2.0, Some(if period == 1 { new } else { old }.clone()))).regressions
}

#[test]
fn worse_status_is_regression() {
    for (old, new) in [(200, 302), (200, 401), (201, 404), (200, 503), (302, 404), (404, 500)] {
        let expected = Change::Status { old: cause::status(old), new: cause::status(new), share: 1.0 };
        for is_steady in [true, false] {
            assert_eq!(statuses(is_steady, [old, new, old]).regressions, std::slice::from_ref(&expected));
        }
    }
    for (old, new) in [(200, 204), (200, 304), (302, 301), (302, 200)] {
        assert_eq!(statuses(true, [old, new, old]), Comparison::default());
    }
    let rare = gate(true, |period, number| (if period == 1 && number % 5 == 0 { 404 } else { 200 }, 2.0, None));
    assert!(matches!(rare.regressions[..], [Change::Status { share, .. }] if (share - 0.2).abs() < 1e-9));
}

#[test]
fn status_that_outlasts_rollback_is_no_regression() {
    let with_gap = |gap| Comparison { gap: Some(gap), ..Comparison::default() };
    assert_eq!(statuses(true, [200, 401, 401]), with_gap(Gap::Drifts), "the token has expired");
    assert_eq!(statuses(false, [200, 404, 404]), with_gap(Gap::Drifts), "the counter has passed the last ID");
    assert_eq!(statuses(false, [200, 200, 404]), Comparison::default());
    for lasting in [[200, 404, 404], [200, 200, 404]] {
        let result = statuses(true, lasting);
        assert!(result.regressions.is_empty() && result.undecided.is_some(), "{result:?}");
    }
}

#[test]
fn operation_that_failed_before_is_fixed_or_gap() {
    assert!(statuses(true, [500, 200, 500]).is_fixed && statuses(true, [404, 200, 404]).is_fixed);
    for status in [404, 500] {
        assert_eq!(statuses(true, [status; 3]).gap, Some(Gap::FailsWithBoth));
    }
    let with_rare_errors = |errors: u32| {
        let body = |period| Some(if period == 1 { json!({}) } else { json!({"id": 1}) });
        gate(true, |period, number| (if period == 0 && number >= 400 - errors { 500 } else { 200 }, 2.0, body(period)))
    };
    assert!(!with_rare_errors(2).is_fixed && with_rare_errors(8).is_fixed);
    assert_eq!(
        with_rare_errors(8).regressions,
        [Change::Missing { path: "id".into() }],
        "a fix excuses no other change"
    );
    let almost = gate(true, |period, number| (if period == 1 && number > 0 { 200 } else { 500 }, 2.0, None));
    assert_eq!((almost.is_fixed, almost.gap), (false, Some(Gap::FailsWithBoth)));
}

#[test]
fn latency_must_exceed_both_periods_and_floor() {
    let judge = |all: [f64; 3]| {
        let result = gate(true, |period, _| (200, all[period], None));
        (result.regressions.len(), result.undecided.is_some())
    };
    assert_eq!(judge([2.0, 20.0, 2.0]), (1, false));
    assert_eq!(judge([1.0, 4.0, 1.0]), (0, false));
    assert_eq!(judge([100.0, 115.0, 100.0]), (0, false));
    assert_eq!(judge([100.0, 170.0, 200.0]), (0, true));
    let tail = gate(true, |period, number| (200, if period == 1 && number % 5 == 0 { 200.0 } else { 2.0 }, None));
    assert!(matches!(tail.regressions[..], [Change::Latency { quantile, .. }] if quantile > 0.9));
}

#[test]
fn missing_field_and_other_type_are_regressions() {
    let missing = |path: &str| vec![Change::Missing { path: path.into() }];
    let retyped = |path: &str, old, new| vec![Change::Type { path: path.into(), old, new }];
    for (old, new, expected) in [
        (json!([{"id": 1, "price": 2}]), json!([{"id": 1, "cents": 2}]), missing("[].price")),
        (json!({"a": {"b": {"c": 1}}, "d": 1}), json!({"d": 1}), missing("a")),
        (json!({"users": {"17": {"age": 1}}}), json!({"users": {"52": {}}}), missing("users.*.age")),
        (json!({"id": 1}), json!({"id": "1"}), retyped("id", Kind::Number, Kind::String)),
        (json!({"tags": ["a"]}), json!({"tags": [{}]}), retyped("tags[]", Kind::String, Kind::Object)),
        (json!([1]), json!({"items": [1]}), retyped("", Kind::List, Kind::Object)),
        (json!({"id": 1}), json!("a page for the login"), retyped("", Kind::Object, Kind::Other)),
    ] {
        assert_eq!(bodies(&old, &new), expected, "{old} to {new}");
    }
}

#[test]
fn other_values_and_new_fields_are_no_regressions() {
    for (old, new) in [
        (json!({"price": 12}), json!({"price": 12.5, "color": "red"})),
        (json!({"owner": {"id": 1}}), json!({"owner": null})),
        (json!({"owner": null}), json!({"owner": 7})),
        (json!({"items": [{"id": 1}]}), json!({"items": []})),
        (json!([{"id": 1, "note": ""}, {"id": 2}]), json!([{"id": 1}])),
        (json!({"1.42": {}, "2027-01-03": 1, "a@example.com": 1}), json!({})),
        (json!(1.42), json!("1.43.1")),
    ] {
        assert_eq!(bodies(&old, &new), [], "{old} to {new}");
    }
}

#[test]
fn shape_has_neither_values_nor_keys_with_data() {
    let mut found = shape(r#"{"name": "Ada", "ada@example.com": 1, "4711": "x", "a3f9c21b7e": {}, "hunter": true}"#);
    found.remove_fields(&|name| name == "hunter");
    assert_eq!(found.fields.keys().collect::<Vec<_>>(), ["*", "name"]);
    assert!(!serde_json::to_string(&found).unwrap().contains("Ada"));
}

#[test]
fn names_with_dots_are_fields_unlike_hosts_and_addresses() {
    for name in ["@odata.count", "user.name", "user.id", "items@odata.nextLink", "dc:title", "http.status_code"] {
        assert_eq!(bodies(&json!({"a": 1, name: 1}), &json!({"a": 1})), [Change::Missing { path: name.into() }]);
    }
    for data in ["shop.example.com", "10.0.0.1", "v1.2", "ada.l@example.fr", "db.shop.svc.cluster.local", "db:5432"] {
        assert_eq!(shape(&json!({data: 1}).to_string()).fields.keys().collect::<Vec<_>>(), ["*"], "{data}");
    }
}

#[test]
fn limits_never_make_field_look_missing() {
    let name = |number: u32| number.to_string().bytes().map(|digit| char::from(digit + 49)).collect::<String>();
    let wide = |count: u32| Value::Object((0..count).map(|number| (name(number), json!(1))).collect());
    let deep = format!("{}1{}", r#"{"a":"#.repeat(100_000), "}".repeat(100_000));
    assert!(shape(&deep).is_valid() && shape(&wide(50_000).to_string()).is_valid());
    assert_eq!(bodies(&json!({"a": wide(150), "z": 1}), &json!({"a": wide(5_000), "z": 1})), []);
    assert_eq!(
        bodies(&json!({"a": wide(500), "z": 1}), &json!({"a": wide(500)})),
        [Change::Missing { path: "z".into() }]
    );
    let cut = shape(r#"{"items": [{"id": 1}, {"i"#);
    assert_eq!((cut.whole, cut.fields["items"].fields["[]"].fields["id"].each), (0, 1));
}
