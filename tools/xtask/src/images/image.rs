//! Builds OCI images with a single layer as archives that containerd can import. The same input always results in the same image.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io::Write,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, bail};
use flate2::{Compression, write::GzEncoder};
use serde_json::json;
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

use crate::tools;

/// Architecture of this machine, whose programs the images contain.
pub const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

enum Entry {
    File { source: PathBuf, mode: u32 },
    Link { target: String },
}

/// Content and configuration of an image.
pub struct ImageSpec {
    reference: String,
    entries: BTreeMap<String, Entry>,
    entrypoint: Vec<String>,
    command: Vec<String>,
    user: Option<u32>,
    variables: BTreeMap<String, String>,
    working_directory: String,
    compression: Compression,
}

impl ImageSpec {
    /// Returns an empty image with a name, such as `localhost/pause:1`.
    pub fn new(reference: &str) -> Self {
        Self {
            reference: reference.into(),
            entries: BTreeMap::new(),
            entrypoint: Vec::new(),
            command: Vec::new(),
            user: None,
            variables: [("PATH".into(), "/bin:/usr/bin".into())].into(),
            working_directory: "/".into(),
            compression: Compression::fast(),
        }
    }

    /// Adds a file under a path without a leading slash.
    #[must_use]
    pub fn file(mut self, source: &Path, path: &str, mode: u32) -> Self {
        self.entries.insert(path.into(), Entry::File { source: source.to_owned(), mode });
        self
    }

    /// Adds a dynamically linked program without its debug information, and the libraries that it loads.
    ///
    /// # Errors
    ///
    /// Returns an error if `strip` or `ldd` fails.
    pub fn program(self, binary: &Path, path: &str) -> Result<Self> {
        let stripped = binary.with_extension("stripped");
        output("strip", &[Path::new("-o"), &stripped, binary])?;
        self.file(&stripped, path, 0o755).libraries(binary)
    }

    /// Adds the libraries that a program or another library loads.
    pub fn libraries(mut self, binary: &Path) -> Result<Self> {
        // Each line is `NAME => PATH (ADDRESS)`, or `PATH (ADDRESS)` for the loader. A path with `..` is that of a library that comes with the
        // binary, and belongs next to it.
        for library in
            output("ldd", &[binary])?.split_whitespace().filter(|word| word.starts_with('/') && !word.contains("/../"))
        {
            self = self.file(Path::new(library), library.trim_start_matches('/'), 0o755);
        }
        // Without its cache, the loader finds no library outside of its default directories, such as those of another compiler.
        Ok(self.file(Path::new("/etc/ld.so.cache"), "etc/ld.so.cache", 0o644))
    }

    /// Adds the libraries that come with a program in `bin` to `lib`.
    pub fn own_libraries(mut self, binary: &Path) -> Result<Self> {
        for library in output("ldd", &[binary])?.split_whitespace().filter(|word| word.contains("/../")) {
            let name = library.rsplit('/').next().unwrap_or_default();
            self = self.file(Path::new(library), &format!("lib/{name}"), 0o755);
        }
        Ok(self)
    }

    /// Adds all files below a directory.
    pub fn directory(mut self, source: &Path, path: &str) -> Result<Self> {
        for file in files(source)? {
            self = self.file(&file, &Path::new(path).join(file.strip_prefix(source)?).to_string_lossy(), 0o644);
        }
        Ok(self)
    }

    /// Adds a directory with its links and executable files, except for some paths in it.
    pub fn tree(mut self, source: &Path, path: &str, skipped: &[&str]) -> Result<Self> {
        let mut directories = vec![source.to_owned()];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(&directory).with_context(|| format!("failed to read {}", directory.display()))? {
                let (file, metadata) = entry.and_then(|entry| Ok((entry.path(), entry.metadata()?)))?;
                let relative = file.strip_prefix(source)?;
                if skipped.iter().any(|it| relative == Path::new(it)) {
                    continue;
                }
                let name = Path::new(path).join(relative).to_string_lossy().into_owned();
                if metadata.is_dir() {
                    directories.push(file);
                } else if metadata.is_symlink() {
                    self = self.link(&name, &fs::read_link(&file)?.to_string_lossy());
                } else {
                    self = self.file(&file, &name, if metadata.mode() & 0o100 == 0 { 0o644 } else { 0o755 });
                }
            }
        }
        Ok(self)
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn variable(mut self, name: &str, value: &str) -> Self {
        self.variables.insert(name.into(), value.into());
        self
    }

    /// Sets the working directory. Defaults to `/`.
    #[must_use]
    pub fn working_directory(mut self, path: &str) -> Self {
        self.working_directory = path.into();
        self
    }

    /// Adds a symbolic link.
    #[must_use]
    pub fn link(mut self, path: &str, target: &str) -> Self {
        self.entries.insert(path.into(), Entry::Link { target: target.into() });
        self
    }

    /// Sets the entrypoint.
    #[must_use]
    pub fn entrypoint(mut self, words: &[&str]) -> Self {
        self.entrypoint = words.iter().map(|word| (*word).to_owned()).collect();
        self
    }

    /// Sets the default arguments of the entrypoint.
    #[must_use]
    pub fn command(mut self, words: &[&str]) -> Self {
        self.command = words.iter().map(|word| (*word).to_owned()).collect();
        self
    }

    /// Sets the user. Defaults to root.
    #[must_use]
    pub const fn user(mut self, uid: u32) -> Self {
        self.user = Some(uid);
        self
    }

