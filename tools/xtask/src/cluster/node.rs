//! Real node: containerd, kubelet and kube-proxy in the cluster's network namespace, and the cluster DNS.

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
    layout::Layout,
    pki::NODE,
};
use crate::{
    images::image::{self, ImageSpec},
    workspace,
};

/// Daemons of the node, in the order in which they start.
pub const DAEMONS: [&str; 3] = ["containerd", "kubelet", "kube-proxy"];

const LIMIT: Duration = Duration::from_mins(1);
const NAMESPACE: &str = "k8s.io";
/// Hardware address of the bridge, from the range for local use.
const BRIDGE_ADDRESS: &str = "02:73:6f:61:6b:01";

/// Creates the network namespace, its link to the host, and the bridge with the address of the node.
pub fn create_network(layout: &Layout) -> Result<()> {
    let (netns, (host, inner)) = (layout.netns(), layout.link());
    if !Path::new("/run/netns").join(&netns).exists() {
        ip(&["netns", "add", &netns])?;
    }
    if !Path::new("/sys/class/net").join(&host).exists() {
        ip(&["link", "add", &host, "type", "veth", "peer", "name", &inner, "netns", &netns])?;
    }
    ip(&["addr", "replace", &format!("{}/30", layout.host_address()), "dev", &host])?;
    ip(&["link", "set", &host, "up"])?;
    let ip_in_namespace = |arguments: &[&str]| {
        let mut all = vec!["-n", netns.as_str()];
        all.extend(arguments);
        ip(&all)
    };
    ip_in_namespace(&["addr", "replace", &format!("{}/30", layout.address()), "dev", &inner])?;
    ip_in_namespace(&["link", "set", "lo", "up"])?;
    ip_in_namespace(&["link", "set", &inner, "up"])?;
    ip_in_namespace(&["route", "replace", "default", "via", &layout.host_address()])?;
    if ip_in_namespace(&["link", "show", "soakbr"]).is_err() {
        ip_in_namespace(&["link", "add", "soakbr", "type", "bridge"])?;
    }
    // A bridge otherwise takes the lowest address of its ports. When a pod changed it, the other pods would lose their gateway for seconds.
    ip_in_namespace(&["link", "set", "soakbr", "address", BRIDGE_ADDRESS])?;
    ip_in_namespace(&["addr", "replace", &format!("{}/24", layout.node_address()), "dev", "soakbr"])?;
    ip_in_namespace(&["link", "set", "soakbr", "up"])?;
    run(Command::new("nsenter").arg(format!("--net=/run/netns/{netns}")).args([
        "sysctl",
        "-qw",
        "net.ipv4.ip_forward=1",
        // The bridge otherwise sends packets to a deleted pod for up to a minute, and a client without a timeout can wait for two.
        "net.ipv4.neigh.soakbr.base_reachable_time_ms=2000",
        "net.ipv4.neigh.soakbr.delay_first_probe_time=1",
    ]))?;
    // The host reaches pods and Services through the namespace, which has the rules of kube-proxy.
    for range in [layout.pods(), layout.services()] {
        ip(&["route", "replace", &range, "via", &layout.address(), "dev", &host])?;
    }
    Ok(())
}

