//! Commands and options. Their comments are the help text and the reference.

use std::{convert::Infallible, ffi::OsString, path::PathBuf};

use clap::{Args, Parser, Subcommand};

use super::{get, search, start};
use crate::{
    init::{Shape, check_values},
    output::print::DataFormat,
};
use soak_api::Duration;
use soak_api::spec::test::WorkloadRef;

const EXIT_CODES: &str = "Exit codes:
  0  The command succeeded. If it waits for a run, the run has succeeded. A search has an answer
  1  The command failed, a file is invalid, doctor found a problem, or the condition of --exit-code is met
  2  The arguments are invalid, or test has no consent
  3  The run failed: the system under test did not meet its criteria. A search has found that the candidate is slower
  4  The run ended without a verdict on the system: it was aborted, is inconclusive, could not start, or its environment failed. A load that ends the run also has this code, even if the report blames the system. A search has no answer
  5  The run or search did not finish within --timeout";

/// Start, watch and control soak runs, and create reports on them.
#[derive(Debug, Parser)]
#[command(name = "kubectl soak", bin_name = "kubectl soak", version, after_help = EXIT_CODES)]
pub struct Arguments {
    #[command(subcommand)]
    pub(super) command: Command,
    #[command(flatten)]
    pub(super) cluster: ClusterOptions,
}

/// Options that select the cluster and the namespace. They have the same names as in kubectl.
#[derive(Clone, Debug, Args)]
pub(crate) struct ClusterOptions {
    /// Path of the kubeconfig file. Defaults to the file that kubectl uses.
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) kubeconfig: Option<PathBuf>,
    /// Name of the kubeconfig context.
    #[arg(long, global = true)]
    pub(crate) context: Option<String>,
    /// Namespace of the runs. Defaults to the namespace of the context.
    #[arg(short, long, global = true)]
    pub(crate) namespace: Option<String>,
    /// User to impersonate, such as `system:serviceaccount:shop:pipeline`.
    #[arg(long = "as", global = true, value_name = "USER")]
    pub(crate) user: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    #[command(flatten)]
    Cluster(ClusterCommand),
    #[command(flatten)]
    Results(ResultCommand),
    /// Validate manifests of soak.dev without a cluster. To also check permissions and other objects, create the run with `dryRun: true`.
    Validate {
        /// YAML or JSON files, directories with such files, or - for standard input.
        #[arg(required_unless_present = "filename")]
        files: Vec<PathBuf>,
        /// Same as FILES, as in kubectl.
        #[arg(short, long, value_name = "FILE")]
        filename: Vec<PathBuf>,
        /// Also print the service accounts and roles that the objects need. With --output, list the permissions of each field.
        #[arg(long)]
        permissions: bool,
        /// Format of the result. By default, each problem is one line.
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<DataFormat>,
    },
    /// Explain a kind of finding: what the test has measured, why it matters, how to fix it, and when it can be wrong.
    Explain {
        /// Kind or ID of the finding, such as `leak` or `no-recovery/stall`.
        finding: String,
    },
    /// Print the service account, the smallest roles and the bindings that runs, templates, schedules, searches and injections need.
    Rbac(RbacOptions),
    /// Print the script with which kubectl completes commands, options and names. Save it as the executable file `kubectl_complete-soak` in a
    /// directory of your PATH.
    Completion,
    /// Print the completions of the last word, in the format of Cobra.
    #[command(name = "__complete", hide = true, disable_help_flag = true)]
    Complete {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        words: Vec<OsString>,
    },
}

