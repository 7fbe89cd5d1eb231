//! Experiments: their kinds, and what one of them has shown.

use std::sync::LazyLock;

use chrono::{DateTime, Utc};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Dependency, Diagnosis, Outage, PodState, RequestEffect};
use crate::{
    checkpoint::OutputValue,
    spec::{
        fault::{ClientBehavior, ConnectionFault, Signal},
        step::InjectStep,
    },
};
use soak_analysis::content::MixUps;

/// Kind of an experiment.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema, strum::EnumString, strum::IntoStaticStr,
)]
#[strum(serialize_all = "kebab-case")]
pub enum ExperimentKind {
    /// The peers don't respond.
    Stall,
    /// The peers reset their connections.
    Reset,
    /// Open connections go silent.
    DeadConnections,
    /// Connections that have had no packet for minutes go silent.
    IdleConnections,
    /// One dependency refuses its connections.
    Outage,
    /// One dependency doesn't respond.
    Hang,
    /// Packets are delayed or lost.
    BadNetwork,
    /// Many requests arrive at once.
    Burst,
    /// Clients leave before they have their response.
    Abort,
    /// Clients connect, and send nothing.
    ConnectAndClose,
    /// Clients request paths that don't exist.
    UnknownPaths,
    /// All pods are replaced, one after the other.
    Restart,
    /// Pods are deleted.
    Kill,
    /// A container is killed, and restarts in its pod.
    Crash,
    /// The pods of a dependency are deleted.
    ReplaceDependency,
    /// The pods are watched while they start, stop and idle.
    Lifecycle,
}

/// Target of an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExperimentGroup {
    /// The connections that the pods open.
    Network,
    /// The connections that they accept.
    Clients,
    /// The pods themselves.
    Pods,
}

impl ExperimentKind {
    /// Returns the kind for the template of an `inject` step, unless its fault has no specific advice.
    pub fn of(template: &Value) -> Option<Self> {
        let recovery = &template["recovery"];
        let is_examined = recovery["examine"] == true;
        if template["network"].is_object() {
            return Some(match ConnectionFault::deserialize(&template["network"]["connections"]) {
                Ok(ConnectionFault::Stall) if is_examined => Self::Hang,
                Ok(ConnectionFault::Stall) => Self::Stall,
                Ok(ConnectionFault::Reset) if is_examined => Self::Outage,
                Ok(ConnectionFault::Reset) => Self::Reset,
                Ok(ConnectionFault::Dead) if template["network"]["idleFor"].is_string() => Self::IdleConnections,
                Ok(ConnectionFault::Dead) => Self::DeadConnections,
                Err(_) => Self::BadNetwork,
            });
        }
        if Signal::deserialize(&template["process"]["signal"]).is_ok_and(|signal| signal == Signal::Kill) {
            return (recovery["load"].is_string() || recovery["monitor"].is_string()).then_some(Self::Crash);
        }
        if template["podKill"].is_object() && is_examined {
            return Some(Self::ReplaceDependency);
        }
        if template["podKill"].is_object() {
            return Some(if template["podKill"]["oneByOne"] == true { Self::Restart } else { Self::Kill });
        }
        Some(match ClientBehavior::deserialize(&template["clients"]["behavior"]).ok()? {
            ClientBehavior::Burst => Self::Burst,
            ClientBehavior::Abort => Self::Abort,
            ClientBehavior::ConnectAndClose => Self::ConnectAndClose,
            ClientBehavior::UnknownPaths => Self::UnknownPaths,
        })
    }

    /// Returns the name in `--faults`.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns what it acts on.
    pub const fn group(self) -> ExperimentGroup {
        match self {
            Self::Stall
            | Self::Reset
            | Self::DeadConnections
            | Self::IdleConnections
            | Self::Outage
            | Self::Hang
            | Self::BadNetwork => ExperimentGroup::Network,
            Self::Burst | Self::Abort | Self::ConnectAndClose | Self::UnknownPaths => ExperimentGroup::Clients,
            Self::Restart | Self::Kill | Self::Crash | Self::ReplaceDependency | Self::Lifecycle => {
                ExperimentGroup::Pods
            }
        }
    }

    /// Returns whether it acts on the connections that the pods open.
    pub const fn is_of_network(self) -> bool {
        matches!(self.group(), ExperimentGroup::Network)
    }

    /// Returns whether the pods can't reach some dependency at all.
    pub const fn cuts_dependency_off(self) -> bool {
        matches!(self, Self::Stall | Self::Reset | Self::Outage | Self::Hang)
    }

    /// Returns whether the result of an earlier step decides whether it occurs.
    pub const fn is_conditional(self) -> bool {
        matches!(self, Self::Outage | Self::Hang | Self::IdleConnections | Self::Crash)
    }

