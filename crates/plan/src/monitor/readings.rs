//! Latest readings of one inspector.

use std::{collections::VecDeque, net::IpAddr, sync::Arc};

use chrono::{DateTime, Utc};

use soak_analysis::load::TimeSpan;
use soak_api::checkpoint::{CallSample, CpuProfile, CpuSample, Reading, Resource, ServerCalls, SiteChange, Waits};

/// Maximum number of CPU samples. At the shortest interval, they cover the longest pause of the loads.
const MAX_CPU_SAMPLES: usize = 128;
/// Maximum number of samples of the connections.
const MAX_CALL_SAMPLES: usize = 96;
/// Maximum number of CPU profiles.
const MAX_CPU_PROFILES: usize = 4;

/// Latest readings of one inspector, oldest first. At the default interval, they cover about ten minutes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Readings {
    all: VecDeque<Arc<Reading>>,
    bytes: usize,
    cpu: VecDeque<CpuSample>,
    calls: VecDeque<Arc<CallSample>>,
    cpu_profiles: VecDeque<Arc<(TimeSpan, CpuProfile)>>,
    /// Milliseconds by which the clock of the operator is ahead of that of the node.
    clock_offset: Option<i64>,
    /// Places at which the program has waited at the latest sample.
    pub waits: Option<Waits>,
}

impl Readings {
    /// Maximum memory of the readings in bytes.
    pub const MAX_BYTES: usize = 256 << 10;

    /// Adds a reading, unless it is older than the latest one of its resource.
    pub fn add(&mut self, reading: Reading) {
        if self.of(&reading.resource).next_back().is_some_and(|latest| latest.at >= reading.at) {
            return;
        }
        self.bytes += size(&reading);
        self.all.push_back(Arc::new(reading));
        while self.bytes > Self::MAX_BYTES
            && let Some(oldest) = self.all.pop_front()
        {
            self.bytes -= size(&oldest);
        }
    }

    /// Adds a sample of the CPU. Returns false if it is not newer than the latest one.
    pub fn add_cpu(&mut self, sample: CpuSample) -> bool {
        let is_new = self.cpu.back().is_none_or(|latest| latest.until < sample.until);
        self.cpu.extend(is_new.then_some(sample));
        self.cpu.drain(..self.cpu.len().saturating_sub(MAX_CPU_SAMPLES));
        is_new
    }

    /// Adds a sample of the connections, unless it is older than the latest one.
    pub fn add_calls(&mut self, sample: CallSample) {
        if self.calls.back().is_none_or(|latest| latest.until < sample.until) {
            self.calls.push_back(Arc::new(sample));
            self.calls.drain(..self.calls.len().saturating_sub(MAX_CALL_SAMPLES));
        }
    }

    /// Returns the latest samples of the connections, oldest first.
    pub fn calls(&self) -> impl DoubleEndedIterator<Item = &CallSample> + Clone {
        self.calls.iter().map(|sample| &**sample)
    }

