//! Soaks of modeled programs.

#![expect(clippy::cast_precision_loss, clippy::cast_possible_wrap, reason = "the numbers are small")]

use chrono::{DateTime, TimeDelta};
use fastrand::Rng;
use serde_json::json;

use super::{FAULTS, Soak, expect, searching, world};
use soak_api::checkpoint::{Outcome, Reading, Resource, Runtime, SiteChange, StepState, StepStatus};

/// Seconds between two readings, of a fault with its recovery, and of the calm times.
const INTERVAL: i64 = 6;
const FAULT: i64 = 18;
const START: i64 = 252;
const END: i64 = 114;
const CYCLE: i64 = 7 * FAULT;
/// Requests per second of each of the two pods, and clients of a fault.
const RATE: f64 = 50.0;
const CLIENTS: f64 = 300.0;
const KIB: f64 = 1_024.0;
const MIB: f64 = 1_024.0 * KIB;
const STALL: usize = 0;
const RESET: usize = 1;
const BURST: usize = 3;
const ABORT: usize = 4;
const UNKNOWN_PATHS: usize = 6;
/// Resources with their smallest residues.
const RESOURCES: [(Resource, f64); 3] =
    [(Resource::Sockets, 10.0), (Resource::Threads, 10.0), (Resource::Heap, 256.0 * KIB)];

/// Program whose resources are sums of steps, growth and noise.
#[derive(Clone, Default)]
struct Program {
    cycles: i64,
    /// Resource, second and size of each step.
    steps: Vec<(Resource, i64, f64)>,
    per_request: Vec<(Resource, f64)>,
    /// Largest noise as a multiple of the smallest residue.
    noise: f64,
    /// Seconds between two readings of the heap, if collections are rare.
    heap_interval: Option<i64>,
}

const fn start_of(fault: usize, cycle: i64) -> i64 {
    START + cycle * CYCLE + fault as i64 * FAULT
}

impl Program {
    fn new(cycles: i64) -> Self {
        Self { cycles, ..Self::default() }
    }

    /// Adds a step for each occurrence of a fault. `size` gets the cycle from 0.
    fn keeps(mut self, resource: &Resource, fault: usize, mut size: impl FnMut(i64) -> f64) -> Self {
        self.steps.extend((0..self.cycles).map(|cycle| (resource.clone(), start_of(fault, cycle) + 3, size(cycle))));
        self
    }

    fn borrows(mut self, resource: &Resource, fault: usize, size: f64, seconds: i64) -> Self {
        self.steps
            .extend((0..self.cycles).map(|cycle| (resource.clone(), start_of(fault, cycle) + 3 + seconds, -size)));
        self.keeps(resource, fault, |_| size)
    }

    /// Adds a rise for each occurrence of a fault, which the next reset clears.
    fn keeps_until_reset(mut self, resource: &Resource, fault: usize, size: f64) -> Self {
        let resets = i64::from(fault > RESET)..self.cycles;
        self.steps.extend(resets.map(|cycle| (resource.clone(), start_of(RESET, cycle) + 2, -size)));
        self.keeps(resource, fault, |_| size)
    }

    fn leaks(mut self, resource: Resource, per_request: f64) -> Self {
        for fault in BURST..FAULTS.len() {
            self = self.keeps(&resource, fault, |_| CLIENTS * per_request);
        }
        self.per_request.push((resource, per_request));
        self
    }

    fn level(&self, resource: &Resource, second: i64) -> f64 {
        let steps = self.steps.iter().filter(|(it, at, _)| it == resource && *at <= second).map(|step| step.2);
        let growth = self.per_request.iter().filter(|(it, _)| it == resource).map(|it| it.1 * RATE * second as f64);
        steps.chain(growth).sum()
    }

    fn read(&self, rng: &mut Rng) -> Vec<Reading> {
        let mut readings = Vec::new();
        for second in (1..=(start_of(0, self.cycles) + END) / INTERVAL).map(|tick| tick * INTERVAL) {
            for (resource, floor) in RESOURCES.into_iter().chain([(Resource::Memory, MIB)]) {
                if resource == Resource::Heap && second % self.heap_interval.unwrap_or(1) != 0 {
                    continue;
                }
                let noise = self.noise * floor * (rng.f64() + rng.f64() - 1.0);
                let amount = self.level(&resource, second) - self.level(&resource, second - INTERVAL);
                let changes =
                    (amount != 0.0).then(|| SiteChange { site: "shop.keep".into(), amount, ..SiteChange::default() });
                let total = (20.0 * floor + self.level(&resource, second) + noise).round();
                readings.push(Reading { resource, at: 1_000 * second, total, changes: changes.into_iter().collect() });
            }
        }
        readings
    }

