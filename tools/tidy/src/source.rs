//! Rust source as tokens, without comments: the paths that it names and the functions that it
//! defines, each with its line. What macros contain counts.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The names of a path.
pub type Path = Vec<String>;

/// A function with a body.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Function {
    pub name: String,
    /// The line of its signature.
    pub line: usize,
    /// The line of its closing brace.
    pub end: usize,
}

/// Reads source; text that is not Rust has no tokens.
pub fn tokens(text: &str) -> TokenStream {
    text.parse().unwrap_or_default()
}

/// Returns every path of at least two names with its line. `a::{b, c}` is `a::b` and `a::c`.
pub fn paths(tokens: TokenStream) -> Vec<(Path, usize)> {
    let mut found = Vec::new();
    read_paths(tokens, &[], &mut found);
    found
}

fn read_paths(tokens: TokenStream, prefix: &[String], found: &mut Vec<(Path, usize)>) {
    let mut path = prefix.to_vec();
    let mut colons = 0;
    let mut line = 0;
    for token in tokens {
        if is_mark(&token, ':') {
            colons += 1;
            continue;
        }
        let continues = std::mem::take(&mut colons) == 2;
        if let TokenTree::Group(group) = &token
            && continues
            && group.delimiter() == Delimiter::Brace
        {
            read_paths(group.stream(), &path, found);
            path.clear();
            continue;
        }
        if !continues {
            add(&mut path, prefix, line, found);
        }
        match token {
            TokenTree::Ident(name) => {
                line = name.span().start().line;
                path.push(name.to_string());
            }
            TokenTree::Group(group) => read_paths(group.stream(), &[], found),
            TokenTree::Punct(_) | TokenTree::Literal(_) => {}
        }
    }
    add(&mut path, prefix, line, found);
}

/// Adds a complete path, and begins the next one.
fn add(path: &mut Path, prefix: &[String], line: usize, found: &mut Vec<(Path, usize)>) {
    let path = std::mem::replace(path, prefix.to_vec());
    if path.len() > prefix.len().max(1) {
        found.push((path, line));
    }
}

/// Returns every function that has a body.
pub fn functions(tokens: TokenStream) -> Vec<Function> {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let mut found = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        if let TokenTree::Group(group) = token {
            found.extend(functions(group.stream()));
        }
        if let [TokenTree::Ident(keyword), TokenTree::Ident(name), rest @ ..] = &tokens[at..]
            && keyword == "fn"
            && let Some(end) = body_end(rest)
        {
            let name = name.to_string();
            let line = keyword.span().start().line;
            found.push(Function { name, line, end });
        }
    }
    found
}

/// The line on which the body behind a function's name ends; none where there is no body.
fn body_end(signature: &[TokenTree]) -> Option<usize> {
    let mut signature = signature.iter().take_while(|token| !is_mark(token, ';'));
    signature.find_map(|token| match token {
        TokenTree::Group(body) if body.delimiter() == Delimiter::Brace => {
            Some(body.span_close().end().line)
        }
        TokenTree::Group(_) | TokenTree::Ident(_) | TokenTree::Punct(_) | TokenTree::Literal(_) => {
            None
        }
    })
}

fn is_mark(token: &TokenTree, mark: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == mark)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(text: &str, expected: &[&str]) {
        let found = paths(tokens(text)).into_iter();
        let found: Vec<String> = found.map(|(path, _)| path.join("::")).collect();
        assert_eq!(found, expected, "{text}");
    }

    #[test]
    fn paths_are_found_in_code_and_not_in_comments_or_literals() {
        check("a::b(c::d(), e) // f::g", &["a::b", "c::d"]);
        check("/* a::b */ x! { c::d } \"e::f\"", &["c::d"]);
        check("let a: b::C = d;", &["b::C"]);
        check("::a::b", &["a::b"]);
        check("a", &[]);
    }

    #[test]
    fn groups_of_imports_are_spelled_out() {
        let expected = ["std::io::self", "std::io::Read", "std::fs"];
        check("use std::{io::{self, Read}, fs};", &expected);
    }

    #[test]
    fn functions_reach_from_their_signature_to_their_closing_brace() {
        let text = "fn one() {}\n\npub fn two(\n    a: [u8; 4],\n) -> u8 {\n    \"}\";\n}\n\
            trait T { fn none(&self); }\ntype F = fn (u8);\nx! { fn three() {} }\n";
        let found = functions(tokens(text)).into_iter();
        let found: Vec<_> = found.map(|it| (it.name, it.line, it.end)).collect();
        let expected = [("one", 1, 1), ("two", 3, 7), ("three", 10, 10)];
        assert_eq!(
            found,
            expected.map(|(name, line, end)| (name.to_owned(), line, end))
        );
    }
}
