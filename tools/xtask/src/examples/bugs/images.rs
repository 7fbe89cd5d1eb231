//! Images of the pairs and of their servers. Each has a program of conda-forge in `/opt/env`, and the service in `/app`.

use std::{
    fmt::Write,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};

use super::pair::{Pair, Runtime, Variant};
use crate::{
    go,
    images::{
        image::{self, ImageSpec},
        servers::USER,
    },
    tools, workspace,
};

/// Libraries of the system that the programs of conda-forge expect.
const SYSTEM_LIBRARIES: [&str; 7] =
    ["libc.so.6", "libm.so.6", "libdl.so.2", "libpthread.so.0", "librt.so.1", "libutil.so.1", "libresolv.so.2"];
/// Parts of a package that no program reads.
const UNUSED: [&str; 6] = ["include", "conda-meta", "share/doc", "share/man", "lib/jvm/jmods", "lib/jvm/lib/src.zip"];

/// Builds the image of a variant, and those of the servers that it needs.
pub(super) fn build(pair: &Pair, variant: Variant) -> Result<Vec<PathBuf>> {
    let app = workspace::target().join("bug-images").join(format!("{}-{}", pair.name, variant.name()));
    _ = fs::remove_dir_all(&app);
    fs::create_dir_all(&app)?;
    for file in image::files(&pair.sources())? {
        fs::copy(&file, app.join(file.strip_prefix(pair.sources())?))?;
    }
    let program = install(pair.runtime, &pair.packages(variant), &app)?;
    let spec = base(&pair.image(variant), program.as_deref())?.tree(&app, "app", &[])?.working_directory("/app");
    let mut images = vec![image::build(&spec)?];
    for server in pair.setting("NEEDS").split_whitespace() {
        let (version, program) = match server {
            "postgresql" => ("17", "postgres"),
            "rabbitmq-server" => ("4", server),
            _ => ("8", server),
        };
        let program = tools::install_from_conda(server, version, program)?;
        images.push(image::build(&base(&format!("localhost/{server}:1"), Some(&program))?)?);
    }
    Ok(images)
}

/// Installs the packages of a service in its directory, and compiles it. Returns the program that runs it, if it needs one.
fn install(runtime: Runtime, packages: &[&str], app: &Path) -> Result<Option<PathBuf>> {
    let run = |program: &Path, arguments: &[&str]| {
        let status = workspace::command(&program.to_string_lossy(), arguments, &[]).current_dir(app).status();
        let status = status.with_context(|| format!("failed to start {}", program.display()))?;
        ensure!(status.success(), "{} failed with {status} in {}", program.display(), app.display());
        Ok(())
    };
    match runtime {
        Runtime::Conda => {
            let name = packages.first().context("the variant names no package")?;
            Ok(Some(tools::install_from_conda(name, "1", name)?))
        }
        Runtime::Go => {
            // The module in the repository has the fixed versions, whose requirements would raise those of the broken ones.
            _ = fs::remove_file(app.join("go.sum"));
            fs::remove_file(app.join("go.mod"))?;
            go::run(app, &["mod", "init", "server"])?;
            go::run(app, &[&["get"], packages].concat())?;
            go::run(app, &["build", "-mod=mod", "-buildvcs=false", "-o", "bin/server", "."])?;
            Ok(None)
        }
        Runtime::Node => {
            let node = tools::install_from_conda("nodejs", "20", "node")?;
            let npm = prefix(&node)?.join("lib/node_modules/npm/bin/npm-cli.js");
            fs::write(app.join("package.json"), r#"{"private": true}"#)?;
            let install =
                ["install", "--ignore-scripts", "--no-audit", "--no-fund", "--save-exact", "--loglevel=error"];
            run(&node, &[&[&*npm.to_string_lossy()], &install[..], packages].concat())?;
            Ok(Some(node))
        }
        Runtime::Python => {
            let python = tools::install_from_conda("python", "3.11", "python")?;
            run(
                &python,
                &[&["-m", "pip", "install", "--quiet", "--root-user-action=ignore", "--target=packages"], packages]
                    .concat(),
            )?;
            Ok(Some(python))
        }
        Runtime::Java => {
            let java = tools::install_from_conda("openjdk", "17", "java")?;
            tools::install(&[("/usr/bin/mvn", "maven")])?;
            fs::write(app.join("pom.xml"), pom(packages)?)?;
            run(
                Path::new("mvn"),
                &["--quiet", "--batch-mode", "dependency:copy-dependencies", "-DoutputDirectory=lib"],
            )?;
            run(&java.with_file_name("javac"), &["-parameters", "-cp", "lib/*", "-d", "classes", "Main.java"])?;
            Ok(Some(java))
        }
    }
}

fn pom(packages: &[&str]) -> Result<String> {
    let coordinates = |package: &str| {
        let parts = ["groupId", "artifactId", "version"].into_iter().zip(package.split(':'));
        parts.map(|(tag, value)| format!("<{tag}>{value}</{tag}>")).collect::<Vec<_>>().concat()
    };
    let mut pom = format!("<project><modelVersion>4.0.0</modelVersion>{}<dependencies>", coordinates("bugs:app:1"));
    for package in packages {
        write!(pom, "<dependency>{}</dependency>", coordinates(package))?;
    }
    Ok(pom + "</dependencies></project>")
}

fn prefix(program: &Path) -> Result<&Path> {
    program.ancestors().nth(2).context("the program is not in a directory bin")
}

/// Returns an image with `/bin/sh`, a user, and the package of a program.
pub fn base(reference: &str, program: Option<&Path>) -> Result<ImageSpec> {
    fs::create_dir_all(workspace::target().join("bug-images"))?;
    let passwd = workspace::target().join("bug-images/passwd");
    fs::write(&passwd, format!("app:x:{USER}:{USER}::/tmp:/bin/sh\n"))?;
    let mut spec = ImageSpec::new(reference)
        .user(USER)
        .variable("PATH", "/opt/env/bin:/bin")
        .variable("PYTHONPATH", "/app/packages")
        .file(Path::new("/bin/busybox"), "bin/sh", 0o755)
        .file(&passwd, "etc/passwd", 0o644);
    let Some(program) = program else { return Ok(spec) };
    for library in SYSTEM_LIBRARIES {
        let path = format!("lib/{}-linux-gnu/{library}", std::env::consts::ARCH);
        spec = spec.file(&Path::new("/").join(&path), &path, 0o755);
    }
    // Some programs contain the path at which they were installed.
    let prefix = prefix(program)?;
    spec = spec.link(&prefix.strip_prefix("/")?.to_string_lossy(), "/opt/env");
    spec.libraries(Path::new("/bin/true"))?.tree(prefix, "opt/env", &UNUSED)
}
