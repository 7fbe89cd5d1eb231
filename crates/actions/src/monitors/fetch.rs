//! Fetches the data that a monitor evaluates.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use chrono::{DateTime, Utc};
use futures::{FutureExt, future::BoxFuture};
use kube::{Api, ResourceExt, api::DynamicObject, core::SelectorExt};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{
    MonitorCluster, MonitorContext,
    changes::ChangeWatch,
    inspectors::{Inspectors, Place},
    logs::LogWatch,
    pods, promql,
    restarts::{Reader, Restarts},
    usage,
};
use crate::{
    connection::{Access, empty_response},
    steps::objects::manifest::restore_strings,
};
use soak_api::{
    names::label,
    records::MatchedLine,
    spec::{
        connection::Connection,
        monitor::{HttpMonitor, PodHealthMonitor, PodLeaksMonitor, PodLogsMonitor, PodUsageMonitor, PromqlMonitor},
        owner::PodFilter,
        selector::{self, Selector},
    },
};
use soak_expr::{Scope, render_json};
use soak_limits::{clock, memory};
use soak_net::{
    cluster::{
        Cluster,
        error::ApiFailure,
        kinds::{group_version_kind, uid},
        object::is_path_segment,
        watches::Listing,
    },
    request::{RequestFailure, ServiceRequest, send},
};
use soak_plan::{
    monitor::{ImageSource, Inspections, MAX_SUBJECTS, MonitorPlan, PodImage, Source, Subject},
    protocol::observations::CATCH_UP_TIME,
};

/// Time after which a missing kind is requested again.
const KIND_RETRY_DELAY: Duration = Duration::from_secs(1);
/// Minimum time between two events with the warnings of a monitor.
const WARNING_INTERVAL: Duration = Duration::from_mins(10);

/// Fetches the data of one monitor, and keeps its watch.
pub(super) struct Fetcher {
    /// Whether the monitor reads the resource usage. It is not part of the objects, so changes of pods say nothing about it.
    is_usage: bool,
    ctx: MonitorContext,
    cluster: watch::Receiver<MonitorCluster>,
    request_timeout: Duration,
    listing: Option<Listing>,
    /// Time at which a failed fetch is repeated, regardless of the interval.
    retry_at: Option<DateTime<Utc>>,
    recent: pods::RecentPeriod,
    /// Time until which the monitor was evaluated before this process started it.
    observed_until: DateTime<Utc>,
    logs: Option<LogWatch>,
    inspectors: Option<Inspectors>,
    image_source: Option<ImageSource>,
    /// Images of the pods of the last fetch, ordered by the names of the pods.
    pub(super) images: Vec<PodImage>,
    pub(super) restarts: Restarts,
    pub(super) changes: ChangeWatch,
    /// Name of the monitor.
    name: String,
    /// Time at which the monitor last reported the warnings of a server.
    warned_at: Option<Instant>,
}

impl Fetcher {
    pub(super) fn new(plan: &MonitorPlan, ctx: &MonitorContext, cluster: watch::Receiver<MonitorCluster>) -> Self {
        let is_usage = plan.source.has_resources();
        let observed_until = ctx.observed_until.get(&plan.name).map_or(ctx.started_at, |at| *at);
        Self {
            recent: pods::RecentPeriod::new(ctx.started_at, observed_until, plan.sample_interval().as_chrono()),
            is_usage,
            ctx: ctx.clone(),
            cluster,
            request_timeout: plan.request_timeout(),
            listing: None,
            retry_at: None,
            observed_until,
            logs: None,
            inspectors: plan.finds_leaks().then(|| Inspectors::new(ctx, &plan.name, plan.interval.as_std())),
            image_source: plan.images.clone(),
            images: Vec::new(),
            restarts: Restarts::default(),
            changes: ChangeWatch::default(),
            name: plan.name.clone(),
            warned_at: None,
        }
    }

