//! The Python of Debian, for images and for tools.

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use anyhow::Result;
use sha2::{Digest, Sha256};

use crate::{
    images::image::{self, ImageSpec},
    tools, workspace,
};

const PYTHON: &str = "/usr/bin/python3";
const PIP: &str = "/usr/lib/python3/dist-packages/pip";
/// Copies the standard library and pip below a directory. Files in images have no time, so the bytecode must not depend on it.
const COPY_LIBRARIES: &str = r#"
import compileall, py_compile, shutil, sys, sysconfig
_, root, pip = sys.argv
for source in sysconfig.get_path("stdlib"), pip:
    shutil.copytree(source, root + source, ignore=shutil.ignore_patterns("__pycache__", "config-*", "test", "lib2to3"))
compileall.compile_dir(root, ddir="/", quiet=2, invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)
"#;
/// Installs the packages of a lock file below a directory that has the standard library. The file is complete, and Debian's
/// pip would ignore the version of a package that another one requires with an extra.
const INSTALL_PACKAGES: &str = r#"
import compileall, py_compile, shutil, subprocess, sys
_, root, lock_file = sys.argv
packages = root + "/usr/lib/python3/dist-packages"
subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--no-compile", "--no-deps", "--target", packages, "--requirement", lock_file], check=True)
shutil.move(packages + "/bin", root + "/usr/bin")
compileall.compile_dir(packages, ddir="/usr/lib/python3/dist-packages", quiet=2, invalidation_mode=py_compile.PycInvalidationMode.UNCHECKED_HASH)
"#;

/// Adds `python3` with pip, and the packages of a lock file as wheels in `/wheels`, so that pods can install them without a network.
pub fn add(spec: ImageSpec, lock_file: &Path) -> Result<ImageSpec> {
    tools::install(&[(PIP, "python3-pip")])?;
    let root = cached(lock_file, "wheels", |root| {
        let (wheels, lock_file) = (format!("--dest={}/wheels", root.display()), lock_file.to_string_lossy());
        workspace::run(
            PYTHON,
            &["-m", "pip", "download", "--quiet", "--no-deps", &wheels, "--requirement", &lock_file],
            &[],
        )
    })?;
    let mut programs = image::files(&root)?;
    programs.retain(|path| path.extension().is_some_and(|extension| extension == "so"));
    programs.push(PYTHON.into());
    let spec = spec.file(Path::new(PYTHON), "usr/bin/python3", 0o755).directory(&root, "")?;
    programs.iter().try_fold(spec, |spec, program| spec.libraries(program))
}

/// Returns a directory below which the standard library and the packages of a lock file are installed.
pub fn install_packages(lock_file: &Path) -> Result<PathBuf> {
    tools::install(&[(PIP, "python3-pip")])?;
    cached(lock_file, INSTALL_PACKAGES, |root| {
        workspace::run(PYTHON, &["-c", INSTALL_PACKAGES, &root.to_string_lossy(), &lock_file.to_string_lossy()], &[])
    })
}

/// Adds `python3` with the packages of a lock file. Their commands are in `/usr/bin`.
pub fn installed(spec: ImageSpec, lock_file: &Path) -> Result<ImageSpec> {
    let root = install_packages(lock_file)?;
    let mut spec = spec.file(Path::new(PYTHON), "usr/bin/python3", 0o755).libraries(Path::new(PYTHON))?;
    for file in image::files(&root)? {
        let mode = fs::metadata(&file)?.permissions().mode() & 0o755;
        spec = spec.file(&file, &file.strip_prefix(&root)?.to_string_lossy(), mode);
        if file.extension().is_some_and(|extension| extension == "so") {
            spec = spec.libraries(&file)?;
        }
    }
    Ok(spec)
}

/// Runs a tool from the Python Package Index in the checkout. Installs this version into the cache if it is missing.
pub fn run_tool(name: &str, version: &str, arguments: &[&str]) -> Result<()> {
    let directory = tools::cache().join(format!("python/{name}-{version}"));
    if !directory.exists() {
        eprintln!("installing {name} {version}");
        tools::install(&[(PIP, "python3-pip")])?;
        let new = directory.with_added_extension("new");
        let (target, package) = (format!("--target={}", new.display()), format!("{name}=={version}"));
        workspace::run(PYTHON, &["-m", "pip", "install", "--quiet", "--upgrade", &target, &package], &[])?;
        fs::rename(new, &directory)?;
    }
    let program = directory.join("bin").join(name);
    workspace::run(&program.to_string_lossy(), arguments, &[("PYTHONPATH", &directory.to_string_lossy())])
}

/// Returns a directory with the libraries, and with the files that `fill` adds for a purpose. Creates it if the interpreter or the lock
/// file has changed.
fn cached(lock_file: &Path, purpose: &str, fill: impl FnOnce(&Path) -> Result<()>) -> Result<PathBuf> {
    let digest =
        Sha256::digest([fs::read(PYTHON)?, fs::read(lock_file)?, COPY_LIBRARIES.into(), purpose.into()].concat());
    let root = tools::cache().join("python").join(hex::encode(&digest[..6]));
    if !root.exists() {
        let new = root.with_extension("new");
        if new.exists() {
            fs::remove_dir_all(&new)?;
        }
        workspace::run(PYTHON, &["-c", COPY_LIBRARIES, &new.to_string_lossy(), PIP], &[])?;
        fill(&new)?;
        fs::rename(new, &root)?;
    }
    Ok(root)
}
