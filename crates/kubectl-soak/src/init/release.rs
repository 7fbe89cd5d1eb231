//! The release that `--new-image` tests.

use k8s_openapi::api::core::v1::Container;
use serde::Serialize;

use super::{Workload, workload::Strategy};
use soak_api::{Duration, gitops::Tool};

/// Maximum length of the reference of an image.
const MAX_IMAGE_BYTES: usize = 255;
/// Time that each new pod has to get ready, and the limits of their sum, in seconds.
const POD_SECONDS: u64 = 180;
const MIN_ROLLOUT_SECONDS: u64 = 300;
const MAX_ROLLOUT_SECONDS: u64 = 3_600;
/// Smallest difference of the memory that counts. The garbage of equal programs differs by that much.
const MIN_MEMORY: f64 = 32.0 * 1_048_576.0;

/// Change of the image of the main container, and of all others that have the same one.
#[derive(Debug, Serialize)]
pub(super) struct Release {
    pub(super) old_image: String,
    pub(super) image: String,
    /// Names of the containers with the old image.
    pub(super) containers: Vec<String>,
    pub(super) init_containers: Vec<String>,
    pub(super) gitops: Option<Tool>,
    /// Intended changes.
    accept: Vec<String>,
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
    pub(super) fn new(workload: &Workload, image: &str, accept: &[String]) -> Result<Self, String> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
        if image.is_empty() || image.len() > MAX_IMAGE_BYTES || !image.chars().all(is_allowed) {
            return Err("must be the reference of an image, such as registry.example/shop:1.43".into());
        }
        let Workload { kind, name, .. } = workload;
        if workload.pods.strategy == Strategy::Partitioned {
            return Err(format!(
                "{kind} {name} has a partition, so a new image would not replace all pods; set it to 0"
            ));
        }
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
        let with_old_image =
            |all: &[Container]| all.iter().filter(|it| it.image == container.image).map(|it| it.name.clone()).collect();
        Ok(Self {
            containers: with_old_image(workload.containers()),
            init_containers: with_old_image(
                workload.pod().and_then(|pod| pod.init_containers.as_deref()).unwrap_or_default(),
            ),
            gitops: workload.pods.gitops,
            accept: accept.to_vec(),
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
