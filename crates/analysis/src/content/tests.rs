//! Services that mix up or lose data, and healthy ones that only look like them.
#![allow(clippy::unwrap_used)]

use proptest::{prelude::*, test_runner::RngSeed};
use serde_json::json;

use super::{facts::MAX_FACTS, *};

const LEARNING_SECONDS: i64 = 45;

/// Requests each URL once per second. `respond` gets its number and the second.
fn run(urls: i64, seconds: i64, mut respond: impl FnMut(i64, i64) -> String) -> (Learned, Content) {
    let (mut checker, mut content, mut learned) = (Checker::new(64), Content::default(), Learned::default());
    for second in 0..seconds {
        if second == LEARNING_SECONDS {
            learned = checker.finish_learning();
        }
        for number in 1..=urls {
            let (url, body, now) = (format!("/items/{number}"), respond(number, second), 1_000 * second + number);
            match checker.select(&url, false, now) {
                Some(id) if checker.is_learning() => checker.learn(id, body.as_bytes(), now),
                Some(id) => content.add("items", &url, checker.check(id, body.as_bytes(), now)),
                None => {}
            }
        }
    }
    assert!(content.is_valid());
    (learned, content)
}

fn item(number: i64) -> serde_json::Value {
    json!({"sku": format!("secret-{number}"), "name": format!("Name {number}"), "currency": "EUR"})
}

fn page(asked: i64, shown: i64, second: i64) -> String {
    json!({"self": asked, "item": item(shown), "requestId": 100 * second + asked, "pod": second % 2}).to_string()
}

#[test]
fn one_response_with_other_item_is_named_without_its_values() {
    let (learned, content) =
        run(4, 100, |url, second| page(url, if (url, second) == (2, 70) { 3 } else { url }, second));
    let fields = vec!["item.name".into(), "item.sku".into()];
    let mut found = content.mix_ups.clone().unwrap();
    found.fields.sort();
    assert_eq!(found, MixUps { count: 1, at: 70_002, url: "/items/2".into(), other_url: "/items/3".into(), fields });
    assert_eq!((learned, content.compared), (Learned { urls: 4, distinct_urls: 4 }, 4 * 55));
    assert!(!json!(content).to_string().contains("secret"));
}

#[test]
fn mix_up_shows_in_html_and_while_learning() {
    let html = |user: i64, second: i64| {
        format!("<html><h1>Hello, user {user}</h1><p>Mail: {user}@x</p><i>{second}</i></html>")
    };
    let (_, content) = run(3, 100, |url, second| html(if url == 1 && second % 20 == 10 { 2 } else { url }, second));
    assert_eq!(content.mix_ups.map(|it| (it.count, it.fields)), Some((3, Vec::new())));
}

#[test]
fn key_with_data_stays_in_worker() {
    let body = |user: i64| json!({"users": {format!("user{user}@example.com"): {"age": user}}}).to_string();
    let (_, content) = run(2, 60, |url, second| body(if second == 50 { 2 } else { url }));
    assert_eq!(content.mix_ups.unwrap().fields, ["users.*.age"]);
}

#[test]
fn fact_that_expires_does_not_hide_later_mix_up() {
    let (_, content) = run(3, 200, |url, second| {
        let shown = if (url, second) == (1, 170) { 2 } else { url };
        json!({"item": item(shown), "loadedAt": 10 * (second / 60) + url}).to_string()
    });
    assert_eq!(content.mix_ups.unwrap().count, 1);
}

#[test]
fn legitimate_changes_are_no_mix_up() {
    type Service = fn(i64, i64) -> serde_json::Value;
    let services: [(&str, Service); 6] = [
        ("rename", |url, second| json!({"id": url, "name": if url == 2 && second / 50 == 1 { 0 } else { url }})),
        ("swap", |url, second| item(if url <= 2 && second / 50 % 2 == 1 { 3 - url } else { url })),
        ("pages", |url, second| json!([0, 1].map(|place| item(2 * (second / 50) - 2 * url - place)))),
        ("slow pages", |url, second| json!(Vec::from_iter((0..9).map(|place| item(second / 35 - 9 * url - place))))),
        ("fallback", |url, second| item(if second / 10 == 7 { 99 } else { url })),
        (
            "merged",
            |url, second| json!({"ids": [url, if second > 50 { 1 } else { url }], "n": url * (1 + second / 50 * second % 2)}),
        ),
    ];
    for (name, service) in services {
        assert_eq!(run(4, 600, |url, second| service(url, second).to_string()).1.mix_ups, None, "{name}");
    }
}