    /// Waits until a watched object or the cluster of the monitor changes.
    pub(super) async fn wait_for_change(&mut self) {
        let follows_objects = !self.is_usage || self.inspectors.as_ref().is_some_and(Inspectors::awaits_pods);
        let object = async {
            match &mut self.listing {
                Some(listing) if follows_objects || matches!(listing.objects(), Ok(None)) => listing.changed().await,
                _ => std::future::pending().await,
            }
        };
        let line = async {
            match (&self.logs, &self.inspectors) {
                (Some(logs), _) => logs.matched().await,
                (_, Some(inspectors)) => inspectors.wait_for_news().await,
                _ => std::future::pending().await,
            }
        };
        tokio::select! {
            () = object => {}
            () = line => {}
            () = self.changes.wait() => {}
            () = tokio::time::sleep(self.retry_at.map_or(Duration::MAX, clock::until)) => {}
            Ok(()) = self.cluster.changed() => {}
        }
    }

    /// Returns whether the watched objects may be outdated.
    pub(super) fn is_interrupted(&self) -> bool {
        self.listing.as_ref().is_some_and(Listing::is_interrupted)
    }

    /// Returns whether the watch is interrupted because the API server fails or hangs.
    pub(super) fn has_outage(&self) -> bool {
        self.listing.as_ref().is_some_and(Listing::has_outage)
    }

    /// Returns the current subjects, or `None` while the objects are being listed.
    ///
    /// # Errors
    ///
    /// Returns an error if the data can't be fetched.
    pub(super) async fn fetch(&mut self, source: &Source) -> Result<Option<Vec<Subject>>, String> {
        self.retry_at = None;
        // Rendered each time, because the result can be too large to keep it for the whole run.
        match render(source, &self.ctx.scope)? {
            Source::Resource(it) => {
                let objects = self.list_objects(&it.api_version, &it.kind, it.namespace.as_deref()).await?;
                let selector = selector::parse(&it.selector)?;
                let subjects = |objects: &[_]| to_subjects(it.name.as_deref(), &selector, objects);
                Ok(objects.map(|(cluster_name, objects)| with_cluster(&cluster_name, subjects(&objects))))
            }
            Source::PodHealth(it) => self.fetch_health(&it).await,
            Source::PodUsage(it) => self.fetch_usage(&it).await,
            Source::PodLeaks(it) => self.inspect(&it).await,
            Source::PodLogs(it) => self.fetch_matches(&it).await,
            Source::Promql(it) => self.query_prometheus(&it).await.map(Some),
            Source::Http(it) => self.send_request(&it).await,
        }
    }

    /// Returns the name of the current cluster and its objects of one kind.
    async fn list_objects(
        &mut self,
        api_version: &str,
        kind: &str,
        namespace: Option<&str>,
    ) -> Result<Option<(String, Vec<Arc<DynamicObject>>)>, String> {
        let MonitorCluster { name: cluster_name, connection: cluster } = self.cluster.borrow_and_update().clone();
        let Some(mut cluster) = cluster? else { return Ok(None) };
        // A watch keeps the last known objects during an outage. Other clusters have a health check.
        let resumed_at = clock::pauses().ended_at();
        let interrupted_at = if cluster.is_remote { resumed_at } else { cluster.pods.interrupted_at() };
        self.retry_at = interrupted_at.map(|at| at + CATCH_UP_TIME).filter(|at| clock::now() < *at);
        if self.retry_at.is_some() {
            let cause = if interrupted_at == resumed_at { "was paused" } else { "can't use its API server" };
            return Err(format!("the operator {cause}"));
        }
        if !self.listing.as_ref().is_some_and(|listing| listing.belongs_to(&cluster.watches)) {
            self.listing = None;
            self.logs.iter_mut().for_each(|logs| logs.restart(clock::now()));
            // Holding a cluster keeps its connection open, even if its credentials have been replaced, so release it during the request.
            let kinds = cluster.kinds.clone();
            let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
            drop(cluster);
            let kind = kinds.get(&client, &group_version_kind(api_version, kind)).await;
            // The setup may install the kind later.
            self.retry_at = kind.as_ref().is_err_and(ApiFailure::is_not_found).then(|| clock::now() + KIND_RETRY_DELAY);
            let kind = kind.map_err(|failure| failure.message)?;
            cluster = match &self.cluster.borrow().connection {
                Ok(Some(cluster)) if Arc::ptr_eq(&cluster.kinds, &kinds) => cluster.clone(),
                // The monitor has moved to another cluster and will be evaluated again.
                _ => return Ok(None),
            };
            let listing = cluster.watches.list(&self.ctx.account, &kind, self.namespace(namespace));
            self.listing = Some(listing.map_err(|failure| failure.message)?);
        }
        let Some(listing) = &self.listing else { return Ok(None) };
        // Expressions work on a copy of the objects.
        memory::reserve(listing.bytes()).await.map_err(|error| error.to_string())?;
        let objects = listing.objects()?;
        Ok(objects.map(|objects| (cluster_name, objects)))
    }

