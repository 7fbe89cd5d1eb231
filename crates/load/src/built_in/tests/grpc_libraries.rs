//! Calls to a scripted gRPC server that has the habits of other libraries than tonic, or that is broken.

use ::http::{HeaderMap, HeaderName, HeaderValue};
use flate2::write::ZlibEncoder;
use hyper::body::Bytes;
use prost::Message;
use prost_reflect::{DescriptorPool, DynamicMessage, prost_types::Any};
use serde_json::{Value, json};
use tonic_reflection::pb::v1::{
    ErrorResponse, FileDescriptorResponse, ServerReflectionRequest, ServerReflectionResponse,
    server_reflection_request::MessageRequest, server_reflection_response::MessageResponse,
};

use super::*;
use soak_load_config::Request;

/// Message whose field 1 is the string `7`.
const ORDER: &[u8] = b"\x0a\x017";

/// Server of `shop.Orders/Get`.
#[derive(Default)]
struct Script {
    /// Files that the reflection sends for a symbol or the name of a file.
    files: Vec<(&'static str, Vec<Value>)>,
    /// HTTP status with which a proxy refuses the reflection v1.
    v1_status: Option<u16>,
    encoding: Option<&'static str>,
    /// Body of each response. If unset, the server returns the request.
    response: Option<Vec<u8>>,
}

impl Script {
    fn with(files: Vec<Value>) -> Self {
        Self { files: vec![("shop.Orders", files)], ..Self::default() }
    }

    fn responding(encoding: Option<&'static str>, response: Vec<u8>) -> Self {
        Self { encoding, response: Some(response), ..Self::with(vec![shop(&[])]) }
    }

    fn reflect(&self, body: &[u8]) -> Vec<u8> {
        let question = ServerReflectionRequest::decode(&body[5..]).unwrap().message_request.unwrap();
        let (MessageRequest::FileContainingSymbol(name) | MessageRequest::FileByFilename(name)) = question else {
            unreachable!()
        };
        let descriptor = DescriptorPool::global().get_message_by_name("google.protobuf.FileDescriptorProto").unwrap();
        let encode = |file| DynamicMessage::deserialize(descriptor.clone(), file).unwrap().encode_to_vec();
        let response = match self.files.iter().find(|(key, _)| *key == name) {
            Some((_, files)) => MessageResponse::FileDescriptorResponse(FileDescriptorResponse {
                file_descriptor_proto: files.iter().map(encode).collect(),
            }),
            None => MessageResponse::ErrorResponse(ErrorResponse { error_code: 5, error_message: name }),
        };
        frame(0, &ServerReflectionResponse { message_response: Some(response), ..Default::default() }.encode_to_vec())
    }

    async fn respond(&self, request: ::http::Request<h2::RecvStream>, mut sender: h2::server::SendResponse<Bytes>) {
        let (head, mut stream) = request.into_parts();
        let mut body = Vec::new();
        while let Some(Ok(part)) = stream.data().await {
            body.extend_from_slice(&part);
        }
        let mut response = ::http::Response::builder();
        if let Some(status) = self.v1_status.filter(|_| head.uri.path().starts_with("/grpc.reflection.v1.")) {
            _ = sender.send_response(response.status(status).body(()).unwrap(), true);
            return;
        }
        if let Some(encoding) = self.encoding {
            response = response.header("grpc-encoding", encoding);
        }
        let is_call = head.uri.path() == "/shop.Orders/Get";
        let body = if is_call { self.response.clone().unwrap_or(body) } else { self.reflect(&body) };
        let mut stream = sender.send_response(response.body(()).unwrap(), false).unwrap();
        _ = stream.send_data(body.into(), false);
        let status = (HeaderName::from_static("grpc-status"), HeaderValue::from_static("0"));
        _ = stream.send_trailers(HeaderMap::from_iter([status]));
    }

