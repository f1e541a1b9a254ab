//! Runs every check over the repository. A violation says how to mend it.

use std::sync::LazyLock;

use tidy::sizes::{self, FILE_LINES_P95, FUNCTION_LINES_P95, Size};
use tidy::tree::{self, File};
use tidy::{
    Violation, commands, cycles, dependencies, glossary, headers, imports, layers, lines, links,
    metrics, module_names, style, terms, tiers, unfinished,
};

/// The files of the repository, read once for all tests.
fn repository() -> &'static [File] {
    static FILES: LazyLock<Vec<File>> =
        LazyLock::new(|| tree::read(&tree::root()).expect("the repository can be read"));
    let is_root = FILES.iter().any(|file| file.path == "Cargo.toml");
    assert!(is_root, "this is not the repository");
    &FILES
}

fn check(find: impl Fn(&[File]) -> Vec<Violation>) {
    let violations: Vec<String> = find(repository())
        .iter()
        .map(Violation::to_string)
        .collect();
    assert!(violations.is_empty(), "\n\n{}\n", violations.join("\n"));
}

#[test]
fn every_file_says_what_it_is() {
    check(headers::check);
}

#[test]
fn files_and_functions_stay_small() {
    check(sizes::check);
}

#[test]
fn lines_fit_the_screen() {
    check(lines::check);
}

#[test]
fn dependencies_point_one_way() {
    check(layers::check);
}

#[test]
#[ignore = "ci: slow"]
fn reserved_names_stay_in_their_places() {
    check(imports::check);
}

#[test]
#[ignore = "ci: slow"]
fn modules_import_each_other_without_cycles() {
    check(cycles::check);
}

#[test]
fn every_ignored_test_is_in_a_tier() {
    check(tiers::check);
}

#[test]
fn nothing_is_unfinished() {
    check(unfinished::check);
}

#[test]
fn metrics_have_help_texts_and_alarms_have_rules() {
    check(metrics::check);
}

#[test]
fn links_lead_somewhere() {
    check(links::check);
}

#[test]
fn every_dependency_has_its_reason() {
    check(dependencies::check);
}

#[test]
#[ignore = "ci: slow"]
fn most_files_and_functions_are_smaller_still() {
    let files = repository();
    let by_file = sizes::files(files);
    let by_function = sizes::functions(files);
    for (what, sizes, p95_max) in [
        ("files", &by_file, FILE_LINES_P95),
        ("functions", &by_function, FUNCTION_LINES_P95),
    ] {
        let p95 = sizes::percentile(sizes, 95);
        println!(
            "{} {what}: median {}, 95th percentile {p95}, largest {}",
            sizes.len(),
            sizes::percentile(sizes, 50),
            sizes
                .last()
                .map_or_else(String::new, |Size { lines, name, .. }| format!(
                    "{lines} ({name})"
                )),
        );
        assert!(
            p95 <= p95_max,
            "95 in 100 {what} have at most {p95} lines, not {p95_max}; split some"
        );
    }
}

#[test]
#[ignore = "ci: slow"]
fn names_are_made_of_standard_terms() {
    check(terms::check);
}

#[test]
fn modules_are_named_after_what_they_do() {
    check(module_names::check);
}

#[test]
#[ignore = "ci: slow"]
fn code_is_written_plainly() {
    check(style::check);
}

#[test]
fn commands_use_helpers_only() {
    check(commands::check);
}

#[test]
fn each_term_of_the_glossary_is_defined_once() {
    check(glossary::check);
}
