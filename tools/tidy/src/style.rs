//! Forms of code that are short to write and hard to read, where a machine can see them.

use proc_macro2::{TokenStream, TokenTree};
use quote::ToTokens;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

use crate::tree::File;
use crate::{Violation, modules, source};

/// Words that say nothing when a comment has no others, as in "Which one." or "See the module.".
const FILLER_TERMS: [&str; 25] = [
    "a", "all", "an", "are", "how", "is", "it", "its", "module", "of", "one", "see", "that", "the",
    "them", "they", "this", "to", "was", "what", "when", "where", "which", "who", "why",
];

/// Where failures are reported to a developer only, so that a text is enough.
const DEVELOPER_FOLDERS: [&str; 2] = ["cluster-tests/", "tools/"];

/// The one type that is called `Finding` is the collector's message, whose code is generated.
const GENERATED_TYPE: &str = "Finding";

/// Finds every such form.
pub fn check(files: &[File]) -> Vec<Violation> {
    let sources = files.iter().filter(|file| file.is_rust());
    sources.flat_map(check_file).collect()
}

fn check_file(file: &File) -> Vec<Violation> {
    let is_for_developers = DEVELOPER_FOLDERS.iter().any(|it| file.path.starts_with(it));
    let mut visitor = Visitor {
        is_product: !file.is_test() && !is_for_developers,
        found: Vec::new(),
    };
    let tokens = source::tokens(&file.text);
    if let Ok(syntax) = syn::parse2(tokens.clone()) {
        visitor.visit_file(&syntax);
    }
    let mut found = visitor.found;
    find_bool_arms(tokens, &mut found);
    found.extend(empty_comments(&file.text));
    let violation = |(line, message)| Violation::new(&file.path, line, message);
    found.into_iter().map(violation).collect()
}

