//! Images of nginx, k6 and Locust, for tests and examples of loads.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{
    cluster::Running,
    images::{
        image::{self, ImageSpec},
        python,
    },
    tools, workspace,
};

const LOCUST: &str = "tools/xtask/locust/requirements.lock";

/// Builds all three images, and loads them into a cluster.
pub fn load_all(cluster: &Running) -> Result<()> {
    [nginx, k6, locust].into_iter().try_for_each(|build| cluster.load_image(&build()?))
}

/// Builds the image `localhost/nginx:1`, and returns the path of the OCI archive.
pub fn nginx() -> Result<PathBuf> {
    let (server, config) = (tools::nginx()?, workspace::root().join("tools/xtask/nginx/nginx.conf"));
    let mut spec = ImageSpec::new("localhost/nginx:1")
        .file(&server, "usr/bin/nginx", 0o755)
        .libraries(&server)?
        .file(&config, "etc/nginx/nginx.conf", 0o644)
        .file(Path::new("/bin/busybox"), "bin/busybox", 0o755)
        .command(&["nginx", "-e", "stderr"])
        .user(65_532);
    for command in ["sh", "cat", "kill", "sleep"] {
        spec = spec.link(&format!("bin/{command}"), "busybox");
    }
    image::build(&spec)
}

/// Builds the image `localhost/k6:1`, and returns the path of the OCI archive.
pub fn k6() -> Result<PathBuf> {
    build_for_workers(only_k6("localhost/k6:1")?)
}

/// Builds an image of k6 without a C library, in which only the released operator runs. Returns the path of the OCI archive.
pub fn bare_k6() -> Result<PathBuf> {
    // This build of k6 loads no library, but starts through the loader.
    const LOADER: &str =
        if cfg!(target_arch = "aarch64") { "lib/ld-linux-aarch64.so.1" } else { "lib64/ld-linux-x86-64.so.2" };
    image::build(&only_k6("localhost/bare-k6:1")?.file(&Path::new("/").join(LOADER), LOADER, 0o755))
}

fn only_k6(reference: &str) -> Result<ImageSpec> {
    Ok(ImageSpec::new(reference).file(&tools::k6()?, "usr/bin/k6", 0o755))
}

/// Builds the image `localhost/locust:1`, and returns the path of the OCI archive.
pub fn locust() -> Result<PathBuf> {
    build_for_workers(python::installed(ImageSpec::new("localhost/locust:1"), &workspace::root().join(LOCUST))?)
}

/// Returns the directory with the files of that image.
pub fn locust_files() -> Result<PathBuf> {
    python::install_packages(&workspace::root().join(LOCUST))
}

/// Workers run the program of the operator in the image of their script. Unlike the released program, that for development isn't static.
fn build_for_workers(spec: ImageSpec) -> Result<PathBuf> {
    image::build(&spec.libraries(&workspace::binary("soak-operator")?)?)
}
