//! Cache of observations about injections between two reconciles. After a restart, the operator collects them again.

use std::{
    collections::HashMap,
    sync::{Arc, atomic::AtomicBool},
    time::{Duration, Instant},
};

use chrono::{DateTime, SubsecRound, Utc};
use parking_lot::Mutex;

use super::{BACKOFF, MAX_REFUSAL_BACKOFF};
use crate::controller::driver::{
    Caches, ReconcileFailures,
    backoff::{Backoff, FailedTasks},
};
use soak_actions::faults::{InjectionIdentity, MAX_DECISION_AGE, RecoveryWatch};
use soak_api::{
    FailureInjection, Reason, checkpoint::is_same_cluster, outages::Outages, status::injection::JournalEntry,
};
use soak_limits::{clock, fair::may_take};
use soak_net::cluster::{Cluster, connections::RemoteLease, error::Class, object::SHORT_TIMEOUT_SECONDS};
use soak_plan::{
    injection::{ActiveInjection, claims, find_conflict},
    protocol::injection::{EntryObservation, InjectionEffect, TargetSearch},
};

/// Time for which a write can still have an effect after its response was lost. The API server cancels it after some
/// time, and the operator doesn't act on old decisions.
const LOST_WRITE_TTL: Duration = Duration::from_secs(SHORT_TIMEOUT_SECONDS as u64 + MAX_DECISION_AGE.as_secs());
/// Interval of checks for the effect of such a write.
const LOST_WRITE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Precision of the times in a status.
const CLOCK_PRECISION: Duration = Duration::from_millis(1);

#[derive(Default)]
struct Inner {
    latest: Option<FailureInjection>,
    failed_tasks: FailedTasks<InjectionEffect>,
    writes_pending_until: HashMap<usize, Instant>,
    /// Whether a revert may already have patched the target, by the index of the journal entry.
    patched: HashMap<usize, Arc<AtomicBool>>,
    health: Option<RecoveryWatch>,
    failed_requests: Outages,
    /// Description of the injection that affected the recovery.
    overlapping_injection: Option<String>,
    /// Claims of the injection, set when it is allowed to start. The watch cache may still contain its status from
    /// before the start.
    active: Option<ActiveInjection>,
    /// Whether this process has stored the journal and not started to inject its faults.
    is_new_journal: bool,
    /// Whether no other injection affects the fields of the journal.
    is_conflict_free: bool,
}

/// Cache of one injection.
pub struct InjectionCache {
    /// Time at which this process started to handle the injection. Requests of an earlier process can still have an
    /// effect for some time.
    created_at: Instant,
    inner: Mutex<Inner>,
    remote: Mutex<Option<Remote>>,
    pub(super) failures: ReconcileFailures,
}

impl Default for InjectionCache {
    fn default() -> Self {
        Self {
            created_at: Instant::now(),
            inner: Mutex::default(),
            remote: Mutex::default(),
            failures: ReconcileFailures::default(),
        }
    }
}

impl AsRef<ReconcileFailures> for InjectionCache {
    fn as_ref(&self) -> &ReconcileFailures {
        &self.failures
    }
}

/// Connection to the cluster of the injection, if it is not the operator's cluster.
struct Remote {
    lease: RemoteLease,
    /// Last available cluster. It is used to revert faults after the Secret was deleted.
    last_cluster: Option<Cluster>,
}

impl InjectionCache {
    /// Returns the injection as the operator wrote it last, unless the watch has returned a newer version.
    pub(super) fn latest(&self, cached: &FailureInjection) -> FailureInjection {
        let mut inner = self.inner.lock();
        let version = |it: &FailureInjection| {
            it.metadata.resource_version.as_deref().and_then(|text| text.parse::<u64>().ok()).unwrap_or(0)
        };
        match &inner.latest {
            Some(latest) if version(latest) > version(cached) => {
                let mut latest = latest.clone();
                // The operator never writes the spec, so the watch cache can contain a newer one.
                if cached.metadata.generation > latest.metadata.generation {
                    latest.spec = cached.spec.clone();
                }
                latest
            }
            _ => {
                inner.latest = None;
                cached.clone()
            }
        }
    }

    pub(super) fn record_write(&self, injection: FailureInjection) {
        self.inner.lock().latest = Some(injection);
    }

