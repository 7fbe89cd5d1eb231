//! Gives a script what it has on a laptop: files that it can read, and a working directory into which it can write.

use std::{
    env, fs, io,
    num::NonZeroU32,
    os::unix::fs::{MetadataExt, symlink},
    path::Path,
};

use rustix::fs::{Access, access};

use soak_load_config::Script;

/// Returns the owner of the script or of a directory above it, if the worker has no access to it. Root is no candidate.
pub(crate) fn find_owner(script: &Script) -> Option<NonZeroU32> {
    let current = env::current_dir().ok()?;
    let paths = [current.join(&script.path), current];
    let mut closed =
        paths.iter().flat_map(|path| path.ancestors()).filter(|path| access(*path, Access::READ_OK).is_err());
    closed.find_map(|path| NonZeroU32::new(fs::metadata(path).ok()?.uid()))
}

/// Checks that the script exists, and changes to a writable directory with the files of the current one. `directory` is writable.
pub(crate) fn prepare(script: &Script, directory: Option<&Path>) -> Result<(), String> {
    // The tools would report a missing ConfigMap in a way that is hard to understand.
    fs::metadata(&script.path).map_err(|error| {
        format!("failed to find the script {}: {error}; check the name and key in scriptFrom, or path", script.path)
    })?;
    let Some(directory) = directory.filter(|_| access(".", Access::WRITE_OK).is_err()) else { return Ok(()) };
    enter_copy(&directory.join("work")).map_err(|error| format!("failed to create a working directory: {error}"))
}

fn enter_copy(copy: &Path) -> io::Result<()> {
    fs::create_dir_all(copy)?;
    for entry in env::current_dir().and_then(fs::read_dir).into_iter().flatten() {
        let entry = entry?;
        symlink(entry.path(), copy.join(entry.file_name()))?;
    }
    env::set_current_dir(copy)
}
