//! Options and files of `init` and `test`, and the generated soak for them. `soak-generator` plans it.
//!
//! This folder may use the cluster.

mod openapi;
mod script;
mod short_form;

use std::path::PathBuf;

use k8s_openapi::api::core::v1::Service;
use kube::{Api, api::ListParams};
use serde_json::json;

use crate::{
    cluster::{Cluster, ClusterError},
    error::CliError,
};
use soak_api::{
    advice::Author,
    spec::{
        connection::KeyRef,
        test::{TEST_ACCOUNT, TestOptions, WorkloadRef},
    },
};
use soak_generator::{Refusal, Script, Tool, Workload, annotation::Defaults, openapi::Document};
use soak_net::cluster::client::{Account, ImpersonatingClients};
use soak_survey::{Limits, Reader, Survey, SurveyError};

pub use short_form::{ShortForm, Source};

/// Options that adapt the soak.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(group = clap::ArgGroup::new("requests").multiple(true))]
pub struct Shape {
    #[command(flatten)]
    pub options: TestOptions,
    /// OpenAPI spec whose operations the load sends: a file, or a path of the service such as /openapi.json. It can have the version 2.0,
    /// 3.0, 3.1 or 3.2, as JSON or YAML.
    #[arg(long, value_name = "FILE|PATH", conflicts_with = "script", group = "requests")]
    pub openapi: Option<String>,
    /// Script for k6 that sends the load. The variable `BASE_URL` has the URL of the Service.
    #[arg(long, value_name = "FILE", group = "script")]
    pub k6: Option<PathBuf>,
    /// Script for Locust that sends the load.
    #[arg(long, value_name = "FILE", group = "script")]
    pub locust: Option<PathBuf>,
}

/// Lets the parser of a command reject the values that only the generator understands.
pub fn check_values(argument: clap::Arg) -> clap::Arg {
    match argument.get_id().as_str() {
        "faults" => argument.value_parser(soak_generator::check_fault),
        "ignore_log" => argument.value_parser(soak_generator::check_pattern),
        _ => argument,
    }
}

impl Shape {
    /// Returns the options that the annotation of a workload completes. [`ShortForm`] later fills in the sources of the files.
    pub fn defaults(&self, is_shared: bool) -> Defaults {
        let mut fields = json!(self.options).as_object().cloned().unwrap_or_default();
        for (name, is_given) in
            [("openapi", self.openapi.is_some()), ("k6", self.k6.is_some()), ("locust", self.locust.is_some())]
        {
            if is_given {
                fields.insert(name.into(), json!({"configMapKeyRef": KeyRef::default()}));
            }
        }
        Defaults { fields, author: Author::Command, is_shared }
    }

    /// Reads the workload and the files. `operator_arguments` are those that the user can see.
    pub async fn read(
        &self,
        cluster: &Cluster,
        workload: &WorkloadRef,
        operator_arguments: &[String],
        reader: Reader,
    ) -> Result<Workload, CliError> {
        let mut survey = survey(cluster, operator_arguments, reader);
        // A cluster can admit the containers of an administrator and refuse those of the run, as OpenShift does.
        if reader == Reader::ForTestAccount
            && let Some(client) = impersonate_test_account(cluster).await
        {
            (survey.client, survey.reader) = (client, Reader::ServiceAccount);
        }
        let workload = Box::pin(survey.read(workload, &self.options)).await?;
        let description = openapi::read(&survey, &workload, self).await?;
        Ok(Workload { description, script: self.read_script()?, ..workload })
    }

    /// Reads the OpenAPI spec. Also fails if the workload doesn't exist.
    pub async fn read_openapi(&self, cluster: &Cluster, workload: &WorkloadRef) -> Result<Option<Document>, CliError> {
        let survey = survey(cluster, &[], Reader::User);
        let workload = Box::pin(survey.read_with_services(workload, &self.options)).await?;
        openapi::read(&survey, &workload, self).await
    }

    pub fn read_script(&self) -> Result<Option<Script>, CliError> {
        let k6 = self.k6.as_ref().map(|path| (Tool::K6, path));
        let script = k6.or(self.locust.as_ref().map(|path| (Tool::Locust, path)));
        script.map(|(tool, path)| script::read(tool, path)).transpose().map_err(CliError::InvalidWorkload)
    }
}

/// Returns a survey with the permissions of the user. Without the operator's arguments, it assumes their defaults, or
/// with the account for tests the usual installation, which has node helpers.
fn survey<'a>(cluster: &'a Cluster, operator_arguments: &[String], reader: Reader) -> Survey<'a> {
    let value = |option: &str| operator_arguments.iter().find_map(|it| it.strip_prefix(option)?.strip_prefix('='));
    let number = |option, default| value(option).and_then(|it| it.parse().ok()).unwrap_or(default);
    let limits = Limits {
        allows_ephemeral_network: value("--injection-allow-ephemeral-network") != Some("false"),
        has_node_helpers: value("--node-helper-namespace").is_some()
            || operator_arguments.is_empty() && reader == Reader::ForTestAccount,
        max_targets: number("--injection-max-targets", 16),
        max_percent: number("--injection-max-percent", 100),
    };
    Survey { client: cluster.client(), namespace: cluster.namespace(), reader, limits, image: None }
}

/// Returns a client that acts as the account for tests, if the user may do that.
async fn impersonate_test_account(cluster: &Cluster) -> Option<kube::Client> {
    let account = Account { namespace: cluster.namespace().into(), name: TEST_ACCOUNT.into() };
    let client = ImpersonatingClients::new(cluster.client()).client(&account).ok()?;
    let services = Api::<Service>::namespaced(client.clone(), cluster.namespace());
    services.list_metadata(&ListParams::default().limit(1)).await.is_ok().then_some(client)
}

impl From<Refusal> for CliError {
    fn from(refusal: Refusal) -> Self {
        Self::InvalidWorkload(refusal.to_string())
    }
}

impl From<SurveyError> for CliError {
    fn from(error: SurveyError) -> Self {
        match error {
            SurveyError::NotFound { .. } => {
                Self::InvalidWorkload(format!("{error}; select its namespace with --namespace"))
            }
            SurveyError::Refused(refusal) => refusal.into(),
            SurveyError::Api(failure) => ClusterError::from(failure).into(),
        }
    }
}
