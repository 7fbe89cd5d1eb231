//! Pods that a `podKill` fault stops, on an API server that only records the requests.

use std::sync::{Arc, Mutex};

use http::{Method, Request};
use kube::client::Body;
use serde_json::{Value, json};

use crate::faults::{find_targets, inject, tests::with_fault};
use soak_plan::protocol::injection::TargetSearch;

#[derive(Clone)]
struct Server {
    /// Names of the pods, and whether each is ready.
    pods: Vec<(&'static str, bool)>,
    budgets: Value,
    is_workload_ready: bool,
    allows_eviction: bool,
    changes: Arc<Mutex<Vec<String>>>,
}

impl Server {
    fn new(pods: &[(&'static str, bool)]) -> Self {
        let (pods, budgets) = (pods.to_vec(), json!([]));
        Self { pods, budgets, is_workload_ready: true, allows_eviction: true, changes: Arc::default() }
    }

    fn respond(&self, request: &Request<Body>, reviews: usize) -> Value {
        let pod = |(name, is_ready): &(&str, bool)| {
            let condition = json!({"type": "Ready", "status": if *is_ready { "True" } else { "False" }});
            let metadata = json!({"name": name, "namespace": "n", "uid": name, "labels": {"app": "db"}});
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "status": {"conditions": [condition]}})
        };
        let path: Vec<&str> = request.uri().path().rsplit('/').collect();
        if request.method() == Method::DELETE {
            self.changes.lock().unwrap().push(format!("delete {}", path[0]));
        }
        match path[0] {
            "selfsubjectaccessreviews" => {
                json!({"metadata": {}, "spec": {}, "status": {"allowed": reviews == 0 || self.allows_eviction}})
            }
            "eviction" => {
                self.changes.lock().unwrap().push(format!("evict {}", path[1]));
                json!({})
            }
            "poddisruptionbudgets" => json!({"metadata": {}, "items": self.budgets}),
            "pods" => json!({"metadata": {}, "items": self.pods.iter().map(pod).collect::<Vec<_>>()}),
            "workload" => json!({"metadata": {"name": "workload"}, "data": {"ready": self.is_workload_ready}}),
            name => pod(self.pods.iter().find(|(own, _)| *own == name).unwrap()),
        }
    }

    /// Returns the names in the journal of a fault, and the requests that its first entry causes.
    async fn start(self, fault: Value) -> (Vec<String>, Vec<String>) {
        let workload = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "workload"});
        let spec = json!({
            "target": {"selector": {"matchLabels": {"app": "db"}}, "percent": 100}, "podKill": fault,
            "recovery": {"objectRef": workload, "successCondition": "object.data.ready"},
        });
        let server = self.clone();
        let search = with_fault(spec.clone(), move |it| server.respond(it, 0), async |ctx| find_targets(ctx).await);
        let TargetSearch::Targets { journal, .. } = Box::pin(search).await else { panic!("no targets") };
        let server = self.clone();
        let first = async |ctx: &crate::faults::FaultContext<'_>| Box::pin(inject(ctx, &journal[0])).await;
        Box::pin(with_fault(spec, move |it| server.respond(it, 1), first)).await;
        let changes = self.changes.lock().unwrap().clone();
        (journal.into_iter().map(|entry| entry.target.name).collect(), changes)
    }
}

#[tokio::test]
async fn unready_pods_are_deleted_first_from_lowest_ordinal() {
    let server = Server::new(&[("db-0", true), ("db-10", false), ("db-2", false), ("db-1", true)]);
    let (journal, changes) = Server { is_workload_ready: false, ..server }.start(json!({"oneByOne": true})).await;
    assert_eq!(journal, ["db-2", "db-10", "db-0", "db-1"]);
    assert_eq!(changes, ["delete db-2"]);
}

#[tokio::test]
async fn ready_pod_is_evicted_only_while_workload_is_ready() {
    for (is_workload_ready, allows_eviction, expected) in
        [(true, true, &["evict db-0"][..]), (true, false, &["delete db-0"]), (false, true, &[]), (false, false, &[])]
    {
        let server = Server { is_workload_ready, allows_eviction, ..Server::new(&[("db-0", true), ("db-1", true)]) };
        assert_eq!(server.start(json!({"oneByOne": true})).await.1, expected);
    }
}

#[tokio::test]
async fn fault_within_budget_stops_what_is_allowed_now_or_one_pod() {
    let budget = |app: &str, allowed: u32, generation: u32| {
        json!({
            "metadata": {"generation": generation}, "spec": {"selector": {"matchLabels": {"app": app}}},
            "status": {"observedGeneration": 1, "disruptionsAllowed": allowed},
        })
    };
    for (budgets, expected) in [
        (json!([budget("db", 2, 1), budget("other", 0, 1)]), 2),
        (json!([budget("db", 9, 1)]), 3),
        (json!([budget("db", 0, 1)]), 1),
        (json!([budget("db", 3, 2)]), 1),
        (json!([budget("db", 3, 1), budget("db", 2, 1)]), 2),
        (json!([]), 1),
    ] {
        let server = Server { budgets: budgets.clone(), ..Server::new(&[("a", true), ("b", true), ("c", true)]) };
        assert_eq!(server.start(json!({"withinBudget": true})).await.0.len(), expected, "{budgets}");
    }
}