    fn soak(&self, seed: u64) -> Soak {
        let time = |second| DateTime::UNIX_EPOCH + TimeDelta::seconds(second);
        let step = |fault: usize, cycle: i64| {
            let from = start_of(fault, cycle);
            let mut outputs = json!({"injectedAt": time(from + 1), "recoveredAt": time(from + FAULT - 4)});
            if fault < BURST {
                outputs["peers"] = "db:5432".into();
            } else {
                outputs["clients"] = (2.0 * CLIENTS).into();
            }
            let outputs = serde_json::from_value(outputs).unwrap();
            StepStatus {
                name: FAULTS[fault].into(),
                state: StepState::Succeeded,
                started_at: Some(time(from)),
                finished_at: Some(time(from + FAULT)),
                experiment: soak_api::stored::experiments::from_outputs(FAULTS[fault], &outputs),
                outputs,
                ..StepStatus::default()
            }
        };
        let cycles =
            (0..self.cycles).map(|cycle| (0..FAULTS.len()).map(|fault| step(fault, cycle)).collect()).collect();
        let mut rng = Rng::with_seed(seed);
        Soak {
            cycles,
            pods: vec![self.read(&mut rng), self.read(&mut rng)],
            requests_per_second: 100,
            ..Soak::default()
        }
    }

    /// Returns a program whose faults fill and empty pools, borrow resources until a timeout, and make its allocator grow.
    fn healthy(cycles: i64, rng: &mut Rng) -> Self {
        let mut program = Self { noise: 1.5 * rng.f64(), ..Self::new(cycles) };
        for fault in 0..FAULTS.len() {
            for (resource, floor) in &RESOURCES {
                let (size, ratio) = (floor * 0.5 * 30_f64.powf(rng.f64()), 0.55 * rng.f64());
                match rng.u8(..10) {
                    0..3 => {
                        program = program.keeps(resource, fault, |cycle| size * ratio.powf(cycle as f64) * vary(rng));
                    }
                    3..5 => program = program.borrows(resource, fault, size, rng.i64(5..95)),
                    _ => {}
                }
            }
            let (size, ratio) = (14.0 * MIB * rng.f64().powi(3), 0.4 + 0.6 * rng.f64());
            program = program.keeps(&Resource::Memory, fault, |cycle| size * ratio.powf(cycle as f64));
        }
        program.keeps_until_reset(&Resource::Sockets, BURST, 100.0 * rng.f64().powi(2))
    }
}

fn vary(rng: &mut Rng) -> f64 {
    0.75 + rng.f64() / 2.0
}

#[test]
fn sentence_names_fault_resource_site_and_amount_for_each_client() {
    let result = Program::new(3).keeps(&Resource::Sockets, ABORT, |_| 300.0).soak(1).judge(&searching());
    let sentence = "clients that abort leave 300 sockets (1 for each client) of the kind shop.keep in pod shop-0; \
                    this happened 3 times in a row, and ordinary requests leave none";
    expect(&result, Outcome::Failed, &[sentence]);
    assert_eq!(result.evidence.leak.unwrap().residues.len(), 1);
}

#[test]
fn repeated_residue_of_any_fault_is_found_in_three_or_four_cycles() {
    let (world, mut rng) = (searching(), Rng::with_seed(7));
    for (fault, name) in FAULTS.into_iter().enumerate() {
        for (resource, floor) in &RESOURCES {
            // A pool hides the residue of the first cycle.
            for (cycles, pool) in [(3, 0.0), (4, 20.0)] {
                let size = |cycle| floor * (3.0 * (0.9 + rng.f64() / 5.0) + if cycle == 0 { pool } else { 0.0 });
                let program = Program { noise: 0.3, ..Program::new(cycles) }.keeps(resource, fault, size);
                let result = program.soak(fault as u64).judge(&world);
                let first = result.evidence.leak.as_ref().unwrap().residues.first();
                let found = first.map(|it| (it.step.clone(), &it.resource, it.is_proven));
                assert_eq!(found, Some((format!("faults/{name}"), resource, true)), "{:?}", result.status);
                assert_eq!(result.status.outcome, Outcome::Failed);
            }
        }
    }
}

