//! Spans of a run. They are built from its status when a section or the run has finished, so they survive a restart of the operator.
//!
//! Spans have reasons, but no messages or outputs. A collector has other readers than the namespace of the run.

use chrono::{DateTime, Utc};
use kube::ResourceExt;
use opentelemetry::{
    InstrumentationScope, KeyValue,
    trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceState},
};
use opentelemetry_sdk::trace::{SpanData, SpanEvents, SpanLinks};

use soak_api::{
    RunState, SoakRun,
    checkpoint::{
        Failure, Outcome, OutputValue, PhaseStatus, RunPhase, SectionKind, SectionStatus, StepState, StepStatus,
    },
    spec::step::InjectStep,
};
use soak_plan::{Plan, StepKey, run::trace::Trace};

/// Returns the spans that have ended with a change of the status.
pub(super) fn ended(run: &SoakRun, plan: Option<&Plan>, before: &RunState, after: &RunState) -> Vec<SpanData> {
    let trace = Trace::new(&run.uid().unwrap_or_default(), after.attempt);
    let mut builder = Builder { run, plan, run_attempt: after.attempt, trace, spans: Vec::new() };
    let is_same_attempt = before.attempt == after.attempt;
    // The status keeps a finished section until its record is stored, and the record needs the results of the loads.
    let is_new = |section: &&SectionStatus| {
        let old = before.current_section.as_ref().filter(|_| is_same_attempt);
        old.is_none_or(|old| (old.started_at, old.finished_at) != (section.started_at, section.finished_at))
    };
    if let Some(section) = after.current_section.as_ref().filter(is_new) {
        builder.add_section(section);
    }
    if after.phase.is_final() && !(is_same_attempt && before.phase.is_final()) {
        builder.add_run(after);
    }
    builder.spans
}

struct Builder<'a> {
    run: &'a SoakRun,
    plan: Option<&'a Plan>,
    run_attempt: u32,
    trace: Trace,
    spans: Vec<SpanData>,
}

/// Start and end of a span. Parts that have not run have no span.
type Times = (Option<DateTime<Utc>>, Option<DateTime<Utc>>);

impl Builder<'_> {
    fn add_run(&mut self, status: &RunState) {
        let error = (status.phase == RunPhase::Failed).then_some(status.reason.as_str());
        let attributes = [
            KeyValue::new("soak.verdict", status.phase.as_str()),
            KeyValue::new("soak.reason", status.reason.to_string()),
            KeyValue::new("soak.run.attempt", i64::from(status.attempt)),
        ];
        self.add("run".into(), (self.trace.run(), 0), (status.started_at, status.finished_at), error, attributes);
    }

    fn add_section(&mut self, section: &SectionStatus) {
        let Some(outcome) = section.outcome.filter(|_| section.finished_at.is_some()) else { return };
        let id = self.trace.section(section.section, section.cycle);
        let name = match section.section {
            SectionKind::Setup => "setup",
            SectionKind::Cycle => "cycle",
            SectionKind::Cleanup => "cleanup",
        };
        let attributes =
            [KeyValue::new("soak.cycle", i64::from(section.cycle)), KeyValue::new("soak.outcome", outcome.as_str())];
        let (times, failure) =
            ((Some(section.started_at), section.finished_at), error(section.outcome, section.failure.as_ref()));
        self.add(name.into(), (id, self.trace.run()), times, failure, attributes);
        for phase in &section.phases {
            let ids = (self.trace.phase(section.section, section.cycle, &phase.name), id);
            let (times, failure) =
                ((Some(phase.first_started_at), phase.finished_at), error(phase.outcome, phase.failure.as_ref()));
            self.add(format!("phase {}", phase.name), ids, times, failure, []);
            phase.steps.iter().for_each(|step| self.add_step(section, phase, ids.0, step));
        }
    }

    /// Adds a span for each attempt of a step, and one for its fault.
    fn add_step(&mut self, section: &SectionStatus, phase: &PhaseStatus, parent: u64, step: &StepStatus) {
        let (trace, run_attempt) = (self.trace, self.run_attempt);
        let key = |attempt| StepKey {
            run_attempt,
            section: section.section,
            cycle: section.cycle,
            phase: phase.name.clone(),
            step: step.name.clone(),
            attempt,
        };
        let kind =
            self.plan.and_then(|plan| plan.step(section.section, &phase.name, &step.name)).map(|it| it.action.kind());
        let earlier = step.previous_attempts.iter().filter(|it| it.attempt != step.attempt);
        let earlier = earlier
            .map(|it| (it.attempt, (Some(it.started_at), Some(it.finished_at)), Some(it.reason.as_str()), &it.pod));
        let failure = (step.state == StepState::Failed).then_some(step.reason.as_str());
        for (attempt, times, failure, pod) in
            earlier.chain([(step.attempt, (step.started_at, step.finished_at), failure, &step.pod)])
        {
            let attributes = [
                Some(KeyValue::new("soak.step.attempt", i64::from(attempt))),
                kind.map(|kind| KeyValue::new("soak.step.kind", kind)),
                pod.clone().map(|pod| KeyValue::new("k8s.pod.name", pod)),
            ];
            self.add(
                format!("step {}", step.name),
                (trace.step(&key(attempt)), parent),
                times,
                failure,
                attributes.into_iter().flatten(),
            );
        }
        if let (Some("inject"), Some(OutputValue::Text(fault))) = (kind, step.outputs.get("fault")) {
            let recovery = step.outputs.get(InjectStep::TIME_TO_RECOVER).and_then(OutputValue::as_number);
            let attributes = recovery.map(|seconds| KeyValue::new("soak.time_to_recover_seconds", seconds));
            // A fault without a revert, such as a killed pod, lasts until the system has recovered.
            let times = (
                step.fault().map(|it| it.injected_at),
                step.fault().and_then(|it| it.reverted_at).or(step.finished_at),
            );
            self.add(
                format!("fault {fault}"),
                (trace.fault(&key(step.attempt)), trace.step(&key(step.attempt))),
                times,
                None,
                attributes,
            );
        }
    }

    fn add(
        &mut self,
        name: String,
        (id, parent): (u64, u64),
        times: Times,
        error: Option<&str>,
        attributes: impl IntoIterator<Item = KeyValue>,
    ) {
        let (Some(start), Some(end)) = times else { return };
        let run = [
            KeyValue::new("k8s.namespace.name", self.run.namespace().unwrap_or_default()),
            KeyValue::new("soak.run.name", self.run.name_any()),
        ];
        self.spans.push(SpanData {
            span_context: SpanContext::new(
                self.trace.0.into(),
                id.into(),
                TraceFlags::SAMPLED,
                false,
                TraceState::NONE,
            ),
            parent_span_id: SpanId::from(parent),
            parent_span_is_remote: false,
            span_kind: SpanKind::Internal,
            name: name.into(),
            start_time: start.into(),
            end_time: end.max(start).into(),
            attributes: run.into_iter().chain(attributes).collect(),
            dropped_attributes_count: 0,
            events: SpanEvents::default(),
            links: SpanLinks::default(),
            status: error.map_or(Status::Unset, |reason| Status::error(reason.to_owned())),
            instrumentation_scope: InstrumentationScope::builder(env!("CARGO_PKG_NAME")).build(),
        });
    }
}

fn error(outcome: Option<Outcome>, failure: Option<&Failure>) -> Option<&str> {
    failure.filter(|_| outcome == Some(Outcome::Failed)).map(|failure| failure.reason.as_str())
}
