//! Calls to the health and reflection services of tonic.

use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    service::TowerToHyperService,
};
use prost::Message;
use prost_reflect::prost_types::FileDescriptorSet;
use tonic::body::Body;
use tonic_health::{ServingStatus, server::health_reporter};

use super::*;
use soak_load_config::{Request, Variable};

const HEALTH: &str = "grpc.health.v1.Health/Check";
const SHOP: &str = "shop.Health/Check";

/// Returns the descriptors of the health service in the package `shop`, which the generator doesn't know.
fn descriptors() -> Vec<u8> {
    let mut set = FileDescriptorSet::decode(tonic_health::pb::FILE_DESCRIPTOR_SET).unwrap();
    let file = &mut set.file[0];
    file.package = Some("shop".into());
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    let fields = file.message_type.iter_mut().flat_map(|message| &mut message.field);
    let types = methods.flat_map(|it| [&mut it.input_type, &mut it.output_type]);
    for name in types.chain(fields.map(|field| &mut field.type_name)).flatten() {
        *name = name.replace("grpc.health.v1", "shop");
    }
    set.encode_to_vec()
}

/// Serves the health check under both names, and only the older version of reflection.
async fn serve(stream: TcpStream, has_reflection: bool) {
    let (reporter, health) = health_reporter();
    reporter.set_service_status("up-1", ServingStatus::Serving).await;
    reporter.set_service_status("down", ServingStatus::NotServing).await;
    let set = descriptors();
    let reflection = tonic_reflection::server::Builder::configure().register_encoded_file_descriptor_set(&set);
    let reflection = TowerToHyperService::new(reflection.build_v1alpha().unwrap());
    let health = TowerToHyperService::new(health);
    let route = hyper::service::service_fn(move |mut request: ::http::Request<hyper::body::Incoming>| {
        use hyper::service::Service;
        let (reflection, health) = (reflection.clone(), health.clone());
        *request.uri_mut() = request.uri().path().replace("shop", "grpc.health.v1").parse().unwrap();
        async move {
            let is_reflection = has_reflection && request.uri().path().contains("reflection");
            let request = request.map(Body::new);
            if is_reflection { reflection.call(request).await } else { health.call(request).await }
        }
    });
    stream.set_nonblocking(true).unwrap();
    let stream = TokioIo::new(tokio::net::TcpStream::from_std(stream).unwrap());
    _ = hyper::server::conn::http2::Builder::new(TokioExecutor::new()).serve_connection(stream, route).await;
}

fn load(method: &str, body: &str, has_reflection: bool) -> BuiltIn {
    let (load, _) = listen(5, move |stream, _, _| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(serve(stream, has_reflection));
    });
    let url = load.requests[0].url.replace("http://", "").replace('/', "");
    let request = Request { url, method: method.into(), body: body.into(), ..load.requests[0].clone() };
    BuiltIn { requests: vec![request], protocol: Protocol::Grpc { descriptor_set: None }, ..load }
}

fn assert_fails(load: BuiltIn, cause: &str, message: &str) {
    let sent = send(load, 1);
    assert_eq!(sent.tally.causes.get(cause), Some(&5), "{sent:?}");
    assert!(sent.error.as_ref().unwrap().contains(message), "{sent:?}");
}

#[test]
fn health_check_succeeds_only_while_serving() {
    assert_eq!(send(load(HEALTH, "", false), 1).tally.successes(), 5);
    assert_fails(load(HEALTH, r#"{"service": "down"}"#, false), cause::UNEXPECTED_RESPONSE, "NOT_SERVING");
    let mut unknown = load(HEALTH, r#"{"service": "other"}"#, false);
    assert_fails(unknown.clone(), "GRPC5", "NotFound");
    unknown.requests[0].expected_status = vec![5];
    assert_eq!(send(unknown, 1).tally.successes(), 5);
}

#[test]
fn messages_come_from_reflection_or_descriptor_set() {
    let file = std::env::temp_dir().join(format!("soak-descriptors-{}", std::process::id()));
    std::fs::write(&file, descriptors()).unwrap();
    for descriptor_set in [None, Some(file.clone())] {
        let mut load = load(SHOP, r#"{"service": "up-$(n)"}"#, descriptor_set.is_none());
        load.variables.insert("n".into(), Variable::Counter(0));
        load.requests[0].body_contains = Some(r#""status":"SERVING""#.into());
        let sent = send(BuiltIn { protocol: Protocol::Grpc { descriptor_set }, ..load }, 1);
        assert_eq!((sent.tally.successes(), sent.tally.causes.get("GRPC5")), (1, Some(&4)), "{sent:?}");
    }
    std::fs::remove_file(file).unwrap();
    let mut down = load(SHOP, r#"{"service": "down"}"#, true);
    down.requests[0].body_contains = Some(r#""SERVING""#.into());
    assert_fails(down, cause::UNEXPECTED_RESPONSE, "bodyContains");
}

#[test]
fn impossible_call_names_cure() {
    for (method, body, has_reflection, message) in [
        (SHOP, "", false, "no reflection; set grpc.descriptorSetFrom"),
        ("Health/Check", "", true, "check its package"),
        ("shop.Health/Get", "", true, "available: Check"),
        ("shop.Health/Watch", "", true, "must be unary"),
        (SHOP, r#"{"name": 1}"#, true, "must be a shop.HealthCheckRequest"),
    ] {
        assert_fails(load(method, body, has_reflection), cause::OTHER, message);
    }
}

#[test]
fn server_without_grpc_fails() {
    let (plain, _) = http2(5, Http2Server::GoesAway);
    let mut load = load(HEALTH, "", false);
    load.requests[0].url = plain.requests[0].url.replace("http://", "").replace('/', "");
    assert_fails(load, cause::UNEXPECTED_RESPONSE, "no status of gRPC");
}
