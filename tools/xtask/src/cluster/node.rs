//! Real node: containerd, kubelet and kube-proxy in its network namespace, and the cluster DNS.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use anyhow::{Context, Result, bail};

use super::{
    control_plane::kubectl,
    daemon::{Daemon, wait},
    layout::Node,
};
use crate::{
    images::image::{self, ImageSpec},
    workspace,
};

/// Daemons of the node, in the order in which they start.
pub const DAEMONS: [&str; 3] = ["containerd", "kubelet", "kube-proxy"];

const LIMIT: Duration = Duration::from_mins(1);
const NAMESPACE: &str = "k8s.io";

/// Starts all daemons that don't run, loads images, and waits until the node is ready.
pub fn start(node: Node<'_>, bin: &Path, path: &str, images: &[PathBuf]) -> Result<()> {
    let (name, directory) = (node.name(), node.directory());
    fs::create_dir_all(node.run())?;
    fs::create_dir_all(directory.join("cni"))?;
    for controller in cgroups()? {
        fs::create_dir_all(controller.join(node.netns()))?;
    }
    for (file, text) in [
        ("cni/10-soak.conflist", cni_config(node)),
        ("containerd.toml", if is_containerd_1(bin) { containerd_1_config(node) } else { containerd_config(node) }),
        ("kubelet.yaml", kubelet_config(node)),
        ("kube-proxy.yaml", kube_proxy_config(node)),
    ] {
        fs::write(directory.join(file), text)?;
    }
    let directory = directory.display();
    let run =
        |name: &'static str, arguments: Vec<String>| Daemon::on(node, name).start(&bin.join(name), &arguments, path);
    run("containerd", vec!["-c".into(), format!("{directory}/containerd.toml")])?;
    wait("containerd", LIMIT, &[Daemon::on(node, "containerd")], || ctr(node, bin, &["version"]).is_ok())?;
    images.iter().try_for_each(|image| load(node, bin, image))?;
    let mut kubelet = vec![
        format!("--config={directory}/kubelet.yaml"),
        format!("--kubeconfig={}/{}.kubeconfig", node.cluster.directory.display(), node.user()),
        format!("--hostname-override={name}"),
        format!("--root-dir={directory}/kubelet"),
        format!("--node-ip={}", node.address()),
    ];
    kubelet.extend(node.zone().map(|zone| format!("--node-labels=topology.kubernetes.io/zone={zone}")));
    run("kubelet", kubelet)?;
    run("kube-proxy", vec![format!("--config={directory}/kube-proxy.yaml"), format!("--hostname-override={name}")])?;
    wait(&name, LIMIT, &DAEMONS.map(|daemon| Daemon::on(node, daemon)), || {
        kubectl(node.cluster, bin, &["wait", "--for=condition=Ready", &format!("node/{name}"), "--timeout=1s"])
    })
}

/// Starts the cluster DNS, and waits until it is ready.
pub fn start_dns(node: Node<'_>, bin: &Path) -> Result<()> {
    let layout = node.cluster;
    let dns = layout.path("coredns.yaml");
    fs::write(&dns, include_str!("coredns.yaml").replace("DNS_ADDRESS", &layout.dns_service()))?;
    if !kubectl(layout, bin, &["apply", "--server-side", "-f", &dns.display().to_string()]) {
        bail!("failed to apply the cluster DNS");
    }
    wait("cluster DNS", LIMIT, &DAEMONS.map(|daemon| Daemon::on(node, daemon)), || {
        kubectl(layout, bin, &["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=1s"])
    })
}

/// Loads an image into containerd.
pub fn load(node: Node<'_>, bin: &Path, tar: &Path) -> Result<()> {
    // containerd 1 always imports locally, and version 1.6 lacks the option.
    let local = (!is_containerd_1(bin)).then_some("--local");
    ctr(node, bin, &[&["images", "import"], local.as_slice(), &[&tar.display().to_string()]].concat())
        .map(|_| ())
        .with_context(|| format!("failed to import {}", tar.display()))
}

