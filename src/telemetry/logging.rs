//! Log lines as JSON objects or as text.
//!
//! The JSON format of `tracing-subscriber` nests the fields of spans. Log pipelines need fields such as `run` and
//! `cycle` at the top level, so this module has its own layer.

use std::{fmt, io, str::FromStr};

use chrono::{SecondsFormat, Utc};
use serde_json::{Map, Value};
use tracing::{
    Event, Metadata, Subscriber,
    field::{Field, Visit},
    level_filters::LevelFilter,
    span::{Attributes, Id, Record},
    subscriber::Interest,
};
use tracing_subscriber::{
    EnvFilter, Layer, Registry,
    fmt::{MakeWriter, format::Writer, time::FormatTime},
    layer::{Context, Filter, SubscriberExt},
    registry::LookupSpan,
    util::SubscriberInitExt,
};

/// Maximum length of a value. Container runtimes split lines that are longer than 16 KiB, and the parts are not valid
/// JSON.
const MAX_VALUE_BYTES: usize = 4 * 1024;

/// Keys that the layer writes itself. A field with such a name gets the prefix `field.`.
const RESERVED: [&str; 4] = ["timestamp", "level", "target", "message"];

/// Prefix of the targets of this project.
const OWN_TARGET: &str = "soak";

/// Format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// One JSON object per line.
    #[default]
    Json,
    /// Readable text.
    Text,
}

impl FromStr for LogFormat {
    type Err = LoggingError;

    fn from_str(text: &str) -> Result<Self, LoggingError> {
        match text {
            "json" => Ok(Self::Json),
            "text" => Ok(Self::Text),
            other => Err(LoggingError::Format(other.to_owned())),
        }
    }
}

impl fmt::Display for LogFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Json => "json",
            Self::Text => "text",
        })
    }
}

/// Reason why logging could not be initialized.
#[derive(Debug, thiserror::Error)]
pub enum LoggingError {
    #[error("the log level {0:?} must be a level or a list of target=level: {1}")]
    Filter(String, tracing_subscriber::filter::ParseError),
    #[error("the log format {0:?} must be json or text")]
    Format(String),
    #[error("logging is already initialized: {0}")]
    Installed(#[from] tracing_subscriber::util::TryInitError),
}

/// Writes the log lines of the process to standard error. `filter` is a level (`info`) or a list of directives
/// (`info,kube_client=debug`).
///
/// The filter does not apply to spans of this project with the level INFO or higher, so that a warning still names its
/// run if only warnings are logged.
pub fn init(format: LogFormat, filter: &str) -> Result<(), LoggingError> {
    Ok(subscriber(format, filter, io::stderr)?.try_init()?)
}

/// Returns the subscriber of [`init`] with a custom writer.
pub fn subscriber<W>(
    format: LogFormat,
    filter: &str,
    writer: W,
) -> Result<impl Subscriber + Send + Sync + 'static, LoggingError>
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    // kube logs each response with a status of 500 or more as an error, even one from a monitored Service, and the body of each response that
    // it can't parse. Callers report failed requests.
    let quiet = if filter.contains("kube_client") { "" } else { ",kube_client::client=off" };
    // The filter parses a misspelled level as a module name. Without a default level, such a typo would hide all errors.
    let directives = EnvFilter::builder()
        .parse(format!("error,{filter}{quiet}"))
        .map_err(|error| LoggingError::Filter(filter.to_owned(), error))?;
    let layer = match format {
        LogFormat::Json => JsonLayer { writer }.boxed(),
        LogFormat::Text => {
            tracing_subscriber::fmt::layer().with_timer(UtcMillis).with_ansi(false).with_writer(writer).boxed()
        }
    };
    Ok(Registry::default().with(layer.with_filter(SpanPreservingFilter(directives))))
}

fn now() -> String {
    Utc::now().to_rfc3339_opts(SecondsFormat::Millis, true)
}

struct UtcMillis;

impl FormatTime for UtcMillis {
    fn format_time(&self, w: &mut Writer<'_>) -> fmt::Result {
        w.write_str(&now())
    }
}

/// Filter that always enables spans of this project, because they contain the name of the run.
struct SpanPreservingFilter(EnvFilter);

fn is_own_span(metadata: &Metadata<'_>) -> bool {
    metadata.is_span() && *metadata.level() <= tracing::Level::INFO && metadata.target().starts_with(OWN_TARGET)
}

impl<S: Subscriber + for<'a> LookupSpan<'a>> Filter<S> for SpanPreservingFilter {
    fn enabled(&self, metadata: &Metadata<'_>, context: &Context<'_, S>) -> bool {
        is_own_span(metadata) || Filter::enabled(&self.0, metadata, context)
    }

