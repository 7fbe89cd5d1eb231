//! Growth of several subjects, such as pods. Each uptime between two restarts is judged alone, because a mean would hide the leak of one.

use std::ops::RangeInclusive;

use crate::{
    Bucket, Series, Verdict,
    growth::{FULL, Goal, Growth, Revision, growth_of},
};

/// Levels at which a young uptime only warms up, as shares of the level of a longer uptime.
const WARM_UP_LEVELS: RangeInclusive<f64> = 0.5..=1.15;
/// Time for which the memory of a healthy program can grow steadily under a new load, in milliseconds.
const WARM_UP_TIME: f64 = 270_000.0;

/// Samples of a pod, an object or a time series.
#[derive(Clone, Copy, Debug)]
pub struct Subject<'a> {
    pub samples: &'a Series,
    /// Number of restarts over time, if the subject has them.
    pub restarts: Option<&'a Series>,
    /// Set if the samples are the memory of a pod.
    pub memory: Option<Memory>,
}

/// Memory of a pod.
#[derive(Clone, Copy, Debug)]
pub struct Memory {
    pub limit: Option<f64>,
}

/// Growth of the uptime with the worst verdict.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WorstGrowth {
    pub growth: Growth,
    /// Index of the subject.
    pub subject: usize,
    /// Number of restarts before this uptime. `None` if the subject has had only one uptime.
    pub restarts: Option<u32>,
    /// Number of samples of this uptime.
    pub samples: u64,
    /// Number of subjects that were too young to be judged.
    pub unjudged: usize,
    /// Index of a subject that restarted so often that most of its samples were not judged.
    pub restless: Option<usize>,
}

/// Time intervals between two restarts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Uptime<'a> {
    pub(crate) buckets: &'a [Bucket],
    /// Interval with the restart that ended the uptime. Its mean mixes two uptimes.
    end: Option<&'a Bucket>,
    restarts: f32,
    pub(crate) width: u64,
}

impl Uptime<'_> {
    /// Returns the start and the end in milliseconds after 1970.
    #[expect(clippy::cast_precision_loss, reason = "times are far below 2^53")]
    fn period(&self) -> (f64, f64) {
        let time =
            |bucket: Option<&Bucket>, offset| bucket.map_or(0.0, |it| (it.index as f64 + offset) * self.width as f64);
        (time(self.buckets.first(), 0.0), time(self.buckets.last(), 1.0))
    }

    fn milliseconds(&self) -> f64 {
        self.period().1 - self.period().0
    }

    /// Corrects the growth of memory: a short uptime fails only if its limit is near, and an uptime at its limit doesn't succeed.
    fn consider_memory(&self, growth: Growth, Memory { limit }: Memory) -> Growth {
        let (Some(first), Some(last)) = (self.buckets.first(), self.buckets.last()) else { return growth };
        let (first, last) = (f64::from(first.min), f64::from(last.mean));
        let is_limit_near = limit.is_some_and(|limit| last + growth.per_hour.value >= limit);
        match (growth.verdict, limit.filter(|limit| first < 0.8 * limit && last >= FULL * limit)) {
            (Verdict::Failed, _) if self.milliseconds() < WARM_UP_TIME && !is_limit_near => {
                growth.revise(Verdict::Inconclusive, Revision::Young)
            }
            (Verdict::Passed | Verdict::Inconclusive, Some(limit)) => {
                growth.revise(Verdict::Inconclusive, Revision::AtLimit(limit))
            }
            _ => growth,
        }
    }

    /// Returns the mean of the last quarter.
    #[expect(clippy::cast_precision_loss, reason = "there are few intervals")]
    fn level(&self) -> f64 {
        let last = &self.buckets[self.buckets.len() * 3 / 4..];
        last.iter().map(|it| f64::from(it.mean) / last.len() as f64).sum()
    }
}

fn count(buckets: &[Bucket]) -> u64 {
    buckets.iter().map(|it| u64::from(it.count)).sum()
}

