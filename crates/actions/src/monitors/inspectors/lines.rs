//! Adds the lines of an inspector to what is known about its container. This needs no I/O.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use chrono::{DateTime, Utc};
use tokio::sync::Notify;

use super::Signals;
use soak_analysis::Range;
use soak_api::{
    checkpoint::{
        CpuProfile, CpuSample, Frame, Inspection, Reading, Resource, ResourceSeries, Starvation, Track, Waits,
    },
    findings::{KeepAlive, Lifecycle, Stop},
    records::{Collection, Profiling},
    spec::monitor::PodLeaksMonitor,
    text,
};
use soak_helper::ephemeral::inspect::Line;
use soak_plan::monitor::{ContainerReadings, Inspections, Readings, resources, starvation};

/// Maximum number of collections between two evaluations.
const MAX_COLLECTIONS: usize = 64;
/// Limit for the numbers in a reading. The sum of larger ones could be infinite, which the status can't hold.
const MAX_VALUE: f64 = 1e18;

/// Function that removes the values of Secrets from a string.
pub type Redact = Arc<dyn Fn(String) -> String + Send + Sync>;

/// Content of a log so far.
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts about the program, the pod and the log")]
pub(super) struct Received {
    pub(super) inspection: Arc<Inspection>,
    pub(super) readings: Arc<Readings>,
    /// Readings at the latest time at which the container was known to run normally.
    pub(super) confirmed_readings: Arc<Readings>,
    pub(super) lifecycle: Arc<Lifecycle>,
    /// Whether the pod is being deleted.
    pub(super) is_stopping: bool,
    /// Latest values.
    pub(super) values: BTreeMap<Resource, f64>,
    /// Whether the runtime of the program isn't known yet.
    pub(super) is_starting: bool,
    /// Time of the latest line, or of the start of the reader.
    pub(super) heard_at: Instant,
    pub(super) collections: Vec<Collection>,
    pub(super) profilings: Vec<Profiling>,
    pub(super) starvations: Vec<Starvation>,
    /// Reason why the log can't be read.
    pub(super) error: Option<String>,
    /// Whether the inspector has ended, so that the log is read only once more.
    pub(super) has_ended: bool,
    /// Whether the log was read after the end of the inspector.
    pub(super) is_complete: bool,
    /// Number of evaluations for each number of pods.
    peer_counts: BTreeMap<u32, u32>,
}

impl Received {
    pub(super) fn new(inspection: Inspection) -> Self {
        Self {
            inspection: Arc::new(inspection),
            readings: Arc::default(),
            confirmed_readings: Arc::default(),
            lifecycle: Arc::default(),
            is_stopping: false,
            values: BTreeMap::new(),
            heard_at: Instant::now(),
            collections: Vec::new(),
            profilings: Vec::new(),
            starvations: Vec::new(),
            error: None,
            is_starting: true,
            has_ended: false,
            is_complete: false,
            peer_counts: BTreeMap::new(),
        }
    }

    /// Adds the inspection to the results of an evaluation, with the collections since the last call.
    pub(super) fn add_to(&mut self, results: &mut Inspections) {
        if !self.has_ended {
            for (resource, value) in &self.values {
                let range = results.values.entry(resource.clone()).or_insert(Range { min: *value, max: *value });
                *range = Range { min: range.min.min(*value), max: range.max.max(*value) };
            }
        }
        results.collections.append(&mut self.collections);
        results.profilings.append(&mut self.profilings);
        results.starvations.append(&mut self.starvations);
        if *self.lifecycle != Lifecycle::default() {
            results.lifecycles.push((self.inspection.clone(), self.lifecycle.clone()));
        }
        let have_ended = self.has_ended || self.is_stopping;
        if !have_ended {
            self.confirmed_readings = self.readings.clone();
        }
        if !self.inspection.all_series.is_empty() {
            let (inspection, readings) = (self.inspection.clone(), self.confirmed_readings.clone());
            results.latest.push(inspection.clone());
            results.readings.push(ContainerReadings { inspection, readings, have_ended });
        }
    }

    pub(super) fn set_stop(&mut self, stop: Option<Stop>) {
        Arc::make_mut(&mut self.lifecycle).stop = stop;
    }

    /// Returns whether the inspector has ended, and its last lines can still arrive.
    pub(super) const fn is_unread(&self) -> bool {
        self.has_ended && !self.is_complete
    }