    fn callsite_enabled(&self, metadata: &'static Metadata<'static>) -> Interest {
        // The environment filter registers its directives for each callsite here.
        let interest = Filter::<S>::callsite_enabled(&self.0, metadata);
        if is_own_span(metadata) { Interest::always() } else { interest }
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Filter::<S>::max_level_hint(&self.0).map(|level| level.max(LevelFilter::INFO))
    }

    fn event_enabled(&self, event: &Event<'_>, context: &Context<'_, S>) -> bool {
        Filter::event_enabled(&self.0, event, context)
    }

    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        Filter::on_new_span(&self.0, attributes, id, context);
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        Filter::on_record(&self.0, id, values, context);
    }

    fn on_enter(&self, id: &Id, context: Context<'_, S>) {
        Filter::on_enter(&self.0, id, context);
    }

    fn on_exit(&self, id: &Id, context: Context<'_, S>) {
        Filter::on_exit(&self.0, id, context);
    }

    fn on_close(&self, id: Id, context: Context<'_, S>) {
        Filter::on_close(&self.0, id, context);
    }
}

/// Writes an event as one flat JSON object. Fields of the event override those of spans, and fields of inner spans
/// override those of outer spans.
struct JsonLayer<W> {
    writer: W,
}

struct SpanFields(Map<String, Value>);

impl<S, W> Layer<S> for JsonLayer<W>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    W: for<'w> MakeWriter<'w> + 'static,
{
    fn on_new_span(&self, attributes: &Attributes<'_>, id: &Id, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        let mut fields = Map::new();
        attributes.record(&mut FieldCollector(&mut fields));
        span.extensions_mut().insert(SpanFields(fields));
    }

    fn on_record(&self, id: &Id, values: &Record<'_>, context: Context<'_, S>) {
        let Some(span) = context.span(id) else { return };
        if let Some(SpanFields(fields)) = span.extensions_mut().get_mut() {
            values.record(&mut FieldCollector(fields));
        }
    }

    fn on_event(&self, event: &Event<'_>, context: Context<'_, S>) {
        let mut fields = Map::new();
        for span in context.event_scope(event).into_iter().flat_map(tracing_subscriber::registry::Scope::from_root) {
            if let Some(SpanFields(of_span)) = span.extensions().get() {
                fields.extend(of_span.iter().map(|(key, value)| (key.clone(), value.clone())));
            }
        }
        let mut own = Map::new();
        event.record(&mut FieldCollector(&mut own));
        let message = own.remove("message");
        fields.extend(own);

        let metadata = event.metadata();
        let mut line = Map::new();
        line.insert("timestamp".into(), now().into());
        line.insert("level".into(), metadata.level().as_str().into());
        line.insert("target".into(), metadata.target().into());
        line.extend(message.map(|message| ("message".to_owned(), message)));
        line.extend(fields.into_iter().map(|(key, value)| {
            let key = if RESERVED.contains(&key.as_str()) { format!("field.{key}") } else { key };
            (key, value)
        }));
        let mut text = Value::Object(line).to_string();
        text.push('\n');
        // A single write prevents mixed lines from several threads. A failed write can't be reported.
        let _ = io::Write::write_all(&mut self.writer.make_writer_for(metadata), text.as_bytes());
    }
}

/// Converts fields to JSON values of limited length.
struct FieldCollector<'a>(&'a mut Map<String, Value>);

impl FieldCollector<'_> {
    fn set(&mut self, field: &Field, value: impl Into<Value>) {
        self.0.insert(field.name().to_owned(), value.into());
    }
}

fn truncate(text: &str) -> String {
    if text.len() <= MAX_VALUE_BYTES {
        return text.to_owned();
    }
    let kept = soak_api::text::head(text, MAX_VALUE_BYTES);
    format!("{kept}… ({} bytes more)", text.len() - kept.len())
}

impl Visit for FieldCollector<'_> {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field, truncate(value));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field, value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.set(field, value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        // JSON has no number for NaN and infinity.
        match serde_json::Number::from_f64(value) {
            Some(number) => self.set(field, number),
            None => self.set(field, value.to_string()),
        }
    }

    fn record_error(&mut self, field: &Field, value: &(dyn std::error::Error + 'static)) {
        let mut text = value.to_string();
        let mut source = value.source();
        while let Some(cause) = source {
            text.push_str(": ");
            text.push_str(&cause.to_string());
            source = cause.source();
        }
        self.set(field, truncate(&text));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.set(field, truncate(&format!("{value:?}")));
    }
}

#[cfg(test)]
mod tests;
