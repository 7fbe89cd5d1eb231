//! Images of the service, of the servers around it, and of the browser.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use super::{NAME, directory};
use crate::{
    cluster::Running,
    images::{
        image::{self, ImageSpec},
        load_images, operator_image, python,
        servers::{self, USER},
    },
    tools,
};

const JAEGER_VERSION: &str = "1.31.0";
const POSTGRES: &str = "usr/lib/postgresql/15";
const CHROMIUM: &str = "usr/lib/chromium";

/// Builds all images except that of the browser, and loads them into a cluster.
pub fn load(cluster: &Running) -> Result<()> {
    load_core(cluster)?;
    let jaeger = tools::install_from_conda("jaeger", JAEGER_VERSION, "jaeger-all-in-one")?;
    cluster.load_image(&image::build(&server("jaeger", &jaeger))?)?;
    cluster.load_image(&servers::prometheus(NAME)?)?;
    [load_images::locust, alertmanager].into_iter().try_for_each(|build| cluster.load_image(&build()?))
}

/// Builds the images of the service, its storage and the operator, and loads them into a cluster.
pub fn load_core(cluster: &Running) -> Result<()> {
    cluster.load_image(&servers::versitygw(NAME)?)?;
    [operator_image::for_tests, postgres, service].into_iter().try_for_each(|build| cluster.load_image(&build()?))
}

/// Builds the image with Playwright and Chromium, and loads it into a cluster.
pub fn load_browser(cluster: &Running) -> Result<()> {
    let (program, fonts) = (format!("{CHROMIUM}/chromium-headless-shell"), "usr/share/fonts/truetype/dejavu");
    let root = Path::new("/");
    tools::install(&[
        (&format!("/{program}"), "chromium-headless-shell"),
        (&format!("/{fonts}"), "fonts-dejavu-core"),
    ])?;
    let mut spec = python::installed(named("-browser"), &directory().join("journeys/requirements.lock"))?
        .directory(&root.join(fonts), fonts)?
        .file(Path::new("/etc/fonts/fonts.conf"), "etc/fonts/fonts.conf", 0o644);
    // The first four libraries are for the driver of Playwright. Chromium loads the others only when it needs them.
    let libraries = format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH);
    let modules =
        ["atomic.so.1", "dl.so.2", "pthread.so.0", "stdc++.so.6", "softokn3.so", "freeblpriv3.so", "nssckbi.so"]
            .map(|name| format!("{libraries}/lib{name}"));
    let graphics = ["EGL", "GLESv2", "vk_swiftshader"].map(|name| format!("{CHROMIUM}/lib{name}.so"));
    for path in modules.iter().chain(&graphics).chain([&program]) {
        spec = add_program(spec, root, path)?;
    }
    for name in ["headless_lib_data.pak", "headless_lib_strings.pak", "icudtl.dat", "v8_context_snapshot.bin"] {
        spec = spec.file(&root.join(CHROMIUM).join(name), &format!("{CHROMIUM}/{name}"), 0o644);
    }
    cluster.load_image(&image::build(&spec)?)
}

fn service() -> Result<PathBuf> {
    let mut spec = python::installed(named(""), &directory().join("requirements.lock"))?;
    for name in ["chunker", "operations", "tests"] {
        spec = spec.directory(&directory().join(name), name)?;
    }
    spec = spec.file(&directory().join("monitoring/dashboard.json"), "monitoring/dashboard.json", 0o644);
    for name in ["pg_dump", "pg_restore"] {
        let program = tools::debian_server("postgresql-client-15", &format!("{POSTGRES}/bin/{name}"))?;
        spec = spec.file(&program, &format!("usr/bin/{name}"), 0o755).libraries(&program)?;
    }
    image::build(&spec)
}

/// Builds the image `localhost/web-service-postgres:1`.
pub fn postgres() -> Result<PathBuf> {
    // The other libraries of PostgreSQL are part of each Debian system, or dependencies of these.
    tools::install(&[("/usr/share/doc/libpq5", "libpq5"), ("/usr/share/doc/libxml2", "libxml2")])?;
    let user = tools::debian_server("postgresql-15", "usr")?;
    let root = user.parent().context("the package has no directory")?;
    // initdb requires a name for its user, and starts the server with sh.
    let users = root.join("passwd");
    fs::write(&users, format!("postgres:x:{USER}:{USER}::/tmp:/bin/sh\n"))?;
    let mut spec = named("-postgres")
        .directory(&user.join("share/postgresql"), "usr/share/postgresql")?
        .file(Path::new("/usr/share/zoneinfo/UTC"), "usr/share/zoneinfo/UTC", 0o644)
        .file(&users, "etc/passwd", 0o644)
        .file(Path::new("/bin/busybox"), "bin/sh", 0o755);
    for path in ["bin/postgres", "bin/initdb", "lib/plpgsql.so", "lib/dict_snowball.so"] {
        spec = add_program(spec, root, &format!("{POSTGRES}/{path}"))?;
    }
    image::build(&spec)
}

fn alertmanager() -> Result<PathBuf> {
    let (package, templates) = ("prometheus-alertmanager", "usr/share/prometheus");
    let program = tools::debian_server(package, "usr/bin/prometheus-alertmanager")?;
    let spec = server("alertmanager", &program).libraries(&program)?;
    image::build(&spec.directory(&tools::debian_server(package, templates)?, templates)?)
}

fn named(suffix: &str) -> ImageSpec {
    ImageSpec::new(&format!("localhost/web-service{suffix}:1")).user(USER)
}

fn server(name: &str, program: &Path) -> ImageSpec {
    servers::server(&format!("localhost/{NAME}-{name}:1"), program)
}

/// Adds a program or a library under the path that it has below a directory, and the libraries that it loads.
fn add_program(spec: ImageSpec, root: &Path, path: &str) -> Result<ImageSpec> {
    spec.file(&root.join(path), path, 0o755).libraries(&root.join(path))
}
