//! Counts the entries below a directory, with limited work. It opens no file, follows no link, and reads only directories that have changed.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// Maximum number of directories of one count, nearest first, and of those that one directory adds.
const MAX_DIRECTORIES: usize = 1_000;
const MAX_CHILDREN: usize = 256;
/// Maximum number of entries of one count.
const MAX_ENTRIES: u32 = 100_000;
/// Size of a directory from which it isn't opened. An overlay reads all names into the kernel's memory before it returns the first one.
const MAX_DIRECTORY_BYTES: u64 = 8 << 20;
/// Number of the files of a directory whose size is read.
const SAMPLES: usize = 64;

/// Directories below a root.
pub(super) struct Tree {
    root: PathBuf,
    /// Paths that belong to another file system or to another tree.
    skipped: BTreeSet<PathBuf>,
    max_entries: u32,
    known: BTreeMap<PathBuf, Directory>,
    has_counted: bool,
}

struct Directory {
    modified: SystemTime,
    entries: u32,
    /// Number of entries when the tree was counted first.
    first_entries: u32,
    children: Vec<PathBuf>,
}

/// Number of entries.
pub(super) struct Count {
    pub(super) entries: u32,
    /// First directory that is left out because of its size.
    pub(super) crowded: Option<PathBuf>,
}

impl Tree {
    pub(super) const fn new(root: PathBuf, skipped: BTreeSet<PathBuf>) -> Self {
        Self { root, skipped, max_entries: MAX_ENTRIES, known: BTreeMap::new(), has_counted: false }
    }

    pub(super) fn count(&mut self) -> Count {
        let mut earlier = std::mem::take(&mut self.known);
        let mut queue = VecDeque::from([self.root.clone()]);
        let mut count = Count { entries: 0, crowded: None };
        while let Some(path) = queue.pop_front() {
            let metadata = fs::symlink_metadata(&path).ok().filter(fs::Metadata::is_dir);
            let Some((modified, bytes)) = metadata.and_then(|it| Some((it.modified().ok()?, it.len()))) else {
                continue;
            };
            let room = self.max_entries - count.entries;
            let directory = match earlier.remove(&path) {
                Some(known) if known.modified == modified && known.entries <= room => Some(known),
                _ if bytes > MAX_DIRECTORY_BYTES => None,
                known => self.read(&path, room).map(|(entries, children)| {
                    let at_start = if self.has_counted { 0 } else { entries };
                    Directory {
                        modified,
                        entries,
                        first_entries: known.map_or(at_start, |it| it.first_entries),
                        children,
                    }
                }),
            };
            let Some(directory) = directory else {
                // It isn't read again.
                self.skipped.insert(path.clone());
                count.crowded = Some(path);
                break;
            };
            count.entries += directory.entries;
            let places = MAX_DIRECTORIES.saturating_sub(self.known.len() + queue.len() + 1);
            queue.extend(directory.children.iter().filter(|it| !self.skipped.contains(*it)).take(places).cloned());
            self.known.insert(path, directory);
        }
        self.has_counted = true;
        count
    }

    /// Returns the number of entries and the first subdirectories, or `None` if there are more than `room`.
    fn read(&self, path: &Path, room: u32) -> Option<(u32, Vec<PathBuf>)> {
        let (mut entries, mut children) = (0, Vec::new());
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            entries += 1;
            if entries > room {
                return None;
            }
            if children.len() < MAX_CHILDREN && entry.file_type().is_ok_and(|it| it.is_dir()) {
                children.push(entry.path());
            }
        }
        children.retain(|child| !self.skipped.contains(child));
        children.sort();
        Some((entries, children))
    }

    /// Returns the directory that has gained most entries.
    pub(super) fn fullest(&self) -> Option<&Path> {
        let gain = |it: &Directory| it.entries.saturating_sub(it.first_entries);
        self.known.iter().rev().max_by_key(|(_, directory)| gain(directory)).map(|(path, _)| path.as_path())
    }
}

/// Returns the median space of the entries of a directory that were written after a time. A large log among them doesn't matter.
pub(super) fn typical_bytes(directory: &Path, since: SystemTime) -> u32 {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten().take(16 * SAMPLES);
    let all: Vec<fs::Metadata> = entries.filter_map(|entry| entry.metadata().ok()).collect();
    let new: Vec<&fs::Metadata> = all.iter().filter(|it| it.modified().is_ok_and(|at| at >= since)).collect();
    let mut sizes: Vec<u64> =
        if new.is_empty() { all.iter().collect() } else { new }.iter().map(|it| 512 * it.blocks()).collect();
    sizes.sort_unstable();
    sizes.get(sizes.len() / 2).map_or(0, |bytes| (*bytes).try_into().unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates files, and gives their directory a new time. Its clock is coarse.
    fn create(directory: &Path, names: std::ops::Range<u32>) {
        fs::create_dir_all(directory).unwrap();
        let time = SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(names.end.into());
        names.for_each(|name| fs::write(directory.join(name.to_string()), [1; 5_000]).unwrap());
        fs::File::open(directory).unwrap().set_modified(time).unwrap();
    }

    #[test]
    fn count_skips_links_and_mounts_and_stops_at_its_limit() {
        let root = std::env::temp_dir().join(format!("soak-directories-{}", std::process::id()));
        let (exports, mount) = (root.join("data/exports"), root.join("mount"));
        create(&exports, 0..2);
        create(&mount, 0..50);
        std::os::unix::fs::symlink(&mount, root.join("link")).unwrap();
        let mut tree = Tree { max_entries: 40, ..Tree::new(root.clone(), [mount].into()) };
        assert_eq!(tree.count().entries, 6);
        create(&exports, 2..30);
        assert_eq!((tree.count().entries, tree.fullest()), (34, Some(&*exports)));
        assert!((5_000..=65_536).contains(&typical_bytes(&exports, SystemTime::UNIX_EPOCH)));
        create(&exports, 30..60);
        assert_eq!(tree.count().crowded, Some(exports));
        let later = tree.count();
        assert_eq!((later.entries, later.crowded), (4, None));
        fs::remove_dir_all(root).unwrap();
    }
}
