//! Installs the service, its database, its monitoring and the templates.

use std::fs;

use anyhow::{Context, Result};
use regex::Regex;
use serde_json::json;

use super::{NAME, Session, directory};
use crate::{images::image, operator};

const SERVERS: [&str; 5] = ["postgres", "object-store", "prometheus", "alertmanager", "jaeger"];

pub fn install(session: &Session) -> Result<()> {
    let Session { cluster, kubectl, .. } = session;
    operator::install_crds(cluster)?;
    cluster.apply(&fs::read_to_string(directory().join("manifests/helpers.yaml"))?)?;
    cluster.apply(&render(session)?)?;
    eprintln!("waiting for the database, the monitoring and the service");
    SERVERS.into_iter().try_for_each(|name| session.wait_for(name))?;
    // The pods may have an earlier image of the same name, or may have restarted while the database was missing.
    kubectl.run(&["delete", "pods", "--selector=app=chunker"])?;
    ["chunker", "chunker-baseline"].into_iter().try_for_each(|name| session.wait_for(name))?;
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "alertmanager", "namespace": NAME},
        "stringData": {"url": session.url("alertmanager")?},
    });
    kubectl.apply(&secret.to_string())?;
    image::files(&directory().join("templates"))?.iter().try_for_each(|path| kubectl.apply(&fs::read_to_string(path)?))
}

/// Returns the manifests of the kustomization.
fn render(session: &Session) -> Result<String> {
    let copy = session.output.join("manifests");
    for source in image::files(&directory())? {
        let target = copy.join(source.strip_prefix(directory())?);
        fs::create_dir_all(target.parent().context("the file has no directory")?)?;
        if session.fast && source.extension().is_some_and(|extension| extension == "yml") {
            fs::write(target, speed_up(&fs::read_to_string(source)?)?)?;
        } else {
            fs::copy(source, target)?;
        }
    }
    session.cluster.run(&["kustomize", &copy.to_string_lossy()])
}

/// Returns a configuration of Prometheus in which rules wait for seconds instead of minutes, with matching intervals and ranges.
fn speed_up(configuration: &str) -> Result<String> {
    let configuration = configuration.replace("interval: 15s", "interval: 2s").replace("[5m]", "[10s]");
    Ok(Regex::new(r"for: (\d+)m")?.replace_all(&configuration, "for: ${1}s").into_owned())
}
