//! Active runs that earlier versions of the operator have stored. Never edit the files in `upgrade`: users have such runs.

use std::fs;

use soak_api::{SoakRun, checkpoint::RunPhase};
use soak_fixtures::release::Release;
use soak_plan::{Observations, Plan};

#[test]
fn active_runs_of_earlier_versions_continue() {
    let builds = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/upgrade")).unwrap();
    let releases = Release::all().into_iter().map(|release| release.path("active/soakrun.json"));
    for file in builds.map(|file| file.unwrap().path()).chain(releases) {
        let run: SoakRun = serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        let (plan, before) = (Plan::parse(&run.spec).unwrap(), run.status.as_ref().unwrap());
        assert_eq!(before.checkpoint_error, None, "new fields of the state need `serde(default)`");
        assert_eq!(
            plan.digest, before.spec_digest,
            "new fields of the spec must not be serialized while they are unset"
        );
        let now = before.current_section.as_ref().unwrap().started_at + chrono::TimeDelta::seconds(30);
        let after = soak_engine::decide(Ok(&plan), &run, &Observations::default(), now).status;
        assert_eq!((after.phase, &after.termination), (RunPhase::Running, &None));
        assert_eq!((after.attempt, &after.progress, &after.current_step), (1, &before.progress, &before.current_step));
    }
}
