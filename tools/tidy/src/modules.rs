//! The modules of a crate, and which module each path in its product code leads to. Re-exports are
//! followed to the module that defines the item.
#![expect(
    clippy::wildcard_enum_match_arm,
    reason = "the syntax has many more kinds than those that name modules"
)]

use std::collections::{BTreeMap, BTreeSet};

use quote::ToTokens;
use syn::{Item, ItemMod, UseTree, Visibility};

use crate::source::{Path, paths};
use crate::tree::File;

/// A module that is a file.
#[derive(Debug, Default)]
pub struct Module {
    pub file: String,
    defined: BTreeSet<String>,
    children: BTreeSet<String>,
    imported: BTreeMap<String, Import>,
    globs: Vec<Path>,
    /// Paths in its product code, as they are written.
    named: BTreeSet<Path>,
}

#[derive(Debug)]
struct Import {
    target: Path,
    is_public: bool,
}

/// The library of a crate.
#[derive(Debug, Default)]
pub struct Crate {
    /// Its modules by path from the root.
    pub modules: BTreeMap<Path, Module>,
}

impl Crate {
    /// Reads the library below `folder`; tests are left out.
    pub fn read(folder: &str, files: &[File]) -> Self {
        let sources = files
            .iter()
            .filter(|file| file.is_rust())
            .map(|file| (file.path.as_str(), file.text.as_str()))
            .collect();
        let mut library = Self::default();
        library.read_file(&sources, vec![], &format!("{folder}/src/lib.rs"));
        library
    }

    fn read_file(&mut self, sources: &BTreeMap<&str, &str>, path: Path, file: &str) {
        let syntax = sources
            .get(file)
            .and_then(|text| syn::parse_file(text).ok());
        let Some(syntax) = syntax else {
            return;
        };
        let folder = if path.is_empty() || file.ends_with("/mod.rs") {
            file.rsplit_once('/').map_or("", |(folder, _)| folder)
        } else {
            file.trim_end_matches(".rs")
        };
        let mut module = Module {
            file: file.to_owned(),
            ..Module::default()
        };
        let product = syntax.items.iter().filter(|item| !is_test(item));
        for item in product {
            if let Item::Mod(ItemMod { ident, content, .. }) = item
                && content.is_none()
            {
                let name = ident.to_string();
                module.children.insert(name.clone());
                let flat = format!("{folder}/{name}.rs");
                let file = if sources.contains_key(flat.as_str()) {
                    flat
                } else {
                    format!("{folder}/{name}/mod.rs")
                };
                let child = path.iter().cloned().chain([name]).collect();
                self.read_file(sources, child, &file);
            } else {
                module.read_item(item);
            }
        }
        self.modules.insert(path, module);
    }

    /// The modules whose items the one at `path` names, itself left out; each with the path that
    /// names it.
    pub fn named_by(&self, path: &Path) -> BTreeMap<Path, Path> {
        let mut found = BTreeMap::new();
        let Some(module) = self.modules.get(path) else {
            return found;
        };
        let written = module.named.iter().filter_map(|named| {
            let target = self.absolute(path, named)?;
            Some((target, named.clone()))
        });
        for (target, named) in written {
            if let Some(home) = self.home(&target, 0).filter(|home| home != path) {
                found.entry(home).or_insert(named);
            }
        }
        found
    }

    /// What a path in `module` means from the crate's root; none for other crates.
    fn absolute(&self, path: &[String], named: &[String]) -> Option<Path> {
        let module = self.modules.get(path)?;
        let first = named.first()?;
        if first == "crate" {
            return Some(named[1..].to_vec());
        }
        if first == "self" || first == "super" {
            let ups = named.iter().filter(|part| *part == "super").count();
            let base = &path[..path.len().checked_sub(ups)?];
            let rest = named
                .iter()
                .skip_while(|part| *part == "self" || *part == "super");
            return Some(base.iter().chain(rest).cloned().collect());
        }
        let base = match module.imported.get(first) {
            // `use name::item as name` leads out of the crate, or to a child.
            Some(import) if import.target.first() != Some(first) => {
                self.absolute(path, &import.target)?
            }
            _ if module.children.contains(first) => path.iter().chain([first]).cloned().collect(),
            _ => return None,
        };
        Some(base.iter().chain(&named[1..]).cloned().collect())
    }