    /// Stores the injection that the API server returned after a conflict. Returns whether the injection was stored.
    ///
    /// An injection without a journal is not stored. It must wait for the watch, which also reports the claims of other
    /// injections.
    pub(super) fn record_conflict(&self, stored: FailureInjection) -> bool {
        let has_journal = stored.status.as_ref().is_some_and(|status| !status.journal.is_empty());
        self.inner.lock().latest = has_journal.then_some(stored);
        has_journal
    }

    /// Drops the injection after an error, so that the next reconcile uses the version of the watch.
    pub(super) fn record_error(&self) {
        self.inner.lock().latest = None;
    }

    /// Returns whether a failed task is in backoff.
    pub(super) fn is_backing_off(&self, task: &InjectionEffect) -> bool {
        self.inner.lock().failed_tasks.is_backing_off(task)
    }

    /// Records the result of a task. Until `pending_until`, a failed task is retried every second, regardless of its
    /// backoff, because an earlier write can still have an effect.
    pub(super) fn record_attempt(&self, task: &InjectionEffect, retry: bool, pending_until: Option<Instant>) {
        let mut inner = self.inner.lock();
        if retry {
            let pending = pending_until.map(|until| until.saturating_duration_since(Instant::now()));
            let longest = pending.filter(|rest| !rest.is_zero()).map(|rest| rest.min(LOST_WRITE_CHECK_INTERVAL));
            let backoff = Backoff { longest: longest.unwrap_or(BACKOFF.longest), ..BACKOFF };
            inner.failed_tasks.record(task.clone(), backoff);
        } else {
            inner.failed_tasks.remove(task);
        }
    }

    /// Records that the API server refuses a task until a user acts. The delay grows up to [`MAX_REFUSAL_BACKOFF`].
    pub(super) fn record_refusal(&self, task: &InjectionEffect) {
        let backoff = Backoff { longest: MAX_REFUSAL_BACKOFF, ..BACKOFF };
        self.inner.lock().failed_tasks.record(task.clone(), backoff);
    }

    /// Removes the backoffs of all other tasks. The backoff of a task that is no longer requested would cause endless
    /// reconciles.
    pub(super) fn retain_tasks(&self, tasks: &[InjectionEffect]) {
        self.inner.lock().failed_tasks.retain(|task, _| tasks.contains(task));
    }

    /// Returns the time until the next retry.
    pub(super) fn next_retry(&self) -> Option<Duration> {
        let now = Instant::now();
        self.inner.lock().failed_tasks.due().map(|due| due.saturating_duration_since(now)).min()
    }

    /// Records the start of a request that injects the fault of a journal entry.
    pub(super) fn start_write(&self, index: usize) {
        self.inner.lock().writes_pending_until.insert(index, Instant::now() + LOST_WRITE_TTL);
    }

    /// Records that the result of the request is known.
    pub(super) fn finish_write(&self, index: usize) {
        self.inner.lock().writes_pending_until.insert(index, Instant::now());
    }

    /// Returns the time until which a request can still inject the fault of a journal entry.
    pub(super) fn pending_write_deadline(&self, index: usize) -> Instant {
        self.inner.lock().writes_pending_until.get(&index).copied().unwrap_or(self.created_at + LOST_WRITE_TTL)
    }

    /// Returns the value for [`FaultContext::has_patched`](soak_actions::faults::FaultContext::has_patched). `started_at` is the start
    /// time of the revert. If the operator has restarted since then, the target may already be patched.
    pub(super) fn has_patched(&self, index: usize, started_at: Option<DateTime<Utc>>) -> Arc<AtomicBool> {
        let is_resumed = started_at.is_some_and(|at| at + CLOCK_PRECISION < clock::now() - self.created_at.elapsed());
        self.inner.lock().patched.entry(index).or_insert_with(|| Arc::new(is_resumed.into())).clone()
    }

    /// Adds a failed request to the outages of the injection.
    pub(super) fn record_failed_request(&self, sent_at: Instant) {
        let now = clock::now().trunc_subsecs(3);
        self.inner.lock().failed_requests.add_failure(now - sent_at.elapsed()..now);
    }

    /// Returns the periods in which requests that the injection needs have failed.
    pub(super) fn failed_requests(&self) -> Outages {
        self.failures.outages().and(&self.inner.lock().failed_requests)
    }

