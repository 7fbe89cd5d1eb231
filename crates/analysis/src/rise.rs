//! Whether a series rises faster than allowed, over its whole length or only toward its end. Checks and reports share these rules.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use crate::{
    Verdict,
    estimate::{Estimate, ROUNDING},
    probability::student_quantile,
    shape::{Shape, weights},
};

/// Minimum number of points of a series.
const MIN_POINTS: usize = 4;
/// Minimum number of points of a window.
const MIN_WINDOW: usize = 3;
/// Number of places within a point at which a step can occur.
const STEP_PARTS: usize = 3;
/// Share of a series that follows the longest warm-up.
const LATE: f64 = 0.4;
/// Share of its slope that a window keeps at most after a warm-up.
const SLOWDOWN: f64 = 0.408;
/// Share of a series that must be flat for a rise to have ended.
const FLAT_END: f64 = 0.15;
/// Share of the slope of the whole series that a flat part has at most.
const FLAT: f64 = 0.25;
/// Share by which the slope of a shorter window must be higher to be reported instead of a longer one.
const STEEPER: f64 = 0.25;

// The sizes are shares of the level of the series.
/// Rise that `max: 0` allows, even if it is certain.
const NEGLIGIBLE: f64 = 0.01;
/// Rise that is allowed unless it is certain.
const SMALL: f64 = 0.05;
/// Largest single step that is not a leak.
const MAX_STEP: f64 = 0.15;
/// Rise that noise or an earlier peak never excuse.
const LARGE: f64 = 0.5;
/// Rise over the whole series that a success must rule out. A line that doubles the values rises by two thirds of its middle.
const DOUBLING: f64 = 0.6;

// The distances are numbers of standard errors.
/// Distance that separates noise from a failure, so that a small change of the noise doesn't turn a failure into a success.
const MARGIN: f64 = 0.15;
/// Distance from 0 that is a hint.
const HINT: f64 = 1.5;
/// Distance from 0 that noise rarely reaches.
const CLEAR: f64 = 3.0;
/// Distance from 0 that noise does not reach, even if few points show the size of the noise.
const CERTAIN: f64 = 6.0;

/// Reason why a rise doesn't count, or may not count.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Excuse {
    /// The rise is less than 1 % of the level.
    Negligible,
    /// The values rose only once, by this small amount.
    Step(f64),
    /// The rise slows down.
    WarmUp,
    /// The values were already as high.
    EarlierPeak,
}

/// The last points of a series.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    /// Time from the first point to the last. `None` if the window is the whole series.
    pub(crate) duration: Option<f64>,
    /// Slope beyond the allowed one.
    pub(crate) excess: Estimate,
    pub(crate) excuse: Option<Excuse>,
    /// Verdict if the excess is significant.
    if_significant: Verdict,
    /// Verdict if it isn't.
    otherwise: Verdict,
    /// Whether the rise is large and long.
    is_large: bool,
}

/// Windows of a series that all end at its end, longest first.
pub(crate) struct Rise {
    windows: Vec<Window>,
    confidence: f64,
    /// Time since which the series has certainly stopped rising.
    pub(crate) flat_end: Option<f64>,
}

