//! Watches what others change: the workload of a `podHealth` monitor, and the pods behind the other Services of its namespace.

mod template;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use chrono::{DateTime, TimeDelta, Utc};
use kube::{ResourceExt, api::DynamicObject};

use super::{MonitorContext, pods};
use crate::faults::mechanisms::deletion::is_ready;
use soak_api::{
    FailureInjectionStatus,
    names::{GROUP, VERSION, label},
    spec::owner::Owner,
};
use soak_limits::clock;
use soak_net::cluster::{
    Cluster,
    kinds::{group_version_kind, uid},
    watches::Listing,
};
use soak_plan::monitor::{Changes, Disturbance, Place};

/// Maximum number of Services that are followed, and of disturbances that are kept.
const MAX_SERVICES: usize = 250;
const MAX_DISTURBANCES: usize = 64;
/// Time after which missing pods are the normal state of a Service.
const MAX_ABSENCE: TimeDelta = TimeDelta::minutes(5);

type Object = Arc<DynamicObject>;

#[derive(Default)]
pub(super) struct ChangeWatch {
    /// Watches of the workloads, the Services and the injections.
    listings: Option<[Listing; 3]>,
    /// Name and number of restarts of each pod that has served, by its UID, for each Service. The workload has an empty name.
    known: BTreeMap<String, BTreeMap<String, (String, u64)>>,
    pub(super) latest: Changes,
}

/// Pods that serve together.
struct Group<'a> {
    place: Place,
    pods: Vec<&'a Object>,
}

impl ChangeWatch {
    /// Waits until a watched object changes.
    pub(super) async fn wait(&mut self) {
        let Some([workloads, services, injections]) = &mut self.listings else { return std::future::pending().await };
        tokio::select! {
            () = workloads.changed() => {}
            () = services.changed() => {}
            () = injections.changed() => {}
        }
    }

    /// Compares the namespace with its last state. `pods` are all of its pods.
    pub(super) async fn update(
        &mut self,
        cluster: &Cluster,
        ctx: &MonitorContext,
        namespace: &str,
        owner: &Owner,
        pods: &[Object],
    ) -> Result<(), String> {
        if !self.listings.as_ref().is_some_and(|[first, ..]| first.belongs_to(&cluster.watches)) {
            let client = cluster.clients.client(&ctx.account).map_err(|error| error.to_string())?;
            let list = async |api_version: &str, kind: &str| {
                let kind = cluster.kinds.get(&client, &group_version_kind(api_version, kind)).await;
                kind.and_then(|kind| cluster.watches.list(&ctx.account, &kind, namespace)).map_err(|it| it.message)
            };
            let own = format!("{GROUP}/{VERSION}");
            let listings = [
                list(owner.api_version(), &owner.kind).await?,
                list("v1", "Service").await?,
                list(&own, "FailureInjection").await?,
            ];
            self.listings = Some(listings);
        }
        let Some([workloads, services, injections]) = &self.listings else { return Ok(()) };
        let Some(workloads) = workloads.objects()? else { return Ok(()) };
        let workload =
            workloads.iter().find(|it| it.name_any() == owner.name && it.metadata.deletion_timestamp.is_none());
        // The run can do without the permissions for these.
        let [services, injections] = [services, injections].map(|it| it.objects().ok().flatten().unwrap_or_default());
        self.latest.workload = Some(workload.map_or_default(|workload| template::describe(workload)));
        if let Some(workload) = workload {
            let run = ctx.scope.get("run").and_then(|run| run["uid"].as_str().map(str::to_owned)).unwrap_or_default();
            let groups = find_groups(workload, owner, &services, pods);
            self.compare(&groups, &find_foreign_faults(&injections, &run), clock::now());
        }
        Ok(())
    }