/// Commands that need a cluster.
#[derive(Debug, Subcommand)]
pub(super) enum ClusterCommand {
    /// Test one workload or all under load and with faults, or gate a release. Prints the findings, and writes a report.
    Test(Box<super::test::Options>),
    /// Print the soak of `test` as a manifest for Git, with its service account and roles. It changes nothing in the cluster.
    Init(Box<InitOptions>),
    /// Start a run from a template or a file.
    Run {
        /// Name of the template.
        #[arg(required_unless_present = "filename")]
        template: Option<String>,
        /// YAML or JSON file with the run, or - for standard input.
        #[arg(short, long, value_name = "FILE", conflicts_with = "template")]
        filename: Option<PathBuf>,
        /// Parameter that the run or its template declares or reads. Can be repeated.
        #[arg(long, value_name = "NAME=VALUE", value_parser = start::parse_parameter)]
        set: Vec<(String, String)>,
        /// Name of the run. Defaults to a generated name, or to that in the file.
        #[arg(long)]
        name: Option<String>,
        /// Service account whose permissions the run uses. Defaults to that in the file, or to `default`.
        #[arg(long, value_name = "NAME")]
        service_account: Option<String>,
        /// Print the manifest of the run instead of creating it.
        #[arg(long, conflicts_with_all = ["wait", "timeout", "report"])]
        dry_run: bool,
        #[command(flatten)]
        metadata: start::Metadata,
        #[command(flatten)]
        wait: WaitOptions,
    },
    /// Start a search for the first bad version, the faults that a failure needs, the highest load or a slowdown, and follow it.
    Search(Box<search::Options>),
    /// List runs, or show one run with its phases, steps, injections and alerts.
    #[command(visible_alias = "list")]
    Get {
        /// Name of the run. By default, all runs of the namespace are listed.
        #[arg(value_parser = parse_run)]
        run: Option<String>,
        /// Watch for changes. With the name of a run, stop when the run has finished. If the output is not a terminal, print a line for each change.
        #[arg(short, long, conflicts_with = "output")]
        watch: bool,
        /// Label selector of the runs.
        #[arg(short = 'l', long, conflicts_with = "run")]
        selector: Option<String>,
        /// List the runs of all namespaces.
        #[arg(short = 'A', long, conflicts_with = "run")]
        all_namespaces: bool,
        /// Format of the output.
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<get::OutputFormat>,
    },
    /// Wait until a run has finished, and print its progress. The exit code shows whether the run succeeded.
    Wait {
        /// Name of the run, or soaksearch/NAME for a search.
        #[arg(value_parser = parse_run)]
        run: String,
        /// Maximum time to wait, such as 12h. Unlimited by default.
        #[arg(long)]
        timeout: Option<Duration>,
        /// Directory for a report on the finished run.
        #[arg(long, value_name = "DIR")]
        report: Option<PathBuf>,
    },
    /// List the Kubernetes events of a run, and of its pods and injections, or print its run log.
    Events {
        /// Name of the run.
        #[arg(value_parser = parse_run)]
        run: String,
        /// Print the run log: one line of JSON for each start, end, fault, alert and sample in the records.
        #[arg(long)]
        json: bool,
        /// Run attempt to read. Defaults to the latest.
        #[arg(long, requires = "json")]
        attempt: Option<u32>,
    },
    /// Find out why runs don't start: check the operator, your permissions and those of the runs, nodes, quotas, webhooks, images and schedules.
    Doctor {
        /// Name of the run. By default, the active runs and the latest run of the namespace are checked.
        #[arg(value_parser = parse_run)]
        run: Option<String>,
        /// Format of the result. By default, each finding is one line.
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<DataFormat>,
    },
    /// Suspend a run. Running steps finish, but no new steps start.
    Suspend {
        /// Name of the run, or soaksearch/NAME for a search.
        #[arg(value_parser = parse_run)]
        run: String,
    },
    /// Resume a run that a user or `holdOnFailure` has suspended.
    Resume {
        /// Name of the run, or soaksearch/NAME for a search.
        #[arg(value_parser = parse_run)]
        run: String,
    },
    /// Stop a run. Its faults are reverted, and its cleanup runs.
    Abort {
        /// Name of the run, or soaksearch/NAME for a search.
        #[arg(value_parser = parse_run)]
        run: String,
    },
    /// Start the next attempt of a run. An active attempt is aborted first.
    Rerun {
        /// Name of the run.
        #[arg(value_parser = parse_run)]
        run: String,
        #[command(flatten)]
        wait: WaitOptions,
    },
    /// Create a run of a schedule now, or start the night of one with a selector.
    Trigger {
        /// Name of the schedule.
        schedule: String,
        /// Name of the new run. Defaults to a generated name.
        #[arg(long)]
        name: Option<String>,
        #[command(flatten)]
        wait: WaitOptions,
    },
    /// Start a new baseline for a schedule: `baseline.lastRuns` ignores all runs until now. They stay in the history.
    ResetBaseline {
        /// Name of the schedule.
        #[arg(value_parser = parse_schedule)]
        schedule: String,
    },
    /// Print the manifest of a run that repeats one step with its recorded inputs. To start it, pipe it to `kubectl create -f -`.
    Reproduce {
        /// Name of the run.
        #[arg(value_parser = parse_run)]
        run: String,
        /// Step as PHASE/STEP or PHASE/GROUP/MEMBER. For steps of the setup or the cleanup, use setup/STEP or cleanup/STEP without a
        /// cycle.
        step: String,
        /// Number of the cycle.
        #[arg(long)]
        cycle: Option<u32>,
        /// Run attempt to read. Defaults to the latest.
        #[arg(long)]
        attempt: Option<u32>,
        /// Format of the manifest.
        #[arg(short, long, value_enum, value_name = "FORMAT", default_value = "json")]
        output: DataFormat,
    },
    /// Print internal data for troubleshooting.
    #[command(subcommand)]
    Debug(DebugCommand),
}

