//! The code that the manual shows, for the tests that run it. Pages have no marks for tests: a test
//! names a block by a text that only this block has.

use std::fs;
use std::path::{Path, PathBuf};

/// The path of a file below `docs`.
#[must_use]
pub fn path(name: &str) -> PathBuf {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    docs.join(name)
}

/// The text of a file below `docs`.
///
/// # Panics
/// When it cannot be read.
#[must_use]
pub fn read(name: &str) -> String {
    fs::read_to_string(path(name)).unwrap_or_else(|error| panic!("docs/{name}: {error}"))
}

/// The fenced block of a page that contains `text`. Equal blocks count as one.
///
/// # Panics
/// When the page has no such block, or several.
#[must_use]
pub fn block(page: &str, text: &str) -> String {
    let mut found = blocks(&read(page));
    found.retain(|block| block.contains(text));
    found.dedup();

    assert_eq!(found.len(), 1, "blocks of docs/{page} with {text:?}");
    found.remove(0)
}

/// The fenced blocks of a text, without their fences and the indentation of a list.
#[must_use]
pub fn blocks(markdown: &str) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut lines = markdown.lines();

    while let Some(line) = lines.next() {
        let Some((indentation, _)) = line.split_once("```") else {
            continue;
        };
        let content = lines.by_ref().take_while(|line| line.trim() != "```");
        let content = content.map(|line| line.strip_prefix(indentation).unwrap_or(line));
        blocks.push(content.flat_map(|line| [line, "\n"]).collect());
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_in_a_list_loses_only_the_indentation_of_its_fence() {
        let text = "x\n```sh\na\n\nb\n```\n1. y\n\n   ```sh\n   c \\\n     d\n   ```\n";
        assert_eq!(blocks(text), ["a\n\nb\n", "c \\\n  d\n"]);
    }
}
