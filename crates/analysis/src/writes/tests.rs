//! IDs and lists in the forms that APIs have.
#![allow(clippy::unwrap_used)]

use proptest::{prelude::*, test_runner::RngSeed};
use serde_json::{Value, json};

use super::*;

#[test]
fn token_is_found_in_any_case_but_only_by_its_worker() {
    let (own, other) = (Tokens::new(1), Tokens::new(2));
    let text = format!("{}-{} ä{} {}x soak000001ä", own.get(7).to_uppercase(), other.get(8), own.get(300), own.get(7));
    assert_eq!((own.find(&text), own.get(7).len()), (vec![7, 300], Tokens::LENGTH));
}

#[test]
fn ids_of_item_come_before_those_of_its_owner() {
    let body = json!({"data": {"owner": {"id": 1}, "orderId": "o-1", "id": 7, "price": 3}, "key": ".."});
    let read = |source: IdSource| source.read("token", Some("https://shop/items/9/?x=1"), &body);
    assert_eq!(
        IdSource::find_all(&body).into_iter().filter_map(read).collect::<Vec<_>>(),
        ["9", "7", "o-1", "1", "token"]
    );
    assert_eq!(IdSource::find_all(&json!(5))[1].read("token", None, &json!(5)).unwrap(), "5");
}

/// Returns the tokens that a scan finds in a list of 25 items, and its number of requests.
fn scan(
    respond: impl Fn(&dyn Fn(&str) -> Option<usize>, &dyn Fn(usize) -> Value) -> (Value, Option<String>),
) -> (Vec<u32>, usize) {
    let tokens = Tokens::new(1);
    let items = |first: usize| {
        Value::from_iter((0..25).skip(first).take(10).map(|id| json!({"id": id, "title": tokens.get(id)})))
    };
    let (mut pager, mut found, mut requests) = (Pager::new("/items?sort=new"), Vec::new(), 0);
    while let Some(page) = pager.next_page() {
        assert!(page.starts_with("/items?"), "{page}");
        let parameter = |name: &str| {
            page.split(['?', '&']).find_map(|part| part.strip_prefix(name)?.strip_prefix('=')?.parse().ok())
        };
        let (body, link) = respond(&parameter, &items);
        found.extend(
            pager
                .add(&body, link.as_deref(), &tokens, &IdSource::Location, str::to_owned)
                .into_iter()
                .map(|it| it.write),
        );
        requests += 1;
    }
    (found, requests)
}

#[test]
fn each_style_of_pages_is_followed_to_its_end() {
    let next = |first: usize| (first < 20).then(|| (first + 10).to_string());
    let scans = [
        scan(|get, items| (items(10 * (get("page").unwrap_or(1) - 1)), None)),
        scan(|get, items| (json!({"content": items(10 * get("page").unwrap_or(0)), "sort": []}), None)),
        scan(|get, items| (json!({"data": {"items": items(get("offset").unwrap_or(0))}}), None)),
        scan(|get, items| (json!({"data": items(get("skip").unwrap_or(0)), "count": 25}), None)),
        scan(|get, items| {
            let first = get("cursor").unwrap_or(0);
            (json!({"results": items(first), "next_cursor": next(first)}), None)
        }),
        scan(|get, items| {
            let first = get("pageToken").unwrap_or(0);
            (json!({"items": items(first), "nextPageToken": next(first)}), None)
        }),
        scan(|get, items| {
            let first = get("from").unwrap_or(0);
            (
                json!({"items": items(first), "links": {"next": next(first).map(|it| format!("http://other/logout?from={it}"))}}),
                None,
            )
        }),
        scan(|get, items| {
            let first = get("from").unwrap_or(0);
            (items(first), next(first).map(|it| format!(r#"</a?from=0>; rel="first", </a?from={it}>; rel="next""#)))
        }),
    ];
    for (index, (found, requests)) in scans.into_iter().enumerate() {
        assert!(found == Vec::from_iter(0..25) && requests <= 7, "style {index}: {found:?} in {requests}");
    }
}

#[test]
fn list_without_pages_has_each_item_once() {
    assert_eq!(scan(|_, items| (items(0), None)), (Vec::from_iter(0..10), 5));
}

fn values() -> impl Strategy<Value = Value> {
    let text = || {
        prop::sample::select(vec![
            "id",
            "next",
            "nextä",
            "next_",
            "",
            "?",
            "a?b=ä",
            "soak000001",
            "soak00000100000ä",
            "..",
        ])
    };
    let leaf = prop_oneof![text().prop_map(Value::from), any::<i8>().prop_map(Value::from), Just(Value::Null)];
    leaf.prop_recursive(4, 64, 6, move |inner| {
        let fields = prop::collection::vec((text(), inner.clone()), 0..6).prop_map(Value::from_iter);
        prop_oneof![prop::collection::vec(inner, 0..6).prop_map(Value::from), fields]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_responses_keep_requests_on_their_paths(pages in prop::collection::vec((values(), "[<>?; ,a]{0,9}(rel=next)?"), 1..9)) {
        let (mut pager, mut requests) = (Pager::new("/items"), 0);
        for (body, link) in pages.iter().cycle() {
            let Some(page) = pager.next_page() else { break };
            prop_assert!(page.split('?').next() == Some("/items") && requests < 50);
            for source in IdSource::find_all(body) {
                prop_assert!(source.read("token", Some(link), body).is_none_or(|id| !["", ".", ".."].contains(&&*id)));
            }
            pager.add(body, Some(link), &Tokens::new(1), &IdSource::Token, str::to_owned);
            requests += 1;
        }
    }
}