    /// Opens a disturbance for each group whose pods are missing or have a fault, and ends the others.
    fn compare(&mut self, groups: &[Group<'_>], faults: &BTreeMap<String, String>, now: DateTime<Utc>) {
        let all = &mut self.latest.disturbances;
        let mut known = BTreeMap::new();
        let mut lasting = Vec::new();
        for Group { place, pods } in groups {
            let (name, role) = match place {
                Place::OnlyPod => ("", ", the only one of the workload,".to_owned()),
                Place::Service { name, .. } => (name.as_str(), format!(" of the dependency {name}")),
            };
            let serving = pods.iter().filter(|pod| pod.metadata.deletion_timestamp.is_none());
            let now_known: BTreeMap<String, (String, u64)> =
                serving.map(|pod| (uid(&***pod).to_owned(), (pod.name_any(), pods::restarts(pod)))).collect();
            let lost = self.known.get(name).into_iter().flatten().find_map(|(uid, (pod, restarts))| {
                match now_known.get(uid) {
                    None => Some(format!("someone else deleted or evicted pod {pod}{}", role.trim_end_matches(','))),
                    // A restart of the tested container is a finding about the workload.
                    Some((_, now)) if now > restarts && *place != Place::OnlyPod => {
                        Some(format!("pod {pod}{role} restarted"))
                    }
                    Some(_) => None,
                }
            });
            let fault = pods.iter().find_map(|pod| faults.get(&pod.name_any())).filter(|_| *place != Place::OnlyPod);
            let cause = fault.map(|source| format!("{source} had a fault on the dependency {name}")).or(lost);
            let is_complete =
                !pods.is_empty() && pods.iter().all(|pod| is_ready(pod) && pod.metadata.deletion_timestamp.is_none());
            match (all.iter().find(|it| it.place == *place && it.until.is_none()), cause) {
                (None, Some(cause)) => {
                    all.push(Disturbance { place: place.clone(), from: now, until: None, cause });
                    lasting.push(place);
                }
                (Some(open), cause) if cause.is_some() || !is_complete && now - open.from < MAX_ABSENCE => {
                    lasting.push(place);
                }
                _ => {}
            }
            known.insert(name.to_owned(), now_known);
        }
        self.known = known;
        for ended in all.iter_mut().filter(|it| !lasting.contains(&&it.place)) {
            ended.until.get_or_insert(now);
        }
        all.drain(..all.len().saturating_sub(MAX_DISTURBANCES));
    }
}

/// Returns the pods of each Service that doesn't lead to the workload, and its own pod if it has only one.
fn find_groups<'a>(workload: &DynamicObject, owner: &Owner, services: &[Object], pods: &'a [Object]) -> Vec<Group<'a>> {
    let has_ended = |pod: &Object| matches!(pod.data["status"]["phase"].as_str(), Some("Succeeded" | "Failed"));
    let running = pods.iter().filter(|pod| !has_ended(pod) && !pod.labels().contains_key(label::WORKER));
    let words: BTreeSet<String> = template::words(workload);
    let own_labels = &workload.data["spec"]["template"]["metadata"]["labels"];
    let of_service = |service: &Object| {
        let selector = service.data["spec"]["selector"].as_object().filter(|it| !it.is_empty())?;
        let is_selected =
            |pod: &&Object| selector.iter().all(|(key, value)| pod.labels().get(key).is_some_and(|it| value == it));
        // The Services of a Rollout select a label that only its pods have.
        let selects_own_pod = pods.iter().filter(is_selected).any(|pod| owner.owns(&pod.metadata));
        if selects_own_pod || selector.iter().all(|(key, value)| own_labels[key] == *value) {
            return None;
        }
        let name = service.name_any();
        Some(Group {
            place: Place::Service { is_named: words.contains(&name), name },
            pods: running.clone().filter(is_selected).collect(),
        })
    };
    let mut groups: Vec<Group<'a>> = services.iter().filter_map(of_service).take(MAX_SERVICES).collect();
    if workload.data["spec"]["replicas"] == 1 || workload.data["status"]["desiredNumberScheduled"] == 1 {
        groups.push(Group { place: Place::OnlyPod, pods: running.filter(|pod| owner.owns(&pod.metadata)).collect() });
    }
    groups
}

