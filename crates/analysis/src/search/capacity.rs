//! Highest load that holds. The load doubles until it fails, so the system never gets more than twice its capacity. Then the gap is halved.

use std::collections::BTreeMap;

/// Number of runs with the same result that confirm a bound. A single run can fail for another cause.
const CONFIRMATIONS: u32 = 2;

/// State of the search after the runs so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Highest load below `fails` at which most runs have succeeded.
    pub holds: Option<u32>,
    /// Lowest load at which most runs have failed.
    pub fails: Option<u32>,
    /// Load to test next. `None` if the search is complete.
    pub next: Option<u32>,
}

/// Returns the state of a search from `min` to `max`. `runs` has the load of each run, and whether it succeeded. `precision` is the
/// accepted gap as a share of the lower bound.
pub fn bounds((min, max): (u32, u32), precision: f64, runs: &[(u32, bool)]) -> Bounds {
    let mut loads = BTreeMap::<u32, (u32, u32)>::new();
    for (load, has_held) in runs {
        let (held, failed) = loads.entry(*load).or_default();
        *(if *has_held { held } else { failed }) += 1;
    }
    let fails = loads.iter().find(|(_, (held, failed))| failed > held).map(|(load, _)| *load);
    let mut lower = loads.iter().filter(|(load, _)| fails.is_none_or(|fails| **load < fails));
    let holds = lower.rfind(|(_, (held, failed))| held > failed).map(|(load, _)| *load);
    let tied = loads.iter().find(|(_, (held, failed))| held == failed).map(|(load, _)| *load);
    let new = match (holds, fails) {
        (None, None) => Some(min),
        (None, Some(_)) => None,
        (Some(holds), None) => (holds < max).then(|| holds.saturating_mul(2).max(1).min(max)),
        (Some(holds), Some(fails)) => {
            (f64::from(fails - holds) > (precision * f64::from(holds)).max(1.0)).then(|| holds.midpoint(fails))
        }
    };
    let unconfirmed =
        [fails, holds].into_iter().flatten().find(|load| loads[load].0.max(loads[load].1) < CONFIRMATIONS);
    Bounds { holds, fails, next: tied.or(new).or(unconfirmed) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `holds` gets the load and the number of earlier runs.
    fn search(holds: impl Fn(u32, usize) -> bool) -> (Bounds, Vec<(u32, bool)>) {
        let mut runs = Vec::new();
        loop {
            let state = bounds((10, 1_000), 0.05, &runs);
            let Some(load) = state.next else { return (state, runs) };
            runs.push((load, holds(load, runs.len())));
        }
    }

    #[test]
    fn bounds_enclose_capacity_and_load_stays_below_its_double() {
        for capacity in 10..1_000 {
            let (state, runs) = search(|load, _| load <= capacity);
            let (holds, fails) = state.holds.zip(state.fails).unwrap();
            assert!(holds <= capacity, "{state:?}");
            assert!(capacity < fails, "{state:?}");
            assert!(fails - holds <= (holds / 20).max(1), "{state:?}");
            assert!(runs.iter().all(|(load, _)| *load <= 2 * capacity), "{runs:?}");
        }
    }

    #[test]
    fn one_wrong_result_does_not_change_answer() {
        for wrong in 0..20 {
            let (state, _) = search(|load, run| (load <= 300) != (run == wrong));
            assert!(state.holds.is_some_and(|it| (285..=300).contains(&it)), "run {wrong}: {state:?}");
        }
    }

    #[test]
    fn capacity_outside_of_range_has_one_bound() {
        assert_eq!(search(|_, _| true).0, Bounds { holds: Some(1_000), fails: None, next: None });
        assert_eq!(search(|_, _| false).0, Bounds { holds: None, fails: Some(10), next: None });
    }
}
