//! Whether this host's `nft` can load the rules of a box.

use std::process::Command;

/// What is wrong with the installed `nft`, if it is known to be too old.
pub(crate) fn problem() -> Option<String> {
    let printed = Command::new("nft").arg("--version").output().ok()?;
    problem_of(&String::from_utf8_lossy(&printed.stdout))
}

/// Takes a line such as `nftables v1.0.6 (Lester Gooch #5)`. 0.9.8 crashes on Ward's rules.
fn problem_of(printed: &str) -> Option<String> {
    let version = printed.split_whitespace().nth(1)?.strip_prefix('v')?;
    let is_too_old = version.starts_with("0.");
    is_too_old.then(|| format!("nftables {version} cannot load the rules of a box"))
}

pub(crate) const REMEDY: &str = "install nftables 1.0 or newer, as Debian 12 and 13 have";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_version_before_the_first_is_too_old() {
        let problem = problem_of("nftables v0.9.8 (E.D.S.)\n");
        assert!(problem.unwrap().contains("0.9.8"));

        for printed in ["nftables v1.0.6 (Lester Gooch #5)", "nftables v10.0", ""] {
            assert_eq!(problem_of(printed), None);
        }
    }
}
