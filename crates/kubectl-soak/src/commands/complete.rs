//! Completion of commands, options and names. kubectl calls it through a script in the PATH.

use std::{ffi::OsString, time::Duration};

use clap::{Arg, Command, CommandFactory};
use clap_complete::engine::{ArgValueCandidates, CompletionCandidate, complete as complete_words};
use k8s_openapi::api::core::v1::Namespace;
use kube::{
    Api, ResourceExt,
    api::{ApiResource, DynamicObject, ListParams},
    config::Kubeconfig,
};

use super::{Arguments, ClusterOptions, get::clean};
use crate::cluster::Cluster;
use soak_api::{SoakRun, SoakSchedule, SoakTemplate};

/// Script that kubectl calls with the words after `kubectl soak`.
pub const SCRIPT: &str = "#!/bin/sh
# Completes the arguments of `kubectl soak`. kubectl runs this file if it is executable, in the PATH, and named kubectl_complete-soak.
exec kubectl soak __complete -- \"$@\"
";

/// Maximum time for reading names from the cluster.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Directive of Cobra that prevents the completion of file names.
const NO_FILES: &str = ":4\n";
/// Like [`NO_FILES`], but prevents a space after a directory as well.
const NO_FILES_OR_SPACE: &str = ":6\n";

/// Returns the completions of the last word.
pub fn complete(mut words: Vec<OsString>) -> String {
    if words.is_empty() {
        words.push(OsString::new());
    }
    let options = cluster_options(&words);
    let mut command = with_candidates(Arguments::command(), &options);
    let index = words.len();
    let words = std::iter::once("kubectl-soak".into()).chain(words).collect();
    let directory = std::env::current_dir().ok();
    let found = complete_words(&mut command, words, index, directory.as_deref()).unwrap_or_default();
    let mut text = String::new();
    for candidate in found.iter().filter(|candidate| !candidate.is_hide_set()) {
        text.push_str(&clean(&candidate.get_value().to_string_lossy()));
        if let Some(help) = candidate.get_help() {
            text.push('\t');
            text.push_str(help.to_string().lines().next().unwrap_or_default());
        }
        text.push('\n');
    }
    let is_directory = matches!(&found[..], [only] if only.get_value().to_string_lossy().ends_with('/'));
    text + if is_directory { NO_FILES_OR_SPACE } else { NO_FILES }
}

/// Adds the names of objects and contexts to the arguments of a command and its subcommands.
fn with_candidates(command: Command, options: &ClusterOptions) -> Command {
    let command = command.mut_args(|argument| match argument.get_id().as_str() {
        "run" | "runs" | "before" | "after" | "baseline" => {
            with_names(argument, ApiResource::erase::<SoakRun>(&()), options)
        }
        "template" => with_names(argument, ApiResource::erase::<SoakTemplate>(&()), options),
        "schedule" => with_names(argument, ApiResource::erase::<SoakSchedule>(&()), options),
        "namespace" => with_names(argument, ApiResource::erase::<Namespace>(&()), options),
        "context" => {
            let path = options.kubeconfig.clone();
            argument.add(ArgValueCandidates::new(move || {
                let kubeconfig = path.as_ref().map_or_else(Kubeconfig::read, Kubeconfig::read_from).unwrap_or_default();
                kubeconfig.contexts.into_iter().map(|context| CompletionCandidate::new(context.name)).collect()
            }))
        }
        _ => argument,
    });
    command.mut_subcommands(|subcommand| with_candidates(subcommand, options))
}

/// Returns the options that select the cluster. The other words can be incomplete, so they are not parsed.
fn cluster_options(words: &[OsString]) -> ClusterOptions {
    let value = |names: &[&str]| {
        let words: Vec<_> = words.iter().map(|word| word.to_string_lossy()).collect();
        words.iter().enumerate().find_map(|(index, word)| {
            let joined = names.iter().find_map(|name| word.strip_prefix(name)?.strip_prefix('='));
            let joined =
                joined.or_else(|| word.strip_prefix("-n").filter(|rest| names.contains(&"-n") && !rest.is_empty()));
            let next = || words.get(index + 1).filter(|_| names.contains(&&**word)).map(|next| &**next);
            joined.or_else(next).map(str::to_owned)
        })
    };
    ClusterOptions {
        kubeconfig: value(&["--kubeconfig"]).map(Into::into),
        context: value(&["--context"]),
        namespace: value(&["-n", "--namespace"]),
        user: value(&["--as"]),
    }
}

fn with_names(argument: Arg, resource: ApiResource, options: &ClusterOptions) -> Arg {
    let options = options.clone();
    argument.add(ArgValueCandidates::new(move || list_names(&resource, options.clone())))
}

/// Returns the names of all objects of a kind, or nothing if the cluster can't be reached.
fn list_names(resource: &ApiResource, options: ClusterOptions) -> Vec<CompletionCandidate> {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return Vec::new() };
    let names = async {
        let cluster = Cluster::connect(options).await.ok()?;
        let is_namespace = resource.kind == "Namespace";
        let objects: Api<DynamicObject> =
            if is_namespace { Api::all_with(cluster.client(), resource) } else { cluster.dynamic_api(resource) };
        objects.list_metadata(&ListParams::default()).await.ok()
    };
    let found = runtime.block_on(async { tokio::time::timeout(TIMEOUT, names).await }).ok().flatten();
    found.into_iter().flatten().map(|object| CompletionCandidate::new(object.name_any())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completions(words: &[&str]) -> String {
        complete(words.iter().map(Into::into).collect())
    }

    #[test]
    fn commands_and_options_are_completed() {
        let commands = completions(&["re"]);
        assert!(
            commands.contains("rerun\tStart the next attempt of a run") && commands.contains("\nreport\t"),
            "{commands}"
        );
        assert!(commands.ends_with(":4\n") && !commands.contains("__complete"), "{commands}");
        assert!(completions(&["get", "--all"]).starts_with("--all-namespaces\t"));
        assert!(completions(&["get", "-o", "y"]).starts_with("yaml"));
        assert!(completions(&[""]).contains("validate\t"));
    }

    #[test]
    fn cluster_options_are_found_in_incomplete_command() {
        let words = ["get", "-n", "team", "--context=test", "--watch", ""].map(OsString::from);
        let options = cluster_options(&words);
        assert_eq!((options.namespace.as_deref(), options.context.as_deref()), (Some("team"), Some("test")));
        assert_eq!(options.kubeconfig, None);
        assert_eq!(cluster_options(&["-nteam".into()]).namespace.as_deref(), Some("team"));
    }
}
