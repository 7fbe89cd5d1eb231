//! Part of the verdict of a run that comes from its loads.

use soak_analysis::load::{OTHER, SCRIPT, Tally, Totals, cause};
use soak_api::{RunState, checkpoint::LoadStatus, format, spec::load::GeneratorKind, text};
use soak_plan::{Plan, run::LoadPlan};

/// Maximum number of requests that a note names for one problem.
const MAX_NAMED: usize = 3;
/// Maximum length of the text of an exception in a note, in bytes.
const MAX_EXCEPTION: usize = 200;

/// Part of the verdict's message about a load.
pub(crate) struct Note {
    pub load: String,
    pub message: String,
    /// The same without the name of the load, and without the details that only the author of a spec can act on.
    pub summary: String,
    /// Whether too little of the load was sent or answered.
    pub prevents_success: bool,
}

/// Returns a note for each load that has started.
pub(crate) fn notes(plan: &Plan, status: &RunState) -> Vec<Note> {
    plan.loads.iter().filter_map(|plan| Some(note(plan, status.load(&plan.name)?))).collect()
}

/// Load that nothing judges, and most of whose requests outside of faults have failed.
pub(crate) struct Unjudged {
    pub load: String,
    pub message: String,
}

pub(crate) fn find_unjudged_failure(plan: &Plan, status: &RunState) -> Option<Unjudged> {
    let mut loads = status.loads.iter().filter(|load| load.thresholds.is_empty() && !plan.judges_calm_time(&load.name));
    loads.find_map(|load| {
        let (total, in_faults) = (load.totals.total(), load.totals.in_faults);
        let attempts = if sends_no_requests(load) { load.totals.started } else { total.requests };
        let Totals { requests, failures } = Totals {
            requests: attempts.saturating_sub(in_faults.requests),
            failures: total.failures.saturating_sub(in_faults.failures),
        };
        let name = &load.name;
        (failures > requests / 2).then(|| Unjudged {
            load: name.clone(),
            message: format!(
                "{failures} of {requests} requests of load {name} failed outside of faults, and no check allows that"
            ),
        })
    })
}

/// Returns whether a k6 script has completed iterations without any request, as with Redis or Kafka.
fn sends_no_requests(load: &LoadStatus) -> bool {
    let (results, exceptions) = (&load.totals, load.totals.select(Some(SCRIPT)).requests);
    load.generator == GeneratorKind::K6 && results.total().requests == exceptions && results.started > exceptions
}

fn note(plan: &LoadPlan, load: &LoadStatus) -> Note {
    let obstacle = find_obstacle(plan, load);
    let prevents_success = obstacle.is_some() || load.totals.total().requests == 0 && !sends_no_requests(load);
    let mut parts: Vec<String> = obstacle.into_iter().chain([describe_total(load)]).collect();
    let summary = parts.join(", ");
    parts.extend(name_requests(load));
    parts.extend(describe_problems(plan, load));
    if load.expects_no_reply {
        parts.push("no reply was tested (set expect)".into());
    }
    parts.extend(
        load.totals.last_exception.iter().map(|it| format!("last exception: {}", text::cut(it, MAX_EXCEPTION))),
    );
    parts.extend(load.warnings.iter().map(|warning| format!("warning: {}", warning.message())));
    Note {
        load: load.name.clone(),
        message: format!("load {}: {}", load.name, parts.join(", ")),
        summary,
        prevents_success,
    }
}

/// Returns why the results of a load prove too little.
fn find_obstacle(plan: &LoadPlan, load: &LoadStatus) -> Option<String> {
    let percent = |share: f64| format::value((share * 1e3).floor() / 1e3, "%");
    let (share, unanswered) = (load.totals.share(), load.totals.unanswered_share());
    if share < plan.min_share {
        return Some(format!(
            "only {} of the load was sent, and minShare is {}",
            percent(share),
            percent(plan.min_share)
        ));
    }
    let total = load.totals.total();
    let Tally { requests, denied, .. } = total;
    if denied > requests / 2 {
        return Some(format!("{denied} of {requests} requests got a 401 or a 403, so the credentials are wrong"));
    }
    // A load that only runs during a fault can be meant to fail.
    if total.was_always_rejected() && requests > load.totals.in_faults.requests {
        return Some("no request got a 2xx or 3xx, so the paths or the base path of the API are wrong".into());
    }
    (unanswered > 0.5).then(|| format!("the script got no response for {} of its time", percent(unanswered)))
}

fn describe_total(load: &LoadStatus) -> String {
    let total = load.totals.total();
    if sends_no_requests(load) {
        return format!("{} of {} iterations failed", total.failures, load.totals.started);
    }
    let frequent = total.causes.iter().max_by_key(|(_, count)| **count);
    let frequent = match (frequent, load.totals.failure_messages.most_frequent()) {
        (Some((name, count)), Some(text)) if name == cause::OTHER => format!(" ({count} {name}, most often: {text})"),
        (Some((name, count)), _) => format!(" ({count} {})", cause::describe(name)),
        (None, _) => String::new(),
    };
    format!("{} of {} requests failed{frequent}", total.failures, total.requests)
}

/// Names the requests that mostly fail, are rejected or are redirected. A rare one hardly changes the total.
fn name_requests(load: &LoadStatus) -> Vec<String> {
    let named = || load.totals.requests.iter().filter(|(name, _)| ![OTHER, SCRIPT].contains(&name.as_str()));
    let describe = |count: fn(&Tally) -> u64, what: &'static str| {
        let affected = named().filter(move |(_, tally)| count(tally) > tally.requests / 2).take(MAX_NAMED);
        affected.map(move |(name, tally)| format!("{} of {} calls of {name} {what}", count(tally), tally.requests))
    };
    let redirected = describe(|tally| tally.redirects, "were redirects (set expectedStatus if that is right)");
    let rejected = describe(|tally| if tally.has_only_client_errors() { 0 } else { tally.client_errors }, "got a 4xx");
    describe(|tally| tally.failures, "failed").chain(rejected).chain(redirected).collect()
}

fn describe_problems(plan: &LoadPlan, load: &LoadStatus) -> impl Iterator<Item = String> {
    let results = &load.totals;
    let fix = match plan.spec.k6 {
        Some(_) => "raise maxVUs in the script".into(),
        None => format!("raise {}.maxInFlight or workers", load.generator),
    };
    let loss = load.last_loss.as_deref().unwrap_or_default();
    let restart = if plan.spec.script().is_none() { "" } else { "; their script started again" };
    let problems = [
        (results.lost_workers, format!("lost workers ({loss}{restart})")),
        (results.dropped, format!("dropped ({fix})")),
        (results.excused.failures, "failures after the signal of an inspector don't count".to_owned()),
        (results.late, "late (the workers need more CPU)".to_owned()),
        (results.resent, "sent again (the server had not read them)".to_owned()),
    ];
    problems.into_iter().filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}"))
}
