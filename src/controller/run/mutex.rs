//! Mutexes of runs. Each is a Lease in the namespace of the run, and its holder is the UID of the run.
//!
//! The Lease never expires, so a run keeps its mutex while no operator is running. Each write fails if the Lease has
//! changed, so two operators can't give the mutex to two runs.
//!
//! The Lease has no owner reference. Otherwise, a foreground deletion of the run would delete the Lease before the
//! cleanup. If a run is deleted without releasing its mutex, the next run takes over the mutex.

use std::collections::{BTreeMap, BTreeSet};

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use kube::{
    Api, ResourceExt,
    api::{DeleteParams, PostParams, Preconditions},
    runtime::reflector::ObjectRef,
};
use parking_lot::Mutex;
use tracing::warn;

use super::cache::{Task, TaskOutput, TaskResult};
use crate::controller::run::context::RunContext;
use soak_api::{
    SoakRun,
    names::{FINALIZER, label},
    stored::table::MUTEX_LEASE_PREFIX,
};
use soak_net::cluster::object::is_path_segment;
use soak_plan::MutexObservation;

/// Runs that wait for a mutex. They are reconciled when it is released. A missing entry only delays a run by up to a
/// minute.
#[derive(Default)]
pub struct MutexWaiters(Mutex<BTreeMap<MutexKey, BTreeSet<Waiter>>>);

/// Namespace and name of a mutex.
type MutexKey = (String, String);
/// Name and UID of a run.
type Waiter = (String, String);

impl MutexWaiters {
    fn add(&self, run: &SoakRun, name: &str) {
        let key = (run.namespace().unwrap_or_default(), name.to_owned());
        self.0.lock().entry(key).or_default().insert((run.name_any(), run.uid().unwrap_or_default()));
    }

    /// Removes the runs for whose UID `exists` returns false.
    pub fn retain(&self, exists: impl Fn(&str) -> bool) {
        self.0.lock().retain(|_, waiters| {
            waiters.retain(|(_, uid)| exists(uid));
            !waiters.is_empty()
        });
    }

    fn take(&self, namespace: &str, name: &str) -> BTreeSet<Waiter> {
        self.0.lock().remove(&(namespace.to_owned(), name.to_owned())).unwrap_or_default()
    }
}

/// Acquires mutexes in their order, until an active run holds one.
pub async fn acquire(ctx: &RunContext, run: &SoakRun, names: &[String]) -> TaskResult {
    for name in names {
        match try_acquire(ctx, run, name).await {
            Ok(MutexObservation::Held) => {}
            Ok(observation) => {
                ctx.mutex_waiters.add(run, name);
                return TaskResult::Failed(TaskOutput::Mutex(observation));
            }
            Err(error) => {
                warn!(mutex = name, %error, "failed to acquire a mutex; retrying");
                return TaskResult::Retry;
            }
        }
    }
    TaskResult::Reported(TaskOutput::Mutex(MutexObservation::Held))
}

async fn try_acquire(ctx: &RunContext, run: &SoakRun, name: &str) -> kube::Result<MutexObservation> {
    let leases = lease_api(ctx, run);
    // A run that an earlier release has started holds a Lease with another name.
    if let Some(found) = leases.get_opt(&earlier_lease_name(name)).await?
        && let (holder, holder_name) = (holder(&found), holder_name(&found))
        && holder != run.uid()
        && is_active(ctx, run, &holder_name, holder.as_deref()).await?
    {
        return Ok(MutexObservation::HeldBy(holder_name));
    }
    let lease = new_lease(run, name);
    match leases.create(&PostParams::default(), &lease).await {
        Ok(_) => return Ok(MutexObservation::Held),
        Err(kube::Error::Api(status)) if status.is_already_exists() || status.code == 409 => {}
        Err(error) => return Err(error),
    }
    let Some(found) = leases.get_opt(&lease_name(name)).await? else { return Ok(MutexObservation::Unknown) };
    let holder = holder(&found);
    if holder == run.uid() {
        return Ok(MutexObservation::Held);
    }
    let holder_name = holder_name(&found);
    if is_active(ctx, run, &holder_name, holder.as_deref()).await? {
        return Ok(MutexObservation::HeldBy(holder_name));
    }
    // The run that held the mutex no longer needs it. This write fails if another run has acquired the mutex.
    let mut lease = lease;
    lease.metadata.resource_version = found.metadata.resource_version;
    lease.metadata.uid = found.metadata.uid;
    match leases.replace(&lease_name(name), &PostParams::default(), &lease).await {
        Ok(_) => Ok(MutexObservation::Held),
        Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => Ok(MutexObservation::Unknown),
        Err(error) => Err(error),
    }
}

