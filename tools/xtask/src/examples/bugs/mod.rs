//! `cargo xtask bench bugs`: soaks services around libraries that have shipped a bug, and ordinary ones, with `kubectl soak test`
//! and no option but a path. [`incidents`] does the same for the mistakes of applications.
//!
//! This folder may use the cluster, the images and generated soaks.

pub(super) mod images;
pub mod incidents;
mod pair;

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use super::{
    batch::{self, Batch, Case},
    generated_soak::{Outcome, Start},
};
use crate::{cluster::Running, kubectl::Kubectl, tools};
use pair::{Group, Pair, Variant};

/// Name of the benchmark.
pub const NAME: &str = "bugs";
/// Variants that don't share the machine. Two take a whole core. The last loses a race more often without a free one, which hides its residue.
const ALONE: [&str; 3] = ["coredis-spin-broken", "retry-storm-broken", "spring-security-cancel-broken"];

/// One variant of a pair.
#[derive(Clone, Copy)]
struct Soak<'a> {
    pair: &'a Pair,
    variant: Variant,
}

/// Soaks all pairs, or the pairs and variants with some names, and returns the figures.
pub fn run(cluster: &Running, names: &[String], settings: batch::Settings) -> Result<Value> {
    let mut pairs = Pair::read_all()?;
    pairs.retain(|pair| pair.group != Group::Incidents);
    Ok(figures(&soak_pairs(&Batch::new(NAME, cluster, settings)?, &pairs, names)?))
}

/// Soaks the pairs and variants with some names in their order, or else all. It skips each variant that has a result from the same programs.
fn soak_pairs<'a>(batch: &Batch<'_>, pairs: &'a [Pair], names: &[String]) -> Result<Vec<(Soak<'a>, Outcome)>> {
    let mut soaks = Soak::all(pairs);
    for name in names {
        let known = || pairs.iter().map(|pair| pair.name.as_str()).collect::<Vec<_>>().join(", ");
        ensure!(soaks.iter().any(|it| it.has_name(name)), "pair {name} does not exist; must be one of {}", known());
    }
    soaks.retain(|soak| names.is_empty() || names.iter().any(|name| soak.has_name(name)));
    soaks.sort_by_key(|soak| names.iter().position(|name| soak.has_name(name)));
    let open = soaks.iter().copied().filter(|soak| !batch.is_done(soak));
    let (alone, others): (Vec<Soak<'_>>, Vec<Soak<'_>>) = open.partition(|it| ALONE.contains(&it.name().as_str()));
    batch.soak_all(&others)?;
    alone.chunks(1).try_for_each(|soak| batch.soak_all(soak))?;
    Ok(soaks.into_iter().filter_map(|soak| Some((soak, batch.read_result(&soak)?))).collect())
}

/// Deploys one variant for a user's own soak.
pub fn deploy(cluster: &Running, name: &str) -> Result<()> {
    const NAMESPACE: &str = "bugs";
    let pairs = Pair::read_all()?;
    let all = Soak::all(&pairs);
    let known = || all.iter().map(Case::name).collect::<Vec<_>>().join(", ");
    let soak = all.iter().find(|soak| soak.name() == name);
    let soak = soak.with_context(|| format!("variant {name} does not exist; must be one of {}", known()))?;
    // The cluster is usually that of the demo, whose programs are installed already.
    tools::prefer_packaged_node();
    soak.prepare(cluster)?;
    let kubectl = Kubectl::new(&tools::path("kubectl")?, &cluster.kubeconfig);
    kubectl.apply(&json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}).to_string())?;
    let inside = kubectl.with_namespace(NAMESPACE);
    inside.apply(&soak.manifests()?)?;
    for object in inside.run(&["get", "deployments", "--output=name"])?.lines() {
        inside.run(&["rollout", "status", object, "--timeout=3m"])?;
    }
    eprintln!("To test it:");
    println!(
        "kubectl soak test deployment/app -n {NAMESPACE} {}",
        soak.pair
            .options()
            .iter()
            .map(|it| if it.starts_with('-') { it.clone() } else { format!("'{it}'") })
            .collect::<Vec<_>>()
            .join(" ")
    );
    Ok(())
}

impl<'a> Soak<'a> {
    fn all(pairs: &'a [Pair]) -> Vec<Self> {
        let all = Variant::BOTH.into_iter().flat_map(|variant| pairs.iter().map(move |pair| Self { pair, variant }));
        all.filter(|soak| soak.pair.has(soak.variant)).collect()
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

impl Case for Soak<'_> {
    const START: Start = Start::Test;

    fn name(&self) -> String {
        format!("{}-{}", self.pair.name, self.variant.name())
    }

    fn prepare(&self, cluster: &Running) -> Result<()> {
        images::build(self.pair, self.variant)?.iter().try_for_each(|image| batch::load_once(cluster, image))
    }

    fn manifests(&self) -> Result<String> {
        self.pair.manifests(self.variant)
    }

    fn arguments(&self) -> (&str, Vec<String>) {
        ("app", self.pair.options())
    }
}

fn median_healthy_minutes(results: &[(Soak<'_>, Outcome)]) -> Option<f64> {
    let healthy = results.iter().filter(|(case, _)| case.variant == Variant::Fixed);
    let mut all: Vec<u64> = healthy.map(|(_, outcome)| outcome.seconds).collect();
    all.sort_unstable();
    let seconds = Duration::from_secs(*all.get(all.len() / 2)?).as_secs_f64();
    Some((seconds / 6.0).round() / 10.0)
}

fn figures(results: &[(Soak<'_>, Outcome)]) -> Value {
    let (ordinary, libraries): (Vec<_>, Vec<_>) =
        results.iter().partition(|(case, _)| case.pair.group == Group::Ordinary);
    let right = |variant| libraries.iter().filter(|(case, it)| case.variant == variant && case.is_right(it)).count();
    let wrong = results.iter().filter(|(case, outcome)| !case.is_right(outcome));
    let missed = wrong.map(|(case, it)| format!("{}: {}: {}", case.name(), it.verdict, it.first_sentence));
    let run = |(Soak { pair, variant }, it): &(Soak<'_>, Outcome)| json!({"pair": pair.name, "variant": variant.name(), "verdict": it.verdict, "seconds": it.seconds, "firstSentence": it.first_sentence});
    json!({
        "bench": NAME,
        "pairs": libraries.iter().map(|(case, _)| &case.pair.name).collect::<BTreeSet<_>>().len(),
        "brokenFound": right(Variant::Broken),
        "fixedSucceeded": right(Variant::Fixed),
        "ordinary": ordinary.len(),
        "ordinaryRight": ordinary.iter().filter(|(case, outcome)| case.is_right(outcome)).count(),
        "medianHealthyMinutes": median_healthy_minutes(results),
        "manualEdits": results.iter().filter(|(_, outcome)| !outcome.needs_no_edit()).count(),
        "longestMinutes": results.iter().map(|(_, outcome)| outcome.seconds.div_ceil(60)).max(),
        "runs": results.iter().map(run).collect::<Vec<_>>(),
        "missed": missed.collect::<Vec<_>>(),
    })
}
