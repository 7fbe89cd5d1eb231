//! Actions that a thread of the helper keeps active. They end with the helper that has injected them.

use std::io;

use super::{Action, ActionState, NodeTask};
use crate::node::{
    background::Background,
    network::{open_pod_network, run_in_network},
    pressure::{Pressure, is_stressor},
    process_scope::{ProcessScope, list_processes},
    resolv::Resolver,
    shape::{self, Capacity, Shape},
};

impl Action for Shape {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        let Some((network, pid)) = open_pod_network(task.proc, task.pod)?.zip(task.process_in_pod()?) else {
            return Ok(ActionState::TargetMissing);
        };
        let shape = self.clone();
        let key = task.key.to_owned();
        let until = task.until;
        let resolver = Resolver::read(task.proc, pid);
        let background =
            run_in_network(network, async move || shape.start(&key, &resolver, Capacity::ON_NODE, || until).await)?;
        task.background.replace(Some(background));
        Ok(ActionState::Done("packets are queued".into()))
    }

    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool> {
        Ok(has_queue(task)? == Some(true))
    }

    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        match has_queue(task)? {
            None => Ok(ActionState::TargetMissing),
            Some(false) => Ok(ActionState::Done("the queue was removed".into())),
            Some(true) => Err(io::Error::other("the queue still exists")),
        }
    }

    fn scope<'a>(&self, task: &'a NodeTask<'_>) -> ProcessScope<'a> {
        ProcessScope::Pod(task.pod)
    }
}

/// Returns whether the network of the pod has the queue of the fault, or `None` if the pod has no processes.
fn has_queue(task: &NodeTask<'_>) -> io::Result<Option<bool>> {
    let key = task.key.to_owned();
    let network = open_pod_network(task.proc, task.pod)?;
    network.map(|network| run_in_network(network, async move || shape::is_active(&key))).transpose()
}

impl Action for Pressure {
    fn inject(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        let Some(pid) = task.first_process()? else { return Ok(ActionState::TargetMissing) };
        task.background.replace(Some(self.start(task.proc, task.pod, pid, task.until)?));
        Ok(ActionState::Done("the stressor runs".into()))
    }

    fn is_active(&self, task: &NodeTask<'_>) -> io::Result<bool> {
        Ok(task.background.borrow().as_ref().is_none_or(Background::is_running))
    }

    fn revert(&self, task: &NodeTask<'_>) -> io::Result<ActionState> {
        let pids = list_processes(task.proc, task.container())?;
        if pids.iter().any(|pid| is_stressor(task.proc, *pid)) {
            return Err(io::Error::other("the stressor still runs"));
        }
        Ok(if pids.is_empty() {
            ActionState::TargetMissing
        } else {
            ActionState::Done("the stressor has ended".into())
        })
    }
}
