//! Plans the test of a workload: its load, faults, monitors and checks. The operator and `kubectl soak init` use it.
//!
//! Facts about a [`Workload`] and the options go in, and a [`Soak`] with a typed spec and a plan comes out. `design` makes all decisions,
//! `spec` turns them into a spec, and `hints` into words. This crate does no I/O and reads no clock.

pub mod annotation;
mod budgets;
mod container;
mod design;
mod experiments;
mod fault_choice;
mod faults;
pub mod fleet;
mod hints;
mod load_balancers;
mod neighbors;
pub mod openapi;
mod options;
mod parts;
mod policies;
mod ports;
mod quota;
mod refusal;
mod release;
mod requests;
mod rollout;
mod selection;
mod settings;
mod slips;
mod spec;
#[cfg(test)]
mod tests;
pub mod text_file;
mod timeline;
mod timetable;
mod traffic;
mod weaknesses;
mod workload;
mod writes;
pub mod yaml;

use design::Design;
use soak_api::{
    SoakRunSpec,
    advice::Author,
    spec::test::{SCHEDULER_ACCOUNT, TestOptions, WorkloadKind},
    status::test_plan::TestPlan,
};

pub use design::short_name;
pub use hints::describe_plan;
pub use load_balancers::{Route, Routes};
pub use options::{check_fault, check_options, check_pattern, check_test};
pub use refusal::Refusal;
pub use rollout::Rollout;
pub use workload::{NetworkMode, Pods, Script, Tool, Workload};

/// Circumstances of a soak that its options don't say.
#[derive(Clone, Debug, Default)]
pub struct Setting {
    /// Who reads its plan. Only a test must have all parts that apply.
    pub author: Author,
    /// Name of its service account. Unset for a manifest that has its own.
    pub service_account: Option<String>,
    /// Cron schedule that starts the manifest.
    pub schedule: Option<String>,
    /// Whether it is compared with earlier runs.
    pub has_baseline: bool,
}

/// Generated soak, without its roles.
pub struct Soak {
    /// Name of the run, and the end of the names of its other objects.
    pub name: String,
    pub spec: SoakRunSpec,
    pub plan: TestPlan,
    /// The plan in words, and how to start the manifest.
    pub hints: Vec<String>,
    /// Comment with the hints.
    pub header: String,
    /// YAML of the run or the schedule with a comment for each part, after the ConfigMap of its script.
    pub manifest: String,
}

impl Soak {
    pub fn new(workload: &Workload, options: &TestOptions, setting: &Setting) -> Result<Self, Refusal> {
        let design = Design::new(workload, options, setting)?;
        let spec::Built { spec, comments, parts } = spec::build(&design);
        let plan = design.plan(parts);
        let hints = [describe_plan(&plan), design.commands()].concat();
        let title = format!("Soak of {} {} in namespace {}.", workload.kind, workload.name, workload.namespace);
        let comment = |line: &String| format!("# {}\n", yaml::on_one_line(line));
        let header = [&title].into_iter().chain(&hints).map(comment).collect();
        let footer: String = design.list_omissions().iter().map(comment).collect();
        let files = workload
            .script
            .as_ref()
            .map(|script| yaml::config_map(&design.script_name(), &workload.namespace, &script.files));
        let object = yaml::Object { name: &design.name, namespace: &workload.namespace, schedule: design.schedule() };
        let scheduler = match &setting.service_account {
            Some(_) => SCHEDULER_ACCOUNT.to_owned(),
            None => format!("soak-{}-scheduler", design.name),
        };
        let manifest = files.unwrap_or_default() + &object.render(&spec, &scheduler, &comments) + &footer;
        Ok(Self { name: design.name, spec, plan, hints, header, manifest })
    }
}
