//! `cargo xtask bench bugs`: soaks services around libraries that have shipped a bug, with `init --faults all` and no edit.
//!
//! This folder may use the cluster, the images and generated soaks.

mod images;
mod pair;

use std::{
    collections::BTreeSet,
    fs,
    num::NonZeroUsize,
    panic::resume_unwind,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::generated_soak::{Outcome, Subject};
use crate::{
    cluster::Running,
    images::{image::hexadecimal, operator_image},
    kubectl::Kubectl,
    operator::Operator,
    workspace,
};
use pair::{Pair, Variant};

/// Name of the benchmark.
pub const NAME: &str = "bugs";

/// Time between two starts. Services that restart together lose requests on a small machine.
const STAGGER: Duration = Duration::from_secs(30);
/// Pair whose broken variant takes a whole core, so that it runs alone.
const SPINS: &str = "coredis-spin";

/// One variant of a pair.
#[derive(Clone, Copy)]
struct Case<'a> {
    pair: &'a Pair,
    variant: Variant,
}

/// Cluster and tools for the soaks.
struct Bench {
    kubectl: Kubectl,
    plugin: PathBuf,
    directory: PathBuf,
    /// Name of the file with a result. It depends on the programs, so that a result of other code never counts.
    result_file: String,
}

/// Soaks all pairs, or the pairs and variants with some names, and returns the figures. It skips each variant that has a result from
/// the same programs.
pub fn run(cluster: &Running, names: &[String], at_once: NonZeroUsize) -> Result<Value> {
    let pairs = Pair::read_all()?;
    let cases = Variant::BOTH.into_iter().flat_map(|variant| pairs.iter().map(move |pair| Case { pair, variant }));
    let mut cases: Vec<Case<'_>> = cases.collect();
    for name in names {
        let known = || pairs.iter().map(|pair| pair.name.as_str()).collect::<Vec<_>>().join(", ");
        ensure!(cases.iter().any(|it| it.has_name(name)), "pair {name} does not exist; must be one of {}", known());
    }
    cases.retain(|case| names.is_empty() || names.iter().any(|name| case.has_name(name)));
    let (operator, plugin) = (workspace::binary("soak-operator")?, workspace::binary("kubectl-soak")?);
    let digest = Sha256::new().chain_update(fs::read(operator)?).chain_update(fs::read(&plugin)?).finalize();
    let bench = Bench {
        kubectl: Kubectl::new(&cluster.kubectl, &cluster.kubeconfig),
        plugin,
        directory: workspace::target().join("bench-bugs"),
        result_file: format!("result-{}.json", hexadecimal(&digest[..6])),
    };
    let open: Vec<Case<'_>> = cases.iter().copied().filter(|case| bench.read_result(*case).is_none()).collect();
    if !open.is_empty() {
        bench.soak_all(cluster, open, at_once)?;
    }
    eprintln!("  reports: {}", bench.directory.join("PAIR-VARIANT/report.html").display());
    Ok(figures(&cases.into_iter().filter_map(|case| Some((case, bench.read_result(case)?))).collect::<Vec<_>>()))
}

impl Case<'_> {
    fn name(self) -> String {
        format!("{}-{}", self.pair.name, self.variant.name())
    }

    fn has_name(self, name: &str) -> bool {
        name == self.pair.name || name == self.name()
    }

    fn is_right(self, outcome: &Outcome) -> bool {
        match self.variant {
            Variant::Broken => outcome.has_failed() && self.pair.is_named_by(&outcome.first_sentence),
            Variant::Fixed => outcome.has_succeeded(),
        }
    }
}

impl Bench {
    fn directory_of(&self, case: Case<'_>) -> PathBuf {
        self.directory.join(case.name())
    }

    fn read_result(&self, case: Case<'_>) -> Option<Outcome> {
        serde_json::from_slice(&fs::read(self.directory_of(case).join(&self.result_file)).ok()?).ok()
    }

    fn soak_all(&self, cluster: &Running, cases: Vec<Case<'_>>, at_once: NonZeroUsize) -> Result<()> {
        cluster.load_image(&operator_image::for_tests()?)?;
        let operator =
            Operator::start(&self.kubectl, &self.directory.join("operator.log"), &[operator_image::option()])?;
        let (alone, others): (Vec<_>, Vec<_>) =
            cases.into_iter().partition(|case| case.pair.name == SPINS && case.variant == Variant::Broken);
        for group in others.chunks(at_once.get()).chain(alone.chunks(1)) {
            // A build would starve the pods of a soak.
            for case in group {
                images::build(case.pair, case.variant)?.iter().try_for_each(|image| load_once(cluster, image))?;
            }
            thread::scope(|scope| {
                let start = |(case, position): (&'_ Case<'_>, u32)| {
                    thread::sleep(STAGGER * position);
                    self.soak(*case)
                };
                let threads: Vec<_> = group.iter().zip(0..).map(|case| scope.spawn(move || start(case))).collect();
                threads.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic)))
            })?;
        }
        operator.stop()
    }

    fn soak(&self, case: Case<'_>) -> Result<()> {
        let subject = Subject {
            namespace: &format!("bugs-{}", case.name()),
            manifests: &case.pair.manifests(case.variant)?,
            name: "app",
            options: &["--faults", "all", "--path", case.pair.setting("ROUTE")],
        };
        let directory = self.directory_of(case);
        let outcome = subject.soak(&self.kubectl, &self.plugin, &directory)?;
        Ok(fs::write(directory.join(&self.result_file), serde_json::to_vec(&outcome)?)?)
    }
}

/// Loads an image and removes its archive, because those of all pairs have several gigabytes.
fn load_once(cluster: &Running, image: &Path) -> Result<()> {
    cluster.load_image(image)?;
    Ok(fs::remove_file(image)?)
}

fn figures(results: &[(Case<'_>, Outcome)]) -> Value {
    let right = |variant| results.iter().filter(|(case, it)| case.variant == variant && case.is_right(it)).count();
    let wrong = results.iter().filter(|(case, outcome)| !case.is_right(outcome));
    let missed = wrong.map(|(case, it)| format!("{}: {}: {}", case.name(), it.verdict, it.first_sentence));
    let run = |(Case { pair, variant }, it): &(Case<'_>, Outcome)| json!({"pair": pair.name, "variant": variant.name(), "verdict": it.verdict, "seconds": it.seconds, "firstSentence": it.first_sentence});
    json!({
        "bench": NAME,
        "pairs": results.iter().map(|(case, _)| &case.pair.name).collect::<BTreeSet<_>>().len(),
        "brokenFound": right(Variant::Broken),
        "fixedSucceeded": right(Variant::Fixed),
        "manualEdits": results.iter().filter(|(_, outcome)| !outcome.needs_no_edit()).count(),
        "longestMinutes": results.iter().map(|(_, outcome)| outcome.seconds.div_ceil(60)).max(),
        "runs": results.iter().map(run).collect::<Vec<_>>(),
        "missed": missed.collect::<Vec<_>>(),
    })
}
