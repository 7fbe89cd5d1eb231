//! The fields of a pod that the watch parses. Lists are cut while they are read.

use std::{fmt, marker::PhantomData};

use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::ObjectMeta};
use kube::Resource;
use serde::{
    Deserialize, Deserializer,
    de::{IgnoredAny, SeqAccess, Visitor},
};

use super::MAX_REGULAR_CONTAINERS;

/// Fields of a pod that [`PodSummary`] needs. A complete [`Pod`] can take a thousand times as much memory as its JSON, for example if it has
/// many empty volumes.
#[derive(Clone, Debug, Default, Deserialize, Resource)]
#[resource(inherit = Pod)]
#[serde(default)]
pub struct WatchedPod {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub spec: WatchedPodSpec,
    pub status: WatchedPodStatus,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WatchedPodSpec {
    pub(super) active_deadline_seconds: Option<i64>,
    #[serde(deserialize_with = "first_items")]
    pub(super) containers: Vec<RegularContainer>,
    pub(super) init_containers: Option<Vec<WatchedContainer>>,
    pub(super) node_name: Option<String>,
    pub(super) termination_grace_period_seconds: Option<i64>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct WatchedContainer {
    pub(super) name: String,
    pub(super) restart_policy: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct RegularContainer {
    pub(super) name: String,
    pub(super) image: Option<String>,
    pub(super) command: Option<Vec<String>>,
    pub(super) args: Option<Vec<String>>,
    pub(super) working_dir: Option<String>,
}

/// Skips the managed fields. Tenants can write times into them that can't be parsed, which would interrupt the watch of all pods.
fn without_managed_fields<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    #[derive(Deserialize)]
    struct Metadata {
        #[serde(default, rename = "managedFields")]
        _ignored: IgnoredAny,
        #[serde(flatten)]
        rest: ObjectMeta,
    }
    Ok(Metadata::deserialize(deserializer)?.rest)
}

/// Reads only the first [`MAX_REGULAR_CONTAINERS`] items of a list.
fn first_items<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    struct First<T>(PhantomData<T>);

    impl<'de, T: Deserialize<'de>> Visitor<'de> for First<T> {
        type Value = Vec<T>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a list")
        }

        fn visit_unit<E>(self) -> Result<Self::Value, E> {
            Ok(Vec::new())
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Self::Value, A::Error> {
            let mut first = Vec::new();
            while first.len() < MAX_REGULAR_CONTAINERS {
                let Some(item) = items.next_element()? else { return Ok(first) };
                first.push(item);
            }
            while items.next_element::<IgnoredAny>()?.is_some() {}
            Ok(first)
        }
    }

    deserializer.deserialize_any(First(PhantomData))
}

/// Status of a pod. Its times are strings, because the API server accepts times that can't be parsed, which would interrupt the watch.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct WatchedPodStatus {
    pub(super) conditions: Option<Vec<WatchedCondition>>,
    pub(super) container_statuses: Option<Vec<WatchedContainerStatus>>,
    pub(crate) init_container_statuses: Option<Vec<WatchedContainerStatus>>,
    pub(super) message: Option<String>,
    pub(super) phase: Option<String>,
    pub(super) reason: Option<String>,
    pub start_time: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct WatchedCondition {
    #[serde(rename = "type")]
    pub(super) type_: String,
    pub(super) status: String,
    pub(super) reason: Option<String>,
    pub(super) message: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct WatchedState {
    pub(super) running: Option<StateDetails>,
    pub(super) terminated: Option<StateDetails>,
    pub(super) waiting: Option<StateDetails>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct StateDetails {
    pub(super) exit_code: i32,
    pub(super) reason: Option<String>,
    pub(super) message: Option<String>,
    pub(super) started_at: Option<String>,
    pub(super) finished_at: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct WatchedContainerStatus {
    pub(super) name: String,
    #[serde(rename = "imageID")]
    pub(super) image_id: String,
    pub(super) ready: Option<bool>,
    pub(super) restart_count: i32,
    pub(super) state: Option<WatchedState>,
}