/// Commands that read results.
#[derive(Debug, Subcommand)]
pub(super) enum ResultCommand {
    /// Print the logs of steps. While a run is active, these are the logs of its running pods. Afterwards, they come from the records, together
    /// with the logs, events and states of the pods in `spec.evidence`.
    Logs(LogOptions),
    /// Write a report on a run as HTML, Markdown, JSON, JUnit and CTRF.
    Report(ReportOptions),
    /// List the stored cycles of a run.
    Cycles {
        /// Name of the run.
        #[arg(value_parser = parse_run)]
        run: String,
        /// Run attempt to read. Defaults to the latest.
        #[arg(long)]
        attempt: Option<u32>,
        /// Format of the complete records. By default, a table is printed.
        #[arg(short, long, value_enum, value_name = "FORMAT")]
        output: Option<DataFormat>,
        #[command(flatten)]
        place: Place,
    },
    /// Compare the metrics of two runs.
    Compare {
        /// Name of the earlier run, or NAMESPACE/NAME for a run in another namespace.
        #[arg(value_parser = parse_run)]
        before: String,
        /// Name of the later run, or NAMESPACE/NAME.
        #[arg(value_parser = parse_run)]
        after: String,
        /// Print JSON instead of a table.
        #[arg(long)]
        json: bool,
        /// Exit with code 1 if a duration has increased.
        #[arg(long)]
        exit_code: bool,
        #[command(flatten)]
        place: Place,
    },
    /// Find the run in which a metric changed.
    Trend {
        /// Names of the runs. Required unless a selector is given.
        #[arg(required_unless_present = "selector", value_parser = parse_run)]
        runs: Vec<String>,
        /// Label selector of the runs. With soak.dev/schedule=NAME, the history of the schedule adds the runs that were deleted.
        #[arg(short = 'l', long, conflicts_with = "runs")]
        selector: Option<String>,
        /// Print JSON instead of a table.
        #[arg(long)]
        json: bool,
        #[command(flatten)]
        place: Place,
    },
    /// List the finished runs of a schedule, also deleted ones, or write a static site about them.
    History(HistoryOptions),
}

impl ResultCommand {
    /// Returns the value of `--from`.
    pub(super) fn url(&self) -> Option<&str> {
        match self {
            Self::Logs(LogOptions { place, .. })
            | Self::Report(ReportOptions { place, .. })
            | Self::History(HistoryOptions { place, .. })
            | Self::Cycles { place, .. }
            | Self::Compare { place, .. }
            | Self::Trend { place, .. } => place.from.as_deref(),
        }
    }
}

/// Place of results outside of a cluster.
#[derive(Debug, Default, Args)]
pub(super) struct Place {
    /// Place from which the results are read instead of a cluster: the URL in `spec.results.objectStore`, or a directory with a copy. The
    /// credentials come from the environment.
    #[arg(long, value_name = "URL")]
    from: Option<String>,
}

/// Options of `report`.
#[derive(Debug, Args)]
pub(super) struct ReportOptions {
    /// Name of the run, or soaksearch/NAME for a search.
    #[arg(value_parser = parse_run)]
    pub(super) run: String,
    #[command(flatten)]
    pub(super) baseline: Baseline,
    /// Run attempt to read. Defaults to the latest.
    #[arg(long)]
    pub(super) attempt: Option<u32>,
    /// Directory for the files. It is created if it does not exist.
    #[arg(short, long, value_name = "DIR", default_value = "soak-report", value_parser = parse_directory)]
    pub(super) output: PathBuf,
    /// Exit with code 1 unless the run has finished and succeeded.
    #[arg(long)]
    pub(super) exit_code: bool,
    #[command(flatten)]
    place: Place,
}

