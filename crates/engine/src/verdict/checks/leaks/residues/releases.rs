//! Follows the latest rise of each fault until the container releases it.
//!
//! A total doesn't show whose rise a decrease ends. So a rise counts as kept only if the total has stayed higher, and no decrease of its
//! size has occurred. With the first condition alone, a pool that fills could stand in for a rise that a timeout has released.
//! No pool does that twice by the same amount, so the level alone decides once it has confirmed two rises.

use std::ops::RangeInclusive;

use super::ledger::seconds_between;
use soak_api::checkpoint::{EndedFault, Residue};

/// Multiple of the smallest residue that few pools reach without a burst.
const POOL_FACTOR: f64 = 5.0;
/// Multiple of the smallest residue from which the level can confirm a rise. Smaller gains can be the last ones of pools.
const CONFIRMED_FACTOR: f64 = 4.0;
/// Gains of the level from one occurrence of a fault to the next that confirm its rise, as multiples of that.
const CONFIRMING: RangeInclusive<f64> = 0.8..=1.25;

/// Returns the part of the latest rise that the container still has.
pub(super) fn kept(residue: &Residue) -> f64 {
    if residue.confirmed < 2 {
        return residue.left.min(unreleased(residue));
    }
    // Other faults release what they had borrowed at the time of this rise, so the level may fall back by one rise.
    latest_rise(residue) + residue.left.min(0.0)
}

/// Reduces the latest rise to the part that is still there when its fault occurs again. `can_confirm` is false during the warm-up, and if
/// a timeout has had no time to release it.
pub(super) fn close_rise(residue: &mut Residue, can_confirm: bool) {
    let rise = latest_rise(residue);
    let is_clear = residue.kept_since.is_some() && rise >= CONFIRMED_FACTOR * residue.floor;
    let is_confirmed = can_confirm && is_clear && CONFIRMING.contains(&(residue.left / rise));
    residue.confirmed = if is_confirmed { residue.confirmed.saturating_add(1) } else { 0 };
    let amount = if is_confirmed { residue.left.min(rise) } else { kept(residue) };
    if let Some(rise) = residue.rises.last_mut() {
        rise.amount = amount;
    }
}

pub(super) fn latest_rise(residue: &Residue) -> f64 {
    residue.rises.last().map_or(0.0, |rise| rise.amount)
}

fn unreleased(residue: &Residue) -> f64 {
    latest_rise(residue) - residue.released
}

/// Applies a change to the residues that count the same thing. It has happened during a fault, or else in the calm time, after the
/// reading at `from`.
pub(super) fn apply(residues: &mut [&mut Residue], change: f64, fault: Option<&EndedFault>, from: i64) {
    let is_broken_by = |residue: &Residue| fault.is_some_and(|it| it.clients.is_none() && it.step != residue.step);
    for residue in residues.iter_mut() {
        residue.left += change;
    }
    let mut decrease = -change;
    let mut open: Vec<&mut Residue> =
        residues.iter_mut().map(|it| &mut **it).filter(|it| it.kept_since.is_some() && it.confirmed < 2).collect();
    // A fault that breaks connections empties the pools, and each burst fills them again.
    let is_pool = |it: &Residue| it.is_burst && is_broken_by(it) && -change >= unreleased(it) / 2.0;
    for residue in open.extract_if(.., |it| is_pool(it)) {
        decrease -= unreleased(residue);
        residue.released += unreleased(residue);
    }
    while let Some(index) = find_nearest(&open, decrease) {
        let residue = open.swap_remove(index);
        let share = decrease.min(unreleased(residue));
        decrease -= share;
        // A leak that belongs to a connection vanishes with that, which doesn't show that it would ever be released.
        if is_broken_by(residue) && share >= POOL_FACTOR * residue.floor {
            residue.left -= change;
            (residue.kept_since, residue.was_cleared) = (None, true);
            residue.kept_seconds = residue.rises.last().map_or(0.0, |rise| seconds_between(rise.until, from));
        } else {
            residue.released += share;
        }
    }
}

/// Returns the position of the rise whose size is nearest to that of a decrease, among those of which it is at least half.
fn find_nearest(open: &[&mut Residue], decrease: f64) -> Option<usize> {
    let fits = |residue: &Residue| {
        let rise = unreleased(residue);
        rise.min(decrease) >= residue.floor / 2.0 && decrease >= rise / 2.0
    };
    let distance = |residue: &Residue| (unreleased(residue) / decrease).ln().abs();
    let fitting = open.iter().enumerate().filter(|(_, residue)| fits(residue));
    fitting.min_by(|one, other| distance(one.1).total_cmp(&distance(other.1))).map(|(index, _)| index)
}