    /// The module that defines what an absolute path leads to.
    fn home(&self, target: &Path, depth: usize) -> Option<Path> {
        const DEPTH_MAX: usize = 16;
        let mut end = target.len();
        while !self.modules.contains_key(&target[..end]) {
            end = end.checked_sub(1)?;
        }
        let (at, rest) = target.split_at(end);
        let module = &self.modules[at];
        let name = match rest.first() {
            Some(name) if depth < DEPTH_MAX && !module.defined.contains(name) => name,
            _ => return Some(at.to_vec()),
        };
        if let Some(import) = module.imported.get(name).filter(|import| import.is_public) {
            let target = self.absolute(at, &import.target)?;
            return self.home(&target, depth + 1);
        }
        let through_glob = module.globs.iter().find_map(|glob| {
            let mut target = self.absolute(at, glob)?;
            target.push(name.clone());
            let home = self.home(&target, depth + 1)?;
            self.modules[&home].defined.contains(name).then_some(home)
        });
        Some(through_glob.unwrap_or_else(|| at.to_vec()))
    }
}

impl Module {
    fn read_item(&mut self, item: &Item) {
        if let Item::Use(item) = item {
            let is_public = !matches!(item.vis, Visibility::Inherited);
            let mut leaves = Vec::new();
            read_use(&item.tree, &mut vec![], &mut leaves);
            for (name, target) in leaves {
                self.named.insert(target.clone());
                match name {
                    Some(name) => drop(self.imported.insert(name, Import { target, is_public })),
                    None if is_public => self.globs.push(target),
                    None => {}
                }
            }
            return;
        }
        self.defined.extend(name_of(item));
        let named = paths(item.to_token_stream()).into_iter();
        self.named.extend(named.map(|(path, _)| path));
    }
}

fn name_of(item: &Item) -> Option<String> {
    let ident = match item {
        Item::Const(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Fn(item) => &item.sig.ident,
        Item::Macro(item) => item.ident.as_ref()?,
        Item::Mod(item) => &item.ident,
        Item::Static(item) => &item.ident,
        Item::Struct(item) => &item.ident,
        Item::Trait(item) => &item.ident,
        Item::Type(item) => &item.ident,
        Item::Union(item) => &item.ident,
        _ => return None,
    };
    Some(ident.to_string())
}

/// Says whether an item is compiled for tests alone.
pub fn is_test(item: &Item) -> bool {
    let attributes = match item {
        Item::Fn(item) => &item.attrs,
        Item::Impl(item) => &item.attrs,
        Item::Mod(item) => &item.attrs,
        Item::Use(item) => &item.attrs,
        _ => return false,
    };
    attributes.iter().any(|attribute| {
        let condition = attribute.meta.require_list().ok();
        attribute.path().is_ident("cfg")
            && condition.is_some_and(|list| list.tokens.to_string().contains("test"))
    })
}

/// The leaves of a `use`, with the name that each gets; none for `*`.
fn read_use(tree: &UseTree, at: &mut Path, leaves: &mut Vec<(Option<String>, Path)>) {
    let joined = |name: &str| match name {
        "self" => at.clone(),
        _ => at
            .iter()
            .cloned()
            .chain([name.to_owned()])
            .collect::<Path>(),
    };
    match tree {
        UseTree::Path(path) => {
            at.push(path.ident.to_string());
            read_use(&path.tree, at, leaves);
            at.pop();
        }
        UseTree::Name(name) => {
            let path = joined(&name.ident.to_string());
            leaves.push((path.last().cloned(), path));
        }
        UseTree::Rename(name) => {
            leaves.push((
                Some(name.rename.to_string()),
                joined(&name.ident.to_string()),
            ));
        }
        UseTree::Glob(_) => leaves.push((None, at.clone())),
        UseTree::Group(group) => {
            group
                .items
                .iter()
                .for_each(|tree| read_use(tree, at, leaves));
        }
    }
}
