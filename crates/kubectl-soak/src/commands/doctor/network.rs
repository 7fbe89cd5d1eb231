//! Check of the modes that `network` faults can have in the namespace.

use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, ResourceExt};
use serde_json::Value;

use super::{Finding, Findings, State, current_runs, operator};
use crate::cluster::Cluster;
use soak_api::{SoakRun, checkpoint::SectionKind};
use soak_plan::Plan;

/// Label with the level that Pod Security admission enforces.
const POD_SECURITY: &str = "pod-security.kubernetes.io/enforce";

/// Obstacle to the mode `EphemeralContainer`.
struct Obstacle {
    cause: String,
    fix: &'static str,
}

/// Says whether faults can have the mode `EphemeralContainer`. An obstacle is a problem only if a current run uses the mode.
pub(super) async fn check(cluster: &Cluster, runs: &[SoakRun]) -> Findings {
    let mut user = None;
    for run in current_runs(runs) {
        let run = cluster.resolve_run(run.clone()).await?;
        if Plan::parse(&run.spec).is_ok_and(|plan| uses_container(&plan)) {
            user = Some(run.name_any());
        }
    }
    // Tenants can't always read their namespace, or the Deployment of the operator.
    let namespace = Api::<Namespace>::all(cluster.client()).get_metadata(cluster.namespace()).await.ok();
    let level = namespace.as_ref().and_then(|it| it.labels().get(POD_SECURITY)).filter(|level| *level != "privileged");
    let arguments = operator::operator_arguments(cluster).await;
    let obstacle = if arguments.iter().any(|it| it == "--injection-allow-ephemeral-network=false") {
        Some(Obstacle {
            cause: "the operator forbids it".into(),
            fix: "Set the chart value injections.allowEphemeralNetwork, or use mode: Node",
        })
    } else {
        level.map(|level| Obstacle {
            cause: format!("the Pod Security level {level} forbids NET_ADMIN"),
            fix: "Use a namespace with the level privileged, or use mode: Node, which needs the chart value nodeHelper.enabled",
        })
    };
    Ok(Vec::from_iter(match (obstacle, user) {
        (Some(Obstacle { cause, fix }), Some(run)) => Some(Finding::problem(
            format!("{run} has a network fault with the mode EphemeralContainer, but {cause}"),
            fix,
        )),
        (Some(Obstacle { cause, .. }), None) => {
            Some(Finding::new(State::Healthy, format!("No run needs the mode EphemeralContainer; {cause}")))
        }
        (None, _) => namespace.map(|_| {
            Finding::new(
                State::Healthy,
                "The labels of the namespace allow network faults with the mode EphemeralContainer",
            )
        }),
    }))
}

/// Returns whether a fault of a run has the mode. Its spec is JSON, because any field can be an expression.
fn uses_container(plan: &Plan) -> bool {
    let has_mode = |fault: &Value| fault["network"]["mode"] == "EphemeralContainer";
    let phases =
        [SectionKind::Setup, SectionKind::Cycle, SectionKind::Cleanup].into_iter().flat_map(|it| plan.section(it));
    let mut faults = phases.flat_map(|phase| &phase.steps).filter_map(|step| step.action.injection());
    faults.any(|spec| has_mode(spec) || spec["alternatives"].as_array().is_some_and(|all| all.iter().any(has_mode)))
}
