//! Findings about sections that have failed: missing recoveries, restarts, lines of logs, alerts and steps.

use chrono::TimeDelta;

use crate::{
    Found, Rank, Role, Run, advice, circumstances, gaps, recovery_advice, rules,
    words::{self, count, counted, quote},
};
use soak_api::findings::PodStateKind;
use soak_api::{
    Reason,
    checkpoint::{Cause, SectionKind},
    findings::{Diagnosis, ExperimentKind, Fault, Finding, FindingKind, Incident, IncidentKind, RestartCause},
    records::{FaultCounts, MatchedLine},
    stored::without_advice,
};

/// Time before the end of a container in which a line can tell its reason.
const LAST_WORDS: TimeDelta = TimeDelta::minutes(1);

pub(crate) fn find<'a>(run: &'a Run<'_>) -> impl Iterator<Item = Found> + 'a {
    let mut all: Vec<&Incident> = run.incidents.failures.iter().filter(|it| !repeats_line(run, it)).collect();
    all.sort_by_key(|incident| std::cmp::Reverse(incident.sections));
    all.into_iter().map(|incident| describe(run, incident))
}

/// Returns whether another monitor has reported the same line of a log. The name decides between them, so that the ID is stable.
fn repeats_line(run: &Run<'_>, incident: &Incident) -> bool {
    let first_line = |monitor| lines(run, Some(monitor)).next().map(|line| (&line.pod, &line.text));
    let Some(own) = log_monitor(incident) else { return false };
    let mut others = run.incidents.failures.iter().filter_map(log_monitor).filter(|other| *other < own);
    first_line(own).is_some_and(|line| others.any(|other| first_line(other) == Some(line)))
}

fn log_monitor(incident: &Incident) -> Option<&str> {
    match &incident.source {
        Cause::Alert { monitor, .. } if incident.kind == IncidentKind::LogMatch => Some(monitor),
        _ => None,
    }
}

fn describe(run: &Run<'_>, incident: &Incident) -> Found {
    let fault = incident.fault.as_deref().map(|path| run.fault(path));
    let source = words::name_source(&incident.source);
    let periods = incident.periods.clone();
    let (kind, subject, message, role) = match incident.kind {
        IncidentKind::Restart(cause) => {
            let (kind, subject) = name_restart(cause);
            (kind, subject.to_owned(), describe_restart(run, incident, cause), Role::Restart(cause, periods))
        }
        IncidentKind::NoRecovery => {
            // The rank of a dependency can differ in the next run.
            let name = |fault: &Fault| match (fault.behavior, &fault.peers) {
                (Some(kind @ (ExperimentKind::Outage | ExperimentKind::Hang)), Some(peers)) => {
                    format!("{}/{peers}", kind.name())
                }
                _ => fault.step.clone(),
            };
            let subject = fault.as_ref().map_or(source, name);
            (
                FindingKind::NoRecovery,
                subject,
                describe_no_recovery(run, incident),
                Role::Outage(periods, incident.state.clone()),
            )
        }
        IncidentKind::LogMatch => (FindingKind::LogMatch, source, describe_alert(run, incident), Role::None),
        IncidentKind::Alert => (FindingKind::AlertFired, source, describe_alert(run, incident), Role::None),
        IncidentKind::Step => (FindingKind::StepFailed, source, describe_step(run, incident), Role::None),
    };
    let result = run.incidents.faults.iter().find(|result| Some(&result.fault) == fault.as_ref());
    let requests = result.and_then(|result| result.outage.as_ref()).map(|outage| outage.requests);
    // The connections of a proxy mix with those of the application, so only their absence says something.
    let state = incident.state.as_ref().filter(|state| !run.caller().has_proxy || state.kind == PodStateKind::Stopped);
    let mut advice = advice::for_incident(incident, fault.as_ref(), requests, state, run.caller());
    if kind == FindingKind::StepFailed && run.is_test() {
        advice::READ_EVENTS.clone_into(&mut advice.fix);
    }
    let mut details = Vec::from_iter(state.and_then(recovery_advice::describe));
    details.extend(circumstances::find_for_incident(run, incident));
    if let Some(cause) = rules::explain(run, incident) {
        details.insert(0, cause.detail);
        advice.fix = cause.fix;
    }
    let finding = Finding {
        id: words::id(kind, &subject),
        kind,
        message,
        during: incident.fault.clone().or_else(|| incident.phase.clone()),
        first_at: Some(incident.first_at),
        details,
        fix: advice.fix,
        skip: run.allow(advice.allow.as_ref()),
        repeat: None,
        source: incident.source.clone(),
    };
    match incident.diagnosis {
        Some(Diagnosis::Outside) => return Found::new(gaps::outside_cause(run, finding, incident), Rank::Check),
        Some(Diagnosis::Unrepaired) => return Found::new(gaps::unrepaired(finding, incident), Rank::Check),
        _ if run.is_test() && incident.section == SectionKind::Setup => {
            let kind = FindingKind::Incomplete;
            return Found::new(Finding { id: words::id(kind, "start"), kind, ..finding }, Rank::Check);
        }
        _ => {}
    }
    if incident.is_node_busy {
        // A back-off after these kills is part of the gap, but the engine alone excuses the requests of a check.
        let role = if let Role::Restart(cause, _) = role { Role::Restart(cause, Vec::new()) } else { Role::None };
        return Found { finding: gaps::excuse(finding, run.author()), rank: Rank::Check, role };
    }
    Found { finding, rank: rank(run, incident), role: incident.follows.map_or(role, Role::After) }
}