    /// Adds the number of pods that share the work now. A rollout changes it only for a moment, so the most frequent one counts.
    pub(super) fn add_peer_count(&mut self, pods: u32) {
        if self.has_ended {
            return;
        }
        *self.peer_counts.entry(pods).or_default() += 1;
        let usual = self.peer_counts.iter().max_by_key(|(_, count)| **count).map_or(pods, |(pods, _)| *pods);
        if self.inspection.usual_pods != usual {
            Arc::make_mut(&mut self.inspection).usual_pods = usual;
        }
    }
}

/// Log of an inspector that has been saved. A replay reads it as the operator does.
pub struct SavedLog {
    parser: Parser,
    received: Received,
}

impl SavedLog {
    pub fn new(monitor: &PodLeaksMonitor, inspection: Inspection) -> Self {
        let parser = Parser {
            searches_residues: monitor.residues.is_some(),
            load_balancer: load_balancer(monitor),
            resources: resources(monitor).collect(),
            redact: Arc::new(std::convert::identity),
            signals: Signals::default(),
            news: Arc::default(),
            wake: Arc::new(|| ()),
        };
        Self { parser, received: Received::new(inspection) }
    }

    pub fn add(&mut self, line: Line, at: DateTime<Utc>) {
        self.parser.add(line, at, at, &mut self.received);
    }

    /// Notes that the container has ended, or that its pod is being deleted.
    pub fn end(&mut self, ran_out_of_memory: bool, stop: Option<Stop>) {
        self.received.set_stop(stop);
        self.received.has_ended = true;
        Arc::make_mut(&mut self.received.inspection).ran_out_of_memory = ran_out_of_memory;
    }

    pub fn add_to(&mut self, results: &mut Inspections) {
        self.received.add_to(results);
    }
}

/// Returns the name that a warning about idle connections has for the load balancer.
pub(super) fn load_balancer(monitor: &PodLeaksMonitor) -> Option<String> {
    Some(monitor.lifecycle.as_ref()?.keep_alive.as_ref()?.load_balancer.clone())
}

/// Settings with which the lines of a log are read.
pub(super) struct Parser {
    /// Whether faults wait for the readings.
    pub(super) searches_residues: bool,
    pub(super) load_balancer: Option<String>,
    /// Resources of the monitor. The target can write to the log too, so others are ignored.
    pub(super) resources: Vec<Resource>,
    pub(super) redact: Redact,
    pub(super) signals: Signals,
    /// Notified for lines that should not wait for the next sample.
    pub(super) news: Arc<Notify>,
    /// Function that wakes the run.
    pub(super) wake: Arc<dyn Fn() + Send + Sync>,
}

impl Parser {
    pub(super) fn add(&self, line: Line, written_at: DateTime<Utc>, now: DateTime<Utc>, received: &mut Received) {
        received.heard_at = Instant::now();
        match line {
            Line::Sample { runtime, is_starting, mut values, cpu } => {
                if let Some(sample) = cpu.filter(CpuSample::is_valid)
                    && Arc::make_mut(&mut received.readings).add_cpu(sample)
                    && let Some(new) = starvation::find(&received.inspection.pod, &sample)
                {
                    starvation::add(&mut received.starvations, new);
                }
                values.retain(|resource, _| self.resources.contains(resource));
                received.values = values;
                if received.inspection.runtime != runtime || received.is_starting != is_starting {
                    Arc::make_mut(&mut received.inspection).runtime = runtime;
                    received.is_starting = is_starting;
                    self.news.notify_one();
                }
            }
            Line::Series(series) if self.resources.contains(&series.resource) => {
                if received.inspection.series(&series.resource).is_none() {
                    self.news.notify_one();
                }
                let all_series = &mut Arc::make_mut(&mut received.inspection).all_series;
                all_series.retain(|known| known.resource != series.resource);
                all_series.push(self.clean(series));
                all_series.sort_by(|one, other| one.resource.cmp(&other.resource));
            }

            Line::Readings(new) => {
                let readings = Arc::make_mut(&mut received.readings);
                readings.compare_clocks(written_at, now);
                let is_valid = |it: &Reading| self.resources.contains(&it.resource) && it.total.abs() < MAX_VALUE;
                new.into_iter().filter(is_valid).for_each(|reading| readings.add(self.clean_reading(reading)));
                if self.searches_residues {
                    self.news.notify_one();
                }
            }
            Line::Calls(sample) if sample.is_valid() => Arc::make_mut(&mut received.readings).add_calls(sample),
            Line::Series(_) | Line::Calls(_) => {}
            Line::Waits(waits) => {
                let waits = Waits { pod: received.inspection.pod.clone(), ..self.clean_waits(waits) };
                Arc::make_mut(&mut received.readings).waits = Some(waits);
            }
            Line::Lifecycle(new) => {
                received.lifecycle =
                    Arc::new(Lifecycle { stop: received.lifecycle.stop, ..self.clean_lifecycle(*new) });
            }
            Line::Collection { at, milliseconds } => {
                Arc::make_mut(&mut received.inspection).pause_milliseconds = milliseconds;
                if received.collections.len() < MAX_COLLECTIONS {
                    received.collections.push(Collection { pod: received.inspection.pod.clone(), at, milliseconds });
                }
            }
            Line::CpuProfile { at, milliseconds, profile } => {
                let time = [at.timestamp_millis(), at.timestamp_millis() + i64::from(milliseconds)].into();
                let is_new = Arc::make_mut(&mut received.readings).add_cpu_profile(time, self.clean_profile(profile));
                if is_new && received.profilings.len() < MAX_COLLECTIONS {
                    received.profilings.push(Profiling { pod: received.inspection.pod.clone(), at, milliseconds });
                }
            }
            Line::Signal { name, at, state } => {
                self.signals.report(&received.inspection, &name, at, state);
                self.news.notify_one();
                (self.wake)();
            }
        }
    }

