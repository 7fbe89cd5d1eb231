//! Reference pages about everything that is not a field of a custom resource: kinds of steps and faults, reasons, metrics and options.

use std::fmt::Write;

use clap::{Arg, Command, CommandFactory};
use regex::Regex;
use serde_json::Value;
use strum::VariantArray;

use crate::permissions;
use soak_api::{
    Reason,
    names::{condition_type, event},
    spec::{fault::FaultType, step::StepType},
};
use soak_operator::{process::Options, telemetry::Metrics};

/// Page in `docs/reference`.
pub struct Page {
    pub name: &'static str,
    pub text: String,
}

impl Page {
    pub fn new(name: &'static str, title: &str, introduction: &str) -> Self {
        let introduction = one_sentence_per_line(introduction);
        let text =
            format!("<!-- Generated from the code by `cargo xtask generate`. -->\n\n# {title}\n\n{introduction}\n");
        Self { name, text }
    }

    pub fn section(mut self, title: &str, introduction: &str) -> Self {
        let _ = write!(self.text, "\n## {title}\n");
        if !introduction.is_empty() {
            let _ = write!(self.text, "\n{}\n", one_sentence_per_line(introduction));
        }
        self
    }

    pub fn table<const N: usize>(mut self, header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> Self {
        let _ = write!(self.text, "\n| {} |\n|{}\n", header.join(" | "), " --- |".repeat(N));
        for row in rows {
            let _ = writeln!(self.text, "| {} |", row.map(|cell| cell.trim().replace('|', "\\|")).join(" | "));
        }
        self
    }
}

fn one_sentence_per_line(text: &str) -> String {
    text.replace(". ", ".\n")
}

/// Returns all pages.
pub fn pages(crds: &[Value]) -> [Page; 5] {
    [kinds(crds), reasons(), metrics(), kubectl_soak(), operator()]
}

fn kinds(crds: &[Value]) -> Page {
    let spec = |kind: &str| {
        let crd = crds.iter().find(|crd| crd["spec"]["names"]["kind"] == kind);
        &crd.expect("the kind has a CRD")["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]
    };
    let step = &spec("SoakRun")["phases"]["items"]["properties"]["steps"]["items"]["properties"];
    let row = |kind: &str, fields: &Value, link: &str, permissions: String| {
        let description = fields[kind]["description"].as_str().unwrap_or_default();
        [format!("[`{kind}`]({link}{})", kind.to_lowercase()), description.to_owned(), permissions]
    };
    let step_row = |kind: &StepType| row(kind.into(), step, "soakrun.md#specphasessteps", permissions::for_step(*kind));
    let fault_row = |kind: &FaultType| {
        row(kind.into(), spec("FailureInjection"), "failureinjection.md#spec", permissions::for_fault(*kind))
    };
    let introduction = "A step or fault acts with the permissions of the service account in `serviceAccountName`. If it acts on another \
        cluster, the user of the kubeconfig needs the permissions. `list` and `watch` must apply to all objects of the kind in the namespace.";
    Page::new("steps-and-faults.md", "Kinds of steps and faults", introduction)
        .section("Steps", "[Step behavior](step-behavior.md) describes what all steps have in common. Entries in \
             `injections` need the same permissions as `inject` steps.")
        .table(["Step", "Description", "Permissions"], StepType::VARIANTS.iter().map(step_row))
        .section("Faults", "[Fault behavior](fault-behavior.md) describes how targets are selected, and what faults need besides permissions.")
        .table(
            ["Fault", "Description", "Permissions"],
            FaultType::VARIANTS.iter().map(fault_row),
        )
}

fn reasons() -> Page {
    let rows = |names: &[(&str, &str)]| {
        let mut rows: Vec<_> = names.iter().map(|(name, text)| [format!("`{name}`"), (*text).to_owned()]).collect();
        rows.sort();
        rows
    };
    let with_fix = |[name, meaning]: [String; 2]| {
        let fix = Reason::from(name.trim_matches('`')).fix().unwrap_or("Nothing");
        [name, meaning, fix.to_owned()]
    };
    let introduction = "To see the conditions and events of an object, use `kubectl describe`. Scripts can rely on \
        reasons, which change only with the API version. Messages can change at any time.";
    Page::new("reasons.md", "Conditions, events and reasons", introduction)
        .section("Conditions", "")
        .table(["Condition", "Meaning"], rows(condition_type::ALL))
        .section(
            "Events",
            "The last event of a run has the [reason](#reasons) of its verdict, such as `CriteriaMet`. If a schedule can't create runs, its \
             event has the reason of the condition `Ready`.",
        )
        .table(["Event", "Meaning"], rows(event::ALL))
        .section(
            "Reasons",
            "These reasons appear in conditions, in `status.reason`, and in failures of steps. If Kubernetes gives a reason for a failed pod or \
             Job that is not in this list, the step has that reason.",
        )
        .table(["Reason", "Meaning", "Fix"], rows(Reason::ALL).into_iter().map(with_fix))
}

fn metrics() -> Page {
    let text = Metrics::example().render().expect("the metrics are valid");
    let label = Regex::new(r#"([a-z_]+)=""#).expect("a valid expression");
    let mut rows: Vec<[String; 4]> = Vec::new();
    for line in text.lines() {
        if let Some((name, help)) = line.strip_prefix("# HELP ").and_then(|rest| rest.split_once(' ')) {
            rows.push([format!("`{name}`"), String::new(), String::new(), help.to_owned()]);
        } else if let Some([_, kind, labels, _]) = rows.last_mut() {
            if let Some((_, value)) = line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' ')) {
                value.clone_into(kind);
            } else if let Some((_, series)) = line.split_once('{').filter(|_| labels.is_empty()) {
                let names = label.captures_iter(series).map(|name| name[1].to_owned()).filter(|name| name != "le");
                *labels = names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
            }
        }
    }
    let introduction = "The operator serves these metrics at `/metrics`. [Watch runs in Grafana](../how-to/monitor.md) \
        describes who can read them, and where to find alert rules and dashboards. On Linux, it also serves the usual metrics of \
        a process, such as `process_resident_memory_bytes`, `process_open_fds` and `process_threads`.";
    Page::new("metrics.md", "Metrics", introduction).table(["Metric", "Type", "Labels", "Description"], rows)
}

fn kubectl_soak() -> Page {
    let command = kubectl_soak::commands::Arguments::command();
    let introduction = "The plugin uses your kubeconfig and your permissions. Colors appear only in a terminal, and not if the \
        environment variable `NO_COLOR` is set. These options apply to all commands:";
    add_commands(
        options(Page::new("kubectl-soak.md", "kubectl soak", introduction), &command),
        &command,
        "kubectl soak",
    )
}

fn operator() -> Page {
    let command = Options::command();
    let introduction = "All options take a value. The [chart](../../charts/soak-operator/values.yaml) sets most of them. \
        To set others, use the environment variables in `extraEnv` of the chart.";
    add_commands(
        options(Page::new("operator.md", "Options of the operator", introduction), &command),
        &command,
        "soak-operator",
    )
}

/// Adds a section for each subcommand, and the exit codes.
fn add_commands(mut page: Page, command: &Command, path: &str) -> Page {
    for subcommand in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        let path = format!("{path} {}", subcommand.get_name());
        let about = subcommand.get_about().map_or_default(ToString::to_string);
        if subcommand.has_subcommands() {
            page = add_commands(page, subcommand, &path);
        } else {
            page =
                options(page.section(&format!("`{path}`"), &format!("{}.", about.trim_end_matches('.'))), subcommand);
        }
    }
    let Some(codes) = command.get_after_help().map(ToString::to_string) else { return page };
    let rows = codes.lines().filter_map(|line| line.trim().split_once("  "));
    page.section("Exit codes", "")
        .table(["Code", "Meaning"], rows.map(|(code, text)| [code.to_owned(), text.to_owned()]))
}

