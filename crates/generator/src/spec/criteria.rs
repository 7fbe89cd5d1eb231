//! Checks of the load and of the memory, the comparison of a release, and the parts that aren't tested.

use serde_json::Value;

use super::{Builder, fault_phases, release_phases};
use crate::experiments::Experiment;
use crate::{Design, faults::Cause, options::OptionsExt, release::Release};
use soak_api::{
    Duration, format,
    spec::criteria::{self, Check, ComparedWith, Criteria, During, Outside, Percentile, Statistic},
    text,
};
use soak_findings::is_of_rule;

/// Lowest rate at which a minute has enough requests for the 99th percentile.
const MIN_RATE_FOR_P99: u32 = 5;
const MEBIBYTE: f64 = 1_048_576.0;
const LATENCY: &str = "loads.users.latency";

/// Returns the filter for the times outside of some phases, or `None` without any.
pub(super) fn outside(phases: &[&str]) -> Option<Outside> {
    match phases {
        [] => None,
        [only] => Some(Outside { phase: Some((*only).into()), ..Outside::default() }),
        _ => Some(Outside { phases: phases.iter().map(ToString::to_string).collect(), ..Outside::default() }),
    }
}

fn during(phase: &str) -> During {
    During { phase: Some(phase.into()), ..During::default() }
}

fn check(name: &str, metric: &str, statistic: Statistic, max: Option<String>) -> Check {
    Check {
        name: name.into(),
        metric: metric.into(),
        statistic,
        max: max.map(Value::from),
        per: None,
        of: None,
        window: None,
        during: None,
        outside: None,
        compared_with: None,
        unit: None,
        min: None,
        min_samples: None,
        accept: None,
    }
}

/// CPU time by which equal versions can differ on a shared node, in microseconds per second. At a low rate, it outweighs that of the requests.
const CPU_NOISE: u32 = 5_000;

