//! Proves which version each phase has measured. A template only says what should run, so this reads the pods.

use chrono::TimeDelta;

use super::name_versions;
use crate::{Context, monitor::builds::SHORT_DIGEST};
use soak_api::{
    Reason, RunState,
    checkpoint::{Alerts, CheckResult, CheckStatus, Evidence, Images, Outcome, PhasePods, SectionKind, Versions},
    spec::monitor::AlertPolicy,
    text,
};
use soak_plan::{
    Plan,
    monitor::{MonitorPlan, PodImage, Source},
    run::ReleasePlan,
};

/// Time after the start of a phase from which its monitor has the pods of that phase.
const DELAY: TimeDelta = TimeDelta::seconds(3);
/// Maximum number of references in a phase, and of digests for each.
const MAX_IMAGES: usize = 8;
/// Maximum number of old pods that are kept after their deletion.
const MAX_OLD_PODS: usize = 200;

/// Notes the images of the pods, and ends a run whose phases can no longer compare both versions.
pub(crate) fn advance(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    let Some(release) = &plan.criteria.release else { return };
    let Some(observation) = release.monitor.as_ref().and_then(|name| context.observations.monitors.get(name)) else {
        return;
    };
    if status.termination.is_some() || observation.error.is_some() || observation.has_outage {
        return;
    }
    let pods: Vec<&PodImage> = observation.images.iter().filter(|it| it.is_selected).collect();
    let serving: Vec<&PodImage> = pods.iter().copied().filter(|pod| pod.is_serving && pod.digest.is_some()).collect();
    let phase = find_compared_phase(release, status, context);
    let has_started = status.alerts.as_ref().is_some_and(|alerts| alerts.first_cycle_at.is_some());
    let versions = status.checks.get_or_insert_default().versions.get_or_insert_default();
    if !has_started || versions.initial.is_empty() {
        versions.initial.clear();
        add_images(&mut versions.initial, &serving);
    }
    let conflict =
        phase.as_deref().and_then(|phase| serving.iter().find_map(|pod| find_conflict(release, versions, phase, pod)));
    if let Some(message) = conflict {
        return crate::terminate(status, Reason::Inconclusive, &message, context);
    }
    if let Some(phase) = phase
        && !serving.is_empty()
    {
        let (count, is_new) = (serving.len(), phase == release.phase);
        let known = versions.phases.entry(phase).or_insert(PhasePods { fewest: count, ..PhasePods::default() });
        (known.fewest, known.most) = (known.fewest.min(count), known.most.max(count));
        add_images(&mut known.images, &serving);
        if let Some(message) = find_second_build(&known.images).filter(|_| is_new) {
            return crate::terminate(status, Reason::Inconclusive, &message, context);
        }
    }
    let old = old_images(release, versions);
    let is_full = versions.old_pods.len() >= MAX_OLD_PODS;
    versions
        .old_pods
        .retain(|name, _| pods.iter().find(|it| it.pod == *name).map_or(!is_full, |it| old.contains(&it.image)));
    for pod in pods.iter().filter(|pod| old.contains(&pod.image)) {
        versions.old_pods.entry(pod.pod.clone()).or_insert(context.now - DELAY);
    }
    let has_known_errors = status.loads.iter().flat_map(|load| &load.operations).any(|it| !it.excused.is_empty());
    if let Some(alerts) = &mut status.alerts {
        if has_known_errors {
            excuse_old_logs(plan, versions, alerts);
        }
        let finds_leaks = |name: &str| plan.monitors.iter().any(|it| it.name == name && it.finds_leaks());
        for monitor in alerts.monitors.iter_mut().filter(|it| finds_leaks(&it.name)) {
            monitor.old_images.clone_from(&old);
        }
    }
}

/// Returns the name of the current phase, if it is compared and the monitor has caught up with it.
fn find_compared_phase(release: &ReleasePlan, status: &RunState, context: &mut Context<'_>) -> Option<String> {
    let section = status.current_section.as_ref().filter(|it| it.section == SectionKind::Cycle)?;
    let phase =
        section.phases.last().filter(|it| it.finished_at.is_none() && release.phases().any(|name| name == it.name))?;
    context.has_reached(phase.started_at + DELAY).then(|| phase.name.clone())
}