fn rank(run: &Run<'_>, incident: &Incident) -> Rank {
    let verdict = &run.summary.verdict;
    match (incident.section, incident.kind) {
        (_, IncidentKind::NoRecovery | IncidentKind::Restart(_)) => Rank::Defect,
        (SectionKind::Setup, _) => Rank::Preparation,
        (SectionKind::Cleanup, _) if verdict.reason == Reason::CleanupFailed => Rank::Preparation,
        // The criteria can tolerate failed cycles.
        (SectionKind::Cycle, _) if !matches!(verdict.cause, Cause::Check { .. }) => Rank::Cycle,
        (SectionKind::Cycle | SectionKind::Cleanup, _) => Rank::Tolerated,
    }
}

const fn name_restart(cause: RestartCause) -> (FindingKind, &'static str) {
    match cause {
        RestartCause::LivenessProbe => (FindingKind::KilledByProbe, "liveness"),
        RestartCause::StartupProbe => (FindingKind::KilledByProbe, "startup"),
        RestartCause::MemoryLimit => (FindingKind::OutOfMemory, "container"),
        RestartCause::HeapLimit => (FindingKind::OutOfMemory, "heap"),
        RestartCause::Panic => (FindingKind::Crash, "panic"),
        RestartCause::Exit => (FindingKind::Crash, "exit"),
        RestartCause::Unknown => (FindingKind::Crash, "unknown"),
    }
}

