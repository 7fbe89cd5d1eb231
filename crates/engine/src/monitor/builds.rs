//! Ends a run whose pods get another build under the same tag. Its results would be those of two programs.

use super::monitor_status;
use crate::Context;
use soak_api::{Reason, RunState, checkpoint::Images, text};
use soak_plan::{Plan, monitor::PodImage};

/// Length of a digest in a message, with its prefix.
pub(crate) const SHORT_DIGEST: usize = 19;
/// Maximum number of references that a monitor keeps, and of builds for each.
const MAX_IMAGES: usize = 12;
const MAX_BUILDS: usize = 4;

/// Notes the builds until the first cycle starts, and then compares the pods with them.
pub(crate) fn advance(plan: &Plan, status: &mut RunState, context: &mut Context<'_>) {
    for monitor in plan.monitors.iter().filter(|monitor| monitor.images.is_some()) {
        let Some(observation) = context.observations.monitors.get(&monitor.name) else { continue };
        let Some(alerts) = status.alerts.as_mut().filter(|_| status.termination.is_none()) else { return };
        if observation.error.is_some() || observation.has_outage {
            continue;
        }
        let has_started = alerts.first_cycle_at.is_some();
        let known = &mut monitor_status(alerts, &monitor.name).builds;
        // Runtimes report a digest in different ways, but an image that is named by one can't move.
        let mut tagged = observation.images.iter().filter(|it| !it.image.contains('@'));
        if !has_started || known.is_empty() {
            *known = collect(tagged);
        } else if let Some(message) = tagged.find_map(|container| find_moved_tag(known, container)) {
            return crate::terminate(status, Reason::Inconclusive, &message, context);
        }
    }
}

fn collect<'a>(containers: impl Iterator<Item = &'a PodImage>) -> Images {
    let mut images = Images::new();
    for PodImage { image, digest, .. } in containers {
        if let Some(digest) = digest
            && (images.len() < MAX_IMAGES || images.contains_key(image))
        {
            images.entry(image.clone()).or_default().insert(text::head(digest, SHORT_DIGEST).to_owned());
        }
    }
    images.retain(|_, builds| builds.len() <= MAX_BUILDS);
    images
}

fn find_moved_tag(known: &Images, PodImage { pod, image, digest, .. }: &PodImage) -> Option<String> {
    let (builds, now) = (known.get(image)?, text::head(digest.as_ref()?, SHORT_DIGEST));
    let before = builds.first()?;
    (!builds.contains(now)).then(|| {
        format!("the tag of {image} has moved, so pod {pod} now runs {now} instead of {before}, and no rollback restores that; give each version its own tag or a digest")
    })
}
