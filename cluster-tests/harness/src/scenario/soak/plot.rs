//! Draws the series of a soak as SVG: a file for each measure, a panel for each process or load.
//! The plot library of the benchmarks would be compiled for every run of the tests.

use std::fs;
use std::path::Path;

use super::samples::Series;

/// Writes `MEASURE.svg` into `out`; `series` is sorted by measure.
pub(super) fn write_all(series: &[Series], out: &Path) {
    let points = series.iter().flat_map(|it| &it.points);
    let end = points.fold(1.0, |end: f64, (seconds, _)| end.max(*seconds));
    for group in series.chunk_by(|one, other| one.measure == other.measure) {
        let panels = group
            .iter()
            .enumerate()
            .map(|(row, it)| panel(row, it, end));
        let panels: String = panels.collect();
        let height = group.len() * ROW_HEIGHT;
        let svg = format!(
            "<svg xmlns='http://www.w3.org/2000/svg' width='820' height='{height}' \
             font-family='sans-serif' font-size='13'>\n\
             <rect width='100%' height='100%' fill='white'/>\n{panels}</svg>\n"
        );
        let file = out.join(format!("{}.svg", group[0].measure));
        fs::write(file, svg).expect("space for the plots");
    }
}

/// A frame of 720 by 80, from zero to the highest value and to `end` seconds.
fn panel(row: usize, series: &Series, end: f64) -> String {
    let Series {
        measure,
        subject,
        points,
    } = series;
    let top = points
        .iter()
        .fold(0.01, |top: f64, (_, value)| top.max(*value));
    let position = |(seconds, value): &(f64, f64)| {
        format!(
            "{:.1},{:.1}",
            720.0 * seconds / end,
            80.0 - 80.0 * value / top
        )
    };
    let measured = points.iter().filter(|(_, value)| !value.is_nan());
    let line = measured.map(position).collect::<Vec<_>>().join(" ");
    let y = row * ROW_HEIGHT + 26;
    let minutes = end / 60.0;
    format!(
        "<g transform='translate(80 {y})'><text y='-8'>{subject}: {measure}</text>\n\
         <rect width='720' height='80' fill='none' stroke='#ccc'/>\n\
         <g text-anchor='end'><text x='-6' y='10'>{top:.1}</text><text x='-6' y='80'>0</text>\
         <text x='720' y='96'>{minutes:.1} minutes</text></g>\n\
         <polyline points='{line}' fill='none' stroke='#0072b2' stroke-width='1.5'/></g>\n"
    )
}

const ROW_HEIGHT: usize = 130;
