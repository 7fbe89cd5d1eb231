//! Commands that print manifests: the roles for a file, and a new soak with its roles.

use std::{collections::BTreeSet, process::ExitCode};

use k8s_openapi::api::{core::v1::ServiceAccount, rbac::v1::Role};
use kube::Api;
use serde_json::Value;

use super::arguments::{ClusterOptions, InitOptions, RbacOptions};
use crate::{
    access::{self, Account, Kinds, Target},
    cluster::{Cluster, ClusterError},
    error::CliError,
    init::{ShortForm, Source},
    input::{
        manifest::{self, Manifest},
        runs::{self, Templates},
        schema,
    },
    output::print::{print, warn},
};
use soak_api::{
    SoakRunSpec, SoakTemplate,
    spec::test::{SCHEDULER_ACCOUNT, TEST_ACCOUNT, TestSpec},
};
use soak_generator::{Setting, Soak, yaml};
use soak_net::cluster::access::{Permission, missing_permissions};
use soak_plan::{
    permissions::{self, Necessity, Requirement},
    schedule::CronSchedule,
};
use soak_survey::Reader;

/// Prints the service accounts and roles that the objects in files need.
pub(super) async fn rbac(connection: ClusterOptions, options: RbacOptions) -> Result<ExitCode, CliError> {
    let RbacOptions { test_accounts, files, filename, service_account, set } = options;
    let manifests = if test_accounts { Vec::new() } else { manifest::read(&[files, filename].concat())? };
    let namespace = connection.namespace.clone();
    // Pipelines also write roles without a kubeconfig.
    let cluster = Cluster::connect(connection).await.ok();
    let namespace = namespace.or_else(|| Some(cluster.as_ref()?.namespace().to_owned()));
    let namespace = namespace.unwrap_or_else(|| Target::default().namespace);
    if test_accounts {
        print(&access::render_test_accounts(&namespace))?;
        return Ok(ExitCode::SUCCESS);
    }
    let target = Target { namespace, service_account, parameters: set };
    let (accounts, kinds) = read_accounts(&manifests, cluster.as_ref(), &target).await?;
    print(&access::render(&accounts, &kinds))?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the test of a workload, and the commands that start it.
pub(super) async fn init(cluster: &Cluster, options: &InitOptions) -> Result<ExitCode, CliError> {
    if options.short {
        return Box::pin(print_short_form(cluster, options)).await;
    }
    let InitOptions { workload, shape, schedule, .. } = options;
    let has_account = has_test_account(cluster).await;
    let reader = if has_account { Reader::ForTestAccount } else { Reader::User };
    let operator_arguments = super::doctor::operator_arguments(cluster).await;
    let workload = Box::pin(shape.read(cluster, workload, &operator_arguments, reader)).await?;
    let service_account = has_account.then(|| TEST_ACCOUNT.to_owned());
    let setting = Setting { service_account, schedule: schedule.clone(), ..Setting::default() };
    let soak = Soak::new(&workload, &shape.options, &setting)?;
    let roles = if has_account { String::new() } else { render_roles(cluster, &soak).await? };
    print(&format!("{}{roles}---\n{}", soak.header, soak.manifest))?;
    soak.hints.iter().for_each(|hint| warn(format_args!("{hint}")));
    Ok(ExitCode::SUCCESS)
}

async fn render_roles(cluster: &Cluster, soak: &Soak) -> Result<String, CliError> {
    let manifests = manifest::parse("the soak", &soak.manifest)?;
    let (accounts, kinds) = read_accounts(&manifests, Some(cluster), &Target::default()).await?;
    let roles = access::render(&accounts, &kinds);
    if roles.contains("nodes/proxy") {
        warn(format_args!(
            "warning: without ephemeral containers and metrics-server, the leak check needs the far-reaching permission nodes/proxy"
        ));
    }
    Ok(roles)
}

/// Returns whether the account for tests exists. One with a Role of its name is that of `init` for a workload with the name `test`.
pub(super) async fn has_test_account(cluster: &Cluster) -> bool {
    cluster.api::<ServiceAccount>().get_metadata(TEST_ACCOUNT).await.is_ok()
        && cluster.api::<Role>().get_metadata(TEST_ACCOUNT).await.is_err()
}

async fn print_short_form(cluster: &Cluster, options: &InitOptions) -> Result<ExitCode, CliError> {
    let InitOptions { workload, shape, schedule, .. } = options;
    if let Some(Err(error)) = schedule.as_deref().map(|schedule| CronSchedule::parse(schedule, None)) {
        return Err(CliError::InvalidWorkload(format!("--schedule: {}", error.problem)));
    }
    let test = TestSpec { workload_ref: workload.clone(), options: shape.options.clone(), ..TestSpec::default() };
    let form = ShortForm::read(cluster, test, shape, Source::Service).await?;
    let (name, namespace) = (soak_generator::short_name(&workload.name, None), cluster.namespace());
    let config_map = format!("soak-{name}");
    let test = Some(form.with_config_map(&config_map).into());
    let spec = SoakRunSpec { service_account_name: TEST_ACCOUNT.into(), test, ..SoakRunSpec::default() };
    if !form.files.is_empty() {
        print(&yaml::config_map(&config_map, namespace, &form.files))?;
    }
    let object = yaml::Object { name: &name, namespace, schedule: schedule.as_deref() };
    print(&object.render(&spec, SCHEDULER_ACCOUNT, &yaml::Comments::default()))?;
    Ok(ExitCode::SUCCESS)
}

/// Returns a service account with those rules of the account for tests that the user may grant. It needs the others in any case.
pub(super) async fn temporary_account(cluster: &Cluster, name: &str) -> Result<Vec<Value>, CliError> {
    let (mut requirements, namespace) = (permissions::for_test(), cluster.namespace());
    let kinds = Kinds::discover(&cluster.client(), requirements.known.iter()).await;
    let is_optional = |it: &Requirement| matches!(it.necessity, Necessity::Optional(_));
    let permissions = |it: &Requirement| kinds.permissions(it, namespace);
    let optional: BTreeSet<_> = requirements.known.iter().filter(|it| is_optional(it)).flat_map(permissions).collect();
    let missing = missing_permissions(&cluster.client(), &Vec::from_iter(optional)).await.unwrap_or_default();
    // No user has seen these roles, so they never reach beyond the namespace, as `nodes/proxy` would.
    let is_granted = |permission: &Permission| !missing.contains(permission) && permission.namespace.is_some();
    requirements.known.retain(|it| !is_optional(it) || permissions(it).iter().all(is_granted));
    let account = Account { namespace: namespace.into(), name: name.into(), role: name.into(), requirements };
    Ok(manifest::parse("the roles", &access::render(&[account], &kinds))?.into_iter().map(|it| it.value).collect())
}

async fn read_accounts(
    manifests: &[Manifest],
    cluster: Option<&Cluster>,
    target: &Target,
) -> Result<(Vec<Account>, Kinds), CliError> {
    let mut templates = runs::templates(manifests);
    if let Some(cluster) = cluster {
        add_templates(cluster, manifests, &mut templates).await?;
    }
    let accounts = find_accounts(manifests, &templates, target)?;
    let requirements = accounts.iter().flat_map(|account| &account.requirements.known);
    let kinds = match cluster {
        Some(cluster) => Kinds::discover(&cluster.client(), requirements).await,
        None => Kinds::default(),
    };
    Ok((accounts, kinds))
}

/// Returns the accounts of all objects. The runs in the files say more about a template than its defaults do.
pub(super) fn find_accounts(
    manifests: &[Manifest],
    templates: &Templates,
    target: &Target,
) -> Result<Vec<Account>, CliError> {
    let is_used = |it: &Manifest| {
        it.value["kind"] == "SoakTemplate"
            && manifests.iter().any(|user| template_name(user) == it.value["metadata"]["name"].as_str())
    };
    let mut accounts = Vec::new();
    for manifest in manifests.iter().filter(|it| schema::kinds().any(|kind| it.value["kind"] == kind) && !is_used(it)) {
        let found = schema::check(&manifest.value)
            .into_iter()
            .next()
            .map_or_else(|| access::accounts(&manifest.value, templates, target), Err);
        accounts.extend(found.map_err(|error| {
            CliError::InvalidRun(format!(
                "{}:{}: {}: {error}",
                manifest.path,
                manifest.line(&error.path),
                manifest.title()
            ))
        })?);
    }
    if accounts.is_empty() { Err(CliError::NoObjects) } else { Ok(access::merge(accounts)) }
}

fn template_name(manifest: &Manifest) -> Option<&str> {
    let paths = ["/spec/templateRef/name", "/spec/runTemplate/spec/templateRef/name"];
    paths.into_iter().find_map(|path| manifest.value.pointer(path)?.as_str())
}

/// Reads the templates that the files name but don't contain.
async fn add_templates(
    cluster: &Cluster,
    manifests: &[Manifest],
    templates: &mut Templates,
) -> Result<(), ClusterError> {
    for manifest in manifests {
        let is_missing =
            |name: &&str| !templates.contains_key(*name) && soak_net::cluster::object::is_path_segment(name);
        let Some(name) = template_name(manifest).filter(is_missing) else { continue };
        let api: Api<SoakTemplate> = cluster.with_namespace_of(&manifest.value).api();
        templates.extend(api.get_opt(name).await?.map(|template| (name.to_owned(), template.spec)));
    }
    Ok(())
}
