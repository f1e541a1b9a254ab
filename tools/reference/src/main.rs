//! Writes the manual's reference of settings, errors, rules and metrics from the code:
//! `just generate`. `ward man` writes that of the commands.
//!
//! The result is committed. A test checks that it is current.

mod codes;
mod metrics;
mod settings;
mod source;

use std::error::Error;
use std::fs;

fn main() -> Result<(), Box<dyn Error>> {
    for (path, text) in pages()? {
        fs::write(source::in_repository(path), text)?;
    }
    Ok(())
}

fn pages() -> Result<[(&'static str, String); 4], Box<dyn Error>> {
    Ok([
        ("docs/reference/settings.md", settings::page()?),
        ("docs/reference/errors.md", codes::errors()?),
        ("docs/reference/rules.md", codes::rules()?),
        ("docs/reference/metrics.md", metrics::page()?),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_committed_pages_are_those_of_the_code() {
        for (path, text) in pages().unwrap() {
            let committed = source::read(path).unwrap();
            assert!(committed == text, "{path} is old: run `just generate`");
        }
    }
}
