//! Checks that the manifests and the metrics of format 1 work, and that `kubectl soak migrate` updates its files.

use std::{fs, path::Path, process::ExitCode};

use clap::Parser;

use kubectl_soak::commands::{self, Arguments};
use soak_api::renames::is_earlier_digest;
use soak_fixtures::release::Release;
use soak_operator::telemetry::Metrics;

fn succeeds(arguments: &[&str], directory: &Path) -> bool {
    let line = [&["kubectl-soak"], arguments, &[directory.to_str().unwrap()]].concat();
    commands::main(Arguments::parse_from(line)) == ExitCode::SUCCESS
}

#[test]
fn manifests_of_format_1_are_valid_and_migrate_with_their_comments() {
    for name in ["examples", "manifests"] {
        let original = Release::format_1().path(name);
        let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("migrate-{:08x}", fastrand::u32(..)));
        fs::create_dir_all(&copy).unwrap();
        let files: Vec<_> = fs::read_dir(&original).unwrap().map(|it| it.unwrap().file_name()).collect();
        for file in &files {
            fs::copy(original.join(file), copy.join(file)).unwrap();
        }
        assert!(succeeds(&["validate"], &copy) && !succeeds(&["migrate", "--check"], &copy));
        assert!(succeeds(&["migrate"], &copy));
        assert!(succeeds(&["validate"], &copy) && succeeds(&["migrate", "--check"], &copy));
        for file in &files {
            let [before, after] = [&original, &copy].map(|it| fs::read_to_string(it.join(file)).unwrap());
            assert!(before.lines().filter_map(|it| it.split_once("# ")).all(|(_, it)| after.contains(it)), "{after}");
        }
        fs::remove_dir_all(copy).unwrap();
    }
}

#[test]
fn metrics_of_format_1_exist() {
    let metrics = Metrics::example().render().unwrap();
    for name in Release::format_1().read("metrics.txt").lines() {
        assert!(metrics.contains(&format!("# TYPE {name} ")), "{name}");
    }
}

/// Tenants can replace the ConfigMap of a resolved spec.
#[test]
fn digest_of_format_1_matches_only_its_spec() {
    let objects = Release::format_1().objects();
    let run = objects.iter().find(|it| it["metadata"]["name"] == "night-2").unwrap();
    let mut of_run = objects.iter().filter(|it| it["metadata"]["labels"]["soak.dev/run"] == "night-2");
    let spec = of_run.find_map(|it| it["data"]["spec.json"].as_str()).unwrap();
    let digest = run["status"]["specDigest"].as_str().unwrap();
    assert!(is_earlier_digest(spec, digest));
    assert!(!is_earlier_digest(&spec.replace("file:///results", "file:///other"), digest));
}
