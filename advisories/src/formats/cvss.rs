//! The base score of a CVSS 3.0 or 3.1 vector, by the equations of version 3.1.

/// `None` if it is no complete vector of version 3.
pub(super) fn base_score(vector: &str) -> Option<f64> {
    let metrics = vector.strip_prefix("CVSS:3.")?;
    let value = |name: &str| {
        let mut pairs = metrics
            .split('/')
            .filter_map(|metric| metric.split_once(':'));
        pairs.find(|(it, _)| *it == name).map(|(_, value)| value)
    };
    let weight = |name: &str, weights: &[(&str, f64)]| {
        let value = value(name)?;
        weights
            .iter()
            .find(|(it, _)| *it == value)
            .map(|(_, weight)| *weight)
    };
    let is_changed = weight("S", &[("U", 0.0), ("C", 1.0)])? > 0.0;
    let (low, high) = if is_changed {
        (0.68, 0.5)
    } else {
        (0.62, 0.27)
    };
    let exploitability = 8.22
        * weight("AV", &[("N", 0.85), ("A", 0.62), ("L", 0.55), ("P", 0.2)])?
        * weight("AC", &[("L", 0.77), ("H", 0.44)])?
        * weight("PR", &[("N", 0.85), ("L", low), ("H", high)])?
        * weight("UI", &[("N", 0.85), ("R", 0.62)])?;
    let spared = |name| Some(1.0 - weight(name, &[("H", 0.56), ("L", 0.22), ("N", 0.0)])?);
    let loss = 1.0 - spared("C")? * spared("I")? * spared("A")?;
    let (impact, factor) = match is_changed {
        true => (7.52 * (loss - 0.029) - 3.25 * (loss - 0.02).powi(15), 1.08),
        false => (6.42 * loss, 1.0),
    };
    if impact <= 0.0 {
        return Some(0.0);
    }
    // Rounding to five places first removes the error of floating point.
    let exact = ((factor * (impact + exploitability)).min(10.0) * 100_000.0).round();
    Some((exact / 10_000.0).ceil() / 10.0)
}