/// Options of `history`.
#[derive(Debug, Args)]
pub(super) struct HistoryOptions {
    /// Name of the schedule.
    #[arg(value_parser = parse_schedule)]
    pub(super) schedule: String,
    /// Directory for a static site with the reports that still exist. Reports that are already in it are kept.
    #[arg(short, long, value_name = "DIR", value_parser = parse_directory)]
    pub(super) output: Option<PathBuf>,
    /// Include the logs of the system and of steps in the reports of the site. Logs often have the data of users.
    #[arg(long, requires = "output")]
    pub(super) logs: bool,
    /// Print JSON instead of a table.
    #[arg(long, conflicts_with = "output")]
    pub(super) json: bool,
    #[command(flatten)]
    place: Place,
}

/// Options of `init`.
#[derive(Debug, Args)]
#[command(mut_args = check_values)]
pub(super) struct InitOptions {
    /// Workload as KIND/NAME, such as deployment/shop, statefulset/db, daemonset/agent or rollout/shop.
    pub(super) workload: WorkloadRef,
    #[command(flatten)]
    pub(super) shape: Shape,
    /// Cron schedule in UTC, such as "0 2 * * *". With it, the soak is a `SoakSchedule`.
    #[arg(long, value_name = "CRON")]
    pub(super) schedule: Option<String>,
    /// Print a few lines with `spec.test`, which the operator plans again for each run.
    #[arg(long)]
    pub(super) short: bool,
}

/// Options of `rbac`.
#[derive(Debug, Args)]
pub(super) struct RbacOptions {
    /// Print the service accounts soak-test and soak-scheduler for the namespace instead, with bindings to the roles of the chart.
    #[arg(long, conflicts_with_all = ["files", "filename", "set"])]
    pub(super) test_accounts: bool,
    /// YAML or JSON files, directories with such files, or - for standard input.
    #[arg(required_unless_present_any = ["filename", "test_accounts"])]
    pub(super) files: Vec<PathBuf>,
    /// Same as FILES, as in kubectl.
    #[arg(short, long, value_name = "FILE")]
    pub(super) filename: Vec<PathBuf>,
    /// Service account for a template that no run in the files uses.
    #[arg(long, value_name = "NAME", default_value = "soak")]
    pub(super) service_account: String,
    /// Parameter for a template that no run in the files uses. Can be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = start::parse_parameter)]
    pub(super) set: Vec<(String, String)>,
}

/// Options of `logs`.
#[derive(Debug, Args)]
pub(super) struct LogOptions {
    /// Name of the run.
    #[arg(value_parser = parse_run)]
    pub(super) run: String,
    /// Name of a step or a phase, or a step as PHASE/STEP or PHASE/GROUP/MEMBER. Defaults to all steps.
    pub(super) step: Option<String>,
    /// Print new lines until the run has finished.
    #[arg(short, long, conflicts_with_all = ["failed", "cycle", "attempt", "from"])]
    pub(super) follow: bool,
    /// Print the recorded logs of failed steps, and the evidence of all failures.
    #[arg(long)]
    pub(super) failed: bool,
    /// Print the recorded logs of this cycle.
    #[arg(long)]
    pub(super) cycle: Option<u32>,
    /// Print the recorded logs of this run attempt. Defaults to the latest.
    #[arg(long)]
    pub(super) attempt: Option<u32>,
    /// Maximum number of existing lines to print for each step. Defaults to all.
    #[arg(long, value_name = "N")]
    pub(super) tail: Option<u32>,
    #[command(flatten)]
    pub(super) place: Place,
}

/// Options of commands that start a run.
#[derive(Debug, Args)]
pub(super) struct WaitOptions {
    /// Wait until the run has finished. The exit code shows whether it succeeded.
    #[arg(long)]
    pub(super) wait: bool,
    /// Maximum time to wait, such as 12h. Implies --wait.
    #[arg(long)]
    pub(super) timeout: Option<Duration>,
    /// Directory for a report on the finished run. Implies --wait.
    #[arg(long, value_name = "DIR")]
    pub(super) report: Option<PathBuf>,
    /// Format in which the run is printed. Can't be combined with --wait.
    #[arg(short, long, value_enum, value_name = "FORMAT", conflicts_with_all = ["wait", "timeout", "report"])]
    pub(super) output: Option<get::OutputFormat>,
}

#[derive(Debug, Subcommand)]
pub(super) enum DebugCommand {
    /// Print the internal state of a run, which `status.checkpoint` contains in a compressed form.
    Checkpoint {
        /// Name of the run.
        #[arg(value_parser = parse_run)]
        run: String,
    },
}

