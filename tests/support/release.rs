//! Fixtures in `tests/releases`: the names that each release has published, and the data that it has stored.
#![allow(dead_code, clippy::unwrap_used, clippy::panic, reason = "each test binary uses only some of the helpers")]

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    fmt::Write,
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;

/// Directory with the fixtures of one release.
pub struct Release {
    pub name: String,
    directory: PathBuf,
}

impl Release {
    /// Returns all releases.
    pub fn all() -> Vec<Self> {
        let release =
            |directory: PathBuf| Self { name: directory.file_name().unwrap().display().to_string(), directory };
        let releases: Vec<Self> = entries(&checkout().join("tests/releases")).into_iter().map(release).collect();
        assert!(!releases.is_empty(), "tests/releases is empty");
        releases
    }

    pub fn path(&self, path: &str) -> PathBuf {
        self.directory.join(path)
    }

    pub fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap_or_else(|error| panic!("{}/{path}: {error}", self.name))
    }

    /// Returns all objects that the API server has stored, starting with their namespace.
    pub fn objects(&self) -> Vec<Value> {
        let files = [vec![self.path("namespace.yaml")], entries(&self.path("active")), entries(&self.path("finished"))];
        let files = files.into_iter().flatten().filter(|path| path.extension().is_some_and(|it| it == "yaml"));
        let documents = files.map(|path| serde_yaml_ng::from_str::<Value>(&fs::read_to_string(path).unwrap()).unwrap());
        documents.flat_map(|it| it["items"].as_array().cloned().unwrap_or_else(|| vec![it])).collect()
    }
}

/// Names by subject, such as the fields of an object or the options of a command.
#[derive(Default)]
pub struct Names(BTreeMap<String, BTreeSet<String>>);

impl Names {
    pub fn add(&mut self, subject: &str, names: impl IntoIterator<Item = impl ToString>) {
        for name in names {
            self.0.entry(subject.into()).or_default().insert(name.to_string());
        }
    }

    /// Returns one line for each subject, as `SUBJECT: NAME, NAME`.
    fn render(&self) -> String {
        let mut text = String::new();
        for (subject, names) in &self.0 {
            writeln!(text, "{subject}: {}", names.iter().map(String::as_str).collect::<Vec<_>>().join(", ")).unwrap();
        }
        text
    }
}

/// Checks that `current` has all names in the file `names/LIST.txt` of each release. If `SOAK_TEST_NEW_RELEASE` names a release that
/// lacks the file, creates it.
pub fn check_names(list: &str, current: &Names) {
    let file = format!("names/{list}.txt");
    let mut missing = String::new();
    for release in Release::all() {
        if env::var("SOAK_TEST_NEW_RELEASE").is_ok_and(|new| new == release.name) && !release.path(&file).exists() {
            fs::create_dir_all(release.path("names")).unwrap();
            fs::write(release.path(&file), current.render()).unwrap();
        }
        for line in release.read(&file).lines() {
            let (subject, names) = line.split_once(": ").unwrap();
            for name in names.split(", ").filter(|name| current.0.get(subject).is_none_or(|it| !it.contains(*name))) {
                write!(missing, "\n  {subject}: `{name}` of release {} is missing", release.name).unwrap();
            }
        }
    }
    assert!(missing.is_empty(), "released names must not be renamed or removed; restore them:{missing}");
}

/// Returns the root of the checkout. Tests of several packages use this module.
fn checkout() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().find(|it| it.join("Cargo.lock").exists()).unwrap()
}

fn entries(directory: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}
