//! Tests of the size, schema and digest of records.

use std::collections::BTreeMap;

use proptest::prelude::*;

use crate::{
    checkpoint::{Failure, Outcome, OutputValue, PhaseStatus, PreviousAttempt, SectionStatus, StepState, StepStatus},
    records::{
        ArtifactRecord, ArtifactsRecord, CycleRecord, Environment, LogRecord, MAX_RECORD_BYTES, RecordText,
        SkippedFileRecord, SummaryRecord, digest,
        samples::{at, environment, record, run, section, summary},
        schemas,
    },
};

fn validator(index: usize) -> jsonschema::Validator {
    let schema: serde_json::Value = serde_json::from_str(&schemas()[index].1).unwrap();
    jsonschema::options().should_validate_formats(true).build(&schema).unwrap()
}

fn assert_valid(validator: &jsonschema::Validator, text: &str) {
    let value = serde_json::from_str(text).unwrap();
    let errors: Vec<String> =
        validator.iter_errors(&value).map(|error| format!("{}: {error}", error.instance_path())).collect();
    assert!(errors.is_empty(), "{errors:?}");
}

#[test]
fn records_match_their_schemas_and_can_be_parsed() {
    let text = RecordText::from(&record());
    assert_valid(&validator(0), text.text());
    assert_eq!(serde_json::from_str::<CycleRecord>(text.text()).unwrap(), record());
    assert_eq!(text.digest(), digest(text.text()));
    assert!(!text.is_truncated());

    let text = RecordText::from(&summary());
    assert_valid(&validator(1), text.text());
    let read: SummaryRecord = serde_json::from_str(text.text()).unwrap();
    let names: Vec<&str> = read.metrics.iter().map(|metric| metric.name.as_str()).collect();
    assert_eq!(names, ["cycle"], "a metric without values has no mean that JSON can represent");
}

#[test]
fn schema_rejects_invalid_record() {
    let validator = validator(0);
    let mut value = serde_json::to_value(record()).unwrap();
    assert!(validator.is_valid(&value));
    for (field, wrong) in [("schema", "soak.dev/cycle-record/v2"), ("outcome", "Fine"), ("startedAt", "yesterday")] {
        let right = value[field].take();
        value[field] = wrong.into();
        assert!(!validator.is_valid(&value), "{field}");
        value[field] = right;
    }
    value.as_object_mut().unwrap().remove("run");
    assert!(!validator.is_valid(&value));
}

#[test]
fn record_of_other_version_is_rejected() {
    let text = RecordText::from(&record()).text().replace("cycle-record/v1", "cycle-record/v9");
    assert!(serde_json::from_str::<CycleRecord>(&text).is_err());
}