/// Runs with which a run is compared.
#[derive(Debug, Args)]
pub(super) struct Baseline {
    /// Name of the run to compare with.
    #[arg(id = "baseline", long, value_name = "RUN", conflicts_with = "selector", value_parser = parse_run)]
    pub(super) run: Option<String>,
    /// Label selector of the runs to compare with. The latest successful runs that started before this one are combined.
    #[arg(long = "baseline-selector", value_name = "SELECTOR")]
    pub(super) selector: Option<String>,
    /// Number of runs to combine.
    #[arg(long = "baseline-count", value_name = "N", default_value_t = 5, requires = "selector", value_parser = clap::value_parser!(u16).range(1..))]
    pub(super) last: u16,
}

/// Parses the name of a run. Also accepts the form that `-o name` prints.
#[expect(clippy::unnecessary_wraps, reason = "clap defines the signature")]
fn parse_run(text: &str) -> Result<String, Infallible> {
    let is_run = |kind| ["soakrun", "soakruns", "soakrun.soak.dev", "soakruns.soak.dev"].contains(&kind);
    Ok(text.split_once('/').filter(|(kind, _)| is_run(*kind)).map_or(text, |(_, name)| name).to_owned())
}

/// Returns the name in an argument such as `soakschedule/NAME`, or `None` if it names no schedule.
pub(super) fn schedule_name(text: &str) -> Option<&str> {
    let kinds = ["ss", "schedule", "soakschedule", "soakschedules", "soakschedule.soak.dev", "soakschedules.soak.dev"];
    text.split_once('/').filter(|(kind, _)| kinds.contains(kind)).map(|(_, name)| name)
}

/// Parses the name of a schedule. Also accepts the form that `-o name` prints.
#[expect(clippy::unnecessary_wraps, reason = "clap defines the signature")]
fn parse_schedule(text: &str) -> Result<String, Infallible> {
    Ok(schedule_name(text).unwrap_or(text).to_owned())
}

/// Parses the directory of a report. In other commands, the same option selects a format.
fn parse_directory(text: &str) -> Result<PathBuf, String> {
    if ["json", "yaml", "html", "markdown", "junit", "ctrf"].contains(&text) {
        return Err(format!(
            "must be a directory, not a format; to write all formats to a directory named {text}, use ./{text}"
        ));
    }
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn help_has_no_text_that_clap_turns_into_line_break() {
        for command in Arguments::command().get_subcommands() {
            for help in command.get_arguments().filter_map(clap::Arg::get_help) {
                assert!(!help.to_string().contains("{n}"), "{}: {help}", command.get_name());
            }
        }
    }

    #[test]
    fn command_line_definition_is_valid() {
        Arguments::command().debug_assert();
        let parsed =
            Arguments::try_parse_from(["kubectl-soak", "report", "a", "-n", "team", "--baseline", "b"]).unwrap();
        assert_eq!(parsed.cluster.namespace.as_deref(), Some("team"), "cluster options can follow the subcommand");
        assert!(Arguments::try_parse_from(["kubectl-soak", "compare", "a"]).is_err(), "two runs are required");
        assert!(Arguments::try_parse_from(["kubectl-soak", "trend"]).is_err(), "runs or a selector are required");
        assert!(Arguments::try_parse_from(["kubectl-soak", "trend", "-l", "schedule=nightly"]).is_ok());
        assert!(Arguments::try_parse_from(["kubectl-soak", "run"]).is_err(), "a template or a file is required");
        assert!(Arguments::try_parse_from(["kubectl-soak", "run", "-f", "-", "--set", "a=b", "--wait"]).is_ok());
        assert!(Arguments::try_parse_from(["kubectl-soak", "validate", "-f", "-"]).is_ok());
        assert!(Arguments::try_parse_from(["kubectl-soak", "report", "a", "-o", "json"]).is_err(), "not a format");
        let both = ["kubectl-soak", "report", "a", "--baseline", "b", "--baseline-selector", "x=y"];
        assert!(Arguments::try_parse_from(both).is_err(), "the options exclude each other");
    }

    #[test]
    fn name_of_run_can_have_kind() {
        let parsed = Arguments::try_parse_from(["kubectl-soak", "wait", "soakrun.soak.dev/a"]).unwrap();
        assert!(matches!(parsed.command, Command::Cluster(ClusterCommand::Wait { run, .. }) if run == "a"));
    }
}