#[test]
fn leak_of_pod_without_calm_time_leads_only_if_other_pods_grow_without_faults() {
    let residue = Program::new(4).keeps(&Resource::Sockets, ABORT, |_| 300.0);
    let with_steps =
        |size: f64| (0..FAULTS.len()).fold(residue.clone(), |it, fault| it.keeps(&Resource::Heap, fault, |_| size));
    let with_leak = |size: f64| residue.clone().leaks(Resource::Heap, size);
    for (spared, busy, message) in [
        (with_steps(MIB), with_steps(2.0 * MIB), "clients that abort leave 300 sockets"),
        (with_leak(2.0 * KIB), with_leak(2.5 * KIB), "of heap per hour"),
    ] {
        let mut soak = spared.soak(1);
        soak.pods[1] = busy.read(&mut Rng::with_seed(1));
        soak.pods[1].retain(|reading| (START - INTERVAL..=start_of(0, 4)).contains(&(reading.at / 1_000)));
        expect(&soak.judge(&searching()), Outcome::Failed, &[message]);
    }
}

#[test]
fn clients_lead_if_stall_leaves_same_resource() {
    let program =
        Program::new(3).keeps(&Resource::Sockets, STALL, |_| 400.0).keeps(&Resource::Sockets, ABORT, |_| 300.0);
    let result = program.soak(1).judge(&searching());
    expect(&result, Outcome::Failed, &["clients that abort leave 300 sockets"]);
    assert_eq!(result.evidence.leak.unwrap().residues[1].step, "faults/stall");
}

#[test]
fn two_large_rises_explain_lack_of_memory() {
    let world = searching();
    let judge = |size: f64| {
        let soak = Program::new(2).keeps(&Resource::Sockets, ABORT, |_| size).soak(1);
        let mut replay = soak.replay(&world);
        std::sync::Arc::make_mut(&mut replay.containers[0].inspection).ran_out_of_memory = true;
        replay.conclude()
    };
    expect(
        &judge(300.0),
        Outcome::Failed,
        &["clients that abort leave 300 sockets", "until the pod ran out of memory"],
    );
    assert_eq!(judge(30.0).evidence.leak.unwrap().residues, []);
}

#[test]
fn residue_is_no_steady_leak_after_short_calm_time() {
    let program =
        (BURST..FAULTS.len()).fold(Program::new(8), |it, fault| it.keeps(&Resource::Sockets, fault, |_| 200.0));
    let mut soak = program.soak(1);
    for readings in &mut soak.pods {
        readings.retain(|reading| reading.at <= 1_000 * (start_of(0, 8) + 2 * INTERVAL));
    }
    expect(
        &soak.judge(&world(&json!({"residues": {"calmTime": "8s"}}))),
        Outcome::Failed,
        &["200 sockets", "in a row"],
    );
}

#[test]
fn steady_leak_is_not_blamed_on_fault() {
    let world = searching();
    for (resource, per_request) in [(Resource::Heap, 400.0), (Resource::Heap, 16.0 * KIB), (Resource::Sockets, 0.1)] {
        let result = Program::new(4).leaks(resource, per_request).soak(1).judge(&world);
        expect(&result, Outcome::Failed, &["leaks", "per hour"]);
        assert_eq!(result.evidence.leak.unwrap().residues, []);
    }
}

#[test]
fn steady_leak_leads_and_residue_is_listed() {
    let program = Program::new(4).leaks(Resource::Heap, 400.0).keeps(&Resource::Sockets, ABORT, |_| 30.0);
    let result = program.soak(1).judge(&searching());
    expect(&result, Outcome::Failed, &["of heap per hour"]);
    assert!(result.evidence.leak.unwrap().residues[0].is_proven);
}

