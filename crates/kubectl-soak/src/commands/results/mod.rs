//! Commands that read results, from a cluster or with `--from` from a bucket or a directory.

mod compare;
pub(super) mod history;
mod source;

use std::process::ExitCode;

use super::{
    arguments::{ClusterOptions, ReportOptions, ResultCommand},
    control::write_report,
    logs,
    records::read_report_records,
    search,
};
use crate::{
    archive::Archive,
    cluster::Cluster,
    error::CliError,
    output::{
        print::{print, print_data},
        text::format_cycles,
    },
};

pub(super) use source::Source;

/// Runs a command. With `--from`, it needs no kubeconfig.
pub(super) async fn run(command: ResultCommand, options: ClusterOptions) -> Result<ExitCode, CliError> {
    match command.url() {
        Some(url) => {
            let archive = Archive::open(url, options.namespace)?;
            Box::pin(run_on(command, Source::Archive(&archive))).await
        }
        None => Box::pin(run_on(command, Source::Cluster(&Cluster::connect(options).await?))).await,
    }
}

async fn run_on(command: ResultCommand, source: Source<'_>) -> Result<ExitCode, CliError> {
    match command {
        ResultCommand::Logs(options) => match source {
            Source::Cluster(cluster) => Box::pin(logs::print_logs(cluster, &options)).await,
            Source::Archive(_) => logs::print_recorded(source, &options).await.map(|()| ExitCode::SUCCESS),
        },
        ResultCommand::Report(options) => {
            let exit_code = options.exit_code;
            let is_good = Box::pin(report(source, options)).await?;
            Ok(if exit_code && !is_good { ExitCode::FAILURE } else { ExitCode::SUCCESS })
        }
        ResultCommand::Cycles { run, attempt, output, .. } => {
            let records = source.records(&run, attempt).await?;
            match output {
                Some(format) => print_data(&records.cycles, format)?,
                None => print(&format_cycles(&records))?,
            }
            Ok(ExitCode::SUCCESS)
        }
        ResultCommand::Compare { before, after, json, exit_code, .. } => {
            Box::pin(compare::compare(source, before, after, json, exit_code)).await
        }
        ResultCommand::Trend { runs, selector, json, .. } => {
            Box::pin(compare::trend(source, runs, selector, json)).await
        }
        ResultCommand::History(options) => Box::pin(history::show(source, &options)).await.map(|()| ExitCode::SUCCESS),
    }
}

/// Writes the report on a run or a search. Returns whether it has succeeded.
async fn report(source: Source<'_>, options: ReportOptions) -> Result<bool, CliError> {
    let ReportOptions { run, baseline, attempt, output, .. } = options;
    let records = match source {
        Source::Cluster(cluster) if search::is_search(&run) => {
            if baseline.run.is_some() || baseline.selector.is_some() || attempt.is_some() {
                return Err(CliError::InvalidRun(
                    "--attempt and the options for a baseline require the name of a run".into(),
                ));
            }
            return search::write_report(cluster, &run, &output).await;
        }
        Source::Cluster(cluster) => read_report_records(cluster, &run, attempt).await?,
        Source::Archive(_) => source.records(&run, attempt).await?,
    };
    let baseline = Box::pin(source.baseline(&records, baseline)).await?;
    write_report(source, &records, baseline.as_ref(), &output).await
}