impl Rise {
    /// Analyzes finite values at ascending times. `allowed` is the highest allowed slope. Returns `None` for too few points.
    pub(crate) fn new(times: &[f64], values: &[f64], allowed: f64, confidence: f64) -> Option<Self> {
        let count = Some(values.len()).filter(|count| *count >= MIN_POINTS)?;
        // Times since 1970 would leave too few digits for their differences.
        let times: Vec<f64> = times.iter().map(|time| time - times[0]).collect();
        let late = start_of_last(LATE, count);
        let series = Points {
            shape: Shape::new(&times, values)?,
            excess: times.iter().zip(values).map(|(time, value)| value - values[0] - allowed * time).collect(),
            // The later values must not raise their own tolerance.
            level: values[late / 2..=late].iter().map(|it| it.abs()).sum::<f64>() / (late - late / 2 + 1) as f64,
            ones: vec![1.0; count],
            times,
            early: start_of_last(2.0 * LATE, count),
            late,
            allowed,
            noise: student_quantile((4.0 * (1.0 - confidence)).min(0.5), f64::INFINITY),
        };
        let shorter = std::iter::successors(Some(2.0 * LATE), |share| Some(share / 2.0).filter(|it| *it > 0.04));
        let mut starts: Vec<usize> = [0].into_iter().chain(shorter.map(|it| start_of_last(it, count))).collect();
        starts.dedup();
        let mut windows = starts.iter().map(|start| series.judge(*start)).collect::<Option<Vec<_>>>()?;
        // No excuse holds if the noise could hide a doubling. The second window lacks a short warm-up, which would look like one.
        let second = usize::from(starts.len() > 1);
        if series.may_double(starts[second])? {
            let excess = series.slope(starts[second], count)?;
            let window = &mut windows[second];
            let if_significant = std::cmp::max_by_key(window.if_significant, Verdict::Inconclusive, |it| it.severity());
            *window = Window { excess, if_significant, otherwise: Verdict::Inconclusive, ..*window };
        }
        Some(Self { windows, confidence, flat_end: series.flat_end() })
    }

    /// Returns the confidence that a window needs, so that all of them together have the confidence of the analysis.
    pub(crate) fn confidence(&self, window: &Window) -> f64 {
        1.0 - (1.0 - self.confidence) / self.chances(window)
    }

    /// Returns the number of chances that noise has to cause a window like this one. Each window overlaps the next one, so two count as
    /// one. A large and long rise is rarely noise, so it needs less evidence.
    fn chances(&self, window: &Window) -> f64 {
        if window.is_large { 0.5 } else { (self.windows.len() as f64 / 2.0).max(1.0) }
    }

    /// Returns the chance that a series without a rise has one that is as clear, and that nothing excuses.
    pub(crate) fn p_value(&self) -> f64 {
        let rising = self.windows.iter().filter(|it| it.if_significant == Verdict::Failed);
        rising.map(|it| it.excess.p_value() * self.chances(it)).fold(1.0, f64::min)
    }

    /// Returns the whole series.
    pub(crate) fn whole(&self) -> &Window {
        &self.windows[0]
    }

    /// Returns the worst verdict, with the longest window that has it, unless a shorter one is clearly steeper.
    pub(crate) fn worst(&self) -> (Verdict, &Window) {
        let (mut worst, mut highest) = ((Verdict::Passed, self.after_warm_up()), f64::INFINITY);
        for window in &self.windows {
            let (low, high) = window.excess.interval(self.confidence(window));
            let verdict = if low > 0.0 { window.if_significant } else { window.otherwise };
            if verdict.severity() > worst.0.severity() || verdict == worst.0 && low > highest {
                (worst, highest) = ((verdict, window), high + STEEPER * high.abs());
            }
        }
        worst
    }

    /// Returns the longest window that doesn't start with a warm-up.
    fn after_warm_up(&self) -> &Window {
        let mut windows = self.windows.iter();
        let is_settled = |it: &&Window| it.excuse != Some(Excuse::WarmUp);
        windows.clone().find(is_settled).or(windows.next_back()).unwrap_or(self.whole())
    }
}

/// Returns the index of the first point in the last `share` of a series.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the result is at most the count")]
fn start_of_last(share: f64, count: usize) -> usize {
    count - ((share * count as f64).round() as usize).clamp(MIN_WINDOW, count)
}

/// A series with the figures that all of its windows need.
struct Points {
    times: Vec<f64>,
    ones: Vec<f64>,
    /// Values without the allowed rise.
    excess: Vec<f64>,
    shape: Shape,
    /// Typical size of the values.
    level: f64,
    /// Index of the first point after a short warm-up.
    early: usize,
    /// Index of the first point after the longest warm-up.
    late: usize,
    allowed: f64,
    /// Number of standard errors that is mere noise. It grows with the confidence, because many series have more extreme noise than one.
    noise: f64,
}

