//! Sentences that extend an advisory beyond its entries: to older or later versions, or to other
//! products.

use crate::limits::LINE_CHARS_MAX;
use crate::text::{clean, is_among, sentences, tokens};

/// The first sentence of each kind.
#[derive(Debug, Clone, Default)]
pub(crate) struct Reservations {
    /// "Older versions are also affected", or were not examined.
    pub(crate) older_versions: Option<String>,
    /// "The second vulnerability has not been addressed".
    pub(crate) later_versions: Option<String>,
    /// "Other monitors may be affected".
    pub(crate) other_products: Option<String>,
}

const AFFECTED: &str = "affected vulnerable impacted susceptible";
const EXAMINED: &str = "evaluated tested analyzed analysed assessed examined investigated";
const QUALIFIERS: &str = "also may might could likely probably possibly potentially assume assumed \
                      presumed considered whether";
const FIXED: &str = "fixed addressed mitigated resolved remediated corrected";
const OLDER: &str = "older earlier prior previous legacy unsupported discontinued";
const OTHER: &str = "other further additional remaining similar";
const VERSIONS: &str = "version versions release releases firmware software";
const PRODUCTS: &str = "products models devices variants monitors pumps cameras controllers";

impl Reservations {
    pub(crate) fn find(texts: &[&str]) -> Self {
        let mut found = Self::default();
        let lines = texts.iter().flat_map(|text| text.lines());
        for sentence in lines.flat_map(sentences) {
            let terms: Vec<&str> = tokens(sentence).collect();
            let text = || clean(sentence, LINE_CHARS_MAX);
            if leaves_one_unfixed(&terms) {
                found.later_versions.get_or_insert_with(text);
            }
            if !is_uncertain(&terms) {
                continue;
            }
            if is_near(&terms, OLDER, VERSIONS) || is_near(&terms, "and or", "earlier older") {
                found.older_versions.get_or_insert_with(text);
            }
            if is_near(&terms, OTHER, PRODUCTS) {
                found.other_products.get_or_insert_with(text);
            }
        }
        found
    }
}

/// Whether it is about one vulnerability that no version fixes. A sentence with a version is read
/// as a statement about that version.
fn leaves_one_unfixed(terms: &[&str]) -> bool {
    let has = |list| terms.iter().any(|term| is_among(term, list));
    has("vulnerability cve cwe")
        && !has("version versions")
        && (is_near(terms, "not cannot", FIXED) || is_near(terms, "manual", "intervention steps"))
}

fn is_uncertain(terms: &[&str]) -> bool {
    let is_denied = is_near(terms, "not no", AFFECTED);
    (is_near(terms, QUALIFIERS, AFFECTED) && !is_denied)
        || is_near(terms, "not", EXAMINED)
        || is_near(terms, "under", "investigation")
}

/// Whether a term of `second` is among the four that follow a term of `first`.
fn is_near(terms: &[&str], first: &str, second: &str) -> bool {
    terms.iter().enumerate().any(|(at, term)| {
        let mut following = terms[at + 1..].iter().take(4);
        is_among(term, first) && following.any(|next| is_among(next, second))
    })
}
