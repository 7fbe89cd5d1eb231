//! Messages of the failures that have no known cause, such as those that a script reports.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Tick;

/// Number of messages that are counted at a time.
const MAX_MESSAGES: usize = 4;

/// Counts of the most frequent messages. A new one replaces the rarest and takes over its count, so a message that more than a quarter
/// of the failures have is never lost (the algorithm Space-Saving).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FailureMessages(BTreeMap<String, u64>);

impl FailureMessages {
    /// Counts failures with a message.
    pub fn add(&mut self, message: &str, mut count: u64) {
        if self.0.len() >= MAX_MESSAGES && !self.0.contains_key(message) {
            let rarest = self.0.iter().min_by_key(|(_, count)| **count).map(|(message, _)| message.clone());
            count = count.saturating_add(rarest.and_then(|message| self.0.remove(&message)).unwrap_or(0));
        }
        let total = self.0.entry(message.to_owned()).or_default();
        *total = total.saturating_add(count);
    }

    /// Adds other counts.
    pub fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(message, count)| self.add(message, *count));
    }

    /// Returns the same counts with changed messages.
    #[must_use]
    pub fn map(&self, change: impl Fn(&str) -> String) -> Self {
        let mut changed = Self::default();
        self.0.iter().for_each(|(message, count)| changed.add(&change(message), *count));
        changed
    }

    /// Returns the message with the highest count.
    pub fn most_frequent(&self) -> Option<&str> {
        self.0.iter().max_by_key(|(_, count)| **count).map(|(message, _)| message.as_str())
    }

    /// Returns whether no message was counted.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether the messages are within the limits of a worker.
    pub(super) fn is_valid(&self) -> bool {
        self.0.len() <= MAX_MESSAGES && self.0.keys().all(|message| message.len() <= Tick::MAX_MESSAGE_BYTES)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frequent_message_is_found_among_unique_ones_also_if_it_starts_late() {
        let mut total = FailureMessages::default();
        for second in 0..100 {
            let mut tick = FailureMessages::default();
            tick.add("the database did not respond", if second < 50 { 0 } else { 8 });
            (0..5).for_each(|order| tick.add(&format!("order {second}-{order} is missing"), 1));
            total.merge(&tick);
        }
        assert!(total.is_valid());
        assert_eq!(total.most_frequent(), Some("the database did not respond"));
    }
}
