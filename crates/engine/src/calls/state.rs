//! Finds the state of pods that haven't recovered, from their connections in the last seconds.

use std::net::SocketAddr;

use chrono::{DateTime, TimeDelta, Utc};

use super::{Window, running, usual};
use crate::{Context, loads::health::Symptom};
use soak_api::{
    checkpoint::{CallCounts, UsualCalls},
    findings::{PodState, PodStateKind},
};

/// Time whose samples show the state.
const RECENT: TimeDelta = TimeDelta::seconds(25);
/// Number of connections from which a pool can be full, and the factor by which they must have risen.
const MIN_POOL: u32 = 4;
const JUMP: u32 = 2;

/// Returns the state that explains a symptom. `is_replacement` says that the fault has deleted the pods of a dependency.
pub(crate) fn find(symptom: &Symptom, is_replacement: bool, context: &Context<'_>) -> Option<PodState> {
    let status = context.run.status.as_ref()?;
    let mut all: Vec<PodState> = Vec::new();
    for (monitor, observation) in &context.observations.monitors {
        let Some(usual) = usual::find(status, monitor) else { continue };
        for container in running(observation) {
            let Some(window) = Window::new(container, context.now - RECENT, DateTime::<Utc>::MAX_UTC) else { continue };
            let of_replacement =
                if is_replacement { find_old_address(&window).or_else(|| find_flood(&window, usual)) } else { None };
            all.extend(of_replacement.or_else(|| find_silence(&window, usual, symptom)));
        }
    }
    let Some(first) = all.first() else {
        let stopped = PodState { kind: PodStateKind::Stopped, dependency: String::new(), connections: None };
        return symptom.is_of_queue_worker().then_some(stopped);
    };
    let mut same = all.iter().filter(|it| (it.kind, &it.dependency) == (first.kind, &first.dependency));
    let has_one_count = same.all(|it| it.connections == first.connections);
    Some(PodState { connections: if has_one_count { first.connections } else { None }, ..first.clone() })
}

/// Finds an address to which the pod has tried to connect in most samples, and never with success.
fn find_old_address(Window(samples): &Window<'_>) -> Option<PodState> {
    let servers = || samples.iter().flat_map(|sample| &sample.servers);
    let is_gone = |address: &SocketAddr| {
        let own = || servers().filter(|server| server.address == *address).map(|server| server.counts);
        own().all(|it| it.packets == 0) && 2 * own().filter(|it| it.connecting > 0).count() > samples.len()
    };
    let address = servers().map(|server| server.address).find(is_gone)?;
    Some(PodState { kind: PodStateKind::OldAddress, dependency: address.to_string(), connections: None })
}

/// Finds the dependency whose connections in use have risen most.
fn find_flood(window: &Window<'_>, usual: &UsualCalls) -> Option<PodState> {
    let rise = |name: String| {
        let in_use = window.least(&name, CallCounts::in_use);
        let earlier = usual.dependencies.get(&name).map_or(0, |traffic| traffic.peak);
        (in_use >= MIN_POOL.max(earlier.saturating_mul(JUMP))).then(|| (in_use - earlier, name))
    };
    let (_, dependency) = window.traffic().into_keys().filter_map(rise).max()?;
    let connections = Some(window.most(&dependency, |it| it.open));
    Some(PodState { kind: PodStateKind::Flooded, dependency, connections })
}

/// Finds a dependency on which the pod waits, or that it no longer calls. Pods that hang on one dependency stop calling the others.
fn find_silence(window: &Window<'_>, usual: &UsualCalls, symptom: &Symptom) -> Option<PodState> {
    let describe = |name: &String| {
        let (waiting, open) = (window.least(name, |it| it.waiting), window.least(name, |it| it.open));
        let is_unused = window.most(name, |it| it.packets.max(it.new)) == 0;
        let kind = if symptom.is_of_queue_worker() {
            if waiting > 0 && is_unused { PodStateKind::Silent } else { return None }
        } else if symptom.is_delay() && (waiting > 0 || is_unused && open > 0) {
            PodStateKind::Silent
        } else if is_unused {
            PodStateKind::NoNewConnection
        } else {
            return None;
        };
        Some(((waiting, open), PodState { kind, dependency: name.clone(), connections: Some(open) }))
    };
    Some(usual.dependencies.keys().filter_map(describe).max_by_key(|(weight, _)| *weight)?.1)
}