/// Returns whether the run that holds a mutex still needs it. A finished run needs it until its finalizer is removed.
async fn is_active(ctx: &RunContext, run: &SoakRun, name: &str, uid: Option<&str>) -> kube::Result<bool> {
    if name.is_empty() {
        return Ok(false);
    }
    let runs: Api<SoakRun> = Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default());
    let Some(holder) = runs.get_opt(name).await? else { return Ok(false) };
    let ended = holder.status.as_ref().is_some_and(|status| status.phase.is_final());
    let cleaned_up = !holder.finalizers().iter().any(|it| it == FINALIZER);
    Ok(holder.uid().as_deref() == uid && !(ended && cleaned_up))
}

/// Releases the mutexes that the run holds, and reconciles the waiting runs.
pub async fn release(ctx: &RunContext, run: &SoakRun, names: &[String]) -> TaskResult {
    let namespace = run.namespace().unwrap_or_default();
    for name in names.iter().rev() {
        let deleted = futures::try_join!(
            delete_lease(ctx, run, lease_name(name)),
            delete_lease(ctx, run, earlier_lease_name(name))
        );
        if let Err(error) = deleted {
            warn!(mutex = name, %error, "failed to release a mutex; retrying");
            return TaskResult::Retry;
        }
        for (run_name, uid) in ctx.mutex_waiters.take(&namespace, name) {
            ctx.caches.get(&uid).clear_backoff(&Task::AcquireMutex);
            ctx.wakeups.add(ObjectRef::new(&run_name).within(&namespace));
        }
    }
    TaskResult::Reported(TaskOutput::Mutex(MutexObservation::Free))
}

/// Deletes a Lease if the run holds it.
async fn delete_lease(ctx: &RunContext, run: &SoakRun, lease: String) -> kube::Result<()> {
    let leases = lease_api(ctx, run);
    let Some(found) = leases.get_opt(&lease).await? else { return Ok(()) };
    if holder(&found) != run.uid() {
        return Ok(());
    }
    let parameters = DeleteParams {
        preconditions: Some(Preconditions { uid: found.uid(), resource_version: found.metadata.resource_version }),
        ..DeleteParams::default()
    };
    match leases.delete(&lease, &parameters).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        other => other.map(|_| ()),
    }
}

fn lease_api(ctx: &RunContext, run: &SoakRun) -> Api<Lease> {
    Api::namespaced(ctx.controller.client.clone(), &run.namespace().unwrap_or_default())
}

fn lease_name(name: &str) -> String {
    format!("soak-mutex-{name}")
}

fn earlier_lease_name(name: &str) -> String {
    format!("{MUTEX_LEASE_PREFIX}{name}")
}

fn holder(lease: &Lease) -> Option<String> {
    lease.spec.as_ref()?.holder_identity.clone()
}

/// Returns the name of the run that holds the mutex. Users can write the Lease, and other strings would change the URL of a request that
/// the operator sends with its own permissions.
fn holder_name(lease: &Lease) -> String {
    lease.annotations().get(label::RUN).filter(|name| is_path_segment(name)).cloned().unwrap_or_default()
}

fn new_lease(run: &SoakRun, name: &str) -> Lease {
    let mut lease = Lease::default();
    let metadata = &mut lease.metadata;
    metadata.name = Some(lease_name(name));
    metadata.namespace = run.namespace();
    metadata.labels = Some(BTreeMap::from([(label::RUN_UID.to_owned(), run.uid().unwrap_or_default())]));
    metadata.annotations = Some(BTreeMap::from([(label::RUN.to_owned(), run.name_any())]));
    lease.spec = Some(LeaseSpec { holder_identity: run.uid(), ..LeaseSpec::default() });
    lease
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn holder_name_is_one_path_segment() {
        let holder = |name: &str| {
            let mut lease = Lease::default();
            lease.annotations_mut().insert(label::RUN.into(), name.into());
            holder_name(&lease)
        };
        assert_eq!(holder("nightly-1"), "nightly-1");
        for name in ["x?watch=true", "../../../kube-system/soakruns/x"] {
            assert_eq!(holder(name), "");
        }
    }
}
