//! Sends the result of a search to the server in `spec.notifications`.

use serde_json::json;

use crate::controller::run::{context::RunContext, notifications::owners::Announcement};
use soak_api::{
    SoakSearch,
    spec::monitor::Severity,
    status::search::{SearchPhase, SoakSearchStatus},
    text,
};
use soak_engine::schedule::Problem;

/// Sends the notification once. Returns an error if another attempt can help.
pub(super) async fn send(ctx: &RunContext, search: &SoakSearch) -> Result<(), Problem> {
    let (Some(spec), Some(status)) = (&search.spec.notifications, &search.status) else { return Ok(()) };
    announce(search, status).send(ctx, spec, &search.spec.service_account_name).await
}

fn announce<'a>(search: &'a SoakSearch, status: &'a SoakSearchStatus) -> Announcement<'a, SoakSearch> {
    Announcement {
        owner: search,
        noun: "search",
        type_: "SearchFinished",
        id: "1-1",
        at: status.finished_at.unwrap_or_default(),
        severity: if status.phase == SearchPhase::Succeeded { Severity::Info } else { Severity::Warning },
        reason: status.reason.as_str(),
        message: text::without_colors(&status.message),
        details: String::new(),
        fields: [("answer".into(), json!(status.answer))].into_iter().collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    #[test]
    fn each_receiver_gets_sentence_of_result() {
        let body_for = |notifications: Value| {
            let search: SoakSearch = serde_json::from_value(json!({
                "metadata": {"name": "s", "namespace": "n", "uid": "u"},
                "spec": {"serviceAccountName": "soak", "runTemplate": {"spec": {}}, "notifications": notifications},
                "status": {"phase": "Succeeded", "message": "<7> is bad", "answer": {"firstBad": "<7>"}},
            }))
            .unwrap();
            announce(&search, search.status.as_ref().unwrap())
                .body(search.spec.notifications.as_ref().unwrap())
                .unwrap()
                .1
        };
        let event = body_for(json!({"secretName": "a"}));
        assert_eq!(
            (&event["type"], &event["data"]["answer"]["firstBad"]),
            (&json!("dev.soak.search.SearchFinished"), &json!("<7>"))
        );
        let chat = body_for(json!({"secretName": "a", "body": {"text": "${run.uid} ${notification.escapedText}"}}));
        assert_eq!(chat, json!({"text": "u SoakSearch n/s: &lt;7&gt; is bad"}));
        let alerts = body_for(json!({"secretName": "a", "type": "Alertmanager"}));
        assert_eq!(
            (&alerts[0]["labels"]["search"], &alerts[0]["annotations"]["summary"]),
            (&json!("s"), &json!("<7> is bad"))
        );
    }
}
