//! Fills a volume with a file that has no name, so that the kernel frees its space however this program ends.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    time::Duration,
};

use chrono::{DateTime, Utc};
use clap::Args;
use rustix::{
    fs::{FallocateFlags, fallocate, statvfs},
    io::Errno,
};
use tokio::time::sleep;

use super::{exit, stop};
use crate::{ExitStatus, TERMINATION_LOG, report_figures};
use soak_api::{format, status::injection::FaultFigures};

/// Line that says that the volume is full.
pub const FILLED: &str = "the volume is filled";
/// Interval in which space that the target has freed is used again.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Number of bytes that are written at once if the file system can't reserve space.
const BLOCK_BYTES: u64 = 1 << 20;
/// Smallest part that is worth another attempt.
const PAGE_BYTES: u64 = 4_096;

/// Multiple of the capacity of a claim above which its file system holds other volumes too.
const MAX_OVERSIZE: u64 = 2;

/// Arguments of the program.
#[derive(Clone, Debug, Args)]
pub struct Fill {
    /// Unique name, by which another container stops this one.
    #[arg(long)]
    pub key: String,
    /// Directory in which the volume is mounted.
    #[arg(long)]
    pub path: PathBuf,
    /// Share of the volume that is in use during the fault.
    #[arg(long, default_value_t = 100)]
    pub used_percent: u8,
    /// Number of bytes that remain.
    #[arg(long, default_value_t = 0)]
    pub remaining_bytes: u64,
    /// Maximum size of the file.
    #[arg(long)]
    pub max_bytes: u64,
    /// Capacity of the claim of the volume.
    #[arg(long)]
    pub claimed_bytes: Option<u64>,
    /// Time after which the fault is not injected.
    #[arg(long)]
    pub not_after: DateTime<Utc>,
    /// Time at which the fault is reverted at the latest.
    #[arg(long)]
    pub until: DateTime<Utc>,
    /// Duration of the fault in milliseconds.
    #[arg(long = "for-ms")]
    pub duration_ms: u64,
}

/// File that uses the space.
struct Ballast {
    file: File,
    bytes: u64,
}

impl Fill {
    pub(crate) async fn run(self) -> ExitStatus {
        let stopped = match stop::listen(&self.key) {
            Ok(stopped) => stopped,
            Err(status) => return status,
        };
        let mut ballast = match self.check().and_then(|()| Ballast::create(&self.path, &self.key)) {
            Ok(ballast) => ballast,
            Err(error) => return exit(ExitStatus::NotStarted, &error.to_string()),
        };
        let mut is_filled = false;
        let keep_full = async {
            self.top_up(&mut ballast).await?;
            is_filled = true;
            println!("{FILLED}");
            let refill = async {
                loop {
                    sleep(POLL_INTERVAL).await;
                    _ = self.top_up(&mut ballast).await;
                }
            };
            _ = tokio::time::timeout(Duration::from_millis(self.duration_ms), refill).await;
            io::Result::Ok(ExitStatus::Success)
        };
        let result = tokio::select! {
            result = keep_full => result,
            () = sleep((self.until - Utc::now()).to_std().unwrap_or_default()) => Ok(ExitStatus::Success),
            () = stopped => Ok(ExitStatus::Interrupted),
        };
        match result {
            Ok(status) if is_filled => {
                report_figures(&FaultFigures { filled_bytes: Some(ballast.bytes), ..FaultFigures::default() });
                status
            }
            Ok(_) => {
                exit(ExitStatus::NotStarted, "the fault ended before the volume was full; its file system is too slow")
            }
            Err(error) => exit(ExitStatus::NotStarted, &format!("failed to fill the volume: {error}")),
        }
    }