    /// Returns whether the kubeconfig of the injection is missing, invalid or rejected.
    pub(super) fn lacks_credentials(&self) -> bool {
        let reasons = [Reason::Unauthorized, Reason::SecretNotFound, Reason::SecretInvalid, Reason::PermissionDenied];
        self.remote.lock().as_ref().is_some_and(|remote| reasons.contains(&remote.lease.health().reason))
    }

    pub(super) fn take_health(&self) -> RecoveryWatch {
        self.inner.lock().health.take().unwrap_or_default()
    }

    pub(super) fn set_health(&self, watch: RecoveryWatch) {
        self.inner.lock().health = Some(watch);
    }

    /// Returns the injection that affected the recovery. Calls `find` until it has found one, because another client can delete that
    /// injection.
    pub(super) fn overlapping_injection(&self, find: impl FnOnce() -> Option<String>) -> Option<String> {
        let mut inner = self.inner.lock();
        inner.overlapping_injection = inner.overlapping_injection.take().or_else(find);
        inner.overlapping_injection.clone()
    }

    /// Records that this process has stored a new journal.
    pub(super) fn record_journal(&self) {
        let mut inner = self.inner.lock();
        (inner.is_new_journal, inner.is_conflict_free) = (true, false);
    }

    /// Records that no other injection affects the fields of the journal, so that the faults can be injected.
    pub(super) fn set_conflict_free(&self) {
        let mut inner = self.inner.lock();
        (inner.is_new_journal, inner.is_conflict_free) = (false, true);
    }

    /// Returns whether this process has stored the journal and not started to inject its faults.
    pub(super) fn is_new_journal(&self) -> bool {
        self.inner.lock().is_new_journal
    }

    /// Returns whether it is certain that no other injection affects the fields of the journal.
    pub(super) fn is_conflict_free(&self) -> bool {
        self.inner.lock().is_conflict_free
    }

    /// Returns the cluster of the injection. Calls `connect` if there is no connection yet. With `for_revert`, returns the
    /// last available cluster if the credentials no longer exist.
    ///
    /// `identity` is the identity of the cluster on which the journal is based. If it is empty, any cluster is
    /// accepted.
    ///
    /// # Errors
    ///
    /// Returns the reason if the cluster is not available.
    pub(super) fn remote(
        &self,
        connect: impl FnOnce() -> RemoteLease,
        for_revert: bool,
        identity: &str,
    ) -> Result<Cluster, String> {
        let mut remote = self.remote.lock();
        let remote = remote.get_or_insert_with(|| Remote { lease: connect(), last_cluster: None });
        let (cluster, health) = (remote.lease.cluster(), remote.lease.health());
        let is_expected = |cluster: &Cluster| identity.is_empty() || is_same_cluster(&cluster.identity, identity);
        let has_changed = cluster.as_ref().is_some_and(|cluster| !is_expected(cluster));
        let cluster = cluster.filter(is_expected);
        if cluster.is_some() {
            remote.last_cluster.clone_from(&cluster);
        }
        let usable = match cluster {
            Some(cluster) => health.reachable.then_some(cluster),
            None => remote.last_cluster.clone().filter(|last| for_revert && is_expected(last)),
        };
        usable.ok_or_else(|| match has_changed {
            false => health.message,
            true if identity.contains("uid:") => "it now leads to another cluster".into(),
            // The user of the kubeconfig can't read the UID of the cluster.
            true => "its URL or certificate authority has changed, so it may now lead to another cluster".into(),
        })
    }

    /// Returns whether this process has connected to the cluster of the injection.
    pub(super) fn has_connected(&self) -> bool {
        self.remote.lock().as_ref().is_some_and(|remote| remote.last_cluster.is_some())
    }

    /// Returns the observation for a failed revert. If the credentials no longer lead to the cluster of the journal,
    /// the revert is given up after some time, because that cluster may no longer exist.
    pub(super) fn classify_failure(
        &self,
        observation: EntryObservation,
        identity: &str,
        deleted: bool,
    ) -> EntryObservation {
        match observation {
            EntryObservation::Retrying { message } | EntryObservation::Refused { message }
                if self.has_lost_cluster(identity, deleted) =>
            {
                EntryObservation::ClusterChanged { message }
            }
            observation => observation,
        }
    }

