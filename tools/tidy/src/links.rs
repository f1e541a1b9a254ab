//! Links in the documents lead somewhere: to a file that is there, to a heading that is there.

use std::collections::{HashMap, HashSet};

use crate::Violation;
use crate::tree::File;

/// Finds relative links that are dead, and missing pages that the product names.
pub fn check(files: &[File]) -> Vec<Violation> {
    let tree = Tree::new(files);
    let mut violations = Vec::new();
    for file in files.iter().filter(|file| file.path.ends_with(".md")) {
        for (line, link) in links(&file.text) {
            violations.extend(tree.problem(&file.path, link).map(|problem| {
                let message = format!("link `{link}`: {problem}; correct or remove it");
                Violation::new(&file.path, line, message)
            }));
        }
    }

    let is_product = |file: &&File| !file.is_test() && !file.path.starts_with("tools/");
    for file in files
        .iter()
        .filter(|file| file.is_rust())
        .filter(is_product)
    {
        for (line, page) in named_pages(&file.text).filter(|(_, page)| !tree.has_page(page)) {
            let message = format!("there is no page `{page}`; correct or remove it");
            violations.push(Violation::new(&file.path, line, message));
        }
    }
    violations
}

/// The paths of documents in messages and comments, each with its line.
fn named_pages(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let is_in_path = |letter: char| letter.is_alphanumeric() || "/-_.".contains(letter);

    text.lines().zip(1..).flat_map(move |(line, number)| {
        let terms = line.split(move |letter| !is_in_path(letter));
        let paths = terms.map(|term| term.trim_matches(['.', '/']));
        let pages = paths.filter(|path| path.contains('/') && path.ends_with(".md"));
        pages.map(move |page| (number, page))
    })
}

/// What a link can lead to.
struct Tree<'a> {
    /// Every file, and every folder that has one.
    paths: HashSet<&'a str>,
    /// The anchors of each document.
    anchors: HashMap<&'a str, HashSet<String>>,
}

impl<'a> Tree<'a> {
    fn new(files: &'a [File]) -> Self {
        let mut paths = HashSet::new();
        let mut anchors = HashMap::new();
        for file in files {
            let mut path = file.path.as_str();
            paths.insert(path);
            while let Some((folder, _)) = path.rsplit_once('/') {
                paths.insert(folder);
                path = folder;
            }
            if file.path.ends_with(".md") {
                anchors.insert(file.path.as_str(), headings(&file.text));
            }
        }
        Self { paths, anchors }
    }

    fn has_page(&self, page: &str) -> bool {
        self.anchors.keys().any(|path| path.ends_with(page))
    }

    fn problem(&self, from: &str, link: &str) -> Option<&'static str> {
        if link.contains("://") || link.starts_with("mailto:") {
            return None;
        }
        let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
        let Some(target) = resolve(from, path) else {
            return Some("leads out of the repository");
        };
        if !target.is_empty() && !self.paths.contains(target.as_str()) {
            return Some("there is no such file");
        }
        let known = self.anchors.get(target.as_str());
        let is_dead = !anchor.is_empty() && known.is_some_and(|known| !known.contains(anchor));
        is_dead.then_some("there is no such heading")
    }
}

/// Returns the path that a link in document `from` means.
fn resolve(from: &str, link: &str) -> Option<String> {
    if link.is_empty() {
        return Some(from.to_owned());
    }
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()?),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Finds `](target)` outside of code blocks.
fn links(text: &str) -> Vec<(usize, &str)> {
    let mut found = Vec::new();
    for (at, line) in prose(text) {
        for (start, _) in line.match_indices("](") {
            let target = &line[start + 2..];
            let end = target.find([')', ' ']).unwrap_or(target.len());
            found.push((at, &target[..end]));
        }
    }
    found
}

/// Returns the anchors that headings get: lower case, words joined by `-`.
fn headings(text: &str) -> HashSet<String> {
    let titles = prose(text).filter_map(|(_, line)| line.strip_prefix('#'));
    let anchor = |title: &str| {
        let title = title.trim_start_matches('#').trim().to_lowercase();
        let retained = title
            .chars()
            .filter(|c| c.is_alphanumeric() || [' ', '-', '_'].contains(c));
        retained.map(|c| if c == ' ' { '-' } else { c }).collect()
    };
    titles.map(anchor).collect()
}

/// The lines outside of code blocks, numbered from 1.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut in_block = false;
    text.lines().enumerate().filter_map(move |(at, line)| {
        let is_fence = line.trim_start().starts_with("```");
        in_block ^= is_fence;
        (!in_block && !is_fence).then_some((at + 1, line))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problems(text: &str) -> usize {
        let files = [
            File::new("docs/a.md", text),
            File::new("docs/b.md", "# The end: of `b`\n"),
            File::new("src/lib.rs", ""),
        ];
        check(&files).len()
    }

    #[test]
    fn a_page_that_a_message_names_must_exist() {
        let problems = |text| {
            let files = [File::new("docs/b.md", ""), File::new("src/lib.rs", text)];
            check(&files).len()
        };

        assert_eq!(problems("\"see docs/b.md.\""), 0);
        assert_eq!(problems("\"see keys/b.md.\""), 1);
    }

    #[test]
    fn living_links() {
        for link in [
            "b.md",
            "../src",
            "../src/lib.rs",
            "b.md#the-end-of-b",
            "https://x.org/y",
            "#h",
        ] {
            assert_eq!(problems(&format!("# H\n[x]({link})")), 0, "{link}");
        }
        assert_eq!(problems("```\n[x](nothing.md)\n```"), 0);
    }

    #[test]
    fn dead_links() {
        for link in ["c.md", "../../x", "b.md#begin", "#nothing", "lib.rs"] {
            assert_eq!(problems(&format!("see [x]({link}) and")), 1, "{link}");
        }
    }
}