    /// Returns whether the load must recover while the fault lasts. The fault then ends.
    pub const fn lasts_until_recovery(self) -> bool {
        matches!(self, Self::DeadConnections | Self::IdleConnections)
    }
}

/// Result of the experiment of a step.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct ExperimentResult {
    /// Kind of the experiment, if it has its own advice.
    pub kind: Option<ExperimentKind>,
    /// State of the service before it. Only set in a test.
    pub before: Option<Before>,
    /// Effect of the fault.
    pub effect: Effect,
    /// Return of the load to normal.
    pub recovery: Recovery,
    /// Servers that the targets have called right before, the busiest one first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub dependencies: Vec<Dependency>,
    /// Result of the repair after a missing recovery.
    pub diagnosis: Option<Diagnosis>,
    /// Reason why the experiment says nothing about the service.
    pub uncertainty: Option<Uncertainty>,
}

/// State of a service before an experiment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Before {
    /// The load was normal.
    Normal,
    /// The experiment has waited for that since this time.
    Awaited(DateTime<Utc>),
}

/// Effect of a fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Effect {
    /// Servers whose connections it has affected.
    pub peers: Option<String>,
    /// Way in which it has done less than its spec says.
    pub shortfall: Option<String>,
    /// Number of dead connections on which the targets have waited until its end.
    pub hung_connections: Option<u64>,
    /// Number of requests that have failed on connections that died while they were idle.
    pub stale_requests: Option<u64>,
    /// Responses of a burst that had the data of another URL.
    pub mix_ups: Option<MixUps>,
    /// Time from which no target was ready.
    pub unready_at: Option<DateTime<Utc>>,
    /// Behavior of the service during an outage.
    pub outage: Option<Outage>,
    /// Result of the requests while one dependency has hung.
    pub hang: Option<RequestEffect>,
}

/// Return of a load to normal after a fault.
#[serde_with::skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
#[schemars(rename = "LoadRecovery")]
pub struct Recovery {
    /// Time until the load was normal. Unset unless it has recovered.
    pub seconds: Option<f64>,
    /// Symptom that remained at the timeout.
    pub symptom: Option<String>,
    /// State of the pods at the timeout.
    pub state: Option<PodState>,
    /// Time from which the recovery from a crash counts.
    pub counted_from: Option<DateTime<Utc>>,
    /// Kinds of symptoms that the load has had, the latest one last.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub symptom_kinds: Vec<String>,
    /// Time for which a normal load has waited for a target to get ready.
    pub unready_seconds: Option<f64>,
    /// Latest time at which the wait has continued beyond its timeout, because others disturbed the service.
    pub extended_at: Option<DateTime<Utc>>,
    /// Whether other programs starved the pods while the load didn't recover.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_busy: bool,
    /// Whether the node had no idle time when the repair started.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_node_full: bool,
    /// Whether the same pods served normally after a pause of the load. Only set for that step of a repair.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_cured: bool,
}

/// Reason why an experiment says nothing about the service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Uncertainty {
    /// The service was not normal before it, with this symptom.
    NotNormal(String),
    /// The fault couldn't start, for this reason.
    NotStarted(String),
    /// Someone else has disturbed the service at the same time, in this way.
    Disturbed(String),
}

impl ExperimentResult {
    /// Returns the result of a step that may have none.
    pub fn or_empty(result: Option<&Self>) -> &Self {
        static EMPTY: LazyLock<ExperimentResult> = LazyLock::new(ExperimentResult::default);
        result.unwrap_or(&EMPTY)
    }

    /// Returns the outputs through which expressions and checks read the result.
    pub fn outputs(&self) -> impl Iterator<Item = (String, OutputValue)> + use<> {
        let Self { effect, recovery, dependencies, .. } = self;
        let is_used = dependencies.first().is_some_and(|dependency| dependency.is_used);
        let is_optional = is_used && effect.outage.as_ref().is_some_and(|outage| outage.requests.succeeds());
        let count = |count: u64| OutputValue::Integer(count.try_into().unwrap_or(i64::MAX));
        let all = [
            (InjectStep::PEERS, effect.peers.clone().map(OutputValue::Text)),
            (InjectStep::SHORTFALL, effect.shortfall.clone().map(OutputValue::Text)),
            (InjectStep::HUNG_CONNECTIONS, effect.hung_connections.map(count)),
            (InjectStep::OPTIONAL, is_optional.then_some(OutputValue::Bool(true))),
            (InjectStep::LOAD_RECOVERY, recovery.seconds.map(OutputValue::Number)),
            (InjectStep::LOAD_SYMPTOM, recovery.symptom.clone().map(OutputValue::Text)),
            (InjectStep::BUSY_NODE, recovery.is_node_busy.then_some(OutputValue::Bool(true))),
        ];
        all.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?)))
    }
}
