//! Uses CPU, memory or disk within the limits of its container.

use std::{
    fs::File,
    hint::black_box,
    io::{self, Read, Seek, SeekFrom},
    path::PathBuf,
    thread,
    time::Duration,
};

use chrono::{DateTime, Utc};
use clap::Args;
use tokio::signal::unix::{SignalKind, signal};

use super::ExitStatus;

const PAGE: usize = 4_096;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Debug, Args)]
pub struct Stress {
    /// Number of threads that use CPU.
    #[arg(long, default_value_t = 0)]
    pub cpu_workers: u32,
    /// Memory to use, in bytes.
    #[arg(long, default_value_t = 0)]
    pub memory_bytes: usize,
    /// Disk space to use, in bytes.
    #[arg(long, default_value_t = 0)]
    pub disk_bytes: u64,
    /// Directory for the file that uses disk space.
    #[arg(long, default_value = "/tmp")]
    pub folder: PathBuf,
    /// Time at which to stop.
    #[arg(long)]
    pub until: Option<DateTime<Utc>>,
    /// Whether to start after a line on the standard input, and to exit when that input ends.
    #[arg(long)]
    pub supervised: bool,
}

impl Stress {
    /// Runs until the deadline or a signal to stop. The kernel frees CPU and memory when the process exits.
    pub(super) async fn run(self) -> ExitStatus {
        let (mut term, mut int) =
            match signal(SignalKind::terminate()).and_then(|term| Ok((term, signal(SignalKind::interrupt())?))) {
                Ok(signals) => signals,
                Err(error) => {
                    eprintln!("failed to install signal handlers: {error}");
                    return ExitStatus::NotStarted;
                }
            };
        if self.supervised {
            if !io::stdin().read_line(&mut String::new()).is_ok_and(|length| length > 0) {
                return ExitStatus::NotStarted;
            }
            thread::spawn(|| {
                _ = io::copy(&mut io::stdin(), &mut io::sink());
                std::process::exit(0)
            });
        }
        for _ in 0..self.cpu_workers {
            thread::spawn(compute);
        }
        if self.memory_bytes > 0 {
            let bytes = self.memory_bytes;
            thread::spawn(move || hold_memory(bytes));
        }
        if self.disk_bytes > 0 {
            let (folder, bytes) = (self.folder.clone(), self.disk_bytes);
            thread::spawn(move || {
                if let Err(error) = write_disk(&folder.join("stress"), bytes) {
                    eprintln!("failed to write to the disk: {error}");
                }
            });
        }
        loop {
            tokio::select! {
                _ = term.recv() => break,
                _ = int.recv() => break,
                () = tokio::time::sleep(POLL_INTERVAL) => {}
            }
            if self.until.is_some_and(|until| Utc::now() >= until) {
                break;
            }
        }
        let _ = std::fs::remove_file(self.folder.join("stress"));
        ExitStatus::Success
    }
}

fn compute() {
    let mut number: u64 = 1;
    loop {
        number = black_box(number.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407));
    }
}

/// Allocates memory and writes to each page repeatedly, so that the pages stay in memory.
fn hold_memory(bytes: usize) {
    let mut memory = vec![0_u8; bytes];
    loop {
        for page in memory.chunks_mut(PAGE) {
            page[0] = page[0].wrapping_add(1);
        }
        black_box(&memory);
        thread::sleep(POLL_INTERVAL);
    }
}

fn write_disk(path: &std::path::Path, bytes: u64) -> io::Result<()> {
    let mut file = File::create(path)?;
    loop {
        file.seek(SeekFrom::Start(0))?;
        io::copy(&mut io::repeat(0x5a).take(bytes), &mut file)?;
        file.sync_data()?;
    }
}
