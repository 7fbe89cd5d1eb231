//! Loads to which the fault of an `inject` step refers: the one that must recover, and the one whose requests its clients send.

use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};

use super::{RepairRole, StepPlan};
use crate::{PlanError, run::Plan};
use soak_api::{Duration, findings::ExperimentKind};

/// Common circuit breakers stay open for a minute.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(90);
/// Time for which dead connections outlast the timeout, so that the run can judge its last seconds.
const JUDGMENT_SECONDS: u64 = 60;

/// Recovery for which a step waits, because only the run can judge it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoadRecovery {
    /// Load that must be healthy.
    pub load: Option<String>,
    /// Monitor whose pods must have their usual traffic.
    pub monitor: Option<String>,
    pub timeout: Duration,
    pub kind: Option<ExperimentKind>,
    /// Whether the run also examines what the service does during the fault.
    pub is_examined: bool,
    /// Time after which the run can end an outage. It can have expressions.
    pub min_duration: Option<String>,
    /// Time for which the loads pause at the start of the fault.
    pub pause: Duration,
    /// Whether the fault leaves the oldest pods out, so that they can keep the load healthy.
    pub spares_pods: bool,
}

impl LoadRecovery {
    /// Returns what `recovery` in the template of a step asks for. `path` is that of the template.
    pub(super) fn parse(template: &Value, path: &str) -> Result<Option<Self>, PlanError> {
        let [load, monitor, min_duration] =
            ["load", "monitor", "minDuration"].map(|field| template["recovery"][field].as_str().map(str::to_owned));
        if load.is_none() && monitor.is_none() {
            return Ok(None);
        }
        let duration = |field: &str| {
            Option::<Duration>::deserialize(&template["recovery"][field]).map_err(|_| {
                let problem = "must be a duration such as 90s, because the run waits for a load";
                PlanError::new(format!("{path}.recovery.{field}"), problem)
            })
        };
        let (timeout, pause) = (duration("timeout")?.unwrap_or(DEFAULT_TIMEOUT), duration("pause")?);
        let (kind, is_examined) = (ExperimentKind::of(template), template["recovery"]["examine"] == true);
        let can_be_examined = matches!(
            kind,
            Some(
                ExperimentKind::Outage
                    | ExperimentKind::Hang
                    | ExperimentKind::DeadConnections
                    | ExperimentKind::IdleConnections
                    | ExperimentKind::ReplaceDependency
            )
        );
        if is_examined && !can_be_examined {
            return Err(PlanError::new(format!("{path}.recovery.examine"), "requires network.connections or podKill"));
        }
        if min_duration.is_some() && kind != Some(ExperimentKind::Outage) {
            let problem = "requires examine, and network.connections: Reset";
            return Err(PlanError::new(format!("{path}.recovery.minDuration"), problem));
        }
        if min_duration.as_ref().is_some_and(|text| !text.contains("${") && text.parse::<Duration>().is_err()) {
            return Err(PlanError::new(format!("{path}.recovery.minDuration"), "must be a duration such as 30s"));
        }
        if pause.is_some() && (kind != Some(ExperimentKind::IdleConnections) || load.is_none()) {
            return Err(PlanError::new(format!("{path}.recovery.pause"), "requires load, and network.idleFor"));
        }
        let (pause, spares_pods) = (pause.unwrap_or_default(), spares_pods(template));
        Ok(Some(Self { load, monitor, timeout, kind, is_examined, min_duration, pause, spares_pods }))
    }

    /// Returns whether the fault cuts off one dependency, while the run examines the service.
    pub const fn is_outage(&self) -> bool {
        matches!(self.kind, Some(ExperimentKind::Outage | ExperimentKind::Hang))
    }

    /// Returns whether the load must recover while the fault lasts.
    pub fn lasts_until_recovery(&self) -> bool {
        self.kind.is_some_and(ExperimentKind::lasts_until_recovery)
    }

    /// Returns whether an active fault counts as not ready. Dead connections last until each target is ready, and an outage notes when none is.
    pub const fn is_unready(&self, unready: usize, targets: usize) -> bool {
        unready > 0 && (unready == targets || !self.is_outage())
    }

    /// Removes from the spec of an injection what only the run can judge.
    pub fn remove_from(template: &mut Value) {
        let Ok(Some(this)) = Self::parse(template, "") else { return };
        let Some(spec) = template.as_object_mut() else { return };
        let Some(recovery) = spec.get_mut("recovery").and_then(Value::as_object_mut) else { return };
        recovery.retain(|field, _| !["load", "monitor", "examine", "minDuration", "pause"].contains(&field.as_str()));
        if recovery.keys().all(|field| field == "timeout") {
            spec.remove("recovery");
        }
        if this.lasts_until_recovery() {
            let seconds = this.pause.as_std().saturating_add(this.timeout.as_std()).as_secs();
            let longest = Duration::from_secs(seconds.saturating_add(JUDGMENT_SECONDS));
            spec.entry("duration").or_insert_with(|| json!(longest));
        }
    }
}

