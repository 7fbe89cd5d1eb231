//! Writes against a store that can lose, repeat or hide them.

use std::io::Read;

use super::*;
use soak_analysis::writes::{Fate, Untested, WriteTick};
use soak_load_config::{Request, Write as Kind, Writes};

/// Items by their IDs. The first one belongs to someone else.
type Items = Arc<Mutex<BTreeMap<usize, String>>>;

/// Stores the body of a write with a number, and returns the status and the body of the response.
type Create = fn(&mut BTreeMap<usize, String>, usize, String) -> (u16, String);

fn store(items: &mut BTreeMap<usize, String>, number: usize, body: String) -> (u16, String) {
    items.insert(10 * number, body);
    (201, format!(r#"{{"owner": {{"id": 1}}, "data": {{"id": {}}}}}"#, 10 * number))
}

fn serve(mut stream: &TcpStream, items: &Items, writes: &Mutex<usize>, create: Create) -> Option<()> {
    let mut reader = BufReader::new(stream);
    loop {
        let head: Vec<String> =
            reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let mut body =
            vec![0; head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok()).unwrap_or(0)];
        reader.read_exact(&mut body).ok()?;
        let (method, path) = head.first()?.trim_end_matches(" HTTP/1.1").split_once(' ')?;
        let (id, items) = (path.strip_prefix("/items/").and_then(|id| id.parse().ok()), &mut *items.lock().unwrap());
        let found = |item: Option<String>| item.map_or((404, String::new()), |item| (200, item));
        let (status, text) = match (method, id) {
            ("POST", _) => {
                let number = &mut *writes.lock().unwrap();
                *number += 1;
                create(items, *number, String::from_utf8(body).unwrap())
            }
            ("GET", Some(id)) => found(items.get(&id).cloned()),
            ("DELETE", Some(id)) => found(items.remove(&id)),
            _ if path.starts_with("/items/") => found(None),
            _ => (
                200,
                serde_json::Value::from_iter(
                    items.iter().map(|(id, item)| serde_json::json!({"id": id, "item": item})),
                )
                .to_string(),
            ),
        };
        write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{text}", text.len()).ok()?;
    }
}

/// Sends twelve writes. Returns the sum of their ticks, and the IDs of the items that remain.
fn write(create: Create) -> (WriteTick, Vec<usize>) {
    write_until(None, create)
}

fn write_until(until: Option<&str>, create: Create) -> (WriteTick, Vec<usize>) {
    let (listener, items) = (TcpListener::bind("127.0.0.1:0").unwrap(), Items::default());
    items.lock().unwrap().insert(1, "someone else's".into());
    let (url, shared, writes) =
        (format!("http://{}/items", listener.local_addr().unwrap()), items.clone(), Arc::default());
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (items, writes) = (shared.clone(), Arc::clone(&writes));
            thread::spawn(move || serve(&stream, &items, &writes, create));
        }
    });
    let request = Request {
        name: "new".into(),
        method: "POST".into(),
        url: url.clone(),
        body: r#"{"name": "{token}"}"#.into(),
        ..Request::default()
    };
    let kind = Kind {
        request,
        read_path: "/items/{id}".into(),
        list_path: Some("/items".into()),
        until: until.map(Into::into),
        deletes: true,
    };
    let writes = Writes {
        requests: vec![kind],
        interval: Duration::from_millis(20),
        limit: 12,
        audit_age: Duration::from_secs(2),
    };
    let load = BuiltIn { writes: Some(writes), ..BuiltIn::get(url, 1) };
    let sum = Rc::new(RefCell::new(WriteTick::default()));
    let seen = sum.clone();
    crate::run(&Config::new(Generator::BuiltIn(Box::new(load)), Some(Duration::from_secs(6))), move |tick| {
        assert!(tick.is_valid());
        let (Some(new), sum) = (tick.writes.get("new"), &mut *seen.borrow_mut()) else { return };
        (sum.acknowledged, sum.removed) = (sum.acknowledged + new.acknowledged, sum.removed + new.removed);
        sum.untested = sum.untested.or(new.untested);
        sum.audits.extend(&new.audits);
    });
    (sum.take(), items.lock().unwrap().keys().copied().collect())
}

fn count(sum: &WriteTick, fate: Fate) -> usize {
    sum.audits.iter().filter(|audit| audit.fate == fate).count()
}

#[test]
fn stored_writes_are_kept_and_only_they_are_deleted() {
    let (sum, rest) = write(store);
    assert_eq!((sum.acknowledged, sum.removed, rest), (12, 12, vec![1]));
    assert_eq!((count(&sum, Fate::Kept), count(&sum, Fate::Listed(1)), sum.audits.len()), (12, 12, 24));
}

#[test]
fn id_of_foreign_item_is_lost_write_and_never_deleted() {
    let (sum, rest) =
        write(
            |items, number, body| {
                if number == 6 { (201, r#"{"data": {"id": 1}}"#.into()) } else { store(items, number, body) }
            },
        );
    assert_eq!((count(&sum, Fate::Lost), count(&sum, Fate::Kept), rest), (1, 11, vec![1]));
}

#[test]
fn duplicates_and_failed_writes_are_deleted_too() {
    let (sum, rest) = write(|items, number, body| {
        items.extend((number == 6).then(|| (61, body.clone())));
        let (status, text) = store(items, number, body);
        (if number == 7 { 503 } else { status }, text)
    });
    assert_eq!((sum.acknowledged, count(&sum, Fate::Listed(2)), count(&sum, Fate::Lost), rest), (11, 1, 0, vec![1]));
}

#[test]
fn write_that_is_gone_later_has_vanished() {
    let (sum, _) = write(|items, number, body| {
        items.retain(|id, _| number != 12 || *id != 10);
        store(items, number, body)
    });
    assert_eq!(count(&sum, Fate::Vanished) + count(&sum, Fate::Lost), 1);
}

#[test]
fn job_that_later_ones_overtake_is_lost() {
    let (sum, rest) = write_until(Some(r#""status":"done""#), |items, number, _| {
        let status = if [6, 12].contains(&number) { "queued" } else { "done" };
        store(items, number, format!(r#"{{"status": "{status}"}}"#))
    });
    assert_eq!((count(&sum, Fate::Lost), count(&sum, Fate::Kept), count(&sum, Fate::Delayed)), (1, 10, 0));
    assert_eq!(rest.len(), 13, "an item without a token can be someone else's");
}

#[test]
fn jobs_that_never_finish_are_untested() {
    assert_eq!(write_until(Some("done"), store).0.untested, Some(Untested::Unreadable));
}

#[test]
fn page_of_parent_is_no_item() {
    let (sum, rest) = write(|items, _, body| {
        items.entry(1).or_default().push_str(&body);
        (201, r#"{"id": 1}"#.into())
    });
    assert_eq!((sum.untested, sum.acknowledged, rest), (Some(Untested::Unreadable), 3, vec![1]));
}

#[test]
fn rejected_write_is_given_up() {
    assert_eq!(write(|_, _, _| (422, String::new())).0.untested, Some(Untested::Rejected(422)));
}
