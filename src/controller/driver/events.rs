//! Kubernetes events for runs, injections and schedules. They are written in the background, so that they don't delay
//! reconciles.

use std::sync::Arc;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::{
    Client,
    runtime::events::{Event, EventType, Recorder, Reporter},
};
use tokio::sync::mpsc;
use tracing::warn;

use soak_api::{names, records::digest, text};
use soak_limits::fair::{FairPermit, FairSemaphore};
use soak_net::cluster::error::{Class, classify};
use soak_plan::{ObjectEvent, ObjectEventType};

/// Number of tasks that write events. One task is too slow when hundreds of runs start at the same time.
const WRITERS: usize = 8;
/// Maximum number of queued events per writer. Namespaces share it. Further events are dropped with a warning.
const QUEUE_SIZE: usize = 1_024;

/// Number of events after which a writer creates a new recorder. The recorder of kube keeps each event for six minutes
/// and searches all of them for each new event. A new recorder doesn't continue the series of the previous one.
const EVENTS_PER_RECORDER: usize = 256;

/// Maximum length of an action that the API server accepts, in bytes.
const MAX_ACTION: usize = 128;
/// Maximum length of a message that the API server accepts, in bytes.
const MAX_NOTE: usize = 1_024;

struct Writer {
    queue: mpsc::Sender<(ObjectReference, ObjectEvent, FairPermit)>,
    permits: FairSemaphore,
}

/// Writes Kubernetes events. Clones share the queue.
#[derive(Clone)]
pub struct EventRecorder(Arc<[Writer]>);

impl EventRecorder {
    /// Starts the writers. They end when the last clone is dropped.
    pub fn start(client: &Client, instance: String) -> Self {
        let reporter = Reporter { controller: names::OPERATOR_FIELD_MANAGER.into(), instance: Some(instance) };
        Self((0..WRITERS).map(|_| Self::start_writer(client.clone(), reporter.clone())).collect())
    }

    fn start_writer(client: Client, reporter: Reporter) -> Writer {
        let make = move || Recorder::new(client.clone(), reporter.clone());
        let (queue, mut receiver) = mpsc::channel::<(ObjectReference, ObjectEvent, FairPermit)>(QUEUE_SIZE);
        tokio::spawn(async move {
            let (mut recorder, mut written) = (make(), 0);
            while let Some((regarding, note, _place)) = receiver.recv().await {
                if written == EVENTS_PER_RECORDER {
                    (recorder, written) = (make(), 0);
                }
                written += 1;
                let action = event_action(&note);
                let event = Event {
                    type_: match note.type_ {
                        ObjectEventType::Normal => EventType::Normal,
                        ObjectEventType::Warning => EventType::Warning,
                    },
                    action,
                    reason: note.reason,
                    note: Some(note.message),
                    secondary: None,
                };
                // Events are best effort. The API server rejects them while the namespace is being deleted.
                if let Err(error) = recorder.publish(&event, &regarding).await
                    && classify(&error).class != Class::NamespaceTerminating
                {
                    warn!(reason = event.reason, %error, "failed to write an event");
                }
            }
        });
        Writer { queue, permits: FairSemaphore::new(QUEUE_SIZE) }
    }

    /// Queues an event for an object. Drops the event if the queue is full.
    pub fn record(&self, regarding: ObjectReference, mut note: ObjectEvent) {
        note.message = text::cut(&note.message, MAX_NOTE);
        // All events of an object have the same writer, which keeps their order.
        let number = regarding.uid.iter().flat_map(|uid| uid.bytes()).map(usize::from).sum::<usize>();
        let Writer { queue, permits: places } = &self.0[number % WRITERS];
        let place = places.try_acquire(regarding.namespace.as_deref().unwrap_or_default());
        if place.is_none_or(|place| queue.try_send((regarding, note, place)).is_err()) {
            warn!("the event queue is full; dropped an event");
        }
    }
}

/// Returns the action of an event.
///
/// Events with the same reason and action become a series that keeps the message of the first event, so each message needs its own
/// action.
fn event_action(note: &ObjectEvent) -> String {
    let ObjectEvent { reason, message, .. } = note;
    let action = format!("{reason}: {message}");
    if action.len() <= MAX_ACTION {
        return action;
    }
    let digest = digest(message);
    let suffix = &digest[digest.len().saturating_sub(16)..];
    format!("{}-{suffix}", text::head(&action, MAX_ACTION - 17))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use http_body_util::BodyExt;
    use kube::client::Body;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn all_events_of_500_short_runs_are_written() {
        const EVENTS: usize = 4 * 500;
        let (written, mut events) = mpsc::unbounded_channel();
        let serve = move |request: http::Request<Body>| {
            let written = written.clone();
            async move {
                let body = request.into_body().collect().await?.to_bytes();
                let _ = written.send(());
                Ok::<_, tower::BoxError>(http::Response::new(Body::from(body.to_vec())))
            }
        };
        let recorder = EventRecorder::start(&Client::new(tower::service_fn(serve), "n"), "test".into());
        for number in 0..EVENTS {
            let regarding = ObjectReference {
                namespace: Some("n".into()),
                name: Some("run".into()),
                uid: Some(digest(&(number / 4).to_string())),
                ..ObjectReference::default()
            };
            let message = format!("event {number}");
            let event = ObjectEvent { type_: ObjectEventType::Normal, reason: "RunEnded".into(), message };
            recorder.record(regarding, event);
        }
        for number in 0..EVENTS {
            assert!(timeout(Duration::from_secs(30), events.recv()).await.is_ok(), "{} dropped", EVENTS - number);
        }
    }

    #[test]
    fn events_have_equal_actions_only_if_their_messages_are_equal() {
        let of = |message: &str| {
            let note =
                ObjectEvent { type_: ObjectEventType::Normal, reason: "RunCreated".into(), message: message.into() };
            let action = event_action(&note);
            assert!((1..=MAX_ACTION).contains(&action.len()), "{action}");
            action
        };
        let long = "é".repeat(100);
        assert_eq!(of("run a"), of("run a"));
        assert_ne!(of("run a"), of("run b"));
        assert_eq!(of(&long), of(&long));
        assert_ne!(of(&format!("{long}a")), of(&format!("{long}b")));
        of("");
    }
}
