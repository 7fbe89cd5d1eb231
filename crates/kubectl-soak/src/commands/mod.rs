//! Implementation of `kubectl soak`.
//!
//! The plugin uses the kubeconfig and the permissions of its user. It reads runs, their pods, events and records, creates runs, and changes
//! the fields that control a run. Only [`test`] also creates roles.
//!
//! This file dispatches the commands. The folder may use all other modules of the crate.

pub(crate) mod arguments;
mod artifacts;
mod complete;
mod control;
mod delays;
mod doctor;
mod events;
mod explain;
mod get;
#[cfg(test)]
mod input_tests;
mod logs;
mod news;
mod night;
mod rbac;
mod records;
mod remaining;
mod reproduce;
mod results;
mod scheduled_runs;
mod search;
mod start;
mod test;
mod transcript;
pub(crate) mod validate;
mod wait;
mod watch_errors;

use std::{path::PathBuf, process::ExitCode};

use chrono::SecondsFormat;
use serde_json::{Value, json};

use crate::{
    access::{self, Kinds, Target},
    cluster::Cluster,
    error::CliError,
    output::print::{DataFormat, print, print_data, print_raw, warn},
};
pub use arguments::Arguments;
use arguments::{ClusterCommand, ClusterOptions, Command, DebugCommand};
use control::{Style, control, started, wait_for_verdict};
use records::read_run;
use soak_limits::clock;

/// Exit code for a run that did not finish in time.
const TIMEOUT: u8 = 5;