    /// Returns whether the credentials no longer lead to the cluster with this identity. For a deleted injection, this
    /// is also the case if its service account can't read the Secret, because no client would create it again.
    fn has_lost_cluster(&self, identity: &str, deleted: bool) -> bool {
        let remote = self.remote.lock();
        let Some(lease) = remote.as_ref().map(|remote| &remote.lease) else { return false };
        match lease.cluster() {
            Some(cluster) => !identity.is_empty() && !is_same_cluster(&cluster.identity, identity),
            None => deleted && [Reason::SecretNotFound, Class::Forbidden.reason()].contains(&lease.health().reason),
        }
    }

    /// Removes the claims of the injection.
    pub(super) fn release_claims(&self) {
        self.inner.lock().active = None;
    }
}

/// The caches also contain the claims of injections that the watch has not reported yet.
impl Caches<InjectionCache> {
    /// Returns the claims of all injections except `uid`, in their short form. `stored` contains the injections of the watch cache.
    pub(super) fn holders<'a>(
        &self,
        uid: &str,
        stored: impl Iterator<Item = &'a FailureInjection>,
    ) -> Vec<ActiveInjection> {
        let mut holders = stored_holders(uid, stored);
        holders.extend(cached_holders(&self.0.lock(), uid));
        holders.into_iter().map(ActiveInjection::shorten).collect()
    }

    /// Claims the targets of a journal before it is stored. Returns the reason to wait if another injection affects the
    /// same fields, or if the namespace already has its share of the active injections.
    ///
    /// `before` contains the claims from before the search for targets. An injection that has finished since then may
    /// have affected the values that the search has read.
    pub(super) fn claim_targets<'a>(
        &self,
        InjectionIdentity { uid, namespace, name, .. }: &InjectionIdentity,
        journal: &[JournalEntry],
        max_active: usize,
        before: &[ActiveInjection],
        stored: impl Iterator<Item = &'a FailureInjection>,
    ) -> Option<TargetSearch> {
        let claims = claims(journal);
        // The lock makes the check and the claim a single operation.
        let caches = self.0.lock();
        let stored: Vec<_> = stored.collect();
        let namespaces = active_namespaces(&caches, uid, &stored);
        let in_namespace = namespaces.values().filter(|it| *it == namespace).count();
        if !may_take(in_namespace, max_active.saturating_sub(namespaces.len())) {
            let elsewhere = namespaces.len() - in_namespace;
            return Some(TargetSearch::NotYet {
                reason: Reason::TooManyActive,
                message: format!(
                    "{in_namespace} injections are active in this namespace and {elsewhere} in others; \
                     the limit for all namespaces is {max_active}, and one namespace can use at most half of that limit"
                ),
            });
        }
        let active = stored_holders(uid, stored.into_iter());
        let starting = cached_holders(&caches, uid);
        if let Some(message) = find_conflict(&claims, before.iter().chain(&active).chain(&starting), namespace) {
            return Some(TargetSearch::NotYet { reason: Reason::Conflict, message });
        }
        if let Some(cache) = caches.get(uid) {
            cache.inner.lock().active =
                Some(ActiveInjection { namespace: namespace.clone(), name: name.clone(), claims });
        }
        None
    }
}

/// Returns the claims of the other injections in the watch cache.
fn stored_holders<'a>(uid: &str, stored: impl Iterator<Item = &'a FailureInjection>) -> Vec<ActiveInjection> {
    stored.filter(|it| it.metadata.uid.as_deref() != Some(uid)).filter_map(ActiveInjection::from_injection).collect()
}

/// Returns the namespaces of the active injections except `uid`, by UID. Includes injections that the watch has not
/// reported yet.
fn active_namespaces(
    caches: &HashMap<String, Arc<InjectionCache>>,
    uid: &str,
    stored: &[&FailureInjection],
) -> HashMap<String, String> {
    let starting = caches
        .iter()
        .filter_map(|(uid, cache)| Some((uid.clone(), cache.inner.lock().active.as_ref()?.namespace.clone())));
    let is_active = |it: &&&FailureInjection| it.status.as_ref().is_some_and(|status| status.phase.is_active());
    let active = stored.iter().filter(is_active).map(|it| &it.metadata);
    let active = active.map(|it| (it.uid.clone().unwrap_or_default(), it.namespace.clone().unwrap_or_default()));
    let mut namespaces: HashMap<_, _> = starting.chain(active).collect();
    namespaces.remove(uid);
    namespaces
}

