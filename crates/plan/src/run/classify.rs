//! Classification of failures by their reasons and by the rules of a spec.

use std::sync::Arc;

use crate::{PlanError, error::check_field};
use soak_api::{
    Reason,
    checkpoint::{Failure, FailureClass},
    spec::soakrun::FailureRule,
};
use soak_expr::{Condition, Scope, VariableNames};

/// Reasons of failures that the operator or the cluster caused, not the system under test.
const INFRASTRUCTURE: &[Reason] = &[
    Reason::InfrastructureError,
    Reason::PermissionDenied,
    Reason::AddressForbidden,
    Reason::ClusterUnreachable,
    Reason::ImpersonationDenied,
    Reason::ServiceAccountNotFound,
    Reason::NamespaceTerminating,
    Reason::PodSecurity,
    Reason::StopTimeout,
    Reason::AlreadyExists,
    Reason::TooManyObjects,
    Reason::OutOfMemory,
    Reason::InvalidExpression,
    Reason::AttemptLost,
    Reason::ResultUnknown,
    Reason::MonitorFailed,
    // The fault was never injected, for example because the target doesn't exist.
    Reason::InjectionFailed,
    // A user or another client has changed the fault or the step.
    Reason::Halted,
    Reason::Aborted,
    Reason::Deleted,
    Reason::TargetModified,
    Reason::LeftBehind,
];

/// Reasons why a pod can't start.
const NOT_STARTED: [Reason; 7] = [
    Reason::ImagePullBackOff,
    Reason::InvalidImageName,
    Reason::ErrImageNeverPull,
    Reason::CreateContainerConfigError,
    Reason::CreateContainerError,
    Reason::RunContainerError,
    Reason::Unschedulable,
];

/// Returns whether a failure says nothing about the system under test and doesn't go away without a change.
pub fn is_infrastructure(failure: &Failure) -> bool {
    failure.class == Some(FailureClass::Infrastructure) || NOT_STARTED.contains(&failure.reason)
}

/// Returns whether a reason means that the operator can't reach an API server.
pub fn is_outage(reason: &Reason) -> bool {
    [Reason::ServerUnavailable, Reason::ClusterUnreachable].contains(reason)
}

/// Reasons why a run is interrupted, or why a cycle has tested nothing.
const INTERRUPTED: [Reason; 9] = [
    Reason::Inconclusive,
    Reason::BusyNode,
    Reason::OutsideCause,
    Reason::NoEffect,
    Reason::Aborted,
    Reason::Deleted,
    Reason::SpecChanged,
    Reason::AllStepsSkipped,
    Reason::DisturbedByInspector,
];

/// Returns whether a section or phase was interrupted or has tested nothing, so that it says nothing about the system under test.
///
/// Steps can fail with the same reasons, for example because another client deleted an object. Their failures have a class.
pub fn is_interruption(failure: &Failure) -> bool {
    failure.class.is_none() && INTERRUPTED.contains(&failure.reason)
}

/// Fields of the variable `failure`. The rules determine its class.
const FAILURE_FIELDS: (&str, &[&str]) = ("failure", &["reason", "message", "transient", "exitCode"]);

/// Failure rules of a spec, in order. The first rule whose condition is true applies.
#[derive(Clone, Debug, Default)]
pub struct FailureRules(Arc<[(Condition, FailureClass)]>);

impl FailureRules {
    pub(crate) fn parse(rules: &[FailureRule]) -> Result<Self, PlanError> {
        let variables = VariableNames::new(["failure"]);
        let parsed: Result<Vec<_>, _> = rules
            .iter()
            .enumerate()
            .map(|(index, FailureRule { when, class })| {
                let path = format!("spec.failureRules[{index}].when");
                let condition =
                    Condition::parse(when, &variables).map_err(|error| PlanError::expression(&path, &error))?;
                condition.references().try_for_each(|it| check_field(it, &[FAILURE_FIELDS], &path))?;
                Ok((condition, *class))
            })
            .collect();
        Ok(Self(parsed?.into()))
    }

