//! Checks that the operator reports each status that it can't parse.

use serde_json::{Value, json};

use super::control_plane::{ControlPlane, free_addresses};
use crate::support::wait_for;
use soak_fixtures::release::Release;

/// Kind and name of an object, a field of its status with an unreadable value, and a part of the expected message.
const CASES: [[&str; 5]; 5] = [
    ["FailureInjection", "active", "/phase", "Later", "Later"],
    ["SoakRun", "active", "/checkpoint", "999:later", "newer version"],
    ["SoakRun", "finished", "/phase", "Later", "Later"],
    ["SoakSchedule", "yearly", "/conditions/0/status", "Later", "Later"],
    ["SoakTemplate", "nap", "/conditions/0/status", "Later", "Later"],
];

#[tokio::test]
async fn rare_unreadable_status_is_counted_and_named_in_event() {
    let release = &Release::all()[0];
    let mut objects = release.objects();
    for [kind, name, field, value, _] in CASES {
        let object = objects.iter_mut().find(|it| it["kind"] == kind && it["metadata"]["name"] == name).unwrap();
        *object["status"].pointer_mut(field).unwrap() = json!(value);
    }
    let cluster = ControlPlane::start(release, &objects).await;
    let [address] = free_addresses();
    let _operator = cluster.start_operator_after_upgrade(&address.to_string());

    let client = reqwest::Client::builder().no_proxy().build().unwrap();
    for [kind, name, _, _, cause] in CASES {
        let is_expected = |it: &Value| {
            it["reason"] == "StatusUnreadable"
                && it["involvedObject"]["kind"] == kind
                && it["involvedObject"]["name"] == name
        };
        let event = wait_for(&format!("an event of the {kind} {name}"), || async {
            cluster.list("v1", "events").await.into_iter().find(is_expected)
        })
        .await;
        assert!(event["type"] == "Warning" && event["message"].as_str().unwrap().contains(cause), "{event:#}");

        let metrics = client.get(format!("http://{address}/metrics")).send().await.unwrap().text().await.unwrap();
        let series = format!("soak_unreadable_statuses_total{{kind=\"{kind}\"}} ");
        let count = metrics.lines().find_map(|line| line.strip_prefix(&series)?.parse::<u32>().ok());
        assert!(count > Some(0), "{series}is {count:?}");
    }
}
