//! Images of healthy servers, and of small ones that leak.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result};

use crate::{
    cluster::Running,
    go::{self, Prefer},
    images::{
        image::{self, ImageSpec},
        servers::{self, USER},
    },
    tools, workspace,
};

/// Modules of Java that Tomcat and the example need. Like many real images, this one has no `jcmd`.
const JAVA_MODULES: &str =
    "java.desktop,java.instrument,java.management,java.naming,java.rmi,java.security.jgss,java.sql,jdk.httpserver";

const NODE_VERSION: &str = "26";

fn source(path: &str) -> PathBuf {
    workspace::root().join("examples/leaks").join(path)
}

/// Returns an empty directory for the output of a build.
fn output(name: &str) -> Result<PathBuf> {
    let directory = workspace::target().join("leak-images").join(name);
    _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory)?;
    Ok(directory)
}

fn text(path: &Path) -> String {
    path.display().to_string()
}

fn with_shell(name: &str) -> ImageSpec {
    ImageSpec::new(&format!("localhost/leaks-{name}:1")).file(Path::new("/bin/busybox"), "bin/sh", 0o755)
}

/// Builds all images of this module, and loads them into a cluster.
pub fn load_all(cluster: &Running) -> Result<()> {
    [go, servers, java, node].into_iter().try_for_each(|build| cluster.load_image(&build()?))
}

/// Builds the image `localhost/leaks-go:1`, which has no shell.
pub fn go() -> Result<PathBuf> {
    let program = output("go")?.join("server");
    go::compile("build", &source("go"), Prefer::FastProgram, &["-ldflags=-s -w", "-o", &text(&program), "."])?;
    image::build(&servers::server("localhost/leaks-go:1", &program))
}

/// Builds the image `localhost/leaks-servers:1` with nginx, Redis, NATS, etcd, Prometheus and some clients. Its user is root.
pub fn servers() -> Result<PathBuf> {
    tools::install(&[
        ("/usr/bin/redis-cli", "redis-tools"),
        ("/usr/share/doc/libpq5", "libpq5"),
        ("/usr/share/doc/libiperf0", "libiperf0"),
    ])?;
    let mut spec = with_shell("servers")
        .file(&tools::path("etcd")?, "bin/etcd", 0o755)
        .file(&workspace::root().join("tools/xtask/nginx/nginx.conf"), "etc/nginx.conf", 0o644)
        .file(&source("prometheus.yaml"), "etc/prometheus.yaml", 0o644);
    let users = output("servers")?;
    for (file, line) in [("passwd", "www:x:65534:65534::/:/bin/sh\n"), ("group", "www:x:65534:\n")] {
        fs::write(users.join(file), line)?;
        spec = spec.file(&users.join(file), &format!("etc/{file}"), 0o644);
    }
    // Redis is one program, whose name selects its task.
    for (name, program) in [
        ("nginx", tools::nginx()?),
        ("prometheus", tools::prometheus()?),
        ("nats-server", tools::debian_server("nats-server", "usr/sbin/nats-server")?),
        ("redis_exporter", tools::debian_server("prometheus-redis-exporter", "usr/bin/prometheus-redis-exporter")?),
        ("redis-server", "/usr/bin/redis-check-rdb".into()),
        ("redis-cli", "/usr/bin/redis-cli".into()),
        ("redis-benchmark", "/usr/bin/redis-benchmark".into()),
        ("iperf3", tools::debian_server("iperf3", "usr/bin/iperf3")?),
        ("pgbench", tools::debian_server("postgresql-15", "usr/lib/postgresql/15/bin/pgbench")?),
    ] {
        spec = spec.file(&program, &format!("bin/{name}"), 0o755).libraries(&program)?;
    }
    image::build(&spec)
}

/// Returns the path of Node.js.
pub fn node_program() -> Result<PathBuf> {
    tools::install_from_conda("nodejs", NODE_VERSION, "node")
}

/// Builds the image `localhost/leaks-java:1` with Tomcat and the example.
pub fn java() -> Result<PathBuf> {
    tools::install(&[("/usr/bin/jlink", "default-jdk-headless")])?;
    let directory = output("java")?;
    let (runtime, classes) = (directory.join("runtime"), directory.join("classes"));
    workspace::run("jlink", &["--add-modules", JAVA_MODULES, "--no-header-files", "--output", &text(&runtime)], &[])?;
    workspace::run("javac", &["-Xlint:all", "-Werror", "-d", &text(&classes), &text(&source("java/Shop.java"))], &[])?;
    let mut spec = with_shell("java").user(USER).directory(&runtime, "java")?.directory(&classes, "shop")?;
    spec =
        spec.directory(&source("java/tomcat"), "tomcat/conf")?.file(&runtime.join("bin/java"), "java/bin/java", 0o755);
    for library in ["bin/java", "lib/server/libjvm.so"] {
        spec = spec.libraries(&runtime.join(library))?;
    }
    let libraries = tools::debian_server("libtomcat10-java", "usr/share/java")?;
    for name in "annotations-api api catalina coyote jaspic-api jni juli servlet-api util util-scan".split(' ') {
        spec = spec.file(&libraries.join(format!("tomcat10-{name}.jar")), &format!("tomcat/lib/{name}.jar"), 0o644);
    }
    image::build(&spec)
}

/// Builds the image `localhost/leaks-node:1` with npm and the example.
pub fn node() -> Result<PathBuf> {
    let program = node_program()?;
    let prefix = program.ancestors().nth(2).context("Node.js has no directory")?;
    let (npm, shop) = (prefix.join("lib/node_modules/npm"), output("node")?);
    for file in ["package.json", "server.js"] {
        fs::copy(source("node").join(file), shop.join(file))?;
    }
    let install = ["install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock", "--loglevel=error"];
    let (script, prefix) = (text(&npm.join("bin/npm-cli.js")), format!("--prefix={}", shop.display()));
    workspace::run(&text(&program), &[&[script.as_str(), &prefix], &install[..]].concat(), &[])?;
    let spec =
        with_shell("node").user(USER).file(&program, "bin/node", 0o755).libraries(&program)?.own_libraries(&program)?;
    image::build(&spec.directory(&npm, "npm")?.directory(&shop, "shop")?)
}