    /// Limits the size of a string from the pod, and removes the values of Secrets from it.
    fn clean_text(&self, text: &mut String, limit: usize) {
        *text = text::cut(&text::printable(&(self.redact)(std::mem::take(text))), limit);
    }

    fn clean_site(&self, name: &mut String, stack: &mut Vec<Frame>) {
        stack.truncate(ResourceSeries::MAX_FRAMES);
        stack.shrink_to_fit();
        let names = stack.iter_mut().flat_map(|frame| [&mut frame.function, &mut frame.file]);
        names.chain([name]).for_each(|name| self.clean_text(name, ResourceSeries::MAX_NAME_BYTES));
    }

    fn clean(&self, mut series: ResourceSeries) -> ResourceSeries {
        series.sites.truncate(ResourceSeries::MAX_SITES);
        series.sites.iter_mut().for_each(|site| self.clean_site(&mut site.name, &mut site.stack));
        series.gap.iter_mut().for_each(|gap| self.clean_text(&mut gap.message, text::MESSAGE));
        series
    }

    fn clean_reading(&self, mut reading: Reading) -> Reading {
        reading.changes.retain(|it| it.amount.abs().max(it.objects.unwrap_or(0.0).abs()) < MAX_VALUE);
        reading.changes.truncate(Reading::MAX_CHANGES);
        reading.changes.shrink_to_fit();
        reading.changes.iter_mut().for_each(|it| self.clean_text(&mut it.site, ResourceSeries::MAX_NAME_BYTES));
        reading.at = reading.at.clamp(0, DateTime::<Utc>::MAX_UTC.timestamp_millis());
        reading
    }

    fn clean_profile(&self, mut profile: CpuProfile) -> CpuProfile {
        profile.seconds = profile.seconds.clamp(0.0, MAX_VALUE);
        profile.functions.retain(|function| (0.0..=profile.seconds).contains(&function.seconds));
        profile.keep_largest();
        profile.functions.shrink_to_fit();
        let names = profile.functions.iter_mut().flat_map(|it| [&mut it.function, &mut it.file]);
        names.for_each(|name| self.clean_text(name, ResourceSeries::MAX_NAME_BYTES));
        profile
    }

    fn clean_lifecycle(&self, mut new: Lifecycle) -> Lifecycle {
        new.keep_alive =
            new.keep_alive.zip(self.load_balancer.clone()).map(|(it, load_balancer)| KeepAlive { load_balancer, ..it });
        let mut names = Vec::from_iter(&mut new.crowded_directory);
        names.extend(new.first_process.as_mut().map(|it| &mut it.name));
        names.extend(new.keep_alive.iter_mut().flat_map(|it| [&mut it.server, &mut it.load_balancer]));
        if let Some(files) = &mut new.files {
            files.lowest_counts.truncate(Track::BUCKETS);
            files.lowest_counts.shrink_to_fit();
            names.push(&mut files.directory);
        }
        for name in names {
            self.clean_text(name, ResourceSeries::MAX_NAME_BYTES);
        }
        new
    }

    fn clean_waits(&self, mut waits: Waits) -> Waits {
        for groups in [&mut waits.connections, &mut waits.stacks] {
            groups.truncate(Waits::MAX_GROUPS);
            groups.shrink_to_fit();
            for group in groups {
                self.clean_site(&mut group.name, &mut group.stack);
            }
        }
        waits
    }
}
