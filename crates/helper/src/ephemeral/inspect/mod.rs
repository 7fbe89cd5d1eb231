//! Inspector of a `podLeaks` monitor. It measures the resources of a container, and prints them as [`Line`]s.
//!
//! The inspector keeps the course of each resource itself, so an outage of the operator loses nothing. It decides nothing.
//!
//! This folder may use the processes of the target.

mod calls;
mod changes;
mod connection;
mod cpu;
mod descriptors;
mod gauges;
mod http;
mod kernel;
mod lifecycle;
mod packets;
mod protocol;
mod runtimes;
mod schedule;
mod tracker;

use std::{
    collections::BTreeMap,
    io::{self, Write},
    time::Duration,
};

use chrono::Utc;
use clap::Args;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{
    stop,
    target::{self, Process},
};
use crate::ExitStatus;
use runtimes::Program;
use schedule::Schedule;
use soak_api::{
    checkpoint::{CpuSample, Gap, GapCause, Resource, Runtime, Waits},
    text,
};
use tracker::{Snapshot, Tracker};

pub use protocol::{
    Collections, Config, Endpoint, LifecycleTask, Line, Liveness, MAX_LINE_BYTES, MAX_SERIES_INTERVAL, SignalState,
};

/// Arguments of an inspector.
#[derive(Clone, Debug, Args)]
pub struct Inspect {
    /// Unique name, by which another container stops this one.
    #[arg(long)]
    pub key: String,
    /// Task as JSON.
    #[arg(value_parser = |text: &str| serde_json::from_str::<Box<Config>>(text))]
    pub config: Box<Config>,
}

/// Trackers of all resources.
struct Trackers {
    all: BTreeMap<Resource, Tracker>,
    /// Time between two samples in milliseconds.
    width: u64,
}

impl Trackers {
    fn get(&mut self, resource: Resource) -> &mut Tracker {
        self.all.entry(resource).or_insert_with(|| Tracker::new(self.width))
    }

    fn set_gap(&mut self, resource: Resource, cause: GapCause, message: &str) {
        self.get(resource).gap = Some(Gap { message: text::cut(message, text::MESSAGE), cause });
    }

    /// Adds a snapshot that was just taken, or the reason why it has failed.
    fn add_result(&mut self, resource: Resource, snapshot: io::Result<Snapshot<'_>>) {
        match snapshot {
            Ok(snapshot) => self.get(resource).add_snapshot(Utc::now().timestamp_millis(), snapshot),
            Err(error) => self.set_gap(resource, GapCause::Failed, &error.to_string()),
        }
    }
}

/// State of a running inspector.
struct Inspector {
    config: Config,
    schedule: Schedule,
    trackers: Trackers,
    meter: cpu::Meter,
    calls: calls::CallMeter,
    program: Option<Program>,
    lifecycle: Option<lifecycle::Watch>,
    /// Whether the program is too young for a signal, and may still be a start script.
    is_starting: bool,
}

impl Inspect {
    pub(crate) async fn run(self) -> ExitStatus {
        if let Err(status) = target::attach(&self.config.container) {
            return status;
        }
        let stopped = match stop::listen(&self.key) {
            Ok(stopped) => stopped,
            Err(status) => return status,
        };
        let mut inspector = Inspector::new(*self.config);
        let status = tokio::select! {
            status = inspector.run() => status,
            () = stopped => ExitStatus::Success,
        };
        if let Some(program) = inspector.program {
            program.close().await;
        }
        status
    }
}

impl Inspector {
    fn new(config: Config) -> Self {
        let width = config.interval.as_millis().try_into().unwrap_or(u64::MAX);
        let trackers = Trackers { all: BTreeMap::new(), width };
        Self {
            schedule: Schedule::new(config.interval, config.searches_residues),
            lifecycle: config.lifecycle.as_ref().map(|task| lifecycle::Watch::start(task, &config.container)),
            config,
            trackers,
            meter: cpu::Meter::default(),
            calls: calls::CallMeter::default(),
            program: None,
            is_starting: true,
        }
    }

