//! Cache of parsed specs. Runs with equal specs share a plan.

use std::{num::NonZeroUsize, sync::Arc};

use lru::LruCache;
use parking_lot::Mutex;

use soak_api::SoakRun;
use soak_expr::blocking;
use soak_limits::memory::CacheMemory;
use soak_plan::{Plan, PlanError};

/// Maximum number of cached plans.
const MAX_PLANS: NonZeroUsize = NonZeroUsize::new(1_024).unwrap();
/// Maximum number of runs for which the digest of the spec is cached.
const MAX_DIGESTS: NonZeroUsize = NonZeroUsize::new(16_384).unwrap();

/// Plan of a spec, or the reason why the spec is invalid.
pub type PlanResult = Result<Arc<Plan>, Arc<PlanError>>;

/// Cache of plans by the digest of the spec.
///
/// Parsing CEL expressions takes longer than a reconcile. The digest requires the spec to be serialized, so it is
/// cached by UID, generation and run attempt. Each attempt can resolve its template to another spec.
pub struct PlanCache {
    digests: Mutex<LruCache<(String, i64, u32), Arc<str>>>,
    plans: Mutex<LruCache<Arc<str>, (PlanResult, CacheMemory)>>,
}

impl PlanCache {
    pub fn new() -> Self {
        Self { digests: Mutex::new(LruCache::new(MAX_DIGESTS)), plans: Mutex::new(LruCache::new(MAX_PLANS)) }
    }

    /// Returns the plan of the current spec.
    pub fn get(&self, run: &SoakRun) -> PlanResult {
        self.get_by_digest(run, self.digest(run))
    }

    /// Returns the plan of a spec whose digest is known.
    pub fn get_by_digest(&self, run: &SoakRun, digest: Arc<str>) -> PlanResult {
        let known = self.plans.lock().get(&digest).map(|(plan, _)| plan.clone());
        known.unwrap_or_else(|| {
            let parsed = blocking::run_blocking(|| Plan::parse(&run.spec)).map(Arc::new).map_err(Arc::new);
            // A finished run lacks the fields of its template, but its cached digest includes them.
            if soak_plan::run::digest(&run.spec) == *digest {
                self.insert(run, digest, parsed.clone());
            }
            parsed
        })
    }

    /// Caches a plan. If the namespace has no memory left, its oldest plans are removed.
    fn insert(&self, run: &SoakRun, digest: Arc<str>, parsed: PlanResult) {
        let namespace = run.metadata.namespace.as_deref().unwrap_or_default();
        let mut memory = CacheMemory::optional(namespace);
        let bytes = parsed.as_ref().map_or_else(|error| error.problem.len(), |plan| plan.memory);
        let mut plans = self.plans.lock();
        while memory.resize(bytes).is_err() {
            let oldest = plans.iter().rev().find(|(_, (_, memory))| memory.belongs_to(namespace));
            let Some(oldest) = oldest.map(|(digest, _)| digest.clone()) else { return };
            plans.pop(&oldest);
        }
        plans.put(digest, (parsed, memory));
    }

    /// Returns the digest of the current spec.
    pub fn digest(&self, run: &SoakRun) -> Arc<str> {
        let SoakRun { metadata, .. } = run;
        let attempt = soak_engine::run_attempt(run);
        let generation = (metadata.uid.clone().unwrap_or_default(), metadata.generation.unwrap_or(0), attempt);
        if let Some(digest) = self.digests.lock().get(&generation) {
            return digest.clone();
        }
        let digest: Arc<str> = soak_plan::run::digest(&run.spec).into();
        self.digests.lock().put(generation, digest.clone());
        digest
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::controller::test_operator::MEMORY;
    use soak_api::{RunState, SoakRunSpec, checkpoint::RunPhase};
    use soak_limits::memory::BUDGET;

    fn run(uid: &str, cycles: u32) -> SoakRun {
        serde_json::from_value(json!({
            "metadata": {"name": "x", "uid": uid, "generation": 1},
            "spec": {"serviceAccountName": "soak", "cycles": cycles, "phases": [{"name": "p", "steps": [{"name": "s", "sleep": {"duration": "1s"}}]}]},
        }))
        .unwrap()
    }

    #[test]
    fn runs_with_equal_specs_share_plan() {
        let plans = PlanCache::new();
        let (one, two) = (plans.get(&run("a", 1)).unwrap(), plans.get(&run("b", 1)).unwrap());
        assert!(Arc::ptr_eq(&one, &two));
        let mut changed = run("a", 2);
        changed.metadata.generation = Some(2);
        assert_eq!(plans.get(&changed).unwrap().cycles, Some(2));
    }

    #[test]
    fn next_run_attempt_can_resolve_its_template_to_another_spec() {
        let plans = PlanCache::new();
        let mut first = run("a", 1);
        first.status = Some(RunState { attempt: 1, phase: RunPhase::Succeeded, ..RunState::default() });
        first.status.as_mut().unwrap().queued_at = Some(soak_limits::clock::now());
        assert_eq!(plans.get(&first).unwrap().cycles, Some(1));
        let next = SoakRun { spec: SoakRunSpec { rerun_token: Some("2".into()), ..run("a", 2).spec }, ..first };
        assert_eq!(plans.get(&next).unwrap().cycles, Some(2));
    }

    #[test]
    fn large_specs_of_one_namespace_do_not_evict_plans_of_others() {
        let _lock = MEMORY.lock();
        let plans = PlanCache::new();
        let victim = run("victim", 1);
        let kept = plans.get(&victim).unwrap();
        // Other caches of the attacker use most of its memory.
        let mut others = CacheMemory::optional("attacker");
        others.resize(*BUDGET / 4 - (1 << 20)).unwrap();
        for number in 0..40 {
            let mut large = run(&format!("attacker-{number}"), number);
            large.metadata.namespace = Some("attacker".into());
            let value = "a".repeat(64 << 10);
            large.spec.parameters = serde_json::from_value(json!([{"name": "a", "value": value}])).unwrap();
            assert!(plans.get(&large).is_ok());
        }
        let count = plans.plans.lock().len();
        assert!((2..20).contains(&count), "{count} plans use more than a quarter of the budget");
        assert!(Arc::ptr_eq(&kept, &plans.get(&victim).unwrap()));
    }

    #[test]
    fn thousand_different_runs_are_parsed_once_each() {
        let _lock = MEMORY.lock();
        let plans = PlanCache::new();
        let get = || -> Vec<Arc<Plan>> {
            (0..1_000).map(|number| plans.get(&run(&number.to_string(), number + 1)).unwrap()).collect()
        };
        assert!(get().iter().zip(get()).all(|(first, again)| Arc::ptr_eq(first, &again)));
    }

    #[test]
    fn finished_run_without_template_fields_does_not_affect_others() {
        let plans = PlanCache::new();
        plans.digest(&run("a", 1));
        assert!(plans.get(&SoakRun { spec: SoakRunSpec::default(), ..run("a", 1) }).is_err());
        assert!(plans.get(&run("b", 1)).is_ok());
    }
}
