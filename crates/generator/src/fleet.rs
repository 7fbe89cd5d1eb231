//! Workloads that a selector tests. It must never replace the database of the others, which often has the same labels.

use std::collections::BTreeMap;

use k8s_openapi::{
    api::{
        apps::v1::{DaemonSet, Deployment, StatefulSet},
        core::v1::Service,
    },
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
};
use kube::{api::DynamicObject, core::SelectorExt};
use serde_json::json;

use crate::{
    Pods, Refusal, Rollout, Workload, WorkloadKind,
    annotation::{self, Defaults, RESERVED},
    ports,
};
use soak_api::{
    advice::Author,
    names::label,
    spec::{
        selector::{self, Selector},
        soakschedule::SoakScheduleSpec,
        test::{TestSpec, WorkloadRef},
    },
    status::night::Exclusion,
};
use soak_plan::PlanError;

/// Group of the owner of a Deployment that Knative manages.
const KNATIVE: &str = "serving.knative.dev/";

/// Workloads and Services of a namespace.
#[derive(Clone, Debug, Default)]
pub struct Fleet {
    pub deployments: Vec<Deployment>,
    pub stateful_sets: Vec<StatefulSet>,
    pub daemon_sets: Vec<DaemonSet>,
    pub rollouts: Vec<DynamicObject>,
    pub services: Vec<Service>,
}

/// Test of each workload that a selector matches, or the reason why it has none.
pub type Tests = BTreeMap<WorkloadRef, Result<TestSpec, Exclusion>>;

/// Selector and options of a schedule.
#[derive(Clone, Debug)]
pub struct ScheduledTests {
    pub selector: Selector,
    pub defaults: Defaults,
}

impl ScheduledTests {
    /// Returns `None` for a schedule without a selector.
    pub fn parse(spec: &SoakScheduleSpec) -> Result<Option<Self>, PlanError> {
        let Some(selector) = &spec.workload_selector else {
            return if spec.night.is_some() {
                Err(PlanError::new("spec.night", "requires workloadSelector"))
            } else {
                Ok(None)
            };
        };
        let selector = selector::parse(selector).map_err(|problem| PlanError::new("spec.workloadSelector", problem))?;
        let run = &spec.run_template.spec;
        let invalid = |field: &str, problem: &str| PlanError::new(format!("spec.runTemplate.spec.{field}"), problem);
        let missing = || invalid("test", "is required with workloadSelector; use {} for the defaults");
        let fields = run["test"].as_object().ok_or_else(missing)?.clone();
        let reserved = RESERVED.into_iter().find(|name| fields.contains_key(*name)).map(|name| format!("test.{name}"));
        if let Some(field) = reserved.or_else(|| run.get("templateRef").map(|_| "templateRef".into())) {
            return Err(invalid(&field, "must not be set together with workloadSelector"));
        }
        soak_api::spec::fields::check_test(&run["test"], "spec.runTemplate.spec.test")
            .map_err(|error| PlanError::new(error.path, error.problem))?;
        Ok(Some(Self { selector, defaults: Defaults { fields, author: Author::Manifest, is_shared: true } }))
    }
}

/// Returns a spec whose run can be validated. With a selector, that is the run of a workload without an annotation.
pub fn with_any_workload(mut spec: SoakScheduleSpec) -> Result<SoakScheduleSpec, PlanError> {
    if let Some(ScheduledTests { defaults, .. }) = ScheduledTests::parse(&spec)? {
        let test = defaults.combine(&WorkloadRef::new(WorkloadKind::Deployment, "any"), None);
        spec.run_template.spec["test"] = json!(test.map_err(|problem| PlanError::new("spec.runTemplate", problem))?);
    }
    Ok(spec)
}

/// Workload that a selector can match.
struct Candidate<'a> {
    reference: WorkloadRef,
    metadata: &'a ObjectMeta,
    pods: Result<Pods, Refusal>,
    /// Name of the Deployment that has the template of a Rollout.
    deployment: Option<String>,
}

impl<'a> Candidate<'a> {
    fn new(kind: WorkloadKind, metadata: &'a ObjectMeta, pods: Result<Pods, Refusal>) -> Self {
        Self {
            reference: WorkloadRef::new(kind, metadata.name.clone().unwrap_or_default()),
            metadata,
            pods,
            deployment: None,
        }
    }

