//! Tables with the CPU time that functions need for each request, by phase.

use minijinja::{Value, context};

use crate::report::{analyze::cpu_profiles, records::RunRecords, sentences::format};
use soak_api::checkpoint::{CpuProfile, FunctionTime, PhaseCpu};

/// Maximum number of functions in a table.
const MAX_ROWS: usize = 8;

/// Returns the variables of the template for each monitor with profiles.
pub(super) fn describe(run: &RunRecords) -> Vec<Value> {
    let describe = |(monitor, phases): (&str, Vec<&PhaseCpu>)| {
        let row = |name: String, measure: &dyn Fn(&PhaseCpu) -> Option<f64>| {
            let cells = phases.iter().map(|phase| format::duration(measure(phase).unwrap_or(0.0)));
            context! { name, cells => cells.collect::<Vec<_>>() }
        };
        let mut rows = vec![row("all functions".into(), &|phase| phase.cost.per_request())];
        rows.extend(largest(&phases).into_iter().map(|it| row(it.site(), &|phase| phase.per_request(it))));
        let column = |phase: &&PhaseCpu| {
            context! { phase => &phase.phase, image => &phase.image, file => cpu_profiles::file_name(monitor, phase) }
        };
        context! { monitor, rows, columns => phases.iter().map(column).collect::<Vec<_>>() }
    };
    cpu_profiles::profiled(run).map(describe).collect()
}

/// Returns the functions that need most time in any phase.
fn largest<'a>(phases: &[&'a PhaseCpu]) -> Vec<&'a FunctionTime> {
    let mut all: Vec<(&FunctionTime, f64)> = Vec::new();
    for phase in phases {
        let functions = phase.profile.functions.iter().take(CpuProfile::MAX_FUNCTIONS);
        all.extend(functions.filter_map(|function| Some((function, phase.per_request(function)?))));
    }
    all.sort_by(|one, other| other.1.total_cmp(&one.1));
    let mut distinct: Vec<&FunctionTime> = Vec::new();
    for (function, _) in all {
        if distinct.len() < MAX_ROWS && !distinct.iter().any(|known| known.is_same(function)) {
            distinct.push(function);
        }
    }
    distinct
}
