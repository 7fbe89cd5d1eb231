//! The release that `--new-image` tests.

use k8s_openapi::api::core::v1::Container;

use crate::{Workload, workload::Strategy};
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
#[derive(Debug)]
pub(crate) struct Release {
    pub(crate) old_image: String,
    pub(crate) image: String,
    /// Names of the containers with the old image.
    pub(crate) containers: Vec<String>,
    pub(crate) init_containers: Vec<String>,
    pub(crate) gitops: Option<Tool>,
    /// Name of the main container.
    pub(crate) container: String,
    /// Maximum duration of a rollout.
    pub(crate) timeout: Duration,
    /// Smallest difference of the memory that counts.
    pub(crate) memory: String,
}

impl Release {
    pub(crate) fn new(workload: &Workload, image: &str) -> Result<Self, String> {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-/:@".contains(c);
        if image.is_empty() || image.len() > MAX_IMAGE_BYTES || !image.chars().all(is_allowed) {
            return Err("must be the reference of an image, such as registry.example/shop:1.43".into());
        }
        let Workload { kind, name, .. } = workload;
        if workload.pods.strategy == Strategy::Evictions {
            return Err("a Rollout has its own steps for a release; follow the guide \"Gate a canary\" (docs/how-to/gate-a-canary.md)".into());
        }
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
            container: container.name.clone(),
            timeout: Duration::from_secs(seconds),
            memory: format!("{}Mi", (memory / 1_048_576.0).ceil()),
            image: image.to_owned(),
            old_image,
        })
    }
}
