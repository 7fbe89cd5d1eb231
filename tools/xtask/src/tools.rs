//! Go programs and Debian packages that clusters and tests need. Builds or installs them if they are missing.

use std::{
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail};
use sha2::{Digest, Sha256};

use crate::{
    go::{self, Prefer},
    workspace,
};

/// Go program. `tools/xtask/go/MODULE/go.mod` and `go.sum` pin the versions of its modules.
struct Tool {
    name: &'static str,
    /// Directory below `tools/xtask/go`.
    module: &'static str,
    package: &'static str,
}

const fn tool(name: &'static str, module: &'static str, package: &'static str) -> Tool {
    Tool { name, module, package }
}

/// All Go programs.
const TOOLS: &[Tool] = &[
    tool("kube-apiserver", "kubernetes", "k8s.io/kubernetes/cmd/kube-apiserver"),
    tool("kube-controller-manager", "kubernetes", "k8s.io/kubernetes/cmd/kube-controller-manager"),
    tool("kube-scheduler", "kubernetes", "k8s.io/kubernetes/cmd/kube-scheduler"),
    tool("kubelet", "kubernetes", "k8s.io/kubernetes/cmd/kubelet"),
    tool("kube-proxy", "kubernetes", "k8s.io/kubernetes/cmd/kube-proxy"),
    tool("kubectl", "kubernetes", "k8s.io/kubernetes/cmd/kubectl"),
    tool("etcd", "etcd", "go.etcd.io/etcd/server/v3"),
    tool("etcdctl", "etcdctl", "go.etcd.io/etcd/etcdctl/v3"),
    tool("etcdutl", "etcdutl", "go.etcd.io/etcd/etcdutl/v3"),
    tool("containerd", "containerd", "github.com/containerd/containerd/v2/cmd/containerd"),
    tool("containerd-shim-runc-v2", "containerd", "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2"),
    tool("ctr", "containerd", "github.com/containerd/containerd/v2/cmd/ctr"),
    tool("coredns", "coredns", "."),
    tool("kwok", "kwok", "sigs.k8s.io/kwok/cmd/kwok"),
    tool("helm", "helm", "helm.sh/helm/v4/cmd/helm"),
    tool("otelcol", "otelcol", "."),
    tool("rollouts-controller", "argo-rollouts", "github.com/argoproj/argo-rollouts/cmd/rollouts-controller"),
    tool("source-controller", "flux", "github.com/fluxcd/source-controller"),
    tool("kustomize-controller", "flux", "github.com/fluxcd/kustomize-controller"),
    tool("metrics-server", "metrics-server", "sigs.k8s.io/metrics-server/cmd/metrics-server"),
    tool("kube-router", "kube-router", "github.com/cloudnativelabs/kube-router/v2/cmd/kube-router"),
    tool("vegeta", "vegeta", "github.com/tsenart/vegeta/v12"),
    tool("versitygw", "versitygw", "github.com/versity/versitygw/cmd/versitygw"),
    tool("toxiproxy-server", "toxiproxy", "github.com/Shopify/toxiproxy/v2/cmd/server"),
];

/// Programs of a control plane.
pub const CONTROL_PLANE: &[&str] = &["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl"];
/// Additional programs of a node.
pub const NODE: &[&str] =
    &["kubelet", "kube-proxy", "containerd", "containerd-shim-runc-v2", "ctr", "coredns", "etcdctl"];
/// Debian packages of a node. Each package is missing if its file does not exist.
const PACKAGES: &[(&str, &str)] = &[
    ("/usr/sbin/runc", "runc"),
    ("/usr/lib/cni/bridge", "containernetworking-plugins"),
    ("/usr/sbin/iptables", "iptables"),
    ("/usr/sbin/ip", "iproute2"),
    ("/usr/sbin/conntrack", "conntrack"),
    ("/bin/busybox", "busybox-static"),
];
/// Maximum time to wait for another process that installs packages.
const APT_LOCK_TIMEOUT: Duration = Duration::from_mins(10);
/// Latest version of Kubernetes on conda-forge.
const PREBUILT_KUBERNETES: &str = "1.34.3";
/// Version of Helm that is installed together with Kubernetes from conda-forge.
const PREBUILT_HELM: &str = "4.2.0";
/// Latest version of `CoreDNS` on conda-forge.
const PREBUILT_COREDNS: &str = "1.8.4";
/// Version of k6 on conda-forge.
const K6: &str = "1.2.3";
/// Version of oha on crates.io.
const OHA: &str = "1.17.0";

/// Version of Kubernetes that this process installs from conda-forge. If it is unset, Kubernetes is built from source.
static KUBERNETES: OnceLock<String> = OnceLock::new();

