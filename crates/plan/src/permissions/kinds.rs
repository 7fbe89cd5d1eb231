//! Permissions of each kind of step and fault. No other file states them: `kubectl soak rbac`, the check before a run, the checks of an
//! injection and the reference all read these two matches.

use super::{
    Necessity::{Expected, Optional},
    rule::{Check, On, Resource, Rule, When, rule},
};
use soak_api::spec::{fault::FaultType, step::StepType};

const GET: &[&str] = &["get"];
const LIST: &[&str] = &["list"];
const CREATE: &[&str] = &["create"];
const PATCH: &[&str] = &["patch"];
const DELETE: &[&str] = &["delete"];
const WATCH: &[&str] = &["list", "watch"];
const OWN: &[&str] = &["create", "get", "delete"];
const OWN_AND_WATCH: &[&str] = &["create", "get", "patch", "delete", "list", "watch"];

const PODS: On = On::Other(Resource::POD);
const ALL_PODS: On = On::AllNamespaces(Resource::POD);

/// Rule for the object in `effect.objectRef` or `recovery.objectRef` of an injection, and for the pods of one with `recovery.load`.
pub const WATCH_HEALTH: Rule = rule(WATCH, On::Kind);
/// Rule for the faults that start a helper, which can do as much to a pod as a command in it. The journal alone is enough to check it.
pub const EXEC: Rule = rule(CREATE, On::Targets).subresource("exec");
/// Rule for each fault whose targets are grouped by zone.
pub(super) const READ_ZONES: Rule = rule(GET, On::Other(Resource::NODE)).when(When::GroupsByZone).at_most(Expected);

/// Returns the rules for a kind of step. The fault of an `inject` step has its own.
pub const fn for_step(kind: StepType) -> &'static [Rule] {
    const RUN_PODS: Rule = rule(&["create", "get", "patch", "delete"], PODS);
    const READ_LOGS: Rule = rule(GET, PODS).subresource("log");
    const WAIT: Rule = rule(WATCH, On::Kind).when(When::Waits);
    const FAILED_PODS: super::Necessity = Optional("the records lack the exit codes and logs of failed pods");
    match kind {
        // On its own cluster, the operator watches the pods of all runs.
        StepType::Pod => const { &[RUN_PODS, READ_LOGS, rule(WATCH, PODS).when(When::OnOtherCluster)] },
        StepType::Load => &[RUN_PODS, READ_LOGS],
        StepType::Job => {
            const {
                &[
                    rule(OWN_AND_WATCH, On::Other(Resource::JOB)),
                    rule(LIST, PODS).at_most(FAILED_PODS),
                    READ_LOGS.at_most(FAILED_PODS),
                ]
            }
        }
        StepType::Wait => const { &[rule(WATCH, On::Kind)] },
        StepType::List => const { &[rule(LIST, On::Object)] },
        StepType::Apply => {
            const { &[rule(&["create", "get", "patch"], On::Object), rule(DELETE, On::Object).when(When::DeletesLater)] }
        }
        StepType::Patch => const { &[rule(PATCH, On::ObjectOrSubresource)] },
        StepType::Scale => const { &[rule(PATCH, On::Object).subresource("scale"), WAIT] },
        StepType::Delete => const { &[rule(&["get", "delete"], On::Object), WAIT] },
        StepType::Resource => const { &[rule(&["create", "get", "delete", "list", "watch"], On::Kind)] },
        StepType::Http => const { &[rule(&[], On::ServiceProxy).when(When::HasService)] },
        StepType::Inject => const { &[rule(OWN_AND_WATCH, On::Other(Resource::INJECTION))] },
        StepType::Assert | StepType::Sleep => &[],
    }
}

const FIND: Rule = rule(LIST, On::Kind).when(When::Selects);
const READ: Rule = rule(GET, On::Targets);
const CHANGE: Rule = rule(PATCH, On::Targets);
const REMOVE: Rule = rule(DELETE, On::Targets).checked(Check::Change);
const EVICT: Rule = rule(CREATE, On::Targets).subresource("eviction").checked(Check::Change);
const POD_KILL: &[Rule] = &[
    FIND,
    READ,
    REMOVE.when(When::Deletes),
    EVICT.when(When::Evicts),
    rule(CREATE, On::Targets)
        .subresource("eviction")
        .when(When::ReplacesOneByOne)
        .at_most(Optional("pods are deleted one at a time, without regard to their disruption budget")),
    rule(LIST, On::Other(Resource::BUDGET))
        .when(When::RespectsBudget)
        .at_most(Optional("the fault affects only one pod")),
];