impl Builder<'_> {
    pub(super) fn criteria(&mut self) -> Criteria {
        let design = self.design;
        let mut checks = Vec::new();
        if design.has_load() {
            checks.extend(self.check_requests());
        } else if design.has_log_monitor() {
            checks.push(self.check_repeated_errors());
        }
        if let Some(release) = &design.release {
            let usage = self.compare_usage(release).into_iter();
            checks.extend(usage.filter(|check| !design.options.accept.contains(&check.name)));
        }
        if design.has_growth_check() && !design.options.ignores("memory") {
            checks.push(self.check_growth());
        }
        if design.setting.has_baseline {
            checks.push(self.compare_with_baseline());
        }
        let omissions =
            design.traffic.iter().flat_map(|traffic| &traffic.omissions).filter(|(exclusion, _)| !exclusion.is_wanted);
        let omitted: usize = omissions.map(|(_, operations)| operations.len()).sum();
        let operations =
            (omitted > 0).then(|| format!("some operations of the API ({omitted}, which kubectl soak init lists)"));
        let author = design.setting.author;
        // The last line of a test names what doesn't apply.
        let gaps = design.gaps().into_iter().filter(|gap| gap.cause != Cause::Workload || !author.has_test());
        let not_tested = gaps.map(|gap| gap.word(author).describe()).chain(operations);
        Criteria {
            checks,
            release: design.release.as_ref().map(|release| self.compare_release(release).into()),
            not_tested: not_tested.map(|part| text::cut(&part, text::MESSAGE)).collect(),
            fail_on_warnings: design.options.fail_on_warnings,
            ignore: design.options.ignore.iter().filter(|name| is_of_rule(name)).cloned().collect(),
            ..Criteria::default()
        }
    }

    /// Returns the phases in which even a flawless program loses requests.
    fn excused_phases(&self) -> Vec<&'static str> {
        let design = self.design;
        let mut phases = fault_phases::names(design);
        let replacements = design.faults.restart.into_iter().chain(design.faults.kill);
        phases.extend(replacements.filter(|_| design.outage().is_some()).map(Experiment::name));
        if design.rollout_outage().is_some() {
            phases.extend(release_phases::ROLLOUTS);
            phases.extend(design.faults.restart.filter(|_| design.outage().is_none()).map(Experiment::name));
        }
        phases
    }

    fn check_requests(&mut self) -> Vec<Check> {
        let Design { workload, options, traffic, release, rate, .. } = self.design;
        let promise = if self.design.outage().or(self.design.rollout_outage()).is_some() {
            "No request may fail while the pods are up."
        } else if release.is_some() {
            "Users must not notice the rollout or the rollback."
        } else {
            "Users must not notice a restart or a deleted pod."
        };
        self.comment("criteria/checks/errors", promise);
        let mut excused = self.excused_phases();
        let max_failure_rate = options.max_failure_rate.clone().unwrap_or_else(|| "0%".into());
        let errors = Check {
            outside: outside(&excused),
            ..check("errors", "loads.users", Statistic::FailureRate, Some(max_failure_rate))
        };
        let latency = |statistic, limit: Duration, excused: &[&str]| Check {
            window: Some(Duration::from_secs(60)),
            outside: outside(excused),
            ..check("latency", LATENCY, statistic, Some(limit.to_string()))
        };
        let traffic = traffic.as_ref().ok().filter(|_| workload.script.is_none());
        let of_probe = traffic.and_then(|it| it.timeout_seconds.try_into().ok()).map(Duration::from_secs);
        let Some(limit) = options.max_latency.or(of_probe) else {
            self.comment("criteria/checks/errors", "To also limit the latency in each minute, add --max-latency.");
            return vec![errors];
        };
        if release.is_some() {
            self.comment(
                "criteria/checks/latency",
                "The limit is only for the new version, which can be the fix for a slow one.",
            );
            excused.retain(|phase| !release_phases::WITH_OLD_PODS.contains(phase));
            excused.splice(..0, release_phases::WITH_OLD_PODS);
        }
        let statistic = if *rate >= MIN_RATE_FOR_P99 { Statistic::P99 } else { Statistic::P90 };
        vec![errors, latency(statistic, limit, &excused)]
    }

    fn check_repeated_errors(&mut self) -> Check {
        self.comment(
            "criteria/checks/repeated-errors",
            "The log is read each second. A single burst of errors is tolerated, but not one that keeps returning.",
        );
        // Errors must occur in about one second of each minute, and in more than five seconds.
        let percent = 500_u64.div_ceil(self.design.times.serve_seconds).max(2);
        let errors = check("repeated-errors", "monitors.errors", Statistic::FailureRate, Some(format!("{percent}%")));
        Check { during: Some(during(self.calm_phase())), ..errors }
    }

    /// Returns the phase in which the tested version only serves.
    const fn calm_phase(&self) -> &'static str {
        if self.design.release.is_some() { release_phases::NEW } else { "serve" }
    }

    fn compare_usage(&mut self, release: &Release) -> Vec<Check> {
        let design = self.design;
        let monitor = match (design.inspects(), design.has_growth_check()) {
            (true, _) => "pods",
            (false, true) => "usage",
            (false, false) => return Vec::new(),
        };
        self.comment(
            "criteria/checks/cpu",
            "The new version must not exceed both periods of the old one by more than 20 %, and by more than twice their difference.",
        );
        let compare = |name, figure: &str, min_difference: Value| Check {
            during: Some(during(release_phases::NEW)),
            compared_with: Some(ComparedWith {
                phases: release_phases::OLD.map(str::to_owned).into(),
                min_difference: Some(min_difference),
            }),
            ..check(name, &format!("monitors.{monitor}.{figure}"), Statistic::Mean, None)
        };
        let is_per_request = design.inspects() && design.has_load();
        let noise = f64::from(CPU_NOISE / design.rate.max(1)) / 1e6;
        let cpu = if is_per_request {
            compare("cpu", "cpuPerRequest", noise.into())
        } else {
            compare("cpu", "cpu", "20m".into())
        };
        vec![cpu, compare("memory", "memory", release.memory.as_str().into())]
    }

    /// Returns the leak check without an inspector. A pod may grow by a twentieth of its limit, because less is often a warm-up.
    fn check_growth(&mut self) -> Check {
        let growth =
            self.design.workload.memory_limit().map_or(8.0 * MEBIBYTE, |limit| (limit / 20.0).max(4.0 * MEBIBYTE));
        let time = Duration::from_secs(self.design.times.unbroken_seconds);
        let per_hour = (growth / time.as_std().as_secs_f64() * 3_600.0 / MEBIBYTE).ceil();
        let explanation =
            format!("A pod may grow by {} in {time}. A longer run allows a lower threshold.", format::bytes(growth));
        self.comment("criteria/checks/leak", explanation);
        check("leak", "monitors.usage.memory", Statistic::GrowthPerHour, Some(format!("{per_hour}Mi")))
    }

    /// Returns the check that a baseline needs: the median latency, or without a load the memory.
    fn compare_with_baseline(&self) -> Check {
        let metric = match (self.design.has_load(), self.design.inspects()) {
            (true, _) => LATENCY,
            (false, true) => "monitors.pods.memory",
            (false, false) => "monitors.usage.memory",
        };
        Check {
            of: self.design.has_load().then_some(Percentile::P50),
            ..check("baseline", metric, Statistic::Change, Some("20%".into()))
        }
    }

    fn compare_release(&mut self, release: &Release) -> criteria::Release {
        let responses = ", and each request must keep its status, its latency and the shape of its JSON";
        let responses = if self.design.has_load() { responses } else { "" };
        self.comment("criteria/release", format!("The pods must prove their version{responses}."));
        criteria::Release {
            phase: release_phases::NEW.into(),
            compared_with: release_phases::OLD.map(str::to_owned).into(),
            monitor: Some("health".into()),
            container: Some(release.container.clone()),
            accept: self.design.options.accept.clone(),
        }
    }
}