/// Selects a version of Kubernetes from conda-forge. Only the first call has an effect.
pub fn select_kubernetes(version: &str) {
    KUBERNETES.get_or_init(|| version.to_owned());
}

/// Selects Kubernetes from conda-forge if micromamba is installed.
pub fn prefer_prebuilt_kubernetes() {
    if is_installed("micromamba") {
        select_kubernetes(PREBUILT_KUBERNETES);
    }
}

/// Whether containerd comes from Debian. Tests build the current version instead, because 1.6 can lose the end of a log on a busy machine.
static USES_PACKAGES: AtomicBool = AtomicBool::new(false);

fn is_prebuilt() -> bool {
    KUBERNETES.get().is_some_and(|version| version == PREBUILT_KUBERNETES)
}

/// Selects containerd from Debian if Kubernetes comes from conda-forge.
pub fn prefer_packaged_node() {
    USES_PACKAGES.store(is_prebuilt(), Ordering::Relaxed);
}

/// Returns the path of a program from a package, or `None` if it has no suitable package.
fn packaged(tool: &Tool) -> Option<Result<PathBuf>> {
    match tool.module {
        "containerd" if USES_PACKAGES.load(Ordering::Relaxed) => {
            Some(debian_server("containerd", &format!("usr/bin/{}", tool.name)))
        }
        "coredns" if is_prebuilt() => Some(install_from_conda("coredns", PREBUILT_COREDNS, "coredns")),
        _ => None,
    }
}

/// Returns the cache directory, which all checkouts share.
pub fn cache() -> PathBuf {
    let base = env::var_os("XDG_CACHE_HOME").map(PathBuf::from);
    let home = || PathBuf::from(env::var_os("HOME").unwrap_or_else(|| "/root".into())).join(".cache");
    base.unwrap_or_else(home).join("soak-operator")
}

/// Returns the path of a Go program. Builds it if it is missing or outdated.
pub fn path(name: &str) -> Result<PathBuf> {
    let tool = find(name)?;
    if let Some(version) = KUBERNETES.get().filter(|_| tool.module == "kubernetes") {
        // Older versions lack the package that combines all programs.
        let package = match name {
            _ if version == PREBUILT_KUBERNETES => "kubernetes",
            "kubectl" => "kubernetes-client",
            _ => "kubernetes-server",
        };
        return install_from_conda(package, version, name);
    }
    // The etcd of conda-forge and of Debian 12 is too old for streaming lists, so it is always built.
    if KUBERNETES.get().is_some() && name == "helm" {
        return install_from_conda("kubernetes-helm", PREBUILT_HELM, name);
    }
    match packaged(tool) {
        Some(Ok(binary)) => return Ok(binary),
        Some(Err(error)) => eprintln!("  no package of {name} is available: {error:#}"),
        None => {}
    }
    let binary = binary_of(tool)?;
    if !binary.exists() {
        eprintln!("building {name}");
        let (start, directory) = (Instant::now(), workspace::root().join("tools/xtask/go").join(tool.module));
        build_one(tool, &directory, &binary).with_context(|| format!("failed to build {name}"))?;
        eprintln!("  {name}: {:.0} s", start.elapsed().as_secs_f64());
    }
    Ok(binary)
}

/// Returns the path that a Go program has after it was built.
fn binary_of(tool: &Tool) -> Result<PathBuf> {
    Ok(cache().join("bin").join(format!("{}-{}", tool.name, source_digest(tool)?)).join(tool.name))
}

/// Returns the directory with links to the programs.
pub fn links() -> PathBuf {
    let suffix = if USES_PACKAGES.load(Ordering::Relaxed) { "-packaged" } else { "" };
    cache().join("bin").join(format!("{}{suffix}", KUBERNETES.get().map_or("current", String::as_str)))
}

/// Builds missing and outdated programs, and prints progress to stderr. Returns the directory with links to them.
pub fn build(names: &[&str]) -> Result<PathBuf> {
    let directory = links();
    fs::create_dir_all(&directory)?;
    for name in names {
        let binary = path(name)?;
        let link = directory.join(name);
        if fs::read_link(&link).ok().as_deref() != Some(&binary) {
            let _ = fs::remove_file(&link);
            std::os::unix::fs::symlink(&binary, &link)?;
        }
    }
    Ok(directory)
}

/// Returns the names of all Go programs.
pub fn names() -> Vec<&'static str> {
    TOOLS.iter().map(|tool| tool.name).collect()
}

fn find(name: &str) -> Result<&'static Tool> {
    TOOLS
        .iter()
        .find(|tool| tool.name == name)
        .with_context(|| format!("program {name} does not exist; must be one of {}", names().join(", ")))
}

