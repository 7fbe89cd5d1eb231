//! `spec.test` for the options of the command, with a ConfigMap for its local files.

use std::collections::BTreeMap;

use super::{Shape, openapi};
use crate::{cluster::Cluster, error::CliError};
use soak_api::spec::{
    connection::KeyRef,
    test::{OpenApiSource, ScriptSource, TestSpec},
};
use soak_generator::Tool;

const OPENAPI_KEY: &str = "openapi.json";

/// Place from which the operator gets an OpenAPI spec that the service returns.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The operator asks the service in each run, and so follows its changes.
    Service,
    /// The operator reads a copy, which the plugin can reduce if it is large.
    Copy,
}

/// Test whose files have no ConfigMap yet.
pub struct ShortForm {
    test: TestSpec,
    /// Contents of that ConfigMap. Empty if the test needs none.
    pub files: BTreeMap<String, String>,
}

impl ShortForm {
    /// Replaces the sources of a test with the files that a command names.
    pub async fn read(cluster: &Cluster, mut test: TestSpec, shape: &Shape, source: Source) -> Result<Self, CliError> {
        soak_generator::check_options(&test.options)?;
        let shape = &Shape { options: test.options.clone(), ..shape.clone() };
        let mut files = BTreeMap::new();
        let in_config_map = |key: &str| KeyRef { name: String::new(), key: key.into() };
        if let Some(document) = shape.read_openapi(cluster, &test.workload_ref).await? {
            let path = shape.openapi.clone().filter(|it| source == Source::Service && openapi::is_path_of_service(it));
            if path.is_none() {
                let (reduced, options) = soak_generator::openapi::reduce(&document, &shape.options)?;
                files.insert(OPENAPI_KEY.into(), reduced);
                test.options = options;
            }
            let config_map_key_ref = path.is_none().then(|| in_config_map(OPENAPI_KEY));
            test.openapi = Some(OpenApiSource { path, config_map_key_ref });
        }
        if let Some(script) = shape.read_script()? {
            let field = if script.tool == Tool::K6 { &mut test.k6 } else { &mut test.locust };
            *field = Some(ScriptSource { config_map_key_ref: in_config_map(&script.main) });
            files = script.files;
        }
        Ok(Self { test, files })
    }

    /// Returns the test for a name of its ConfigMap.
    pub fn with_config_map(&self, name: &str) -> TestSpec {
        let mut test = self.test.clone();
        let scripts = [&mut test.k6, &mut test.locust].into_iter().flatten().map(|it| &mut it.config_map_key_ref);
        let keys = scripts.chain(test.openapi.as_mut().and_then(|it| it.config_map_key_ref.as_mut()));
        // The annotation of the workload can name an existing ConfigMap.
        for key in keys.filter(|key| key.name.is_empty()) {
            name.clone_into(&mut key.name);
        }
        test
    }
}
