//! Finds files and prints them.

use std::{
    fs::{self, File, Metadata},
    io::{self, Read, Write},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use base64::{Engine, engine::general_purpose::STANDARD};
use flate2::{Compression, write::GzEncoder};
use sha2::{Digest, Sha256};

use super::{Artifacts, Frame, MAX_BYTES, MAX_FILES, MAX_PACKED, MAX_PATH, MAX_SKIPPED, SkippedFile};

/// Bytes per line. Container runtimes split lines that are longer than 16 KiB.
const LINE_BYTES: usize = 6_144;
/// Maximum number of files and directories that are listed.
const MAX_ENTRIES: usize = 10_000;

#[derive(Default)]
struct FoundFiles {
    files: Vec<(String, Metadata)>,
    entries: usize,
    skipped: Vec<SkippedFile>,
    more_skipped: u32,
}

impl FoundFiles {
    fn skip(&mut self, path: String, why: impl Into<String>) {
        if self.skipped.len() < MAX_SKIPPED {
            self.skipped.push(SkippedFile { path, why: why.into() });
        } else {
            self.more_skipped = self.more_skipped.saturating_add(1);
        }
    }
}

/// Prints the selected files, sorted by path, and the skipped ones.
///
/// # Errors
///
/// Returns an error if writing to `out` fails. Files that can't be read are skipped.
pub(super) fn pack(artifacts: &Artifacts, out: &mut impl Write) -> io::Result<()> {
    let mut found = FoundFiles::default();
    list_files(artifacts, &artifacts.folder, "", &mut found);
    let (mut bytes_left, mut packed_bytes_left, mut count) = (artifacts.max_bytes.min(MAX_BYTES), MAX_PACKED, 0);
    for (path, metadata) in std::mem::take(&mut found.files) {
        if count == MAX_FILES {
            found.skip(path, format!("more than {MAX_FILES} files"));
            continue;
        }
        match compress(&artifacts.folder.join(&path), &metadata, bytes_left, packed_bytes_left) {
            Ok((bytes, sha256, packed)) => {
                write_frame(out, &Frame::File { path, bytes, packed: packed.len(), sha256 })?;
                for chunk in packed.chunks(LINE_BYTES) {
                    writeln!(out, "{}", STANDARD.encode(chunk))?;
                }
                (bytes_left, packed_bytes_left, count) =
                    (bytes_left - bytes, packed_bytes_left - packed.len(), count + 1);
            }
            Err(reason) => found.skip(path, reason),
        }
    }
    write_frame(out, &Frame::End { files: count, left: found.skipped, more: found.more_skipped })
}

fn write_frame(out: &mut impl Write, frame: &Frame) -> io::Result<()> {
    writeln!(out, "{}", serde_json::to_string(frame)?)
}

/// Lists a directory recursively, sorted by name. `parent` is its path within the first directory.
fn list_files(artifacts: &Artifacts, directory: &Path, parent: &str, found: &mut FoundFiles) {
    let mut entries: Vec<PathBuf> = match fs::read_dir(directory) {
        Ok(entries) => entries.filter_map(Result::ok).map(|entry| entry.path()).take(MAX_ENTRIES + 1).collect(),
        Err(error) if parent.is_empty() && error.kind() == io::ErrorKind::NotFound => return,
        Err(error) => return found.skip(parent.to_owned(), format!("failed to read the directory: {error}")),
    };
    entries.sort();
    for entry in entries {
        found.entries += 1;
        if found.entries > MAX_ENTRIES {
            if found.entries == MAX_ENTRIES + 1 {
                found.skip(
                    parent.to_owned(),
                    format!("more than {MAX_ENTRIES} files and directories; the remaining ones are skipped"),
                );
            }
            return;
        }
        let name = entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let path = if parent.is_empty() { name } else { format!("{parent}/{name}") };
        let is_selected = artifacts.paths.is_empty() || artifacts.paths.iter().any(|glob| glob.matches(&path));
        match fs::symlink_metadata(&entry) {
            // `symlink_metadata` does not follow links, so only files within the directory are listed.
            Ok(metadata) if metadata.is_dir() => list_files(artifacts, &entry, &path, found),
            _ if !is_selected => {}
            _ if entry.to_str().is_none() || path.len() > MAX_PATH || path.contains(char::is_control) => {
                let path = path.chars().take(MAX_PATH / 4).collect();
                found.skip(
                    path,
                    format!("the path must be UTF-8 without control characters and have at most {MAX_PATH} bytes"),
                );
            }
            Ok(metadata) if metadata.is_symlink() => found.skip(path, "a symbolic link"),
            Ok(metadata) if !metadata.is_file() => found.skip(path, "not a file"),
            Ok(metadata) => found.files.push((path, metadata)),
            Err(error) => found.skip(path, error.to_string()),
        }
    }
}

/// Returns the size of a file, its digest and its compressed content.
///
/// # Errors
///
/// Returns the reason why the file is skipped.
fn compress(
    path: &Path,
    listed: &Metadata,
    bytes_left: u64,
    packed_bytes_left: usize,
) -> Result<(u64, String, Vec<u8>), String> {
    let read_error =
        |error: io::Error| format!("user {} can't read the file: {error}", rustix::process::getuid().as_raw());
    if listed.len() > bytes_left {
        return Err(format!("the file has {} bytes, but only {bytes_left} of maxBytes are left", listed.len()));
    }
    let mut file = File::open(path).map_err(read_error)?;
    // The file may have been replaced by a link since it was listed.
    let opened = file.metadata().map_err(read_error)?;
    if (opened.dev(), opened.ino()) != (listed.dev(), listed.ino()) {
        return Err("the file was replaced".into());
    }
    let (mut encoder, mut digest) = (GzEncoder::new(Vec::new(), Compression::default()), Sha256::new());
    let (mut bytes, mut chunk) = (0_u64, vec![0; 65_536]);
    let too_large = || format!("the compressed file exceeds the remaining {packed_bytes_left} bytes");
    loop {
        let count = file.read(&mut chunk).map_err(read_error)?;
        if count == 0 {
            break;
        }
        bytes += count as u64;
        if bytes > bytes_left {
            return Err(format!("the file grows, and only {bytes_left} of maxBytes are left"));
        }
        digest.update(&chunk[..count]);
        encoder.write_all(&chunk[..count]).map_err(|error| error.to_string())?;
        if encoder.get_ref().len() > packed_bytes_left {
            return Err(too_large());
        }
    }
    let packed = encoder.finish().map_err(|error| error.to_string())?;
    if packed.len() > packed_bytes_left {
        return Err(too_large());
    }
    Ok((bytes, STANDARD.encode(digest.finalize()), packed))
}
