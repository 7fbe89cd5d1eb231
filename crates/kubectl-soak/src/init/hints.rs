//! Sentences that tell the user what a generated soak does, what it leaves out, and how to start it.

use super::{
    Design, MAX_LOGGED_REPLICAS, MAX_MEASURED_REPLICAS, Timetable, faults, inspection,
    release::Release,
    traffic::{Request, Traffic},
};
use soak_api::gitops::Tool;
use soak_findings::words;

/// Maximum number of operations that a hint names for one reason. The manifest lists all.
const MAX_NAMED: usize = 3;

impl Design<'_> {
    /// Says what the soak sends, and what it leaves out.
    pub(super) fn describe(&self) -> Vec<String> {
        let mut lines = vec![match (&self.script, &self.traffic) {
            (Some(script), traffic) => {
                let files: Vec<&str> = script.files.keys().map(String::as_str).collect();
                let target = traffic.as_ref().map_or("its own URLs", |traffic| &traffic.base_url);
                format!("The script gets {target}, and these files of its directory: {}.", files.join(", "))
            }
            (None, Ok(traffic)) => traffic.describe(),
            (None, Err(cause)) => format!("The soak sends no load and tests no work, because {cause}."),
        }];
        let is_http = self.traffic.as_ref().is_ok_and(|traffic| matches!(traffic.request, Request::Http { .. }));
        if is_http && self.script.is_none() && !self.shape.has_paths() {
            lines.push(
                "That path tests little of the application. Name the requests of your users with --path or --openapi."
                    .into(),
            );
        }
        let requests = self.traffic.as_ref().ok().and_then(Traffic::http_requests);
        for name in requests.into_iter().flat_map(|requests| &requests.unfilled) {
            lines.push(format!(
                "Warning: the load sends {{{name}}} with its braces. Give it values, as with --parameter {name}=1..100."
            ));
        }
        lines.extend(
            self.outage()
                .or_else(|| self.rollout_outage())
                .map(|cause| format!("Requests may fail while pods are replaced, because {cause}.")),
        );
        if let Some(obstacle) = &self.workload.inspection_obstacle {
            lines.push(if self.has_growth_check() {
                format!("The leak check sees only the working set and names no function, because {obstacle}.")
            } else {
                format!("The soak has no leak check, because {obstacle}, and podUsage covers at most {MAX_MEASURED_REPLICAS} replicas.")
            });
        }
        if self.workload.inspection_obstacle.is_none() && inspection::is_jvm_without_tmp(self.workload) {
            lines.push("Warning: the heap of a JVM can't be measured with a read-only /tmp, so the run would be inconclusive. Mount an emptyDir at /tmp, or add --ignore heap.".into());
        }
        if !self.has_log_monitor() {
            lines.push(format!(
                "The soak searches no logs, because a monitor covers at most {MAX_LOGGED_REPLICAS} replicas."
            ));
        }
        lines
    }

    pub(super) fn describe_release(&self) -> Vec<String> {
        let Some(release @ Release { old_image, image, .. }) = &self.release else { return Vec::new() };
        let minutes = self.times.total_seconds.div_ceil(60);
        let mut lines = vec![
            format!(
                "The soak measures {old_image}, then {image}, and then the old image again. It takes about {minutes} minutes."
            ),
            "Caution: the rollback restores the image, but no data that the new one has migrated.".into(),
            match release.gitops {
                Some(Tool { name, feature }) => {
                    format!("Warning: {name} manages the workload. Suspend its {feature}, or the run is inconclusive.")
                }
                None => "Pause GitOps that would undo the rollout.".into(),
            },
        ];
        let kinds = [("init container", &release.init_containers), ("container", &release.containers)];
        let all: Vec<String> =
            kinds.iter().flat_map(|(kind, names)| names.iter().map(move |name| format!("{kind} {name}"))).collect();
        if all.len() > 1 {
            lines.push(format!(
                "These have the old image, so they all get the new one, and their migrations really run: {}.",
                all.join(", ")
            ));
        }
        if self.shape.schedule.is_some() {
            lines.push(format!(
                "Warning: each run of the schedule tests this one release. When the workload no longer has {old_image}, the runs end without a verdict."
            ));
        }
        lines
    }

    /// Returns a sentence for each reason why operations of the description are left out.
    pub(super) fn describe_omissions(&self) -> Vec<String> {
        let describe = |(reason, operations): (&String, &Vec<String>)| {
            let named = operations[..operations.len().min(MAX_NAMED)].join(", ");
            let others = operations.len().saturating_sub(MAX_NAMED);
            let others = if others == 0 { String::new() } else { format!(" and {others} more") };
            format!("The load leaves out {named}{others}, because {reason}.")
        };
        self.traffic.iter().flat_map(|traffic| &traffic.omissions).map(describe).collect()
    }

    /// Returns the operations that these sentences only count.
    pub(super) fn list_omissions(&self) -> Vec<String> {
        let omissions = self.traffic.iter().flat_map(|traffic| &traffic.omissions);
        let long = omissions.filter(|(_, operations)| operations.len() > MAX_NAMED);
        let list = |(reason, operations): (&String, &Vec<String>)| {
            let items: Vec<String> = operations.iter().map(|operation| format!("  {operation}")).collect();
            [vec![format!("The load leaves these out, because {reason}:")], items].concat()
        };
        long.flat_map(list).collect()
    }

    pub(super) fn describe_faults(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if self.shape.faults.is_none() && !self.shape.is_short() && self.has_load() {
            lines.push("To also test aborted requests and outages of what the pods call, add --faults all.".into());
        }
        if !self.faults.repeated.is_empty() && self.release.is_none() && self.shape.test.is_none() {
            let Timetable { cycles, total_seconds, .. } = self.times;
            let minutes = total_seconds.div_ceil(60);
            let cycles = words::counted(cycles, "cycle");
            lines.push(format!("The soak has {cycles} of faults, and takes about {minutes} minutes."));
        }
        if !self.faults.clients().is_empty() {
            lines.push(
                "Caution: the clients that misbehave also cause work in the databases that the pods share with others."
                    .into(),
            );
        }
        let creates_pods = self.faults.replaces_pods() || !self.faults.repeated.is_empty() || self.release.is_some();
        for image in self.workload.moving_images().into_iter().filter(|_| creates_pods) {
            let is_old = self.release.as_ref().is_some_and(|release| release.old_image == image);
            let effect = if is_old { ", and the run ends without a verdict" } else { "" };
            lines.push(format!(
                "Warning: new pods pull {image} again. If that tag has moved, the first restart deploys what it names now{effect}."
            ));
        }
        let parts = self.faults.omitted.iter().cloned().chain(self.untested_parts());
        lines.extend(parts.map(|part| format!("The soak doesn't test {part}.")));
        lines
    }

    /// Returns the method and the path of each request that the user has chosen.
    fn operations(&self) -> Vec<&str> {
        let requests = self.traffic.iter().filter_map(Traffic::http_requests).flat_map(|requests| &requests.all);
        requests.map(|request| request.title.as_str()).filter(|title| !title.is_empty()).collect()
    }

    /// Says all that a soak which starts now does to the workload.
    pub(super) fn describe_test(&self) -> Vec<String> {
        let Self { workload, faults, .. } = self;
        let mut actions = Vec::new();
        if self.script.is_some() {
            actions.push("runs your script".to_owned());
        } else if self.has_load() {
            let titles = self.operations();
            let list = if titles.is_empty() { String::new() } else { format!(": {}", titles.join(", ")) };
            actions.push(format!("sends {} requests per second{list}", self.rate));
        }
        if let Some(name) = self.traffic.as_ref().ok().and_then(Traffic::own_service) {
            actions.push(format!("creates the Service {name} for that time, which selects only these pods"));
        }
        if workload.inspection_obstacle.is_none() {
            actions.push("inspects the pods, with a signal to a JVM or Node.js".into());
        }
        if !faults.repeated.is_empty() {
            actions
                .push(format!("injects the faults {}", faults::names(&[faults.clients(), faults.network()].concat())));
            actions.push("replaces pods that don't recover from a fault, one at a time".into());
        }
        if self.release.is_some() {
            actions.push("replaces all pods three times".into());
        }
        if faults.restarts {
            actions.push("restarts all pods".into());
        }
        if faults.kills {
            actions.push(match workload.killed_pods() {
                1 => "deletes 1 pod".into(),
                pods => format!("deletes up to {pods} pods at once, if their disruption budget allows it then"),
            });
        }
        let container =
            workload.container().map(|it| format!("{}, {}", it.name, it.image.as_deref().unwrap_or_default()));
        let (pods, minutes) = (words::counted(workload.replicas(), "pod"), self.times.total_seconds.div_ceil(60));
        let subject =
            format!("{} {} ({pods}, container {})", workload.kind, workload.name, container.unwrap_or_default());
        let title = format!("For about {minutes} minutes, the soak tests {subject}. It:");
        [title].into_iter().chain(actions.into_iter().map(|action| format!("  - {action}"))).collect()
    }

    pub(super) fn commands(&self) -> Vec<String> {
        let (name, namespace) = (&self.name, &self.workload.namespace);
        let command = if self.shape.schedule.is_some() { "trigger" } else { "wait" };
        let effect = if self.release.is_some() {
            "replaces the pods of the workload three times"
        } else if self.faults.replaces_pods() {
            "restarts the workload and deletes its pods"
        } else {
            "disturbs the pods"
        };
        vec![
            "This manifest is for Git and for your own changes. To only get a verdict, use kubectl soak test.".into(),
            format!("The soak {effect}. To start it, save it as soak.yaml, and then:"),
            format!(
                "  kubectl label namespace {namespace} soak.dev/injection=allowed --overwrite   # allows faults in this namespace"
            ),
            "  kubectl apply -f soak.yaml".into(),
            format!("  kubectl soak {command} {name} -n {namespace} --report report"),
        ]
    }
}
