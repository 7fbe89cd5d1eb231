//! Changes of the sites of a resource. A reading has only the largest ones, and the others add up until they are among them.

use std::collections::BTreeMap;

use super::tracker::Share;
use soak_api::checkpoint::{Reading, SiteChange};

/// Number of changes that are chosen by their amount, among all sites and again among those of the program.
const BY_AMOUNT: usize = 6;
/// Smallest change of the objects of a class that is worth a place.
const MIN_OBJECTS: f64 = 8.0;

/// Sites as the reader of the log knows them.
#[derive(Default)]
pub(super) struct ReportedSites(Option<BTreeMap<String, Share>>);

impl ReportedSites {
    /// Returns the largest differences between the sites of a snapshot and the reported ones, and marks them as reported.
    pub(super) fn take_changes(&mut self, shares: &BTreeMap<String, Share>) -> Vec<SiteChange> {
        let Some(reported) = &mut self.0 else {
            self.0 = Some(shares.iter().map(|(name, share)| (name.clone(), share.without_stack())).collect());
            return Vec::new();
        };
        let current = shares.iter().map(|(name, share)| difference(name, reported.get(name), Some(share)));
        let vanished = reported.iter().filter(|(name, _)| !shares.contains_key(*name));
        let vanished = vanished.map(|(name, share)| difference(name, Some(share), None));
        let changes = select(current.chain(vanished).filter(|it| it.amount.abs() >= 0.5).collect());
        for SiteChange { site, .. } in &changes {
            match shares.get(site) {
                Some(share) => reported.insert(site.clone(), share.without_stack()),
                None => reported.remove(site),
            };
        }
        // A program can have new names all the time.
        if reported.len() > 2 * shares.len() + Reading::MAX_CHANGES {
            reported.retain(|name, _| shares.contains_key(name));
        }
        changes
    }
}

fn difference(site: &str, old: Option<&Share>, new: Option<&Share>) -> SiteChange {
    let amount = |share: Option<&Share>| share.map_or(0.0, |it| it.value);
    let objects = |share: Option<&Share>| share.and_then(|it| it.objects);
    let has_objects = objects(new.or(old)).is_some();
    SiteChange {
        site: site.to_owned(),
        amount: (amount(new) - amount(old)).round(),
        objects: has_objects.then(|| objects(new).unwrap_or(0.0) - objects(old).unwrap_or(0.0)),
        is_generic: new.or(old).is_some_and(|it| it.is_generic),
        peer: new.or(old).and_then(|it| it.peer),
    }
}

/// Keeps the largest changes. Objects of a few bytes hardly move a heap, so classes of the program are also ranked by their number.
fn select(mut all: Vec<SiteChange>) -> Vec<SiteChange> {
    all.sort_by(|one, other| other.amount.abs().total_cmp(&one.amount.abs()));
    let mut selected: Vec<SiteChange> = all.drain(..all.len().min(BY_AMOUNT)).collect();
    all.retain(|it| !it.is_generic);
    selected.extend(all.drain(..all.len().min(BY_AMOUNT)));
    let objects = |it: &SiteChange| it.objects.unwrap_or(0.0).abs();
    all.retain(|it| objects(it) >= MIN_OBJECTS);
    all.sort_by(|one, other| objects(other).total_cmp(&objects(one)));
    selected.extend(all);
    selected.truncate(Reading::MAX_CHANGES);
    selected
}

#[cfg(test)]
mod tests {
    use super::super::tracker::{Snapshot, Tracker};
    use soak_api::checkpoint::Resource;

    #[test]
    fn small_class_is_reported_by_its_objects_and_no_change_is_lost() {
        let mut tracker = Tracker::new(5_000);
        let mut changes = Vec::new();
        for round in 0..40 {
            let step = f64::from(round.min(1));
            let mut snapshot = Snapshot::default();
            for class in 0..100 {
                snapshot.add_class(&format!("shop.Buffer{class}"), false, 1e6 * (1.0 + step), 1.0 + step);
            }
            snapshot.add_class("shop.Timer", false, 16.0 * 170.0 * step, 170.0 * step);
            tracker.add_snapshot(i64::from(round) * 5_000, snapshot);
            changes.push(tracker.take_reading(&Resource::Heap).unwrap().changes);
        }
        assert!(changes[1].iter().any(|it| it.site == "shop.Timer" && it.objects == Some(170.0)), "{:?}", changes[1]);
        assert_eq!(changes.concat().len(), 101);
    }
}
