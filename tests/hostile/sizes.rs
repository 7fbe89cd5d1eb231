//! Documents that are small when they are sent or stored, and large when they are parsed, expanded or collected.

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use chrono::Utc;
use futures::TryStreamExt;
use kube::{
    Api, Client, Config,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams, WatchEvent, WatchParams},
};
use serde_json::{Value, json};

use super::memory::bounded;
use soak_actions::steps::ContainerLog;
use soak_api::{
    FailureInjection, SoakRun, SoakRunSpec, SoakTemplate, limits, names,
    records::{CycleRecord, Environment, RunRef},
};
use soak_expr::{Condition, Expression, Scope, render_json};
use soak_net::{
    cluster::{client, pages::Pages},
    networks::Networks,
    request::{self, Request},
};
use soak_operator::controller::{Cached, CachedRun};
use soak_plan::{Observations, Plan, Validation};
use soak_store::{RecordPart, StoreSettings, StoredRecord, TenantClient};

const MEBIBYTE: usize = 1 << 20;
/// Maximum length of a list of [`small_objects`] that the operator parses.
const FITTING: usize = limits::MAX_TREE / 760 * 7;

/// Returns a JSON list of small objects that takes a hundred times its length when it is parsed.
fn small_objects(bytes: usize) -> String {
    format!("[{}0]", r#"{"":0},"#.repeat(bytes / 7))
}

/// Runs asynchronous work on this thread, whose memory is measured.
fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

/// Starts a server that responds to each request by its target.
fn serve(respond: impl Fn(&str, &mut TcpStream) -> std::io::Result<()> + Send + Sync + 'static) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = stream.unwrap();
            let mut lines = BufReader::new(stream.try_clone().unwrap()).lines();
            let Some(Ok(first)) = lines.next() else { continue };
            while lines.next().is_some_and(|line| line.is_ok_and(|line| !line.is_empty())) {}
            let target = first.split(' ').nth(1).unwrap_or_default().to_owned();
            // A client that has read enough closes the connection.
            let _ = respond(&target, &mut stream);
        }
    });
    address
}

/// Sends the headers of a response without a length.
fn send_headers(stream: &mut TcpStream) -> std::io::Result<()> {
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n\r\n")
}