#[test]
fn single_url_cannot_show_mix_up() {
    assert_eq!(run(1, 50, |url, second| page(url, url, second)).0, Learned { urls: 1, distinct_urls: 0 });
    assert_eq!(run(2, 50, |url, second| format!("{url} {second}")).0, Learned::default());
}

#[test]
fn only_vanished_data_is_empty() {
    let list = |items: Vec<serde_json::Value>| json!({"total": items.len(), "items": items, "page": 1}).to_string();
    let rows = |count: i64| (0..count).map(|row| format!("{row},name")).collect::<Vec<_>>().join("\n");
    let full = list(vec![item(1), item(2)]);
    let cases = [
        (full.clone(), list(Vec::new()), true),
        (full.clone(), String::new(), true),
        (full.clone(), full[..20].to_owned(), true),
        (rows(100), rows(10), true),
        (item(1).to_string(), json!({"sku": null, "name": "", "currency": "EUR"}).to_string(), true),
        (full.clone(), list(vec![item(8), item(9)]), false),
        (
            json!({"item": item(1), "reviews": [5]}).to_string(),
            json!({"item": item(1), "reviews": []}).to_string(),
            false,
        ),
        (json!({"day": 8, "database": "up"}).to_string(), json!({"day": 8, "database": "down"}).to_string(), false),
    ];
    for (normal, later, is_empty) in cases {
        let (_, content) = run(1, 90, |_, second| if (60..70).contains(&second) { &later } else { &normal }.clone());
        let expected = is_empty.then(|| Empty { count: 10, url: "/items/1".into(), since: 60_001 });
        assert_eq!(
            (content.empty.get("items"), content.returned.len()),
            (expected.as_ref(), is_empty.into()),
            "{later}"
        );
    }
}

#[test]
fn data_has_not_returned_while_one_pod_lacks_it() {
    let (_, content) =
        run(1, 200, |_, second| if second >= 60 && second % 4 == 0 { "[]".into() } else { item(1).to_string() });
    assert_eq!((content.empty["items"].since, content.returned.len()), (60_001, 0));
}

#[test]
fn only_recurring_urls_are_learned_beyond_limit() {
    let mut checker = Checker::new(1);
    let selected =
        [("/1", false), ("/2", false), ("/3", true)].map(|(url, recurs)| checker.select(url, recurs, 0).is_some());
    assert_eq!(selected, [true, false, true]);
}

fn pieces() -> impl Strategy<Value = Vec<u8>> {
    let tokens = ["{", "}", "[", "]", ",", ":", "\"a\"", "\"", "1", "1e999", "null", "<", "\n", "\\u", "\u{feff}", "ä"];
    let repeated = (prop::sample::select(tokens.to_vec()), prop_oneof![9 => 1..2_usize, 1 => 100..3_000_usize]);
    let text = prop::collection::vec(repeated, 0..40)
        .prop_map(|all| all.iter().flat_map(|(it, n)| it.repeat(*n).into_bytes()).collect());
    prop_oneof![text, prop::collection::vec(any::<u8>(), 0..200)]
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_body_has_limited_facts(body in pieces()) {
        prop_assert!(facts::read(&body).len() <= MAX_FACTS);
        prop_assert!(facts::name_fields(&body, |_| true).len() <= MAX_FACTS);
    }

    #[test]
    fn random_values_next_to_right_item_are_no_finding(seed: u64, urls in 2..5_i64, values in 2..6_u8) {
        let mut random = fastrand::Rng::with_seed(seed);
        let (_, content) = run(urls, 80, |url, _| json!({"id": url, "variant": random.u8(..values)}).to_string());
        prop_assert!(content.mix_ups.is_none() && content.empty.is_empty());
    }
}
