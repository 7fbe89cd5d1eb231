//! Notifications about a run that the receiver has not accepted yet.

use chrono::{DateTime, TimeDelta, Utc};
use serde::{Deserialize, Serialize};

use super::RecordRef;
use crate::{Reason, spec::monitor::Severity};

/// Subject of a notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, strum::IntoStaticStr)]
pub enum NotificationKind {
    /// A cycle failed after a successful one, or as the first one.
    CycleFailed,
    /// A cycle succeeded after failed ones.
    Recovered,
    /// An alert started to fire.
    AlertFiring,
    /// A fault could not be reverted.
    FaultNotReverted,
    /// The run has a verdict.
    RunFinished,
}

impl NotificationKind {
    /// Returns the name that receivers see.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Notification about a run.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Notification {
    /// Number of the run attempt and of the notification, such as `1-3`. A repeated notification has the same ID.
    pub id: String,
    /// Subject of the notification.
    pub kind: NotificationKind,
    /// Time of the event.
    pub at: DateTime<Utc>,
    /// Severity of the event.
    pub severity: Severity,
    /// Machine-readable reason in CamelCase.
    pub reason: Reason,
    /// Human-readable description of the event.
    pub message: String,
    /// Alert or injection that the notification is about.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub subject: String,
    /// Section during which the event occurred, or whose failure explains the verdict.
    pub record: Option<RecordRef>,
    /// Number of earlier notifications that this one replaces, because there were too many.
    #[serde(default, skip_serializing_if = "super::is_zero")]
    pub omitted: u32,
    /// Time from which the notification can be sent. Unset while it waits, because there were too many within an hour.
    pub released_at: Option<DateTime<Utc>>,
}

impl Notification {
    /// Returns the time at which the alert about the event ends in Alertmanager, or `None` if it lasts until the run ends it.
    pub fn alert_end(&self) -> Option<DateTime<Utc>> {
        let hours = match self.kind {
            NotificationKind::CycleFailed => return None,
            NotificationKind::Recovered => 0,
            NotificationKind::RunFinished if self.severity == Severity::Info => 0,
            NotificationKind::AlertFiring => 1,
            NotificationKind::FaultNotReverted | NotificationKind::RunFinished => 24,
        };
        Some(self.at + TimeDelta::hours(hours))
    }
}

/// State of the notifications about a run attempt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NotificationState {
    /// Number of notifications that were created.
    #[serde(default)]
    pub count: u32,
    /// Notifications that the receiver has not accepted yet, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pending: Vec<Notification>,
    /// Times of the latest notifications that count towards the hourly limit, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub counted_at: Vec<DateTime<Utc>>,
    /// Notifications whose alerts in Alertmanager may not have ended, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub alerts: Vec<Notification>,
}

impl NotificationState {
    /// Returns whether there was no notification yet.
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }
}
