//! Inspector of a `podLeaks` monitor. It measures the resources of a container, and prints them as [`Line`]s.
//!
//! The inspector keeps the course of each resource itself, so an outage of the operator loses nothing. It decides nothing.
//!
//! This folder may use the processes of the target.

mod descriptors;
mod gauges;
mod http;
mod kernel;
mod protocol;
mod runtimes;
mod sockets;
mod tracker;

use std::{collections::BTreeMap, io::Write, time::Duration};

use chrono::Utc;
use clap::Args;
use tokio::time::{Instant, MissedTickBehavior, interval};

use super::{stop, target};
use crate::ExitStatus;
use runtimes::Program;
use soak_api::{
    checkpoint::{Gap, Quantity, Runtime},
    text,
};
use tracker::Tracker;

pub use protocol::{Collections, Config, Line, MAX_LINE_BYTES, MAX_PROFILE_INTERVAL};

/// Number of profiles in the time for which the inspector has run. Later ones are rarer, because a longer run has wider time intervals.
const PROFILES_PER_AGE: u32 = 20;
/// Factor by which the time until the next forced collection exceeds the last one. Pauses then stay below the 99th percentile.
const REST_FACTOR: u32 = 100;
/// Number of collections that a judgment needs, and their factor. A run of five minutes then has enough for pauses of half a second.
const FIRST_COLLECTIONS: u32 = 12;
const FIRST_REST_FACTOR: u32 = 30;
/// Factor by which the time until the next search for sites exceeds the processor time of the last one. It grows with the number of sockets.
const SITES_REST_FACTOR: u32 = 200;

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

/// Trackers of all quantities.
struct Trackers {
    all: BTreeMap<Quantity, Tracker>,
    /// Time between two samples in milliseconds.
    width: u64,
}

impl Trackers {
    fn get(&mut self, quantity: Quantity) -> &mut Tracker {
        self.all.entry(quantity).or_insert_with(|| Tracker::new(self.width))
    }

    fn set_gap(&mut self, quantity: Quantity, message: &str, is_tolerable: bool) {
        self.get(quantity).gap = Some(Gap { message: text::cut(message, text::MESSAGE), is_tolerable });
    }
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
        let mut program = None;
        let status = tokio::select! {
            status = inspect(&self.config, &mut program) => status,
            () = stopped => ExitStatus::Success,
        };
        if let Some(program) = program {
            program.close().await;
        }
        status
    }
}

async fn inspect(config: &Config, program: &mut Option<Program>) -> ExitStatus {
    let mut trackers =
        Trackers { all: BTreeMap::new(), width: config.interval.as_millis().try_into().unwrap_or(u64::MAX) };
    let (started, mut ticks) = (Instant::now(), interval(config.interval.max(Duration::from_millis(100))));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    // A program that has just started gets one interval before its first collection.
    let (mut profile_at, mut collect_at) = (started, started + config.interval / 2);
    let (mut sites_at, mut collections) = (started, 0_u32);
    loop {
        let now = match program {
            Some(program) => tokio::select! { now = ticks.tick() => now, () = program.allow_exit() => continue },
            None => ticks.tick().await,
        };
        let (processes, millis) = (target::processes(&config.container), Utc::now().timestamp_millis());
        if processes.is_empty() || now >= started + config.lifetime {
            return if processes.is_empty() { ExitStatus::TargetLost } else { ExitStatus::Interrupted };
        }
        // The period ends between two ticks, so that microseconds don't decide which one follows.
        let period = ((now - started) / PROFILES_PER_AGE)
            .max(2 * config.interval)
            .min(MAX_PROFILE_INTERVAL)
            .saturating_sub(config.interval / 2);
        let is_due = now >= profile_at;
        if is_due && now >= sites_at {
            let before = processor_time();
            kernel::measure(&mut trackers, millis, &processes, Some(&config.ignore));
            sites_at = now + (SITES_REST_FACTOR * processor_time().saturating_sub(before)).min(MAX_PROFILE_INTERVAL);
        } else {
            kernel::measure(&mut trackers, millis, &processes, None);
        }
        trackers.get(Quantity::Memory).limit = config.memory_limit;
        if let Some(gauges) = &config.gauges {
            gauges::measure(&mut trackers, millis, gauges, &config.ignore).await;
        }
        if now >= collect_at {
            if let Some(old) = program.take_if(|it| !it.is_current(&processes)) {
                old.close().await;
            }
            *program = program.take().or_else(|| Program::find(&processes, config));
            let pause = match program {
                Some(program) => program.measure(&mut trackers, &processes, config).await,
                None => Duration::ZERO,
            };
            collections = collections.saturating_add(1);
            let factor = if collections < FIRST_COLLECTIONS { FIRST_REST_FACTOR } else { REST_FACTOR };
            collect_at = now + period.max(factor * pause).min(MAX_PROFILE_INTERVAL);
        }
        let values = trackers.all.iter().filter_map(|(quantity, it)| Some((quantity.clone(), it.latest?))).collect();
        print(Line::Sample { runtime: program.as_ref().map_or(Runtime::Other, |it| it.runtime), values });
        if is_due {
            trackers.all.iter().for_each(|(quantity, tracker)| print(Line::Profile(tracker.profile(quantity))));
            profile_at = now + period;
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
