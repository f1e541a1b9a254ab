//! Tests that cannot run on this machine: skipped by name for a developer, a failure in CI, where
//! every result counts.

/// Names the running test and `what` it would have tested, on standard error, where the test
/// runner does not hide it.
///
/// # Panics
/// In CI (`CI=true`), which installs everything that the tests need.
#[track_caller]
#[expect(
    clippy::disallowed_methods,
    reason = "CI is how every CI service says that it is one"
)]
pub fn skip(what: &str) {
    let in_ci = std::env::var_os("CI").is_some_and(|ci| ci == "true");
    assert!(!in_ci, "cannot run here: {what}");
    // The test runner names a test's thread after the test.
    let thread = std::thread::current();
    let test = thread.name().unwrap_or("a test");
    sys::terminal::print(format_args!("skipped: {test}: {what}"));
}
