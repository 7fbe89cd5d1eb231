//! Finds the runs in an object store without their resources.

use std::sync::Arc;

use object_store::{local::LocalFileSystem, path::Path};

use super::{ObjectStoreClient, store_error, with_timeout};
use crate::StoreError;
use soak_api::records::RunRef;

impl ObjectStoreClient {
    /// Opens a directory that has the layout of an object store, such as the copy of a bucket.
    pub fn open_directory(directory: &std::path::Path) -> Result<Self, StoreError> {
        let name = directory.display().to_string();
        if !directory.is_dir() {
            return Err(StoreError::Permanent(format!("failed to open {name}: the directory does not exist")));
        }
        let store = LocalFileSystem::new_with_prefix(directory)
            .map_err(|error| StoreError::Permanent(format!("failed to open {name}: {error}")))?;
        Ok(Self::new(Arc::new(store), Path::default(), name))
    }

    /// Returns the namespaces that have results.
    pub async fn list_namespaces(&self) -> Result<Vec<String>, StoreError> {
        self.list_directories(&self.prefix).await
    }

    /// Returns the names of the runs of a namespace.
    pub async fn list_names(&self, namespace: &str) -> Result<Vec<String>, StoreError> {
        self.list_directories(&self.namespace_directory(namespace)).await
    }

    /// Returns the latest attempt of each run with a name. Runs that were deleted and created again have different UIDs.
    pub async fn list_runs(&self, namespace: &str, name: &str) -> Result<Vec<RunRef>, StoreError> {
        let mut runs = Vec::new();
        for uid in self.list_directories(&self.namespace_directory(namespace).join(name)).await? {
            let run = RunRef { name: name.to_owned(), namespace: namespace.to_owned(), uid, attempt: 0 };
            let attempts = self.list_directories(&self.run_directory(&run)).await?;
            let latest = attempts.iter().filter_map(|directory| directory.strip_prefix('a')?.parse().ok()).max();
            runs.extend(latest.map(|attempt| RunRef { attempt, ..run }));
        }
        Ok(runs)
    }

    async fn list_directories(&self, parent: &Path) -> Result<Vec<String>, StoreError> {
        let listed = with_timeout(self.store.list_with_delimiter(Some(parent))).await;
        let listed = listed.map_err(|error| store_error(&self.error_context("list", parent), &error))?;
        let mut names: Vec<String> = listed.common_prefixes.iter().filter_map(Path::filename).map(Into::into).collect();
        // Desktops and Git add hidden directories.
        names.retain(|name| !name.starts_with('.'));
        names.sort_unstable();
        Ok(names)
    }
}
