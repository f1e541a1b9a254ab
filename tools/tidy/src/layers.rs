//! Dependencies between crates point one way: each manifest is compared with `crates.txt`. The
//! compiler then holds the code to its manifest.

use std::collections::BTreeMap;

use crate::Violation;
use crate::tree::File;

/// What each crate may use.
pub const LIST: &str = "tools/tidy/crates.txt";

/// The top folders of the product, the lowest first. A crate uses only its own and lower ones.
const FOLDERS: [&str; 11] = [
    "libs",
    "proto",
    "kms-client",
    "agent",
    "kmip",
    "kms-server",
    "gateway-proxy",
    "hospital",
    "collector",
    "web-console",
    "ward",
];

/// Finds crates that are not listed, and dependencies in the wrong direction.
pub fn check(files: &[File]) -> Vec<Violation> {
    let crates = crates(files);
    let manifests = files.iter().filter(|file| is_member_manifest(file));
    let manifests: Vec<&File> = manifests.collect();

    let mut violations = upward_permissions(&manifests, &crates);
    violations.extend(manifests.iter().flat_map(|file| manifest(file, &crates)));
    violations
}

/// The listed crates, each with those that it may use.
pub fn crates(files: &[File]) -> BTreeMap<&str, Vec<&str>> {
    let list = files.iter().find(|file| file.path == LIST);
    let lines = list.into_iter().flat_map(|file| file.text.lines());
    let rows = lines.filter(|line| !line.starts_with('#'));
    let mut crates: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (name, allowed) in rows.filter_map(|line| line.split_once(':')) {
        let entry = crates.entry(name).or_default();
        entry.extend(allowed.split_whitespace());
    }
    crates
}

/// Fuzz targets and the test against aws-lc are workspaces of their own.
fn is_member_manifest(file: &File) -> bool {
    file.path.ends_with("/Cargo.toml") && !file.text.lines().any(|line| line == "[workspace]")
}

fn crate_name(manifest: &File) -> &str {
    let mut lines = manifest.text.lines();
    let name = lines.find_map(|line| line.strip_prefix("name = "));
    name.unwrap_or_default().trim_matches('"')
}

/// The position of a crate's top folder. Tests and tools stand above the whole product.
fn layer(manifest: &File) -> usize {
    let folder = manifest.path.split('/').next();
    let position = FOLDERS.iter().position(|known| Some(*known) == folder);
    position.unwrap_or(FOLDERS.len())
}

/// Finds where the list lets a crate use one in a higher folder.
fn upward_permissions(manifests: &[&File], crates: &BTreeMap<&str, Vec<&str>>) -> Vec<Violation> {
    let mut violations = Vec::new();
    for user in manifests {
        let allowed = crates.get(crate_name(user)).map_or(&[][..], Vec::as_slice);
        for used in manifests {
            if allowed.contains(&crate_name(used)) && layer(used) > layer(user) {
                let message = format!(
                    "{LIST} lets it use `{}`, which is in a higher folder: move one of them",
                    crate_name(used)
                );
                violations.push(Violation::new(&user.path, 1, message));
            }
        }
    }
    violations
}

fn manifest(file: &File, crates: &BTreeMap<&str, Vec<&str>>) -> Vec<Violation> {
    let user = crate_name(file);
    let Some(allowed) = crates.get(user) else {
        let message = format!("add the crate to {LIST}, with the crates that it may use");
        return vec![Violation::new(&file.path, 1, message)];
    };
    let mut violations = Vec::new();
    let mut in_product = false;
    for (number, line) in (1..).zip(file.text.lines()) {
        if line.starts_with('[') {
            in_product = line == "[dependencies]";
        }
        let name = line.split(['.', ' ', '=']).next().unwrap_or_default();
        if in_product && crates.contains_key(name) && !allowed.contains(&name) {
            let message = format!("`{user}` must not use `{name}`: see {LIST}");
            violations.push(Violation::new(&file.path, number, message));
        }
    }
    violations
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(name: &str, section: &str, used: &str) -> usize {
        let list = File::new(LIST, "# a: b\nlow:\nhigh: middle\nhigh: low\nmiddle: low\n");
        let text = format!("[package]\nname = \"{name}\"\n[{section}]\n{used}.workspace = true\n");
        check(&[list, File::new("libs/a/Cargo.toml", &text)]).len()
    }

    #[test]
    fn manifests_point_one_way() {
        assert_eq!(violations("high", "dependencies", "low"), 0);
        assert_eq!(violations("high", "dependencies", "middle"), 0);
        assert_eq!(violations("low", "dependencies", "serde"), 0);
        assert_eq!(violations("low", "dependencies", "high"), 1);
        assert_eq!(violations("low", "dev-dependencies", "high"), 0);
        assert_eq!(violations("new", "dependencies", "low"), 1);
    }

    #[test]
    fn no_crate_may_use_a_higher_folder() {
        let with = |user: &str, used: &str| {
            let files = [
                File::new(LIST, "user: used\nused:\n"),
                File::new(&format!("{user}/Cargo.toml"), "name = \"user\""),
                File::new(&format!("{used}/Cargo.toml"), "name = \"used\""),
            ];
            check(&files).len()
        };
        assert_eq!(with("hospital/a", "kms-client"), 0);
        assert_eq!(with("libs/a", "libs/b"), 0);
        assert_eq!(with("libs/a", "kms-client"), 1);
        assert_eq!(with("ward", "tools/testkit"), 1);
    }
}
