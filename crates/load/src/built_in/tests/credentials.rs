//! Credentials that change during a load.

use std::{fs, io::Read};

use super::*;
use soak_load_config::{Auth, OAuth2};

fn tokens(log: &Log) -> Vec<String> {
    let token =
        |it: &Received| it.head.lines().find_map(|line| line.strip_prefix("authorization: Bearer ")).map(Into::into);
    let mut tokens: Vec<String> = log.lock().unwrap().iter().filter_map(token).collect();
    tokens.dedup();
    tokens
}

/// Returns credentials for a server that accepts them only in the body, and whose `respond` gets the number of the token.
fn login(respond: fn(usize) -> (u16, String)) -> Auth {
    let (server, _) = listen(0, move |mut stream, connection, log| {
        let mut request = Vec::new();
        while !String::from_utf8_lossy(&request).contains("scope=read%20write") {
            let mut buffer = [0; 1_024];
            let length = stream.read(&mut buffer).unwrap();
            request.extend_from_slice(&buffer[..length]);
        }
        let (status, body) = if request.ends_with(b"&client_id=soak&client_secret=a%26b") {
            respond(add(log, connection, String::new()).number)
        } else {
            (401, r#"{"error": "invalid_client"}"#.into())
        };
        _ = write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    });
    Auth::OAuth2(Box::new(OAuth2 {
        token_url: server.requests[0].url.clone(),
        client_id: Text::Value("soak".into()),
        client_secret: Text::Value("a&b".into()),
        scopes: vec!["read".into(), "write".into()],
        audience: None,
    }))
}

#[test]
fn token_is_renewed_and_outlasts_failed_renewal() {
    let auth = login(|number| match number {
        2 => (503, String::new()),
        _ => (200, format!(r#"{{"access_token": "t{number}", "expires_in": "8"}}"#)),
    });
    let (load, log) = http1(10, |_| Some(OK.into()));
    let sent = send(BuiltIn { auth: Some(auth), ..load }, 8);
    assert_eq!((sent.tally.successes(), &tokens(&log)[..2]), (80, &["t1".to_owned(), "t3".to_owned()][..]), "{sent:?}");
}

#[test]
fn requests_without_token_fail_with_cause() {
    let (load, log) = http1(5, |_| Some(OK.into()));
    let sent = send(BuiltIn { auth: Some(login(|_| (401, String::new()))), ..load }, 1);
    assert_eq!((sent.tally.causes[cause::TOKEN], log.lock().unwrap().len()), (5, 0));
    assert!(sent.error.unwrap().contains("401 Unauthorized (invalid_client)"));
}

#[test]
fn changed_file_is_applied_and_missing_one_keeps_value() {
    let path = || std::env::temp_dir().join(format!("soak-token-{}", std::process::id()));
    fs::write(path(), "first\n").unwrap();
    let (load, log) = http1(10, |request| {
        let file = std::env::temp_dir().join(format!("soak-token-{}", std::process::id()));
        if request.number == 1 {
            fs::write(file.with_extension("new"), "second").unwrap();
            fs::rename(file.with_extension("new"), file).unwrap();
        } else if request.head.contains("second") {
            _ = fs::remove_file(file);
        }
        Some(OK.into())
    });
    let token = Text::Mounted { variable: "PATH".into(), file: path() };
    let load = BuiltIn { auth: Some(Auth::Bearer(token)), mounted: vec![path()], max_in_flight: 1, ..load };
    assert_eq!(send(load, 5).tally.successes(), 50);
    assert_eq!(tokens(&log), ["first", "second"]);
}
