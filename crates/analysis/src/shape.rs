//! Separates a series into its shape and its noise, so that a large effect doesn't count as noise.

#![expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]

use crate::{
    estimate::{Estimate, MIN_FREEDOM, ROUNDING, dot, subtract},
    sample::percentile,
};

/// Maximum number of bends and steps of a shape.
const MAX_TERMS: usize = 3;
/// Minimum number of values for each bend or step.
const VALUES_PER_TERM: usize = 4;
/// Gain of twice the logarithm of the likelihood that justifies a bend or a step. Noise alone rarely has such a gain at any place.
const PENALTY: f64 = 10.0;
/// Minimum number of values for each degree of freedom.
const VALUES_PER_FREEDOM: f64 = 3.0;
/// Maximum correlation of neighbors. Slower changes belong to the shape.
const MAX_CORRELATION: f64 = 0.85;

/// A line with a few bends and steps through a series, and the noise around it.
pub(crate) struct Shape {
    /// Value of the line at each time.
    pub(crate) levels: Vec<f64>,
    variance: f64,
    /// Correlation of the noise of neighbors.
    correlation: f64,
    freedom: f64,
}

impl Shape {
    /// Fits a shape to at least four values at ascending times. Returns `None` if all times are equal, or if the values overflow.
    pub(crate) fn new(times: &[f64], values: &[f64]) -> Option<Self> {
        let mut fit = Fit { columns: Vec::new(), residuals: values.to_vec() };
        fit.add(fit.remainder(vec![1.0; times.len()])?);
        fit.add(fit.remainder(times.to_vec())?);
        let negligible = ROUNDING * ROUNDING * dot(values, values);
        let mut best = fit.clone();
        for _ in 0..MAX_TERMS.min(values.len() / VALUES_PER_TERM) {
            let Some(column) = fit.best_term(times) else { break };
            fit.add(column);
            if fit.cost(negligible) < best.cost(negligible) {
                best = fit.clone();
            }
        }
        let (count, parameters) = (values.len() as f64, best.columns.len() as f64);
        // A fit makes its residuals less similar than the noise is (Marriott and Pope 1954, Biometrika 41, 390-402).
        let correlation = (best.correlation() + (1.0 + 2.0 * best.correlation().max(0.0)) * parameters / count)
            .clamp(0.0, MAX_CORRELATION);
        let independent = count * (1.0 - correlation) / (1.0 + correlation);
        let squares = Some(dot(&best.residuals, &best.residuals)).filter(|it| it.is_finite())?;
        let variance = squares / (count * (1.0 - parameters / independent).max(0.5).min(1.0 - parameters / count));
        // With few values, a shape can follow their noise by chance.
        let variance = variance.max(roughness(values));
        // A short series can look independent by chance.
        let freedom =
            (independent - parameters).min(count / VALUES_PER_FREEDOM).max(MIN_FREEDOM).min(count - parameters);
        let levels = values.iter().zip(&best.residuals).map(|(value, residual)| value - residual).collect();
        Some(Self { levels, variance, correlation, freedom })
    }

    /// Returns the weighted sum of consecutive values, with the error that the noise causes.
    pub(crate) fn estimate(&self, weights: &[f64], values: &[f64]) -> Estimate {
        let (mut earlier, mut sum) = (0.0, 0.0);
        for weight in weights {
            sum += weight * (weight + 2.0 * earlier);
            earlier = self.correlation * (earlier + weight);
        }
        Estimate { value: dot(weights, values), error: (self.variance * sum).sqrt(), freedom: self.freedom }
    }
}

/// Returns a lower bound for the variance of the noise, from the median distance of a value to the mean of its neighbors. A few bends and steps
/// don't change it.
fn roughness(values: &[f64]) -> f64 {
    let mut distances: Vec<f64> = values.windows(3).map(|it| (it[1] - f64::midpoint(it[0], it[2])).abs()).collect();
    distances.sort_unstable_by(f64::total_cmp);
    // For normal noise, this is about 0.7 times its variance.
    percentile(&distances, 0.5).unwrap_or_default().powi(2)
}

