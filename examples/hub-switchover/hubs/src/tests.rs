//! The simulated controllers fail in the same situations as the real ones.

use std::collections::BTreeMap;

use chrono::{SecondsFormat, TimeDelta};
use clap::Parser;
use serde_json::{Value, json};

use crate::{
    Options, clusters,
    objects::{Change, Hub, Kind, name, phase},
    problems::{Problem, Problems},
    restores,
    simulation::Simulation,
    timing::Clock,
};

const A: usize = 0;
const B: usize = 1;

/// Two hubs in memory. Hub A has a cluster and a complete backup.
struct World {
    hubs: [Hub; 2],
    simulation: Simulation,
    created: u32,
}

impl World {
    fn new() -> Self {
        let timing = Options::parse_from(["", "--hub-a=a", "--hub-b=b"]).timing;
        let mut world = Self {
            hubs: ["a", "b"].map(|id| Hub { id, objects: BTreeMap::new() }),
            simulation: Simulation { clock: Clock::new(timing), problems: Problems::default() },
            created: 0,
        };
        for hub in [A, B] {
            world.create(hub, Kind::Deployment, "velero", json!({"status": {"readyReplicas": 1}}));
        }
        world.create(A, Kind::Cluster, "c", json!({}));
        world.wait(10);
        world.create_schedule(A);
        world.wait(200);
        world
    }

    fn create(&mut self, hub: usize, kind: Kind, wanted: &str, mut object: Value) {
        self.created += 1;
        object["metadata"]["name"] = wanted.into();
        object["metadata"]["uid"] = self.created.to_string().into();
        object["metadata"]["creationTimestamp"] =
            self.simulation.clock.now.to_rfc3339_opts(SecondsFormat::Secs, true).into();
        self.delete(hub, kind, wanted);
        self.hubs[hub].objects.entry(kind).or_default().push(object);
    }

    fn delete(&mut self, hub: usize, kind: Kind, wanted: &str) {
        self.hubs[hub].objects.entry(kind).or_default().retain(|it| name(it) != wanted);
    }

    fn get(&mut self, hub: usize, kind: Kind, wanted: &str) -> &mut Value {
        self.hubs[hub].objects.get_mut(&kind).unwrap().iter_mut().find(|it| name(it) == wanted).unwrap()
    }

    fn create_schedule(&mut self, hub: usize) {
        self.create(hub, Kind::Schedule, "s", json!({"spec": {"veleroSchedule": "0 */4 * * *"}}));
    }

    fn create_restore(&mut self, hub: usize, name: &str, is_passive: bool) -> &mut Value {
        let spec = json!({
            "syncRestoreWithNewBackups": is_passive, "cleanupBeforeRestore": "None", "veleroResourcesBackupName": "latest",
            "veleroManagedClustersBackupName": if is_passive { "skip" } else { "latest" },
        });
        self.create(hub, Kind::Restore, name, json!({"spec": spec}));
        self.get(hub, Kind::Restore, name)
    }

    fn wait(&mut self, seconds: u32) {
        for _ in 0..seconds / 5 {
            self.simulation.clock.start_round(self.simulation.clock.now + TimeDelta::seconds(5));
            for hub in [A, B] {
                for change in self.simulation.reconcile(&self.hubs[hub], &self.hubs[1 - hub]) {
                    match change {
                        Change::Create(kind, object) => self.create(hub, kind, name(&object), object.clone()),
                        Change::Delete(kind, object) => self.delete(hub, kind, name(&object)),
                        Change::Status(kind, object, _) if self.hubs[hub].get(kind, name(&object)).is_none() => {}
                        Change::Status(kind, object, fields) => {
                            for (field, value) in fields.as_object().unwrap() {
                                self.get(hub, kind, name(&object))["status"][field] = value.clone();
                            }
                        }
                    }
                }
            }
        }
    }

    /// Returns the phase of the object `s` or `r` after some time.
    fn phase_after(&mut self, seconds: u32, hub: usize, kind: Kind) -> &str {
        self.wait(seconds);
        self.hubs[hub].get(kind, if kind == Kind::Schedule { "s" } else { "r" }).map_or("missing", phase)
    }
}

#[test]
fn cluster_moves_only_after_old_hub_stops_importing_it() {
    let mut world = World::new();
    world.create_restore(B, "r", true);
    assert_eq!(world.phase_after(100, B, Kind::Restore), "Enabled");
    world.get(B, Kind::Restore, "r")["spec"]["veleroManagedClustersBackupName"] = "latest".into();
    assert_eq!(world.phase_after(200, B, Kind::Restore), "Finished");
    let availability = |world: &mut World| [A, B].map(|hub| clusters::is_available(world.get(hub, Kind::Cluster, "c")));
    assert_eq!(availability(&mut world), [true, false]);
    world.get(A, Kind::Cluster, "c")["metadata"]["annotations"][clusters::NO_IMPORT] = "".into();
    world.wait(50);
    assert_eq!(availability(&mut world), [false, true]);
}