    async fn fetch_health(&mut self, it: &PodHealthMonitor) -> Result<Option<Vec<Subject>>, String> {
        let objects = self.list_objects("v1", "Pod", it.namespace.as_deref()).await;
        let objects = objects.inspect_err(|_| self.recent.record_failure())?;
        let filter = PodFilter::parse(&it.selector, it.owner.as_ref())?;
        let Some((cluster_name, mut selected)) = objects else { return Ok(None) };
        if let Some(owner) = it.owner.as_ref().filter(|_| it.watch_changes) {
            let Some(cluster) = self.connection_to(&cluster_name)? else { return Ok(None) };
            let namespace = self.namespace(it.namespace.as_deref()).to_owned();
            self.changes.update(&cluster, &self.ctx, &namespace, owner, &selected).await?;
        }
        selected.retain(|pod| filter.matches(&pod.metadata));
        let since = self.recent.advance(clock::now());
        if let Some(source) = &self.image_source {
            self.images = selected.iter().take(MAX_SUBJECTS).flat_map(|pod| pods::images(pod, source)).collect();
            self.images.sort_by(|one, other| one.pod.cmp(&other.pod));
        }
        // The engine needs the reason of a restart together with its alert.
        let ends = self.restarts.find_new(selected.iter().map(Arc::as_ref), since);
        if !ends.is_empty() {
            let Some(cluster) = self.connection_to(&cluster_name)? else { return Ok(None) };
            let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
            drop(cluster);
            let namespace = self.namespace(it.namespace.as_deref()).to_owned();
            let reader = Reader { client, namespace: &namespace, timeout: self.request_timeout / 2 };
            let name_pod = |pod: String| if cluster_name.is_empty() { pod } else { format!("{cluster_name}/{pod}") };
            self.restarts.explain(ends, &reader, name_pod).await;
        }
        Ok(Some(with_cluster(&cluster_name, selected.iter().map(|pod| pods::subject(pod, since)).collect())))
    }

    async fn fetch_usage(&mut self, it: &PodUsageMonitor) -> Result<Option<Vec<Subject>>, String> {
        let Some((cluster_name, objects)) = self.list_objects("v1", "Pod", it.namespace.as_deref()).await? else {
            return Ok(None);
        };
        let filter = PodFilter::parse(&it.selector, it.owner.as_ref())?;
        let mut pods = objects;
        pods.retain(|pod| filter.matches(&pod.metadata) && usage::is_running(pod));
        let Some(cluster) = self.connection_to(&cluster_name)? else { return Ok(None) };
        let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
        let kinds = cluster.kinds.clone();
        drop(cluster);
        let namespace = self.namespace(it.namespace.as_deref());
        // Too many pods are an error, which the evaluation reports.
        let found = if pods.is_empty() || pods.len() > MAX_SUBJECTS {
            HashMap::new()
        } else {
            usage::fetch(&client, &kinds, (namespace, &filter.selector), &pods).await?
        };
        let subjects = pods.iter().map(|pod| usage::subject(pod, found.get(uid(&**pod)))).collect();
        Ok(Some(with_cluster(&cluster_name, subjects)))
    }

    async fn inspect(&mut self, it: &PodLeaksMonitor) -> Result<Option<Vec<Subject>>, String> {
        let Some((cluster_name, pods)) = self.list_objects("v1", "Pod", it.namespace.as_deref()).await? else {
            return Ok(None);
        };
        let namespace = self.namespace(it.namespace.as_deref()).to_owned();
        let Some((cluster, inspectors)) = self.connection_to(&cluster_name)?.zip(self.inspectors.as_mut()) else {
            return Ok(None);
        };
        let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
        let place = Place {
            cluster: &cluster,
            cluster_name: &cluster_name,
            namespace: &namespace,
            api: Api::namespaced(client, &namespace),
        };
        Ok(Some(with_cluster(&cluster_name, inspectors.update(it, &place, pods).await?)))
    }