    async fn run(&mut self) -> ExitStatus {
        let started = Instant::now();
        let mut ticks = interval(self.config.interval.max(Duration::from_millis(100)));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            match &mut self.program {
                Some(program) => tokio::select! { _ = ticks.tick() => {}, () = program.allow_exit() => {} },
                None => _ = ticks.tick().await,
            }
            // After a long collection, the time of the tick is in the past.
            let age = started.elapsed();
            let processes = target::processes(&self.config.container);
            if processes.is_empty() {
                return ExitStatus::TargetLost;
            }
            if age >= self.config.lifetime {
                return ExitStatus::Interrupted;
            }
            self.count(age, &processes).await;
            self.meter.add_elapsed(&processes);
            let cpu = self.meter.take();
            if let Some(sample) = self.calls.take() {
                print(Line::Calls(sample));
            }
            let has_collected = self.collect(started, &processes).await;
            self.print_sample(cpu);
            self.print_readings();
            if self.schedule.take_waits(age) {
                self.print_waits(&processes);
            }
            // Series are long, and a search for residues collects with each sample.
            if has_collected && !self.config.searches_residues || self.schedule.is_print_due(age) {
                self.print_series();
            }
            let is_due = self.schedule.is_print_due(age);
            if let Some(news) = self.lifecycle.as_mut().and_then(|watch| watch.take_news(&processes, is_due)) {
                print(Line::Lifecycle(news.into()));
            }
            if is_due {
                self.schedule.record_print(age);
            }
            let has_profiled = self.profile(age).await;
            if has_collected || has_profiled {
                self.meter.skip_elapsed(&processes);
            }
        }
    }

    /// Measures the resources that need no runtime.
    async fn count(&mut self, age: Duration, processes: &[Process]) {
        let millis = Utc::now().timestamp_millis();
        if self.schedule.are_sites_due(age) {
            let before = processor_time();
            kernel::add_snapshots(&mut self.trackers, millis, processes, &self.config.ignore);
            self.schedule.record_sites(age, processor_time().saturating_sub(before));
        } else {
            kernel::add_totals(&mut self.trackers, millis, processes);
        }
        self.trackers.get(Resource::Memory).limit = self.config.memory_limit;
        if let Some(gauges) = &self.config.gauges {
            gauges::measure(&mut self.trackers, millis, gauges, &self.config.ignore).await;
        }
    }

    /// Measures the heap and the goroutines if they are due. Returns whether they have changed.
    async fn collect(&mut self, started: Instant, processes: &[Process]) -> bool {
        let is_due = self.schedule.is_collection_due(started.elapsed());
        if is_due || self.is_starting {
            self.find_program(processes).await;
        }
        let Some(program) = &mut self.program else { return false };
        if !is_due || self.is_starting || !program.has_heap() {
            return false;
        }
        let pause = program.measure(&mut self.trackers, processes, &self.config).await;
        self.schedule.record_collection(started.elapsed().saturating_sub(pause), pause);
        true
    }

    /// Takes a CPU profile if it is due. Returns whether the inspector has tried it.
    async fn profile(&mut self, age: Duration) -> bool {
        let is_wanted = self.config.profiles_cpu && self.config.collections == Collections::Allowed;
        let is_due = is_wanted && !self.is_starting && self.schedule.is_profile_due(age);
        if !is_due {
            return false;
        }
        let Some(program) = &mut self.program else { return false };
        let pause = program.profile_cpu().await;
        self.schedule.record_profile(age, pause);
        true
    }

    async fn find_program(&mut self, processes: &[Process]) {
        // A young process may not have loaded its runtime yet.
        let is_outdated =
            |old: &mut Program| !old.is_current(processes) || self.is_starting && old.runtime == Runtime::Other;
        if let Some(old) = self.program.take_if(is_outdated) {
            // A supervisor may have restarted the process because of the signal.
            if let Some(signal) = old.failed_signal() {
                self.config.collections = Collections::after_failed(signal);
            }
            old.close().await;
        }
        if self.program.is_none() {
            self.program = Program::find(processes, &self.config);
        }
        self.is_starting = self.program.as_ref().is_none_or(|program| program.is_starting(processes));
    }

    fn print_sample(&self, cpu: Option<CpuSample>) {
        let values = self.trackers.all.iter().filter_map(|(resource, it)| Some((resource.clone(), it.latest?)));
        let runtime = self.program.as_ref().map_or(Runtime::Other, |it| it.runtime);
        print(Line::Sample { runtime, is_starting: self.is_starting, values: values.collect(), cpu });
    }

    fn print_readings(&mut self) {
        let all = self.trackers.all.iter_mut();
        let readings: Vec<_> = all.filter_map(|(resource, tracker)| tracker.take_reading(resource)).collect();
        if !readings.is_empty() {
            print(Line::Readings(readings));
        }
    }

    fn print_waits(&self, processes: &[Process]) {
        let groups = |resource| self.trackers.all.get(&resource).map(|it| it.largest_groups.clone());
        let threads = match &self.program {
            Some(program) if self.config.searches_residues => program.thread_stacks(processes),
            _ => None,
        };
        print(Line::Waits(Waits {
            pod: String::new(),
            at: Utc::now(),
            connections: groups(Resource::Sockets).unwrap_or_default(),
            stacks: threads.or_else(|| groups(Resource::Goroutines)).unwrap_or_default(),
        }));
    }

    fn print_series(&self) {
        for (resource, tracker) in &self.trackers.all {
            print(Line::Series(tracker.series(resource)));
        }
    }
}

/// Returns the time for which this thread has run. Unlike a clock, it doesn't grow while a busy node delays the inspector.
fn processor_time() -> Duration {
    let statistics = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    Duration::from_nanos(statistics.split(' ').next().and_then(|it| it.parse().ok()).unwrap_or(0))
}

fn print(line: Line) {
    // Without a reader, the inspector must still close what it has opened.
    _ = writeln!(std::io::stdout(), "{}", line.encode());
}
