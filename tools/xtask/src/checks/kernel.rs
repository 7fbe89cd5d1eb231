//! `cargo xtask test kernel`: boots Debian's kernel with cgroup v2 in QEMU, and runs the scenarios of `tools/kernel` in it.
//!
//! The machine needs no KVM. It has no disk and no network device, and its files are one archive in memory.

use std::{
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::{images::image::ImageSpec, tools, workspace};

/// Package that depends on the current kernel for virtual machines.
const KERNEL_PACKAGE: &str = "linux-image-cloud-amd64";
/// Directories with the modules for netfilter, and with those that they need.
const MODULES: [&str; 5] = ["net/netfilter", "net/ipv4/netfilter", "net/ipv6/netfilter", "lib", "crypto"];
const QEMU: &str = "/usr/bin/qemu-system-x86_64";
const TIMEOUT: &str = "20m";

/// Last line of the scenarios.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Figures {
    kernel: String,
    cgroup_version: u32,
    scenarios: u32,
    scenarios_passed: u32,
}

/// Unpacked package of a kernel.
struct Kernel {
    image: PathBuf,
    modules: PathBuf,
    release: String,
}

/// Runs the scenarios whose name contains `filter`, and prints the figures as JSON.
pub fn run(filter: Option<&str>) -> Result<()> {
    ensure!(cfg!(target_arch = "x86_64"), "this test requires a machine with amd64");
    tools::install(&[(QEMU, "qemu-system-x86"), ("/bin/busybox", "busybox-static"), ("/usr/sbin/ip", "iproute2")])?;
    let kernel = download_kernel()?;
    let figures = boot(&kernel, &pack_files(&kernel)?, filter.unwrap_or_default())?;
    println!("{}", serde_json::to_string(&figures)?);
    ensure!(figures.scenarios > 0, "no scenario has this name; see tools/kernel/src/main.rs");
    ensure!(figures.cgroup_version == 2, "the kernel has no cgroup v2");
    ensure!(figures.scenarios_passed == figures.scenarios, "a scenario has failed");
    Ok(())
}

fn download_kernel() -> Result<Kernel> {
    tools::update_package_lists()?;
    let output = Command::new("apt-cache").args(["depends", KERNEL_PACKAGE]).output()?;
    let dependencies = String::from_utf8(output.stdout)?;
    let release = dependencies.split_whitespace().skip(1).find_map(|word| word.strip_prefix("linux-image-"));
    let release =
        release.with_context(|| format!("package {KERNEL_PACKAGE} does not exist; this test requires Debian"))?;
    let package = format!("linux-image-{release}");
    Ok(Kernel {
        image: tools::debian_server(&package, &format!("boot/vmlinuz-{release}"))?,
        modules: tools::debian_server(&package, &format!("lib/modules/{release}/kernel"))?,
        release: release.to_owned(),
    })
}

/// Returns the archive with all files of the machine.
fn pack_files(kernel: &Kernel) -> Result<PathBuf> {
    let modules = format!("lib/modules/{}/kernel", kernel.release);
    let mut files = ImageSpec::new("kernel")
        .file(&workspace::root().join("tools/kernel/init.sh"), "init", 0o755)
        .file(Path::new("/bin/busybox"), "bin/busybox", 0o755)
        .link("bin/sh", "busybox")
        .file(&kernel.modules.join("drivers/net/veth.ko"), &format!("{modules}/veth.ko"), 0o644);
    for directory in MODULES {
        files = files.directory(&kernel.modules.join(directory), &format!("{modules}/{directory}"))?;
    }
    for name in ["soak-operator", "soak-kernel-tests"] {
        files = files.program(&workspace::binary(name)?, name)?;
    }
    // The programs of BusyBox lack the options for namespaces.
    for path in ["usr/bin/ip", "usr/bin/nsenter", "usr/bin/unshare"] {
        let program = Path::new("/").join(path);
        files = files.file(&program, path, 0o755).libraries(&program)?;
    }
    let root = workspace::target().join("kernel/root");
    files.unpack(&root)?;
    let script = r#"cd "$0" && busybox depmod -b . "$1" && find . | busybox cpio -o -H newc >../root.cpio"#;
    workspace::run("sh", &["-c", script, &root.to_string_lossy(), &kernel.release], &[])?;
    Ok(root.with_extension("cpio"))
}

fn boot(kernel: &Kernel, files: &Path, filter: &str) -> Result<Figures> {
    let mut command = Command::new("timeout");
    command.args([TIMEOUT, QEMU, "-accel", "tcg", "-m", "1536", "-nodefaults", "-no-reboot"]);
    command.args(["-display", "none", "-serial", "stdio"]).arg("-kernel").arg(&kernel.image).arg("-initrd").arg(files);
    command.args(["-append", &format!("console=ttyS0 loglevel=1 panic=-1 scenario={filter}")]);
    let mut machine = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().context("failed to start QEMU")?;
    let mut figures = None;
    for line in BufReader::new(machine.stdout.take().context("stdout is piped")?).lines() {
        let line = line?;
        match serde_json::from_str(&line) {
            Ok(found) => figures = Some(found),
            Err(_) => eprintln!("  {line}"),
        }
    }
    let status = machine.wait()?;
    figures.with_context(|| format!("the machine ended with {status} before its last scenario"))
}