    /// Returns whether a test of this workload covers another one.
    fn manages(&self, other: &Self) -> bool {
        let is_template = other.reference.kind == WorkloadKind::Deployment && self.deployment == other.metadata.name;
        is_template || self.reference.owner().owns(other.metadata)
    }
}

impl Fleet {
    pub fn select(&self, selector: &Selector, defaults: &Defaults) -> Tests {
        let all = self.candidates();
        let matches = |it: &&Candidate<'_>| {
            it.metadata.deletion_timestamp.is_none()
                && selector.matches(&it.metadata.labels.clone().unwrap_or_default())
        };
        all.iter().filter(matches).map(|it| (it.reference.clone(), self.choose(it, &all, defaults))).collect()
    }

    fn candidates(&self) -> Vec<Candidate<'_>> {
        use WorkloadKind::{DaemonSet, Deployment, StatefulSet};
        let mut all = Vec::new();
        all.extend(self.deployments.iter().map(|it| Candidate::new(Deployment, &it.metadata, Ok(it.clone().into()))));
        all.extend(
            self.stateful_sets.iter().map(|it| Candidate::new(StatefulSet, &it.metadata, Ok(it.clone().into()))),
        );
        all.extend(self.daemon_sets.iter().map(|it| Candidate::new(DaemonSet, &it.metadata, Ok(it.clone().into()))));
        for object in &self.rollouts {
            let rollout = Rollout::parse(object.clone());
            let deployment = rollout.as_ref().ok().and_then(Rollout::deployment).map(str::to_owned);
            let template = self.deployments.iter().find(|it| it.metadata.name == deployment).cloned();
            let pods = rollout.and_then(|rollout| rollout.into_pods(template));
            all.push(Candidate { deployment, ..Candidate::new(WorkloadKind::Rollout, &object.metadata, pods) });
        }
        all
    }

    fn choose(&self, own: &Candidate<'_>, all: &[Candidate<'_>], defaults: &Defaults) -> Result<TestSpec, Exclusion> {
        let leave_out = |reason: String| Err(Exclusion::LeftOut(reason));
        let annotation = own.metadata.annotations.as_ref().and_then(|all| all.get(label::TEST)).map(String::as_str);
        if annotation.is_some_and(annotation::is_skip) {
            return leave_out(format!("its annotation {} is skip", label::TEST));
        }
        if let Some(owner) = all.iter().find(|other| other.manages(own)) {
            return leave_out(format!("it is a part of {}", owner.reference));
        }
        if own.metadata.owner_references.iter().flatten().any(|owner| owner.api_version.starts_with(KNATIVE)) {
            return leave_out("Knative manages it".into());
        }
        let pods = own.pods.clone().map_err(|refusal| Exclusion::Refused(refusal.word(defaults.author)))?;
        if pods.replicas == 0 {
            return leave_out("it is scaled to zero".into());
        }
        if annotation.is_none()
            && let Some(reason) = self.find_sign_of_state(&own.reference, pods)
        {
            return leave_out(format!("{reason}; to test it, give it the annotation {}", label::TEST));
        }
        defaults.combine(&own.reference, annotation).map_err(Exclusion::Refused)
    }

    /// Returns why a workload can be a database.
    fn find_sign_of_state(&self, reference: &WorkloadRef, pods: Pods) -> Option<String> {
        if matches!(reference.kind, WorkloadKind::StatefulSet | WorkloadKind::DaemonSet) {
            return Some(format!("it is a {}", reference.kind));
        }
        let mut workload = Workload::new(reference.kind, &reference.name, "", pods);
        workload.services = self.services.iter().filter(|it| ports::selects(it, &workload)).cloned().collect();
        let mut volumes = workload.pod().into_iter().flat_map(|pod| pod.volumes.iter().flatten());
        if volumes.any(|volume| volume.persistent_volume_claim.is_some() || volume.ephemeral.is_some()) {
            return Some("it mounts a volume claim".into());
        }
        // The exporter next to a database has an HTTP probe too, so only the main container counts.
        let main = workload.container().into_iter();
        let mut probes = main.flat_map(|it| [&it.readiness_probe, &it.liveness_probe, &it.startup_probe]).flatten();
        let has_probe = probes.any(|probe| probe.http_get.is_some() || probe.grpc.is_some());
        let has_port = workload.containers().iter().any(|it| it.ports.as_ref().is_some_and(|all| !all.is_empty()));
        let is_queue_worker = !has_port && workload.services.is_empty();
        (!has_probe && !is_queue_worker).then(|| "it can be a database, since it has no HTTP or gRPC probe".into())
    }
}