fn describe_restart(run: &Run<'_>, incident: &Incident, cause: RestartCause) -> String {
    let first = incident.pods.first().map_or("", String::as_str);
    let pods = match incident.pods.len() {
        0 | 1 => format!("pod {first}"),
        all => format!("pod {first} and {}", counted(all as u64 - 1, "other")),
    };
    let code = incident.exit_code.unwrap_or_default();
    let claim = match cause {
        RestartCause::LivenessProbe => format!("the liveness probe killed {pods}"),
        RestartCause::StartupProbe => format!("the startup probe killed {pods}"),
        RestartCause::MemoryLimit => format!("{pods} ran out of memory"),
        RestartCause::HeapLimit => format!("{pods} ran out of memory at the heap limit of the runtime"),
        RestartCause::Panic => format!("{pods} crashed with a panic"),
        RestartCause::Exit => format!("{pods} crashed with exit code {code}"),
        RestartCause::Unknown => format!("{pods} restarted for an unknown reason"),
    };
    let is_last = |line: &&MatchedLine| {
        let is_before = |at| (-TimeDelta::seconds(2)..=LAST_WORDS).contains(&(at - line.at));
        incident.pods.contains(&line.pod)
            && (is_before(incident.first_at) || incident.periods.iter().any(|end| is_before(end.from)))
    };
    let is_own_end = matches!(cause, RestartCause::Panic | RestartCause::Exit | RestartCause::Unknown);
    let line = match lines(run, None).find(is_last) {
        Some(line) if is_own_end => format!(", and logged “{}”", quote(&line.text)),
        _ => String::new(),
    };
    let fault = match incident.fault.as_deref().map(|path| run.fault(path)) {
        Some(fault)
            if cause == RestartCause::LivenessProbe && fault.behavior == Some(ExperimentKind::DeadConnections) =>
        {
            format!(", because requests hung on {} without a timeout", words::title(&fault))
        }
        Some(fault) => format!(" during {}", words::title(&fault)),
        None => String::new(),
    };
    let times = if incident.times as usize > incident.pods.len().max(1) {
        format!(", {} times in all", count(incident.times))
    } else {
        String::new()
    };
    format!("{claim}{fault}{line}{times}")
}

/// Returns the matched lines of one monitor or of all, oldest first. Only records have them, because they must be redacted.
fn lines<'a>(run: &'a Run<'_>, name: Option<&'a str>) -> impl Iterator<Item = &'a MatchedLine> {
    let monitors = run.sections.iter().flat_map(|section| &section.monitors).chain(&run.summary.monitors);
    monitors.filter(move |monitor| name.is_none_or(|name| monitor.name == name)).flat_map(|monitor| &monitor.lines)
}

fn describe_no_recovery(run: &Run<'_>, incident: &Incident) -> String {
    let message = without_advice(&incident.message);
    match incident.sections {
        _ if incident.diagnosis == Some(Diagnosis::Overload) => {
            format!(
                "{message}; the same pods recovered after a pause of the load, so the overload had sustained itself"
            )
        }
        0 | 1 => message.to_owned(),
        times if run.is_test() => format!("{message}; this happened {times} times"),
        cycles => format!("{message}; this happened in {}", counted(cycles.into(), "cycle")),
    }
}

fn describe_alert(run: &Run<'_>, incident: &Incident) -> String {
    let line = log_monitor(incident).and_then(|monitor| {
        lines(run, Some(monitor)).next().map(|line| words::describe_line(line, run.monitor(monitor)))
    });
    if let Some(pod) = incident.pods.first().filter(|_| run.is_test() && incident.kind == IncidentKind::LogMatch) {
        return line.unwrap_or_else(|| format!("pod {pod} logged a crash or a stack trace"));
    }
    let claim = line.unwrap_or_else(|| incident.message.clone());
    if incident.section == SectionKind::Cycle {
        return format!("{claim}, and the run failed in {}", describe_cycles(run, incident));
    }
    claim
}

fn describe_step(run: &Run<'_>, incident: &Incident) -> String {
    let subject = match (&incident.source, incident.section) {
        (_, SectionKind::Setup) if run.is_test() => "the start of the test".into(),
        (Cause::Step { phase, step }, _) if let Some(plan) = run.plan => {
            format!("the part {}", plan.part_of_step(phase, step).name())
        }
        (Cause::Step { phase, step }, _) => format!("step {phase}/{step}"),
        (_, SectionKind::Cycle) => "the run".into(),
        (_, SectionKind::Setup) => "the setup".into(),
        (_, SectionKind::Cleanup) => "the cleanup".into(),
    };
    let failed = match incident.section {
        SectionKind::Cycle if !run.is_test() => format!("{subject} failed in {}", describe_cycles(run, incident)),
        _ => format!("{subject} failed"),
    };
    match describe_unready_pod(run, incident) {
        Some(pod) => format!("{pod}, so {failed}"),
        None if incident.message.is_empty() => failed,
        None => format!("{failed}: {}", quote(&incident.message)),
    }
}

