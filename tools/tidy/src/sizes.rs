//! Files and functions stay small: hard limits with a ratchet for the exceptions, and a limit for
//! the 95th percentile, so that the whole cannot drift up to the hard limit.
//!
//! Only lines of code count. Blank lines, comments and inline tests are free, so that nobody leaves
//! them out to fit.

use std::collections::{BTreeSet, HashMap};

use crate::tree::File;
use crate::{Violation, source};

/// Most lines of a file.
pub const FILE_LINES_MAX: usize = 600;
/// Most lines of a function, signature and closing brace included.
pub const FUNCTION_LINES_MAX: usize = 70;
/// Most lines of 95 in 100 files.
pub const FILE_LINES_P95: usize = 400;
/// Most lines of 95 in 100 functions.
pub const FUNCTION_LINES_P95: usize = 40;
/// Where the exceptions are listed.
pub const RATCHET: &str = "tools/tidy/ratchet.txt";

/// The size of a file or function.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Size {
    pub lines: usize,
    /// Its file; for a function `file::name`.
    pub name: String,
    /// The line it begins on.
    pub at: usize,
}

pub fn files(files: &[File]) -> Vec<Size> {
    let rust = files.iter().filter(|file| file.is_rust());
    let size = |file: &File| Size {
        lines: code_lines(&file.text).len(),
        name: file.path.clone(),
        at: 1,
    };
    let mut sizes: Vec<_> = rust.map(size).collect();
    sizes.sort();
    sizes
}

pub fn functions(files: &[File]) -> Vec<Size> {
    let rust = files.iter().filter(|file| file.is_rust());
    let mut sizes: Vec<_> = rust.flat_map(functions_of).collect();
    sizes.sort();
    sizes
}

/// Finds what is too large, and exceptions that are no longer needed as large as they are.
pub fn check(all: &[File]) -> Vec<Violation> {
    let ratchet = all.iter().find(|file| file.path == RATCHET);
    let exceptions = ratchet
        .map(|file| exceptions(&file.text))
        .unwrap_or_default();
    let mut violations = Vec::new();
    let mut largest: HashMap<String, usize> = HashMap::new();
    for (sizes, max) in [
        (files(all), FILE_LINES_MAX),
        (functions(all), FUNCTION_LINES_MAX),
    ] {
        for size in sizes.into_iter().filter(|size| size.lines > max) {
            let path = size.name.split("::").next().unwrap_or_default();
            let allowed = exceptions.get(&size.name).map_or(max, |(lines, _)| *lines);
            if size.lines > allowed {
                let name = &size.name;
                let lines = size.lines;
                let message = format!(
                    "{name} has {lines} lines, {allowed} are allowed; split it by noun or verb"
                );
                violations.push(Violation::new(path, size.at, message));
            }
            let entry = largest.entry(size.name).or_default();
            *entry = size.lines.max(*entry);
        }
    }
    for (name, (lines, at)) in exceptions {
        let now = largest.get(&name).copied().unwrap_or_default();
        if now < lines {
            let message = match now {
                0 => format!("{name} is within its limit now; remove this line"),
                _ => format!("{name} has {now} lines now; lower this line from {lines}"),
            };
            violations.push(Violation::new(RATCHET, at, message));
        }
    }
    violations
}

/// Returns the size that `percent` in 100 do not exceed.
pub fn percentile(sizes: &[Size], percent: usize) -> usize {
    let rank = (sizes.len() * percent).div_ceil(100).saturating_sub(1);
    sizes.get(rank).map_or(0, |size| size.lines)
}

/// Reads `name lines` a line, `#` begins a comment; the value is lines allowed and the line number.
fn exceptions(text: &str) -> HashMap<String, (usize, usize)> {
    let entry = |(at, line): (usize, &str)| {
        let (name, lines) = line.split('#').next()?.trim().rsplit_once(' ')?;
        Some((name.trim().to_owned(), (lines.parse().ok()?, at + 1)))
    };
    text.lines().enumerate().filter_map(entry).collect()
}

fn functions_of(file: &File) -> Vec<Size> {
    let code = code_lines(&file.text);
    let size = |function: source::Function| Size {
        lines: code.range(function.line..=function.end).count(),
        name: format!("{}::{}", file.path, function.name),
        at: function.line,
    };

    let functions = source::functions(source::tokens(&file.text)).into_iter();
    let outside_tests = functions.filter(|function| code.contains(&function.line));
    outside_tests.map(size).collect()
}

/// The numbers of the lines that count. It relies on rustfmt, which begins and ends a module in
/// the first column.
fn code_lines(text: &str) -> BTreeSet<usize> {
    let lines: Vec<&str> = text.lines().collect();
    let mut code = BTreeSet::new();
    let mut in_tests = false;

    for (index, line) in lines.iter().enumerate() {
        let opens_module = |next: &&str| next.starts_with("mod ") && next.ends_with('{');
        in_tests |= *line == "#[cfg(test)]" && lines.get(index + 1).is_some_and(opens_module);

        let content = line.trim_start();
        if !in_tests && !content.is_empty() && !content.starts_with("//") {
            code.insert(index + 1);
        }
        in_tests &= *line != "}";
    }
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    fn function(lines: usize) -> String {
        format!(
            "fn long(a: [u8; 4]) {{\n{}}}\n",
            "    a();\n".repeat(lines - 2)
        )
    }

    #[test]
    fn what_is_too_large_is_found() {
        let fits = File::new("a.rs", &function(FUNCTION_LINES_MAX));
        let function = File::new("b.rs", &function(FUNCTION_LINES_MAX + 1));
        let file = File::new("c.rs", &"use a;\n".repeat(FILE_LINES_MAX + 1));
        assert_eq!(check(&[fits]), []);
        assert_eq!(check(&[function]).len(), 1);
        assert_eq!(check(&[file]).len(), 1);
    }

    #[test]
    fn blank_lines_comments_and_inline_tests_do_not_count() {
        let text = "//! A file.\n\n/// One.\nfn one() {\n    // Why.\n\n    a();\n}\n\
            #[cfg(test)]\nmod tests {\n    fn test() {\n    }\n}\n\
            #[cfg(test)]\nmod other;\nfn two() {}\n";
        let file = [File::new("a.rs", text)];
        assert_eq!(files(&file)[0].lines, 6);

        let sizes = functions(&file).into_iter();
        let sizes: Vec<_> = sizes.map(|size| (size.name, size.lines)).collect();
        assert_eq!(sizes, [("a.rs::two".into(), 1), ("a.rs::one".into(), 3)]);
    }

    #[test]
    fn the_ratchet_only_goes_down() {
        let large = File::new("a.rs", &function(90));
        let ratchet = |text: &str| File::new(RATCHET, text);
        assert_eq!(
            check(&[large.clone(), ratchet("a.rs::long 90 # why\n")]),
            []
        );
        assert_eq!(check(&[large.clone(), ratchet("a.rs::long 89\n")]).len(), 1);
        assert_eq!(check(&[large, ratchet("a.rs::long 91\n")]).len(), 1);
        assert_eq!(check(&[ratchet("a.rs::long 90\n")]).len(), 1);
    }

    #[test]
    fn percentiles() {
        let sizes: Vec<_> = (1..=100)
            .map(|lines| Size {
                lines,
                name: String::new(),
                at: 1,
            })
            .collect();
        assert_eq!((percentile(&sizes, 50), percentile(&sizes, 95)), (50, 95));
        assert_eq!(percentile(&[], 95), 0);
    }
}
