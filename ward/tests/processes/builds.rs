//! Other builds of the tool, for mixed-version tests: the released one, and one that supports one
//! more format. Each is built once, below `target/`.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use crate::harness::{WARD, skip};

/// The commit that later versions must be compatible with: what it stored, sent and accepted.
const RELEASED: &str = "aa6f422";

/// The released tool. None, with a message, where it cannot be built.
pub(crate) fn released() -> Option<&'static Path> {
    static PROGRAM: OnceLock<Option<PathBuf>> = OnceLock::new();
    PROGRAM.get_or_init(build_released).as_deref()
}

/// The tool that supports one more format than the one under test. None where it cannot be built.
pub(crate) fn newer() -> Option<PathBuf> {
    let target = target("an upgrade to a build that does not compile for releases")?;
    // With the same package selection as the workspace's tests, cargo reuses everything that the
    // two builds share.
    let tool = [
        "test",
        "--no-run",
        "--workspace",
        "--test",
        "processes",
        "--features",
        "ward/rehearse-upgrade",
    ];
    let target_dir = target.join("rehearsal");
    Some(build(&repository(), &target_dir, &target, &tool))
}

#[expect(
    clippy::disallowed_methods,
    reason = "names a released binary that is there already, on somebody's desk"
)]
fn build_released() -> Option<PathBuf> {
    if let Some(program) = std::env::var_os("WARD_RELEASED") {
        return Some(program.into());
    }
    let target = target("versions together, in a build for releases")?;
    let source = target.join("released/source");
    if !source.exists() && !check_out(&source) {
        skip("the released version beside this one (its commit is not in the git history here)");
        return None;
    }
    // A separate directory: cargo treats packages at the same relative path in two workspaces as
    // identical, and would mix up their artifacts.
    let target_dir = target.join("released");
    let tool = ["build", "--package", "ward"];
    Some(build(&source, &target_dir, &target_dir, &tool))
}

/// Puts the released files into a folder; not when the history does not have them, as in a tarball
/// or a shallow clone. It leaves no trace in the repository.
fn check_out(source: &Path) -> bool {
    let parts = source.with_extension("parts");
    drop(fs::remove_dir_all(&parts));
    fs::create_dir_all(&parts).unwrap();
    let git = |arguments: &[&OsStr]| {
        let mut git = Command::new("git");
        git.current_dir(repository()).args(arguments);
        git.env("GIT_INDEX_FILE", source.with_extension("index"));
        git.stdin(Stdio::null()).stderr(Stdio::null()).status()
    };
    let mut prefix = parts.join("").into_os_string();
    prefix = [OsStr::new("--prefix="), &prefix].into_iter().collect();
    let read = ["read-tree", RELEASED].map(OsStr::new);
    let write = [OsStr::new("checkout-index"), OsStr::new("--all"), &prefix];
    if ![&read[..], &write]
        .iter()
        .all(|it| git(it).is_ok_and(|status| status.success()))
    {
        return false;
    }
    fs::rename(parts, source).unwrap();
    true
}

/// Builds the tool from `source`, with intermediate artifacts in `build_dir`.
fn build(source: &Path, target_dir: &Path, build_dir: &Path, arguments: &[&str]) -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    for (variable, _) in std::env::vars_os() {
        if is_of_this_package(&variable) {
            cargo.env_remove(variable);
        }
    }
    let built = cargo
        .args(arguments)
        .args(["--quiet", "--target-dir"])
        .arg(target_dir)
        .env("CARGO_BUILD_BUILD_DIR", build_dir)
        .current_dir(source)
        .stdin(Stdio::null())
        .status();
    assert!(
        built.unwrap().success(),
        "the build in {}",
        target_dir.display()
    );
    target_dir.join("debug/ward")
}

/// Whether cargo sets this variable to describe the package under test. If inherited, it would
/// apply to every package that the inner cargo builds: these would be rebuilt, and once more by the
/// next `cargo test`.
fn is_of_this_package(variable: &OsStr) -> bool {
    let variable = variable.to_string_lossy();
    let of_package = ["CARGO_PKG_", "CARGO_MANIFEST_", "CARGO_BIN_EXE_"];
    of_package.iter().any(|begin| variable.starts_with(begin))
        || [
            "CARGO_CRATE_NAME",
            "CARGO_PRIMARY_PACKAGE",
            "CARGO_TARGET_TMPDIR",
        ]
        .contains(&&*variable)
}

/// The target folder of the debug build under test; the others would not share anything.
fn target(what: &str) -> Option<PathBuf> {
    let profile = Path::new(WARD).parent().unwrap();
    if profile.file_name().unwrap() != "debug" {
        skip(what);
        return None;
    }
    Some(profile.parent().unwrap().to_owned())
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
