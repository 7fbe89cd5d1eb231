//! Reads and changes the objects of a hub through its API server.

use std::path::Path;

use anyhow::{Context, Result};
use futures::future::try_join_all;
use kube::{
    Api, Client, Config,
    api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, ListParams, Patch, PatchParams, PostParams},
    config::{KubeConfigOptions, Kubeconfig},
};
use serde_json::{Value, json};

use crate::objects::{Change, Hub, Kind, name};

/// Label of the Secrets that backups contain.
const BACKUP_LABEL: &str = "cluster.open-cluster-management.io/backup";
const KINDS: [Kind; 10] = [
    Kind::AddOn,
    Kind::Backup,
    Kind::Cluster,
    Kind::Credential,
    Kind::Deployment,
    Kind::Pod,
    Kind::Policy,
    Kind::Restore,
    Kind::Schedule,
    Kind::Storage,
];

/// Connection to a hub.
pub struct Connection {
    id: &'static str,
    client: Client,
}

impl Connection {
    pub async fn open(id: &'static str, kubeconfig: &Path) -> Result<Self> {
        let file = Kubeconfig::read_from(kubeconfig).with_context(|| kubeconfig.display().to_string())?;
        let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default()).await?;
        Ok(Self { id, client: Client::try_from(config)? })
    }

    pub async fn read(&self) -> Result<Hub> {
        let list = async |kind| {
            let all = ListParams::default();
            let selection = if kind == Kind::Credential { all.labels(BACKUP_LABEL) } else { all };
            let objects = self.api(kind, &Value::Null).list(&selection).await?;
            anyhow::Ok((kind, objects.iter().map(|object| json!(object)).collect()))
        };
        Ok(Hub { id: self.id, objects: try_join_all(KINDS.map(list)).await?.into_iter().collect() })
    }

    pub async fn apply(&self, change: &Change) -> Result<()> {
        let result = match change {
            Change::Create(kind, object) => {
                let mut manifest = object.clone();
                let ApiResource { api_version, kind: kind_name, .. } = resource(*kind);
                (manifest["apiVersion"], manifest["kind"]) = (api_version.into(), kind_name.into());
                self.api(*kind, object)
                    .create(&PostParams::default(), &serde_json::from_value(manifest)?)
                    .await
                    .map(drop)
            }
            Change::Status(kind, object, fields) => {
                // The version makes sure that the decision was based on the current object.
                let metadata = json!({"resourceVersion": object["metadata"]["resourceVersion"]});
                let (api, patch) =
                    (self.api(*kind, object), Patch::Merge(json!({"metadata": metadata, "status": fields})));
                if *kind == Kind::Backup {
                    api.patch(name(object), &PatchParams::default(), &patch).await.map(drop)
                } else {
                    api.patch_status(name(object), &PatchParams::default(), &patch).await.map(drop)
                }
            }
            Change::Delete(kind, object) => {
                self.api(*kind, object).delete(name(object), &DeleteParams::default()).await.map(drop)
            }
        };
        match result {
            // Another client was faster.
            Err(kube::Error::Api(status)) if [404, 409].contains(&status.code) => Ok(()),
            other => other.with_context(|| format!("{}: {change:?}", self.id)),
        }
    }

    fn api(&self, kind: Kind, object: &Value) -> Api<DynamicObject> {
        match object["metadata"]["namespace"].as_str() {
            Some(namespace) => Api::namespaced_with(self.client.clone(), namespace, &resource(kind)),
            None => Api::all_with(self.client.clone(), &resource(kind)),
        }
    }
}

fn resource(kind: Kind) -> ApiResource {
    let (group, version, kind) = match kind {
        Kind::AddOn => ("addon.open-cluster-management.io", "v1alpha1", "ClusterManagementAddOn"),
        Kind::Backup => ("velero.io", "v1", "Backup"),
        Kind::Cluster => ("cluster.open-cluster-management.io", "v1", "ManagedCluster"),
        Kind::Credential => ("", "v1", "Secret"),
        Kind::Deployment => ("apps", "v1", "Deployment"),
        Kind::Pod => ("", "v1", "Pod"),
        Kind::Policy => ("policy.open-cluster-management.io", "v1", "Policy"),
        Kind::Restore => ("cluster.open-cluster-management.io", "v1beta1", "Restore"),
        Kind::Schedule => ("cluster.open-cluster-management.io", "v1beta1", "BackupSchedule"),
        Kind::Storage => ("velero.io", "v1", "BackupStorageLocation"),
    };
    ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind))
}