/// Returns the claims of the other injections that this process has allowed to start.
fn cached_holders(caches: &HashMap<String, Arc<InjectionCache>>, uid: &str) -> Vec<ActiveInjection> {
    let others = caches.iter().filter(|(other, _)| *other != uid);
    others.filter_map(|(_, cache)| cache.inner.lock().active.clone()).collect()
}

#[cfg(test)]
mod tests {
    use kube::{Client, client::Body};
    use tower::BoxError;

    use super::*;
    use soak_api::{
        FailureInjectionSpec, FailureInjectionStatus,
        status::injection::{FieldChange, InjectionPhase, RevertAction},
    };
    use soak_net::{
        cluster::{
            OnWatchFailure, RunRef, Wake, WakeupKind,
            client::Account,
            connections::{Clusters, KubeconfigRef},
        },
        networks::Networks,
    };
    use soak_plan::protocol::injection::InjectionEffect;

    fn identity(name: &str, namespace: &str) -> InjectionIdentity {
        let [name, namespace, uid] = [name, namespace, name].map(str::to_owned);
        InjectionIdentity { name, namespace, uid, service_account: "soak".into() }
    }

    #[test]
    fn backoff_of_task_that_is_no_longer_requested_is_removed() {
        let cache = InjectionCache::default();
        cache.record_attempt(&InjectionEffect::FindTargets, true, None);
        cache.retain_tasks(&[InjectionEffect::FindTargets]);
        assert!(cache.next_retry().is_some());
        // While the kill switch is active, a pending injection requests no tasks.
        cache.retain_tasks(&[]);
        assert_eq!(cache.next_retry(), None);
    }

    #[tokio::test]
    async fn revert_is_given_up_only_if_credentials_no_longer_lead_to_its_cluster() {
        let answer = |_: http::Request<Body>| std::future::pending::<Result<http::Response<Body>, BoxError>>();
        let client = Client::new(tower::service_fn(answer), "default");
        let (wake, failed): (Wake, OnWatchFailure) = (Arc::new(|_| {}), Arc::new(|_, _| {}));
        let remote = |identity: &str| Cluster::new_remote((&client, identity, &Arc::default()), "n", &wake, &failed);
        let clusters = Clusters::new(
            Cluster::start(&client, None, &wake, &failed),
            wake.clone(),
            failed.clone(),
            Networks::default(),
        );
        let account = Account { namespace: "n".into(), name: "soak".into() };
        let by = RunRef { kind: WakeupKind::Injection, namespace: "n".into(), name: "i".into(), uid: "u".into() };
        let at = KubeconfigRef { secret: "hub".into(), key: "kubeconfig".into() };
        let connect = || clusters.lease(&account, &at, &by, false);
        let lease = connect();
        let cache = InjectionCache::default();
        let journal_cluster = "uid:1,endpoint:a";
        let connect_for_revert =
            || cache.remote(connect, true, journal_cluster).map(|cluster| cluster.identity.to_string());
        let is_lost = |deleted: bool| {
            let failing = EntryObservation::Retrying { message: "no connection".into() };
            matches!(cache.classify_failure(failing, journal_cluster, deleted), EntryObservation::ClusterChanged { .. })
        };

        lease.set_cluster(Some(remote(journal_cluster)));
        assert!(connect_for_revert().is_err() && !is_lost(true), "the cluster can become available again");
        lease.set_cluster(Some(remote("endpoint:a")));
        assert!(!is_lost(true), "its user may no longer read kube-system");
        lease.set_cluster(Some(remote("uid:2,endpoint:a")));
        assert_eq!(connect_for_revert(), Ok(journal_cluster.into()), "the last connection is used");
        assert!(is_lost(false), "the cluster may no longer exist");
        lease.set_cluster(Some(remote("endpoint:b")));
        let error = InjectionCache::default().remote(connect, true, "endpoint:a").map(drop).unwrap_err();
        assert!(error.starts_with("its URL or certificate authority has changed"), "{error}");
        lease.set_cluster(None);
        for (reason, deleted, lost) in
            [("Connecting", true, false), ("SecretNotFound", false, false), ("SecretNotFound", true, true)]
        {
            lease.set_reason(reason);
            assert_eq!(is_lost(deleted), lost, "{reason} {deleted}");
        }
    }