impl Points {
    /// Judges the points from `start` on. The first excuse that applies decides.
    fn judge(&self, start: usize) -> Option<Window> {
        use Verdict::{Failed, Inconclusive, Passed};
        let slope = self.slope(start, self.times.len())?;
        let duration = self.times.last()? - self.times[start];
        let is_below = |it: &Estimate, share: f64| it.value * duration <= share * self.level;
        let is_negligible = |it: &Estimate| is_below(it, if self.allowed == 0.0 { NEGLIGIBLE } else { ROUNDING });
        let is_noise = |it: &Estimate| it.value <= self.noise * it.error && is_below(it, LARGE);
        let unproven = if is_below(&slope, SMALL) || is_noise(&slope) { Passed } else { Inconclusive };
        let is_large = !is_below(&slope, LARGE);
        let window = |excess, excuse, if_significant, otherwise| {
            let duration = (start > 0).then_some(duration);
            Some(Window {
                duration,
                excess,
                excuse,
                if_significant,
                otherwise,
                is_large: is_large && start < self.late,
            })
        };
        if is_negligible(&slope) {
            return window(slope, (slope.value > 0.0).then_some(Excuse::Negligible), Passed, Passed);
        }
        if start < self.late && self.is_warm_up(start, is_large)? {
            return window(slope, (!is_noise(&slope)).then_some(Excuse::WarmUp), Passed, Passed);
        }
        let (rest, step) = self.without_step(start)?;
        if !is_large && (is_negligible(&rest) || is_noise(&rest)) {
            let is_needed = unproven != Passed || slope.value > CLEAR * slope.error;
            return if is_needed && step > 0.0 {
                window(rest, Some(Excuse::Step(step)), Passed, Passed)
            } else {
                window(slope, None, Passed, Passed)
            };
        }
        // A warm-up can fade slowly.
        if start >= self.late && is_below(&slope, SMALL) && self.slowdown(self.early).is_some() {
            let verdict = if self.is_steady()? { Inconclusive } else { Passed };
            return window(slope, Some(Excuse::WarmUp), verdict, Passed);
        }
        if !is_large && !self.exceeds_earlier_levels(start, slope.value * duration) {
            return window(slope, Some(Excuse::EarlierPeak), Inconclusive, unproven);
        }
        window(
            slope,
            None,
            if is_large || rest.value > (self.noise + MARGIN) * rest.error { Failed } else { Inconclusive },
            unproven,
        )
    }

    fn slope(&self, start: usize, end: usize) -> Option<Estimate> {
        let weights = weights(&[&self.ones[start..end], &self.times[start..end]])?;
        Some(self.shape.estimate(&weights, &self.excess[start..end]))
    }

    /// Returns by how many standard errors the slope drops after the warm-up. Returns `None` unless it drops as after a warm-up.
    fn slowdown(&self, start: usize) -> Option<f64> {
        let (ones, times, values) = (&self.ones[start..], &self.times[start..], &self.excess[start..]);
        let after: Vec<f64> = times.iter().map(|time| (time - self.times[self.late]).max(0.0)).collect();
        let before: Vec<f64> = times.iter().map(|time| time.min(self.times[self.late])).collect();
        let late = self.shape.estimate(&weights(&[ones, &before, &after])?, values);
        let bend = self.shape.estimate(&weights(&[ones, times, &after])?, values);
        let whole = self.slope(start, self.times.len())?.value;
        (whole > 0.0 && late.value < SLOWDOWN * whole).then(|| -bend.value / bend.error)
    }

    /// Returns whether the rise of a window that starts during the longest warm-up slows down or ends. A large rise needs clearer signs.
    fn is_warm_up(&self, start: usize, is_large: bool) -> Option<bool> {
        let next = self.slope(if start < self.early { self.early } else { self.late }, self.times.len())?;
        let has_ended = next.value <= (self.noise - if is_large { HINT } else { 0.0 }) * next.error;
        let slows_down = self.slowdown(start).is_some_and(|it| !is_large || it > HINT);
        // The end of a steep warm-up looks like a slow rise.
        Some(has_ended || slows_down || !is_large && self.slowdown(0).is_some_and(|it| it > CLEAR))
    }

