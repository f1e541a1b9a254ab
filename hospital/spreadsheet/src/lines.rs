//! Names the lines of a file in a message.

/// `line 2`, or `lines 2, 3, 7-12`, of ascending numbers.
#[must_use]
pub fn line_list(lines: &[usize]) -> String {
    let mut parts = Vec::new();
    for run in lines.chunk_by(|one, next| one + 1 == *next) {
        match run {
            [first, _, .., last] => parts.push(format!("{first}-{last}")),
            _ => parts.extend(run.iter().map(usize::to_string)),
        }
    }
    let noun = if lines.len() == 1 { "line" } else { "lines" };
    format!("{noun} {}", parts.join(", "))
}