    /// Writes the files into a directory, in place of its content.
    pub fn unpack(&self, directory: &Path) -> Result<()> {
        _ = fs::remove_dir_all(directory);
        Ok(tar::Archive::new(create_layer(self)?.as_slice()).unpack(directory)?)
    }

    /// Makes the image smaller, which takes longer.
    #[must_use]
    pub fn small(mut self) -> Self {
        self.compression = Compression::default();
        self
    }
}

/// Returns the sorted paths of all files below a directory.
pub fn files(directory: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).with_context(|| format!("failed to read {}", directory.display()))? {
        let path = entry?.path();
        found.extend(if path.is_dir() { files(&path)? } else { vec![path] });
    }
    found.sort();
    Ok(found)
}

fn output(program: &str, arguments: &[&Path]) -> Result<String> {
    let output =
        Command::new(program).args(arguments).output().with_context(|| format!("failed to start {program}"))?;
    if !output.status.success() {
        bail!("{program} failed with {}: {}", output.status, String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Builds an image, and returns the path of its archive in the cache.
pub fn build(spec: &ImageSpec) -> Result<PathBuf> {
    let layer = create_layer(spec).with_context(|| format!("failed to build image {}", spec.reference))?;
    let variables: Vec<String> = spec.variables.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let mut config = json!({
        "architecture": ARCHITECTURE,
        "os": "linux",
        "config": {"Entrypoint": spec.entrypoint, "Cmd": spec.command, "Env": variables, "WorkingDir": spec.working_directory},
        "rootfs": {"type": "layers", "diff_ids": [digest(&layer)]},
    });
    if let Some(user) = spec.user {
        config["config"]["User"] = json!(format!("{user}:{user}"));
    }
    let config = serde_json::to_vec(&config)?;
    let layer = compress(&layer, spec.compression)?;
    let manifest = serde_json::to_vec(&json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": {"mediaType": "application/vnd.oci.image.config.v1+json", "digest": digest(&config), "size": config.len()},
        "layers": [{"mediaType": "application/vnd.oci.image.layer.v1.tar+gzip", "digest": digest(&layer), "size": layer.len()}],
    }))?;
    let index = serde_json::to_vec(&json!({
        "schemaVersion": 2,
        "manifests": [{
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": digest(&manifest),
            "size": manifest.len(),
            "platform": {"architecture": ARCHITECTURE, "os": "linux"},
            "annotations": {"io.containerd.image.name": spec.reference, "org.opencontainers.image.ref.name": spec.reference},
        }],
    }))?;
    let name: String = spec.reference.chars().map(|c| if c.is_ascii_alphanumeric() { c } else { '-' }).collect();
    let path = tools::cache().join("images").join(format!("{name}.tar"));
    fs::create_dir_all(path.parent().context("the image has no directory")?)?;
    let new = path.with_extension("new");
    let mut tar = Builder::new(File::create(&new)?);
    append_file(&mut tar, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#, 0o644)?;
    append_file(&mut tar, "index.json", &index, 0o644)?;
    for blob in [&layer, &config, &manifest] {
        append_file(&mut tar, &digest(blob).replace("sha256:", "blobs/sha256/"), blob, 0o644)?;
    }
    tar.into_inner()?.flush()?;
    fs::rename(&new, &path)?;
    Ok(path)
}

/// Compresses a layer with gzip.
fn compress(layer: &[u8], compression: Compression) -> Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), compression);
    encoder.write_all(layer)?;
    Ok(encoder.finish()?)
}

fn create_layer(spec: &ImageSpec) -> Result<Vec<u8>> {
    let mut directories: BTreeSet<String> = ["tmp", "etc"].map(String::from).into();
    for path in spec.entries.keys() {
        directories.extend(
            Path::new(path)
                .ancestors()
                .skip(1)
                .map(|directory| directory.display().to_string())
                .filter(|directory| !directory.is_empty()),
        );
    }
    let mut tar = Builder::new(Vec::new());
    for directory in &directories {
        let mut header = header(EntryType::Directory, 0, if directory == "tmp" { 0o1777 } else { 0o755 });
        tar.append_data(&mut header, format!("{directory}/"), std::io::empty())?;
    }
    for (path, entry) in &spec.entries {
        match entry {
            Entry::File { source, mode } => {
                let bytes = fs::read(source).with_context(|| format!("failed to read {}", source.display()))?;
                append_file(&mut tar, path, &bytes, *mode)?;
            }
            Entry::Link { target } => tar.append_link(&mut header(EntryType::Symlink, 0, 0o777), path, target)?,
        }
    }
    Ok(tar.into_inner()?)
}

fn append_file<W: Write>(tar: &mut Builder<W>, path: &str, bytes: &[u8], mode: u32) -> Result<()> {
    tar.append_data(&mut header(EntryType::Regular, bytes.len() as u64, mode), path, bytes)?;
    Ok(())
}

fn header(type_: EntryType, size: u64, mode: u32) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(type_);
    header.set_size(size);
    header.set_mode(mode);
    header.set_mtime(0);
    header.set_uid(0);
    header.set_gid(0);
    header
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", hex::encode(Sha256::digest(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layer_is_reproducible() {
        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("Cargo.toml");
        let spec = || ImageSpec::new("localhost/x:1").file(&source, "bin/x", 0o755).link("bin/y", "x");
        let first = create_layer(&spec()).unwrap();
        assert_eq!(first, create_layer(&spec()).unwrap());
        let mut archive = tar::Archive::new(first.as_slice());
        let names: Vec<String> =
            archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().display().to_string()).collect();
        assert_eq!(names, ["bin/", "etc/", "tmp/", "bin/x", "bin/y"]);
    }
}
