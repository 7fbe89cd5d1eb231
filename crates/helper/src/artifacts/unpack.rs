//! Reads the printed files. The log comes from a tenant's pod, so it is untrusted.

use std::io::{self, Read, Write};

use base64::{Engine, engine::general_purpose::STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use sha2::{Digest, Sha256};

use super::{Frame, MAX_BYTES, MAX_FILES, MAX_PACKED, MAX_PATH, MAX_SKIPPED, SkippedFile};
use soak_api::limits;

/// Maximum length of the reason why a file was skipped, in bytes.
const MAX_REASON_BYTES: usize = 256;

/// Content of a log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ArtifactArchive {
    /// Files that are complete.
    pub files: Vec<PackedFile>,
    /// Listed skipped files.
    pub skipped: Vec<SkippedFile>,
    /// Number of skipped files that are not listed.
    pub more_skipped: u32,
    /// Reason why files may be missing, or `None` if the log is complete.
    pub incomplete_reason: Option<String>,
}

/// A compressed file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackedFile {
    /// Relative path without empty parts, `.` or `..`.
    pub path: String,
    /// Size of the file.
    pub bytes: u64,
    packed: Vec<u8>,
}

impl PackedFile {
    /// Compresses the content that `write` writes. `write` returns the size of the content.
    ///
    /// # Errors
    ///
    /// Returns the error of `write`.
    pub fn pack(path: String, write: impl FnOnce(&mut dyn Write) -> io::Result<u64>) -> io::Result<Self> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
        let bytes = write(&mut encoder)?;
        Ok(Self { path, bytes, packed: encoder.finish()? })
    }

    /// Returns the size of the compressed file, which can contain more than the content.
    pub const fn packed_bytes(&self) -> usize {
        self.packed.capacity()
    }

    /// Returns the content, which can be too large for the memory.
    pub fn content(&self) -> impl Read + Send {
        GzDecoder::new(self.packed.as_slice())
    }

    /// Returns whether the content has the expected size and this digest.
    fn is_whole(&self, digest: &str) -> bool {
        // Reading one more byte than expected detects content that is too long.
        let (mut content, mut hash, mut part) = (self.content().take(self.bytes + 1), Sha256::new(), vec![0; 65_536]);
        let mut bytes = 0;
        while let Ok(count) = content.read(&mut part) {
            if count == 0 {
                return bytes == self.bytes && STANDARD.encode(hash.finalize()) == digest;
            }
            hash.update(&part[..count]);
            bytes += count as u64;
        }
        false
    }
}

/// Reads the files that [`Artifacts`](super::Artifacts) has printed. Stops at the first corrupt file, or if the log exceeds the limits.
pub fn read(log: &[u8]) -> ArtifactArchive {
    let mut archive = ArtifactArchive {
        incomplete_reason: Some("the end of the log is missing".into()),
        ..ArtifactArchive::default()
    };
    let (mut bytes, mut packed_bytes) = (0_u64, 0);
    let mut lines = log.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end).peekable();
    while let Some(line) = lines.next() {
        match limits::parse::<Frame>(line) {
            Ok(Frame::File { path, bytes: length, packed, sha256: digest }) => {
                bytes = bytes.saturating_add(length);
                packed_bytes += packed.min(MAX_PACKED + 1);
                let exceeds_limits = bytes > MAX_BYTES || packed_bytes > MAX_PACKED || archive.files.len() == MAX_FILES;
                if exceeds_limits || !is_valid_path(&path) {
                    return ArtifactArchive {
                        incomplete_reason: Some("the log contains invalid files".into()),
                        ..archive
                    };
                }
                let mut content = Vec::with_capacity(packed);
                while content.len() < packed
                    && let Some(text) = lines.next_if(|line| !line.starts_with(b"{"))
                    && let Ok(part) = STANDARD.decode(text)
                {
                    content.extend(part);
                }
                let file = PackedFile { path, bytes: length, packed: content };
                if file.packed.len() != packed || !file.is_whole(&digest) {
                    return ArtifactArchive {
                        incomplete_reason: Some(format!("{} is incomplete", file.path)),
                        ..archive
                    };
                }
                archive.files.push(file);
            }
            Ok(Frame::End { files, mut left, more }) => {
                left.truncate(MAX_SKIPPED);
                for file in &mut left {
                    file.path.truncate(file.path.floor_char_boundary(MAX_PATH));
                    file.why.truncate(file.why.floor_char_boundary(MAX_REASON_BYTES));
                    // The record exists until the files are stored, which can take an hour.
                    file.path.shrink_to_fit();
                    file.why.shrink_to_fit();
                }
                left.shrink_to_fit();
                let incomplete_reason =
                    (files != archive.files.len()).then(|| "the start of the log is missing".to_owned());
                return ArtifactArchive { skipped: left, more_skipped: more, incomplete_reason, ..archive };
            }
            // A line of the container runtime, or part of a file whose header is missing. The number of files at the end reveals missing
            // files.
            Err(_) => {}
        }
    }
    archive
}

fn is_valid_path(path: &str) -> bool {
    path.len() <= MAX_PATH
        && !path.contains(char::is_control)
        && path.split('/').all(|part| !matches!(part, "" | "." | ".."))
}
