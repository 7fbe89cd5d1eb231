//! Course of one resource and of its sites, in a size that doesn't depend on the time.

use std::{collections::BTreeMap, net::IpAddr};

use super::changes::ReportedSites;
use soak_analysis::late_rise;
use soak_api::{
    checkpoint::{Frame, Gap, Reading, Resource, ResourceSeries, Site, SiteChange, Track, WaitGroup, Waits},
    text,
};

/// Maximum number of sites whose course is kept.
const MAX_TRACKED: usize = 256;
/// Maximum number of sites in a snapshot. When there are more, the smaller half is dropped.
const MAX_COUNTED: usize = 4 * MAX_TRACKED;
/// Number of places in a series that are reserved for sites of the program.
const OWN_SITES: usize = 3;

/// Part of a resource that a site holds at one time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Share {
    pub(super) value: f64,
    /// Number of objects of a class.
    pub(super) objects: Option<f64>,
    pub(super) is_generic: bool,
    pub(super) peer: Option<IpAddr>,
    /// Largest stack, with its value.
    stack: (Vec<Frame>, f64),
}

impl Share {
    pub(super) fn without_stack(&self) -> Self {
        Self { stack: (Vec::new(), 0.0), ..*self }
    }
}

/// Sites of a resource at one time.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Snapshot<'a> {
    ignore: &'a [String],
    shares: BTreeMap<String, Share>,
    ignored: f64,
    /// Sum of all sites, including ignored ones.
    pub(super) total: f64,
}

impl<'a> Snapshot<'a> {
    pub(super) fn new(ignore: &'a [String]) -> Self {
        Self { ignore, ..Self::default() }
    }

    /// Adds a value of a site that has no stack.
    pub(super) fn add(&mut self, name: &str, is_generic: bool, value: f64) {
        self.add_stack(name, is_generic, value, &[]);
    }

    /// Adds sockets whose name can have the address of a peer.
    pub(super) fn add_peer(&mut self, name: &str, peer: Option<IpAddr>, value: f64) {
        self.add(name, false, value);
        if let Some(share) = self.shares.get_mut(name) {
            share.peer = peer;
        }
    }

    /// Adds the objects of a class.
    pub(super) fn add_class(&mut self, name: &str, is_generic: bool, bytes: f64, objects: f64) {
        self.add(name, is_generic, bytes);
        if let Some(share) = self.shares.get_mut(name) {
            *share.objects.get_or_insert(0.0) += objects;
        }
    }

    /// Returns the largest sites, largest first.
    pub(super) fn largest_groups(&self) -> Vec<WaitGroup> {
        let mut all: Vec<_> = self.shares.iter().filter(|(_, share)| share.value >= 0.5).collect();
        all.sort_by(|(_, one), (_, other)| other.value.total_cmp(&one.value));
        let group = |(name, share): (&String, &Share)| WaitGroup {
            name: name.clone(),
            count: share.value.round(),
            stack: share.stack.0.clone(),
            peer: share.peer,
        };
        all.into_iter().take(Waits::MAX_GROUPS).map(group).collect()
    }

    /// Adds all sites of another snapshot as one generic site.
    pub(super) fn add_part(&mut self, name: &str, part: &Snapshot<'_>) {
        self.add(name, true, part.total - part.ignored);
        self.total += part.ignored;
        self.ignored += part.ignored;
    }

    /// Adds a stack, innermost frame first.
    pub(super) fn add_stack(&mut self, name: &str, is_generic: bool, value: f64, frames: &[soak_pprof::Frame<'_>]) {
        self.total += value;
        let is_ignored =
            |part: &String| name.contains(part) || frames.iter().any(|frame| frame.function.contains(part));
        if self.ignore.iter().any(is_ignored) {
            self.ignored += value;
            return;
        }
        let share = self.shares.entry(text::cut(name, ResourceSeries::MAX_NAME_BYTES)).or_default();
        share.value += value;
        share.is_generic = is_generic;
        if value > share.stack.1 {
            let own = |frame: &soak_pprof::Frame<'_>| Frame {
                function: text::cut(&frame.function, ResourceSeries::MAX_NAME_BYTES),
                file: text::tail(&frame.file, ResourceSeries::MAX_NAME_BYTES).to_owned(),
                line: frame.line,
            };
            // The frame that names the site must remain, with its callers.
            let named = frames.iter().position(|frame| name.starts_with(&format!("{} (", frame.function))).unwrap_or(0);
            let kept = frames
                .iter()
                .skip(named.saturating_sub(ResourceSeries::MAX_FRAMES / 2))
                .take(ResourceSeries::MAX_FRAMES);
            share.stack = (kept.map(own).collect(), value);
        }
        if self.shares.len() > MAX_COUNTED {
            self.keep_largest(MAX_COUNTED / 2, |_| false);
        }
    }