impl<'a> Subject<'a> {
    /// Returns the uptimes, oldest first.
    fn uptimes(&self) -> Vec<Uptime<'a>> {
        let width = self.samples.width();
        // Returns `None` for an interval with a restart.
        let restarts = |bucket: &Bucket| {
            let during = self.restarts.and_then(|it| it.during(bucket.index, width));
            during.map_or(Some(0.0), |it| (it.min >= it.max).then_some(it.min))
        };
        let parts: Vec<&[Bucket]> = self.samples.buckets().chunk_by(|a, b| restarts(a) == restarts(b)).collect();
        let uptime = |(index, buckets): (usize, &&'a [Bucket])| {
            let end = parts.get(index + 1).map(|next| &next[0]).filter(|next| restarts(next).is_none());
            Some(Uptime { buckets, end, restarts: restarts(&buckets[0])?, width })
        };
        parts.iter().enumerate().filter_map(uptime).collect()
    }
}

/// Returns the uptimes of all subjects with their indexes, except those that only warm up: they last for less than half of the time, and
/// approach the level of a longer uptime.
pub(crate) fn grown_uptimes<'a>(subjects: &[Subject<'a>]) -> Vec<(usize, Uptime<'a>)> {
    let of_subject = |(index, subject): (usize, &Subject<'a>)| subject.uptimes().into_iter().map(move |it| (index, it));
    let uptimes: Vec<_> = subjects.iter().enumerate().flat_map(of_subject).collect();
    let periods = uptimes.iter().map(|(_, uptime)| uptime.period());
    let (start, end) = periods.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1))).unwrap_or_default();
    let warms_up = |uptime: &Uptime<'_>| {
        let is_model = |older: &Uptime<'_>| {
            uptime.milliseconds() < 0.9 * older.milliseconds()
                && WARM_UP_LEVELS.contains(&(uptime.level() / older.level()))
        };
        2.0 * uptime.milliseconds() < end - start && uptimes.iter().any(|(_, older)| is_model(older))
    };
    uptimes.iter().filter(|(_, uptime)| !warms_up(uptime)).copied().collect()
}

/// Returns the worst growth of any uptime, or `None` if no uptime has enough samples.
#[expect(clippy::cast_precision_loss, reason = "there are few uptimes")]
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
pub fn worst_growth(subjects: &[Subject<'_>], goal: Goal) -> Option<WorstGrowth> {
    let uptimes = grown_uptimes(subjects);
    let goal = Goal { confidence: 1.0 - (1.0 - goal.confidence) / uptimes.len() as f64, ..goal };
    let judged: Vec<_> = uptimes
        .iter()
        .filter_map(|(subject, uptime)| {
            let growth = growth_of(uptime.buckets, uptime.end, uptime.width, goal)?;
            Some((*subject, uptime, subjects[*subject].memory.map_or(growth, |it| uptime.consider_memory(growth, it))))
        })
        .collect();
    let (subject, uptime, mut growth) = *judged.iter().max_by(|(.., one), (.., other)| {
        let by_verdict = one.verdict.severity().cmp(&other.verdict.severity());
        by_verdict.then(one.per_hour.value.total_cmp(&other.per_hour.value))
    })?;
    let judged_samples =
        |subject: usize| judged.iter().filter(|it| it.0 == subject).map(|it| count(it.1.buckets)).sum::<u64>();
    let restarts =
        |subject: usize| subjects[subject].restarts.and_then(Series::total).map_or(0.0, |it| it.max - it.min);
    let restless = (0..subjects.len())
        .find(|it| restarts(*it) > 1.0 && judged_samples(*it) < count(subjects[*it].samples.buckets()) / 3)
        .filter(|_| growth.verdict == Verdict::Passed);
    if restless.is_some() {
        growth.verdict = Verdict::Inconclusive;
    }
    Some(WorstGrowth {
        growth,
        subject,
        restarts: (restarts(subject) > 0.0).then_some(uptime.restarts as u32),
        samples: count(uptime.buckets),
        unjudged: (0..subjects.len()).filter(|it| judged_samples(*it) == 0).count(),
        restless,
    })
}
