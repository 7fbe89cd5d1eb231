//! Runs whose state can't be restored.

use super::*;
use soak_api::checkpoint::CheckpointError;

/// Returns a run whose first step is running, as another version of the operator reads it.
fn restarted(error: CheckpointError) -> World {
    let mut world = World::new(json!({}));
    let status = world.advance_seconds(1);
    assert_eq!((status.phase, live_attempts(&status).len()), (RunPhase::Running, 1));
    let status = world.run.status.as_mut().unwrap();
    (status.current_section, status.validated, status.checkpoint_error) = (None, false, Some(error));
    world
}

#[test]
fn run_with_damaged_checkpoint_fails_and_starts_no_step() {
    let mut world = restarted(CheckpointError::Unreadable);
    let pods = world.created_pods.len();
    let status = world.run_for(HOUR);
    assert_eq!((status.phase, status.reason.as_str()), (RunPhase::Failed, "CheckpointUnreadable"));
    assert!(status.message.ends_with("label selector soak.dev/run-uid=uid"), "{}", status.message);
    assert_eq!(world.created_pods.len(), pods);
    assert_eq!(world.run.metadata.finalizers.unwrap_or_default(), [] as [&str; 0]);
}

#[test]
fn older_operator_leaves_run_of_newer_operator_unchanged() {
    let mut world = restarted(CheckpointError::Newer("2:state".into()));
    let (pods, phase) = (world.created_pods.len(), world.status().phase);
    let status = world.advance_seconds(60);
    let stalled = world.condition(condition_type::STALLED);
    assert_eq!((stalled.status, stalled.reason.as_str()), (ConditionStatus::True, "CheckpointNewer"));
    assert_eq!((status.phase, world.created_pods.len()), (phase, pods));
    assert_eq!(status.checkpoint_error, Some(CheckpointError::Newer("2:state".into())));
}