/// Describes a new pod that has not got ready while a `wait` step ran out of time.
fn describe_unready_pod(run: &Run<'_>, incident: &Incident) -> Option<String> {
    let section = run.sections.iter().find(|it| (it.section, it.cycle) == (incident.section, incident.last_cycle))?;
    let (phase, step) = section.cause()?;
    let is_own = incident.source == Cause::Step { phase: phase.name.clone(), step: step.name.clone() };
    if !is_own || step.kind.as_deref() != Some("wait") || step.reason != Reason::Timeout {
        return None;
    }
    let evidence = section.evidence.as_ref()?;
    // The pods of earlier failures can have been starting then.
    let unready = evidence.pods.iter().filter(|pod| !pod.ready && pod.at.is_none_or(|at| step.started_at <= Some(at)));
    let pod = unready.max_by_key(|pod| pod.at.unwrap_or(evidence.at))?;
    let image = pod.containers.first().map_or_default(|it| format!(" with {}", it.image));
    let warning = evidence.events.iter().rfind(|event| event.pod == pod.name && event.is_warning);
    let cause = warning.map_or(&pod.state, |event| &event.message);
    Some(format!("pod {}{image} doesn't get ready ({})", pod.name, quote(cause)))
}

/// Returns the cycles with an incident, as counts. If a fault makes it at least twice as frequent, compares both kinds of cycles.
fn describe_cycles(run: &Run<'_>, incident: &Incident) -> String {
    let (counts, known) = (&run.summary.cycles, run.incidents.failed_cycles);
    let (failed, ended) = (counts.failed, counts.failed.saturating_add(counts.succeeded));
    // If some failures aren't known, and all others belong to this incident, the counts of all cycles stand for it.
    let uses_totals = known < failed && incident.sections == known;
    let at_least = if known < failed && !uses_totals { "at least " } else { "" };
    let occurred = if uses_totals { failed } else { incident.sections };
    let in_history = run.history.periods.iter().map(|it| it.cycles.saturating_sub(it.inconclusive));
    let in_history = in_history.fold(0, u32::saturating_add);
    let compare = |fault: &FaultCounts| {
        let path = format!("{}/{}", fault.phase, fault.step);
        if incident.later_faults.contains(&path) || incident.fault.as_ref().is_some_and(|own| *own != path) {
            return None;
        }
        let with = if uses_totals { fault.failed_cycles } else { *incident.with_faults.get(&path)? };
        let (without, others) = (occurred.saturating_sub(with), in_history.saturating_sub(fault.cycles));
        let rates = [(with, fault.cycles), (without, others)].map(|(part, all)| f64::from(part) / f64::from(all));
        let [with, cycles, without, others] = [with, fault.cycles, without, others].map(count);
        let name = format!("the fault {}", fault.step);
        let name = name.strip_suffix(" fault").unwrap_or(&name);
        let text = format!("{at_least}{with} of {cycles} cycles with {name}, and in {without} of {others} without it");
        (rates[0] > 0.0 && rates[0] >= 2.0 * rates[1]).then_some((rates[0] - rates[1], text))
    };
    if let Some((_, text)) =
        run.history.faults.iter().filter_map(compare).max_by(|one, other| one.0.total_cmp(&other.0))
    {
        return text;
    }
    let during = incident.fault.as_deref().map(|path| format!(", during the fault {}", run.fault(path).step));
    format!("{at_least}{} of {}{}", count(occurred), counted(ended.into(), "cycle"), during.unwrap_or_default())
}
