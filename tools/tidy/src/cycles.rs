//! The entries of a folder import each other without a cycle, so that each can be read, tested and
//! moved without the others. What a folder's own `mod.rs` names does not count.

use std::collections::{BTreeMap, BTreeSet};

use crate::Violation;
use crate::modules::Crate;
use crate::source::Path;
use crate::tree::File;

/// The imports between the entries of one folder; each with the file and the path that makes it.
type Imports = BTreeMap<String, BTreeMap<String, (String, Path)>>;

/// Finds cycles in every folder of every library.
pub fn check(files: &[File]) -> Vec<Violation> {
    let libraries = files
        .iter()
        .filter_map(|file| file.path.strip_suffix("/src/lib.rs"));
    libraries
        .flat_map(|folder| check_crate(&Crate::read(folder, files)))
        .collect()
}

fn check_crate(library: &Crate) -> Vec<Violation> {
    let mut folders: BTreeMap<Path, Imports> = BTreeMap::new();
    for (from, module) in &library.modules {
        for (to, named) in library.named_by(from) {
            let shared = from.iter().zip(&to).take_while(|(one, other)| one == other);
            let folder = shared.count();
            // One of them is the folder's own file.
            if folder == from.len() || folder == to.len() {
                continue;
            }
            let imports = folders.entry(from[..folder].to_vec()).or_default();
            let targets = imports.entry(from[folder].clone()).or_default();
            let example = (module.file.clone(), named);
            targets.entry(to[folder].clone()).or_insert(example);
        }
    }
    folders.values().flat_map(cycles).collect()
}

/// One violation for each group of entries that reach each other.
fn cycles(imports: &Imports) -> Vec<Violation> {
    let mut violations = Vec::new();
    let mut seen = BTreeSet::new();
    for entry in imports.keys() {
        let reached = reached(imports, entry);
        if !reached.contains(entry) || !seen.insert(entry.clone()) {
            continue;
        }
        let others = reached.into_iter();
        let group: BTreeSet<String> = others
            .filter(|other| self::reached(imports, other).contains(entry))
            .collect();
        seen.extend(group.iter().cloned());
        violations.push(violation(imports, &group));
    }
    violations
}

fn reached(imports: &Imports, entry: &str) -> BTreeSet<String> {
    let mut reached = BTreeSet::new();
    let mut next = vec![entry.to_owned()];
    while let Some(entry) = next.pop() {
        let targets = imports.get(&entry).into_iter().flat_map(BTreeMap::keys);
        next.extend(
            targets
                .filter(|target| reached.insert((*target).clone()))
                .cloned(),
        );
    }
    reached
}

fn violation(imports: &Imports, group: &BTreeSet<String>) -> Violation {
    let mut lines = Vec::new();
    let mut path = "";
    for from in group {
        for (to, (file, named)) in &imports[from] {
            if group.contains(to) {
                path = file;
                lines.push(format!(
                    "\n    {from} → {to}: `{}` in {file}",
                    named.join("::")
                ));
            }
        }
    }
    let names: Vec<&str> = group.iter().map(String::as_str).collect();
    let message = format!(
        "{} import each other; move what they share below them, or merge them:{}",
        names.join(", "),
        lines.concat()
    );
    Violation::new(path, 1, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn messages(files: &[(&str, &str)]) -> Vec<String> {
        let files: Vec<File> = files
            .iter()
            .map(|(path, text)| File::new(&format!("a/src/{path}"), text))
            .collect();
        check(&files).into_iter().map(|it| it.message).collect()
    }

    #[test]
    fn two_that_import_each_other_are_found() {
        let found = messages(&[
            ("lib.rs", "mod one;\nmod two;"),
            ("one.rs", "use crate::two::B; pub struct A;"),
            ("two.rs", "pub struct B; fn f() { super::one::A; }"),
        ]);
        assert_eq!(found.len(), 1);
        assert!(found[0].starts_with("one, two import each other"));
    }

    #[test]
    fn one_way_is_fine_and_tests_may_look_back() {
        let found = messages(&[
            ("lib.rs", "mod one;\nmod two;"),
            ("one.rs", "use crate::two::B; pub struct A;"),
            (
                "two.rs",
                "pub struct B; #[cfg(test)] mod tests { use crate::one::A; }",
            ),
        ]);
        assert!(found.is_empty(), "{found:?}");
    }

    #[test]
    fn a_re_export_is_followed_to_its_file() {
        let found = messages(&[
            ("lib.rs", "mod folder;\nmod two;"),
            (
                "folder/mod.rs",
                "mod one;\nmod other;\npub use one::A;\npub use crate::two::B;",
            ),
            ("folder/one.rs", "use super::B; pub struct A;"),
            ("folder/other.rs", "use super::A;"),
            ("two.rs", "pub struct B; use crate::folder::A;"),
        ]);
        assert_eq!(found.len(), 1, "{found:?}");
        assert!(found[0].starts_with("folder, two import each other"));
    }
}
