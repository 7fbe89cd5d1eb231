//! Sentence about a load that doesn't recover.

use chrono::TimeDelta;

use super::Outputs;
use crate::loads::health::Symptom;
use soak_analysis::load::cause;
use soak_api::{
    checkpoint::OutputValue,
    format,
    spec::{
        fault::{ClientBehavior, ConnectionFault},
        step::InjectStep,
    },
    text,
};
use soak_plan::run::{LoadRecovery, Trouble};

/// Maximum length of the peers in bytes, so that the end of the sentence fits into the message of a step.
const PEERS_BYTES: usize = 48;

/// Returns the sentence. `outputs` are those of the injection.
pub(super) fn not_recovered(recovery: &LoadRecovery, outputs: &Outputs, waited: TimeDelta, symptom: &str) -> String {
    let pods = match outputs.get(InjectStep::UNREADY_TARGETS) {
        Some(OutputValue::Integer(0)) => ", while its pods are ready".to_owned(),
        Some(OutputValue::Integer(1)) => ", and 1 pod is not ready".to_owned(),
        Some(OutputValue::Integer(count)) => format!(", and {count} pods are not ready"),
        _ => String::new(),
    };
    let fix = if recovery.trouble.lasts_until_recovery() {
        "; set a socket timeout, keepalive or TCP_USER_TIMEOUT"
    } else {
        ""
    };
    let (load, fault, waited) = (&recovery.load, fault(recovery.trouble, outputs), waited.num_seconds());
    format!("load {load} doesn't recover from {fault}: after {waited} s, {symptom}{pods}{fix}")
}

fn fault(trouble: Trouble, outputs: &Outputs) -> String {
    let peers = match outputs.get(InjectStep::PEERS) {
        Some(OutputValue::Text(peers)) => text::cut(peers, PEERS_BYTES),
        _ => "the peers".into(),
    };
    match trouble {
        Trouble::Connections(ConnectionFault::Stall) => format!("a stall of {peers}"),
        Trouble::Connections(ConnectionFault::Reset) => format!("a reset of the connections to {peers}"),
        Trouble::Connections(ConnectionFault::Dead) => format!("dead connections to {peers}"),
        Trouble::OtherNetwork => format!("a bad network to {peers}"),
        Trouble::Clients(ClientBehavior::Abort) => "clients that abort".into(),
        Trouble::Clients(ClientBehavior::ConnectAndClose) => "clients that connect and close".into(),
        Trouble::Clients(ClientBehavior::Burst) => "a burst of requests".into(),
        Trouble::Clients(ClientBehavior::UnknownPaths) => "requests for unknown paths".into(),
        Trouble::Other => "the fault".into(),
    }
}

/// Says what is still wrong with a load.
pub(super) fn symptom(symptom: Option<Symptom>) -> String {
    match symptom {
        Some(Symptom::Failures { share, cause }) => {
            let part = if share >= 1.0 { "all".into() } else { format!("{} of the", format::value(share, "%")) };
            if cause == cause::status(429) {
                format!("a rate limit still refuses {part} requests ({cause})")
            } else if cause == cause::status(403) {
                format!("a ban or a missing permission still refuses {part} requests ({cause})")
            } else {
                format!("{part} requests still fail ({})", cause::describe(&cause))
            }
        }
        Some(Symptom::Hanging) => "requests still get no response".into(),
        Some(Symptom::Slow { p95, normal }) => {
            format!("the P95 is still {} instead of {}", format::duration(p95), format::duration(normal))
        }
        None => "requests succeed".into(),
    }
}
