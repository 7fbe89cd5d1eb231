//! Finds the part of the response to a write that is the ID of its item.

use std::{collections::BTreeSet, time::Duration};

use tokio::time::sleep;

use super::{
    Shared,
    api::{Api, Reading, Sent},
};
use soak_analysis::writes::{IdSource, Untested};

/// Number of the first writes. Two of them need different IDs, although two pods can each count from one.
const PROBES: usize = 3;
/// Number of times that their reads are tried, because only one pod may have an item, or none yet.
const ROUNDS: u32 = 12;
/// Number of pauses between two rounds that fit into the time until a write is read again.
const PAUSES: u32 = 60;

/// Returns the source of the IDs with the writes that have shown it, or reports why it has found no source.
pub(super) async fn find_ids(api: &Api, shared: &Shared) -> Option<(IdSource, Vec<Sent>)> {
    let pause = shared.settings.audit_age / PAUSES;
    let result = match send_probes(api, shared, pause).await? {
        Ok(probes) => {
            try_sources(api, shared, &probes, pause).await.map(|source| (source, probes)).ok_or(Untested::Unreadable)
        }
        Err(reason) => Err(reason),
    };
    result.map_err(|reason| api.report(|tick| tick.untested = Some(reason))).ok()
}

/// Returns acknowledged writes, or `None` if the load ends before the service has decided.
async fn send_probes(api: &Api, shared: &Shared, pause: Duration) -> Option<Result<Vec<Sent>, Untested>> {
    let (mut probes, mut rejections) = (Vec::new(), 0);
    while probes.len() < PROBES && !shared.stop.initialized() {
        let Some(number) = shared.take_number() else { break };
        let sent = api.create(number, &shared.tokens).await;
        match sent.reply.as_ref().map(|reply| reply.status) {
            _ if sent.acknowledgment().is_some() => probes.push(sent),
            Some(status) if !status.is_server_error() && rejections + 1 == PROBES => {
                return Some(Err(Untested::Rejected(status.as_u16())));
            }
            status => {
                rejections += usize::from(status.is_some_and(|status| !status.is_server_error()));
                sleep(pause).await;
            }
        }
    }
    (probes.len() > 1).then_some(Ok(probes))
}

/// Returns the first source that gives two writes different IDs, whose items each have their own token and no other.
async fn try_sources(api: &Api, shared: &Shared, probes: &[Sent], pause: Duration) -> Option<IdSource> {
    let replies: Vec<_> = probes.iter().filter_map(|probe| Some((probe.number, probe.reply.as_ref()?))).collect();
    let sources = IdSource::find_all(&replies.first()?.1.json());
    let mut proved = vec![BTreeSet::new(); sources.len()];
    for _ in 0..if api.has_jobs() { PAUSES } else { ROUNDS } {
        for (source, proved) in sources.iter().zip(&mut proved) {
            for &(number, reply) in &replies {
                let Some(id) = source.read(&shared.tokens.get(number), reply.location.as_deref(), &reply.json()) else {
                    continue;
                };
                if !proved.contains(&id)
                    && let Reading::Found { is_alone } = api.read(&id, number, &shared.tokens).await
                    && (is_alone || api.has_jobs())
                {
                    proved.insert(id);
                }
            }
            if proved.len() > 1 {
                return Some(source.clone());
            }
        }
        sleep(pause).await;
    }
    None
}