#[test]
fn leak_of_calm_time_is_found_although_resets_clear_it() {
    let mut program = Program { per_request: vec![(Resource::Sockets, 0.1)], ..Program::new(4) };
    for cycle in 0..4 {
        let at = start_of(RESET, cycle) + 3;
        program.steps.push((Resource::Sockets, at, -program.level(&Resource::Sockets, at)));
    }
    expect(&program.soak(1).judge(&searching()), Outcome::Failed, &["sockets per hour"]);
}

#[test]
fn residue_is_found_although_next_reset_clears_it() {
    let program = Program::new(3).keeps_until_reset(&Resource::Sockets, ABORT, 75.0);
    expect(&program.soak(1).judge(&searching()), Outcome::Failed, &["clients that abort leave 75 sockets"]);
}

#[test]
fn pool_that_fills_again_after_each_reset_succeeds() {
    for (fault, size) in [(BURST, 20.0), (BURST, 200.0), (ABORT, 30.0), (STALL, 30.0)] {
        let program = Program::new(4).keeps_until_reset(&Resource::Sockets, fault, size);
        expect(&program.soak(1).judge(&searching()), Outcome::Succeeded, &["7 faults leave nothing behind"]);
    }
}

#[test]
fn small_residue_is_found_next_to_pool_that_resets_empty() {
    let program =
        Program::new(3).keeps_until_reset(&Resource::Sockets, BURST, 40.0).keeps(&Resource::Sockets, ABORT, |_| 20.0);
    expect(&program.soak(1).judge(&searching()), Outcome::Failed, &["clients that abort leave 20 sockets"]);
}

#[test]
fn level_confirms_residue_next_to_fault_that_borrows_as_much() {
    // The timeout of the borrowed sockets ends after the last abort.
    let borrowing = Program::new(4).borrows(&Resource::Sockets, BURST, 100.0, 80);
    expect(&borrowing.soak(1).judge(&searching()), Outcome::Succeeded, &["7 faults leave nothing behind"]);
    let leaking = borrowing.keeps(&Resource::Sockets, ABORT, |_| 100.0);
    expect(&leaking.soak(1).judge(&searching()), Outcome::Failed, &["100 sockets"]);
}

#[test]
fn confirmed_rises_that_calm_time_releases_succeed() {
    let mut program = Program::new(4).keeps(&Resource::Sockets, ABORT, |_| 100.0);
    program.steps.push((Resource::Sockets, start_of(0, 4) + 60, -400.0));
    expect(&program.soak(1).judge(&searching()), Outcome::Succeeded, &["7 faults leave nothing behind"]);
}

#[test]
fn residue_that_is_always_cleared_at_once_is_only_named() {
    let program = Program::new(4).borrows(&Resource::Sockets, STALL, 60.0, FAULT);
    expect(&program.soak(1).judge(&searching()), Outcome::Succeeded, &["a stall of db:5432 leaves 60", "cleared it"]);
}

#[test]
fn part_that_stays_is_found_next_to_part_that_is_released() {
    let program =
        Program::new(3).keeps(&Resource::Sockets, BURST, |_| 30.0).borrows(&Resource::Sockets, BURST, 100.0, 40);
    expect(&program.soak(1).judge(&searching()), Outcome::Failed, &["a burst of requests leaves 30 sockets"]);
}

#[test]
fn pools_late_releases_and_steps_of_memory_succeed() {
    let world = searching();
    let mut programs = vec![
        Program::new(3).keeps(&Resource::Threads, BURST, |cycle| [78.0, 38.0, 20.0][usize::try_from(cycle).unwrap()]),
        Program::new(4).keeps(&Resource::Heap, 6, |cycle| if cycle < 2 { 8.0 * MIB } else { 0.0 }),
    ];
    programs.extend(
        [30, 60, 90, 180, 300].map(|seconds| Program::new(4).borrows(&Resource::Sockets, BURST, 100.0, seconds)),
    );
    for program in programs {
        expect(&program.soak(1).judge(&world), Outcome::Succeeded, &["7 faults leave nothing behind"]);
    }
    let memory = Program::new(4).keeps(&Resource::Memory, STALL, |_| 6.0 * MIB);
    expect(&memory.soak(1).judge(&world), Outcome::Succeeded, &["leaves 6 MiB of memory", "isn't counted"]);
}

