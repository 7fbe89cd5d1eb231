//! Installs the product as a user does, outside of the checkout, and executes a run: the packaged chart on a new cluster, and the plugin
//! from the last commit.

use std::{
    env, fs,
    path::Path,
    process::{self, Stdio},
};

use anyhow::{Context, Result, ensure};

use crate::{cluster::Running, images::operator_image, tools, workspace};

/// Runs the test on a cluster that has no CRDs of the operator.
pub fn run(cluster: &Running) -> Result<()> {
    cluster.load_image(&operator_image::for_tests()?)?;
    let directory = env::temp_dir().join(format!("soak-installation-{}", process::id()));
    fs::create_dir_all(&directory)?;
    let result = install_and_soak(cluster, &directory);
    fs::remove_dir_all(&directory)?;
    result
}

fn install_and_soak(cluster: &Running, directory: &Path) -> Result<()> {
    let programs = tools::build(&["helm", "kubectl"])?;
    let path = format!("{}/bin:{}:{}", directory.display(), programs.display(), env::var("PATH")?);
    let shell = |script: &str| -> Result<String> {
        eprintln!("$ {script}");
        let mut command = workspace::command("bash", &["-euo", "pipefail", "-c", script], &[("PATH", &path)]);
        command
            .env("KUBECONFIG", &cluster.kubeconfig)
            .env("CHECKOUT", workspace::root())
            .env("TARGET", workspace::target());
        let output =
            command.current_dir(directory).stderr(Stdio::inherit()).output().context("failed to start bash")?;
        let text = String::from_utf8(output.stdout)?;
        ensure!(output.status.success(), "`{script}` failed with {}:\n{text}", output.status);
        Ok(text)
    };
    // The target directory of the checkout already has most dependencies.
    shell(
        r#"cargo install --quiet --git "file://$CHECKOUT" --rev "$(git -C "$CHECKOUT" rev-parse HEAD)" --debug --locked --root . --target-dir "$TARGET" kubectl-soak"#,
    )?;
    shell(r#"helm package "$CHECKOUT/charts/soak-operator""#)?;
    shell("kubectl create namespace shop && kubectl label namespace shop soak.dev/injection=allowed")?;
    let (repository, tag) = operator_image::REFERENCE.split_once(':').context("the image has no tag")?;
    let values = format!("image: {{repository: {repository}, tag: {tag}}}\nrbac: {{tenantNamespaces: [shop]}}\n");
    fs::write(directory.join("values.yaml"), values)?;
    shell("helm install soak-operator soak-operator-*.tgz -n soak-system --create-namespace -f values.yaml --wait")?;

    fs::write(directory.join("run.yaml"), include_str!("installation.yaml"))?;
    shell("kubectl soak rbac -f run.yaml | kubectl apply -f -")?;
    shell("kubectl soak run -f run.yaml --timeout 10m --report report")?;
    let cycles = shell("kubectl soak cycles first -n shop")?;
    ensure!(cycles.matches("Succeeded").count() == 2, "the run must have two successful cycles:\n{cycles}");
    shell("grep --quiet podKill report/report.html")?;
    shell("helm uninstall soak-operator -n soak-system --wait").map(drop)
}
