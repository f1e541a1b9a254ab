//! Percentiles, medians and slopes, for the tables that scenarios and benchmarks print.

use std::time::Duration;

/// Returns the duration that `percent` in 100 do not exceed; `sorted` begins with the shortest.
pub fn percentile(sorted: &[Duration], percent: usize) -> Option<Duration> {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// Returns the median of the values that were measured; not a number where none was.
pub fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.filter(|value| !value.is_nan()).collect();
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or(f64::NAN)
}

/// Returns the median of the slopes between all pairs of points (Theil-Sen), which single outliers
/// do not move; `None` unless two points differ in x.
pub fn slope(points: &[(f64, f64)]) -> Option<f64> {
    let slopes = points.iter().flat_map(|&(x, y)| {
        let later = points.iter().filter(move |other| other.0 > x);
        later.map(move |other| (other.1 - y) / (other.0 - x))
    });
    let middle = median(slopes);
    (!middle.is_nan()).then_some(middle)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_values_of_the_list() {
        let all: Vec<Duration> = (1..=200).map(Duration::from_millis).collect();
        let at = |percent| percentile(&all, percent).map(|it| it.as_millis());
        assert_eq!([50, 99, 100].map(at), [Some(100), Some(198), Some(200)]);
        assert_eq!(percentile(&[], 50), None);
    }

    #[test]
    fn the_median_ignores_what_was_not_measured() {
        assert_eq!(
            median([3.0, f64::NAN, 1.0, 2.0].into_iter()).to_bits(),
            2_f64.to_bits()
        );
        assert!(median(std::iter::empty()).is_nan());
    }

    #[test]
    fn outliers_do_not_move_a_slope() {
        let line = (0..20).map(f64::from).map(|x| (x, 100.0 - 0.5 * x));
        let mut points: Vec<_> = line.collect();
        assert_eq!(slope(&points), Some(-0.5));
        points[0].1 = 0.0;
        points[19].1 = 1e9;
        assert_eq!(slope(&points), Some(-0.5));
        assert_eq!(slope(&[(1.0, 2.0), (1.0, 3.0)]), None);
        assert_eq!(slope(&[]), None);
    }
}