/// Returns a digest of a program's module versions, and of its source if this repository has it.
fn source_digest(tool: &Tool) -> Result<String> {
    let directory = workspace::root().join("tools/xtask/go").join(tool.module);
    let sources: &[&str] = if tool.package == "." { &["main.go"] } else { &[] };
    let mut hash = Sha256::new();
    for file in ["go.mod", "go.sum"].iter().chain(sources) {
        let path = directory.join(file);
        hash.update(fs::read(&path).with_context(|| format!("failed to read {}", path.display()))?);
    }
    Ok(hex::encode(&hash.finalize()[..6]))
}

fn build_one(tool: &Tool, directory: &Path, binary: &Path) -> Result<()> {
    go::download(directory)?;
    let version = kubernetes_version(directory)?;
    let flags = format!(
        "-s -w -X k8s.io/component-base/version.gitVersion=v{version} -X k8s.io/component-base/version.gitMajor=1 -X k8s.io/component-base/version.gitMinor=37"
    );
    let new = binary.with_extension("new");
    fs::create_dir_all(binary.parent().context("the program has no directory")?)?;
    // Kubernetes is the busiest program of a cluster, and a benchmark compares the built-in generator with vegeta.
    let prefer = if matches!(tool.module, "kubernetes" | "vegeta") { Prefer::FastProgram } else { Prefer::FastBuild };
    go::compile("build", directory, prefer, &["-ldflags", &flags, "-o", &new.to_string_lossy(), tool.package])?;
    // Rename only complete programs.
    fs::rename(&new, binary)?;
    Ok(())
}

fn kubernetes_version(directory: &Path) -> Result<String> {
    let text = fs::read_to_string(directory.join("go.mod"))?;
    let line = text.lines().find(|line| line.contains("k8s.io/kubernetes v"));
    Ok(line
        .and_then(|line| line.split(" v").nth(1))
        .map_or_else(|| "0.0.0".into(), |rest| rest.split_whitespace().next().unwrap_or_default().to_owned()))
}

/// Installs missing Debian packages of a node. Requires root.
pub fn install_packages() -> Result<()> {
    install(PACKAGES)
}

/// Installs the Debian packages whose file does not exist. Requires root.
pub fn install(packages: &[(&str, &str)]) -> Result<()> {
    let missing: Vec<&str> =
        packages.iter().filter(|(binary, _)| !Path::new(binary).exists()).map(|(_, package)| *package).collect();
    if missing.is_empty() {
        return Ok(());
    }
    eprintln!("installing {}", missing.join(", "));
    apt(&["update"])?;
    let mut arguments = vec!["install", "-y", "--no-install-recommends"];
    arguments.extend(missing);
    apt(&arguments)
}

/// Returns the path of Prometheus.
pub fn prometheus() -> Result<PathBuf> {
    debian_server("prometheus", "usr/bin/prometheus")
}

/// Returns the path of promtool. After Debian 12, and in Ubuntu 24.04, it has its own package.
pub fn promtool() -> Result<PathBuf> {
    let bundled = prometheus()?.with_file_name("promtool");
    if bundled.exists() { Ok(bundled) } else { debian_server("promtool", "usr/bin/promtool") }
}

/// Returns a sysroot with the standard library of the installed Rust compiler for another target.
pub fn rust_standard_library(target: &str) -> Result<PathBuf> {
    let output = String::from_utf8(Command::new("rustc").arg("--version").output()?.stdout)?;
    let version = output.split(' ').nth(1).context("rustc printed no version")?;
    conda_prefix(&format!("rust-std-{target}"), version, "lib/rustlib")
}

/// Returns the directory with the source of a Go module that `tools/xtask/go/WRAPPER/go.mod` requires.
pub fn module_source(wrapper: &str, module: &str) -> Result<PathBuf> {
    let directory = workspace::root().join("tools/xtask/go").join(wrapper);
    go::download(&directory)?;
    Ok(go::run(&directory, &["list", "-m", "-f={{.Dir}}", module])?.trim().into())
}

/// Returns the path of nginx.
pub fn nginx() -> Result<PathBuf> {
    debian_server("nginx", "usr/sbin/nginx")
}

/// Returns the path of k6.
pub fn k6() -> Result<PathBuf> {
    install_from_conda("k6", K6, "k6")
}

/// Returns the path of oha. Builds it if it is missing.
pub fn oha() -> Result<PathBuf> {
    let prefix = cache().join(format!("bin/oha-{OHA}"));
    let binary = prefix.join("target/release/oha");
    if !binary.exists() {
        eprintln!("building oha");
        // `cargo install` would select a version of easy-cast that needs a newer compiler.
        let dependencies = format!("oha = '={OHA}'\neasy-cast = {{ version = '=0.5.4', default-features = false }}");
        let manifest = format!(
            "package = {{ name = 'tools', edition = '2024' }}\nlib.path = 'lib.rs'\n[dependencies]\n{dependencies}\n[workspace]\n"
        );
        fs::create_dir_all(&prefix)?;
        fs::write(prefix.join("Cargo.toml"), manifest)?;
        run_in(
            &prefix,
            "cargo",
            &["build", "--quiet", "--release", "--package=oha", "--bin=oha", "--target-dir=target"],
        )?;
    }
    Ok(binary)
}

