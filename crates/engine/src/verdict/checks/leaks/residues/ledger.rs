//! Divides the changes of one resource of one container among the faults and the calm time.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;

use super::{super::judge::smallest_leak, Situation, calm_time, judge::REPETITIONS, releases};
use soak_api::{
    checkpoint::{CalmChange, EndedFault, Ledger, Reading, Residue, Residues, Resource, Rise, RisenSite, Runtime},
    unit::Unit,
};
use soak_plan::monitor::{ContainerReadings, Span};

/// Smallest residues of a search: sockets and other counts, objects of a class, bytes of heap, and bytes of anonymous memory.
const MIN_COUNT: f64 = 10.0;
const MIN_OBJECTS: f64 = 50.0;
const MIN_HEAP: f64 = 256.0 * 1_024.0;
const MIN_MEMORY: f64 = 2.0 * 1_048_576.0;
/// Multiple of the lower quartile of the changes between two readings that a residue must reach. For normal noise, that is 2.6 sigma.
const NOISE_FACTOR: f64 = 8.0;
/// Size of a pool for each client of a burst. Bursts of 100 clients fill Jetty's pool of 200 threads.
const POOL_PER_CLIENT: f64 = 2.0;
/// Maximum number of classes whose objects are followed for one fault.
const MAX_CLASSES: usize = 6;
/// Number of sites that a residue keeps, among all sites and again among those of the program.
const MAX_SITES: usize = 3;
/// Maximum number of faults whose measurements are counted.
const MAX_COUNTED_FAULTS: usize = 32;

/// Adds the new faults and readings to the ledger of a resource.
pub(super) fn update(residues: &mut Residues, container: &ContainerReadings, resource: &Resource, run: &Situation<'_>) {
    let Residues { faults, ledgers, judged, .. } = residues;
    let (inspection, readings) = (&container.inspection, &container.readings);
    let ledger = match ledgers.iter().position(|it| it.inspection == inspection.id && it.resource == *resource) {
        Some(index) => &mut ledgers[index],
        None => match open(container, resource, faults) {
            Some(ledger) => ledgers.push_mut(ledger),
            None => return,
        },
    };
    let all: Vec<&Reading> = readings.of(resource).collect();
    if all.first().is_some_and(|oldest| oldest.at > ledger.read_until) {
        // The changes of classes are lost, for example because the operator was down for long.
        ledger.residues.retain(|residue| residue.class.is_none());
    }
    let mut calm_until = run.active_since;
    let first = faults.partition_point(|fault| fault.number <= ledger.last_fault);
    for fault in &faults[first..] {
        let ended_at = readings.node_time(fault.until);
        let Some(after) = all.iter().find(|reading| reading.at > ended_at) else {
            calm_until =
                faults[first..].iter().filter(|it| it.number >= fault.number).map(|it| it.from).chain(calm_until).min();
            break;
        };
        if fault.spares_pods && !fault.affects(&inspection.pod) {
            read(ledger, &all, after.at, None);
            ledger.last_fault = fault.number;
            continue;
        }
        read(ledger, &all, readings.node_time(fault.from), None);
        let counts = fault.is_complete && fault.affects(&inspection.pod);
        let span = if counts { readings.span(resource, fault.from, fault.until) } else { None };
        if span.is_some() {
            close_rises(ledger, fault, calm_time(run.monitor));
        }
        read(ledger, &all, after.at, Some(fault));
        if let Some(span) = span {
            let rate = run.requests_per_second / f64::from(inspection.usual_pods.max(1));
            ledger.noise = find_noise(resource, &all);
            add_rises(ledger, fault, &span, &Floors::new(ledger, run), rate);
            let needed = if fault.is_adaptive { 1 } else { REPETITIONS };
            if count_measurement(ledger, fault) >= needed && *resource != Resource::Memory {
                judged.insert(fault.step.clone());
            }
        }
        ledger.last_fault = fault.number;
    }
    let until = calm_until.map_or(i64::MAX, |time| readings.node_time(time));
    let latest = all.iter().rfind(|reading| reading.at <= until).map_or(0, |reading| reading.at);
    if container.have_ended || latest - ledger.read_until >= run.calm_delay.num_milliseconds() {
        read(ledger, &all, until, None);
    }
}

