//! Tasks that follow the workers of a run's loads.

use std::{collections::BTreeMap, sync::Arc};

use kube::runtime::reflector::ObjectRef;
use parking_lot::Mutex;
use tokio::task::AbortHandle;

use super::redaction::{self, Redactor};
use crate::controller::run::context::{RunContext, run_identity};
use soak_actions::steps::{Assignment, Supervisor, WorkerHandle, worker_manifest};
use soak_analysis::load::{End, Tick};
use soak_api::{
    Reason, RunState, SoakRun,
    checkpoint::{Failure, LoadStatus, Slot},
};
use soak_limits::{fair, memory::CacheMemory};
use soak_plan::{Plan, WorkerObservation, WorkerState, run::names::worker_name};

/// Workers of one run, by run attempt and number.
#[derive(Default)]
pub struct Workers(Mutex<BTreeMap<(u32, u32), Followed>>);

struct Followed {
    handle: Arc<WorkerHandle>,
    task: AbortHandle,
}

impl Drop for Followed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Workers {
    pub fn observe(&self, attempt: u32) -> BTreeMap<u32, WorkerObservation> {
        let all = self.0.lock();
        all.iter()
            .filter(|((of, _), _)| *of == attempt)
            .map(|((_, number), it)| (*number, it.handle.observe()))
            .collect()
    }

    /// Drops the ticks that a status has counted, and the workers that it no longer has. The status must be stored, because a decision
    /// whose write fails is repeated.
    pub fn retain(&self, stored: Option<&RunState>) {
        self.0.lock().retain(|key, followed| {
            let worker = stored.and_then(|status| status.workers().find(|it| (status.attempt, it.number) == *key));
            worker.inspect(|worker| followed.handle.discard(worker.last_tick)).is_some()
        });
    }

    /// Starts to follow a worker of the status, unless a task does so already.
    pub fn run(&self, ctx: &Arc<RunContext>, plan: &Arc<Plan>, run: &Arc<SoakRun>, number: u32) {
        let Some(status) = &run.status else { return };
        self.0.lock().entry((status.attempt, number)).or_insert_with(|| {
            let handle = Arc::new(WorkerHandle::default());
            let work = follow(ctx.clone(), plan.clone(), run.clone(), number, handle.clone());
            let work = fair::run_for_namespace(run.metadata.namespace.clone().unwrap_or_default(), work);
            Followed { handle, task: tokio::spawn(work).abort_handle() }
        });
    }

    pub fn stop(&self, run: &SoakRun, number: u32) {
        if let Some(followed) = run
            .status
            .as_ref()
            .and_then(|status| self.0.lock().get(&(status.attempt, number)).map(|it| it.handle.clone()))
        {
            followed.stop();
        }
    }
}

/// Returns the load of a worker, its index and its slot.
fn find_slot(status: &RunState, number: u32) -> Option<(&LoadStatus, u32, &Slot)> {
    status.loads.iter().find_map(|load| {
        let mut slots = (0..).zip(&load.activation.as_ref()?.slots);
        let (index, slot) = slots.find(|(_, slot)| slot.worker.as_ref().is_some_and(|it| it.number == number))?;
        Some((load, index, slot))
    })
}

async fn follow(ctx: Arc<RunContext>, plan: Arc<Plan>, run: Arc<SoakRun>, number: u32, handle: Arc<WorkerHandle>) {
    let Some(status) = &run.status else { return };
    let Some((load, index, slot @ Slot { worker: Some(worker), .. })) = find_slot(status, number) else { return };
    let Some((step, load_plan)) = plan.load_step(&load.name).and_then(|step| Some((step, step.load.as_ref()?))) else {
        return;
    };
    let names: Vec<String> = plan.request_names(load_plan).into_iter().map(str::to_owned).collect();
    let (identity, redactor) = (run_identity(&run), redaction::load(&ctx, &run).await);
    let (wakeups, object, known) = (ctx.wakeups.clone(), ObjectRef::from_obj(&*run), names.clone());
    let supervisor = Supervisor {
        handle,
        cluster: ctx.controller.clusters.operator_cluster().clone(),
        pod: worker_name(&identity.name, &identity.uid, status.attempt, &load.name, number),
        run: identity,
        wake: Box::new(move || wakeups.add(object.clone())),
        redact: Box::new(move |tick| redact(tick, &redactor, &known)),
    };
    let end = |failure| {
        supervisor.handle.set_state(WorkerState::Ended(failure));
        (supervisor.wake)();
    };
    let mut memory = CacheMemory::for_namespace(&supervisor.run.namespace);
    if let Err(error) = memory.resize(WorkerHandle::MEMORY) {
        return end(Failure { reason: Reason::OutOfMemory, message: error.to_string(), ..Failure::default() });
    }
    // A pod that has reported before is never created again, because its ticks would start with the same numbers.
    if worker.last_tick == 0 && worker.stop_requested_at.is_none() {
        let origin = load.activation.as_ref().and_then(|activation| activation.origin);
        let (is_judged, user) = (plan.judges(&load.name), load.user);
        let compares_responses = plan.release_of(&load.name).is_some();
        let assignment = Assignment {
            run_attempt: status.attempt,
            number,
            index,
            origin,
            is_judged,
            compares_responses,
            user,
            names,
        };
        let scope = soak_plan::scope(&plan, &run, status);
        match worker_manifest(&supervisor.run, step, &scope, &ctx.step_settings, &assignment) {
            Ok(manifest) if supervisor.create(&manifest, &ctx.step_settings.pull_secrets).await => {}
            Ok(_) => return,
            Err(result) => return end(result.failure.unwrap_or_default()),
        }
    }
    let (last_tick, until) = (worker.last_tick, slot.reported_until);
    // A worker can run for days, and needs neither of them again.
    drop((plan, run));
    supervisor.follow(last_tick, until).await;
}

/// Removes the values of Secrets from a tick. The `known` request names come from the spec, and must stay as they are.
fn redact(tick: &mut Tick, redactor: &Redactor, known: &[String]) {
    if let Some(End::Failed(message)) = &mut tick.end
        && !redactor.can_publish_logs()
    {
        *message = format!("the worker failed; {}", redaction::LOG_WITHHELD);
    }
    // The text of an exception comes from the log of the script.
    tick.exception.take_if(|_| !redactor.can_publish_logs());
    if redactor.is_empty() {
        return;
    }
    let failure = if let Some(End::Failed(message)) = &mut tick.end { Some(message) } else { None };
    for message in tick.error.iter_mut().chain(&mut tick.exception).chain(failure) {
        *message = redactor.redact_cut(std::mem::take(message), Tick::MAX_MESSAGE_BYTES);
    }
    tick.messages = tick.messages.map(|text| redactor.redact_cut(text.to_owned(), Tick::MAX_MESSAGE_BYTES));
    for (name, tally) in std::mem::take(&mut tick.requests) {
        let name = if known.contains(&name) { name } else { redactor.redact_cut(name, Tick::MAX_NAME_BYTES) };
        tick.requests.entry(name).or_default().merge(&tally);
    }
    for responses in tick.responses.values_mut() {
        responses.shape.remove_fields(&|name| redactor.redact(name.to_owned()) != name);
    }
    for name in tick.content.iter_mut().flat_map(|content| content.names_mut()) {
        *name = redactor.redact_cut(std::mem::take(name), Tick::MAX_NAME_BYTES);
    }
    for (metric, threshold) in std::mem::take(&mut tick.thresholds) {
        tick.thresholds.entry(redactor.redact(metric)).or_default().merge(&threshold);
    }
}
