//! Follows a run, its injections, the pods of its namespace and the logs of its inspectors and workers.
//!
//! This folder may use a cluster, and changes nothing in it. All clocks must agree, as they do on one machine.

mod notes;

use std::{fmt::Debug, path::PathBuf};

use anyhow::{Context, Result, bail};
use chrono::{DateTime, Utc};
use futures::{
    AsyncBufReadExt, StreamExt,
    future::ready,
    stream::{self, BoxStream, SelectAll},
};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, Config, Resource, ResourceExt,
    api::LogParams,
    config::{KubeConfigOptions, Kubeconfig},
    runtime::{WatchStreamExt, watcher},
};
use serde::de::DeserializeOwned;

use notes::{Log, Notes, Source};
use soak_api::{FailureInjection, SoakRun, records::RunRef};
use soak_store::ImmutableConfigMap;

#[derive(clap::Args)]
pub struct Options {
    /// Kubeconfig of the cluster.
    #[arg(long)]
    kubeconfig: PathBuf,
    /// Namespace, which must have only this run.
    #[arg(long)]
    namespace: String,
    /// File for the recording.
    #[arg(long)]
    output: PathBuf,
}

enum Event {
    Run(Box<SoakRun>),
    Injection(Box<FailureInjection>),
    Pod(Box<Pod>),
    Line(Source, DateTime<Utc>, String),
}

pub async fn run(Options { kubeconfig, namespace, output }: &Options) -> Result<()> {
    let kubeconfig = Kubeconfig::read_from(kubeconfig)?;
    let client = Client::try_from(Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?)?;
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    let mut events: SelectAll<_> = SelectAll::from_iter([
        watch(Api::namespaced(client.clone(), namespace), Event::Run),
        watch(Api::namespaced(client.clone(), namespace), Event::Injection),
        watch(pods.clone(), Event::Pod),
    ]);
    let mut notes = Notes::default();
    while let Some(event) = events.next().await {
        match event {
            // The command plans its test with a dry run first.
            Event::Run(run) if run.spec.dry_run => {}
            Event::Run(run) if run.status.as_ref().is_some_and(|status| status.phase.is_final()) => {
                return notes.finish(resolve(client, *run).await?)?.write(output);
            }
            Event::Run(run) => notes.add_run(&run),
            Event::Injection(injection) => notes.add_injection(&injection, Utc::now()),
            Event::Pod(pod) => events.extend(notes.add_pod(&pod, Utc::now()).into_iter().map(|it| follow(&pods, it))),
            Event::Line(source, at, line) => notes.add_line(source, at, &line),
        }
    }
    bail!("the watches have ended before the run")
}

/// Returns a run with the spec that it has executed, if that comes from a test or a template.
async fn resolve(client: Client, run: SoakRun) -> Result<SoakRun> {
    if !run.spec.needs_resolution() {
        return Ok(run);
    }
    let reference = RunRef {
        name: run.name_any(),
        namespace: run.namespace().unwrap_or_default(),
        uid: run.uid().unwrap_or_default(),
        attempt: soak_engine::run_attempt(&run),
    };
    let stored = ImmutableConfigMap::resolved_spec(&reference).get(client).await?;
    let spec = serde_json::from_str(&stored.context("the run has no stored spec")?.text)?;
    Ok(SoakRun { spec, ..run })
}

fn watch<K>(api: Api<K>, event: fn(Box<K>) -> Event) -> BoxStream<'static, Event>
where
    K: Resource + Clone + Debug + DeserializeOwned + Send + 'static,
{
    let objects = watcher(api, watcher::Config::default()).default_backoff().touched_objects();
    objects.filter_map(move |object| ready(object.ok().map(|object| event(Box::new(object))))).boxed()
}

fn follow(pods: &Api<Pod>, Log { pod, container, source }: Log) -> BoxStream<'static, Event> {
    let pods = pods.clone();
    let open = async move {
        let params = LogParams { container: Some(container), follow: true, timestamps: true, ..LogParams::default() };
        match pods.log_stream(&pod, &params).await {
            Ok(log) => log.lines().take_while(|line| ready(line.is_ok())).filter_map(|line| ready(line.ok())).boxed(),
            Err(error) => {
                eprintln!("failed to follow a log of pod {pod}: {error}");
                stream::empty().boxed()
            }
        }
    };
    let parse = move |line: String| {
        let (at, text) = line.split_once(' ')?;
        Some(Event::Line(source, at.parse().ok()?, text.to_owned()))
    };
    stream::once(open).flatten().filter_map(move |line| ready(parse(line))).boxed()
}
