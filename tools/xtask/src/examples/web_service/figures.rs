//! Figures in the last line of the output. A figure is null if none of the executed scenarios measures it.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use serde_json::{Value, json};

use super::{
    items,
    run::Run,
    scenarios::{ALERT_STEPS, ALERTS, BAD_CANARY, JOURNEYS, PROFILES, Scenario},
};

/// Executed scenario.
pub struct Outcome {
    pub scenario: &'static Scenario,
    pub run: Run,
    pub is_expected: bool,
}

pub fn summarize(outcomes: &[Outcome], faults_left: usize) -> Value {
    let find = |name: &str| outcomes.iter().find(|outcome| outcome.scenario.name == name);
    // Planted defects and faults would distort the figures of the healthy service.
    let measured = outcomes.iter().filter(|it| outcomes.len() == 1 || PROFILES.contains(&it.scenario.name));
    let loads = || measured.clone().flat_map(|it| items(&it.run.summary["loads"]));
    let totals = || loads().map(|load| &load["total"]);
    let rate = |load: &Value| Some(load["total"]["requests"].as_f64()? / load["seconds"].as_f64()?);
    let rates = measured.clone().filter_map(|it| items(&it.run.summary["loads"]).filter_map(rate).reduce(|a, b| a + b));
    let defects = || outcomes.iter().filter(|it| it.scenario.defect.is_some());
    let passed = |it: &Outcome| it.run.steps().filter_map(|step| step["outputs"]["passed"].as_u64()).sum::<u64>();
    let fired = |it: &Outcome| ALERT_STEPS.iter().filter(|name| it.run.step(name)["state"] == "Succeeded").count();
    json!({
        "verdict": if faults_left == 0 && outcomes.iter().all(|it| it.is_expected) { "Succeeded" } else { "Failed" },
        "requests": sum(totals(), "requests"),
        "errorRate": failure_rate(totals()),
        "p99Seconds": totals().filter_map(|it| it["p99Seconds"].as_f64()).max_by(f64::total_cmp).map(round),
        "requestsPerSecond": rates.max_by(f64::total_cmp).map(f64::round),
        "webSocketDropRate": failure_rate(loads().map(|load| &load["byName"]["websocket"])),
        "journeysPassed": find(JOURNEYS).map(passed),
        "alertsExpected": find(ALERTS).map(|_| ALERT_STEPS.len()),
        "alertsFired": find(ALERTS).map(fired),
        "defectsPlanted": defects().count(),
        "defectsFound": defects().filter(|it| it.is_expected).count(),
        "badCanaryRolledBack": find(BAD_CANARY).map(|it| it.is_expected),
        "faultsLeft": faults_left,
    })
}

fn sum<'a>(records: impl Iterator<Item = &'a Value>, field: &str) -> u64 {
    records.filter_map(|record| record[field].as_u64()).sum()
}

fn failure_rate<'a>(records: impl Iterator<Item = &'a Value> + Clone) -> Option<f64> {
    let requests = sum(records.clone(), "requests");
    (requests > 0).then(|| round(sum(records, "failures") as f64 / requests as f64))
}

fn round(value: f64) -> f64 {
    (value * 1e4).round() / 1e4
}
