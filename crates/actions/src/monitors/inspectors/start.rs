//! Adds an inspector to a pod, and decides whether it may send signals.

use serde_json::json;

use super::{Inspectors, Place, lifecycle, peers};
use crate::{
    ephemeral::{self, Target},
    injection_error::InjectionError,
};
use soak_api::{checkpoint::SignalOutcome, spec::monitor::PodLeaksMonitor, text};
use soak_helper::ephemeral::inspect::{Collections, Config};
use soak_net::cluster::error::Class;
use soak_plan::monitor::resources;

impl Inspectors {
    /// Adds an inspector to a container, unless it must wait for the trial of another one.
    pub(super) async fn start(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
        (name, id): (&str, &str),
    ) -> Result<(), String> {
        let image = self.settings.image.clone();
        let image = image
            .ok_or("the inspector needs the operator's image; the administrator can set it with --helper-image")?;
        let Some(collections) = self.decide_collections(monitor, place, target).await? else {
            self.skipped_pods += 1;
            return Ok(());
        };
        self.is_starting = true;
        let is_resource = |item: &String| resources(monitor).any(|resource| resource.to_string() == *item);
        let mut ignore = monitor.ignore.iter().filter(|item| !item.is_empty() && !is_resource(item)).cloned().collect();
        peers::add_addresses(&mut ignore, place.api.clone().into_client(), place.namespace).await;
        let config = Config {
            container: id.to_owned(),
            interval: self.interval,
            lifetime: self.settings.lifetime,
            memory_limit: target.memory_limit(),
            collections,
            has_host_network: target.pod_spec.host_network == Some(true),
            pprof_port: monitor.pprof_port,
            gauges: monitor.gauges.clone(),
            searches_residues: monitor.residues.is_some(),
            profiles_cpu: monitor.profile_cpu,
            ignore,
            lifecycle: monitor.lifecycle.as_ref().map(|search| {
                let keep_alive = if self.knows_keep_alive(target.image()) { None } else { search.keep_alive.as_ref() };
                lifecycle::task(target, keep_alive)
            }),
        };
        let container = target.container(name, &image, &["inspect", "--key", name, &json!(config).to_string()]);
        match ephemeral::add(&place.api, target.pod, &container).await {
            // The next evaluation has the current pod.
            Err(failure) if !matches!(failure.class, Class::NotFound | Class::Conflict) => {
                let fix = if failure.class.is_transient() { "" } else { " (podUsage needs none)" };
                Err(format!("failed to add an ephemeral container{fix}: {failure}"))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether an inspector has left connections of an image idle. More of them could only delay the stop of a pod.
    fn knows_keep_alive(&self, image: &str) -> bool {
        let image = text::cut(image, text::MESSAGE);
        self.readers
            .iter()
            .map(|reader| reader.received.lock())
            .any(|it| it.inspection.image == image && it.lifecycle.keep_alive.is_some())
    }

    /// Returns whether a new inspector may send signals, or `None` if it must wait for the effect of another one.
    async fn decide_collections(
        &mut self,
        monitor: &PodLeaksMonitor,
        place: &Place<'_>,
        target: &Target<'_>,
    ) -> Result<Option<Collections>, String> {
        if monitor.force_collections == Some(false) {
            return Ok(Some(Collections::Unwanted));
        }
        match self.settings.limits.check_allowed(place.cluster, place.namespace).await {
            Ok(()) => {}
            Err(InjectionError::Permanent { message, .. }) => return Ok(Some(Collections::Denied(message))),
            Err(InjectionError::Temporary { message, .. } | InjectionError::NoMatch { message }) => {
                return Err(message);
            }
        }
        // The last line of an inspector that has ended can announce a signal.
        let has_unread_log = self.readers.iter().any(|reader| reader.received.lock().is_unread());
        Ok(match self.settings.signals.find(&text::cut(target.image(), text::MESSAGE)) {
            Some(signal) if signal.outcome == SignalOutcome::Pending => None,
            Some(signal) => Some(Collections::after_failed(&signal.name)),
            None if has_unread_log || !self.trials.admit(target) => None,
            None => Some(Collections::Allowed),
        })
    }
}