/// Returns a ledger that starts with the reading before the oldest fault that has one.
fn open(container: &ContainerReadings, resource: &Resource, faults: &[EndedFault]) -> Option<Ledger> {
    let ContainerReadings { inspection, readings, .. } = container;
    let find = |fault: &EndedFault| Some((fault.number, readings.span(resource, fault.from, fault.until)?.before));
    let (number, before) = faults.iter().find_map(find)?;
    Some(Ledger {
        inspection: inspection.id.clone(),
        pod: inspection.pod.clone(),
        resource: resource.clone(),
        has_classes: inspection.runtime == Runtime::Jvm && *resource == Resource::Heap,
        read_until: before.at,
        level: before.total,
        last_fault: number - 1,
        measurements: BTreeMap::new(),
        calm: CalmChange::default(),
        noise: 0.0,
        residues: Vec::new(),
    })
}

/// Adds the unread readings up to a time. They belong to a fault, or else to the calm time.
fn read(ledger: &mut Ledger, all: &[&Reading], until: i64, fault: Option<&EndedFault>) {
    let new: Vec<&Reading> = all.iter().copied().filter(|it| ledger.read_until < it.at && it.at <= until).collect();
    let Some(last) = new.last() else { return };
    let (total, seconds) = (last.total - ledger.level, seconds_between(ledger.read_until, last.at));
    let classes: BTreeSet<Option<String>> = ledger.residues.iter().map(|residue| residue.class.clone()).collect();
    for class in classes {
        let change = class.as_ref().map_or(total, |class| {
            new.iter().flat_map(|it| &it.changes).filter(|it| it.site == *class).filter_map(|it| it.objects).sum()
        });
        let mut residues: Vec<&mut Residue> =
            ledger.residues.iter_mut().filter(|it| it.class == class && !it.is_settled).collect();
        releases::apply(&mut residues, change, fault, ledger.read_until);
        for residue in residues {
            if fault.is_none() {
                residue.calm.add(change, seconds);
            }
            if let Some(since) = residue.kept_since
                && releases::kept(residue) >= residue.floor
            {
                residue.kept_seconds = seconds_between(since, last.at);
            }
        }
    }
    if fault.is_none() {
        ledger.calm.add(total, seconds);
    }
    (ledger.read_until, ledger.level) = (last.at, last.total);
}

pub(super) fn seconds_between(from: i64, until: i64) -> f64 {
    TimeDelta::milliseconds(until - from).as_seconds_f64()
}

/// Closes the latest rises of a fault that occurs again, and drops the residues of which too little is left.
fn close_rises(ledger: &mut Ledger, fault: &EndedFault, calm_time: TimeDelta) {
    let is_warm = ledger.measurements.get(&fault.step).is_some_and(|count| *count >= 2);
    let old_enough = ledger.read_until - calm_time.num_milliseconds();
    for residue in ledger.residues.iter_mut().filter(|residue| residue.step == fault.step) {
        let is_old = residue.rises.last().is_some_and(|rise| rise.until <= old_enough);
        releases::close_rise(residue, is_warm && is_old);
    }
    ledger.residues.retain(|residue| residue.step != fault.step || releases::latest_rise(residue) >= residue.floor);
}

/// Smallest rises that count.
struct Floors {
    total: f64,
    objects: f64,
}

impl Floors {
    fn new(ledger: &Ledger, run: &Situation<'_>) -> Self {
        if run.monitor.residues.is_some() {
            Self { total: ledger.noise, objects: MIN_OBJECTS }
        } else {
            Self { total: smallest_leak(&ledger.resource), objects: f64::INFINITY }
        }
    }
}

/// Returns the largest change that can be noise. Requests that are in flight move each resource up and down.
fn find_noise(resource: &Resource, all: &[&Reading]) -> f64 {
    let smallest = match resource {
        Resource::Memory => MIN_MEMORY,
        _ if resource.unit() == Unit::Bytes => MIN_HEAP,
        _ => MIN_COUNT,
    };
    let mut changes: Vec<f64> = all.windows(2).map(|pair| (pair[1].total - pair[0].total).abs()).collect();
    changes.sort_by(f64::total_cmp);
    (NOISE_FACTOR * changes.get(changes.len() / 4).unwrap_or(&0.0)).clamp(smallest, smallest_leak(resource))
}