#[test]
fn steps_of_memory_fail_if_few_more_would_reach_limit() {
    let judge = |program: &Program, limit: f64, runtime, world| {
        Soak { memory_limit: Some(limit * MIB), runtime, ..program.soak(1) }.judge(world)
    };
    let repeated = Program::new(5).keeps(&Resource::Memory, STALL, |_| 80.0 * MIB);
    let sentence = "a stall of db:5432 leaves 80 MiB of memory in pod shop-0 each time, and it has reached 420 MiB of its limit of 512 MiB";
    let worlds = [searching(), world(&json!({}))];
    for world in &worlds {
        let result = judge(&repeated, 512.0, Runtime::Other, world);
        expect(&result, Outcome::Failed, &[sentence]);
        assert_eq!(result.evidence.leak.unwrap().residues, []);
        expect(&judge(&repeated, 512.0, Runtime::Jvm, world), Outcome::Inconclusive, &[sentence, "garbage"]);
        expect(&judge(&repeated, 4_096.0, Runtime::Other, world), Outcome::Succeeded, &["no leak"]);
    }
    let each_once = (0..5).fold(Program::new(1), |it, fault| it.keeps(&Resource::Memory, fault, |_| 80.0 * MIB));
    expect(&judge(&each_once, 512.0, Runtime::Go, &worlds[1]), Outcome::Failed, &["faults leave 80 MiB of memory"]);

    let sizes: [fn(i64) -> f64; 2] =
        [|cycle| if cycle == 0 { 400.0 } else { 0.0 }, |cycle| 240.0 * 0.4_f64.powf(cycle as f64)];
    for size in sizes {
        let filled = Program::new(4).keeps(&Resource::Memory, BURST, |cycle| size(cycle) * MIB);
        expect(&judge(&filled, 512.0, Runtime::Other, &worlds[0]), Outcome::Succeeded, &["no leak"]);
    }
    let released = Program::new(4).borrows(&Resource::Memory, BURST, 300.0 * MIB, 60);
    expect(&judge(&released, 512.0, Runtime::Go, &worlds[0]), Outcome::Succeeded, &["no leak"]);
}

/// `docs/development/error-rates.md` has the result of the long campaign.
#[test]
fn at_most_two_percent_of_healthy_soaks_do_not_succeed() {
    let (world, runs) = (searching(), u64::from(crate::tests::sample(100).cases).min(1_000));
    let judge = |seed: u64| {
        let mut rng = Rng::with_seed(seed);
        let result = Program::healthy(rng.i64(3..=4), &mut rng).soak(seed).judge(&world);
        (result.status.outcome != Outcome::Succeeded).then(|| format!("{seed}: {}", result.status.message))
    };
    let alarms: Vec<String> = (0..runs).filter_map(judge).collect();
    println!("{} of {runs} healthy soaks did not succeed: {alarms:#?}", alarms.len());
    assert!(50 * alarms.len() as u64 <= runs, "{alarms:#?}");
}

#[test]
fn residue_among_pools_and_timeouts_fails_nine_of_ten_soaks() {
    let (world, runs) = (searching(), u64::from(crate::tests::sample(50).cases).min(1_000));
    let is_found = |seed: &u64| {
        let mut rng = Rng::with_seed(*seed);
        let (resource, floor) = &RESOURCES[rng.usize(..RESOURCES.len())];
        let program = Program::healthy(4, &mut rng).keeps(resource, rng.usize(..FAULTS.len()), |_| 10.0 * floor);
        program.soak(*seed).judge(&world).status.outcome == Outcome::Failed
    };
    let found = (0..runs).filter(is_found).count() as u64;
    println!("{found} of {runs} soaks with a residue failed");
    assert!(10 * found >= 9 * runs, "{found}");
}

#[test]
fn faults_between_same_collections_are_named_together() {
    let program =
        Program { heap_interval: Some(CYCLE / 3), ..Program::new(4) }.keeps(&Resource::Heap, ABORT, |_| 2.0 * MIB);
    let result = program.soak(1).judge(&searching());
    expect(&result, Outcome::Failed, &["2 MiB of heap", "abort", "lies between the same samples"]);
}

#[test]
fn without_search_only_residue_above_smallest_leak_fails() {
    let judge = |size: f64| Program::new(3).keeps(&Resource::Heap, STALL, |_| size).soak(1).judge(&world(&json!({})));
    expect(&judge(8.0 * MIB), Outcome::Failed, &["a stall of db:5432 leaves 8 MiB of heap"]);
    expect(&judge(MIB / 2.0), Outcome::Succeeded, &["no leak"]);
}

