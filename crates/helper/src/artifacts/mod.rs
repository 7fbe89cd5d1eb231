//! Packs the files that a step leaves behind. This program runs as a sidecar in the step's pod, and prints the files when the pod stops.
//!
//! The operator reads them from the container's log ([`read`]), because this needs neither credentials in the pod nor the permission to
//! execute commands in it. By default, a kubelet keeps only 10 MiB of a log and drops the rest silently. The output is therefore limited in
//! size, and its last line shows that it is complete.
//!
//! This folder may use nothing of the node helper.

mod glob;
mod pack;
mod unpack;

use std::{io::Write, path::PathBuf};

use clap::Args;
use serde::{Deserialize, Serialize};
use tokio::signal::unix::{SignalKind, signal};

use super::ExitStatus;

pub use glob::Glob;
pub use unpack::{ArtifactArchive, PackedFile, read};

/// Maximum number of files per step attempt.
pub const MAX_FILES: usize = 256;
/// Maximum total size of the files of a step attempt, before compression.
pub const MAX_BYTES: u64 = 32 * 1024 * 1024;
/// Maximum total size of the compressed files. Base64 makes them a third longer, and the result must fit into a log.
pub const MAX_PACKED: usize = 5 * 1024 * 1024;
/// Maximum size of the log.
pub const MAX_LOG: usize = MAX_PACKED / 3 * 4 + 1024 * 1024;
/// Maximum length of a path within the directory, in bytes.
const MAX_PATH: usize = 512;
/// Maximum number of skipped files that are listed.
const MAX_SKIPPED: usize = 16;

/// Arguments of the program.
#[derive(Clone, Debug, Args)]
pub struct Artifacts {
    /// Directory with the files.
    #[arg(long)]
    pub folder: PathBuf,
    /// Patterns of the files to pack. Defaults to all files.
    #[arg(long = "path")]
    pub paths: Vec<Glob>,
    /// Maximum total size of the files in bytes.
    #[arg(long)]
    pub max_bytes: u64,
}

/// A file that matches the patterns, but is not packed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SkippedFile {
    /// Path within the directory.
    pub path: String,
    /// Reason why the file is skipped.
    pub why: String,
}

/// A JSON line that describes the lines after it. All other lines contain files in base64.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Frame {
    /// The compressed content follows.
    File {
        path: String,
        /// Size of the file.
        bytes: u64,
        /// Size of the compressed content, before base64.
        packed: usize,
        /// Digest of the file in base64.
        sha256: String,
    },
    /// End of the output.
    End {
        /// Number of packed files.
        files: usize,
        left: Vec<SkippedFile>,
        /// Number of skipped files that are not listed.
        more: u32,
    },
}

impl Artifacts {
    /// Waits for a signal to stop, which the kubelet sends after the step's container has exited, and then prints the files.
    pub(super) async fn run(self) -> ExitStatus {
        let signals = signal(SignalKind::terminate()).and_then(|term| Ok((term, signal(SignalKind::interrupt())?)));
        let (mut term, mut int) = match signals {
            Ok(signals) => signals,
            Err(error) => {
                eprintln!("failed to install signal handlers: {error}");
                return ExitStatus::NotStarted;
            }
        };
        tokio::select! {
            _ = term.recv() => {}
            _ = int.recv() => {}
        }
        let mut out = std::io::BufWriter::new(std::io::stdout().lock());
        match pack::pack(&self, &mut out).and_then(|()| out.flush()) {
            Ok(()) => ExitStatus::Success,
            Err(error) => {
                eprintln!("failed to print the artifacts: {error}");
                ExitStatus::Failure
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, io::Read, path::Path};

    use super::*;

    struct Folder(PathBuf);

    impl Folder {
        fn new(name: &str) -> Self {
            let path = std::env::temp_dir().join(format!("soak-artifacts-{name}-{}", std::process::id()));
            let _ = fs::remove_dir_all(&path);
            fs::create_dir_all(&path).unwrap();
            Self(path)
        }

        fn write(&self, path: &str, content: &[u8]) {
            let path = self.0.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, content).unwrap();
        }
    }

    impl Drop for Folder {
        fn drop(&mut self) {
            let _ = fs::remove_dir_all(&self.0);
        }
    }

    fn print_artifacts(folder: &Path, paths: &[&str], max_bytes: u64) -> Vec<u8> {
        let paths = paths.iter().map(|path| path.parse().unwrap()).collect();
        let mut out = Vec::new();
        pack::pack(&Artifacts { folder: folder.to_owned(), paths, max_bytes }, &mut out).unwrap();
        out
    }

    fn files(archive: &ArtifactArchive) -> Vec<(&str, Vec<u8>)> {
        let content = |file: &PackedFile| {
            let mut content = Vec::new();
            file.content().read_to_end(&mut content).unwrap();
            content
        };
        archive.files.iter().map(|file| (file.path.as_str(), content(file))).collect()
    }

    fn skipped(archive: &ArtifactArchive) -> Vec<(&str, &str)> {
        archive.skipped.iter().map(|file| (file.path.as_str(), file.why.as_str())).collect()
    }

    #[test]
    fn selected_files_are_unpacked_unchanged() {
        let folder = Folder::new("whole");
        let binary: Vec<u8> = (0..70_000_u32).flat_map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes()).collect();
        folder.write("result.json", b"{\"ok\": true}");
        folder.write("screens/a/1.png", &binary);
        folder.write("empty", b"");
        folder.write("other.txt", b"not asked for");
        let packed = read(&print_artifacts(&folder.0, &["*.json", "screens/**", "empty"], MAX_BYTES));
        assert_eq!(packed.incomplete_reason, None);
        assert_eq!(
            files(&packed),
            [("empty", Vec::new()), ("result.json", b"{\"ok\": true}".to_vec()), ("screens/a/1.png", binary)]
        );
        assert_eq!((packed.skipped.len(), packed.more_skipped), (0, 0), "other files are not reported");
        assert_eq!(read(&print_artifacts(&folder.0, &[], MAX_BYTES)).files.len(), 4, "all files without patterns");
        assert_eq!(read(&print_artifacts(&folder.0.join("absent"), &[], MAX_BYTES)).incomplete_reason, None);
    }

