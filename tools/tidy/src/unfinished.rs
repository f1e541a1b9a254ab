//! Nothing that is still to do is committed: the issue tracker is the place for it. Clippy refuses
//! unfinished code.

use crate::Violation;
use crate::tree::File;

/// What comments announce work with.
const MARKERS: [&str; 4] = ["TODO", "FIXME", "XXX", "HACK"];

/// Finds what is not finished.
pub fn check(files: &[File]) -> Vec<Violation> {
    let mut violations = Vec::new();
    let files = files.iter();
    for file in files.filter(|file| file.is_rust() && !file.path.starts_with("tools/tidy/")) {
        for (at, line) in file.text.lines().enumerate() {
            let mut names = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
            if let Some(found) = names.find(|name| MARKERS.contains(name)) {
                let message = format!("`{found}`: do it, or open an issue and say why it is so");
                violations.push(Violation::new(&file.path, at + 1, message));
            }
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_one(text: &str) -> usize {
        check(&[File::new("a/src/lib.rs", text)]).len()
    }

    #[test]
    fn announced_work_is_found() {
        assert_eq!(check_one("// TODO: later"), 1);
        assert_eq!(check_one("/* FIXME */"), 1);
    }

    #[test]
    fn longer_names_are_fine() {
        assert_eq!(check_one("let TODOS = 1; // the list"), 0);
        assert_eq!(check_one("// mark the end with XXXX"), 0);
    }
}