#[test]
fn conflicting_restore_never_recovers() {
    let mut world = World::new();
    world.create_restore(A, "r", true);
    world.wait(5);
    world.delete(A, Kind::Schedule, "s");
    assert_eq!(world.phase_after(600, A, Kind::Restore), "FinishedWithErrors", "a schedule was active");
    for cleanup in ["CleanupAll", "All"] {
        world.create_restore(B, "r", false)["spec"]["cleanupBeforeRestore"] = cleanup.into();
        assert_eq!(world.phase_after(5, B, Kind::Restore), "FinishedWithErrors", "{cleanup}");
    }
    world.create_restore(B, "passive", true);
    world.wait(100);
    world.create_restore(B, "r", false);
    assert_eq!(world.phase_after(5, B, Kind::Restore), "FinishedWithErrors", "another restore was active");
}

#[test]
fn restore_waits_for_storage_with_owner() {
    for (is_passive, phases) in [(true, ["EnabledWithErrors", "Enabled"]), (false, ["Error", "Finished"])] {
        let mut world = World::new();
        let owners = world.get(B, Kind::Storage, "default")["metadata"]["ownerReferences"].take();
        world.create_restore(B, "r", is_passive);
        assert_eq!(world.phase_after(300, B, Kind::Restore), phases[0]);
        world.get(B, Kind::Storage, "default")["metadata"]["ownerReferences"] = owners;
        assert_eq!(world.phase_after(300, B, Kind::Restore), phases[1]);
    }
}

#[test]
fn result_of_velero_decides_phase() {
    for (result, is_passive, expected) in [
        ("Failed", false, "Error"),
        ("Failed", true, "EnabledWithErrors"),
        ("PartiallyFailed", false, "FinishedWithErrors"),
        ("PartiallyFailed", true, "Enabled"),
    ] {
        let mut world = World::new();
        world.get(B, Kind::Deployment, "velero")["metadata"]["annotations"][restores::RESULT] = result.into();
        world.create_restore(B, "r", is_passive);
        assert_eq!(world.phase_after(if is_passive { 80 } else { 140 }, B, Kind::Restore), expected, "{result}");
    }
}

#[test]
fn schedule_fails_validation_until_cause_is_gone() {
    let mut world = World::new();
    world.create_restore(B, "r", true);
    world.wait(100);
    world.create_schedule(B);
    assert_eq!(world.phase_after(100, B, Kind::Schedule), "FailedValidation");
    world.delete(B, Kind::Restore, "r");
    assert_eq!(world.phase_after(100, B, Kind::Schedule), "Enabled");
    for spec in
        [json!({"veleroSchedule": "daily"}), json!({"veleroSchedule": "0 * * * *", "useManagedServiceAccount": true})]
    {
        world.create(B, Kind::Schedule, "s", json!({"spec": spec}));
        assert_eq!(world.phase_after(100, B, Kind::Schedule), "FailedValidation", "{spec}");
    }
}

#[test]
fn resumed_schedule_of_old_hub_collides_until_it_is_recreated() {
    let mut world = World::new();
    world.get(A, Kind::Schedule, "s")["spec"]["paused"] = true.into();
    world.create_restore(B, "r", false);
    assert_eq!(world.phase_after(600, A, Kind::Schedule), "Paused");
    world.get(A, Kind::Schedule, "s")["spec"]["paused"] = false.into();
    assert_eq!(world.phase_after(400, A, Kind::Schedule), "BackupCollision");
    world.create_schedule(A);
    assert_eq!(world.phase_after(900, A, Kind::Schedule), "Enabled");
}

#[test]
fn seven_of_46_switchovers_meet_transient_problem() {
    let mut world = World::new();
    let (mut at_preflight, mut at_activation) = (Vec::new(), 0);
    for _ in 0..46 {
        world.create_restore(B, "r", true);
        let preflight = world.phase_after(100, B, Kind::Restore).to_owned();
        at_preflight.extend((preflight != "Enabled").then_some(preflight));
        assert_eq!(world.phase_after(250, B, Kind::Restore), "Enabled");
        world.get(A, Kind::Schedule, "s")["spec"]["paused"] = true.into();
        at_activation += u32::from(world.phase_after(10, B, Kind::Restore) == "Running");
        assert_eq!(world.phase_after(250, B, Kind::Restore), "Enabled");
        world.get(A, Kind::Schedule, "s")["spec"]["paused"] = false.into();
    }
    assert_eq!((at_preflight.join(" ").as_str(), at_activation), ("missing Running missing Running", 3));
    assert_eq!(world.simulation.problems.history[0], Problem::LateSync);
}