    /// Returns the results of the inspectors of a `podLeaks` monitor.
    pub(super) fn take_inspections(&mut self) -> Inspections {
        self.inspectors.as_mut().map_or_default(Inspectors::take_results)
    }

    async fn fetch_matches(&mut self, it: &PodLogsMonitor) -> Result<Option<Vec<Subject>>, String> {
        let Some((cluster_name, mut pods)) = self.list_objects("v1", "Pod", it.namespace.as_deref()).await? else {
            return Ok(None);
        };
        let filter = PodFilter::parse(&it.selector, it.owner.as_ref())?;
        // The logs of workers quote the errors of the system.
        pods.retain(|pod| filter.matches(&pod.metadata) && !pod.labels().contains_key(label::WORKER));
        let Some(cluster) = self.connection_to(&cluster_name)? else { return Ok(None) };
        let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
        let api = Api::namespaced(client, self.namespace(it.namespace.as_deref()));
        let logs = match &mut self.logs {
            Some(logs) => logs,
            none => none.insert(LogWatch::new(&self.name, it, &self.ctx, self.observed_until)?),
        };
        logs.follow(&api, &pods, it, self.request_timeout).await?;
        Ok(Some(with_cluster(&cluster_name, logs.subjects(&pods)?)))
    }

    /// Returns the first lines that matched in the last evaluation of a `podLogs` monitor. The next one counts only later lines.
    pub(super) fn take_lines(&mut self) -> Vec<MatchedLine> {
        self.logs.as_mut().map_or_default(LogWatch::take_lines)
    }

    /// Returns the connection to a cluster, or `None` if the monitor has moved to another one.
    fn connection_to(&self, cluster_name: &str) -> Result<Option<Cluster>, String> {
        let MonitorCluster { name, connection } = self.cluster.borrow().clone();
        let connection = connection?;
        Ok(if name == cluster_name { connection } else { None })
    }

    /// Returns the namespace in the spec, or that of the run.
    fn namespace<'a>(&'a self, namespace: Option<&'a str>) -> &'a str {
        namespace.filter(|namespace| !namespace.is_empty()).unwrap_or(&self.ctx.namespace)
    }

    async fn access(&self, connection: Connection<'_>) -> Result<Access, String> {
        self.ctx.secrets.resolve(&self.ctx.account, connection).await.map_err(|failure| failure.message)
    }

    async fn query_prometheus(&mut self, it: &PromqlMonitor) -> Result<Vec<Subject>, String> {
        let url = promql::query_url(&it.url, &it.query)?;
        let request = self.access(it.connection()).await?.request(&url, None, None)?;
        let response = send(&request, &self.ctx.networks).await.map_err(|failure| failure.to_string())?;
        if let Some(warnings) = promql::warnings(&response)
            && self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL)
        {
            self.warned_at = Some(Instant::now());
            (self.ctx.warn)(format!("Monitor {} may have incomplete data: {warnings}", self.name));
        }
        promql::parse_response(&response)
    }

    /// Returns the response to a request, or `None` while the operator connects to the cluster of the Service.
    async fn send_request(&mut self, it: &HttpMonitor) -> Result<Option<Vec<Subject>>, String> {
        let access = self.access(it.connection()).await?;
        let (mut cluster_name, mut service_cluster) = (String::new(), None);
        let request: BoxFuture<'_, Result<Result<Value, RequestFailure>, String>> = if let Some(service) = &it.service {
            let request = ServiceRequest::new(service, &self.ctx.namespace, None, &access.headers, None)?;
            let MonitorCluster { name, connection } = self.cluster.borrow_and_update().clone();
            let Some(cluster) = connection? else { return Ok(None) };
            let client = cluster.clients.client(&self.ctx.account).map_err(|error| error.to_string())?;
            (cluster_name, service_cluster) = (name, Some(cluster));
            async move { request.send(&client).await.map_err(|failure| failure.message) }.boxed()
        } else {
            let request = access.request(it.url.as_deref().unwrap_or_default(), None, None)?;
            let networks = &self.ctx.networks;
            async move { Ok(send(&request, networks).await) }.boxed()
        };
        let started = Instant::now();
        let response = tokio::time::timeout(self.request_timeout, request).await;
        let millis = u32::try_from(started.elapsed().as_millis()).unwrap_or(u32::MAX);
        let timed_out = response.is_err();
        // A failed request is a result that the monitor evaluates. Only a forbidden request is an error of the monitor.
        let mut response = match response {
            Ok(Ok(Ok(response))) => response,
            Ok(Ok(Err(failure))) if failure.transient => empty_response(&failure.message),
            Ok(Ok(Err(failure))) => return Err(failure.message),
            Ok(Err(message)) => return Err(message),
            Err(_) => empty_response("no complete response in time"),
        };
        if let Some(cluster) = service_cluster
            && !matches!(response["status"].as_u64(), Some(100..400))
        {
            cluster.confirm_service_proxy().await?;
        }
        response["durationMilliseconds"] = json!(millis);
        // Without timeouts, the samples would lack the slowest requests.
        let sample = (timed_out || response["status"] != json!(0)).then(|| f64::from(millis));
        Ok(Some(with_cluster(&cluster_name, vec![Subject { name: String::new(), sample, value: response }])))
    }
}

