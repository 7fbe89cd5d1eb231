//! Content of the responses, as a worker and the pod of a burst check it.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use super::*;
use soak_analysis::content::{Content, MixUps};
use soak_load_config::{Behavior, Dose, Variable};

fn id(head: &str) -> usize {
    head.split(['/', ' ']).nth(3).unwrap().parse().unwrap()
}

fn item(id: usize) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    write!(encoder, r#"{{"owner": "secret-{id}"}}"#).unwrap();
    let body = encoder.finish().unwrap();
    [format!("HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\nContent-Length: {}\r\n\r\n", body.len()).as_bytes(), &body]
        .concat()
}

/// Lets a load request one of a million items.
fn with_checks(mut load: BuiltIn) -> BuiltIn {
    load.requests[0].url += "items/$(id)";
    load.variables.insert("id".into(), Variable::Random(1, 1_000_000));
    BuiltIn { learning_time: Some(Duration::from_secs(2)), ..load }
}

fn check(load: BuiltIn) -> Vec<Content> {
    let all = Rc::new(RefCell::new(Vec::new()));
    let seen = all.clone();
    crate::run(&Config::new(Generator::BuiltIn(Box::new(load)), Some(Duration::from_secs(6))), move |tick| {
        assert!(tick.is_valid() && !serde_json::to_string(tick).unwrap().contains("secret"));
        seen.borrow_mut().extend(tick.content.as_deref().cloned());
    });
    all.take()
}

#[test]
fn late_replies_are_found_among_urls_that_would_never_repeat() {
    static PREVIOUS: AtomicUsize = AtomicUsize::new(0);
    let (load, _) = http1(150, |Received { number, head, .. }| {
        let previous = PREVIOUS.swap(id(head), SeqCst);
        Some(item(if *number > 450 && number % 4 == 0 { previous } else { id(head) }))
    });
    let found = MixUps::sum(check(with_checks(load)).iter().flat_map(|it| &it.mix_ups)).unwrap();
    assert!(found.url.starts_with("/items/") && found.url != found.other_url && found.fields == ["owner"], "{found:?}");
}

#[test]
fn right_responses_are_compared_and_others_only_counted() {
    let (load, _) = http1(150, |request| Some(item(id(&request.head))));
    let all = check(with_checks(load));
    let [compared, responses] =
        [|it: &Content| it.compared, |it: &Content| it.responses].map(|count| all.iter().map(count).sum::<u64>());
    assert!(0 < compared && compared < responses, "{all:?}");
    assert!(all.iter().all(|it| it.mix_ups.is_none() && it.empty.is_empty()), "{all:?}");
}

#[test]
fn burst_finds_variable_that_requests_share() {
    /// The first 40 requests and the last 8 come one at a time. Those of the burst all wait for each other.
    fn handle(request: &Received, shared: &AtomicUsize, burst: &std::sync::Barrier) -> usize {
        shared.store(id(&request.head), SeqCst);
        if (41..=70).contains(&request.number) {
            burst.wait();
        }
        shared.load(SeqCst)
    }
    let send = |respond| {
        let load = with_checks(http1(0, respond).0);
        let address = load.requests[0].url.split('/').nth(2).unwrap().parse().unwrap();
        crate::send_dose(&Dose { behavior: Behavior::Burst, count: 30, rate: 1, address, load }).unwrap()
    };
    let broken = send(|request| {
        static STATE: (AtomicUsize, std::sync::Barrier) = (AtomicUsize::new(0), std::sync::Barrier::new(30));
        Some(item(handle(request, &STATE.0, &STATE.1)))
    });
    assert!(broken.arrived == 30 && broken.mix_ups.is_some(), "{broken:?}");
    assert_eq!(send(|request| Some(item(id(&request.head)))).mix_ups, None);
}