    /// Gives the servers in these samples the names of their Services.
    pub fn name_servers<'a>(&mut self, find: impl Fn(IpAddr) -> Option<&'a String>) {
        let lacks_name = |server: &ServerCalls| server.service.is_none() && find(server.address.ip()).is_some();
        for sample in self.calls.iter_mut().filter(|sample| sample.servers.iter().any(lacks_name)) {
            for server in &mut Arc::make_mut(sample).servers {
                server.service = find(server.address.ip()).cloned();
            }
        }
    }

    /// Adds a CPU profile with its time. Returns false if it is not newer than the latest one.
    pub fn add_cpu_profile(&mut self, time: TimeSpan, profile: CpuProfile) -> bool {
        let is_new = self.cpu_profiles.back().is_none_or(|latest| latest.0.last < time.last);
        self.cpu_profiles.extend(is_new.then(|| Arc::new((time, profile))));
        self.cpu_profiles.drain(..self.cpu_profiles.len().saturating_sub(MAX_CPU_PROFILES));
        is_new
    }

    /// Returns the latest samples of the CPU, oldest first.
    pub fn cpu(&self) -> impl DoubleEndedIterator<Item = &CpuSample> + Clone {
        self.cpu.iter()
    }

    /// Returns the latest CPU profiles with their times.
    pub fn cpu_profiles(&self) -> impl Iterator<Item = &(TimeSpan, CpuProfile)> {
        self.cpu_profiles.iter().map(|profile| &**profile)
    }

    /// Compares the clocks by a line of the log. The line that has arrived fastest gives the best estimate.
    pub fn compare_clocks(&mut self, written_at: DateTime<Utc>, received_at: DateTime<Utc>) {
        let offset = (received_at - written_at).num_milliseconds();
        self.clock_offset = Some(self.clock_offset.map_or(offset, |known| known.min(offset)));
    }

    /// Converts a time of the operator to that of readings.
    pub fn node_time(&self, time: DateTime<Utc>) -> i64 {
        time.timestamp_millis().saturating_sub(self.clock_offset.unwrap_or(0))
    }

    /// Converts a time of readings to that of the operator, in milliseconds.
    pub fn operator_time(&self, time: i64) -> i64 {
        time.saturating_add(self.clock_offset.unwrap_or(0))
    }

    /// Returns the readings of all resources.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Reading> {
        self.all.iter().map(|reading| &**reading)
    }

    /// Returns the readings of a resource.
    pub fn of<'a>(&'a self, resource: &Resource) -> impl DoubleEndedIterator<Item = &'a Reading> + use<'a> {
        let resource = resource.clone();
        self.all().filter(move |reading| reading.resource == resource)
    }

    /// Returns the readings of a resource from the last one before a time to the first one after it, if both exist.
    pub fn span(&self, resource: &Resource, from: DateTime<Utc>, until: DateTime<Utc>) -> Option<Span<'_>> {
        let before = self.of(resource).rfind(|reading| reading.at <= self.node_time(from))?;
        let after = self.of(resource).find(|reading| reading.at > self.node_time(until.max(from)))?;
        let mut changes: Vec<SiteChange> = Vec::new();
        for new in self.of(resource).filter(|it| before.at < it.at && it.at <= after.at).flat_map(|it| &it.changes) {
            match changes.iter_mut().find(|known| known.site == new.site) {
                Some(known) => {
                    known.amount += new.amount;
                    known.objects = known.objects.zip(new.objects).map(|(known, new)| known + new);
                }
                None => changes.push(new.clone()),
            }
        }
        Some(Span { before, after, changes })
    }

    /// Calls a function with each change whose site has the address of a peer.
    pub fn change_peers(&mut self, mut change: impl FnMut(&mut SiteChange)) {
        for reading in self.all.iter_mut().filter(|it| it.changes.iter().any(|site| site.peer.is_some())) {
            Arc::make_mut(reading).changes.iter_mut().filter(|site| site.peer.is_some()).for_each(&mut change);
        }
        self.bytes = self.all().map(size).sum();
    }
}

/// Two readings of a resource, with the changes between them.
#[derive(Clone, Debug)]
pub struct Span<'a> {
    pub before: &'a Reading,
    pub after: &'a Reading,
    /// Sum of the changes of each site.
    pub changes: Vec<SiteChange>,
}

impl Span<'_> {
    /// Returns the change of the total.
    pub fn rise(&self) -> f64 {
        self.after.total - self.before.total
    }

    /// Returns the classes of the program, each with the change of its objects. Those of the runtime change all the time.
    pub fn classes(&self) -> impl Iterator<Item = (&str, f64)> {
        self.changes.iter().filter(|it| !it.is_generic).filter_map(|it| Some((it.site.as_str(), it.objects?)))
    }
}

fn size(reading: &Reading) -> usize {
    size_of::<Reading>() + reading.changes.iter().map(|it| size_of::<SiteChange>() + it.site.len()).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use chrono::TimeDelta;

    use super::*;

    #[test]
    fn repeated_lines_count_once_and_old_ones_are_dropped() {
        let mut readings = Readings::default();
        for at in (0..10_000).chain(9_000..10_000) {
            readings.add(Reading { resource: Resource::Sockets, at, total: 1.0, changes: Vec::new() });
        }
        let times: Vec<i64> = readings.all().map(|it| it.at).collect();
        assert!(times.is_sorted_by(|one, other| one < other) && (1_000..5_000).contains(&times.len()));
    }

    #[test]
    fn fastest_line_sets_clock_of_node() {
        let (mut readings, now) = (Readings::default(), DateTime::UNIX_EPOCH + TimeDelta::hours(1));
        for age in [600, 30, 32] {
            readings.compare_clocks(now - TimeDelta::seconds(age), now);
        }
        assert_eq!(readings.node_time(now), 3_570_000);
    }
}
