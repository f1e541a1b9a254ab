//! The steps of a plan, such as peers/manual.md: fenced blocks whose info string is
//! `sh HOST[,HOST…] [USER]`.
//!
//! The line `from PAGE: TEXT` in a block stands for the manual's block with that text, so that the
//! manual itself needs no marks. A line `replace OLD with NEW` changes the lines before it, where
//! the manual says in words what to do differently.

use testkit::manual;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub host: String,
    /// The user; none for the user of the services.
    pub user: Option<String>,
    pub script: String,
    /// The plan, and the line on which it begins: `manual.md:37`.
    pub location: String,
}

/// Finds the blocks of `page` that name a host, in order; others are for reading.
///
/// # Panics
/// When one has no end.
pub fn blocks(page: &str, text: &str) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut open: Option<Block> = None;
    for (at, line) in text.lines().enumerate() {
        match (&mut open, line.strip_prefix("```")) {
            (Some(block), Some(_)) => {
                blocks.extend(block.host.split(',').map(|host| Block {
                    host: host.to_owned(),
                    ..block.clone()
                }));
                open = None;
            }
            (Some(block), None) => add_line(&mut block.script, line),
            (None, Some(info)) => {
                let mut parts = info
                    .strip_prefix("sh ")
                    .into_iter()
                    .flat_map(str::split_whitespace);
                open = parts.next().map(|host| Block {
                    host: host.to_owned(),
                    user: parts.next().map(str::to_owned),
                    script: String::new(),
                    location: format!("{page}:{}", at + 1),
                });
            }
            (None, None) => {}
        }
    }
    assert!(open.is_none(), "{page}: a block has no end");
    blocks
}

fn add_line(script: &mut String, line: &str) {
    let parts = |keyword: &str, separator: &str| line.strip_prefix(keyword)?.split_once(separator);

    if let Some((page, text)) = parts("from ", ": ") {
        *script += &manual::block(page, text);
    } else if let Some((old, new)) = parts("replace ", " with ") {
        assert!(script.contains(old), "no {old:?} in:\n{script}");
        *script = script.replace(old, new);
    } else {
        *script += line;
        script.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_blocks_that_name_a_host_are_run() {
        let text = "x\n```sh\nno\n```\n```sh kms-1\nyes \\\n  more\n```\n```sh kms-2 root\nas\n```\n```toml\n```\n";
        let found = blocks("a.md", text);
        assert_eq!(found.len(), 2);
        assert_eq!(found[0].user, None);
        assert_eq!(
            (found[1].host.as_str(), found[1].user.as_deref()),
            ("kms-2", Some("root"))
        );
        assert_eq!(found[0].host, "kms-1");
        assert_eq!(found[0].script, "yes \\\n  more\n");
        assert_eq!(found[0].location, "a.md:5");
    }

    #[test]
    fn a_block_of_the_manual_is_included_and_changed() {
        let text = "```sh a\nfrom operate/recovery.md: node remove\nreplace 3 with 2\nls\n```\n";
        assert_eq!(blocks("a.md", text)[0].script, "ward node remove 2\nls\n");
    }
}