    /// Returns an error if the fault would be late, too large, or fill the node or other volumes.
    #[expect(clippy::cast_precision_loss, reason = "sizes are far below 2^53")]
    fn check(&self) -> io::Result<()> {
        let (device, missing) = (fs::metadata(&self.path)?.dev(), self.missing_bytes()?);
        let size = |path: &Path| statvfs(path).map(|it| (it.f_blocks, it.f_files));
        // The kubelet keeps these files on the file system of the node. The root of a container reports the size of its host's.
        let is_shared =
            [TERMINATION_LOG, "/etc/hosts"].iter().any(|file| fs::metadata(file).is_ok_and(|it| it.dev() == device))
                || size(Path::new("/"))? == size(&self.path)?;
        let total = statvfs(&self.path).map(|it| it.f_blocks.saturating_mul(it.f_frsize))?;
        let problem = if Utc::now() >= self.not_after {
            "the time to inject the fault has passed".into()
        } else if is_shared {
            "the volume is a directory on the file system of the node, which would be full too; use a volume with a separate file system".into()
        } else if let Some(claimed) = self.claimed_bytes.filter(|claimed| total > claimed.saturating_mul(MAX_OVERSIZE))
        {
            let [total, claimed] = [total, claimed].map(|bytes| format::bytes(bytes as f64));
            format!(
                "the claim has {claimed}, but its file system has {total}, so other claims may share it; use a volume with a separate file system"
            )
        } else if missing > self.max_bytes {
            let [missing, max] = [missing, self.max_bytes].map(|bytes| format::bytes(bytes as f64));
            format!(
                "the fault would use {missing}, but the limit is {max}; the administrator can raise injections.maxSize"
            )
        } else {
            return Ok(());
        };
        Err(io::Error::other(problem))
    }

    /// Returns the number of bytes that are still free, but shouldn't be.
    fn missing_bytes(&self) -> io::Result<u64> {
        let volume = statvfs(&self.path)?;
        // Like `df`, the share ignores the blocks that are reserved for root.
        let usable = (volume.f_blocks - volume.f_bfree + volume.f_bavail).saturating_mul(volume.f_frsize);
        let remaining = self.remaining_bytes.max(usable / 100 * u64::from(100_u8.saturating_sub(self.used_percent)));
        let free = if remaining == 0 { volume.f_bfree } else { volume.f_bavail };
        Ok(free.saturating_mul(volume.f_frsize).saturating_sub(remaining))
    }

    async fn top_up(&self, ballast: &mut Ballast) -> io::Result<()> {
        let mut part = u64::MAX;
        loop {
            part = part.min(self.missing_bytes()?).min(self.max_bytes.saturating_sub(ballast.bytes));
            if part < PAGE_BYTES {
                return Ok(());
            }
            match ballast.grow(part) {
                // The file system needs some blocks for itself.
                Err(error) if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) => {
                    part /= 2;
                }
                result => result?,
            }
            tokio::task::yield_now().await;
        }
    }
}

impl Ballast {
    /// Creates the file in a volume. A database often may write only to its own directory in it.
    fn create(volume: &Path, name: &str) -> io::Result<Self> {
        let create = |directory: &Path| {
            let path = directory.join(format!(".{name}"));
            let file = File::create_new(&path)?;
            fs::remove_file(path).map(|()| Self { file, bytes: 0 })
        };
        let entries = fs::read_dir(volume).into_iter().flatten().flatten().take(256);
        let mut directories = entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir()));
        create(volume)
            .or_else(|error| directories.find_map(|entry| create(&entry.path()).ok()).ok_or(error))
            .map_err(|error| io::Error::other(format!("the user of the container can't write to the volume: {error}")))
    }

    /// Adds up to `bytes` to the file.
    fn grow(&mut self, bytes: u64) -> io::Result<()> {
        self.bytes += match fallocate(&self.file, FallocateFlags::empty(), self.bytes, bytes) {
            Ok(()) => bytes,
            Err(Errno::OPNOTSUPP) => {
                // A file system can compress zeros.
                let mut block = vec![0; usize::try_from(bytes.min(BLOCK_BYTES)).unwrap_or(0)];
                fastrand::fill(&mut block);
                self.file.write_all_at(&block, self.bytes).and_then(|()| self.file.sync_data())?;
                block.len() as u64
            }
            Err(error) => return Err(error.into()),
        };
        Ok(())
    }
}
