//! Statuses and shapes that a worker reports for the comparison of a release.

use super::*;
use soak_analysis::release::{Responses, Shape};

/// Returns the responses of the first tick that has any.
fn observe(http: BuiltIn, compares_responses: bool) -> Option<Responses> {
    let config = Config::new(Generator::BuiltIn(Box::new(http)), Some(Duration::from_secs(1)));
    let found = Rc::new(RefCell::new(Vec::new()));
    let all = found.clone();
    crate::run(&Config { compares_responses, ..config }, move |tick| {
        assert!(tick.is_valid());
        all.borrow_mut().extend(tick.responses.values().cloned());
    });
    found.take().into_iter().min_by_key(|responses| responses.shape.is_empty())
}

fn response(headers: &str, body: &[u8]) -> Vec<u8> {
    [format!("HTTP/1.1 201 Created\r\n{headers}Content-Length: {}\r\n\r\n", body.len()).as_bytes(), body].concat()
}

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(body).unwrap();
    response("Content-Encoding: gzip\r\n", &encoder.finish().unwrap())
}

fn long_list() -> Vec<u8> {
    format!(r#"[{{"id": 1}}, {{"id": 2}}{}]"#, " ".repeat(2 << 20)).into_bytes()
}

#[test]
fn bodies_of_any_size_and_form_have_bounded_shapes() {
    type Respond = fn(&Received) -> Option<Vec<u8>>;
    let list = Shape::read(&serde_json::json!([{"id": 1}])).0;
    let cases: [(Respond, &Shape); 6] = [
        (|_| Some(response("", "\u{feff}[{\"id\": 7}]".as_bytes())), &list),
        (|_| Some(gzip(br#"[{"id": 7.5}]"#)), &list),
        (|_| Some(response("", &long_list())), &list),
        (|_| Some(gzip(&long_list())), &list),
        (|_| Some(response("", br#"[{"id": 7}"#)), &Shape::other()),
        (|_| Some(response("", b"<html>")), &Shape::other()),
    ];
    thread::scope(|scope| {
        for (index, (respond, expected)) in cases.into_iter().enumerate() {
            scope.spawn(move || {
                let Responses { statuses, shape } = observe(http1(2, respond).0, true).unwrap();
                assert_eq!(&shape, expected, "case {index}");
                assert!(statuses.keys().all(|status| status == "HTTP201"));
            });
        }
    });
}

#[test]
fn other_loads_report_no_responses() {
    assert_eq!(observe(http1(2, |_| Some(response("", b"{}"))).0, false), None);
}
