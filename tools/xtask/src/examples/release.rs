//! `cargo xtask bench release`: gives equal and worse versions of the services in `examples/release` to `init --new-image`.

use std::{
    collections::BTreeSet,
    fs,
    sync::{Mutex, PoisonError},
};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::{
    batch::{self, Batch, Case},
    bugs::images::base,
    generated_soak::Outcome,
};
use crate::{
    cluster::Running,
    go::{self, Prefer},
    images::image::{self, ImageSpec},
    tools, workspace,
};

/// Name of the benchmark.
pub const NAME: &str = "release";
/// Number of runs with the same program for each language. The last one has a `StatefulSet`.
const REPETITIONS: u32 = 3;
/// Requests per second. At the default rate, two cores could run only three soaks at a time.
const RATE: &str = "40";
const OLD_TAG: &str = "1.42";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Language {
    Go,
    Node,
    Java,
}

impl Language {
    const ALL: [Self; 3] = [Self::Go, Self::Node, Self::Java];

    const fn name(self) -> &'static str {
        match self {
            Self::Go => "go",
            Self::Node => "node",
            Self::Java => "java",
        }
    }

    fn image(self, tag: &str) -> String {
        format!("localhost/release-{}:{tag}", self.name())
    }

    fn image_spec(self, tag: &str) -> Result<ImageSpec> {
        let source = workspace::root().join("examples/release").join(self.name());
        let output = workspace::target().join("release-images").join(self.name());
        fs::create_dir_all(&output)?;
        let reference = self.image(tag);
        Ok(match self {
            Self::Go => {
                let program = output.join("server");
                go::compile("build", &source, Prefer::FastProgram, &["-o", &program.to_string_lossy(), "."])?;
                base(&reference, None)?.file(&program, "app/server", 0o755).entrypoint(&["/app/server"])
            }
            Self::Node => {
                let node = tools::install_from_conda("nodejs", "20", "node")?;
                base(&reference, Some(&node))?.tree(&source, "app", &[])?.entrypoint(&["node", "/app/server.js"])
            }
            Self::Java => {
                let java = tools::install_from_conda("openjdk", "17", "java")?;
                let [javac, classes, file] = [java.with_file_name("javac"), output.clone(), source.join("Shop.java")]
                    .map(|path| path.display().to_string());
                workspace::run(&javac, &["-Xlint:all", "-Werror", "-d", &classes, &file], &[])?;
                base(&reference, Some(&java))?.tree(&output, "app", &[])?.entrypoint(&["java", "-cp", "/app", "Shop"])
            }
        })
    }
}

/// Difference between the new version and the old one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Change {
    /// The number distinguishes the runs.
    Same(u32),
    Slower,
    Leaks,
    Unready,
    Migrates,
}

impl Change {
    /// Returns the tag of the new image, and the value of its variable `RELEASE`.
    const fn release(self) -> (&'static str, &'static str) {
        match self {
            Self::Same(_) => ("1.42.1", "same"),
            Self::Slower => ("1.43", "slower"),
            Self::Leaks => ("1.44", "leaks"),
            Self::Unready => ("1.45", "unready"),
            Self::Migrates => ("2.0", "migrates"),
        }
    }

    /// Returns the strings that the first sentence about a worse version must contain.
    const fn cause(self) -> &'static [&'static str] {
        match self {
            Self::Same(_) => &[],
            Self::Slower => &["1.43 needs", "more CPU per request than 1.42"],
            Self::Leaks => &["leaks", "main.rememberOrder"],
            Self::Unready => &["1.45 doesn't get ready", "503"],
            Self::Migrates => &["requests failed", "after-rollback", "HTTP500"],
        }
    }
}

#[derive(Clone, Copy)]
struct Release<'a> {
    language: Language,
    change: Change,
    /// Images that the cluster has.
    loaded: &'a Mutex<BTreeSet<String>>,
}

impl Release<'_> {
    const fn is_same(&self) -> bool {
        matches!(self.change, Change::Same(_))
    }

    fn is_found(&self, outcome: &Outcome) -> bool {
        outcome.has_failed() && self.change.cause().iter().all(|part| outcome.first_sentence.contains(part))
    }
}

