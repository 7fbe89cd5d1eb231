//! Lets one inspector try a program before its other pods get one. Nothing shows in advance whether a program exits on a signal.

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Container;

use super::lines::Received;
use crate::ephemeral::Target;
use soak_api::{
    checkpoint::{Resource, Runtime},
    records::digest,
};

/// Maximum number of programs that are known to be safe.
const MAX_PROGRAMS: usize = 256;

/// State of the first inspector of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trial {
    /// The inspector may still send its first signal.
    Open,
    /// The pod isn't ready, and may run a start script.
    Stalled,
    /// The program has taken its signal, or needs none.
    Passed,
}

impl Trial {
    /// Returns the state of an inspector that runs.
    pub(super) fn of(received: &Received, is_ready: bool) -> Self {
        match received.inspection.runtime {
            Runtime::Jvm | Runtime::Node if received.inspection.series(&Resource::Heap).is_none() => Self::Open,
            Runtime::Other if received.is_starting => Self::Open,
            Runtime::Other if !is_ready => Self::Stalled,
            _ => Self::Passed,
        }
    }
}

/// Trials of one monitor. Each image has one at a time.
#[derive(Default)]
pub(super) struct Trials {
    /// Digests of the programs that have passed.
    passed: BTreeSet<String>,
    /// Images with an open trial.
    open: BTreeSet<String>,
    /// Images with a stalled trial.
    stalled: BTreeSet<String>,
}

impl Trials {
    /// Replaces the states of all inspectors.
    pub(super) fn update(&mut self, inspected: &[(Target<'_>, Trial)]) {
        if self.passed.len() > MAX_PROGRAMS {
            self.passed.clear();
        }
        let passed = inspected.iter().filter(|(_, trial)| *trial == Trial::Passed);
        self.passed.extend(passed.map(|(target, _)| program(target)));
        let images = |wanted: Trial| {
            let found = inspected.iter().filter(|(target, trial)| *trial == wanted && !self.has_passed(target));
            found.map(|(target, _)| target.image().to_owned()).collect()
        };
        let open = images(Trial::Open);
        self.stalled = images(Trial::Stalled);
        self.open = open;
    }

    /// Returns whether a container may get an inspector that sends signals. If that is the first one, its trial begins.
    pub(super) fn admit(&mut self, target: &Target<'_>) -> bool {
        if self.has_passed(target) {
            return true;
        }
        if self.stalled.contains(target.image()) && !target.is_ready() {
            return false;
        }
        self.open.insert(target.image().to_owned())
    }

    fn has_passed(&self, target: &Target<'_>) -> bool {
        self.passed.contains(&program(target))
    }
}

/// Returns a digest of the fields that choose the program in an image.
fn program(target: &Target<'_>) -> String {
    let Container { image, command, args, env, .. } = target.spec;
    digest(&format!("{:?}", (image, command, args, env)))
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Pod;
    use serde_json::json;

    use super::*;

    fn pod(image: &str, script: &str, is_ready: bool) -> Pod {
        serde_json::from_value(json!({
            "metadata": {},
            "spec": {"containers": [{"name": "main", "image": image, "args": [script]}]},
            "status": {"containerStatuses": [{"name": "main", "ready": is_ready}]},
        }))
        .unwrap()
    }

    /// Returns which pods get an inspector while that of the first pod has a state.
    fn admit(state: Option<Trial>, pods: &[Pod]) -> Vec<bool> {
        let targets: Vec<_> = pods.iter().map(|pod| Target::find(pod, None).unwrap()).collect();
        let mut trials = Trials::default();
        trials.update(state.map(|state| (targets[0], state)).as_slice());
        targets.iter().map(|target| trials.admit(target)).collect()
    }

    #[test]
    fn each_program_of_image_is_tried_in_one_pod() {
        let pods = [("a", "api"), ("a", "api"), ("a", "worker"), ("a", "worker"), ("b", "api")];
        let pods = pods.map(|(image, script)| pod(image, script, true));
        assert_eq!(admit(None, &pods), [true, false, false, false, true]);
        assert_eq!(admit(Some(Trial::Open), &pods), [false, false, false, false, true]);
        assert_eq!(admit(Some(Trial::Passed), &pods), [true, true, true, false, true]);
    }

    #[test]
    fn pod_that_never_becomes_ready_holds_up_no_ready_one() {
        let pods = [false, false, true, true].map(|is_ready| pod("a", "api", is_ready));
        assert_eq!(admit(Some(Trial::Stalled), &pods), [false, false, true, false]);
    }
}
