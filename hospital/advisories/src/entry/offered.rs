//! Which versions of a sentence are offered as the fix, and which are those that need it.

use crate::text::is_among;
use crate::version::Token;

/// What the words so far make of the next version.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Use {
    /// Nothing yet: "6.7 fixes it".
    Subject,
    /// "Has released 6.7".
    Object,
    /// "Update to 6.7".
    Target,
    /// "Users who run 6.2".
    Installed,
}

const MOVES: &str = "updat upgrad migrat mov";
const OFFERS: &str = "released releases install apply download obtain provided provides latest \
                      newest new";
const SOLVED: &str = "fixed addressed resolved corrected remediated mitigated patched implemented \
                      available included released";
const INSTALLED: &str = "run runs running use uses using operate operating from for on with in of \
                         replaces supersedes affects affecting impact impacts if who than";
/// These follow a version that needs the fix.
const NEEDS: &str = "must need needs require requires affected vulnerable unsupported longer \
                     eligible upgraded should life";

/// The position of each version, with its use.
fn uses(tokens: &[Token]) -> Vec<(usize, Use)> {
    let text = |at: usize| tokens.get(at).map_or("", Token::other);
    let mut current = Use::Subject;
    let mut is_moving = false;
    let mut is_solved = false;
    let mut has_source = false;
    let mut found: Vec<(usize, Use)> = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        let before = text(at.wrapping_sub(1));
        is_moving |= MOVES.split(' ').any(|stem| text(at).starts_with(stem));
        has_source |= text(at) == "from";
        is_solved |= is_among(text(at), SOLVED);
        let is_first = found.iter().all(|(_, used)| *used == Use::Installed);
        current = match text(at) {
            "" if is_year(token) && before != "version" => current,
            "" => {
                found.push((at, current));
                is_moving &= current != Use::Target;
                current
            }
            "to" if is_among(before, "prior up applies applied") => Use::Installed,
            "to" if is_among(
                text(at + 1),
                "address fix resolve mitigate correct remediate",
            ) =>
            {
                Use::Installed
            }
            "to" if is_moving
                && (current != Use::Installed || !before.is_empty() || has_source) =>
            {
                // "Update 6.2 to the latest version"
                if before.is_empty() {
                    found.retain(|(_, used)| *used == Use::Target);
                }
                Use::Target
            }
            "to" if !before.is_empty() => Use::Installed,
            // "Update 6 with patch 6.2"
            "patch" if before == "with" && is_moving => Use::Target,
            "in" | "with" if is_among(before, SOLVED) || (is_solved && is_first) => Use::Object,
            "of" if !is_among(before, "users owners operators customers installations") => current,
            "use" | "using" if is_among(before, "recommends should to please") => Use::Object,
            other if is_among(other, INSTALLED) => Use::Installed,
            other if is_among(other, OFFERS) && current != Use::Target => Use::Object,
            _ => current,
        };
    }
    found
}

/// The positions of the versions that the sentence offers.
pub(super) fn offered(tokens: &[Token]) -> Vec<usize> {
    let text = |at: usize| tokens.get(at).map_or("", Token::other);
    let found = uses(tokens);
    let last_target = found
        .iter()
        .rfind(|(_, used)| matches!(used, Use::Target | Use::Object))
        .map(|(at, _)| *at);
    let is_offered = |&(at, used): &(usize, Use)| {
        let is_least = text(at + 1) == "or" && is_among(text(at + 2), "later higher newer above");
        let is_source = last_target > Some(at);
        let is_needy = || {
            (at..tokens.len())
                .take(10)
                .map(text)
                .take_while(|next| !is_among(next, "not for which"))
                .any(|next| is_among(next, NEEDS))
        };
        // "Update to 4.1, and then install 4.5"
        let is_step = last_target
            .is_some_and(|last| (at..last).any(|next| is_among(text(next), "then followed")));
        match used {
            _ if is_step => false,
            Use::Target | Use::Object => true,
            Use::Subject => !is_source && !is_needy(),
            Use::Installed => is_least && !is_source && !is_needy() && found.len() == 1,
        }
    };
    found
        .iter()
        .copied()
        .filter(is_offered)
        .map(|(at, _)| at)
        .collect()
}

fn is_year(token: &Token) -> bool {
    let Token::Version(version) = token else {
        return false;
    };
    matches!(version.to_string().parse(), Ok(1990..2100_u16))
}