/// Continues or ends the residues of a fault, and starts new ones. `rate` is the number of ordinary requests per second.
fn add_rises(ledger: &mut Ledger, fault: &EndedFault, span: &Span<'_>, floors: &Floors, rate: f64) {
    let (mut own, others): (Vec<_>, Vec<_>) = ledger.residues.drain(..).partition(|it| it.step == fault.step);
    ledger.residues = others;
    // If collections are rare, two occurrences can lie between the same readings.
    if own.iter().filter_map(|residue| residue.rises.last()).any(|rise| rise.until == span.after.at) {
        return ledger.residues.append(&mut own);
    }
    let dose_seconds = if rate > 0.0 { fault.clients.unwrap_or(0.0) / rate } else { 0.0 };
    let work_seconds = seconds_between(span.before.at, span.after.at) + dose_seconds;
    let mut classes: Vec<(&str, f64)> = span.classes().filter(|(_, objects)| *objects >= floors.objects).collect();
    let is_followed = |class: &str| own.iter().any(|residue| residue.class.as_deref() == Some(class));
    classes.sort_by(|one, other| is_followed(other.0).cmp(&is_followed(one.0)).then(other.1.total_cmp(&one.1)));
    let classes = classes.into_iter().take(MAX_CLASSES).map(|(class, objects)| (Some(class), objects, floors.objects));
    let total = (span.rise() >= floors.total).then_some((None, span.rise(), floors.total));
    let is_count = ledger.resource.unit() == Unit::Number;
    for (class, amount, floor) in total.into_iter().chain(classes) {
        let known =
            own.iter().position(|residue| residue.class.as_deref() == class).map(|index| own.swap_remove(index));
        let can_be_pool = fault.is_burst && fault.is_adaptive && class.is_none() && is_count;
        let pool_room = match &known {
            Some(known) => known.pool_room.map(|room| room - amount),
            None if can_be_pool => fault.clients.map(|clients| POOL_PER_CLIENT * clients),
            None => None,
        };
        let mut residue = known.unwrap_or_else(|| Residue {
            step: fault.step.clone(),
            class: class.map(str::to_owned),
            is_burst: fault.is_burst,
            since: fault.from,
            ..Residue::default()
        });
        residue.title.clone_from(&fault.title);
        residue.times = residue.times.saturating_add(1);
        residue.pool_room = pool_room;
        residue.rises.push(Rise {
            amount,
            from: span.before.at,
            until: span.after.at,
            work_seconds,
            clients: fault.clients,
        });
        residue.rises.drain(..residue.rises.len().saturating_sub(REPETITIONS as usize));
        (residue.floor, residue.left, residue.released, residue.is_settled) = (floor, amount, 0.0, false);
        residue.kept_since.get_or_insert(span.after.at);
        if class.is_none() {
            add_sites(&mut residue.sites, span);
        }
        ledger.residues.push(residue);
    }
}

fn add_sites(sites: &mut Vec<RisenSite>, span: &Span<'_>) {
    for change in &span.changes {
        match sites.iter_mut().find(|site| site.name == change.site) {
            Some(site) => site.amount += change.amount,
            None => sites.push(RisenSite {
                name: change.site.clone(),
                amount: change.amount,
                is_generic: change.is_generic,
            }),
        }
    }
    // A site that has fallen is kept too, so that one that swings adds up to nothing.
    sites.sort_by(|one, other| other.amount.abs().total_cmp(&one.amount.abs()));
    let rest = sites.split_off(sites.len().min(MAX_SITES));
    sites.extend(rest.into_iter().filter(|site| !site.is_generic).take(MAX_SITES));
    sites.sort_by(|one, other| other.amount.total_cmp(&one.amount));
}

/// Counts a measurement of a fault, and returns their number.
fn count_measurement(ledger: &mut Ledger, fault: &EndedFault) -> u32 {
    if ledger.measurements.len() >= MAX_COUNTED_FAULTS && !ledger.measurements.contains_key(&fault.step) {
        return 0;
    }
    let count = ledger.measurements.entry(fault.step.clone()).or_default();
    *count = REPETITIONS.min(*count + 1);
    *count
}
