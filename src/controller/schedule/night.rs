//! Effects and observations of a night. The workloads are read, and their schedules and runs created, as the service account in the spec.

use kube::ResourceExt;
use serde_json::json;

use super::ScheduleReconciler;
use crate::controller::{driver::ReconcileError, run::notifications::owners::Announcement, watched::run::CachedRun};
use soak_api::{
    Reason,
    checkpoint::RunPhase,
    spec::{monitor::Severity, notifications::Notifications, test::WorkloadRef},
    status::night::{Exclusion, MAX_WORKLOADS, Night},
};
use soak_engine::schedule::{Problem, TestObservation, TestResult};
use soak_expr::blocking::run_blocking;
use soak_generator::fleet::{ScheduledTests, Tests};

impl ScheduleReconciler<'_> {
    fn current_night(&self) -> Option<&Night> {
        self.schedule.status.as_ref()?.night.as_ref()
    }

    /// Reads the runs of the workloads that have their turn.
    pub(super) async fn find_tests(&mut self) -> Result<(), ReconcileError> {
        let Some(night) = self.current_night() else { return Ok(()) };
        let mut tests = Vec::new();
        for result in night.workloads.iter().filter(|it| it.state.is_active()) {
            let name = self.schedule.test_name(night, &result.workload_ref);
            let run = self.client().fetch(&name).await?;
            tests.push((
                name,
                run.map_or(TestObservation::Missing, |run| self.observe_test(&run, &result.workload_ref)),
            ));
        }
        self.night.tests.extend(tests);
        Ok(())
    }

    fn observe_test(&self, run: &CachedRun, workload: &WorkloadRef) -> TestObservation {
        let refuse = |problem: String| {
            TestObservation::Excluded(Exclusion::Refused(format!("SoakRun {} {problem}", run.name_any())))
        };
        let is_own = run.schedule().is_some_and(|(name, _)| name == self.schedule.child_name(workload));
        let Some(observation) = run.observation().filter(|_| is_own) else {
            return refuse("was not created by this schedule".into());
        };
        if !observation.phase.is_final() {
            return TestObservation::Active { uid: observation.uid, is_aborting: observation.aborting };
        }
        match run.parse_or_salvage() {
            Ok(run) => {
                let ends_early = run.spec.test.is_some_and(|test| test.options.fail_fast);
                TestObservation::Finished(TestResult::new(&run.status.unwrap_or_default(), ends_early))
            }
            Err(error) => refuse(format!("can't be read: {error}")),
        }
    }

    async fn read_tests(&self) -> Result<Tests, Problem> {
        let invalid = |message: String| Problem { reason: Reason::InvalidSpec, message };
        let parsed = ScheduledTests::parse(&self.schedule.spec).map_err(|error| invalid(error.to_string()))?;
        let Some(ScheduledTests { selector, defaults }) = parsed else { return Ok(Tests::new()) };
        let (client, namespace) = (self.client().account_client()?, self.schedule.namespace().unwrap_or_default());
        let fleet = Box::pin(soak_survey::read_fleet(&client, &namespace)).await.map_err(|failure| Problem {
            reason: failure.class.reason(),
            message: format!("Failed to list the workloads: {}", failure.message),
        })?;
        Ok(run_blocking(|| fleet.select(&selector, &defaults)))
    }

    pub(super) async fn select_workloads(&mut self) -> Result<(), Problem> {
        let tests = self.read_tests().await?;
        if tests.len() > MAX_WORKLOADS {
            let message = format!(
                "spec.workloadSelector: must match at most {MAX_WORKLOADS} workloads, but matches {}; use several schedules",
                tests.len()
            );
            return Err(Problem { reason: Reason::InvalidSpec, message });
        }
        self.night.selection = Some(tests.into_iter().map(|(workload, test)| (workload, test.err())).collect());
        Ok(())
    }

    /// Starts the test of a workload as that is now. An error that another attempt would repeat becomes the result of this workload.
    pub(super) async fn start_test(&mut self, workload: &WorkloadRef) -> Result<Result<(), Problem>, ReconcileError> {
        let Some(night) = self.current_night() else { return Ok(Ok(())) };
        let name = self.schedule.test_name(night, workload);
        let observation = match self.create_test(workload, &name, night).await? {
            Ok(observation) => observation,
            Err(problem) if problem.reason == Reason::InvalidSpec => {
                TestObservation::Excluded(Exclusion::Refused(problem.message))
            }
            Err(problem) => return Ok(Err(problem)),
        };
        self.night.tests.insert(name, observation);
        Ok(Ok(()))
    }

    async fn create_test(
        &self,
        workload: &WorkloadRef,
        name: &str,
        night: &Night,
    ) -> Result<Result<TestObservation, Problem>, ReconcileError> {
        let leave_out = |reason: &str| Ok(Ok(TestObservation::Excluded(Exclusion::LeftOut(reason.into()))));
        let test = match self.read_tests().await.map(|mut tests| tests.remove(workload)) {
            Ok(Some(Ok(test))) => test,
            Ok(Some(Err(exclusion))) => return Ok(Ok(TestObservation::Excluded(exclusion))),
            Ok(None) => return leave_out("the selector no longer matches it"),
            Err(problem) => return Ok(Err(problem)),
        };
        let child = match self.client().apply_schedule(&self.schedule.child(&test)).await {
            Ok(child) if child.spec.suspend => {
                return leave_out(&format!("its schedule {} is suspended", child.name_any()));
            }
            Ok(child) => child,
            Err(problem) => return Ok(Err(problem)),
        };
        let created = self.client().create(name, &child.run(name, night.scheduled_at)).await?;
        Ok(created.map(|run| self.observe_test(&run, workload)))
    }

    /// Sends the message of the night to the receiver of the run template, as the service account of the runs.
    pub(super) async fn notify(&mut self) -> Result<(), Problem> {
        let Some(night) = self.current_night() else { return Ok(()) };
        let (spec, verdict) = (&self.schedule.spec, night.verdict());
        let link = spec.night.as_ref().and_then(|it| it.link.as_deref());
        let announcement = Announcement {
            owner: &self.schedule,
            noun: "schedule",
            type_: "NightFinished",
            id: &night.id,
            at: night.finished_at.unwrap_or_default(),
            severity: match verdict {
                RunPhase::Succeeded => Severity::Info,
                RunPhase::Failed => Severity::Critical,
                _ => Severity::Warning,
            },
            reason: verdict.as_str(),
            message: soak_findings::night::describe(night),
            details: soak_findings::night::message(night) + &link.map_or_default(|link| format!("\n{link}")),
            fields: [("night".into(), json!(night))].into_iter().collect(),
        };
        let run = &spec.run_template.spec;
        if let Ok(receiver) = serde_json::from_value::<Notifications>(run["notifications"].clone()) {
            let account = run["serviceAccountName"].as_str().unwrap_or(&spec.service_account_name);
            announcement.send(&self.ctx.runs, &receiver, account).await?;
        }
        self.night.notified = Some(night.id.clone());
        Ok(())
    }
}
