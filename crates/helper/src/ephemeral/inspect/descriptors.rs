//! Open files and sockets of processes.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use std::{collections::BTreeMap, fs, io};

use super::tracker::Snapshot;
use crate::{
    ephemeral::target::Process,
    sockets::{self, Socket},
};
use soak_api::text;

/// Maximum number of descriptors of a process that are read. They stand for all others.
const MAX_READ: usize = 512;

/// Open descriptors.
#[derive(Debug, Default)]
pub(super) struct Descriptors {
    /// Number of files by the pattern of their paths.
    files: BTreeMap<String, f64>,
    /// Number of descriptors that each socket stands for, by its inode.
    sockets: BTreeMap<u64, f64>,
}

/// Returns the number of open descriptors. Since Linux 6.2, this needs no permission.
pub(super) fn count(process: &Process) -> io::Result<usize> {
    match fs::metadata(process.path("fd"))?.len() {
        0 => process.user.run(|| Ok(fs::read_dir(process.path("fd"))?.count())),
        count => Ok(usize::try_from(count).unwrap_or(usize::MAX)),
    }
}

impl Descriptors {
    /// Adds the descriptors of a process.
    pub(super) fn add(&mut self, process: &Process) -> io::Result<()> {
        let count = count(process)?;
        let directory = process.path("fd");
        let links = process.user.run(|| {
            // Listing a large directory is slow, but the kernel gives each new descriptor the lowest free number.
            let paths: Vec<_> = if count > MAX_READ {
                let part = |index: usize| index * count / MAX_READ;
                (0..MAX_READ)
                    .map(|index| directory.join(fastrand::usize(part(index)..part(index + 1)).to_string()))
                    .collect()
            } else {
                fs::read_dir(&directory)?.filter_map(|entry| Some(entry.ok()?.path())).collect()
            };
            let links = paths.into_iter().map(fs::read_link);
            links
                .filter(|link| !link.as_ref().is_err_and(|it| it.kind() == io::ErrorKind::NotFound))
                .collect::<io::Result<Vec<_>>>()
        })?;
        let weight = if count > MAX_READ { count as f64 / links.len() as f64 } else { 1.0 };
        for link in links.iter().map(|link| link.to_string_lossy()) {
            match socket_inode(&link) {
                Some(inode) => *self.sockets.entry(inode).or_default() += weight,
                None => *self.files.entry(pattern(&link)).or_default() += weight,
            }
        }
        Ok(())
    }

    pub(super) fn count(&self) -> f64 {
        self.files.values().chain(self.sockets.values()).sum::<f64>().round().abs()
    }

    pub(super) fn socket_count(&self) -> f64 {
        self.sockets.values().sum::<f64>().round().abs()
    }

    /// Adds the files, and all sockets as one site.
    pub(super) fn add_files(&self, snapshot: &mut Snapshot<'_>, sockets: &Snapshot<'_>) {
        self.files.iter().for_each(|(pattern, count)| snapshot.add(pattern, !pattern.starts_with('/'), *count));
        snapshot.add_part("sockets", sockets);
    }

    pub(super) fn add_sockets(&self, snapshot: &mut Snapshot<'_>) {
        // The kernel walks its whole table even if the pod has no connection.
        if self.sockets.is_empty() {
            return;
        }
        let server_ports: Vec<u16> = sockets::servers().iter().map(|socket| socket.local.port()).collect();
        let mut rest = self.sockets.clone();
        for socket in sockets::all() {
            if let Some(count) = rest.remove(&socket.inode) {
                snapshot.add_peer(&socket.describe(&server_ports), socket.peer(&server_ports), count);
            }
            if rest.is_empty() {
                break;
            }
        }
        snapshot.add("closed TCP or Unix", true, rest.values().sum());
    }
}

/// Returns the sockets on which a process accepts connections. Only the first descriptors are read, because servers start early.
pub(super) fn servers(process: &Process) -> io::Result<Vec<Socket>> {
    let inodes = process.user.run(|| {
        let links =
            fs::read_dir(process.path("fd"))?.take(4 * MAX_READ).filter_map(|it| fs::read_link(it.ok()?.path()).ok());
        Ok(links.filter_map(|link| socket_inode(link.to_str()?)).collect::<Vec<_>>())
    })?;
    Ok(sockets::servers().into_iter().filter(|socket| inodes.contains(&socket.inode)).collect())
}

fn socket_inode(link: &str) -> Option<u64> {
    link.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// Returns a path without the numbers that differ between similar files.
fn pattern(link: &str) -> String {
    if link.starts_with("pipe:") { "pipes".into() } else { text::pattern(link) }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;
    use crate::ephemeral::target::own_process;

    #[test]
    fn files_are_named_by_path_and_sockets_by_peer() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = server.local_addr().unwrap();
        let _open = [(); 3].map(|()| {
            (TcpStream::connect(address).unwrap(), server.accept().unwrap(), fs::File::open("/proc/version").unwrap())
        });
        let (mut descriptors, mut sockets, mut files) =
            (Descriptors::default(), Snapshot::default(), Snapshot::default());
        descriptors.add(&own_process()).unwrap();
        descriptors.add_sockets(&mut sockets);
        descriptors.add_files(&mut files, &sockets);
        for name in [format!("TCP to {address} (ESTABLISHED)"), format!("TCP on port {} (ESTABLISHED)", address.port())]
        {
            assert!(sockets.sites().contains(&(&name, false, 3.0)), "{sockets:?}");
        }
        assert!(files.sites().contains(&("/proc/version", false, 3.0)), "{files:?}");
        assert_eq!(pattern("/tmp/upload-4f2a.tmp (deleted)"), "/tmp/upload-#.tmp (deleted)");
    }
}
