//! `--from`: the plugin opens the results of all released formats without a kubeconfig.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::Value;

use crate::support::plugin_path;
use soak_fixtures::release::Release;

/// Returns the output of the plugin, or its error.
fn call(store: &Path, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(plugin_path()).env_clear().args(arguments).arg("--from").arg(store).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    if output.status.success() { Ok(stdout) } else { Err(stderr) }
}

fn empty_directory(name: &str) -> PathBuf {
    let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    _ = fs::remove_dir_all(&directory);
    directory
}

/// Writes the stored records of a release into the layout of an object store.
fn write_records(release: &Release, store: &Path) {
    for text in release.objects().iter().filter_map(|object| object["data"]["record.json"].as_str()) {
        let record: Value = serde_json::from_str(text).unwrap();
        let file = match record["section"].as_str() {
            None => "summary.json".to_owned(),
            Some("Cycle") => format!("cycles/c{:06}.json", record["cycle"].as_u64().unwrap()),
            Some(section) => format!("{}.json", section.to_lowercase()),
        };
        let [namespace, name, uid] = ["namespace", "name", "uid"].map(|field| record["run"][field].as_str().unwrap());
        let path = store.join(format!("{namespace}/{name}/{uid}/a{}/{file}", record["run"]["attempt"]));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
}

#[test]
fn reports_of_all_releases_have_their_verdicts_and_cycles() {
    for release in Release::all() {
        let directory = empty_directory(&format!("from-{}", release.name));
        write_records(&release, &directory.join("store"));
        let expected: Value = serde_json::from_str(&release.read("finished/report.json")).unwrap();
        let (run, output) = (expected["run"]["name"].as_str().unwrap(), directory.join("report"));
        let namespace = expected["run"]["namespace"].as_str().unwrap();
        call(&directory.join("store"), &["report", run, "-n", namespace, "-o", &output.to_string_lossy()]).unwrap();
        let report: Value = serde_json::from_slice(&fs::read(output.join("summary.json")).unwrap()).unwrap();
        for field in ["/run", "/verdict/phase", "/stored", "/cycles/succeeded", "/cycles/failed"] {
            assert_eq!(report.pointer(field), expected.pointer(field), "{field} of {}", release.name);
        }
    }
}

#[test]
fn commands_read_volume_of_format_1_and_name_cure_of_errors() {
    let store = Release::format_1().path("volume/results/naps");
    assert_eq!(call(&store, &["cycles", "night-1"]).unwrap().matches("Succeeded ").count(), 6);
    assert!(call(&store, &["compare", "night-1", "format-1/night-3"]).unwrap().contains("phases."));
    assert!(call(&store, &["trend", "night-1", "night-2", "night-3"]).unwrap().contains("there are only 3"));
    for (arguments, expected) in [
        (&["trend", "night-1", "nihgt-2"][..], "has no run nihgt-2"),
        (&["cycles", "night-1", "-n", "other"], "in namespace other"),
        (&["cycles", "night-1", "--attempt=2"], "no records of attempt 2"),
        (&["trend", "-l", "team=shop"], "must have the form soak.dev/schedule=NAME"),
        (&["history", "weekly"], "has no finished run of schedule weekly"),
    ] {
        let error = call(&store, arguments).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    assert!(
        call(&store.join("format-1"), &["logs", "night-1"]).unwrap_err().contains("a directory for each namespace")
    );
    assert!(call(&store.join("missing"), &["cycles", "night-1"]).unwrap_err().contains("does not exist"));
}

/// Returns the error of the plugin for a mock of S3 that gives each request the same response.
fn error_for_bucket(status: u16, body: &'static str) -> String {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let endpoint = format!("http://{}", server.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut client in server.incoming().flatten() {
            BufReader::new(&client).lines().map_while(Result::ok).find(String::is_empty);
            _ = write!(client, "HTTP/1.1 {status} Error\r\nconnection: close\r\n\r\n<Error>{body}</Error>");
        }
    });
    let mut command = Command::new(plugin_path());
    command.env_clear().envs([("AWS_ENDPOINT_URL", endpoint.as_str()), ("AWS_ALLOW_HTTP", "true")]);
    command.envs([("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", "secret")]);
    String::from_utf8(command.args(["history", "nightly", "--from=s3://results"]).output().unwrap().stderr).unwrap()
}

#[test]
fn bucket_in_other_region_needs_region_and_no_login() {
    for (status, body, is_region) in [
        (301, "<Code>PermanentRedirect</Code>", true),
        (400, "<Code>AuthorizationHeaderMalformed</Code><Message>the region 'us-east-1' is wrong</Message>", true),
        (400, "<Code>AuthorizationHeaderMalformed</Code><Message>the key is empty</Message>", false),
        (403, "<Code>InvalidAccessKeyId</Code>", false),
    ] {
        let error = error_for_bucket(status, body);
        assert_eq!((error.contains("AWS_REGION"), error.contains("login")), (is_region, !is_region), "{error}");
    }
}
