//! Chooses the functions that V8 must not optimize, so that a leak gets its own name.
//!
//! V8 counts the allocations of an inlined function for its caller. A function that is not optimized inlines nothing. It is also slower,
//! so this lasts only while the function hides a growing callee.

use std::collections::BTreeMap;

use super::v8::{Location, Sizes};

/// Growth from which a function is a suspect, in bytes.
const GROWTH: f64 = 1_048_576.0;
/// Maximum number of functions that are held at the same time.
const MAX_HELD: usize = 4;
/// Number of profiles without growth after which a function is released.
const MAX_CALM_PROFILES: u32 = 12;

#[derive(Clone, Copy)]
enum State {
    /// The function can be optimized. `lowest` is the least memory that it has held.
    Free { lowest: f64 },
    /// The function is not optimized. `own` is its memory at that time, and `highest` the most that it has held with its callees.
    Held { own: f64, highest: f64, calm_profiles: u32 },
    /// The function has also grown without optimization, so its name is right.
    Cleared,
}

/// Change of a function.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    Hold(Location),
    Release(Location),
}

/// Functions that hold memory.
#[derive(Default)]
pub(super) struct Suspects(BTreeMap<Location, State>);

impl Suspects {
    /// Returns the changes that follow from another profile.
    pub(super) fn update(&mut self, profile: &BTreeMap<Location, Sizes>) -> Vec<Change> {
        self.0.retain(|location, state| profile.contains_key(location) || matches!(state, State::Held { .. }));
        for location in profile.keys() {
            self.0.entry(location.clone()).or_insert(State::Free { lowest: 0.0 });
        }
        let mut held = self.0.values().filter(|state| matches!(state, State::Held { .. })).count();
        let mut changes = Vec::new();
        for (location, state) in &mut self.0 {
            let next = state.after(profile.get(location).copied().unwrap_or_default());
            match (*state, next) {
                (State::Free { .. }, State::Held { .. }) if held == MAX_HELD => continue,
                (State::Free { .. }, State::Held { .. }) => {
                    held += 1;
                    changes.push(Change::Hold(location.clone()));
                }
                (State::Held { .. }, State::Free { .. } | State::Cleared) => {
                    changes.push(Change::Release(location.clone()));
                }
                _ => {}
            }
            *state = next;
        }
        changes
    }
}

impl State {
    fn after(self, now: Sizes) -> Self {
        match self {
            Self::Free { lowest } if now.own < lowest + GROWTH => Self::Free { lowest: lowest.min(now.own) },
            Self::Free { .. } => Self::Held { own: now.own, highest: now.with_callees, calm_profiles: 0 },
            Self::Held { own, .. } if now.own >= own + GROWTH => Self::Cleared,
            Self::Held { own, highest, .. } if now.with_callees > highest => {
                Self::Held { own, highest: now.with_callees, calm_profiles: 0 }
            }
            Self::Held { calm_profiles: MAX_CALM_PROFILES, .. } => Self::Free { lowest: now.own },
            Self::Held { own, highest, calm_profiles } => Self::Held { own, highest, calm_profiles: calm_profiles + 1 },
            Self::Cleared => Self::Cleared,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(line_number: i64) -> Location {
        Location { script_id: "1".into(), line_number, column_number: 0 }
    }

    /// Returns a profile from the line of each function, its own megabytes and those with its callees.
    fn profile(functions: &[(i64, f64, f64)]) -> BTreeMap<Location, Sizes> {
        let sizes = |own, all| Sizes { own: own * GROWTH, with_callees: all * GROWTH };
        functions.iter().map(|&(line, own, all)| (at(line), sizes(own, all))).collect()
    }

    #[test]
    fn caller_of_inlined_leak_stays_held_and_leaking_function_is_released() {
        let mut suspects = Suspects::default();
        assert_eq!(suspects.update(&profile(&[(1, 0.5, 0.5)])), []);
        assert_eq!(suspects.update(&profile(&[(1, 2.0, 2.0)])), [Change::Hold(at(1))]);
        assert_eq!(suspects.update(&profile(&[(1, 2.0, 4.0), (2, 2.0, 2.0)])), [Change::Hold(at(2))]);
        assert_eq!(suspects.update(&profile(&[(1, 2.0, 6.0), (2, 4.0, 4.0)])), [Change::Release(at(2))]);
        for size in (6..99).map(f64::from) {
            assert_eq!(suspects.update(&profile(&[(1, 2.0, size + 2.0), (2, size, size)])), []);
        }
    }

    #[test]
    fn full_caches_are_released_and_only_few_are_held() {
        let (mut suspects, caches) = (Suspects::default(), profile(&[1, 2, 3, 4, 5, 6].map(|line| (line, 9.0, 9.0))));
        assert_eq!(suspects.update(&caches).len(), MAX_HELD);
        let changes: Vec<Change> = (0..99).flat_map(|_| suspects.update(&caches)).collect();
        assert_eq!(changes.iter().filter(|change| matches!(change, Change::Release(_))).count(), caches.len());
        assert_eq!(suspects.update(&caches), []);
    }
}
