//! The Python of Debian, for images and for tools.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::Result;
use sha2::{Digest, Sha256};

use crate::{
    image::{self, ImageSpec},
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

/// Adds `python3` with pip, and the packages of a lock file as wheels in `/wheels`, so that pods can install them without a network.
pub fn add(spec: ImageSpec, lock_file: &Path) -> Result<ImageSpec> {
    tools::install(&[(PIP, "python3-pip")])?;
    let root = cached_files(lock_file)?;
    let mut programs = image::files(&root)?;
    programs.retain(|path| path.extension().is_some_and(|extension| extension == "so"));
    programs.push(PYTHON.into());
    let spec = spec.file(Path::new(PYTHON), "usr/bin/python3", 0o755).directory(&root, "")?;
    programs.iter().try_fold(spec, |spec, program| spec.libraries(program))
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

/// Returns a directory with the libraries and the wheels. Creates it if the interpreter or the lock file has changed.
fn cached_files(lock_file: &Path) -> Result<PathBuf> {
    let digest = Sha256::digest([fs::read(PYTHON)?, fs::read(lock_file)?, COPY_LIBRARIES.into()].concat());
    let root = tools::cache().join("python").join(image::hexadecimal(&digest[..6]));
    if !root.exists() {
        let new = root.with_extension("new");
        if new.exists() {
            fs::remove_dir_all(&new)?;
        }
        workspace::run(PYTHON, &["-c", COPY_LIBRARIES, &new.to_string_lossy(), PIP], &[])?;
        let (wheels, lock_file) = (format!("--dest={}/wheels", new.display()), lock_file.to_string_lossy());
        workspace::run(PYTHON, &["-m", "pip", "download", "--quiet", &wheels, "--requirement", &lock_file], &[])?;
        fs::rename(new, &root)?;
    }
    Ok(root)
}