    /// Keeps `count` sites. Up to half of the places go to sites of the program, because a small object of it often holds large arrays.
    fn keep_largest(&mut self, count: usize, is_kept: impl Fn(&str) -> bool) {
        let mut all: Vec<_> = std::mem::take(&mut self.shares).into_iter().collect();
        all.sort_by(|(_, one), (_, other)| other.value.total_cmp(&one.value));
        let mut own_places = all.iter().filter(|(_, share)| !share.is_generic).count().min(count / 2);
        let mut other_places = count - own_places;
        for (name, share) in all {
            let places = if share.is_generic || own_places == 0 { &mut other_places } else { &mut own_places };
            if *places > 0 || is_kept(&name) {
                *places = places.saturating_sub(1);
                self.shares.insert(name, share);
            }
        }
    }

    #[cfg(test)]
    pub(super) fn sites(&self) -> Vec<(&str, bool, f64)> {
        self.shares.iter().map(|(name, share)| (name.as_str(), share.is_generic, share.value)).collect()
    }
}

/// Course of a resource.
pub(super) struct Tracker {
    total: Track,
    /// Course of a site that has held nothing so far.
    empty: Track,
    sites: BTreeMap<String, Site>,
    /// Whether the latest snapshot had ignored sites. The total is then known only from snapshots.
    has_ignored_sites: bool,
    has_had_peer: bool,
    /// Latest value, including ignored sites.
    pub(super) latest: Option<f64>,
    pub(super) limit: Option<f64>,
    pub(super) gap: Option<Gap>,
    /// Largest sites of the latest snapshot.
    pub(super) largest_groups: Vec<WaitGroup>,
    reported: ReportedSites,
    /// Time, total and changes of the latest snapshot, until they are printed.
    unprinted: Option<(i64, f64, Vec<SiteChange>)>,
}

impl Tracker {
    /// Creates a tracker for samples that are at least `width` milliseconds apart.
    pub(super) fn new(width: u64) -> Self {
        let empty = Track::new(width);
        Self {
            total: empty.clone(),
            empty,
            sites: BTreeMap::new(),
            has_ignored_sites: false,
            has_had_peer: false,
            latest: None,
            limit: None,
            gap: None,
            largest_groups: Vec::new(),
            reported: ReportedSites::default(),
            unprinted: None,
        }
    }

    /// Adds a sample without sites.
    pub(super) fn add_total(&mut self, millis: i64, value: f64) {
        self.latest = Some(value);
        if !self.has_ignored_sites {
            self.total.record(millis, value);
        }
    }

    pub(super) fn add_snapshot(&mut self, millis: i64, mut snapshot: Snapshot<'_>) {
        self.latest = Some(snapshot.total);
        self.has_ignored_sites = snapshot.ignored > 0.0;
        self.has_had_peer |= snapshot.shares.values().any(|share| share.peer.is_some_and(|peer| !peer.is_loopback()));
        let total = (snapshot.total - snapshot.ignored).max(0.0);
        self.total.record(millis, total);
        self.largest_groups = snapshot.largest_groups();
        self.unprinted = Some((millis, total.round(), self.reported.take_changes(&snapshot.shares)));
        snapshot.keep_largest(MAX_TRACKED / 2, |name| self.sites.contains_key(name));
        for site in self.sites.values_mut().filter(|site| !snapshot.shares.contains_key(&site.name)) {
            site.track.record(millis, 0.0);
        }
        for (name, Share { value, is_generic, peer, stack: (stack, _), objects: _ }) in snapshot.shares {
            let track = self.sites.remove(&name).map_or_else(|| self.empty.clone(), |site| site.track);
            let site = self.sites.entry(name.clone()).or_insert(Site { name, stack, is_generic, peer, track });
            site.track.record(millis, value);
        }
        self.empty.record(millis, 0.0);
        while self.sites.len() > MAX_TRACKED {
            let smallest = self.sites.values().min_by(|one, other| one.track.last.total_cmp(&other.track.last));
            let name = smallest.map_or_default(|site| site.name.clone());
            self.sites.remove(&name);
        }
    }