/// Returns the weights whose sum with any values is the coefficient of the last column in their least-squares fit.
pub(crate) fn weights(columns: &[&[f64]]) -> Option<Vec<f64>> {
    let mut fit = Fit { columns: Vec::new(), residuals: Vec::new() };
    for column in columns {
        fit.columns.push(fit.remainder(column.to_vec())?);
    }
    let unit = fit.columns.pop()?;
    let length = dot(&unit, columns.last()?);
    Some(unit.iter().map(|part| part / length).collect())
}

/// Least-squares fit that grows by one column at a time.
#[derive(Clone)]
struct Fit {
    /// Orthogonal columns of length 1.
    columns: Vec<Vec<f64>>,
    residuals: Vec<f64>,
}

impl Fit {
    /// Returns the part of a column that the fit lacks, with length 1. Returns `None` if there is no such part.
    fn remainder(&self, mut column: Vec<f64>) -> Option<Vec<f64>> {
        let before = dot(&column, &column);
        for known in &self.columns {
            let factor = dot(&column, known);
            subtract(&mut column, factor, known);
        }
        let length = Some(dot(&column, &column)).filter(|length| *length > ROUNDING * before)?.sqrt();
        Some(column.into_iter().map(|part| part / length).collect())
    }

    fn add(&mut self, column: Vec<f64>) {
        let factor = dot(&self.residuals, &column);
        subtract(&mut self.residuals, factor, &column);
        self.columns.push(column);
    }

    /// Returns the bend or step that explains most of the residuals.
    fn best_term(&self, times: &[f64]) -> Option<Vec<f64>> {
        // A step sums up the later part of a column, and a bend sums up the steps. So one loop from the end yields all dot products.
        let columns: Vec<&Vec<f64>> = [&self.residuals].into_iter().chain(&self.columns).collect();
        let (mut steps, mut bends) = (vec![0.0; columns.len()], vec![0.0; columns.len()]);
        let (mut count, mut sum, mut squares) = (0.0, 0.0, 0.0);
        let mut best = (0.0, 0, false);
        for at in (1..times.len()).rev() {
            let gap = times[at] - times[at - 1];
            count += 1.0;
            squares += gap * (2.0 * sum + count * gap);
            sum += count * gap;
            for ((step, bend), column) in steps.iter_mut().zip(&mut bends).zip(&columns) {
                *step += column[at];
                *bend += gap * *step;
            }
            for (products, length, is_bend) in [(&steps, count, false), (&bends, squares, true)] {
                let rest = length - dot(&products[1..], &products[1..]);
                let gain = products[0] * products[0] / rest;
                if rest > ROUNDING.sqrt() * length && gain > best.0 {
                    best = (gain, at, is_bend);
                }
            }
        }
        let (_, at, is_bend) = Some(best).filter(|(gain, ..)| *gain > 0.0)?;
        let term =
            |(index, time): (usize, &f64)| f64::from(index >= at) * if is_bend { time - times[at - 1] } else { 1.0 };
        self.remainder(times.iter().enumerate().map(term).collect())
    }

    fn correlation(&self) -> f64 {
        let squares = dot(&self.residuals, &self.residuals);
        if squares > 0.0 { dot(&self.residuals, &self.residuals[1..]) / squares } else { 0.0 }
    }

    /// Returns how badly the fit describes the values. Residuals that resemble their neighbors cost less, because noise does that too.
    fn cost(&self, negligible: f64) -> f64 {
        let squares = dot(&self.residuals, &self.residuals) * (1.0 - self.correlation().max(0.0).powi(2));
        self.residuals.len() as f64 * squares.max(negligible).ln() + PENALTY * self.columns.len() as f64
    }
}