fn spares_pods(template: &Value) -> bool {
    template["target"]["skip"].is_number()
}

/// Returns the `clients` faults in the template of an injection.
pub fn clients_faults(template: &mut Value) -> Vec<&mut Value> {
    let Some(spec) = template.as_object_mut() else { return Vec::new() };
    let mut faults = Vec::new();
    for (field, value) in spec {
        match (field.as_str(), value) {
            ("clients", fault) => faults.push(fault),
            ("alternatives", Value::Array(all)) => faults.extend(all.iter_mut().filter_map(|it| it.get_mut("clients"))),
            _ => {}
        }
    }
    faults
}

/// Checks the names of the loads that faults refer to, and gives each step the loads of its clients.
pub(in crate::run) fn link(mut plan: Plan) -> Result<Plan, PlanError> {
    let load_steps = plan.loads.iter().filter_map(|load| plan.load_step(&load.name));
    let load_steps: Vec<Arc<StepPlan>> = load_steps.cloned().map(Arc::new).collect();
    let find = |name: &str, field: String| {
        load_steps.iter().find(|step| step.path == name).cloned().ok_or_else(|| {
            let known = load_steps.iter().map(|step| step.path.as_str()).collect::<Vec<_>>().join(", ");
            PlanError::new(field, format!("the run has no load {name} (available: {known})"))
        })
    };
    let phases = plan.setup.iter_mut().chain(&mut plan.phases).chain(&mut plan.cleanup);
    // The steps of a careful repair judge the load as the fault before them does.
    let mut of_fault: Option<LoadRecovery> = None;
    for step in phases.flat_map(|phase| &mut phase.steps) {
        if step.repair == Some(RepairRole::Trial) {
            step.trial_load = of_fault.as_ref().and_then(|recovery| recovery.load.clone());
        }
        let Some(mut template) = step.action.injection().cloned() else { continue };
        let path = step.template_path();
        step.load_recovery = LoadRecovery::parse(&template, &path)?;
        if step.repair == Some(RepairRole::Replacement) {
            step.load_recovery = of_fault.take().map(|it| LoadRecovery {
                kind: None,
                is_examined: false,
                min_duration: None,
                pause: Duration::default(),
                ..it
            });
        }
        of_fault.clone_from(&step.load_recovery);
        if let Some(load) = step.load_recovery.as_ref().and_then(|recovery| recovery.load.as_ref()) {
            find(load, format!("{path}.recovery.load"))?;
        }
        if let Some(name) = step.load_recovery.as_ref().and_then(|recovery| recovery.monitor.as_ref())
            && !plan.monitors.iter().any(|monitor| monitor.name == *name && monitor.finds_leaks())
        {
            let problem = format!("the run has no podLeaks monitor {name}");
            return Err(PlanError::new(format!("{path}.recovery.monitor"), problem));
        }
        for name in clients_faults(&mut template).into_iter().filter_map(|fault| fault["load"].as_str()) {
            step.client_loads.push(find(name, format!("{path}.clients.load"))?);
        }
    }
    Ok(plan)
}

impl StepPlan {
    /// Returns the kind of the experiment of an `inject` step. The replacement of a repair has no kind.
    pub fn experiment_kind(&self) -> Option<ExperimentKind> {
        self.action.injection().filter(|_| self.repair != Some(RepairRole::Replacement)).and_then(ExperimentKind::of)
    }

    /// Returns whether the fault of the step leaves the oldest pods out.
    pub fn spares_pods(&self) -> bool {
        self.action.injection().is_some_and(spares_pods)
    }

    fn template_path(&self) -> String {
        format!("{}{}.template", self.field, if self.timing.is_some() { "" } else { ".inject" })
    }
}

impl Plan {
    /// Returns whether a step waits for the recovery of a load.
    pub fn awaits_recovery_of(&self, load: &str) -> bool {
        let mut steps = self.setup.iter().chain(&self.phases).chain(&self.cleanup).flat_map(|phase| &phase.steps);
        steps.any(|step| step.load_recovery.as_ref().is_some_and(|it| it.load.as_deref() == Some(load)))
    }

    /// Returns whether a monitor notices what others change.
    pub fn watches_changes(&self) -> bool {
        self.monitors
            .iter()
            .any(|monitor| matches!(&monitor.source, crate::monitor::Source::PodHealth(it) if it.watch_changes))
    }
}
