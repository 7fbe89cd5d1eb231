//! Export of spans with OTLP over HTTP. A slow or missing collector loses spans, but never delays a run.

use std::{sync::Arc, time::Duration};

use opentelemetry::KeyValue;
use opentelemetry_otlp::{WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::{
    Resource,
    trace::{SpanData, SpanExporter},
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tracing::warn;

use super::spans;
use soak_api::{RunState, SoakRun};
use soak_plan::Plan;

/// Maximum number of spans that wait for their export.
const MAX_QUEUED: u32 = 8_192;
/// Maximum number of spans in a request.
const MAX_BATCH: usize = 512;
const TIMEOUT: Duration = Duration::from_secs(10);
/// Time that a shutdown waits for the last spans.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// Queue of spans for a collector. Clones share it.
#[derive(Clone, Debug)]
pub struct Traces {
    queue: mpsc::UnboundedSender<(SpanData, OwnedSemaphorePermit)>,
    /// One permit for each span that is queued or being sent.
    places: Arc<Semaphore>,
}

impl Traces {
    /// Starts the task that sends spans to the collector at a URL.
    ///
    /// # Errors
    ///
    /// Returns a message if the URL is invalid.
    pub fn start(endpoint: &str) -> Result<Self, String> {
        if !reqwest::Url::parse(endpoint).is_ok_and(|url| ["http", "https"].contains(&url.scheme())) {
            return Err("must be a URL such as http://collector.monitoring:4318".into());
        }
        let endpoint = format!("{}/v1/traces", endpoint.trim_end_matches('/').trim_end_matches("/v1/traces"));
        let client = reqwest::Client::builder().timeout(TIMEOUT).build().map_err(|error| error.to_string())?;
        let builder = opentelemetry_otlp::SpanExporter::builder().with_http().with_http_client(client);
        let mut exporter = builder.with_endpoint(endpoint).build().map_err(|error| error.to_string())?;
        let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());
        let resource = Resource::builder().with_service_name(name.unwrap_or_else(|| env!("CARGO_PKG_NAME").into()));
        exporter.set_resource(
            &resource.with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION"))).build(),
        );
        let (queue, mut queued) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let mut batch = Vec::new();
            while queued.recv_many(&mut batch, MAX_BATCH).await > 0 {
                let (spans, places): (Vec<SpanData>, Vec<OwnedSemaphorePermit>) = batch.drain(..).unzip();
                if let Err(error) = exporter.export(spans).await {
                    warn!(spans = places.len(), %error, "failed to export spans");
                }
            }
        });
        Ok(Self { queue, places: Arc::new(Semaphore::new(MAX_QUEUED as usize)) })
    }

    /// Exports the spans that have ended with a change of the status of a run.
    pub fn record_transition(&self, run: &SoakRun, plan: Option<&Plan>, before: &RunState, after: &RunState) {
        for span in spans::ended(run, plan, before, after) {
            let Ok(place) = self.places.clone().try_acquire_owned() else {
                return warn!("dropped spans, because the collector is too slow");
            };
            // The receiver lives as long as any sender.
            let _ = self.queue.send((span, place));
        }
    }

    /// Waits briefly until all spans are sent.
    pub async fn flush(&self) {
        let _ = tokio::time::timeout(FLUSH_TIMEOUT, self.places.acquire_many(MAX_QUEUED)).await;
    }
}