fn add_images(images: &mut Images, pods: &[&PodImage]) {
    for PodImage { image, digest, .. } in pods {
        if images.len() < MAX_IMAGES || images.contains_key(image) {
            let digests = images.entry(image.clone()).or_default();
            digests.extend(digest.iter().take(MAX_IMAGES.saturating_sub(digests.len())).cloned());
        }
    }
}

/// Returns a message if the pods of the release run more than one build under the same name.
fn find_second_build(images: &Images) -> Option<String> {
    let (image, digests) = images.iter().find(|(_, digests)| digests.len() > 1)?;
    let builds: Vec<&str> = digests.iter().take(2).map(|digest| text::head(digest, SHORT_DIGEST)).collect();
    Some(format!(
        "the pods with {image} run different builds, {}, so the run can't say which one it has tested; give each build its own tag or a digest",
        builds.join(" and ")
    ))
}

/// Returns why a pod doesn't belong into a phase. The release needs other images than the old version, which must be the same each time.
fn find_conflict(
    release: &ReleasePlan,
    versions: &Versions,
    phase: &str,
    PodImage { pod, image, .. }: &PodImage,
) -> Option<String> {
    let is_new = phase == release.phase;
    versions.phases.iter().filter(|(other, _)| *other != phase).find_map(|(other, PhasePods { images, .. })| {
        let is_same_version = !is_new && *other != release.phase;
        if is_same_version == images.contains_key(image) {
            return None;
        }
        let comparison = if is_same_version { "unlike" } else { "as" };
        Some(format!("pod {pod} runs {image} in the period {phase}, {comparison} in the period {other}, so the run doesn't compare the release with one old version"))
    })
}

fn old_images(release: &ReleasePlan, versions: &Versions) -> Vec<String> {
    let measured = versions.phases.get(release.first_phase());
    measured.map_or(&versions.initial, |pods| &pods.images).keys().cloned().collect()
}

/// Keeps the logs of old pods from failing the run. They have the stack traces of the errors that the release may fix.
fn excuse_old_logs(plan: &Plan, versions: &Versions, alerts: &mut Alerts) {
    let reads_logs = |monitor: &MonitorPlan| matches!(monitor.source, Source::PodLogs(_));
    for alert in alerts.items.iter_mut().filter(|alert| alert.policy == AlertPolicy::FailCycle) {
        let is_of_old_pod = versions.old_pods.get(&alert.subject).is_some_and(|since| *since <= alert.since);
        if is_of_old_pod && plan.monitors.iter().any(|it| it.name == alert.monitor && reads_logs(it)) {
            alert.policy = AlertPolicy::Record;
        }
    }
}

/// Returns the names of the release and of the old version.
pub(super) fn names(release: &ReleasePlan, versions: &Versions) -> Option<(String, String)> {
    let image = |phase: &str| versions.phases.get(phase)?.images.keys().next();
    Some(name_versions(image(&release.phase)?, image(release.first_phase())?))
}

/// Returns the result of the check. A conflict ends the run, so only missing pods can keep it from succeeding.
pub(super) fn evaluate(release: &ReleasePlan, monitor: &str, versions: Option<&Versions>) -> CheckResult {
    let images = |phase: &str| Some(&versions?.phases.get(phase)?.images);
    let describe = |phase: &str| {
        let all = images(phase).into_iter().flatten();
        let all = all.flat_map(|(image, digests)| {
            digests.iter().map(move |it| format!("{image} ({})", text::head(it, SHORT_DIGEST)))
        });
        text::cut(&all.collect::<Vec<_>>().join(" and "), 2 * text::MESSAGE)
    };
    let (outcome, message) = if let Some(phase) = release.phases().find(|phase| images(phase).is_none()) {
        (Outcome::Inconclusive, format!("monitor {monitor} has seen no running pod in the period {phase}"))
    } else {
        let (new, old) = (describe(&release.phase), describe(release.first_phase()));
        (
            Outcome::Succeeded,
            format!(
                "the pods ran {new} in the period {}, and {old} in {}",
                release.phase,
                release.old_phases.join(" and ")
            ),
        )
    };
    CheckResult {
        status: CheckStatus { name: "release/images".into(), outcome, message },
        evidence: Evidence::default(),
    }
}
