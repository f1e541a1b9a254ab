//! Names are made of the terms that the field uses: `words.txt` lists the words that are not, each
//! with the standard term.

use syn::visit::{self, Visit};

use crate::Violation;
use crate::tree::File;

pub const LIST: &str = "tools/tidy/words.txt";

/// Finds modules, types, functions, constants, fields, variables and import aliases that are named
/// by a listed word. Functions of tests are sentences, and left out.
pub fn check(files: &[File]) -> Vec<Violation> {
    let Some(list) = files.iter().find(|file| file.path == LIST) else {
        return vec![Violation::new(LIST, 1, "the list of words is missing")];
    };
    let list = List::read(&list.text);
    let sources = files.iter().filter(|file| file.is_rust());
    sources.flat_map(|file| check_file(&list, file)).collect()
}

/// What stands in the list.
#[derive(Debug, Default)]
struct List {
    /// Words that no name has, split as names are, with the standard term.
    private: Vec<(Vec<String>, String)>,
    /// Released names, which stay.
    allowed: Vec<String>,
}

impl List {
    fn read(text: &str) -> Self {
        let mut list = Self::default();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            if let Some(names) = line.strip_prefix("allow ") {
                let names = names.split_whitespace().map(str::to_owned);
                list.allowed.extend(names);
            } else if let Some((private, standard)) = line.split_once(" = ") {
                let private = private.split(' ').map(str::to_owned).collect();
                list.private.push((private, standard.to_owned()));
            }
        }
        list
    }

    /// What is wrong with a name.
    fn fault(&self, name: &str) -> Option<String> {
        if self.allowed.iter().any(|allowed| allowed == name) {
            return None;
        }
        let parts = split(name);
        let is_part = |listed: &[String]| parts.windows(listed.len()).any(|part| part == listed);
        let (private, standard) = self.private.iter().find(|(listed, _)| is_part(listed))?;
        let private = private.join(" ");
        Some(format!(
            "`{name}`: the term for \"{private}\" is {standard}"
        ))
    }
}

/// The parts of a name in lower case: `HttpClient` and `HTTP_CLIENT` are `http` and `client`.
fn split(name: &str) -> Vec<String> {
    let mut parts: Vec<String> = Vec::new();
    let mut was_lower = false;
    for letter in name.chars() {
        if letter == '_' || (letter.is_uppercase() && was_lower) || parts.is_empty() {
            parts.push(String::new());
        }
        if letter != '_' {
            let part = parts.last_mut();
            part.into_iter()
                .for_each(|part| part.extend(letter.to_lowercase()));
        }
        was_lower = letter.is_lowercase() || letter.is_numeric();
    }
    parts.retain(|part| !part.is_empty());
    parts
}

fn check_file(list: &List, file: &File) -> Vec<Violation> {
    let mut names = Names::default();
    if let Ok(syntax) = syn::parse_file(&file.text) {
        names.visit_file(&syntax);
    }
    let stem = file.path.rsplit('/').next().unwrap_or_default();
    let stem = (stem.trim_end_matches(".rs").to_owned(), 1);
    let names = [stem].into_iter().chain(names.0);
    names
        .filter_map(|(name, line)| Some(Violation::new(&file.path, line, list.fault(&name)?)))
        .collect()
}

/// What a file defines, with lines.
#[derive(Debug, Default)]
struct Names(Vec<(String, usize)>);

impl Names {
    fn add(&mut self, name: &syn::Ident) {
        let line = name.span().start().line;
        self.0.push((name.to_string(), line));
    }

    fn add_function(&mut self, attributes: &[syn::Attribute], signature: &syn::Signature) {
        let is_test = |it: &syn::Attribute| it.path().segments.iter().any(|it| it.ident == "test");
        if !attributes.iter().any(is_test) {
            self.add(&signature.ident);
        }
    }
}