/// A line, and how to mend it.
type Found = (usize, &'static str);

/// Reads tokens rather than syntax, so that what macros contain counts.
fn find_bool_arms(tokens: TokenStream, found: &mut Vec<Found>) {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    for (at, token) in tokens.iter().enumerate() {
        if let TokenTree::Group(group) = token {
            find_bool_arms(group.stream(), found);
        }
        let follows_operator =
            at > 0 && matches!(&tokens[at - 1], TokenTree::Punct(mark) if mark.as_char() != ',');
        if let [
            TokenTree::Ident(value),
            TokenTree::Punct(equals),
            TokenTree::Punct(arrow),
            ..,
        ] = &tokens[at..]
            && value == "true"
            && (equals.as_char(), arrow.as_char()) == ('=', '>')
            && !follows_operator
        {
            found.push((value.span().start().line, "write `if` for a bool"));
        }
    }
}

fn empty_comments(text: &str) -> Vec<Found> {
    let lines: Vec<Option<&str>> = text
        .lines()
        .map(|line| line.trim_start().strip_prefix("///"))
        .collect();
    let is_filler = |term: &str| FILLER_TERMS.contains(&term.to_lowercase().trim_end_matches('.'));
    let mut found = Vec::new();
    for (line, neighbours) in (2..).zip(lines.windows(3)) {
        if let [None, Some(comment), None] = neighbours
            && comment.split_whitespace().all(is_filler)
        {
            found.push((line, "say what the name does not, or delete the comment"));
        }
    }
    found
}

struct Visitor {
    is_product: bool,
    found: Vec<Found>,
}

impl Visitor {
    fn check_type_name(&mut self, name: &syn::Ident) {
        if name == GENERATED_TYPE {
            let message = "a `Finding` is what the collector finds; give this type another name";
            self.found.push((name.span().start().line, message));
        }
    }
}

impl Visit<'_> for Visitor {
    fn visit_item(&mut self, item: &syn::Item) {
        let was_product = self.is_product;
        self.is_product &= !modules::is_test(item);
        visit::visit_item(self, item);
        self.is_product = was_product;
    }

    fn visit_item_struct(&mut self, item: &syn::ItemStruct) {
        self.check_type_name(&item.ident);
        visit::visit_item_struct(self, item);
    }

    fn visit_item_enum(&mut self, item: &syn::ItemEnum) {
        self.check_type_name(&item.ident);
        visit::visit_item_enum(self, item);
    }

    fn visit_use_rename(&mut self, import: &syn::UseRename) {
        self.check_type_name(&import.rename);
    }

    fn visit_expr_closure(&mut self, closure: &syn::ExprClosure) {
        let arguments = closure.inputs.to_token_stream().to_string();
        let mut names = arguments.split(|letter: char| !letter.is_alphanumeric() && letter != '_');
        if names.any(|name| name == "it") {
            let first = closure.span().start().line;
            let last = closure.span().end().line;
            if first != last {
                let message = "name the value: `it` is for closures of one line";
                self.found.push((first, message));
            }
        }
        visit::visit_expr_closure(self, closure);
    }

    fn visit_local(&mut self, local: &syn::Local) {
        let pattern = if let syn::Pat::Type(typed) = &local.pat {
            &*typed.pat
        } else {
            &local.pat
        };
        // With `else`, the tuple tests several values at once.
        if let Some(value) = &local.init
            && value.diverge.is_none()
            && matches!(pattern, syn::Pat::Tuple(_))
            && matches!(*value.expr, syn::Expr::Tuple(_))
        {
            let message = "write a `let` for each value";
            self.found.push((local.span().start().line, message));
        }
        visit::visit_local(self, local);
    }

    fn visit_path_segment(&mut self, segment: &syn::PathSegment) {
        if self.is_product
            && segment.ident == "Result"
            && let syn::PathArguments::AngleBracketed(generics) = &segment.arguments
            && let Some(error) = generics.args.iter().nth(1)
            && error.to_token_stream().to_string() == "String"
        {
            let message = "give the error a type: an enum, or `common::error::Error`";
            self.found
                .push((segment.ident.span().start().line, message));
        }
        visit::visit_path_segment(self, segment);
    }

    fn visit_lit_str(&mut self, literal: &syn::LitStr) {
        let text = literal.value();
        let terms: Vec<&str> = text.split_whitespace().collect();
        let selects_all = terms.windows(2).any(|it| it == ["SELECT", "*"]);
        let inserts_all = terms
            .windows(3)
            .any(|it| it[0] == "INTO" && it[2] == "VALUES");
        if self.is_product && (selects_all || inserts_all) {
            let message = "name the columns: by position, two can be swapped unnoticed";
            self.found.push((literal.span().start().line, message));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn violations(text: &str) -> usize {
        check(&[File::new("libs/a/src/lib.rs", text)]).len()
    }

    #[test]
    fn a_bool_is_not_matched() {
        assert_eq!(
            violations("fn f() { match a { true => 1, false => 2 } }"),
            1
        );
        assert_eq!(
            violations("fn f() { m!(match a { false => {} true => {} }); }"),
            1
        );
        assert_eq!(
            violations("fn f() { match a { Some(true) => 1, b if b == true => 2 } }"),
            0
        );
    }

    #[test]
    fn a_long_closure_names_its_value() {
        assert_eq!(violations("fn f() { a.map(|it| it.b); }"), 0);
        assert_eq!(violations("fn f() { a.map(|(_, it)| {\nit.b\n}); }"), 1);
        assert_eq!(violations("fn f() { a.map(|item| {\nitem.b\n}); }"), 0);
    }

    #[test]
    fn each_value_has_its_own_let() {
        let with = |statement| violations(&format!("fn f() {{ {statement} }}"));
        assert_eq!(with("let (a, b) = (1, 2);"), 1);
        assert_eq!(with("let (a, b): (u8, u8) = (1, 2);"), 1);
        assert_eq!(with("let (a, b) = pair();"), 0);
        assert_eq!(with("let (Some(a), Some(b)) = (x, y) else { return };"), 0);
    }

    #[test]
    fn a_comment_says_something() {
        let with = |comment| violations(&format!("struct A {{\n/// {comment}\nb: u8 }}"));
        assert_eq!(
            ["Which one.", "See the module.", "In seconds."].map(with),
            [1, 1, 0]
        );
    }

    #[test]
    fn errors_of_the_product_have_types() {
        let function = "fn f() -> Result<Vec<u8>, String> {}";
        assert_eq!(violations(function), 1);
        assert_eq!(
            violations(&format!("#[cfg(test)] mod tests {{ {function} }}")),
            0
        );
        assert_eq!(violations("fn f() -> Result<String, Error> {}"), 0);
    }

    #[test]
    fn sql_names_its_columns() {
        let with = |sql| violations(&format!("const A: &str = \"{sql}\";"));
        assert_eq!(
            ["SELECT * FROM a", "REPLACE INTO a VALUES (?)"].map(with),
            [1, 1]
        );
        assert_eq!(
            ["SELECT b FROM a", "INSERT INTO a (b) VALUES (:b)"].map(with),
            [0, 0]
        );
    }

    #[test]
    fn one_type_is_called_finding() {
        assert_eq!(violations("struct Finding; enum FindingState {}"), 1);
    }

    #[test]
    fn no_import_is_renamed_to_finding() {
        assert_eq!(violations("use a::Failure as Finding;"), 1);
        assert_eq!(violations("fn f() { use a::{B, c::D as Finding}; }"), 1);
        assert_eq!(violations("use a::{Finding, b::Finding as Message};"), 0);
    }
}
