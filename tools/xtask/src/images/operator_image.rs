//! Image of the operator. It has no shell and does not run as root.

use std::path::{Path, PathBuf};

use anyhow::Result;

use crate::{
    images::image::{self, ImageSpec},
    workspace,
};

/// Name of the image.
pub const REFERENCE: &str = "localhost/soak-operator:dev";
const AUTHORITIES: &str = "etc/ssl/certs/ca-certificates.crt";

/// Returns the option with which an operator outside of the cluster uses the image for helpers and workers.
pub fn option() -> String {
    format!("--helper-image={REFERENCE}")
}

/// Builds the image from the development build, and returns the path of the OCI archive.
pub fn for_tests() -> Result<PathBuf> {
    let mut spec = ImageSpec::new(REFERENCE).program(&workspace::binary("soak-operator")?, "soak-operator")?;
    // `http` steps to public servers need the public certificate authorities.
    let authorities = Path::new("/").join(AUTHORITIES);
    if authorities.exists() {
        spec = spec.file(&authorities, AUTHORITIES, 0o644);
    }
    build(spec)
}

/// Builds the image for releases with a static binary, and returns the path of the OCI archive.
pub fn released() -> Result<PathBuf> {
    let files = workspace::released_files()?;
    let spec = ImageSpec::new(REFERENCE).file(&files.join("soak-operator"), "soak-operator", 0o755);
    build(spec.file(&files.join(AUTHORITIES), AUTHORITIES, 0o644).small())
}

fn build(spec: ImageSpec) -> Result<PathBuf> {
    image::build(&spec.entrypoint(&["/soak-operator"]).user(65_532))
}
