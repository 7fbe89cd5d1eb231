//! Causes in data of formats 1 to 3, which stored only messages. This is the only code that takes a message of the operator apart.
//!
//! Each type gets its cause when it is deserialized, in the same way as in [`read`](super::read). The patterns here are those of the released
//! messages, so they never change.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{
    Reason,
    checkpoint::{Cause, CycleSummary, Failure, Termination},
    records::Verdict,
    status::search::{RunOutcome, SearchRun},
};

/// Returns the failure that a released `REASON: MESSAGE` describes.
fn read_message(text: &str) -> Option<Failure> {
    let (reason, message) = text.split_once(": ")?;
    let reason = Reason::from(reason);
    let (first, rest) = message.split_once(": ").unwrap_or((message, ""));
    let words: Vec<&str> = first.splitn(4, ' ').collect();
    let cause = match words[..] {
        ["Alert", name, ..] if let Some((monitor, alert)) = name.split_once('/') => {
            Cause::Alert { monitor: monitor.into(), alert: alert.into() }
        }
        ["check", ..] if let Some(check) = first["check".len()..].strip_suffix(" failed") => {
            Cause::Check { check: check.trim_start().into() }
        }
        ["load", load] if rest.contains("which reaches stopAtFailureRate") => {
            Cause::FailedRequests { load: load.into() }
        }
        ["load", load] if reason == Reason::LoadFailed => Cause::Load { load: load.into() },
        [phase] if !rest.is_empty() => match rest.strip_prefix("step ").and_then(|it| it.split([' ', ':']).next()) {
            Some(step) => Cause::Step { phase: phase.into(), step: step.into() },
            None => Cause::Phase { phase: phase.into() },
        },
        _ => Cause::Other,
    };
    Some(Failure { reason, message: message.into(), cause: cause.into(), ..Failure::default() })
}

/// Removes the advice with which releases up to format 5 have ended the message about a missing recovery. A restart can make it wrong.
pub fn without_advice(message: &str) -> &str {
    message.trim_end_matches("; set a socket timeout, keepalive or TCP_USER_TIMEOUT")
}

fn cause_of(reason: &Reason, message: &str) -> Cause {
    read_message(&format!("{reason}: {message}")).map_or(Cause::Other, |failure| *failure.cause)
}

macro_rules! serialize_unchanged {
    ($($type:ty),+) => {$(
        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                Self::serialize(self, serializer)
            }
        }
    )+};
}

macro_rules! deserialize_with_cause {
    ($($type:ty),+) => {$(
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                type Current = $type;
                #[derive(Deserialize)]
                struct Stored {
                    cause: Option<Cause>,
                    #[serde(flatten, with = "Current")]
                    rest: Current,
                }
                let Stored { cause, rest } = Stored::deserialize(deserializer)?;
                Ok(Self { cause: cause.unwrap_or_else(|| cause_of(&rest.reason, &rest.message)).into(), ..rest })
            }
        }
    )+};
}

serialize_unchanged!(CycleSummary, Failure, SearchRun, Termination, Verdict);
deserialize_with_cause!(Failure, Termination, Verdict);

impl<'de> Deserialize<'de> for CycleSummary {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let stored = Self::deserialize(deserializer)?;
        Ok(Self { failure: stored.failure.or_else(|| read_message(&stored.reason)), ..stored })
    }
}

impl<'de> Deserialize<'de> for SearchRun {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut run = Self::deserialize(deserializer)?;
        if run.outcome == Some(RunOutcome::Skipped) && run.skip_reason.is_none() {
            run.skip_reason = read_message(&run.cause).map(|failure| failure.reason);
        }
        Ok(run)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn released_messages_get_their_causes() {
        let phase = || "buy".to_owned();
        let cases = [
            ("NonZeroExit", "buy: step group/a: exit code 1", Cause::Step { phase: phase(), step: "group/a".into() }),
            ("Timeout", "buy: phase buy did not finish within 1m; step a runs", Cause::Phase { phase: phase() }),
            (
                "AlertFiring",
                "Alert pods/Restarted (a: b) fired: x",
                Cause::Alert { monitor: "pods".into(), alert: "Restarted".into() },
            ),
            (
                "CriteriaNotMet",
                "check web/a p(95)<1 failed: P95 is 2 s",
                Cause::Check { check: "web/a p(95)<1".into() },
            ),
            ("CriteriaNotMet", "1 of 2 cycles succeeded; cycle 2: Timeout: buy: step a: late", Cause::Other),
            ("LoadFailed", "load web: none of the first requests succeeded", Cause::Load { load: "web".into() }),
            (
                "LoadFailed",
                "load web: 60 % of the recent requests failed, which reaches stopAtFailureRate",
                Cause::FailedRequests { load: "web".into() },
            ),
        ];
        for (reason, message, cause) in cases {
            let failure: Failure = serde_json::from_value(json!({"reason": reason, "message": message})).unwrap();
            assert_eq!(*failure.cause, cause, "{message}");
            let cycle = json!({
                "number": 1, "outcome": "Failed", "reason": format!("{reason}: {message}"),
                "startedAt": "2026-01-01T00:00:00Z", "durationMilliseconds": 1, "digest": "",
            });
            assert_eq!(serde_json::from_value::<CycleSummary>(cycle).unwrap().failure, Some(failure));
        }
    }

    #[test]
    fn stored_cause_wins_over_message() {
        let failure = Failure { message: "buy: step a: late".into(), exit_code: Some(1), ..Failure::default() };
        assert_eq!(serde_json::from_value::<Failure>(json!(failure)).unwrap(), failure);
        let later = json!({"reason": "Timeout", "message": "buy: step a: late", "cause": {"kind": "OfLaterRelease"}});
        assert_eq!(*serde_json::from_value::<Failure>(later).unwrap().cause, Cause::Other);
    }

    #[test]
    fn released_run_of_search_gets_reason_of_skip() {
        let run = json!({"name": "a", "candidate": 0, "outcome": "Skipped", "cause": "LeftBehind: a-kill"});
        assert_eq!(serde_json::from_value::<SearchRun>(run).unwrap().skip_reason, Some(Reason::LeftBehind));
    }
}
