//! `kubectl soak test`: generates the soak of `init`, starts it, and waits for its verdict as `wait` does.
//!
//! [`consent`] has all that happens before the first change, and [`objects`] creates and deletes. This folder may use the other commands.

mod consent;
mod interrupts;
mod objects;

use std::{path::PathBuf, pin::pin, process::ExitCode, time::Duration};

use tokio::time::{Instant, sleep};

use super::{
    control::{NO_VERDICT, wait_for_verdict},
    doctor,
    rbac::{Generated, generate},
};
use crate::{
    cluster::Cluster,
    error::CliError,
    init::{Shape, Test, WorkloadRef},
    output::print::{print, warn},
};
use consent::Consent;
use interrupts::Interrupts;
use objects::Objects;

/// Exit code without the consent of the user.
const NO_CONSENT: u8 = 2;
/// Time within which a working operator starts a run.
const START_TIME: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Options of `test`.
#[derive(Debug, clap::Args)]
pub(super) struct Options {
    /// Workload as KIND/NAME, such as deployment/shop, statefulset/db or daemonset/agent.
    workload: WorkloadRef,
    #[command(flatten)]
    shape: Shape,
    #[command(flatten)]
    consent: Consent,
    /// End the run at its first finding.
    #[arg(long)]
    fail_fast: bool,
    /// Maximum time to wait, such as 30m. After it, the run is aborted.
    #[arg(long)]
    timeout: Option<soak_api::Duration>,
    /// Directory for the report.
    #[arg(long, value_name = "DIR", default_value = "soak-report")]
    report: PathBuf,
}

pub(super) async fn test(cluster: &Cluster, options: Options) -> Result<ExitCode, CliError> {
    let Options { workload, shape, consent, fail_fast, timeout, report } = options;
    let suffix = std::iter::repeat_with(|| fastrand::digit(36)).take(5).collect();
    let shape = Shape { test: Some(Test { suffix, stops_on_finding: fail_fast }), ..shape };
    let operator_arguments = doctor::operator_arguments(cluster).await;
    let Generated { workload, soak, roles } = generate(cluster, &workload, &shape, &operator_arguments).await?;
    let objects = Objects::new(cluster, workload.owner(), &format!("{roles}---\n{}", soak.manifest))?;
    warn(format_args!("Context {}, namespace {}.", cluster.context(), cluster.namespace()));
    soak.hints.iter().for_each(|hint| warn(format_args!("{hint}")));
    if !consent.is_possible() {
        warn(format_args!("error: nothing was changed, because there is no terminal to ask on; to agree, add --yes"));
        return Ok(ExitCode::from(NO_CONSENT));
    }
    doctor::check_before_start(cluster).await?;
    objects.check().await?;
    if !consent.obtain(cluster, &operator_arguments).await? {
        warn(format_args!("Nothing was changed."));
        return Ok(ExitCode::from(NO_CONSENT));
    }
    let mut interrupts = Interrupts::new().map_err(CliError::Signals)?;
    objects.delete_old_ones().await;
    if let Err(error) = start(cluster, &objects).await {
        objects.discard().await;
        return Err(error);
    }
    print(&format!("soakrun.soak.dev/{} created\n", objects.run))?;
    Box::pin(follow(cluster, &objects, &mut interrupts, timeout, report)).await
}

/// Creates the objects, and waits until an operator has started the run.
async fn start(cluster: &Cluster, objects: &Objects<'_>) -> Result<(), CliError> {
    objects.create().await?;
    let deadline = Instant::now() + START_TIME;
    loop {
        let run = cluster.get_run(&objects.run).await?;
        if run.status.as_ref().is_some_and(|status| status.started_at.is_some() || status.phase.is_final()) {
            return Ok(());
        }
        if Instant::now() >= deadline {
            return doctor::check_start(&run);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Waits for the verdict. The timeout and the first interrupt abort the run, and a second interrupt ends the wait.
async fn follow(
    cluster: &Cluster,
    objects: &Objects<'_>,
    interrupts: &mut Interrupts,
    timeout: Option<soak_api::Duration>,
    report: PathBuf,
) -> Result<ExitCode, CliError> {
    let run = &objects.run;
    let mut verdict = pin!(async {
        let code = Box::pin(wait_for_verdict(cluster, run, None, Some(report))).await;
        objects.delete_roles_after_run().await;
        code
    });
    let has_timed_out = tokio::select! {
        code = &mut verdict => return code,
        () = interrupts.next() => false,
        () = sleep(timeout.map_or(Duration::MAX, soak_api::Duration::as_std)) => true,
    };
    warn(format_args!(
        "Aborting the run, and waiting until its faults are reverted. To leave at once, press Ctrl+C again."
    ));
    // A second interrupt must not come before the abort, which it promises.
    cluster.change_run(run, serde_json::json!({"abort": true})).await?;
    tokio::select! {
        code = verdict => if has_timed_out { code.and(Err(CliError::NotFinished(run.clone()))) } else { code },
        () = interrupts.next() => {
            let namespace = cluster.namespace();
            warn(format_args!("The operator finishes the revert. To follow it, use: kubectl soak wait {run} -n {namespace}"));
            Ok(ExitCode::from(NO_VERDICT))
        }
    }
}
