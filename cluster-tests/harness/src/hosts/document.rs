//! The commands of a page of docs/: fenced blocks whose info string is `sh HOST[,HOST…] [USER]`.

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub host: String,
    /// The user; none for the user of the services.
    pub user: Option<String>,
    pub script: String,
    /// The page, and the line on which it begins: `docs/start/by-hand.md:37`.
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
            (Some(block), None) => {
                block.script.push_str(line);
                block.script.push('\n');
            }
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
}
