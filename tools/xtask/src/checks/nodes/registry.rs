//! Registry with a login, on the loopback interface of each node.

use std::{fs, path::Path, process::Command};

use anyhow::Result;
use serde_json::json;

use super::{output, tenant::wait};
use crate::{cluster::Running, kubectl::Kubectl, tools};

const ADDRESS: &str = "localhost:5000";
const USER: &str = "soak";
const PASSWORD: &str = "only-for-tests";
/// With this tag, the kubelet asks the registry for each container, even if the node has the image.
pub(super) const TAG: &str = "latest";

pub(super) const OPERATOR: Image = Image { owner: "platform", name: "soak-operator" };
pub(super) const K6: Image = Image { owner: "team", name: "k6" };

/// Image in the registry.
#[derive(Clone, Copy)]
pub(super) struct Image {
    /// Directory in the registry, and name of the Secret that applies only to this directory.
    pub(super) owner: &'static str,
    name: &'static str,
}

impl Image {
    pub(super) fn repository(self) -> String {
        format!("{ADDRESS}/{}/{}", self.owner, self.name)
    }

    /// Creates the pull secret in the namespace of `kubectl`.
    pub(super) fn create_secret(self, kubectl: &Kubectl) -> Result<()> {
        let server = format!("--docker-server={ADDRESS}/{}", self.owner);
        let login = ["--docker-username", USER, "--docker-password", PASSWORD];
        kubectl.run(&[&["create", "secret", "docker-registry", self.owner, &server], &login[..]].concat()).map(drop)
    }
}

/// Starts the servers, which share one directory.
pub(super) fn start(cluster: &Running) -> Result<()> {
    let directory = cluster.volumes().join("registry");
    let (passwords, config) = (directory.join("passwords"), directory.join("config.json"));
    fs::create_dir_all(&directory)?;
    tools::install(&[("/usr/bin/htpasswd", "apache2-utils")])?;
    fs::write(&passwords, output(Command::new("htpasswd").args(["-nbB", USER, PASSWORD]))?)?;
    let settings = json!({
        "version": "0.1",
        "http": {"addr": ADDRESS},
        "storage": {"filesystem": {"rootdirectory": directory}},
        "auth": {"htpasswd": {"realm": "tests", "path": passwords}},
    });
    fs::write(&config, settings.to_string())?;
    let program = tools::debian_server("docker-registry", "usr/bin/docker-registry")?;
    cluster.start_registry(&program, &["serve".into(), config.display().to_string()])
}

/// Pushes an OCI archive, as soon as the registry listens.
pub(super) fn push(cluster: &Running, archive: &Path, image: Image) -> Result<()> {
    let mut skopeo = Command::new("nsenter");
    skopeo.arg(format!("--net={}", cluster.network().display())).arg(tools::debian("skopeo")?);
    skopeo.args(["copy", "--dest-tls-verify=false", &format!("--dest-creds={USER}:{PASSWORD}")]);
    skopeo.args([format!("oci-archive:{}", archive.display()), format!("docker://{}:{TAG}", image.repository())]);
    wait("the push of an image", || output(&mut skopeo).map(|_| true))
}