    /// Returns the reading of the latest snapshot, but only once.
    pub(super) fn take_reading(&mut self, resource: &Resource) -> Option<Reading> {
        let (at, total, changes) = self.unprinted.take()?;
        Some(Reading { resource: resource.clone(), at, total, changes })
    }

    /// Returns the course with the sites that have grown most.
    pub(super) fn series(&self, resource: &Resource) -> ResourceSeries {
        // A site that has stopped growing at a limit matters too.
        let growth = |site: &Site| late_rise(&site.track.series).max((site.track.last - site.track.first) / 10.0);
        let mut grown: Vec<(f64, &Site)> =
            self.sites.values().map(|it| (growth(it), it)).filter(|it| it.0 > 0.0).collect();
        grown.sort_by(|one, other| other.0.total_cmp(&one.0));
        let (first, rest) = grown.split_at(grown.len().min(ResourceSeries::MAX_SITES - OWN_SITES));
        let own = rest.iter().filter(|(_, site)| !site.is_generic).take(OWN_SITES);
        ResourceSeries {
            resource: resource.clone(),
            total: self.total.clone(),
            limit: self.limit,
            sites: first.iter().chain(own).map(|(_, site)| (*site).clone()).collect(),
            has_had_peer: self.has_had_peer,
            gap: self.gap.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{
        super::protocol::{Line, MAX_LINE_BYTES},
        *,
    };

    #[test]
    fn small_class_of_program_is_tracked_among_larger_ones_of_runtime() {
        let mut tracker = Tracker::new(5_000);
        for round in 1..20 {
            let mut snapshot = Snapshot::default();
            (0..500).for_each(|class| snapshot.add(&format!("java.Class{class}"), true, 1e6));
            snapshot.add("shop.Receipt", false, f64::from(16 * round));
            tracker.add_snapshot(i64::from(round) * 5_000, snapshot);
        }
        assert_eq!(tracker.series(&Resource::Heap).sites[0].name, "shop.Receipt");
    }

    #[test]
    fn month_of_changing_sites_fits_into_line_and_names_leak() {
        let mut tracker = Tracker::new(5_000);
        let ignore = ["Cache".to_owned()];
        let frames =
            vec![soak_pprof::Frame { function: "\"".repeat(500).into(), file: "\n".repeat(500).into(), line: 1 }; 20];
        for round in 0..240 {
            let mut snapshot = Snapshot::new(&ignore);
            for site in 0..40 {
                snapshot.add_stack(&format!("{round}/{site}"), true, 50.0, &frames[..usize::from(round > 230) * 20]);
                snapshot.add_stack(
                    &format!("byte{site}[]"),
                    true,
                    f64::from(round),
                    &frames[..usize::from(round > 230) * 20],
                );
            }
            snapshot.add("shop.Receipt", false, f64::from(round) / 2.0);
            snapshot.add("shop.CacheEntry", false, f64::from(round) * 1e6);
            tracker.add_snapshot(i64::from(round) * 3 * 3_600_000, snapshot);
        }
        assert!(tracker.sites.len() <= MAX_TRACKED);
        let line = Line::Series(tracker.series(&Resource::Heap)).encode();
        let Line::Series(series) = serde_json::from_str(&line).unwrap() else { unreachable!() };
        assert!(line.len() <= MAX_LINE_BYTES, "{line}");
        assert!(series.total.last < 1e6, "{line}");
        assert!(tracker.latest > Some(1e6), "{line}");
        let own: Vec<_> = series.sites.iter().filter(|site| !site.is_generic).map(|site| &*site.name).collect();
        assert_eq!(own, ["shop.Receipt"]);
    }
}