impl<'ast> Visit<'ast> for Names {
    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        self.add_function(&item.attrs, &item.sig);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.add_function(&item.attrs, &item.sig);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &'ast syn::TraitItemFn) {
        self.add_function(&item.attrs, &item.sig);
        visit::visit_trait_item_fn(self, item);
    }

    fn visit_item_struct(&mut self, item: &'ast syn::ItemStruct) {
        self.add(&item.ident);
        visit::visit_item_struct(self, item);
    }

    fn visit_item_enum(&mut self, item: &'ast syn::ItemEnum) {
        self.add(&item.ident);
        visit::visit_item_enum(self, item);
    }

    fn visit_item_trait(&mut self, item: &'ast syn::ItemTrait) {
        self.add(&item.ident);
        visit::visit_item_trait(self, item);
    }

    fn visit_item_type(&mut self, item: &'ast syn::ItemType) {
        self.add(&item.ident);
    }

    fn visit_item_const(&mut self, item: &'ast syn::ItemConst) {
        self.add(&item.ident);
    }

    fn visit_item_static(&mut self, item: &'ast syn::ItemStatic) {
        self.add(&item.ident);
    }

    fn visit_impl_item_const(&mut self, item: &'ast syn::ImplItemConst) {
        self.add(&item.ident);
    }

    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        self.add(&item.ident);
        visit::visit_item_mod(self, item);
    }

    fn visit_variant(&mut self, variant: &'ast syn::Variant) {
        self.add(&variant.ident);
        visit::visit_variant(self, variant);
    }

    fn visit_pat_ident(&mut self, binding: &'ast syn::PatIdent) {
        self.add(&binding.ident);
        visit::visit_pat_ident(self, binding);
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        // A public alias is how a released name stays available.
        if !matches!(item.vis, syn::Visibility::Public(_)) {
            visit::visit_item_use(self, item);
        }
    }

    fn visit_use_rename(&mut self, alias: &'ast syn::UseRename) {
        self.add(&alias.rename);
    }

    fn visit_field(&mut self, field: &'ast syn::Field) {
        field.ident.iter().for_each(|name| self.add(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check_one(text: &str) -> Vec<String> {
        let list = "# A comment = none\ntold = reported\ngo on = resume\nallow told_before\n";
        let files = [File::new(LIST, list), File::new("a/src/lib.rs", text)];
        check(&files).iter().map(Violation::to_string).collect()
    }

    #[test]
    fn every_kind_of_definition_is_checked() {
        for definition in [
            "mod told {}",
            "struct ToldRewrap;",
            "enum A { Told }",
            "struct A { last_told: u8 }",
            "const TOLD_MAX: u8 = 1;",
            "fn told() {}",
            "fn a(told: u8) {}",
            "fn a() { let told = 1; }",
            "use a::Reported as Told;",
            "impl A { fn is_told() {} }",
            "trait A { fn go_on(); }",
            "impl A { const TOLD: u8 = 1; }",
        ] {
            assert_eq!(check_one(definition).len(), 1, "{definition}");
        }
    }

    #[test]
    fn tests_parts_of_words_and_released_names_are_left_out() {
        for definition in [
            "#[test] fn it_is_told() {}",
            "#[tokio::test] async fn it_is_told() {}",
            "pub use a::Reported as Told;",
            "struct Toldness;",
            "fn told_before() {}",
            "fn go_and_on() {}",
        ] {
            assert_eq!(check_one(definition), [""; 0], "{definition}");
        }
    }

    #[test]
    fn a_finding_names_the_line_and_the_standard_term() {
        let found = check_one("//! A.\n\nfn told() {}\n");
        assert_eq!(
            found,
            ["a/src/lib.rs:3: `told`: the term for \"told\" is reported"]
        );
    }

    #[test]
    fn file_names_count() {
        let files = [
            File::new(LIST, "told = reported\n"),
            File::new("a/src/told.rs", ""),
        ];
        assert_eq!(check(&files).len(), 1);
    }
}