/// Returns the named object, with the value null if it does not exist, or all objects with the labels.
fn to_subjects(name: Option<&str>, selector: &Selector, objects: &[Arc<DynamicObject>]) -> Vec<Subject> {
    let tree = |object: &DynamicObject| serde_json::to_value(object).unwrap_or_default();
    if let Some(name) = name.filter(|name| !name.is_empty()) {
        let found = objects.iter().find(|object| object.metadata.name.as_deref() == Some(name));
        let value = found.map_or(Value::Null, |object| tree(object));
        return vec![Subject { name: name.to_owned(), sample: Some(f64::from(u8::from(found.is_some()))), value }];
    }
    let mut selected: Vec<Subject> = objects
        .iter()
        .filter(|object| selector.matches(object.labels()))
        .map(|object| Subject {
            name: object.metadata.name.clone().unwrap_or_default(),
            sample: Some(1.0),
            value: tree(object),
        })
        .collect();
    selected.sort_by(|a, b| a.name.cmp(&b.name));
    selected
}

fn with_cluster(cluster_name: &str, subjects: Vec<Subject>) -> Vec<Subject> {
    subjects.into_iter().map(|subject| subject.with_cluster(cluster_name)).collect()
}

/// Evaluates the expressions in a source.
pub(super) fn render(source: &Source, scope: &Scope) -> Result<Source, String> {
    let template = source.fields();
    let mut fields = render_json(&template, scope).map_err(|error| error.to_string())?;
    restore_strings(&template, &mut fields);
    memory::reserve_for_request(&fields).map_err(|error| error.to_string())?;
    // These names become parts of URLs, and keys of caches that all namespaces share.
    for path in ["/namespace", "/service/namespace", "/service/name", "/service/port"] {
        let name = fields.pointer(path).filter(|name| !name.is_null() && !name.is_number() && *name != "");
        if name.is_some_and(|name| !name.as_str().is_some_and(is_path_segment)) {
            return Err(format!("{}{}: must be a name in Kubernetes", source.kind(), path.replace('/', ".")));
        }
    }
    let read = |error: serde_json::Error| format!("an expression returns an invalid value for its field: {error}");
    Ok(match source {
        Source::Resource(_) => Source::Resource(serde_json::from_value(fields).map_err(read)?),
        Source::PodHealth(_) => Source::PodHealth(serde_json::from_value(fields).map_err(read)?),
        Source::PodUsage(_) => Source::PodUsage(serde_json::from_value(fields).map_err(read)?),
        Source::PodLeaks(_) => Source::PodLeaks(serde_json::from_value(fields).map_err(read)?),
        Source::PodLogs(_) => Source::PodLogs(serde_json::from_value(fields).map_err(read)?),
        Source::Promql(_) => Source::Promql(serde_json::from_value(fields).map_err(read)?),
        Source::Http(_) => Source::Http(serde_json::from_value(fields).map_err(read)?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn number_from_expression_becomes_header_value() {
        let monitor = json!({"url": "http://a", "headers": [{"name": "attempt", "value": "${1 + 1}"}]});
        let rendered = render(&Source::Http(serde_json::from_value(monitor).unwrap()), &Scope::new()).unwrap();
        assert_eq!(rendered.fields()["headers"][0]["value"], "2");
    }
}
