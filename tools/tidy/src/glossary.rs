//! Each term of the glossary is defined once: a term with two meanings needs two names.

use std::collections::HashMap;

use crate::Violation;
use crate::tree::File;

/// Where terms are defined, as `* **Term**: …`.
const GLOSSARY: &str = "docs/reference/glossary.md";

/// Finds terms that are defined again.
pub fn check(files: &[File]) -> Vec<Violation> {
    let glossary = files.iter().find(|file| file.path == GLOSSARY);
    let lines = glossary.into_iter().flat_map(|file| file.text.lines());
    let mut known = HashMap::new();
    let mut violations = Vec::new();
    for (line, term) in (1..)
        .zip(lines)
        .filter_map(|(at, line)| Some((at, term(line)?)))
    {
        if let Some(first) = known.insert(term.to_lowercase(), line) {
            let message =
                format!("{term} is defined on line {first} too; give one a name of its own");
            violations.push(Violation::new(GLOSSARY, line, message));
        }
    }
    violations
}

fn term(line: &str) -> Option<&str> {
    line.strip_prefix("* **")?.split("**").next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_definition_is_found() {
        let glossary = |text| check(&[File::new(GLOSSARY, text)]).len();
        assert_eq!(
            glossary("* **Flow**: one.\n* **Drain**: of a **flow**.\n"),
            0
        );
        assert_eq!(
            glossary("* **Flow**: one.\n\n## Other\n* **flow**: two.\n"),
            1
        );
    }
}
