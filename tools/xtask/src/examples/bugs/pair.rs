//! Folders in `examples/bugs`. Each has a small service around a library, with a release that has a bug and one that fixes it.
//! Those in `examples/ordinary` have the default settings of common drivers. If these have a finding, the fixed variant follows its advice.
//! Those in `examples/incidents` have a mistake in their own code or manifest.

use std::{collections::BTreeMap, fs, path::PathBuf};

use anyhow::{Context, Result, bail};
use regex::Regex;

use crate::{examples::generated_soak::Finding, workspace};

const SETTINGS: &str = "bug.env";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Group {
    Libraries,
    Ordinary,
    Incidents,
}

impl Group {
    const ALL: [Self; 3] = [Self::Libraries, Self::Ordinary, Self::Incidents];

    const fn directory(self) -> &'static str {
        match self {
            Self::Libraries => "examples/bugs",
            Self::Ordinary => "examples/ordinary",
            Self::Incidents => "examples/incidents",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    Broken,
    Fixed,
}

impl Variant {
    pub(super) const BOTH: [Self; 2] = [Self::Broken, Self::Fixed];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Broken => "broken",
            Self::Fixed => "fixed",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Runtime {
    /// A program of conda-forge, which the only package names.
    Conda,
    Go,
    Java,
    Node,
    Python,
}

/// Folder with its `bug.env`.
pub(super) struct Pair {
    pub(super) name: String,
    pub(super) runtime: Runtime,
    pub(super) group: Group,
    directory: PathBuf,
    settings: BTreeMap<String, String>,
    /// Pattern for the sentence about the broken variant, or for the ID of the finding of an incident. Unset without such a variant.
    finds: Option<Regex>,
    /// Pattern for the advice that the fixed variant of an incident follows. Unset without a broken variant.
    fix: Option<Regex>,
}

impl Pair {
    pub(super) fn read_all() -> Result<Vec<Self>> {
        let mut all = Vec::new();
        for group in Group::ALL {
            let parent = group.directory();
            for entry in fs::read_dir(workspace::root().join(parent))? {
                let entry = entry?;
                if entry.path().join(SETTINGS).exists() {
                    let name = entry.file_name().to_string_lossy().into_owned();
                    all.push(Self::read(group, &name).with_context(|| format!("failed to read {parent}/{name}"))?);
                }
            }
        }
        all.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(all)
    }

    fn read(group: Group, name: &str) -> Result<Self> {
        let directory = workspace::root().join(group.directory()).join(name);
        let text = fs::read_to_string(directory.join(SETTINGS))?;
        let lines = text.lines().filter_map(|line| line.split_once('='));
        let settings: BTreeMap<_, _> = lines.map(|(key, value)| (key.to_owned(), unquote(value).to_owned())).collect();
        let runtime = match settings.get("RUNTIME").map(String::as_str) {
            Some("conda") => Runtime::Conda,
            Some("go") => Runtime::Go,
            Some("java") => Runtime::Java,
            Some("node") => Runtime::Node,
            Some("python") => Runtime::Python,
            _ => bail!("RUNTIME must be conda, go, java, node or python"),
        };
        let pattern = |key: &str| settings.get(key).map(|pattern| Regex::new(pattern)).transpose();
        let (finds, fix) = (pattern("FINDS")?, pattern("FIX")?);
        Ok(Self { name: name.to_owned(), runtime, group, directory, settings, finds, fix })
    }

    pub(super) fn has(&self, variant: Variant) -> bool {
        variant == Variant::Fixed || if self.group == Group::Incidents { &self.fix } else { &self.finds }.is_some()
    }

    /// Returns a value of `bug.env`, or an empty string.
    pub(super) fn setting(&self, key: &str) -> &str {
        self.settings.get(key).map_or("", String::as_str)
    }

    /// Returns the options of `kubectl soak test`. A value with a space is in single quotes.
    pub(super) fn options(&self) -> Vec<String> {
        let path = Some(self.setting("ROUTE"))
            .filter(|route| !route.is_empty())
            .into_iter()
            .flat_map(|route| ["--path", route]);
        let parts = self.setting("OPTIONS").split('\'').enumerate();
        let words =
            parts.flat_map(|(index, part)| if index % 2 == 1 { vec![part] } else { part.split_whitespace().collect() });
        path.chain(words).map(String::from).collect()
    }

    /// Returns the directory of the program, which the pairs of a group can share.
    pub(super) fn sources(&self) -> PathBuf {
        let own = self.directory.join("app");
        if own.exists() { own } else { self.directory.with_file_name("app") }
    }

    pub(super) fn packages(&self, variant: Variant) -> Vec<&str> {
        let own = self.setting(&variant.name().to_uppercase());
        self.setting("COMMON").split_whitespace().chain(own.split_whitespace()).collect()
    }

    pub(super) fn image(&self, variant: Variant) -> String {
        format!("localhost/{}-{}:1", self.name, variant.name())
    }

    pub(super) fn manifests(&self, variant: Variant) -> Result<String> {
        let text = fs::read_to_string(self.directory.join("workload.yaml"))?;
        let text = text.replace("@SETTING@", self.setting(&format!("{}_SETTING", variant.name().to_uppercase())));
        Ok(text.replace("@IMAGE@", &self.image(variant)).replace("@VARIANT@", variant.name()))
    }

    /// Returns whether a finding has the ID that belongs to an incident.
    pub(super) fn is_found_by(&self, finding: &Finding) -> bool {
        self.finds.as_ref().is_some_and(|pattern| pattern.is_match(&finding.id))
    }

    /// Returns whether the advice of a finding is what the fixed variant does.
    pub(super) fn is_fixed_by(&self, finding: &Finding) -> bool {
        self.fix.as_ref().is_some_and(|pattern| pattern.is_match(&finding.fix))
    }

    /// Returns whether a sentence names the bug, and one of its faults if it needs one.
    pub(super) fn is_named_by(&self, sentence: &str) -> bool {
        self.finds.as_ref().is_some_and(|pattern| pattern.is_match(sentence))
            && self.setting("FAULT").split(" or ").any(|fault| sentence.to_lowercase().contains(fault))
    }
}

fn unquote(text: &str) -> &str {
    ["\"", "'"].iter().find_map(|quote| text.strip_prefix(quote)?.strip_suffix(quote)).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentence_needs_finding_and_fault() {
        let all = Pair::read_all().unwrap();
        let pair = all.iter().find(|pair| pair.name == "goredis-dial-queue").unwrap();
        assert!(pair.is_named_by("A reset of the connections leaves 1 MiB of heap in go-redis"));
        assert!(
            !pair.is_named_by("Pod a leaks 1 MiB of heap per hour in go-redis")
                && !pair.is_named_by("A stall leaves 9 sockets")
        );
    }
}