/// Returns the rules for a kind of fault.
pub const fn for_fault(kind: FaultType) -> &'static [Rule] {
    match kind {
        FaultType::PodKill => POD_KILL,
        FaultType::Delete => {
            const {
                &[
                    FIND,
                    READ,
                    REMOVE,
                    rule(CREATE, On::Object).when(When::Restores).checked(Check::Change),
                    rule(GET, On::Owners).when(When::Restores).checked(Check::Owner),
                    rule(PATCH, On::Object)
                        .when(When::Restores)
                        .at_most(Optional("restored objects lose their field managers")),
                ]
            }
        }
        FaultType::Scale => &[FIND, READ, CHANGE],
        FaultType::Patch => {
            const {
                &[
                    FIND,
                    READ,
                    CHANGE,
                    rule(&["list", "delete"], PODS)
                        .when(When::RollsStatefulSet)
                        .at_most(Expected)
                        .checked(Check::Rollback),
                    rule(&["list", "delete"], On::Other(Resource::REPLICA_SET))
                        .when(When::RollsDeployment)
                        .at_most(Optional("kubectl rollout undo returns to the patched revision"))
                        .checked(Check::Revisions),
                ]
            }
        }
        FaultType::Process | FaultType::Dns => &[FIND, READ, EXEC],
        FaultType::Network => {
            const {
                &[
                    FIND,
                    READ,
                    rule(LIST, On::Targets).when(When::ListsPeers),
                    rule(GET, On::Peers(Resource::SERVICE)).when(When::HasPeerService),
                    rule(LIST, On::Peers(Resource::ENDPOINT_SLICE)).when(When::HasPeerService),
                    rule(LIST, On::Peers(Resource::POD))
                        .when(When::HasPeerService)
                        .at_most(Optional("the fault affects the pods of the Service only on its ports")),
                    rule(LIST, On::Other(Resource::SERVICE)).when(When::HasOutgoingPeers).at_most(Optional(
                        "dependencies have no names, and the Services of the workload are affected too",
                    )),
                    EXEC.when(When::UsesHelper),
                    CHANGE.subresource("ephemeralcontainers").when(When::UsesContainer).checked(Check::Change),
                    READ.subresource("log").when(When::UsesContainer).checked(Check::Change),
                    rule(&["create", "get", "list", "delete"], On::Other(Resource::NETWORK_POLICY))
                        .when(When::UsesPolicy),
                    rule(OWN, PODS)
                        .when(When::UsesPolicy)
                        .at_most(Optional("the effect of the policy is not verified"))
                        .checked(Check::Canary),
                ]
            }
        }
        FaultType::Clients => const { &[FIND, READ, rule(OWN, On::InRunNamespace(Resource::POD))] },
        FaultType::Toxiproxy => &[],
        FaultType::Stress => const { &[FIND, READ, rule(OWN, PODS).when(When::OnNode), EXEC.when(When::InContainer)] },
        FaultType::VolumeFill => {
            const {
                &[
                    FIND,
                    READ,
                    CHANGE.subresource("ephemeralcontainers"),
                    READ.subresource("log").checked(Check::Change),
                    rule(GET, On::Other(Resource::CLAIM)).at_most(Optional("the fault refuses the volumes of claims")),
                ]
            }
        }
        FaultType::Node => {
            const {
                &[
                    FIND,
                    READ,
                    CHANGE,
                    rule(LIST, ALL_PODS).when(When::Drains),
                    rule(GET, ALL_PODS).when(When::Drains).at_most(Expected),
                    rule(CREATE, ALL_PODS).subresource("eviction").when(When::Drains).at_most(Expected),
                ]
            }
        }
        FaultType::Resource => const { &[rule(OWN, On::Object)] },
    }
}