    #[test]
    fn symbolic_link_is_skipped() {
        let folder = Folder::new("links");
        let outside = Folder::new("outside");
        outside.write("secret", b"canary");
        std::os::unix::fs::symlink(outside.0.join("secret"), folder.0.join("file")).unwrap();
        std::os::unix::fs::symlink(&outside.0, folder.0.join("folder")).unwrap();
        folder.write("good", b"good");
        let packed = read(&print_artifacts(&folder.0, &[], MAX_BYTES));
        assert_eq!(files(&packed), [("good", b"good".to_vec())]);
        assert_eq!(skipped(&packed), [("file", "a symbolic link"), ("folder", "a symbolic link")]);
    }

    #[test]
    fn file_over_limit_is_skipped_and_named() {
        let folder = Folder::new("bound");
        folder.write("a", &[b'a'; 10]);
        folder.write("b", &[b'b'; 100]);
        folder.write("c", &[b'c'; 10]);
        let packed = read(&print_artifacts(&folder.0, &[], 20));
        assert_eq!(files(&packed).len(), 2);
        assert_eq!(skipped(&packed), [("b", "the file has 100 bytes, but only 10 of maxBytes are left")]);

        for number in 0..MAX_FILES + 20 {
            folder.write(&format!("many/{number:03}"), b"");
        }
        let packed = read(&print_artifacts(&folder.0, &["many/*"], 20));
        assert_eq!((packed.files.len(), packed.skipped.len(), packed.more_skipped), (MAX_FILES, MAX_SKIPPED, 4));
    }

    #[test]
    fn file_with_too_large_archive_is_skipped() {
        let folder = Folder::new("noise");
        let mut state = 1_u64;
        let mut noise = || {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33).to_le_bytes()[0]
        };
        let noise: Vec<u8> = (0..=MAX_PACKED).map(|_| noise()).collect();
        folder.write("noise", &noise);
        folder.write("zeros", &vec![0; MAX_PACKED + 1]);
        let log = print_artifacts(&folder.0, &[], MAX_BYTES);
        assert!(log.len() < MAX_LOG, "{}", log.len());
        let packed = read(&log);
        assert_eq!(files(&packed), [("zeros", vec![0; MAX_PACKED + 1])]);
        assert!(skipped(&packed)[0].1.starts_with("the compressed file exceeds"), "{:?}", packed.skipped);
    }

    #[test]
    fn truncated_log_is_detected_and_keeps_complete_files() {
        let folder = Folder::new("cut");
        folder.write("a", b"first");
        folder.write("b", &(0..200_u8).collect::<Vec<_>>());
        let log = print_artifacts(&folder.0, &[], MAX_BYTES);
        for end in 0..log.len() - 1 {
            let packed = read(&log[..end]);
            assert!(packed.incomplete_reason.is_some(), "cut at {end}");
            assert!(files(&packed).iter().all(|(path, content)| *path != "a" || content == b"first"));
        }
        for start in 1..log.len() {
            let packed = read(&log[start..]);
            assert!(packed.incomplete_reason.is_some(), "started at {start}");
            assert!(files(&packed).iter().all(|(path, _)| *path != "a"), "started at {start}");
        }
        let second = log.windows(8).rposition(|it| it == b"{\"file\":").unwrap();
        assert_eq!(files(&read(&log[..second])), [("a", b"first".to_vec())]);
        assert!(read(b"").incomplete_reason.is_some());
    }

    #[test]
    fn forged_log_is_rejected() {
        let folder = Folder::new("lies");
        folder.write("a", &[0; 1_000]);
        let valid = String::from_utf8(print_artifacts(&folder.0, &[], MAX_BYTES)).unwrap();
        for (from, to, description) in [
            ("\"path\":\"a\"", "\"path\":\"../a\"", "outside the directory"),
            ("\"path\":\"a\"", "\"path\":\"/a\"", "outside the directory"),
            ("\"path\":\"a\"", "\"path\":\"a\\u0000\"", "invalid name"),
            ("\"bytes\":1000", "\"bytes\":999", "longer than declared"),
            ("\"bytes\":1000", "\"bytes\":99999999999", "larger than allowed"),
            ("\"packed\":", "\"packed\":9", "more than the log contains"),
            ("\"sha256\":\"", "\"sha256\":\"0", "different content"),
            ("\"files\":1", "\"files\":2", "one file is missing"),
        ] {
            let packed = read(valid.replacen(from, to, 1).as_bytes());
            assert!(packed.incomplete_reason.is_some(), "{description}: {packed:?}");
            assert!(packed.files.len() <= usize::from(from.contains("files")), "{description}");
        }
        let noise = valid.replacen('{', "a warning of the runtime\n{", 1);
        assert_eq!(read(noise.as_bytes()).incomplete_reason, None, "earlier output is ignored");
    }
}