    /// Sends one call, and returns the message of its failure.
    fn call(self, body: &str, body_contains: Option<&str>) -> Result<(), String> {
        let script: &'static Self = Box::leak(Box::new(self));
        let (load, _) = listen(1, move |stream, _, _| {
            stream.set_nonblocking(true).unwrap();
            tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
                let stream = tokio::net::TcpStream::from_std(stream).unwrap();
                let Ok(mut server) = h2::server::handshake(stream).await else { return };
                while let Some(Ok((request, sender))) = server.accept().await {
                    tokio::spawn(script.respond(request, sender));
                }
            });
        });
        let request = Request {
            url: load.requests[0].url.replace("http://", "").replace('/', ""),
            method: "shop.Orders/Get".into(),
            body: body.into(),
            body_contains: body_contains.map(Into::into),
            ..load.requests[0].clone()
        };
        let load = BuiltIn { requests: vec![request], protocol: Protocol::Grpc { descriptor_set: None }, ..load };
        let sent = run(&Config::new(Generator::BuiltIn(Box::new(load)), Some(Duration::from_millis(50))));
        assert_eq!((sent.tally.requests, sent.tally.successes()), (1, u64::from(sent.error.is_none())), "{sent:?}");
        sent.error.map_or(Ok(()), Err)
    }

    #[track_caller]
    fn assert_echoes(self, body: &str) {
        assert_eq!(self.call(body, Some(body)), Ok(()));
    }

    #[track_caller]
    fn assert_fails(self, body: &str, body_contains: Option<&str>, message: &str) {
        let error = self.call(body, body_contains).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

fn frame(flag: u8, message: &[u8]) -> Vec<u8> {
    [&[flag], &u32::try_from(message.len()).unwrap().to_be_bytes()[..], message].concat()
}

fn compress(encoding: &str, message: &[u8]) -> Vec<u8> {
    let mut compressed = Vec::new();
    if encoding == "gzip" {
        GzEncoder::new(&mut compressed, Compression::fast()).write_all(message).unwrap();
    } else {
        ZlibEncoder::new(&mut compressed, Compression::fast()).write_all(message).unwrap();
    }
    compressed
}

fn string(name: &str, number: u32) -> Value {
    json!({"name": name, "number": number, "type": "TYPE_STRING"})
}

fn typed(name: &str, number: u32, type_name: &str) -> Value {
    json!({"name": name, "number": number, "typeName": type_name})
}

fn file(package: &str, message: &str, fields: &[Value]) -> Value {
    let messages = json!([{"name": message, "field": fields}]);
    json!({"name": format!("{package}.proto"), "package": package, "syntax": "proto3", "messageType": messages})
}

/// Returns the file of the service. Its message has `order_id` and more fields.
fn shop(fields: &[Value]) -> Value {
    let mut file = file("shop", "Order", &[&[string("order_id", 1)], fields].concat());
    let method = json!({"name": "Get", "inputType": ".shop.Order", "outputType": ".shop.Order"});
    file["service"] = json!([{"name": "Orders", "method": [method]}]);
    file
}

#[test]
fn files_of_node_need_no_imports_and_can_form_cycle() {
    let shop = shop(&[typed("at", 2, "google.protobuf.Timestamp"), typed("unitPrice", 3, "money.Price")]);
    let money = file("money", "Price", &[typed("order", 1, "shop.Order")]);
    let well_known = file("google.protobuf", "Timestamp", &[]);
    Script::with(vec![shop.clone(), well_known, money, shop])
        .assert_echoes(r#"{"at":"2020-01-02T03:04:05Z","unit_price":{"order":{"order_id":"7"}}}"#);
}

#[test]
fn map_of_node_does_not_hide_type_of_its_values() {
    let mut map = typed("item", 2, "Item");
    map["label"] = json!("LABEL_REPEATED");
    let mut shop = shop(&[map]);
    shop["messageType"][0]["nestedType"] = json!([{"name": "Item", "field": [string("key", 1), typed("value", 2, "Item")], "options": {"mapEntry": true}}]);
    Script::with(vec![shop, file("shop", "Item", &[string("sku", 1)])]).assert_echoes(r#"{"item":{"a":{"sku":"b"}}}"#);
}

#[test]
fn proto2_that_node_declares_as_proto3_keeps_its_rules() {
    let count = json!({"name": "count", "number": 2, "type": "TYPE_INT32", "options": {"packed": false}});
    let mut shop = shop(&[count, typed("kind", 3, "Kind"), string(".shop.more", 100)]);
    shop["enumType"] = json!([{"name": "Kind", "value": [{"name": "FIRST", "number": 1}]}]);
    shop["messageType"][0]["extensionRange"] = json!([{"start": 100, "end": 200}]);
    shop["extension"] = json!([{"name": "more", "number": 100, "type": "TYPE_STRING", "extendee": ".shop.Order"}]);
    Script::with(vec![shop]).assert_echoes(r#"{"count":0,"kind":"FIRST","[shop.more]":"a"}"#);
}

#[test]
fn field_names_can_differ_only_in_underscores() {
    Script::with(vec![shop(&[string("orderid", 2)])]).assert_echoes(r#"{"order_id":"7","orderid":"8"}"#);
}

#[test]
fn imports_are_found_by_file_or_symbol_and_only_used_ones_are_required() {
    let mut shop = shop(&[typed("price", 2, ".money.Price"), typed("ttl", 3, ".google.protobuf.Duration")]);
    shop["dependency"] = json!(["google/protobuf/duration.proto", "options.proto", "money.proto"]);
    for key in ["money.proto", "money.Price"] {
        let mut script = Script::with(vec![shop.clone()]);
        script.files.push((key, vec![file("money", "Price", &[string("unit", 1)])]));
        script.assert_echoes(r#"{"price":{"unit":"EUR"},"ttl":"3s"}"#);
    }
    Script::with(vec![shop]).assert_fails("", None, "the type money.Price is missing; set grpc.descriptorSetFrom");
}

#[test]
fn editions_fail_only_if_method_uses_them() {
    let mut money = file("money", "Price", &[]);
    money["syntax"] = json!("editions");
    Script::with(vec![shop(&[]), money.clone()]).assert_echoes("{}");
    let script = Script::with(vec![shop(&[typed("price", 2, ".money.Price")]), money]);
    script.assert_fails("", None, "money.proto uses Protobuf editions");
}

#[test]
fn refused_reflection_v1_leads_to_v1alpha() {
    for status in [404, 403] {
        Script { v1_status: Some(status), ..Script::with(vec![shop(&[])]) }.assert_echoes("{}");
    }
}

#[test]
fn body_contains_accepts_both_spellings_and_names_them() {
    let script = || Script::responding(None, frame(0, ORDER));
    assert_eq!(script().call("", Some(r#""orderId":"7""#)), Ok(()));
    assert_eq!(script().call("", Some(r#""order_id":"7""#)), Ok(()));
    script().assert_fails("", Some(r#""order_id":"8""#), "lowerCamelCase or all as in the .proto file");
}

#[test]
fn type_in_any_is_looked_up_and_unknown_one_hides_only_itself() {
    let any = Any { type_url: "example.com/promo.Coupon".into(), value: b"\x0a\x04FREE".into() };
    let mut order = [ORDER, b"\x12"].concat();
    any.encode_length_delimited(&mut order).unwrap();
    let plain = || Script::with(vec![shop(&[typed("extra", 2, ".google.protobuf.Any")])]);
    let unknown = || Script { response: Some(frame(0, &order)), ..plain() };
    let knowing = |mut script: Script| {
        script.files.push(("promo.Coupon", vec![file("promo", "Coupon", &[string("code", 1)])]));
        script
    };
    knowing(plain()).assert_echoes(r#"{"extra":{"@type":"example.com/promo.Coupon","code":"FREE"}}"#);
    assert_eq!(knowing(unknown()).call("", Some(r#""code":"FREE""#)), Ok(()));
    knowing(unknown()).assert_fails("", Some("PAID"), "lacks the string");
    assert_eq!(unknown().call("", Some(r#""orderId":"7""#)), Ok(()));
    unknown().assert_fails("", Some("FREE"), "unknown type promo.Coupon");
}

#[test]
fn compressed_response_is_read_if_whole_and_within_limit() {
    for encoding in ["gzip", "deflate"] {
        let script = |message: &[u8]| Script::responding(Some(encoding), frame(1, message));
        let compressed = compress(encoding, ORDER);
        assert_eq!(script(&compressed).call("", Some("7")), Ok(()));
        script(&compressed).assert_fails("", Some("8"), "lacks the string");
        script(&compressed[..compressed.len() - 2]).assert_fails("", Some("7"), "is not valid");
        script(&compress(encoding, &vec![0; (4 << 20) + 1])).assert_fails("", Some("7"), "at most 4 MiB");
    }
    assert_eq!(Script::responding(Some("gzip"), frame(0, ORDER)).call("", Some("7")), Ok(()));
    Script::responding(Some("zstd"), frame(1, ORDER)).assert_fails("", Some("7"), "gzip or deflate, but is zstd");
}

#[test]
fn response_must_be_one_whole_message_of_any_size() {
    for (response, message) in [
        (Vec::new(), "no message"),
        (frame(0, ORDER)[..6].to_vec(), "ends within its message"),
        (frame(0, ORDER).repeat(2), "more than one message"),
        (frame(1, ORDER), "no grpc-encoding"),
        (b"<html></html>".to_vec(), "not a message of gRPC"),
    ] {
        Script::responding(None, response).assert_fails("", None, message);
    }
    assert_eq!(Script::responding(None, frame(0, &vec![0; 5 << 20])).call("", None), Ok(()));
}
