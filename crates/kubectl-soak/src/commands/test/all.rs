//! `kubectl soak test --all`: tests the workloads of a namespace in turn, after one consent.

use std::process::ExitCode;

use super::{
    NO_CONSENT, Options, ask_for_consent, follow,
    interrupts::Interrupts,
    objects::wait_for_turn,
    preparation::{self, Prepared},
    start,
};
use crate::{
    cluster::{Cluster, ClusterError},
    commands::{
        control::{FAILED, NO_VERDICT, Style, verdict_code},
        doctor,
    },
    error::CliError,
    output::{
        print::{print, warn},
        progress,
    },
};
use soak_api::{
    spec::{selector::Selector, test::WorkloadRef},
    status::{
        night::{Exclusion, Night, WorkloadResult, WorkloadState},
        test_plan::TestPlan,
    },
    text,
};
use soak_findings::words;

/// Results so far. Each one gets its line at once.
struct Results {
    night: Night,
    /// Width of the names.
    width: usize,
}

impl Results {
    fn add(&mut self, workload: &WorkloadRef, state: WorkloadState, message: &str) -> Result<(), CliError> {
        self.night.workloads.push(WorkloadResult {
            workload_ref: workload.clone(),
            state,
            ..WorkloadResult::default()
        });
        let (name, message, width) = (workload.to_string(), text::printable(message).replace('\n', " "), self.width);
        progress::clear();
        print(&format!("{}\n", format!("{name:width$}   {:11}   {message}", state.describe()).trim_end()))
    }
}

pub(super) async fn test(cluster: &Cluster, options: &Options) -> Result<ExitCode, CliError> {
    doctor::check_before_start(cluster).await?;
    let labels = options.selector.as_deref().unwrap_or_default();
    let fleet =
        Box::pin(soak_survey::read_fleet(&cluster.client(), cluster.namespace())).await.map_err(ClusterError::from)?;
    let mut tests = fleet.select(&Selector::default(), &options.shape.defaults(true));
    if !labels.is_empty() {
        let matching = soak_survey::find_matches(&cluster.client(), cluster.namespace(), labels)
            .await
            .map_err(ClusterError::from)?;
        tests.retain(|workload, _| matching.contains(workload));
    }
    let width = tests.keys().map(|workload| workload.to_string().len()).max().unwrap_or(0);
    let (mut results, mut planned) = (Results { night: Night::default(), width }, Vec::new());
    for (workload, test) in tests {
        progress::show(&format!("planning the test of {workload}"));
        match test {
            Ok(test) => match Box::pin(preparation::prepare(cluster, test, &options.shape)).await {
                Ok(prepared) => match preparation::check_timeout(&prepared.plan, options.timeout) {
                    Ok(()) => planned.push(prepared),
                    Err(error) => results.add(&workload, WorkloadState::NotTested, &error.to_string())?,
                },
                Err(error) => results.add(&workload, WorkloadState::NotTested, &error.to_string())?,
            },
            Err(Exclusion::Refused(reason)) => results.add(&workload, WorkloadState::NotTested, &reason)?,
            Err(Exclusion::LeftOut(reason)) => results.add(&workload, WorkloadState::LeftOut, &reason)?,
        }
    }
    progress::clear();
    let plans: Vec<&TestPlan> = planned.iter().map(|prepared| &prepared.plan).collect();
    if let Some(first) = plans.first()
        && !ask_for_consent(cluster, options.consent, first, &describe_plans(&plans)).await?
    {
        return Ok(ExitCode::from(NO_CONSENT));
    }
    let mut interrupts = Interrupts::new().map_err(CliError::Signals)?;
    for prepared in &planned {
        let (state, message) = if interrupts.has_occurred {
            (WorkloadState::NotReached, String::new())
        } else {
            let result = Box::pin(run(cluster, prepared, options, &mut interrupts)).await;
            result.unwrap_or_else(|error| (WorkloadState::NotTested, error.to_string()))
        };
        results.add(&prepared.plan.workload_ref, state, &message)?;
    }
    warn(format_args!("{}.", soak_findings::night::describe(&results.night)));
    Ok(crate::commands::night::exit_code(&results.night))
}

/// Runs one test, and returns its state with the text for its line.
async fn run(
    cluster: &Cluster,
    Prepared { plan, objects }: &Prepared<'_>,
    options: &Options,
    interrupts: &mut Interrupts,
) -> Result<(WorkloadState, String), CliError> {
    let (workload, owner) = (&plan.workload_ref, plan.workload_ref.owner());
    tokio::select! {
        biased;
        () = interrupts.next() => return Ok((WorkloadState::NotReached, String::new())),
        turn = wait_for_turn(cluster, &owner, options.timeout) => turn?,
    }
    start(cluster, objects).await?;
    let report = options.report.join(workload.to_string().replace('/', "-"));
    let style = if options.verbose { Style::Test { is_verbose: false } } else { Style::Quiet };
    _ = follow(cluster, objects, interrupts, options.timeout, report.clone(), style).await?;
    let status = cluster.get_run(&objects.run).await?.status.unwrap_or_default();
    let state = match verdict_code(&status) {
        FAILED => WorkloadState::Failed,
        NO_VERDICT => WorkloadState::NotTested,
        _ => return Ok((WorkloadState::Succeeded, words::sentence(&status.message))),
    };
    Ok((state, format!("{} Report: {}", words::sentence(&status.message), report.join("report.html").display())))
}

/// Returns the plans in words. The lines that all of them have stand only once.
fn describe_plans(plans: &[&TestPlan]) -> Vec<String> {
    if let [only] = plans {
        return soak_generator::describe_plan(only);
    }
    let actions = plans.first().into_iter().flat_map(|plan| &plan.actions);
    let common: Vec<&String> =
        actions.filter(|action| plans.iter().all(|plan| plan.actions.contains(action))).collect();
    let mut lines = Vec::new();
    for plan in plans {
        let mut own = TestPlan::clone(plan);
        own.actions.retain(|action| !common.contains(&action));
        own.notes.retain(|note| !lines.contains(note));
        lines.extend(soak_generator::describe_plan(&own));
    }
    let seconds: u64 = plans.iter().filter_map(|plan| plan.duration).map(|time| time.as_std().as_secs()).sum();
    let also = if common.is_empty() { "" } else { " Each of them also:" };
    lines.push(format!(
        "The {} tests take turns, for about {} minutes in all.{also}",
        plans.len(),
        seconds.div_ceil(60)
    ));
    lines.extend(common.iter().map(|action| format!("  - {}", text::printable(action))));
    lines
}
