//! `cargo xtask bench incidents`: tests services with a mistake that incident reports often name, and their fixed variants.

use std::collections::BTreeSet;

use anyhow::Result;
use serde_json::{Value, json};

use super::{
    Soak, median_healthy_minutes,
    pair::{Group, Pair, Variant},
    soak_pairs,
};
use crate::{
    cluster::Running,
    examples::{
        batch::{self, Batch, Case},
        generated_soak::Outcome,
    },
};

/// Name of the benchmark.
pub const NAME: &str = "incidents";

/// Tests all pairs, or the pairs and variants with some names, and returns the figures.
pub fn run(cluster: &Running, names: &[String], settings: batch::Settings) -> Result<Value> {
    let mut pairs = Pair::read_all()?;
    pairs.retain(|pair| pair.group == Group::Incidents);
    let results = soak_pairs(&Batch::new(NAME, cluster, settings)?, &pairs, names)?;
    let right = |variant| results.iter().filter(|(soak, it)| soak.variant == variant && is_right(*soak, it)).count();
    let wrong = results.iter().filter(|(soak, outcome)| !is_right(*soak, outcome));
    let describe = |(soak, it): &(Soak<'_>, Outcome)| {
        let ids: Vec<&String> = it.findings.iter().map(|finding| &finding.id).collect();
        json!({"name": soak.name(), "verdict": it.verdict, "seconds": it.seconds, "findings": ids})
    };
    Ok(json!({
        "bench": NAME,
        "pairs": results.iter().map(|(soak, _)| &soak.pair.name).collect::<BTreeSet<_>>().len(),
        "brokenFound": right(Variant::Broken),
        "fixedClean": right(Variant::Fixed),
        "medianHealthyMinutes": median_healthy_minutes(&results),
        "runs": results.iter().map(describe).collect::<Vec<_>>(),
        "missed": wrong.map(|(soak, _)| soak.name()).collect::<Vec<_>>(),
    }))
}

/// A broken variant needs its finding with the right fix, as an error or a warning. A fixed one must succeed without that finding.
fn is_right(Soak { pair, variant }: Soak<'_>, outcome: &Outcome) -> bool {
    let mut own = outcome.findings.iter().filter(|finding| pair.is_found_by(finding));
    match variant {
        Variant::Broken => own.any(|finding| pair.is_fixed_by(finding)),
        Variant::Fixed => outcome.has_succeeded() && own.next().is_none(),
    }
}