#[test]
fn ignored_resource_has_no_residue_and_two_cycles_prove_nothing() {
    let leaking = |cycles| Program::new(cycles).keeps(&Resource::Sockets, ABORT, |_| 30.0).soak(1);
    expect(&leaking(3).judge(&world(&json!({"residues": {}, "ignore": ["sockets"]}))), Outcome::Succeeded, &[]);
    expect(&leaking(2).judge(&searching()), Outcome::Inconclusive, &["no fault was measured three times"]);
}

#[test]
fn state_does_not_grow_with_cycles() {
    let world = searching();
    let size = |cycles| {
        let soak = Program::new(cycles).keeps(&Resource::Sockets, ABORT, |_| 30.0).soak(1);
        serde_json::to_string(&soak.replay(&world).status.monitors()[0].residues).unwrap().len()
    };
    assert!(size(50) < size(5) * 21 / 20);
}

/// Returns a soak of Tomcat with the measured sizes of its caches. Each dose of unknown paths also keeps the classes in `leaked`.
fn tomcat(leaked: &[(&str, f64)]) -> Soak {
    let caches = [
        ("org.apache.catalina.webresources.CachedResource", 52_000.0),
        ("org.apache.catalina.webresources.EmptyResource", 12_000.0),
        ("org.apache.tomcat.util.buf.StringCache$ByteEntry", 16_000.0),
        ("java.lang.String", 210_000.0),
    ];
    let change = |&(class, amount): &(&str, f64)| SiteChange {
        site: class.into(),
        amount,
        objects: Some(500.0),
        is_generic: class.starts_with("java.") || class == "byte[]",
        peer: None,
    };
    let changes: Vec<SiteChange> = caches.iter().chain(leaked).map(change).collect();
    let size = changes.iter().map(|it| it.amount).sum();
    let mut soak = Program::new(4).keeps(&Resource::Heap, UNKNOWN_PATHS, |_| size).soak(1);
    for reading in soak.pods.iter_mut().flatten().filter(|reading| !reading.changes.is_empty()) {
        reading.changes.clone_from(&changes);
    }
    soak
}

#[test]
fn caches_of_tomcat_fail_nothing_and_hide_no_residue() {
    let judge = |leaked: &[(&str, f64)]| tomcat(leaked).judge(&searching());
    expect(&judge(&[]), Outcome::Succeeded, &["unknown paths leave 500 objects", "this cache has a limit"]);
    // In Spring Boot, the maps of the cache are that large.
    let nodes = [("java.util.concurrent.ConcurrentHashMap$Node", 208_000.0)];
    expect(&judge(&nodes), Outcome::Succeeded, &["this cache has a limit"]);
    expect(&judge(&[("shop.Visit", 8_000.0)]), Outcome::Failed, &["500 objects", "shop.Visit"]);
    expect(&judge(&[("byte[]", 512.0 * KIB)]), Outcome::Failed, &["unknown paths leave", "of heap"]);
    expect(&judge(&[("java.net.URI", 256.0 * KIB)]), Outcome::Failed, &["unknown paths leave", "of heap"]);
}

#[test]
fn class_that_ordinary_requests_grow_is_named_and_fails_only_if_fault_stands_out() {
    const OBJECT_BYTES: f64 = 50.0;
    let judge = |per_request: f64, per_dose: f64| {
        let program = Program::new(4).leaks(Resource::Heap, per_request * OBJECT_BYTES);
        let mut soak = program.keeps(&Resource::Heap, ABORT, |_| per_dose * OBJECT_BYTES).soak(1);
        for change in soak.pods.iter_mut().flatten().flat_map(|reading| &mut reading.changes) {
            change.objects = Some(change.amount / OBJECT_BYTES);
        }
        soak.judge(&searching())
    };
    expect(&judge(0.2, 0.0), Outcome::Succeeded, &["objects of the class shop.keep grow by 600 per minute"]);
    expect(&judge(0.05, 150.0), Outcome::Failed, &["clients that abort leave", "objects", "shop.keep"]);
    expect(&judge(0.0, 0.0), Outcome::Succeeded, &["7 faults leave nothing behind"]);
}
