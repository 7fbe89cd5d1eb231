//! Tells the readers when their containers stop, and why.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;

use super::{
    Inspectors, MAX_ENDED, find_pod,
    reader::Reader,
    termination::{self, follow_stop},
};
use crate::ephemeral::{self, State, Target};
use soak_api::findings::StopEnd;
use soak_limits::fair;

impl Inspectors {
    /// Starts to follow each inspected container whose pod was just deleted.
    pub(super) fn follow_stops(&mut self, api: &Api<Pod>, pods: &[Pod], container: Option<&str>) {
        for reader in self.readers.iter_mut().filter(|reader| reader.termination.is_none()) {
            let Some(target) = find_pod(pods, &reader.id).and_then(|(pod, _)| Target::find(pod, container)) else {
                continue;
            };
            let mut received = reader.received.lock();
            if received.inspection.restarts != target.restarts() {
                continue;
            }
            let Some(stop) = follow_stop(None, target.pod, &target.spec.name) else { continue };
            received.set_stop(Some(stop));
            if stop.end == StopEnd::Open {
                let watch = termination::watch(
                    api.clone(),
                    target.pod.clone(),
                    target.spec.name.clone(),
                    reader.received.clone(),
                );
                reader.termination = Some(fair::spawn(watch));
            }
        }
    }

    /// Tells the readers which inspectors have ended and why, and drops the oldest of them.
    pub(super) fn note_ends(&mut self, pods: &[Pod], container: Option<&str>) {
        for reader in &self.readers {
            let found = find_pod(pods, &reader.id);
            let mut received = reader.received.lock();
            received.has_ended |= found.and_then(|(pod, name)| ephemeral::state(pod, name)) != Some(State::Running);
            received.is_stopping |= found.is_some_and(|(pod, _)| pod.metadata.deletion_timestamp.is_some());
            let target = found.and_then(|(pod, _)| Target::find(pod, container));
            let end = target.and_then(|it| it.end_after(received.inspection.restarts));
            if !received.inspection.ran_out_of_memory && end.is_some_and(|it| it.is_out_of_memory) {
                Arc::make_mut(&mut received.inspection).ran_out_of_memory = true;
            }
        }
        let has_ended = |reader: &Reader| reader.received.lock().has_ended;
        let mut excess = self.readers.iter().filter(|reader| has_ended(reader)).count().saturating_sub(MAX_ENDED);
        self.readers.retain(|reader| {
            let is_dropped = excess > 0 && has_ended(reader);
            excess -= usize::from(is_dropped);
            !is_dropped
        });
    }
}