/// Starts all daemons that don't run, loads the base images, and waits until the node is ready.
pub fn start(layout: &Layout, bin: &Path, path: &str) -> Result<()> {
    fs::create_dir_all(layout.run())?;
    fs::create_dir_all(layout.path("cni"))?;
    fs::create_dir_all(layout.path("manifests"))?;
    for controller in cgroups()? {
        fs::create_dir_all(controller.join(layout.netns()))?;
    }
    for (file, text) in [
        ("cni/10-soak.conflist", cni_config(layout)),
        ("containerd.toml", if is_containerd_1(bin) { containerd_1_config(layout) } else { containerd_config(layout) }),
        ("kubelet.yaml", kubelet_config(layout)),
        ("kube-proxy.yaml", kube_proxy_config(layout)),
    ] {
        fs::write(layout.path(file), text)?;
    }
    let directory = layout.directory.display();
    let run =
        |name: &'static str, arguments: Vec<String>| Daemon::new(layout, name).start(&bin.join(name), &arguments, path);
    run("containerd", vec!["-c".into(), format!("{directory}/containerd.toml")])?;
    wait("containerd", LIMIT, &[Daemon::new(layout, "containerd")], || ctr(layout, bin, &["version"]).is_ok())?;
    for image in base_images(bin)? {
        load(layout, bin, &image)?;
    }
    run(
        "kubelet",
        vec![
            format!("--config={directory}/kubelet.yaml"),
            format!("--kubeconfig={directory}/kubelet.kubeconfig"),
            format!("--hostname-override={NODE}"),
            format!("--root-dir={directory}/kubelet"),
            format!("--node-ip={}", layout.node_address()),
        ],
    )?;
    run("kube-proxy", vec![format!("--config={directory}/kube-proxy.yaml"), format!("--hostname-override={NODE}")])?;
    let daemons = DAEMONS.map(|name| Daemon::new(layout, name));
    wait("the node", LIMIT, &daemons, || {
        kubectl(layout, bin, &["wait", "--for=condition=Ready", &format!("node/{NODE}"), "--timeout=1s"])
    })?;
    let dns = layout.path("coredns.yaml");
    fs::write(&dns, include_str!("coredns.yaml").replace("DNS_ADDRESS", &layout.dns_service()))?;
    if !kubectl(layout, bin, &["apply", "--server-side", "-f", &dns.display().to_string()]) {
        bail!("failed to apply the cluster DNS");
    }
    wait("cluster DNS", LIMIT, &daemons, || {
        kubectl(layout, bin, &["-n", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=1s"])
    })
}

/// Loads an image into containerd.
pub fn load(layout: &Layout, bin: &Path, tar: &Path) -> Result<()> {
    // containerd 1 always imports locally, and version 1.6 lacks the option.
    let local = (!is_containerd_1(bin)).then_some("--local");
    ctr(layout, bin, &[&["images", "import"], local.as_slice(), &[&tar.display().to_string()]].concat())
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
pub fn ctr(layout: &Layout, bin: &Path, arguments: &[&str]) -> Result<String> {
    let socket = layout.run().join("containerd.sock");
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
fn base_images(bin: &Path) -> Result<Vec<PathBuf>> {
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

fn ip(arguments: &[&str]) -> Result<()> {
    run(Command::new("ip").args(arguments))
}

/// Runs a program and waits until it exits.
pub fn run(command: &mut Command) -> Result<()> {
    let output = command.stdin(Stdio::null()).output().with_context(|| format!("failed to start {command:?}"))?;
    if !output.status.success() {
        bail!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(())
}

fn cni_config(layout: &Layout) -> String {
    serde_json::json!({
        "cniVersion": "1.0.0",
        "name": layout.netns(),
        "plugins": [
            {
                "type": "bridge", "bridge": "soakbr", "isGateway": true, "ipMasq": true, "hairpinMode": true,
                "ipam": {
                    "type": "host-local", "dataDir": layout.path("cni-state"),
                    "ranges": [[{"subnet": layout.node_pods()}]], "routes": [{"dst": "0.0.0.0/0"}],
                },
            },
            {"type": "portmap", "capabilities": {"portMappings": true}},
        ],
    })
    .to_string()
}

fn containerd_config(layout: &Layout) -> String {
    let (directory, run) = (layout.directory.display(), layout.run());
    let run = run.display();
    format!(
        "version = 3\nroot = \"{directory}/containerd\"\nstate = \"{run}\"\n[grpc]\n  address = \"{run}/containerd.sock\"\n\
         [plugins.'io.containerd.cri.v1.images'.pinned_images]\n  sandbox = \"localhost/pause:1\"\n\
         [plugins.'io.containerd.cri.v1.runtime']\n  restrict_oom_score_adj = true\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc]\n  runtime_type = \"io.containerd.runc.v2\"\n\
         [plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.runc.options]\n  BinaryName = \"/usr/sbin/runc\"\n  SystemdCgroup = false\n\
         [plugins.'io.containerd.cri.v1.runtime'.cni]\n  bin_dirs = [\"/usr/lib/cni\"]\n  conf_dir = \"{directory}/cni\"\n"
    )
}

fn containerd_1_config(layout: &Layout) -> String {
    let (directory, run) = (layout.directory.display(), layout.run());
    let run = run.display();
    format!(
        "version = 2\nroot = \"{directory}/containerd\"\nstate = \"{run}\"\n[grpc]\n  address = \"{run}/containerd.sock\"\n\
         [plugins.'io.containerd.grpc.v1.cri']\n  sandbox_image = \"localhost/pause:1\"\n  restrict_oom_score_adj = true\n\
         [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc]\n  runtime_type = \"io.containerd.runc.v2\"\n\
         [plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc.options]\n  BinaryName = \"/usr/sbin/runc\"\n  SystemdCgroup = false\n\
         [plugins.'io.containerd.grpc.v1.cri'.cni]\n  bin_dir = \"/usr/lib/cni\"\n  conf_dir = \"{directory}/cni\"\n"
    )
}

fn kubelet_config(layout: &Layout) -> String {
    let (directory, run) = (layout.directory.display(), layout.run());
    format!(
        "apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\naddress: {address}\n\
         authentication: {{anonymous: {{enabled: false}}, webhook: {{enabled: true}}, x509: {{clientCAFile: {directory}/pki/ca.crt}}}}\n\
         authorization: {{mode: Webhook}}\ntlsCertFile: {directory}/pki/kubelet.crt\ntlsPrivateKeyFile: {directory}/pki/kubelet.key\n\
         containerRuntimeEndpoint: unix://{run}/containerd.sock\npodLogsDir: {directory}/podlogs\nstaticPodPath: \"\"\n\
         clusterDNS: [{dns}]\nclusterDomain: cluster.local\ncgroupDriver: cgroupfs\ncgroupRoot: /{netns}\nfailCgroupV1: false\nfailSwapOn: false\n\
         enforceNodeAllocatable: []\nlocalStorageCapacityIsolation: false\nmaxPods: 200\nserializeImagePulls: false\n\
         evictionHard: {{memory.available: 50Mi, nodefs.available: \"1%\", imagefs.available: \"1%\"}}\n",
        address = layout.node_address(),
        run = run.display(),
        dns = layout.dns_service(),
        netns = layout.netns(),
    )
}

fn kube_proxy_config(layout: &Layout) -> String {
    format!(
        "apiVersion: kubeproxy.config.k8s.io/v1alpha1\nkind: KubeProxyConfiguration\nmode: iptables\n\
         clientConnection: {{kubeconfig: {directory}/kube-proxy.kubeconfig}}\nclusterCIDR: {pods}\nconntrack: {{maxPerCore: 0}}\nnodePortAddresses: [\"{address}/32\"]\n",
        directory = layout.directory.display(),
        pods = layout.pods(),
        address = layout.node_address(),
    )
}
