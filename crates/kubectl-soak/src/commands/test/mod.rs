//! `kubectl soak test`: plans a test, starts it, and waits for its verdict as `wait` does.
//!
//! [`preparation`] and [`consent`] have all that happens before the first change, [`objects`] creates and deletes, and [`all`] tests several workloads. This folder may use the other commands.

mod all;
mod consent;
mod interrupts;
mod objects;
mod preparation;

use std::{path::PathBuf, pin::pin, process::ExitCode, time::Duration};

use clap::builder::Resettable;
use tokio::time::{Instant, sleep, sleep_until};

use super::{
    control::{NO_VERDICT, Style, wait_for_verdict},
    doctor,
};
use crate::{
    cluster::{Cluster, ClusterError},
    error::CliError,
    init::{Shape, check_values},
    output::print::{print, warn},
};
use consent::Consent;
use interrupts::Interrupts;
use objects::Objects;
use preparation::Prepared;
use soak_api::{spec::test::WorkloadRef, status::test_plan::TestPlan};
use soak_net::cluster::error::{ApiFailure, Class};

/// Exit code without the consent of the user.
const NO_CONSENT: u8 = 2;
/// Time within which a working operator starts a run.
const START_TIME: Duration = Duration::from_secs(15);
/// Time for which the command tries to abort its run, the pause between two attempts, and the limit of each.
const ABORT_TIME: Duration = Duration::from_mins(1);
const ABORT_INTERVAL: Duration = Duration::from_secs(2);
const REQUEST_TIME: Duration = Duration::from_secs(10);

/// Options of `test`.
#[derive(Debug, clap::Args)]
#[command(mut_args = |argument| allow_annotation(check_values(argument)), group = clap::ArgGroup::new("target").required(true))]
pub(super) struct Options {
    /// Workload as KIND/NAME, such as deployment/shop, statefulset/db, daemonset/agent or rollout/shop. Its annotation soak.dev/test has the
    /// defaults of the options.
    #[arg(group = "target")]
    workload: Option<WorkloadRef>,
    /// Test all workloads of the namespace in turn, except those that can be a database.
    #[arg(long, group = "target", conflicts_with_all = ["new_image", "replace_dependency"])]
    all: bool,
    /// Do the same for the workloads with these labels, such as tier=application.
    #[arg(short = 'l', long, group = "target", conflicts_with_all = ["new_image", "replace_dependency"])]
    selector: Option<String>,
    #[command(flatten)]
    shape: Shape,
    #[command(flatten)]
    consent: Consent,
    /// Maximum time to wait for each test, such as 30m. After it, the run is aborted.
    #[arg(long)]
    timeout: Option<soak_api::Duration>,
    /// Directory for the report.
    #[arg(long, value_name = "DIR", default_value = "soak-report")]
    report: PathBuf,
    /// Also print the status of the run, and the paths of all files of the report.
    #[arg(short, long)]
    verbose: bool,
}

/// Lets an option do without one that the annotation of the workload can have. Both are checked together.
fn allow_annotation(argument: clap::Arg) -> clap::Arg {
    match argument.get_id().as_str() {
        "methods" | "include" | "exclude" | "base_path" | "parameters" | "body" | "image" => {
            argument.requires(Resettable::Reset)
        }
        _ => argument,
    }
}

pub(super) async fn test(cluster: &Cluster, options: Options) -> Result<ExitCode, CliError> {
    let Some(workload) = &options.workload else { return Box::pin(all::test(cluster, &options)).await };
    let annotation = soak_survey::read_annotation(&cluster.client(), cluster.namespace(), workload)
        .await
        .map_err(ClusterError::from)?;
    let test =
        options.shape.defaults(false).combine(workload, annotation.as_deref()).map_err(CliError::InvalidWorkload)?;
    objects::wait_for_turn(cluster, &workload.owner(), options.timeout).await?;
    let Prepared { plan, objects } = preparation::prepare(cluster, test, &options.shape).await?;
    preparation::check_timeout(&plan, options.timeout)?;
    if !ask_for_consent(cluster, options.consent, &plan, &soak_generator::describe_plan(&plan)).await? {
        return Ok(ExitCode::from(NO_CONSENT));
    }
    let mut interrupts = Interrupts::new().map_err(CliError::Signals)?;
    start(cluster, &objects).await?;
    print(&format!("soakrun.soak.dev/{} created\n", objects.run))?;
    let style = Style::Test { is_verbose: options.verbose };
    Box::pin(follow(cluster, &objects, &mut interrupts, options.timeout, options.report, style)).await
}