fn is_containerd_1(bin: &Path) -> bool {
    Command::new(bin.join("ctr"))
        .arg("--version")
        .output()
        .is_ok_and(|it| String::from_utf8_lossy(&it.stdout).contains(" 1."))
}

/// Runs the client of containerd and returns its output.
pub fn ctr(node: Node<'_>, bin: &Path, arguments: &[&str]) -> Result<String> {
    let socket = node.run().join("containerd.sock");
    let output = Command::new(bin.join("ctr"))
        .arg("-a")
        .arg(socket)
        .args(["-n", NAMESPACE])
        .args(arguments)
        .stdin(Stdio::null())
        .output()?;
    if !output.status.success() {
        bail!("ctr {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Builds the images that are loaded into each cluster.
pub fn base_images(bin: &Path) -> Result<Vec<PathBuf>> {
    let busybox = Path::new("/bin/busybox");
    let mut shell = ImageSpec::new("localhost/busybox:1").file(busybox, "bin/busybox", 0o755).command(&["sh"]);
    let mut etcd = ImageSpec::new("localhost/etcd:1").file(busybox, "bin/busybox", 0o755).command(&["etcd"]);
    let applets = Command::new(busybox).arg("--list").output().context("failed to start busybox")?;
    for applet in String::from_utf8(applets.stdout)?.lines().filter(|applet| *applet != "busybox") {
        shell = shell.link(&format!("bin/{applet}"), "busybox");
        etcd = etcd.link(&format!("bin/{applet}"), "busybox");
    }
    etcd = etcd.file(&bin.join("etcd"), "bin/etcd", 0o755).file(&bin.join("etcdctl"), "bin/etcdctl", 0o755);
    let pause = build_pause()?;
    [
        ImageSpec::new("localhost/pause:1").file(&pause, "pause", 0o755).entrypoint(&["/pause"]),
        ImageSpec::new("localhost/coredns:1").file(&bin.join("coredns"), "coredns", 0o755).entrypoint(&["/coredns"]),
        shell,
        etcd,
    ]
    .iter()
    .map(image::build)
    .collect()
}

/// Builds the program of pod sandboxes, which waits for signals and reaps orphaned processes.
fn build_pause() -> Result<PathBuf> {
    let binary = crate::tools::cache().join("bin/pause");
    if !binary.exists() {
        fs::create_dir_all(crate::tools::cache().join("bin"))?;
        let source = workspace::root().join("tools/xtask/src/cluster/pause.c");
        // Rust also needs a C compiler to link.
        run(Command::new("cc").args(["-static", "-Os", "-o"]).arg(&binary).arg(source))?;
    }
    Ok(binary)
}

/// Gives all pods of a node together the CPU weight of a number of processes.
pub fn set_cpu_weight(node: Node<'_>, processes: u32) -> Result<()> {
    for controller in cgroups()? {
        for (name, per_process) in [("cpu.shares", 1_024), ("cpu.weight", 100)] {
            let file = controller.join(node.netns()).join(name);
            if file.exists() {
                fs::write(file, (processes * per_process).to_string())?;
            }
        }
    }
    Ok(())
}

/// Returns the mounted cgroup hierarchies.
pub fn cgroups() -> Result<Vec<PathBuf>> {
    let root = Path::new("/sys/fs/cgroup");
    if root.join("cgroup.controllers").exists() {
        return Ok(vec![root.to_owned()]);
    }
    let mut controllers = Vec::new();
    for entry in fs::read_dir(root)? {
        let entry = entry?;
        // Skip symbolic links, such as `cpu` for `cpu,cpuacct`.
        if entry.file_type()?.is_dir() {
            controllers.push(entry.path());
        }
    }
    Ok(controllers)
}

/// Runs a program and waits until it exits.
pub fn run(command: &mut Command) -> Result<()> {
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("failed to start {command:?}"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

fn cni_config(node: Node<'_>) -> String {
    serde_json::json!({
        "cniVersion": "1.0.0",
        "name": node.netns(),
        "plugins": [
            {
                // Pods keep their addresses on the way to other nodes, as Kubernetes requires.
                "type": "bridge", "bridge": "soakbr", "isGateway": true, "ipMasq": node.cluster.node_count == 1, "hairpinMode": true,
                "ipam": {
                    "type": "host-local", "dataDir": node.directory().join("cni-state"),
                    "ranges": [[{"subnet": node.pods()}]], "routes": [{"dst": "0.0.0.0/0"}],
                },
            },
            {"type": "portmap", "capabilities": {"portMappings": true}},
        ],
    })
    .to_string()
}

fn containerd_config(node: Node<'_>) -> String {
    let (directory, run) = (node.directory(), node.run());
    let (directory, run) = (directory.display(), run.display());
    format!(
        "version = 3\nroot = \"{directory}/containerd\"\nstate = \"{run}\"\n[grpc]\n  address = \"{run}/containerd.sock\"\n\
         [plugins.'io.containerd.cri.v1.images'.pinned_images]\n  sandbox = \"localhost/pause:1\"\n\
         [plugins.'io.containerd.cri.v1.runtime']\n  restrict_oom_score_adj = true\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]\n  runtime_type = \"io.containerd.runc.v2\"\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]\n  BinaryName = \"/usr/sbin/runc\"\n  SystemdCgroup = false\n\
         [plugins.'io.containerd.cri.v1.runtime'.cni]\n  bin_dirs = [\"/usr/lib/cni\"]\n  conf_dir = \"{directory}/cni\"\n"
    )
}

fn containerd_1_config(node: Node<'_>) -> String {
    let (directory, run) = (node.directory(), node.run());
    let (directory, run) = (directory.display(), run.display());
    format!(
        "version = 2\nroot = \"{directory}/containerd\"\nstate = \"{run}\"\n[grpc]\n  address = \"{run}/containerd.sock\"\n\
         [plugins.'io.containerd.grpc.v1.cri']\n  sandbox_image = \"localhost/pause:1\"\n  restrict_oom_score_adj = true\n\
         [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc]\n  runtime_type = \"io.containerd.runc.v2\"\n\
         [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc.options]\n  BinaryName = \"/usr/sbin/runc\"\n  SystemdCgroup = false\n\
         [plugins.'io.containerd.grpc.v1.cri'.cni]\n  bin_dir = \"/usr/lib/cni\"\n  conf_dir = \"{directory}/cni\"\n"
    )
}

fn kubelet_config(node: Node<'_>) -> String {
    let (directory, run) = (node.directory(), node.run());
    format!(
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\naddress: {address}\n\
         authentication: {{anonymous: {{enabled: false}}, webhook: {{enabled: true}}, x509: {{clientCAFile: {pki}/ca.crt}}}}\n\
         authorization: {{mode: Webhook}}\ntlsCertFile: {pki}/{user}.crt\ntlsPrivateKeyFile: {pki}/{user}.key\n\
         containerRuntimeEndpoint: unix://{run}/containerd.sock\npodLogsDir: {directory}/podlogs\nstaticPodPath: \"\"\n\
         clusterDNS: [{dns}]\nclusterDomain: cluster.local\ncgroupDriver: cgroupfs\ncgroupRoot: /{netns}\nfailCgroupV1: false\nfailSwapOn: false\n\
         enforceNodeAllocatable: []\nlocalStorageCapacityIsolation: false\nmaxPods: 200\nserializeImagePulls: false\n\
         evictionHard: {{memory.available: 50Mi, nodefs.available: \"1%\", imagefs.available: \"1%\"}}\n",
        address = node.address(),
        directory = directory.display(),
        pki = node.cluster.path("pki").display(),
        user = node.user(),
        run = run.display(),
        dns = node.cluster.dns_service(),
        netns = node.netns(),
    )
}

fn kube_proxy_config(node: Node<'_>) -> String {
    format!(
        "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: iptables\n\
         clientConnection: {{kubeconfig: {directory}/kube-proxy.kubeconfig}}\nclusterCIDR: {pods}\nconntrack: {{maxPerCore: 0}}\nnodePortAddresses: [\"{address}/32\"]\n",
        directory = node.cluster.directory.display(),
        pods = node.cluster.pods(),
        address = node.address(),
    )
}
