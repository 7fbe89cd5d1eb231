//! Checks the digests that format 1 has stored.

use soak_api::stored::is_earlier_digest;
use soak_fixtures::release::Release;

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