/// Prints the lines about a plan, and returns whether the user has agreed to them.
async fn ask_for_consent(
    cluster: &Cluster,
    consent: Consent,
    plan: &TestPlan,
    lines: &[String],
) -> Result<bool, CliError> {
    if let Some(label) = &plan.required_label {
        consent::check_label(cluster, label).await?;
    }
    warn(format_args!("Context {}, namespace {}.", cluster.context(), cluster.namespace()));
    for line in lines {
        warn(format_args!("{line}"));
    }
    if !consent.is_possible() {
        warn(format_args!("error: nothing was changed, because there is no terminal to ask on; to agree, add --yes"));
        return Ok(false);
    }
    let has_agreed = consent.obtain(cluster, plan.required_label.as_deref()).await?;
    if !has_agreed {
        warn(format_args!("Nothing was changed."));
    }
    Ok(has_agreed)
}

/// Starts the run, and leaves nothing behind if that fails.
async fn start(cluster: &Cluster, objects: &Objects<'_>) -> Result<(), CliError> {
    objects.delete_old_ones().await;
    let result = create(cluster, objects).await;
    if result.is_err() {
        objects.discard().await;
    }
    result
}

/// Creates the objects, and waits until an operator has started the run.
async fn create(cluster: &Cluster, objects: &Objects<'_>) -> Result<(), CliError> {
    objects.create().await?;
    if objects.wait_for_status(START_TIME, |status| status.started_at.is_some() || status.phase.is_final()).await {
        return Ok(());
    }
    doctor::check_start(&cluster.get_run(&objects.run).await?)
}

/// Waits for the verdict. The timeout and the first interrupt abort the run, and a second interrupt ends the wait.
async fn follow(
    cluster: &Cluster,
    objects: &Objects<'_>,
    interrupts: &mut Interrupts,
    timeout: Option<soak_api::Duration>,
    report: PathBuf,
    style: Style,
) -> Result<ExitCode, CliError> {
    let run = &objects.run;
    let mut verdict = pin!(async {
        let code = Box::pin(wait_for_verdict(cluster, run, None, Some(report), style)).await;
        objects.delete_roles_after_run().await;
        code
    });
    let has_timed_out = tokio::select! {
        // A closed terminal also makes the output fail.
        biased;
        () = interrupts.next() => false,
        code = &mut verdict => {
            if code.is_err() && !has_finished(cluster, run).await {
                explain_abort(cluster, run);
            }
            return code;
        }
        () = sleep(timeout.map_or(Duration::MAX, soak_api::Duration::as_std)) => true,
    };
    warn(format_args!(
        "Aborting the run, and waiting until its faults are reverted. To leave at once, press Ctrl+C again."
    ));
    // The first attempt must come before a second interrupt, because the message promises it.
    let mut result = abort(cluster, run).await;
    let deadline = Instant::now() + ABORT_TIME;
    while result.as_ref().is_err_and(|error| !matches!(error, ClusterError::NotFound { .. })) {
        tokio::select! {
            () = interrupts.next() => break,
            () = sleep_until(deadline) => break,
            next = async { sleep(ABORT_INTERVAL).await; abort(cluster, run).await } => result = next,
        }
    }
    if let Err(error) = result {
        explain_abort(cluster, run);
        return Err(error.into());
    }
    tokio::select! {
        code = verdict => if has_timed_out { code.and(Err(CliError::NotFinished(run.clone()))) } else { code },
        () = interrupts.next() => {
            let namespace = cluster.namespace();
            crate::output::progress::clear();
            warn(format_args!("The operator finishes the revert. To follow it, use: kubectl soak wait {run} -n {namespace}"));
            Ok(ExitCode::from(NO_VERDICT))
        }
    }
}

async fn abort(cluster: &Cluster, run: &str) -> Result<(), ClusterError> {
    let request = tokio::time::timeout(REQUEST_TIME, cluster.change_run(run, serde_json::json!({"abort": true})));
    let silence = |_| Err(ApiFailure::definite(Class::Transient, "the API server doesn't respond").into());
    request.await.unwrap_or_else(silence)
}

async fn has_finished(cluster: &Cluster, run: &str) -> bool {
    match tokio::time::timeout(REQUEST_TIME, cluster.get_run(run)).await {
        Ok(Ok(run)) => run.status.is_some_and(|status| status.phase.is_final()),
        Ok(Err(ClusterError::NotFound { .. })) => true,
        _ => false,
    }
}

fn explain_abort(cluster: &Cluster, run: &str) {
    warn(format_args!("The run continues. To abort it, use: kubectl soak abort {run} -n {}", cluster.namespace()));
}