#[test]
fn equal_records_have_equal_strings_that_start_with_schema() {
    let text = RecordText::from(&record());
    assert_eq!(text, RecordText::from(&record()));
    assert!(text.text().starts_with(r#"{"schema":"soak.dev/cycle-record/v1","run":{"name":"switchover""#));
}

#[test]
fn truncation_removes_logs_of_successful_steps_first() {
    let mut record = record();
    let template = record.phases[0].steps[0].clone();
    let step = |name: String, outcome, text: String| {
        let mut step = template.clone();
        (step.name, step.outcome, step.log.as_mut().unwrap().text) = (name, Some(outcome), text);
        step
    };
    let lines = "a line of a log\n".repeat(2_000);
    record.phases[0].steps =
        (0..40).map(|number| step(format!("good-{number}"), Outcome::Succeeded, lines.clone())).collect();
    record.phases[0].steps.push(step("bad".into(), Outcome::Failed, lines.clone()));
    let text = RecordText::from(&record);
    assert!(text.is_truncated() && text.text().len() <= MAX_RECORD_BYTES);
    let read: CycleRecord = serde_json::from_str(text.text()).unwrap();
    let bad = read.phases[0].steps.last().unwrap();
    assert_eq!(bad.log.as_ref().unwrap().text, lines, "the log of the failed step is complete");
    let good = read.phases[0].steps[0].log.as_ref().unwrap();
    assert!(good.truncated);
    assert!(good.text.starts_with("a line"));
    assert!(good.text.len() > 4_000);
    assert_eq!(good.bytes, 29, "the length of the complete log remains");
    assert_eq!(read.full_digest, Some(digest(&serde_json::to_string(&record).unwrap())));
    assert_eq!(read.phases[0].steps[0].outputs.len(), 2, "outputs remain if shorter logs are enough");
}

/// Shape of a generated step. It has few fields, so that counterexamples are readable. The strings are much shorter than their limits, but
/// together they exceed the limit of a record.
#[derive(Clone, Debug)]
struct StepShape {
    state: StepState,
    /// Unit that strings repeat. JSON needs one, two, three or six bytes for each of its bytes.
    unit: &'static str,
    message: usize,
    log: usize,
    outputs: usize,
    number: f64,
    previous_attempts: u32,
    ran: bool,
}

#[derive(Clone, Debug)]
struct SectionShape {
    steps: Vec<StepShape>,
    phases: usize,
    message: usize,
    parameters: usize,
}

fn text(unit: &str, bytes: usize) -> String {
    unit.repeat(bytes / unit.len())
}

fn step_shapes() -> impl Strategy<Value = StepShape> {
    let state =
        prop::sample::select(vec![StepState::Succeeded, StepState::Failed, StepState::Skipped, StepState::Stopping]);
    let unit = prop::sample::select(vec!["a", "\"", "ä\n", "\u{1}", "𝄞"]);
    (state, unit, 0..=1_024_usize, 0..=4_096_usize, 0..=4_usize, any::<f64>(), 0..=5_u32, any::<bool>()).prop_map(
        |(state, unit, message, log, outputs, number, previous_attempts, ran)| StepShape {
            state,
            unit,
            message,
            log,
            outputs,
            number,
            previous_attempts,
            ran,
        },
    )
}

fn section_shapes() -> impl Strategy<Value = SectionShape> {
    (prop::collection::vec(step_shapes(), 1..4), 1..=32_usize, 0..=4_096_usize, 0..=64_usize)
        .prop_map(|(steps, phases, message, parameters)| SectionShape { steps, phases, message, parameters })
}

fn step(shape: &StepShape, pod: String) -> StepStatus {
    let previous_attempts = (1..=shape.previous_attempts).map(|attempt| PreviousAttempt {
        attempt,
        reason: "r".repeat(crate::text::REASON).into(),
        message: text(shape.unit, shape.message),
        transient: shape.ran,
        started_at: at(0),
        finished_at: at(1),
        pod: Some("p".repeat(63)),
        exit_code: Some(i32::MIN),
    });
    let outputs = (0..shape.outputs).map(|number| match number {
        0 => ("number".to_owned(), OutputValue::Number(shape.number)),
        1 => ("flag".to_owned(), OutputValue::Bool(shape.ran)),
        _ => (format!("text_{number}"), OutputValue::Text(text(shape.unit, 1_024))),
    });
    StepStatus {
        name: "n".repeat(81),
        state: shape.state,
        attempt: u32::MAX,
        started_at: Some(at(0)),
        running_at: shape.ran.then(|| at(-1)),
        finished_at: Some(at(9)),
        previous_attempts: previous_attempts.collect(),
        reason: "r".repeat(crate::text::REASON).into(),
        message: text(shape.unit, shape.message),
        transient: Some(shape.ran),
        pod: Some(pod),
        node: Some("n".repeat(253)),
        exit_code: Some(i32::MAX),
        outputs: outputs.collect(),
        ..StepStatus::default()
    }
}

/// Returns the record of a section with 256 steps and their logs.
fn built(shape: &SectionShape) -> CycleRecord {
    let mut logs = BTreeMap::new();
    let mut steps = Vec::new();
    for (index, step_shape) in shape.steps.iter().cycle().take(256).enumerate() {
        let pod = format!("{}{index:03}", "p".repeat(60));
        logs.insert(
            pod.clone(),
            LogRecord {
                text: text(step_shape.unit, step_shape.log),
                truncated: true,
                bytes: u64::MAX,
                file: None,
                may_be_rotated: false,
            },
        );
        steps.push(step(step_shape, pod));
    }
    let failure = Failure {
        cause: Box::default(),
        injection: None,
        reason: "r".repeat(crate::text::REASON).into(),
        message: text("\"", shape.message),
        transient: true,
        exit_code: Some(1),
        class: None,
    };
    let template = &section().phases[0];
    let phases = steps.chunks(256_usize.div_ceil(shape.phases)).map(|steps| PhaseStatus {
        failure: Some(failure.clone()),
        was_suspended: false,
        delayed_at: None,
        must_stop: false,
        had_outage: false,
        steps: steps.to_vec(),
        ..template.clone()
    });
    let section = SectionStatus { phases: phases.collect(), failure: Some(failure.clone()), ..section() };
    let parameters =
        (0..shape.parameters).map(|number| (format!("{}{number:02}", "p".repeat(61)), text("\n", 2_048))).collect();
    let record = CycleRecord::from_status(&run(), &section, &logs, &Environment { parameters, ..environment() });
    // The names of some artifacts alone exceed the limit.
    let pods = logs.into_keys().step_by(8).map(|pod| (pod, artifacts(shape.message)));
    record.with_artifacts(pods.collect())
}

/// Returns the maximum number of artifact names.
fn artifacts(message: usize) -> ArtifactsRecord {
    let path = "p".repeat(message.min(512));
    ArtifactsRecord {
        directory: "f".repeat(180),
        count: u32::MAX,
        bytes: u64::MAX,
        files: vec![ArtifactRecord { path: path.clone(), bytes: u64::MAX }; 32],
        skipped_files: vec![SkippedFileRecord { path, reason: text("\"", 256) }; 16],
        more_skipped_files: u32::MAX,
        problem: Some(text("\n", message)),
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 12, max_shrink_iters: 32, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn rare_each_record_fits_limit(shape in section_shapes()) {
        let record = built(&shape);
        let text = RecordText::from(&record);
        prop_assert!(text.text().len() <= MAX_RECORD_BYTES, "{} bytes", text.text().len());
        prop_assert_eq!(text.digest(), digest(text.text()));
        let read: CycleRecord = serde_json::from_str(text.text()).unwrap();
        prop_assert_eq!(read.truncated, text.is_truncated());
        prop_assert_eq!(read.full_digest.is_some(), text.is_truncated());
        prop_assert_eq!((read.outcome, read.cycle), (record.outcome, record.cycle));
        let steps: usize = read.phases.iter().map(|phase| phase.steps.len()).sum();
        prop_assert_eq!(steps, 256, "records of valid specs keep all steps");
    }
}

#[test]
fn largest_record_keeps_all_steps() {
    let step = StepShape {
        state: StepState::Failed,
        unit: "\u{1}",
        message: 1_024,
        log: 4_096,
        outputs: 4,
        number: f64::MIN,
        previous_attempts: 5,
        ran: true,
    };
    let record = built(&SectionShape { steps: vec![step], phases: 32, message: 4_096, parameters: 64 });
    let text = RecordText::from(&record);
    assert!(text.is_truncated() && text.text().len() <= MAX_RECORD_BYTES);
    assert_valid(&validator(0), text.text());
    let read: CycleRecord = serde_json::from_str(text.text()).unwrap();
    for step in read.phases.iter().flat_map(|phase| &phase.steps) {
        assert!(step.message.len() > 100 && step.reason.len() == crate::text::REASON, "{step:?}");
    }
    assert_eq!(read.phases.iter().map(|phase| phase.steps.len()).sum::<usize>(), 256);
}

#[test]
fn rare_record_of_invalid_spec_fits_limit() {
    let mut record = record();
    record.run.name = "\u{1}".repeat(MAX_RECORD_BYTES);
    record.environment.parameters = (0..100_000).map(|number| (number.to_string(), "x".into())).collect();
    record.phases = std::iter::repeat_n(record.phases[0].clone(), 10_000).collect();
    let text = RecordText::from(&record);
    assert!(text.text().len() <= MAX_RECORD_BYTES);
    assert_valid(&validator(0), text.text());

    let mut summary = summary();
    summary.verdict.message = "\u{1}".repeat(MAX_RECORD_BYTES);
    summary.metrics = std::iter::repeat_n(summary.metrics[0].clone(), 10_000).collect();
    let text = RecordText::from(&summary);
    assert!(text.text().len() <= MAX_RECORD_BYTES);
    assert_valid(&validator(1), text.text());
    assert!(serde_json::from_str::<SummaryRecord>(text.text()).unwrap().truncated);
}

#[test]
fn digest_matches_published_test_vector() {
    // FIPS 180-2, appendix B.1.
    assert_eq!(digest("abc"), "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}
