//! Modeled programs, whose resources react to the faults that a run decides to inject.

#![expect(clippy::cast_precision_loss, reason = "the numbers are small")]

use fastrand::Rng;

use soak_api::checkpoint::Resource;

pub(super) const FAULTS: [&str; 7] =
    ["burst", "abort", "connect-and-close", "unknown-paths", "stall", "reset", "dead-connections"];
const MIB: f64 = 1_048_576.0;
/// Resources with their floors.
pub(super) const RESOURCES: [(Resource, f64); 4] =
    [(Resource::Sockets, 10.0), (Resource::Threads, 10.0), (Resource::Heap, MIB / 4.0), (Resource::Memory, MIB)];
/// Number of these resources that can have a residue.
const JUDGED: usize = 3;

/// Healthy behavior that looks like a residue for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trait {
    None,
    /// Each rise has 55 to 85 % of the one before.
    SlowPool,
    /// The rises are equal until the cache has those of 1.5 to 3.5 faults.
    Cache,
    /// A timeout of 85 to 99 seconds, or of 101 to 130, releases each rise.
    TimeoutBelow,
    TimeoutAbove,
    /// Two faults in a row borrow equally much of one resource.
    SharedResource,
}

/// Way in which the occurrences of a fault change a resource.
#[derive(Clone, Copy, Debug)]
enum Shape {
    /// Each rise is this share of the one before.
    Pool(f64),
    /// The sum ends at this multiple of a rise.
    Cache(f64),
    /// Each rise ends after these seconds.
    Borrowed(i64),
    /// One rise, which lasts until the next reset.
    Connections,
    Kept,
}

#[derive(Clone, Debug)]
struct Effect {
    fault: &'static str,
    resource: Resource,
    size: f64,
    shape: Shape,
    /// Seed for the variation of the rises.
    seed: u64,
}

/// Start of a fault.
#[derive(Clone, Copy, Debug)]
pub(super) struct Occurrence {
    pub(super) fault: &'static str,
    pub(super) second: i64,
    pub(super) spares_oldest: bool,
}

#[derive(Clone, Debug)]
pub(super) struct Program {
    effects: Vec<Effect>,
    /// Largest noise as a multiple of the floor.
    pub(super) noise: f64,
}

impl Program {
    /// Returns a program whose faults fill pools, borrow resources until a timeout, and make its allocator grow.
    pub(super) fn healthy(hard: Trait, rng: &mut Rng) -> Self {
        let mut program = Self { effects: Vec::new(), noise: 1.5 * rng.f64() };
        for fault in 0..FAULTS.len() {
            for resource in 0..JUDGED {
                let floors = 0.5 * 30_f64.powf(rng.f64());
                match rng.u8(..10) {
                    0..3 => program.add(fault, resource, floors, Shape::Pool(0.55 * rng.f64()), rng),
                    3..5 => program.add(fault, resource, floors, Shape::Borrowed(rng.i64(5..95)), rng),
                    _ => {}
                }
            }
            program.add(fault, JUDGED, 14.0 * rng.f64().powi(3), Shape::Pool(0.4 + 0.6 * rng.f64()), rng);
        }
        program.add(0, 0, 10.0 * rng.f64().powi(2), Shape::Connections, rng);
        let (fault, resource, floors) = (rng.usize(..FAULTS.len()), rng.usize(..JUDGED), 3.0 + 12.0 * rng.f64());
        let shape = match hard {
            Trait::None => return program,
            Trait::SlowPool => Shape::Pool(0.55 + 0.3 * rng.f64()),
            Trait::Cache => Shape::Cache(1.5 + 2.0 * rng.f64()),
            Trait::TimeoutBelow => Shape::Borrowed(rng.i64(85..=99)),
            Trait::TimeoutAbove => Shape::Borrowed(rng.i64(101..=130)),
            Trait::SharedResource => {
                program.add((fault + 1) % FAULTS.len(), resource, floors, Shape::Borrowed(rng.i64(30..95)), rng);
                Shape::Borrowed(rng.i64(30..95))
            }
        };
        program.add(fault, resource, floors, shape, rng);
        program
    }

    /// Lets one fault leave a multiple of the floor each time. Returns the name of that fault.
    pub(super) fn add_residue(&mut self, floors: f64, rng: &mut Rng) -> &'static str {
        let fault = rng.usize(..FAULTS.len());
        self.add(fault, rng.usize(..JUDGED), floors, Shape::Kept, rng);
        FAULTS[fault]
    }

    fn add(&mut self, fault: usize, resource: usize, floors: f64, shape: Shape, rng: &mut Rng) {
        let (resource, floor) = RESOURCES[resource].clone();
        self.effects.push(Effect { fault: FAULTS[fault], resource, size: floors * floor, shape, seed: rng.u64(..) });
    }

    /// Returns what the faults have added to a resource.
    pub(super) fn level(&self, resource: &Resource, all: &[Occurrence], second: i64) -> f64 {
        let past = &all[..all.partition_point(|it| it.second <= second)];
        self.effects.iter().filter(|it| it.resource == *resource).map(|effect| effect.level(past, second)).sum()
    }
}

impl Effect {
    fn level(&self, past: &[Occurrence], second: i64) -> f64 {
        let own = past.iter().filter(|it| it.fault == self.fault);
        let mut rng = Rng::with_seed(self.seed);
        let multiple = match self.shape {
            Shape::Pool(ratio) => own.zip(0..).map(|(_, number)| ratio.powi(number) * (0.75 + rng.f64() / 2.0)).sum(),
            Shape::Cache(capacity) => capacity.min(own.count() as f64),
            Shape::Borrowed(seconds) => own.filter(|it| second < it.second + seconds).count() as f64,
            Shape::Connections => {
                let latest = past.iter().rfind(|it| [self.fault, "reset"].contains(&it.fault));
                f64::from(latest.is_some_and(|it| it.fault == self.fault))
            }
            Shape::Kept => own.count() as f64,
        };
        multiple * self.size
    }
}