/// Runs a command and returns one of the exit codes that the help lists.
pub fn main(arguments: Arguments) -> ExitCode {
    // rustls requires an explicit choice if several TLS providers are linked.
    soak_tls::install_provider();
    // Commands read and write YAML, and the main thread has only 1 MiB on Windows.
    match soak_api::limits::with_parser_stack(|| run(arguments)) {
        Ok(code) => code,
        Err(CliError::OutputClosed) => ExitCode::SUCCESS,
        Err(error) => {
            warn(format_args!("error: {error}"));
            if matches!(
                error,
                CliError::NotFinished(_) | CliError::SearchNotFinished(_) | CliError::NightNotFinished(_)
            ) {
                ExitCode::from(TIMEOUT)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn run(arguments: Arguments) -> Result<ExitCode, CliError> {
    let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(CliError::Runtime);
    match arguments.command {
        Command::Cluster(command) => runtime()?.block_on(async {
            let cluster = Cluster::connect(arguments.cluster).await?;
            match Box::pin(run_on_search(&command, &cluster)).await {
                Some(result) => result,
                None => Box::pin(run_on_cluster(command, &cluster)).await,
            }
        }),
        Command::Results(command) => runtime()?.block_on(results::run(command, arguments.cluster)),
        Command::Rbac(options) => runtime()?.block_on(rbac::rbac(arguments.cluster, options)),
        Command::Validate { mut files, filename, permissions, output } => {
            files.extend(filename);
            let namespace = arguments.cluster.namespace.unwrap_or_else(|| Target::default().namespace);
            validate_files(&files, permissions.then(|| Target { namespace, ..Target::default() }), output)
        }
        Command::Explain { finding } => print(&explain::explain(&finding)?).map(|()| ExitCode::SUCCESS),
        Command::Completion => print(complete::SCRIPT).map(|()| ExitCode::SUCCESS),
        Command::Complete { words } => print_raw(&complete::complete(words)).map(|()| ExitCode::SUCCESS),
    }
}

/// Runs a command whose argument names a search. Returns `None` for all other commands.
async fn run_on_search(command: &ClusterCommand, cluster: &Cluster) -> Option<Result<ExitCode, CliError>> {
    use ClusterCommand::{Abort, Resume, Suspend, Wait};
    use search::{control, is_search};
    Some(match command {
        Wait { run, timeout, report } if is_search(run) => search::wait(cluster, run, *timeout, report.clone()).await,
        Suspend { run } if is_search(run) => control(cluster, run, json!({"suspend": true}), "suspended").await,
        Resume { run } if is_search(run) => control(cluster, run, json!({"suspend": false}), "resumed").await,
        Abort { run } if is_search(run) => control(cluster, run, json!({"abort": true}), "aborted").await,
        _ => return None,
    })
}

async fn run_on_cluster(command: ClusterCommand, cluster: &Cluster) -> Result<ExitCode, CliError> {
    match command {
        ClusterCommand::Test(options) => Box::pin(test::test(cluster, *options)).await,
        ClusterCommand::Init(options) => Box::pin(rbac::init(cluster, &options)).await,
        ClusterCommand::Run { template, filename, set, name, service_account, dry_run, metadata, wait } => {
            let manifest = match filename {
                Some(path) => start::from_file(&path)?,
                None => start::from_template(&template.unwrap_or_default()),
            };
            let manifest = metadata.add_to(start::customize(
                crate::input::parameters::set(manifest, &set)?,
                name,
                service_account,
            ));
            let cluster = cluster.with_namespace_of(&manifest);
            start::check_template(&cluster, &manifest).await?;
            validate::print_warnings(&manifest);
            if dry_run {
                let is_json = wait.output == Some(get::OutputFormat::Json);
                print_data(&manifest, if is_json { DataFormat::Json } else { DataFormat::Yaml })?;
                return Ok(ExitCode::SUCCESS);
            }
            let name = cluster.create_run(manifest).await?;
            started(&cluster, &name, "created", wait).await
        }
        ClusterCommand::Search(options) => Box::pin(search::start(cluster, *options)).await,
        ClusterCommand::Get { run, watch, selector, all_namespaces, output } => {
            let selector = selector.unwrap_or_default();
            match (run, watch) {
                (Some(run), true) => Box::pin(get::watch(cluster, &run)).await,
                (Some(run), false) => Box::pin(get::get(cluster, &run, output)).await,
                (None, true) => get::watch_list(cluster, &selector, all_namespaces).await,
                (None, false) => get::list(cluster, &selector, all_namespaces, output).await,
            }
        }
        ClusterCommand::Wait { run, timeout, report } => {
            Box::pin(wait_for_verdict(cluster, &run, timeout, report, Style::Wait)).await
        }
        ClusterCommand::Events { run, json: true, attempt } => events::print_run_log(cluster, &run, attempt).await,
        ClusterCommand::Events { run, .. } => Box::pin(events::print_events(cluster, &run)).await,
        ClusterCommand::Doctor { run, output } => Box::pin(doctor::doctor(cluster, run.as_deref(), output)).await,
        ClusterCommand::Suspend { run } => control(cluster, &run, json!({"suspend": true}), "suspended").await,
        ClusterCommand::Resume { run } => {
            let token = clock::now().to_rfc3339_opts(SecondsFormat::Millis, true);
            control(cluster, &run, json!({"suspend": false, "resumeToken": token}), "resumed").await
        }
        ClusterCommand::Abort { run } => control(cluster, &run, json!({"abort": true}), "aborted").await,
        ClusterCommand::Rerun { run, wait } => {
            let token = clock::now().to_rfc3339_opts(SecondsFormat::Millis, true);
            cluster.change_run(&run, json!({"rerunToken": token, "abort": false, "suspend": false})).await?;
            started(cluster, &run, "restarted", wait).await
        }
        ClusterCommand::Trigger { schedule, name, wait } => {
            let found = cluster.get_schedule(&schedule).await?;
            if found.spec.workload_selector.is_some() {
                return Box::pin(night::trigger(cluster, &found, name.as_deref(), wait)).await;
            }
            let name = cluster.trigger(&found, name).await?;
            started(cluster, &name, "created", wait).await
        }
        ClusterCommand::ResetBaseline { schedule } => results::history::reset_baseline(cluster, &schedule).await,
        ClusterCommand::Reproduce { run, step, cycle, attempt, output } => {
            print_data(&reproduce_step(cluster, &run, &step, cycle, attempt).await?, output)?;
            Ok(ExitCode::SUCCESS)
        }
        ClusterCommand::Debug(DebugCommand::Checkpoint { run }) => {
            let status = cluster.get_run(&run).await?.status.unwrap_or_default();
            print_data(&status.state()?, DataFormat::Json)?;
            Ok(ExitCode::SUCCESS)
        }
    }
}

/// Returns the manifest of a pod or Job that executes a recorded step again.
async fn reproduce_step(
    cluster: &Cluster,
    run: &str,
    step: &str,
    cycle: Option<u32>,
    attempt: Option<u32>,
) -> Result<Value, CliError> {
    let (run_object, records) = read_run(cluster, run, attempt).await?;
    let record = match cycle {
        Some(number) => records.cycles.iter().find(|record| record.cycle == number),
        None if step.starts_with("cleanup/") => records.cleanup.as_ref(),
        None => records.setup.as_ref(),
    };
    let record = record.ok_or_else(|| {
        CliError::NoStep(format!("soakrun \"{run}\" has no record of this section; select a cycle with --cycle"))
    })?;
    reproduce::manifest(&run_object, &records, record, step).map_err(CliError::NoStep)
}

/// Prints the problems of each object in the files. With a target, also prints their roles.
fn validate_files(files: &[PathBuf], roles: Option<Target>, format: Option<DataFormat>) -> Result<ExitCode, CliError> {
    let manifests = crate::input::manifest::read(files)?;
    let checked = validate::validate(&manifests, roles.is_some());
    match format {
        Some(format) => print_data(&checked, format)?,
        None => print(&checked.iter().map(validate::Checked::lines).collect::<String>())?,
    }
    if checked.is_empty() {
        return Err(CliError::NoObjects);
    }
    let is_valid = checked.iter().all(|it| it.problems.is_empty());
    if is_valid
        && format.is_none()
        && let Some(target) = roles
    {
        match rbac::find_accounts(&manifests, &crate::input::runs::templates(&manifests), &target) {
            Ok(accounts) => print(&access::render(&accounts, &Kinds::default()))?,
            Err(error) => warn(format_args!("warning: failed to find the roles; use `kubectl soak rbac`: {error}")),
        }
    }
    Ok(if is_valid { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::control::verdict_code;
    use super::records::{final_summary, read_records, read_report_records};
    use crate::cluster::ClusterError;
    use crate::output::print::print_to;
    use crate::report;
    use http::{Request, Response};
    use kube::{Client, client::Body};
    use serde_json::json;
    use soak_api::{RunState, checkpoint::RunPhase};
    use std::io;
    use std::io::ErrorKind;

    use super::*;
    use soak_api::records::{CycleRecord, Environment};
    use soak_store::ConfigMapRecord;

    /// Returns a cluster with the run `nightly`, whose first attempt has one successful cycle.
    fn cluster_with_run(status: &RunState) -> Cluster {
        let cycle: CycleRecord = serde_json::from_value(json!({
            "schema": "soak.dev/cycle-record/v1", "section": "Cycle", "cycle": 1, "outcome": "Succeeded",
            "run": {"name": "nightly", "namespace": "team", "uid": "u", "attempt": 1},
            "startedAt": "2026-01-01T00:00:00Z", "truncated": false, "environment": Environment::default(), "phases": [],
        }))
        .unwrap();
        let record = ConfigMapRecord::from(&cycle).manifest();
        let run = json!({
            "apiVersion": "soak.dev/v1alpha1", "kind": "SoakRun", "metadata": {"name": "nightly", "uid": "u"},
            "spec": {"serviceAccountName": "soak"}, "status": status,
        });
        let service = tower::service_fn(move |request: Request<Body>| {
            let found = match request.uri().path() {
                "/apis/soak.dev/v1alpha1/namespaces/team/soakruns/nightly" => run.clone(),
                _ => json!({"apiVersion": "v1", "kind": "ConfigMapList", "metadata": {}, "items": [record]}),
            };
            std::future::ready(Ok::<_, tower::BoxError>(Response::new(Body::from(found.to_string().into_bytes()))))
        });
        Cluster::new(Client::new(service, "team"), "team")
    }

    #[tokio::test]
    async fn report_is_about_latest_attempt_even_without_records() {
        let mut status = RunState {
            phase: RunPhase::Failed,
            attempt: 2,
            reason: "InvalidSpec".into(),
            message: "no such parameter".into(),
            ..RunState::default()
        };
        let cluster = cluster_with_run(&status);
        let records = read_report_records(&cluster, "nightly", None).await.unwrap();
        let report = report::create_report(&records, None);
        assert!(!report::has_succeeded(&report), "{report:?}");
        assert_eq!((report.run.attempt, report.verdict.reason.as_str()), (2, "InvalidSpec"));
        let files = report::render_files(&report, &records, None).unwrap();
        assert!(files.iter().any(|(name, text)| *name == "junit.xml" && text.contains("no such parameter")));
        let error = read_records(&cluster, "nightly", None).await.unwrap_err().to_string();
        assert!(error.ends_with("ended before its first step: InvalidSpec: no such parameter"), "{error}");
        assert_eq!(read_report_records(&cluster, "nightly", Some(1)).await.unwrap().cycles.len(), 1);

        status.phase = RunPhase::Running;
        let error = read_report_records(&cluster_with_run(&status), "nightly", None).await.unwrap_err().to_string();
        assert!(error.contains("wait until its first cycle has finished"), "{error}");
    }

    #[tokio::test]
    async fn report_is_not_about_previous_attempt_while_rerun_is_pending() {
        let rerun_token = Some("old".into());
        let status = RunState { phase: RunPhase::Succeeded, attempt: 1, rerun_token, ..RunState::default() };
        let cluster = cluster_with_run(&status);
        let error = read_report_records(&cluster, "nightly", None).await.unwrap_err().to_string();
        assert!(error.ends_with("to read the previous one, use --attempt 1"), "{error}");
        assert_eq!(read_report_records(&cluster, "nightly", Some(1)).await.unwrap().cycles.len(), 1);
    }

    #[tokio::test]
    async fn finished_run_is_not_changed() {
        let mut status = RunState { phase: RunPhase::Failed, attempt: 1, ..RunState::default() };
        let error =
            control(&cluster_with_run(&status), "nightly", json!({"suspend": true}), "suspended").await.unwrap_err();
        let expected = "soakrun \"nightly\" has already finished: Failed; to start the next attempt, use `kubectl soak rerun nightly`";
        assert_eq!(error.to_string(), expected);
        status.phase = RunPhase::Running;
        let code = control(&cluster_with_run(&status), "nightly", json!({"suspend": true}), "suspended").await.unwrap();
        assert_eq!(code, ExitCode::SUCCESS);
    }

    #[test]
    fn exit_code_distinguishes_failed_system_from_failed_environment() {
        let code =
            |phase, reason: &str| verdict_code(&RunState { phase, reason: reason.into(), ..RunState::default() });
        assert_eq!(code(RunPhase::Succeeded, "CriteriaMet"), 0);
        assert_eq!(code(RunPhase::Failed, "CriteriaNotMet"), 3);
        assert_eq!(code(RunPhase::Failed, "InvalidSpec"), 4);
        assert_eq!(code(RunPhase::Failed, "InfrastructureError"), 4);
        assert_eq!(code(RunPhase::Aborted, "Aborted"), 4);
        assert_eq!(code(RunPhase::Inconclusive, "Inconclusive"), 4);
    }

    /// Output that rejects all writes.
    struct FailingOutput(ErrorKind);

    impl Write for FailingOutput {
        fn write(&mut self, _: &[u8]) -> io::Result<usize> {
            Err(self.0.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn closed_pipe_is_not_an_error() {
        assert!(print_to(&mut FailingOutput(ErrorKind::BrokenPipe), "text").is_ok());
        assert!(print_to(&mut FailingOutput(ErrorKind::StorageFull), "text").is_err());
    }

    #[test]
    fn trend_skips_runs_without_records() {
        assert!(final_summary(Err(CliError::NoRecords("none yet".into()))).unwrap().is_none());
        assert!(final_summary(Err(CliError::NoStep("other".into()))).is_err());
    }

    #[test]
    fn api_error_names_user_and_permission_without_debug_output() {
        let message = r#"soakruns.soak.dev "x" is forbidden: User "alice" cannot get resource "soakruns" in API group "soak.dev" in the namespace "team""#;
        let status = kube::core::Status::failure(message, "Forbidden").with_code(403);
        let error = ClusterError::from(kube::Error::Api(Box::new(status)));
        assert_eq!(
            error.to_string(),
            "user alice cannot get soakruns.soak.dev in namespace team; grant this permission with a Role"
        );
    }
}