/// Returns who has an active fault on each pod, by its name. The faults of the run with a UID are left out.
fn find_foreign_faults(injections: &[Object], run: &str) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for injection in injections {
        let source = match injection.owner_references().first() {
            Some(owner) if owner.uid == run => continue,
            Some(owner) => format!("the run {}", owner.name),
            None => format!("the injection {}", injection.name_any()),
        };
        let status = FailureInjectionStatus::deserialize(&injection.data["status"]).unwrap_or_default();
        let targets = status.journal.iter().filter(|entry| entry.target.kind == "Pod" && !status.phase.is_final());
        found.extend(targets.map(|entry| (entry.target.name.clone(), source.clone())));
    }
    found
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn object(value: Value) -> Object {
        Arc::new(serde_json::from_value(value).unwrap())
    }

    fn pod(app: &str, name: &str, restarts: u64) -> Object {
        let owner =
            json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "name": app, "uid": "1", "controller": true});
        let status = json!({"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}], "containerStatuses": [{"restartCount": restarts}]});
        object(
            json!({"metadata": {"name": name, "uid": name, "labels": {"app": app}, "ownerReferences": [owner]}, "status": status}),
        )
    }

    /// Returns the disturbances after the namespace has had these pods in turn.
    fn follow(replicas: u32, states: &[&[Object]], faults: &[(&str, &str)]) -> Vec<Disturbance> {
        let container =
            json!({"name": "app", "env": [{"name": "URL", "value": "postgres://user@db.shop:5432/cache-of-x"}]});
        let template = json!({"metadata": {"labels": {"app": "shop"}}, "spec": {"containers": [container]}});
        let workload = object(json!({"metadata": {}, "spec": {"replicas": replicas, "template": template}}));
        let services = ["shop", "db", "cache"]
            .map(|app| object(json!({"metadata": {"name": app}, "spec": {"selector": {"app": app}}})));
        let owner = Owner { kind: "StatefulSet".into(), name: "shop".into() };
        let faults = faults.iter().map(|(pod, run)| ((*pod).to_owned(), (*run).to_owned())).collect();
        let mut watch = ChangeWatch::default();
        for pods in states {
            watch.compare(&find_groups(&workload, &owner, &services, pods), &faults, DateTime::UNIX_EPOCH);
        }
        watch.latest.disturbances
    }

    #[test]
    fn restart_of_dependency_lasts_until_its_pods_are_ready() {
        let (before, after) = ([pod("db", "db-0", 3)], [pod("db", "db-0", 4)]);
        assert_eq!(follow(2, &[&before, &before], &[]), []);
        let [ended] = &follow(2, &[&before, &after, &after], &[])[..] else { panic!() };
        assert_eq!((&*ended.cause, ended.until.is_some()), ("pod db-0 of the dependency db restarted", true));
        assert_eq!(ended.place, Place::Service { name: "db".into(), is_named: true });
        let [open] = &follow(2, &[&[pod("cache", "cache-0", 0)], &[], &[]], &[])[..] else { panic!() };
        assert_eq!((&open.place, open.until), (&Place::Service { name: "cache".into(), is_named: false }, None));
    }

    #[test]
    fn own_pods_count_only_if_the_only_one_is_evicted() {
        let (two, one) = ([pod("shop", "a", 0), pod("shop", "b", 0)], [pod("shop", "a", 0)]);
        assert_eq!(follow(2, &[&two, &one], &[]), []);
        assert_eq!(follow(1, &[&one, &[pod("shop", "a", 1)]], &[("a", "the run other")]), []);
        assert_eq!(follow(1, &[&one, &[]], &[])[0].place, Place::OnlyPod);
    }

    #[test]
    fn fault_of_another_run_names_it() {
        let found = follow(2, &[&[pod("db", "db-0", 0)]], &[("db-0", "the run other")]);
        assert_eq!(found[0].cause, "the run other had a fault on the dependency db");
    }
}