    #[test]
    fn only_active_injection_uses_state_from_conflict() {
        let version = |version: &str, status: FailureInjectionStatus| {
            let mut it = FailureInjection::new("x", FailureInjectionSpec::default());
            it.metadata.resource_version = Some(version.into());
            it.status = Some(status);
            it
        };
        let pending = FailureInjectionStatus::default();
        let active = FailureInjectionStatus { journal: vec![JournalEntry::default()], ..pending.clone() };
        let cache = InjectionCache::default();
        let cached = version("5", pending.clone());
        assert!(!cache.record_conflict(version("7", pending)));
        assert_eq!(cache.latest(&cached).metadata.resource_version.as_deref(), Some("5"));
        assert!(cache.record_conflict(version("8", active)));
        assert_eq!(cache.latest(&cached).metadata.resource_version.as_deref(), Some("8"));
    }

    #[test]
    fn claims_from_before_search_block_targets() {
        let journal = |after: &str| {
            let change = FieldChange { path: "/data/mode".into(), after: Some(after.into()), ..FieldChange::default() };
            let mut entry = JournalEntry {
                revert: RevertAction::Fields { subresource: String::new(), managers: Vec::new(), fields: vec![change] },
                ..JournalEntry::default()
            };
            entry.target.uid = "target".into();
            vec![entry]
        };
        let mut first = FailureInjection::new("first", FailureInjectionSpec::default());
        first.metadata.uid = Some("a".into());
        first.metadata.namespace = Some("team-a".into());
        let status =
            |phase| FailureInjectionStatus { phase, journal: journal("bad"), ..FailureInjectionStatus::default() };
        first.status = Some(status(InjectionPhase::Reverting));
        let caches = Caches::<InjectionCache>::default();
        let before = caches.holders("b", [&first].into_iter());
        first.status = Some(status(InjectionPhase::Recovered));
        let claim = |namespace: &str, before: &[ActiveInjection]| {
            caches.claim_targets(&identity("b", namespace), &journal("worse"), 9, before, [&first].into_iter())
        };
        for (namespace, expected) in [
            ("team-a", "injection first already affects /data/mode"),
            ("team-b", "another injection already affects /data/mode"),
        ] {
            let waits = claim(namespace, &before);
            assert!(matches!(&waits, Some(TargetSearch::NotYet { message, .. }) if message == expected), "{waits:?}");
        }
        assert_eq!(claim("team-a", &caches.holders("b", [&first].into_iter())), None);
        // The watch cache doesn't contain the journal of this injection yet.
        caches.get("b");
        claim("team-a", &[]);
        for (namespace, holder) in [("team-a", "injection b"), ("team-b", "another injection")] {
            let waits = caches.claim_targets(&identity("c", namespace), &journal("worse"), 9, &[], std::iter::empty());
            let expected = format!("{holder} already affects /data/mode");
            assert!(matches!(&waits, Some(TargetSearch::NotYet { message, .. }) if *message == expected), "{waits:?}");
        }
    }

    #[test]
    fn namespace_cannot_exhaust_active_injections() {
        let caches = Caches::<InjectionCache>::default();
        let start = |namespace: &str, number: usize| {
            let uid = format!("{namespace}-{number}");
            caches.get(&uid);
            // The watch cache doesn't contain these injections yet.
            caches.claim_targets(&identity(&uid, namespace), &[], 16, &[], std::iter::empty()).is_none()
        };
        let attack = (0..100).filter(|number| start("attacker", *number)).count();
        assert_eq!(attack, 8);
        assert!(start("victim", 0));
        caches.get("attacker-0").release_claims();
        assert!(start("attacker", 100), "a finished injection no longer counts");
    }

    #[test]
    fn lost_write_is_checked_each_second_and_at_its_deadline() {
        let cache = InjectionCache::default();
        let next = |until: Duration| {
            cache.record_attempt(&InjectionEffect::Revert(0), true, Some(Instant::now() + until));
            cache.next_retry().unwrap()
        };
        for _ in 0..6 {
            assert!(next(Duration::from_secs(8)) <= LOST_WRITE_CHECK_INTERVAL.mul_f64(1.25));
        }
        assert!(next(Duration::from_millis(300)) <= Duration::from_millis(375), "the last check is at the deadline");
        assert!(next(Duration::ZERO) > LOST_WRITE_CHECK_INTERVAL, "the normal backoff applies after the deadline");
    }
}
