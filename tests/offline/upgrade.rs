//! Active runs that earlier versions of the operator have stored. Never edit the files in `upgrade`: users have such runs.

use std::fs;

use serde_json::Value;

use soak_api::{SoakRun, checkpoint::RunPhase};
use soak_fixtures::release::Release;
use soak_plan::{Observations, Plan};

fn parse_run(yaml: &str) -> SoakRun {
    let run: Value = serde_yaml_ng::from_str(yaml).unwrap();
    serde_json::from_value(run.pointer("/items/0").unwrap_or(&run).clone()).unwrap()
}

/// Returns the active run of a release with the spec that it executes. That of a test is in a ConfigMap.
fn active_run(release: &Release) -> SoakRun {
    let mut run = parse_run(&release.read("active/soakrun.yaml"));
    if run.spec.test.is_some() {
        let objects = release.objects_in(&["active"]);
        let spec = objects.iter().find_map(|it| it["data"]["spec.json"].as_str()).unwrap();
        run.spec = serde_json::from_str(spec).unwrap();
    }
    run
}

#[test]
fn active_runs_of_earlier_versions_continue() {
    let builds = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/offline/upgrade")).unwrap();
    let builds = builds.map(|file| parse_run(&fs::read_to_string(file.unwrap().path()).unwrap()));
    for run in builds.chain(Release::all().iter().map(active_run)) {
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
        let section = after.current_section.unwrap();
        for phase in &section.phases {
            let planned = plan.section(section.section).iter().find(|it| it.name == phase.name).unwrap();
            let names = phase.steps.iter().map(|step| &step.name);
            assert!(names.eq(planned.steps.iter().map(|step| &step.path)), "steps are paired by their position");
        }
    }
}

/// Sets the defaults of a schema, as the API server does whenever it reads a stored object.
fn set_defaults(schema: &Value, value: &mut Value) {
    match value {
        Value::Object(fields) => {
            for (name, field) in schema["properties"].as_object().into_iter().flatten() {
                if let Some(default) = field.get("default") {
                    fields.entry(name).or_insert_with(|| default.clone());
                }
                if let Some(value) = fields.get_mut(name) {
                    set_defaults(field, value);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| set_defaults(&schema["items"], item)),
        _ => {}
    }
}

/// A run whose digest changes ends with `SpecChanged`.
#[test]
fn defaults_of_schema_keep_digests_of_stored_runs() {
    let schema = soak_manifests::crds()[0]["spec"]["versions"][0]["schema"]["openAPIV3Schema"].take();
    let objects = Release::all().into_iter().flat_map(|release| release.objects());
    let has_own_spec = |run: &Value| run["spec"]["templateRef"].is_null() && run["spec"]["test"].is_null();
    let runs: Vec<Value> = objects.filter(|it| it["kind"] == "SoakRun" && has_own_spec(it)).collect();
    assert!(runs.iter().any(|run| run["spec"]["phases"][0]["steps"][0]["load"].is_object()));
    for mut run in runs {
        set_defaults(&schema, &mut run);
        let run: SoakRun = serde_json::from_value(run).unwrap();
        assert_eq!(soak_plan::run::digest(&run.spec), run.status.unwrap().spec_digest, "{:?}", run.metadata.name);
    }
}
