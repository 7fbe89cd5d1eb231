//! Programs of other projects for the tests in `tests/cluster/integrations`.

use std::path::Path;

use anyhow::Result;

use crate::{
    cluster::Running,
    images::{
        image::{self, ImageSpec},
        servers,
    },
    tools,
};

/// Builds the programs, and loads those that run in pods. Returns the variables with the paths of the others.
pub fn prepare(cluster: &Running) -> Result<Vec<(&'static str, String)>> {
    tools::install(&[("/usr/sbin/ipset", "ipset")])?;
    // The kubectl of conda-forge needs the loader of libraries, but `ldd` doesn't list it.
    let kubectl = ImageSpec::new("localhost/kubectl:1")
        .file(&cluster.kubectl, "bin/kubectl", 0o755)
        .libraries(Path::new("/bin/sh"))?;
    let metrics_server = servers::server("localhost/metrics-server:1", &tools::path("metrics-server")?);
    let (package, templates) = ("prometheus-alertmanager", "usr/share/prometheus");
    let program = tools::debian_server(package, "usr/bin/prometheus-alertmanager")?;
    let alertmanager = servers::server("localhost/alertmanager:1", &program).libraries(&program)?;
    let alertmanager = alertmanager.directory(&tools::debian_server(package, templates)?, templates)?;
    for spec in [kubectl, metrics_server, alertmanager] {
        cluster.load_image(&image::build(&spec)?)?;
    }
    let flux_crds = |name: &str| -> Result<String> {
        Ok(format!(
            "{}/config/crd/bases",
            tools::module_source("flux", &format!("github.com/fluxcd/{name}"))?.display()
        ))
    };
    let rollouts = tools::module_source("argo-rollouts", "github.com/argoproj/argo-rollouts")?;
    let mut variables = vec![
        ("SOAK_TEST_ARGO_ROLLOUTS_CRDS", format!("{}/manifests/crds", rollouts.display())),
        ("SOAK_TEST_FLUX_CRDS", format!("{}:{}", flux_crds("source-controller")?, flux_crds("kustomize-controller")?)),
        ("SOAK_TEST_NODE_NETWORK", cluster.network().display().to_string()),
    ];
    for (variable, program) in [
        ("SOAK_TEST_ARGO_ROLLOUTS", "rollouts-controller"),
        ("SOAK_TEST_FLUX_KUSTOMIZE", "kustomize-controller"),
        ("SOAK_TEST_FLUX_SOURCE", "source-controller"),
        ("SOAK_TEST_KUBE_ROUTER", "kube-router"),
        ("SOAK_TEST_OTELCOL", "otelcol"),
    ] {
        variables.push((variable, tools::path(program)?.display().to_string()));
    }
    Ok(variables)
}