/// Adds the table of a command's options, if it has any.
fn options(page: Page, command: &Command) -> Page {
    let has_variables = command.get_arguments().any(|argument| argument.get_env().is_some());
    let rows = command.get_arguments().map(|argument| (name(argument), variable(argument), describe(argument)));
    if command.get_arguments().next().is_none() {
        page
    } else if has_variables {
        let rows = rows.map(|(name, variable, text)| [name, variable, text]);
        page.table(["Option", "Environment variable", "Description"], rows)
    } else {
        page.table(["Option", "Description"], rows.map(|(name, _, text)| [name, text]))
    }
}

/// Returns the option as it is written in a command, such as `-o, --output DIR`.
fn name(argument: &Arg) -> String {
    let short = argument.get_short().map(|short| format!("-{short}"));
    let long = argument.get_long().map(|long| format!("--{long}"));
    let flags: Vec<String> = short.into_iter().chain(long).collect();
    // The name of the environment variable already says what the value is.
    let has_value_name = argument.get_action().takes_values() && argument.get_env().is_none();
    let value = argument.get_value_names().filter(|_| has_value_name).and_then(|names| names.first());
    format!("`{}`", [flags.join(", "), value.map_or_default(ToString::to_string)].join(" ").trim())
}

fn variable(argument: &Arg) -> String {
    argument.get_env().map_or_else(String::new, |name| format!("`{}`", name.to_string_lossy()))
}

fn describe(argument: &Arg) -> String {
    let mut text = argument.get_help().map_or_default(ToString::to_string);
    text.truncate(text.trim_end_matches('.').len());
    text.push('.');
    let values = argument.get_possible_values();
    if !values.is_empty() && argument.get_action().takes_values() {
        let values: Vec<String> = values.iter().map(|value| format!("`{}`", value.get_name())).collect();
        let _ = write!(text, " One of {}.", values.join(", "));
    }
    if let [default] = argument.get_default_values()
        && !default.is_empty()
        && argument.get_action().takes_values()
    {
        let _ = write!(text, " Defaults to `{}`.", default.to_string_lossy());
    }
    text.replace('\n', " ")
}