#[test]
fn stored_manifest_of_small_objects_is_rejected() {
    let spec =
        |manifest: &str| format!(r#"{{"serviceAccountName":"soak","resource":{{"manifest":{{"a":{manifest}}}}}}}"#);
    let object = |spec: &str| {
        format!(
            r#"{{"apiVersion":"soak.dev/v1alpha1","metadata":{{"name":"a","uid":"u"}},"spec":{spec},"status":{{"phase":"Injected"}}}}"#
        )
    };
    let large = object(&spec(&small_objects(1_200_000)));
    bounded("injection with a manifest of small objects", || {
        let cached: Cached<FailureInjection> = serde_json::from_str(&large).unwrap();
        assert!(cached.parse().unwrap_err().to_string().contains("spec"), "the manifest is too large");
        let rest = cached.parse_short_fields().unwrap();
        assert_eq!(rest.spec.service_account_name, "soak", "a fault is reverted as the service account");
        assert!(cached.without_spec().status.is_some(), "the journal remains readable");
    });
    let small: Cached<FailureInjection> = serde_json::from_str(&object(&spec("1"))).unwrap();
    assert!(small.parse().unwrap().spec.body.resource.is_some());

    let template = object(&format!(r#"{{"runSpec":{{"a":{}}}}}"#, small_objects(1_200_000)));
    bounded("template of small objects", || {
        let cached: Cached<SoakTemplate> = serde_json::from_str(&template).unwrap();
        assert!(cached.parse().is_err());
    });
    let run = object(&format!(r#"{{"serviceAccountName":"a","phases":{}}}"#, small_objects(1_200_000)));
    bounded("run of small objects", || {
        let cached: CachedRun = serde_json::from_str(&run).unwrap();
        assert!(cached.parse().is_err() && cached.spec_fields().is_empty());
    });
}

#[test]
fn expression_allocates_little() {
    let text = "a,".repeat(MEBIBYTE / 2);
    let items: Value = serde_json::from_str(&small_objects(FITTING)).unwrap();
    let scope = Scope::new().with("text", json!(text)).with("items", items).with("numbers", json!(vec![1e308; 10_000]));
    // The first evaluation also allocates tables of the interpreter.
    assert_eq!(Condition::parse("size(text) > 1", &scope.variable_names()).unwrap().evaluate(&scope), Ok(true));
    let sum = vec!["text"; 30].join(" + ");
    let sums = vec![format!("({sum}).size()"); 15].join(" + ");
    let list = vec!["text"; 500].join(", ");
    for source in [
        format!("({sum}).size() > 1"),
        format!("{sums} > 1"),
        format!("numbers.map(n, '{}').size() > 1", "a".repeat(4_000)),
        format!("numbers.map(n, b'{}').size() > 1", "a".repeat(4_000)),
        format!("[{list}].size() > 1"),
        format!("{{1: [{list}]}}.size() > 1"),
        "text.split('').size() > 1".into(),
        "text.split(',').size() > 1".into(),
        "text.findAll('a').size() > 1".into(),
        "lists.range(1000000).size() > 1".into(),
        "text.reverse().upperAscii().lowerAscii().trim().size() > 1".into(),
        "strings.quote(strings.quote(strings.quote(text))).size() > 1".into(),
        "base64.encode(bytes(text)).size() > 1".into(),
        "'%s %s %s %s'.format([text, text, text, text]).size() > 1".into(),
        "'%s'.format([numbers]).size() > 1".into(),
        "text.indexOf('b') > 1 || text.lastIndexOf('b') > 1".into(),
        "text.charAt(5) == 'b' || text.substring(1) == 'b'".into(),
        "(items + items + items + items).size() > 1".into(),
        "items.map(i, items).size() > 1".into(),
        "items.map(i, [i, i, i, i, i, i, i, i]).size() > 1".into(),
        "items.sortBy(i, string(i)).size() > 1".into(),
        "[items, items, items].flatten().reverse().size() > 1".into(),
        "ready({'a': items, 'b': items})".into(),
        "[1, 2, 3, 4, 5, 6, 7, 8].all(a, (text + string(a)).size() > 1)".into(),
    ] {
        let fresh = Scope::new()
            .with("text", scope.get("text").unwrap().clone())
            .with("items", scope.get("items").unwrap().clone())
            .with("numbers", scope.get("numbers").unwrap().clone());
        let attack = format!("expression {}", source.chars().take(60).collect::<String>());
        // The result does not matter, only the memory does.
        let _ =
            bounded(&attack, || Condition::parse(&source, &fresh.variable_names()).and_then(|it| it.evaluate(&fresh)));
    }
    let expression = Expression::parse("[items, items]", &scope.variable_names()).unwrap();
    bounded("value of an expression", || drop(expression.evaluate(&scope)));
    let manifest = json!(vec!["${items}"; 1_000]);
    let rendered = bounded("manifest with a thousand expressions", || render_json(&manifest, &scope));
    assert!(rendered.is_err());
}

/// A parsed expression can take 70 times the memory of its text, and stays in memory as long as the run is active.
#[test]
fn spec_with_many_long_expressions_is_rejected() {
    let condition = format!("[{}1].size() < 0", "1+1,".repeat(1_018));
    let spec = |count: usize| {
        let wait = json!({
            "objectRef": {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"},
            "successCondition": condition, "failureCondition": condition,
        });
        let steps: Vec<Value> = (0..count).map(|number| json!({"name": format!("s{number}"), "wait": wait})).collect();
        let spec = json!({"serviceAccountName": "soak", "cycles": 1, "phases": [{"name": "p", "steps": steps}]});
        serde_json::from_value::<SoakRunSpec>(spec).unwrap()
    };
    let (fitting, long) = (spec(7), spec(150));
    assert!(Plan::parse(&spec(1)).is_ok(), "the first expression also allocates tables of the parser");
    let taken = allocation_counter::measure(|| std::mem::forget(Plan::parse(&fitting).unwrap())).bytes_current;
    let counted = Plan::parse(&fitting).unwrap().memory;
    assert!(usize::try_from(taken).unwrap() <= counted, "the plan takes {taken} bytes, but counts as {counted}");
    bounded("spec of long expressions", || {
        let error = Plan::parse(&long).unwrap_err();
        assert!(error.problem.contains("all expressions"), "{error}");
    });
}

/// The engine evaluates assertions during a reconcile, and many runs are reconciled at the same time.
#[test]
fn messages_of_assertions_take_little_memory() {
    let message = "${params.long}".repeat(73);
    let conditions = vec![json!({"expression": "cycle.number == 0", "message": message}); 16];
    let run = json!({
        "metadata": {"name": "a", "namespace": "n", "uid": "u", "finalizers": [names::FINALIZER]},
        "spec": {
            "serviceAccountName": "soak", "cycles": 1, "parameters": [{"name": "long", "value": "a".repeat(14_000)}],
            "phases": [{"name": "p", "steps": [{"name": "s", "assert": {"conditions": conditions}}]}],
        },
    });
    let run: SoakRun = serde_json::from_value(run).unwrap();
    let plan = Plan::parse(&run.spec).unwrap();
    let observations = Observations { validation: Some(Validation::Accepted), ..Observations::default() };
    let decision =
        bounded("messages of assertions", || soak_engine::decide(Ok(&plan), &run, &observations, Utc::now()));
    let section = decision.status.current_section.unwrap();
    assert_eq!(section.failure.unwrap().reason, "AssertionFailed");
}

#[test]
fn http_response_of_small_objects_is_not_expanded() {
    let address = serve(|target, stream| {
        send_headers(stream)?;
        match target {
            "/objects" => stream.write_all(small_objects(MEBIBYTE - 2).as_bytes()),
            "/fitting" => stream.write_all(small_objects(FITTING).as_bytes()),
            "/binary" => stream.write_all(&vec![0xff; 2 * MEBIBYTE]),
            _ => stream.write_all(b"{\"a\": 1}"),
        }
    });
    let get = |path: &str| {
        let request = Request::new(&format!("http://{address}{path}"), None, [], None, None).unwrap();
        block_on(request::send(&request, &Networks::allow_all())).unwrap()
    };
    // The first request creates the client.
    assert_eq!(get("/")["json"]["a"], 1);
    for path in ["/objects", "/fitting", "/binary"] {
        bounded(&format!("HTTP response {path}"), || {
            let scope = Scope::new().with("response", get(path));
            let condition =
                Condition::parse("response.status == 200 && response.body != ''", &scope.variable_names()).unwrap();
            assert_eq!(condition.evaluate(&scope), Ok(true), "{path}");
        });
    }
    let response = get("/objects");
    assert!(
        response["json"].is_null() && response["error"].as_str().unwrap().contains("memory"),
        "the user sees the reason"
    );
}

/// Returns a client for a hostile server.
fn connect(address: SocketAddr) -> Client {
    client::connect(Config::new(format!("http://{address}").parse().unwrap())).unwrap()
}

fn widgets(client: Client) -> Api<DynamicObject> {
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("example.com", "v1", "Widget"));
    Api::namespaced_with(client, "team", &resource)
}

fn widget(name: &str, data: &str) -> String {
    format!(
        r#"{{"apiVersion":"example.com/v1","kind":"Widget","metadata":{{"name":"{name}","resourceVersion":"1"}},"data":{data}}}"#
    )
}

#[test]
fn api_response_is_limited() {
    let address = serve(|target, stream| {
        send_headers(stream)?;
        if target.ends_with("/long") {
            return (0..100).try_for_each(|_| stream.write_all(&vec![b' '; MEBIBYTE]));
        }
        stream.write_all(widget("a", &small_objects(3 * MEBIBYTE)).as_bytes())
    });
    for name in ["long", "objects"] {
        bounded(&format!("API response {name}"), || {
            block_on(async {
                let error = widgets(connect(address)).get(name).await.unwrap_err();
                assert!(limits::is_too_large(&error), "{name}: {error}");
            });
        });
    }
}

#[test]
fn watched_object_takes_little_memory() {
    let text = widget("a", &small_objects(FITTING));
    bounded("condition on an object", || {
        let object: DynamicObject = serde_json::from_str(&text).unwrap();
        let value = serde_json::to_value(&object).unwrap();
        drop(object);
        let scope = Scope::new().with("object", value);
        let condition = Condition::parse("object.data.size() > 1", &scope.variable_names()).unwrap();
        assert_eq!(condition.evaluate(&scope), Ok(true));
    });
}

#[test]
fn oversized_event_does_not_hide_others() {
    let address = serve(|target, stream| {
        assert!(target.contains("watch=true"), "{target}");
        send_headers(stream)?;
        let event = |object: &str| format!("{{\"type\":\"ADDED\",\"object\":{object}}}\n");
        stream.write_all(event(&widget("long", &format!("\"{}\"", "a".repeat(20 * MEBIBYTE)))).as_bytes())?;
        stream.write_all(event(&widget("objects", &small_objects(MEBIBYTE))).as_bytes())?;
        stream.write_all(event(&widget("good", "1")).as_bytes())
    });
    bounded("events of a watch", || {
        block_on(async {
            let widgets = widgets(connect(address));
            let events = widgets.watch(&WatchParams::default(), "0").await.unwrap();
            let events: Vec<_> = events.try_collect().await.unwrap();
            let [WatchEvent::Added(object)] = events.as_slice() else { panic!("{events:?}") };
            assert_eq!(object.metadata.name.as_deref(), Some("good"));
        });
    });
}

/// The single quote hides the objects of the next line from an estimate of the whole response.
#[test]
fn watch_with_unusual_status_is_not_expanded() {
    for status in [300, 600] {
        let address = serve(move |_, stream| {
            let object = widget("objects", &small_objects(3 * MEBIBYTE));
            write!(
                stream,
                "HTTP/1.1 {status} X\r\nConnection: close\r\n\r\n\"\n{{\"type\":\"ADDED\",\"object\":{object}}}\n"
            )
        });
        bounded(&format!("watch with status {status}"), || {
            block_on(async {
                let widgets = widgets(connect(address));
                let events = widgets.watch(&WatchParams::default(), "0").await.unwrap();
                assert!(events.try_collect::<Vec<_>>().await.unwrap_or_default().is_empty());
            });
        });
    }
}

/// Reads a list whose first objects have 1 MiB. Returns the number of requests.
fn read_list(large: usize, objects: usize) -> usize {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let address = serve(move |target, stream| {
        counter.fetch_add(1, Ordering::Relaxed);
        let parameter = |name: &str| {
            let pairs = target.split(['?', '&']).filter_map(|pair| pair.split_once('='));
            pairs.filter(|(key, _)| *key == name).find_map(|(_, value)| value.parse::<usize>().ok())
        };
        let (start, limit) = (parameter("continue").unwrap_or(0), parameter("limit").unwrap_or(objects));
        let end = objects.min(start + limit);
        let next = if end < objects { end.to_string() } else { String::new() };
        send_headers(stream)?;
        write!(stream, r#"{{"kind":"WidgetList","metadata":{{"continue":"{next}"}},"items":["#)?;
        for number in start..end {
            let comma = if number > start { "," } else { "" };
            let data = if number < large { format!("\"{}\"", "a".repeat(MEBIBYTE)) } else { "1".into() };
            write!(stream, "{comma}{}", widget(&format!("w{number}"), &data))?;
        }
        write!(stream, "]}}")
    });
    let count = bounded("list of large objects", || {
        block_on(async {
            let widgets = widgets(connect(address));
            let mut pages = Pages::new(&widgets, ListParams::default(), usize::MAX);
            let mut count = 0;
            while let Some(page) = pages.next().await.unwrap() {
                count += page.len();
            }
            count
        })
    });
    assert_eq!(count, objects);
    requests.load(Ordering::Relaxed)
}

/// A namespace can contain many objects of 1 MiB.
#[test]
fn list_of_large_objects_is_read_in_small_pages() {
    read_list(40, 40);
}

/// The operator lists the injections of all tenants before it injects a fault.
#[test]
fn few_large_objects_do_not_slow_down_rest_of_list() {
    let requests = read_list(5, 600);
    assert!(requests < 40, "{requests} requests");
}

#[test]
fn forged_record_is_not_expanded() {
    let record = StoredRecord {
        name: "a".into(),
        attempt: 1,
        part: RecordPart::Cycle(1),
        outcome: String::new(),
        digest: String::new(),
        is_intact: true,
        text: format!(r#"{{"spec":{0},"phases":{0},"monitors":{0}}}"#, small_objects(MEBIBYTE / 3)),
    };
    bounded("record of small objects", || assert!(record.cycle().is_err() && record.summary().is_err()));
}

#[test]
fn log_of_binary_data_is_limited() {
    let text = bounded("log", || {
        let mut log = ContainerLog::default();
        for _ in 0..1_000 {
            log.push(&vec![0xff; 65_536]);
        }
        log.text()
    });
    assert!(text.contains("bytes are omitted here"), "the end of a long log is kept");
}

/// Starts an S3 server on another thread. It has a large record for each of 20 cycles.
fn object_store_with_large_records(etag_bytes: usize) -> SocketAddr {
    let outputs: BTreeMap<String, u8> = (0..20_000).map(|number| (format!("{number}"), 1)).collect();
    let step = json!({"name": "a".repeat(MEBIBYTE / 4), "state": "Succeeded", "attempts": 1, "outputs": outputs});
    let record = json!({
        "schema": "soak.dev/cycle-record/v1", "run": store_run(), "section": "Cycle", "cycle": 1, "outcome": "Succeeded",
        "truncated": false, "startedAt": "2026-01-01T00:00:00Z", "environment": Environment::default(),
        "phases": [{"name": "p", "attempts": 1, "startedAt": "2026-01-01T00:00:00Z", "outcome": "Succeeded", "steps": [step]}],
    });
    let record = record.to_string();
    assert!(record.len() < MEBIBYTE && serde_json::from_str::<CycleRecord>(&record).is_ok());
    let record = axum::body::Bytes::from(record);
    let (time, size) = ("2026-01-01T00:00:00Z", record.len());
    let file = |cycle| {
        let key = format!("results/n/r/u/a1/cycles/c{cycle:06}.json");
        format!("<Contents><Key>{key}</Key><LastModified>{time}</LastModified><Size>{size}</Size></Contents>")
    };
    let files = (1..=20).map(file).collect::<Vec<_>>().concat();
    let respond = async move |request: axum::extract::Request| {
        let (method, query) = (request.method().clone(), request.uri().query().unwrap_or_default().to_owned());
        // The server runs in the measured process, so it must not keep what it receives.
        futures::StreamExt::for_each(request.into_body().into_data_stream(), |_| std::future::ready(())).await;
        let body = if query.contains("list-type") {
            format!("<ListBucketResult><IsTruncated>false</IsTruncated>{files}</ListBucketResult>").into()
        } else if method == "POST" {
            "<Result><UploadId>1</UploadId><ETag>1</ETag></Result>".into()
        } else if method == "GET" {
            record.clone()
        } else {
            axum::body::Bytes::new()
        };
        ([("ETag", "1".repeat(etag_bytes)), ("Last-Modified", "Thu, 01 Jan 2026 00:00:00 GMT".into())], body)
    };
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    listener.set_nonblocking(true).unwrap();
    thread::spawn(move || {
        block_on(async {
            let listener = tokio::net::TcpListener::from_std(listener).unwrap();
            axum::serve(listener, axum::Router::new().fallback(respond)).await
        })
    });
    address
}

fn store_run() -> RunRef {
    RunRef { name: "r".into(), namespace: "n".into(), uid: "u".into(), attempt: 1 }
}

fn connect_store(address: SocketAddr) -> soak_store::ObjectStoreClient {
    connect_store_at("s3://soak/results", address)
}

fn connect_store_at(url: &str, address: SocketAddr) -> soak_store::ObjectStoreClient {
    let spec = json!({"url": url, "endpoint": format!("http://{address}"), "secretName": "s"});
    let keys = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AZURE_STORAGE_ACCOUNT_KEY"]
        .map(|key| (key.to_owned(), "eHh4".to_owned()));
    let client = TenantClient {
        client: request::bounded_client(Duration::from_secs(20), &Networks::allow_all()).unwrap(),
        networks: Networks::allow_all(),
    };
    let settings = StoreSettings { tenant_client: Some(client), ..StoreSettings::default() };
    soak_store::connect(&serde_json::from_value(spec).unwrap(), Some(&keys.into()), &settings).unwrap()
}

/// Starts an object store without files that responds to each request for a list with the result of `list`.
fn object_store_with_list(list: impl Fn(&str) -> String + Send + Sync + 'static) -> SocketAddr {
    serve(move |target, stream| {
        if !target.contains("prefix=") {
            return stream.write_all(b"HTTP/1.1 404 Not Found\r\nConnection: close\r\n\r\n");
        }
        send_headers(stream)?;
        stream.write_all(list(target).as_bytes())
    })
}

/// While the parser reads the items of a list, it keeps all other elements.
#[test]
fn xml_response_of_object_store_is_not_expanded() {
    let file = "<Contents><Key>k</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>";
    for (tags, is_accepted) in [(39_900, true), (1_000_000, false)] {
        let list = format!("<R>{file}<CommonPrefixes><Prefix>p</Prefix></CommonPrefixes>{}</R>", "x<a/>".repeat(tags));
        let store = connect_store(object_store_with_list(move |_| list.clone()));
        let result = bounded(&format!("list with {tags} tags"), || block_on(store.check_access(&store_run())));
        assert_eq!(result.is_ok(), is_accepted, "{result:?}");
    }
}

#[test]
fn attributes_in_list_of_azure_are_not_expanded() {
    let attributes: Vec<String> = (0..400_000).map(|number| format!("a{number}=''")).collect();
    let list = format!("<R><Blobs><Blob><Metadata {}/></Blob></Blobs></R>", attributes.join(" "));
    let store = connect_store_at("az://account/soak", object_store_with_list(move |_| list.clone()));
    assert!(bounded("list with attributes", || block_on(store.check_access(&store_run()))).is_err());
}

/// The response to a deletion in Azure has parts, and the client keeps the headers of each.
#[test]
fn long_response_to_write_is_rejected() {
    let write = |bytes| {
        let store = connect_store(serve(move |_, stream| {
            stream.write_all(b"HTTP/1.1 200 OK\r\nETag: a\r\nConnection: close\r\n\r\n")?;
            stream.write_all(&vec![b'a'; bytes])
        }));
        block_on(store.write_file(&store_run(), "file", Vec::new())).is_ok()
    };
    assert_eq!([1_000, 100_000].map(write), [true, false]);
}

#[test]
fn list_of_azure_is_read_in_small_pages() {
    let (requested, requests) = std::sync::mpsc::channel();
    let address = object_store_with_list(move |target| {
        requested.send(target.to_owned()).unwrap();
        let next = if target.contains("marker=2") { "" } else { "2" };
        format!("<EnumerationResults><Blobs/><NextMarker>{next}</NextMarker></EnumerationResults>")
    });
    block_on(connect_store_at("az://account/soak/results", address).check_access(&store_run())).unwrap();
    let requests: Vec<String> = requests.try_iter().collect();
    let is_page =
        |target: &String| target.contains("maxresults=500") && target.contains("prefix=results%2Fn%2Fr%2Fu%2Fa1%2F");
    assert!(requests.len() == 2 && requests.iter().all(is_page), "{requests:?}");
}

#[test]
fn long_etag_of_object_store_is_rejected() {
    let write = |etag_bytes| {
        let store = connect_store(object_store_with_large_records(etag_bytes));
        block_on(store.write_file(&store_run(), "file", Vec::new())).is_ok()
    };
    assert_eq!([64, 10_000].map(write), [true, false]);
}

#[test]
fn object_store_does_not_fill_memory_when_run_ends() {
    let store = connect_store(object_store_with_large_records(1));
    bounded("series of an object store", || block_on(store.write_series(&store_run())).unwrap());
    bounded("run log of an object store", || block_on(store.write_run_log(&store_run())).unwrap());
    bounded("index of an object store", || block_on(store.write_index(&store_run(), Utc::now())).unwrap());
}

#[test]
fn long_path_in_object_store_is_not_split() {
    let key = format!("results/n/r/u/a1/{}a", "a/".repeat(1 << 19));
    let file = format!("<Key>{key}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified>");
    let store = connect_store(object_store_with_list(move |_| format!("<R><Contents>{file}</Contents></R>")));
    bounded("path with many segments", || block_on(store.check_complete(&store_run(), &[])).unwrap());
}