/// Returns the path of a file in a Debian package. Unpacks the package into the cache, because installing it would start a service.
pub fn debian_server(package: &str, file: &str) -> Result<PathBuf> {
    let directory = cache().join(format!("bin/{package}-debian"));
    let binary = directory.join(file);
    if binary.exists() {
        return Ok(binary);
    }
    fs::create_dir_all(&directory)?;
    update_package_lists()?;
    run_in(&directory, "apt-get", &["download", package])?;
    let package = fs::read_dir(&directory)?
        .filter_map(|entry| Some(entry.ok()?.path()))
        .find(|path| path.extension().is_some_and(|extension| extension == "deb"))
        .context("apt-get downloaded no package")?;
    run_in(&directory, "dpkg-deb", &["-x", &package.display().to_string(), "."])?;
    fs::remove_file(package)?;
    Ok(binary)
}

/// Updates the lists of Debian's packages. Without root, the present ones must do.
pub fn update_package_lists() -> Result<()> {
    if nix::unistd::geteuid().is_root() { apt(&["update"]) } else { Ok(()) }
}

/// Returns the command for a program that Debian doesn't have. Installs it from conda-forge unless it is in the PATH.
pub fn conda(name: &str, version: &str) -> Result<String> {
    Ok(if is_installed(name) {
        name.to_owned()
    } else {
        install_from_conda(name, version, name)?.display().to_string()
    })
}

fn is_installed(program: &str) -> bool {
    Command::new(program).arg("--version").output().is_ok()
}

/// Returns the path of a program from a package of conda-forge. Installs the package if it is missing.
pub fn install_from_conda(package: &str, version: &str, program: &str) -> Result<PathBuf> {
    let binary = format!("bin/{program}");
    Ok(conda_prefix(package, version, &binary)?.join(binary))
}

/// Returns the directory of a package of conda-forge. Installs the package if the directory lacks `file`.
fn conda_prefix(package: &str, version: &str, file: &str) -> Result<PathBuf> {
    let prefix = cache().join(format!("bin/{package}-{version}"));
    if !prefix.join(file).exists() {
        eprintln!("installing {package} {version} from conda-forge");
        let (prefix, spec) = (format!("--prefix={}", prefix.display()), format!("{package}={version}"));
        workspace::run("micromamba", &["create", "--quiet", "--yes", &prefix, "--channel=conda-forge", &spec], &[])
            .with_context(|| format!("failed to install {package} {version} with micromamba"))?;
    }
    Ok(prefix)
}

/// Returns the path of a program. Installs the Debian package of the same name if it is missing.
pub fn debian(name: &str) -> Result<PathBuf> {
    let binary = Path::new("/usr/bin").join(name);
    if !binary.exists() {
        apt(&["update"])?;
        apt(&["install", "--yes", "--no-install-recommends", name])?;
    }
    Ok(binary)
}

fn run_in(directory: &Path, program: &str, arguments: &[&str]) -> Result<()> {
    let status = Command::new(program)
        .args(arguments)
        .current_dir(directory)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .status()
        .with_context(|| format!("failed to start {program}; this requires Debian"))?;
    if !status.success() {
        bail!("{program} {} failed with {status}", arguments.join(" "));
    }
    Ok(())
}

/// Runs `apt-get`. Waits while another process has its lock, as the automatic updates of a new machine do.
fn apt(arguments: &[&str]) -> Result<()> {
    let (deadline, mut has_waited) = (Instant::now() + APT_LOCK_TIMEOUT, false);
    loop {
        let output = Command::new("apt-get")
            .args(arguments)
            .envs([("DEBIAN_FRONTEND", "noninteractive"), ("LC_ALL", "C")])
            .stdin(Stdio::null())
            .output()
            .context("failed to start apt-get; install the packages manually")?;
        let error = String::from_utf8_lossy(&output.stderr);
        if output.status.success() {
            return Ok(());
        }
        // All errors have the same exit code, and the option DPkg::Lock::Timeout doesn't apply to the lock of `update`.
        if !error.contains("Could not get lock") || Instant::now() > deadline {
            bail!("apt-get {}: {error}", arguments.join(" "));
        }
        if !std::mem::replace(&mut has_waited, true) {
            eprintln!("  waiting for apt-get: {}", error.lines().next().unwrap_or_default());
        }
        thread::sleep(Duration::from_secs(2));
    }
}