    /// Returns the lowest slope that remains without one small step at any place, and the size of that step.
    fn without_step(&self, start: usize) -> Option<(Estimate, f64)> {
        let (ones, times, values) = (&self.ones[start..], &self.times[start..], &self.excess[start..]);
        let plain = weights(&[ones, times])?;
        // A point is a mean, so it can have any part of the step.
        let candidates = (1..=STEP_PARTS * (times.len() - 1)).filter_map(|at| {
            let part = |index: usize| (index as f64 + 1.0 - at as f64 / STEP_PARTS as f64).clamp(0.0, 1.0);
            let step: Vec<f64> = (0..times.len()).map(part).collect();
            let fitted = self.shape.estimate(&weights(&[ones, times, &step])?, values).value;
            let size = fitted.clamp(0.0, MAX_STEP * self.level);
            let rest: Vec<f64> = values.iter().zip(&step).map(|(value, step)| value - size * step).collect();
            let weights = if size < fitted || size == 0.0 { plain.clone() } else { weights(&[ones, &step, times])? };
            Some((self.shape.estimate(&weights, &rest), size))
        });
        candidates.min_by(|one, other| one.0.value.total_cmp(&other.0.value))
    }

    /// Returns whether the second half of the time after the warm-up certainly rises almost as fast as the first half.
    fn is_steady(&self) -> Option<bool> {
        let middle = usize::midpoint(self.late, self.times.len() - 1);
        let (first, second) = (self.slope(self.late, middle + 1)?, self.slope(middle, self.times.len())?);
        let kept = second.minus(&Estimate { value: 0.75 * first.value, ..first });
        Some(kept.value > HINT * kept.error)
    }

    /// Returns whether the series ends above its levels up to `start` by at least half of a rise. If the values must fall, their level is
    /// irrelevant.
    fn exceeds_earlier_levels(&self, start: usize, rise: f64) -> bool {
        let levels = &self.shape.levels;
        self.allowed < 0.0 || levels[..=start].iter().all(|level| Some(&(level + rise / 2.0)) < levels.last())
    }

    /// Returns the length of the flat end of a rising series. Returns `None` if the series has paused as long before and then rose again.
    fn flat_end(&self) -> Option<f64> {
        let (count, times, values) = (self.times.len(), &self.times, &self.excess);
        let start = start_of_last(FLAT_END, count);
        let (whole, last) = (self.slope(0, count)?.value, self.slope(start, count)?);
        // A series that falls at its end can be a sawtooth.
        let is_flat = last.value + CLEAR * last.error < FLAT * whole && last.value + self.allowed > -whole;
        let is_flat_between =
            |from: usize, to: usize| values[to] - values[from] < FLAT * whole * (times[to] - times[from]);
        let (end, part) = (values[count - 1], whole * times[count - 1] / 5.0);
        let is_pause = |from: usize| {
            let to = from + count - 1 - start;
            values[from] - values[0] > part && end - values[to] > part && is_flat_between(from, to)
        };
        if !is_flat || whole <= 0.0 || (0..start).any(is_pause) {
            return None;
        }
        let since = (0..=start).rev().take_while(|from| is_flat_between(*from, from + 1)).last().unwrap_or(start);
        Some(times[count - 1] - times[since])
    }

    /// Returns whether the noise could hide a slope that doubles the values during the series.
    fn may_double(&self, start: usize) -> Option<bool> {
        let slope = self.slope(start, self.times.len())?;
        let is_open = (slope.value + CLEAR * slope.error) * self.times.last()? > DOUBLING * self.level;
        Some(is_open && self.slowdown(start).is_none_or(|it| it < CERTAIN))
    }
}
