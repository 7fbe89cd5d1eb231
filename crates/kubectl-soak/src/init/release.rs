//! The release that `--new-image` tests.

use serde::Serialize;

use super::Workload;
use soak_api::Duration;

/// Maximum length of the reference of an image.
const MAX_IMAGE_BYTES: usize = 255;
/// Time that each new pod has to get ready, and the limits of their sum, in seconds.
const POD_SECONDS: u64 = 180;
const MIN_ROLLOUT_SECONDS: u64 = 300;
const MAX_ROLLOUT_SECONDS: u64 = 3_600;
/// Smallest difference of the memory that counts. The garbage of equal programs differs by that much.
const MIN_MEMORY: f64 = 32.0 * 1_048_576.0;

/// Change of the image of the main container.
#[derive(Debug, Serialize)]
pub(super) struct Release {
    pub(super) old_image: String,
    pub(super) image: String,
    /// Condition on the workload that is true while it has the new image.
    is_new: String,
    /// Condition on the output of the step `current` that is true while the workload has the old image.
    is_old: String,
    /// Maximum duration of a rollout.
    timeout: String,
    /// Smallest difference of the memory that counts.
    memory: String,
}

impl Release {
    pub(super) fn new(workload: &Workload, image: &str) -> Result<Self, String> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
        if image.is_empty() || image.len() > MAX_IMAGE_BYTES || !image.chars().all(is_allowed) {
            return Err("must be the reference of an image, such as registry.example/shop:1.43".into());
        }
        let Workload { kind, name, .. } = workload;
        if !workload.can_restart() {
            return Err(format!(
                "{kind} {name} is paused or has the strategy OnDelete, so a new image would replace no pod"
            ));
        }
        let container = workload.container().ok_or("the pods have no container")?;
        let old_image = container.image.clone().unwrap_or_default();
        if old_image == image {
            return Err(format!(
                "container {} has this image already; run the soak before you release it",
                container.name
            ));
        }
        let seconds = (POD_SECONDS * workload.replicas()).clamp(MIN_ROLLOUT_SECONDS, MAX_ROLLOUT_SECONDS);
        let memory = workload.memory_limit().map_or(MIN_MEMORY, |limit| (limit / 10.0).max(MIN_MEMORY));
        Ok(Self {
            is_new: format!(
                "object.spec.template.spec.containers.exists(c, c.name == '{}' && c.image == '{image}')",
                container.name
            ),
            is_old: format!("steps.current.outputs.image == {}", serde_json::json!(old_image)),
            timeout: Duration::from_secs(seconds).to_string(),
            memory: format!("{}Mi", (memory / 1_048_576.0).ceil()),
            image: image.to_owned(),
            old_image,
        })
    }
}
