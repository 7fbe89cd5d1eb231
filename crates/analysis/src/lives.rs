//! Growth of several subjects, such as pods. Each life between two restarts is judged alone, because a mean would hide the leak of one.

use std::ops::RangeInclusive;

use crate::{
    Bucket, Series, Verdict,
    growth::{FULL, Goal, Growth, Revision, growth_of},
};

/// Levels at which a young life only warms up, as shares of the level of a longer life.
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

/// Growth of the life with the worst verdict.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct WorstGrowth {
    pub growth: Growth,
    /// Index of the subject.
    pub subject: usize,
    /// Number of restarts before this life. `None` if the subject has had only one life.
    pub restarts: Option<u32>,
    /// Number of samples of this life.
    pub samples: u64,
    /// Number of subjects that were too young to be judged.
    pub unjudged: usize,
    /// Index of a subject that restarted so often that most of its samples were not judged.
    pub restless: Option<usize>,
}

/// Time intervals between two restarts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Life<'a> {
    pub(crate) buckets: &'a [Bucket],
    /// Interval with the restart that ended the life. Its mean mixes two lives.
    end: Option<&'a Bucket>,
    restarts: f32,
    pub(crate) width: u64,
}

impl Life<'_> {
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

    /// Corrects the growth of memory: a short life fails only if its limit is near, and a life at its limit doesn't succeed.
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
    /// Returns the lives, oldest first.
    fn lives(&self) -> Vec<Life<'a>> {
        let width = self.samples.width();
        // Returns `None` for an interval with a restart.
        let restarts = |bucket: &Bucket| {
            let during = self.restarts.and_then(|it| it.during(bucket.index, width));
            during.map_or(Some(0.0), |it| (it.min >= it.max).then_some(it.min))
        };
        let parts: Vec<&[Bucket]> = self.samples.buckets().chunk_by(|a, b| restarts(a) == restarts(b)).collect();
        let life = |(index, buckets): (usize, &&'a [Bucket])| {
            let end = parts.get(index + 1).map(|next| &next[0]).filter(|next| restarts(next).is_none());
            Some(Life { buckets, end, restarts: restarts(&buckets[0])?, width })
        };
        parts.iter().enumerate().filter_map(life).collect()
    }
}

/// Returns the lives of all subjects with their indexes, except those that only warm up: they last for less than half of the time, and
/// approach the level of a longer life.
pub(crate) fn grown_lives<'a>(subjects: &[Subject<'a>]) -> Vec<(usize, Life<'a>)> {
    let of_subject = |(index, subject): (usize, &Subject<'a>)| subject.lives().into_iter().map(move |it| (index, it));
    let lives: Vec<_> = subjects.iter().enumerate().flat_map(of_subject).collect();
    let periods = lives.iter().map(|(_, life)| life.period());
    let (start, end) = periods.reduce(|all, one| (all.0.min(one.0), all.1.max(one.1))).unwrap_or_default();
    let warms_up = |life: &Life<'_>| {
        let is_model = |older: &Life<'_>| {
            life.milliseconds() < 0.9 * older.milliseconds() && WARM_UP_LEVELS.contains(&(life.level() / older.level()))
        };
        2.0 * life.milliseconds() < end - start && lives.iter().any(|(_, older)| is_model(older))
    };
    lives.iter().filter(|(_, life)| !warms_up(life)).copied().collect()
}

/// Returns the worst growth of any life, or `None` if no life has enough samples.
#[expect(clippy::cast_precision_loss, reason = "there are few lives")]
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the conversion saturates")]
pub fn worst_growth(subjects: &[Subject<'_>], goal: Goal) -> Option<WorstGrowth> {
    let lives = grown_lives(subjects);
    let goal = Goal { confidence: 1.0 - (1.0 - goal.confidence) / lives.len() as f64, ..goal };
    let judged: Vec<_> = lives
        .iter()
        .filter_map(|(subject, life)| {
            let growth = growth_of(life.buckets, life.end, life.width, goal)?;
            Some((*subject, life, subjects[*subject].memory.map_or(growth, |it| life.consider_memory(growth, it))))
        })
        .collect();
    let (subject, life, mut growth) = *judged.iter().max_by(|(.., one), (.., other)| {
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
        restarts: (restarts(subject) > 0.0).then_some(life.restarts as u32),
        samples: count(life.buckets),
        unjudged: (0..subjects.len()).filter(|it| judged_samples(*it) == 0).count(),
        restless,
    })
}
