//! Phases of a gate: the old version, the new one, and the old one again.

use serde_json::{Value, json};

use super::{
    Builder, escape,
    phases::{ENDPOINT_SECONDS, HEADLESS_SECONDS},
    steps::{self, IS_READY, calm_phase, phase, sleep},
};
use crate::{release::Release, timetable::WARM_UP_SECONDS};
use soak_api::{
    Duration, Phase, Step, StepBody,
    names::{GROUP, VERSION},
    spec::{
        phase::Output,
        step::{AssertStep, Assertion, DeleteStep, ResourceRef},
    },
    status::test_plan::PartKind,
};

/// Time for slow rollouts, after which the old image returns even if its run hangs.
const MARGIN_SECONDS: u64 = 7_200;
/// Phase that measures the release, and those that measure the old version.
pub(super) const NEW: &str = "new";
pub(super) const OLD: [&str; 2] = ["old", "after-rollback"];
/// Phases in which the version changes.
pub(super) const ROLLOUTS: [&str; 3] = ["prepare", "rollout", "rollback"];
/// Phases in which the old version serves requests.
pub(super) const WITH_OLD_PODS: [&str; 7] =
    ["prepare", "warm-up-old", "old", "rollout", "rollback", "warm-up-again", "after-rollback"];

/// Returns the injection that sets the new image.
pub(super) fn image_injection() -> ResourceRef {
    let api_version = format!("{GROUP}/{VERSION}");
    ResourceRef { api_version, kind: "FailureInjection".into(), name: "${run.name}-image".into(), namespace: None }
}

impl Builder<'_> {
    /// Returns the steps that keep a schedule from rolling an outdated image out.
    pub(super) fn require_old_image(&mut self, release: &Release) -> [Step; 2] {
        self.comment("setup/current", "After the next release, each run would roll an outdated image out.");
        let mut current = steps::wait("current", steps::until(self.workload_ref(), "object != null"), None);
        let value = format!(
            "object.spec.template.spec.containers.filter(c, c.name == '{}').map(c, c.image).join(' ')",
            release.container
        );
        current.body.outputs.push(Output { name: "image".into(), value });
        let condition = Assertion {
            expression: format!("steps.current.outputs.image == {}", json!(release.old_image)),
            message: Some(
                "The workload has the image ${steps.current.outputs.image} now, so this gate is outdated; delete the schedule, or create it again".into(),
            ),
        };
        let assert = Some(AssertStep { conditions: vec![condition] }.into());
        [current, steps::step("image-is-still-old", StepBody { assert, ..StepBody::default() })]
    }

    pub(super) fn roll_out(&mut self, release: &Release, when: Option<&String>) -> Vec<Phase> {
        self.comment("phases/prepare", "Each version is measured on new pods, after the same warm-up.");
        self.comment(
            "phases/rollout/steps/new-image",
            "The old image returns when this injection is deleted: in the rollback, or else at any end of the run.",
        );
        let restart = steps::restart("restart-old", self.workload_ref(), "old");
        let old = self.change_version(release, restart, ["old-pods", "old-pods-serve"]);
        let new = self.change_version(release, self.set_image(release), ["new-pods", "new-pods-serve"]);
        let mut all = Vec::from(self.measure(
            [PartKind::FreshPods, PartKind::OldVersion],
            phase("prepare", when, old),
            "warm-up-old",
            OLD[0],
        ));
        all.extend(self.measure(
            [PartKind::Rollout, PartKind::NewVersion],
            phase("rollout", when, new),
            "warm-up-new",
            NEW,
        ));
        all
    }

    pub(super) fn roll_back(&mut self, release: &Release, when: Option<&String>) -> [Phase; 3] {
        let delete = DeleteStep { cluster: None, object_ref: image_injection(), wait: true, ignore_not_found: true };
        let delete = steps::step("old-image", StepBody { delete: Some(delete.into()), ..StepBody::default() });
        let steps = self.change_version(release, delete, ["rolled-back", "pods-serve-again"]);
        self.measure([PartKind::Rollback, PartKind::OldAgain], phase("rollback", when, steps), "warm-up-again", OLD[1])
    }

    /// Returns a step that starts a rollout, followed by those with these names that wait for its pods.
    fn change_version(&self, release: &Release, start: Step, [ready, serving]: [&str; 2]) -> Vec<Step> {
        let ready = steps::wait(ready, steps::until(self.workload_ref(), IS_READY), Some(release.timeout));
        [start, ready].into_iter().chain(self.outage_seconds().map(|seconds| sleep(serving, seconds))).collect()
    }

    /// Returns a rollout, the warm-up of its pods, and the phase that measures them.
    fn measure(&mut self, [change, version]: [PartKind; 2], rollout: Phase, warm_up: &str, name: &str) -> [Phase; 3] {
        let warm_up = calm_phase(warm_up, rollout.when.as_ref(), WARM_UP_SECONDS - self.outage_seconds().unwrap_or(0));
        let measured = calm_phase(name, rollout.when.as_ref(), self.design.times.serve_seconds);
        [self.part(change, rollout), self.part(version, warm_up), self.part(version, measured)]
    }

    /// Returns the time for which requests can still fail after a rollout with an outage.
    fn outage_seconds(&self) -> Option<u64> {
        self.design
            .rollout_outage()
            .map(|_| if self.design.is_headless() { HEADLESS_SECONDS } else { ENDPOINT_SECONDS })
    }

    fn set_image(&self, release: &Release) -> Step {
        let mut pod = Value::Null;
        for (field, names) in [("initContainers", &release.init_containers), ("containers", &release.containers)] {
            if !names.is_empty() {
                pod[field] = names.iter().map(|name| json!({"name": escape(name), "image": release.image})).collect();
            }
        }
        let ResourceRef { api_version, kind, name, .. } = image_injection();
        let spec = json!({
            "serviceAccountName": self.service_account,
            "target": self.workload_ref(),
            "patch": {"type": "Strategic", "patch": {"spec": {"template": {"spec": pod}}}},
            "duration": Duration::from_secs(self.design.times.total_seconds.saturating_mul(2).saturating_add(MARGIN_SECONDS)),
        });
        steps::create(
            "new-image",
            json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}, "spec": spec}),
            "object.status.phase == 'Injected'",
            Some("object.status.phase in ['Failed', 'Skipped', 'Recovered']"),
        )
    }
}
