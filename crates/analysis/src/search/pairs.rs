//! Ratio of two versions from paired deployments. Each pod has its own speed, so the unit of the test is a pair, not a cycle.

use crate::Estimate;

/// Returns the geometric mean of `second / first` over pairs of positive values, and the ends of its confidence interval. Returns `None`
/// for fewer than two pairs.
#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
pub fn paired_ratio(pairs: &[(f64, f64)], confidence: f64) -> Option<[f64; 3]> {
    let logarithms: Vec<f64> = pairs.iter().map(|(first, second)| second.ln() - first.ln()).collect();
    let count = Some(logarithms.len() as f64).filter(|count| *count >= 2.0)?;
    let value = logarithms.iter().sum::<f64>() / count;
    let variance = logarithms.iter().map(|it| (it - value).powi(2)).sum::<f64>() / (count - 1.0);
    let (low, high) = Estimate { value, error: (variance / count).sqrt(), freedom: count - 1.0 }.interval(confidence);
    Some([value, low, high].map(|it| it.exp().min(f32::MAX.into())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_is_that_of_students_test_on_logarithms() {
        // The logarithms are 0.1, 0.2 and 0.3, and the 97.5th percentile with two degrees of freedom is 4.3027.
        let pairs = [(1.0, 0.1), (10.0, 0.2), (100.0, 0.3)].map(|(first, it)| (first, first * f64::exp(it)));
        let half = 4.3027 * 0.1 / 3_f64.sqrt();
        for (found, expected) in paired_ratio(&pairs, 0.95).unwrap().into_iter().zip([0.2, 0.2 - half, 0.2 + half]) {
            assert!((found.ln() - expected).abs() < 1e-4, "{found}");
        }
        assert_eq!(paired_ratio(&pairs[..1], 0.95), None);
    }
}
