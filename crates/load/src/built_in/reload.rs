//! Applies changed Secrets and ConfigMaps to the requests and connections that start afterward.

use std::{convert::Infallible, fs, time::Duration};

use tokio::time::sleep;

use super::Target;
use soak_load_config::BuiltIn;

/// Time between two reads of the files.
const INTERVAL: Duration = Duration::from_secs(1);

/// Contents of the mounted files. Unset if one is missing, as while a Secret is deleted and created again.
#[derive(PartialEq, Eq)]
pub(super) struct Values(Option<Vec<Vec<u8>>>);

impl Values {
    pub fn read(load: &BuiltIn) -> Self {
        Self(load.mounted.iter().map(|file| fs::read(file).ok()).collect())
    }

    pub const fn is_incomplete(&self) -> bool {
        self.0.is_none()
    }

    /// Applies each change. A missing or invalid value leaves the previous one in use.
    pub async fn follow(mut self, load: &BuiltIn, targets: &[Target]) -> Infallible {
        loop {
            sleep(INTERVAL).await;
            let current = Self::read(load);
            if current.is_incomplete() || current == self {
                continue;
            }
            self = current;
            for (Target { request, pool }, source) in targets.iter().zip(&load.requests) {
                let headers = request.read_headers(source, load).map_err(String::from);
                if let Err(problem) = headers.and(pool.server().read_certificates(load)) {
                    eprintln!("failed to apply a changed value to the request {}: {problem}", request.name);
                }
            }
        }
    }
}
