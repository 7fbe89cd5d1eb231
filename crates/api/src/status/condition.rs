//! Conditions in the format of Kubernetes.

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Status of a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum ConditionStatus {
    /// The condition is true.
    True,
    /// The condition is false.
    False,
    /// The status can't be determined yet.
    Unknown,
}

/// Condition of an object, in the format of `metav1.Condition`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Condition {
    /// Type of the condition, such as `Succeeded`.
    #[serde(rename = "type")]
    #[schemars(length(max = 64))]
    pub type_: String,
    /// Status of the condition: `True`, `False` or `Unknown`.
    pub status: ConditionStatus,
    /// Generation of the spec that the condition describes, or -1 if it is unknown.
    #[serde(default = "unobserved")]
    pub observed_generation: i64,
    /// Time at which `status` last changed.
    pub last_transition_time: DateTime<Utc>,
    /// Machine-readable reason in CamelCase.
    #[schemars(length(max = 128))]
    pub reason: String,
    /// Human-readable description of the cause.
    #[schemars(length(max = 4096))]
    pub message: String,
}

/// Returns the observed generation of an object that was not reconciled yet.
pub const fn unobserved() -> i64 {
    -1
}

/// Adds a condition, or replaces the one with the same type. The transition time changes only if the status changes.
pub fn set(conditions: &mut Vec<Condition>, new: Condition) {
    match conditions.iter_mut().find(|old| old.type_ == new.type_) {
        Some(old) if old.status == new.status => {
            *old = Condition { last_transition_time: old.last_transition_time, ..new };
        }
        Some(old) => *old = new,
        None => conditions.push(new),
    }
}

/// Returns the condition with a type.
pub fn find<'a>(conditions: &'a [Condition], type_: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.type_ == type_)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn condition(status: ConditionStatus, seconds: i64) -> Condition {
        Condition {
            type_: "Succeeded".into(),
            status,
            observed_generation: 1,
            last_transition_time: DateTime::from_timestamp(seconds, 0).unwrap(),
            reason: "Running".into(),
            message: format!("at {seconds}"),
        }
    }

    #[test]
    fn transition_time_changes_only_with_status() {
        let mut conditions = Vec::new();
        set(&mut conditions, condition(ConditionStatus::Unknown, 1));
        set(&mut conditions, condition(ConditionStatus::Unknown, 2));
        assert_eq!(conditions[0].last_transition_time.timestamp(), 1);
        assert_eq!(conditions[0].message, "at 2");
        set(&mut conditions, condition(ConditionStatus::True, 3));
        assert_eq!(conditions[0].last_transition_time.timestamp(), 3);
        assert_eq!(conditions.len(), 1);
    }
}