impl Case for Release<'_> {
    fn name(&self) -> String {
        match self.change {
            Change::Same(number) => format!("{}-same-{number}", self.language.name()),
            change => format!("{}-{}", self.language.name(), change.release().1),
        }
    }

    fn prepare(&self, cluster: &Running) -> Result<()> {
        for (tag, release) in [(OLD_TAG, "same"), self.change.release()] {
            if self.loaded.lock().unwrap_or_else(PoisonError::into_inner).insert(self.language.image(tag)) {
                batch::load_once(
                    cluster,
                    &image::build(&self.language.image_spec(tag)?.variable("RELEASE", release))?,
                )?;
            }
        }
        Ok(())
    }

    fn manifests(&self) -> Result<String> {
        // The controller of a `StatefulSet` doesn't replace a pod that isn't ready, so its rollback is the hard one.
        let kind = if matches!(self.change, Change::Same(REPETITIONS) | Change::Unready) {
            "StatefulSet"
        } else {
            "Deployment"
        };
        let workload = workspace::read("examples/release/workload.yaml")?;
        let workload = workload.replace("@KIND@", kind).replace("@IMAGE@", &self.language.image(OLD_TAG));
        Ok(if self.change == Change::Migrates {
            workspace::read("examples/release/store.yaml")? + "---\n" + &workload.replace("@STORE@", "http://store/")
        } else {
            workload.replace("@STORE@", "")
        })
    }

    fn arguments(&self) -> (&str, Vec<String>) {
        let image = self.language.image(self.change.release().0);
        ("shop", ["--path", "/items/1", "--rate", RATE, "--new-image", &image].map(String::from).into())
    }
}

/// Tests all releases, or those whose names start with one of `names`, and returns the figures.
pub fn run(cluster: &Running, names: &[String], settings: batch::Settings) -> Result<Value> {
    let same = (1..=REPETITIONS).flat_map(|number| Language::ALL.map(|language| (language, Change::Same(number))));
    let others = [Change::Leaks, Change::Unready, Change::Migrates].map(|change| (Language::Go, change));
    let all = Language::ALL.map(|language| (language, Change::Slower)).into_iter().chain(others).chain(same);
    let loaded = Mutex::default();
    let mut releases: Vec<Release<'_>> =
        all.map(|(language, change)| Release { language, change, loaded: &loaded }).collect();
    let known: Vec<String> = releases.iter().map(Case::name).collect();
    for name in names {
        ensure!(
            known.iter().any(|it| it.starts_with(name)),
            "release {name} does not exist; must be one of {}",
            known.join(", ")
        );
    }
    releases.retain(|release| names.is_empty() || names.iter().any(|name| release.name().starts_with(name)));
    let batch = Batch::new(NAME, cluster, settings)?;
    let open: Vec<Release<'_>> = releases.iter().copied().filter(|release| !batch.is_done(release)).collect();
    batch.soak_all(&open)?;
    Ok(figures(&releases.into_iter().filter_map(|it| Some((it, batch.read_result(&it)?))).collect::<Vec<_>>()))
}

fn figures(results: &[(Release<'_>, Outcome)]) -> Value {
    let count = |has: fn(&Release<'_>, &Outcome) -> bool| {
        results.iter().filter(|(release, outcome)| has(release, outcome)).count()
    };
    let wrong = results.iter().filter(|(release, outcome)| {
        !outcome.has_old_images || if release.is_same() { !outcome.has_succeeded() } else { !release.is_found(outcome) }
    });
    let missed = wrong.map(|(release, it)| format!("{}: {}: {}", release.name(), it.verdict, it.first_sentence));
    let run = |(release, it): &(Release<'_>, Outcome)| json!({"release": release.name(), "verdict": it.verdict, "seconds": it.seconds, "firstSentence": it.first_sentence});
    json!({
        "bench": NAME,
        "same": count(|release, _| release.is_same()),
        "sameFailed": count(|release, outcome| release.is_same() && outcome.has_failed()),
        "sameInconclusive": count(|release, outcome| release.is_same() && !outcome.needs_no_edit()),
        "worse": count(|release, _| !release.is_same()),
        "worseFound": count(|release, outcome| !release.is_same() && release.is_found(outcome)),
        "functionsNamed": count(|release, outcome| release.change == Change::Slower && outcome.first_sentence.contains("computePrice")),
        "oldImageRestored": count(|_, outcome| outcome.has_old_images),
        "runs": results.iter().map(run).collect::<Vec<_>>(),
        "missed": missed.collect::<Vec<_>>(),
    })
}
