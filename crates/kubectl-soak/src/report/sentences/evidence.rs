//! Evidence from the system under test as titled blocks of text, for the terminal and the page.

use chrono::{DateTime, SecondsFormat, Utc};
use serde::Serialize;

use soak_api::{
    checkpoint::{Frame, WaitGroup, Waits},
    format,
    records::{EvidenceRecord, MonitorRecord, PodContainerRecord, PodRecord},
};

/// Part of the evidence.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Block {
    pub(crate) title: String,
    pub(crate) text: String,
}

/// Returns the places at which pods waited, the matched lines, the states of the pods, their logs and their events. Omits empty blocks.
pub(crate) fn blocks(evidence: Option<&EvidenceRecord>, monitors: &[MonitorRecord]) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut add = |title: String, lines: Vec<String>| {
        blocks.extend((!lines.is_empty()).then(|| Block { title, text: lines.join("\n") }));
    };
    for Waits { pod, at, connections, stacks } in monitors.iter().flat_map(|monitor| &monitor.waits) {
        let at = time(*at);
        let stacks = stacks.iter().enumerate().flat_map(|(index, group)| {
            let frames = if index == 0 { &group.stack[..] } else { &[] };
            [describe_group(group)].into_iter().chain(frames.iter().map(describe_frame))
        });
        add(format!("goroutines or threads of pod {pod} at {at}, by function"), stacks.collect());
        add(
            format!("sockets of pod {pod} at {at}, by address and state"),
            connections.iter().map(describe_group).collect(),
        );
    }
    for MonitorRecord { name, lines, .. } in monitors {
        let lines =
            lines.iter().map(|line| format!("{} {}/{}: {}", time(line.at), line.pod, line.container, line.text));
        add(format!("first lines that match the monitor {name}"), lines.collect());
    }
    let Some(EvidenceRecord { at, pods, events, problems }) = evidence else { return blocks };
    add("gaps in the evidence".into(), problems.clone());
    add(format!("pods at {}", time(*at)), pods.iter().flat_map(describe_pod).collect());
    for pod in pods {
        for PodContainerRecord { name, last_state, log, previous_log, .. } in &pod.containers {
            let lines = |log: &str| log.lines().map(str::to_owned).collect();
            add(format!("previous log of {}/{name} ({last_state})", pod.name), lines(previous_log));
            add(format!("log of {}/{name}", pod.name), lines(log));
        }
    }
    let events = events.iter().map(|event| {
        let kind = if event.is_warning { "Warning" } else { "Normal" };
        format!("{} {kind} {} {}: {}", time(event.at), event.pod, event.reason, event.message)
    });
    add("events of the pods".into(), events.collect());
    blocks
}

fn describe_group(group: &WaitGroup) -> String {
    format!("{} × {}", format::number(group.count), group.name)
}

fn describe_frame(Frame { function, file, line }: &Frame) -> String {
    if file.is_empty() { format!("    {function}") } else { format!("    {function} ({file}:{line})") }
}

fn describe_pod(PodRecord { name, at, node, state, ready, containers, uid: _ }: &PodRecord) -> Vec<String> {
    let name = at.map_or_else(|| name.clone(), |at| format!("{name} (at {})", time(at)));
    let node = if node.is_empty() { String::new() } else { format!(", on {node}") };
    let pod = format!("{name}: {state}, {}{node}", if *ready { "ready" } else { "not ready" });
    let containers =
        containers.iter().map(|PodContainerRecord { name, image, restarts, state, last_state, .. }| {
            let restarts =
                if *restarts == 0 { String::new() } else { format!("; restarts: {restarts}, last after {last_state}") };
            format!("  {name} ({image}): {state}{restarts}")
        });
    [pod].into_iter().chain(containers).collect()
}

fn time(at: DateTime<Utc>) -> String {
    at.to_rfc3339_opts(SecondsFormat::Secs, true)
}