    /// Classifies a failure as [`classify`](Self::classify) does, unless it already has a class or the run was interrupted.
    pub fn classify_unclassified(&self, failure: Option<&mut Failure>) {
        if let Some(failure) = failure.filter(|failure| failure.class.is_none() && !is_interruption(failure)) {
            self.classify(failure);
        }
    }

    /// Sets the class of a failure. A rule also sets whether the failure is transient, so that a retry can help.
    ///
    /// A rule that can't be evaluated doesn't apply. Default classes don't change [`Failure::transient`].
    pub fn classify(&self, failure: &mut Failure) {
        let mut scope = Scope::new();
        scope.set("failure", serde_json::to_value(&*failure).unwrap_or_default());
        let rule = self.0.iter().find(|(when, _)| when.evaluate(&scope).unwrap_or(false));
        if let Some((_, class)) = rule {
            failure.class = Some(*class);
            failure.transient = *class == FailureClass::Transient;
        } else {
            failure.class = Some(default_class(failure));
        }
    }
}

fn default_class(failure: &Failure) -> FailureClass {
    let reason = &failure.reason;
    if INFRASTRUCTURE.contains(reason) {
        FailureClass::Infrastructure
    } else if failure.transient {
        FailureClass::Transient
    } else if NOT_STARTED.contains(reason) {
        FailureClass::Infrastructure
    } else if [Reason::Timeout, Reason::DeadlineExceeded].contains(reason) {
        FailureClass::Timeout
    } else {
        FailureClass::Assertion
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn classify(rules: &[(&str, FailureClass)], reason: &str, transient: bool) -> (Option<FailureClass>, bool) {
        let rules: Vec<FailureRule> =
            rules.iter().map(|(when, class)| FailureRule { when: (*when).into(), class: *class }).collect();
        let mut failure = Failure { reason: reason.into(), transient, exit_code: Some(3), ..Failure::default() };
        FailureRules::parse(&rules).unwrap().classify(&mut failure);
        (failure.class, failure.transient)
    }

    #[test]
    fn reason_determines_default_class() {
        for (reason, transient, class) in [
            ("ServerUnavailable", true, FailureClass::Transient),
            ("Timeout", false, FailureClass::Timeout),
            ("NonZeroExit", false, FailureClass::Assertion),
            ("InfrastructureError", false, FailureClass::Infrastructure),
            ("ClusterUnreachable", true, FailureClass::Infrastructure),
            ("Halted", false, FailureClass::Infrastructure),
            ("ErrImageNeverPull", false, FailureClass::Infrastructure),
        ] {
            assert_eq!(classify(&[], reason, transient), (Some(class), transient), "{reason}");
        }
    }

    #[test]
    fn first_matching_rule_sets_class_and_transience() {
        let rules: &[(&str, FailureClass)] = &[
            ("failure.reason == 'Nothing'", FailureClass::Timeout),
            ("failure.exitCode == 3 && failure.reason == 'NonZeroExit'", FailureClass::Transient),
            ("failure.exitCode == 3", FailureClass::Assertion),
        ];
        assert_eq!(classify(rules, "NonZeroExit", false), (Some(FailureClass::Transient), true));
        assert_eq!(classify(rules, "ServerUnavailable", true), (Some(FailureClass::Assertion), false));
        assert_eq!(
            classify(&[("failure.exitCode % 0 == 1", FailureClass::Timeout)], "NonZeroExit", false),
            (Some(FailureClass::Assertion), false),
            "a rule that can't be evaluated doesn't apply"
        );
    }

    #[test]
    fn invalid_rule_error_names_field() {
        for when in ["1 + 1", "failure.reasn == 'Timeout'", "failure.class == 'Assertion'"] {
            let rules = [FailureRule { when: when.into(), class: FailureClass::Timeout }];
            let error = FailureRules::parse(&rules).unwrap_err();
            assert_eq!(error.path, "spec.failureRules[0].when", "{when}: {error}");
        }
    }
}
