//! Which terms of a product's name tell it from other products, and which only describe it.

use std::collections::HashMap;
use std::sync::LazyLock;

/// What a term contributes to a name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// Tells the product from others: `Xhibit`, `MX`, `40`.
    Key,
    /// A catalog number beside other keys. People leave it out, but another one is another product.
    Catalog,
    /// Tells the parts of one product line apart: `Server`, `App`.
    Kind,
    /// Describes the product: `System`, `Monitor`.
    Filler,
    /// May be typed or not: the vendor, or a remark in parentheses.
    Optional,
}

const FILLERS: &str = "\
    the and or of for with by in on only including model models number no part series family \
    system systems device devices product products software firmware hardware platform solution \
    solutions medical health healthcare patient clinical hospital unit units module modules \
    machine \
    monitor monitors monitoring pump pumps infusion insulin lvp programmer recorder reader hub bed \
    beds icu medsurg ultrasound imaging scanner slice icd crtd cpap emr wifi worn home bedside \
    portable handheld removable resting electrocardiograph ecg ekg holter cardiac stress testing \
    analysis hemodialysis dialysis delivery management energy generator ventilator analyzer meter \
    processing review compounder poc new version rtos stack";
const KINDS: &str = "\
    app cloud server viewer web android ios client builds html5 telemetry receiver station \
    workstation control panel remote controller card suite crtp pacemaker";
/// With one of these, a name is that of another product of the line.
const VARIANTS: &str = "plus pro lite mini ii iii";
/// No product is both.
const EXCLUSIVE: [(&str, &str); 5] = [
    ("android", "ios"),
    ("app", "cloud"),
    ("crtd", "crtp"),
    ("crtd", "pacemaker"),
    ("icd", "pacemaker"),
];
/// Kinds of imaging, which people leave out of a longer name.
const MODALITIES: &str = "ct mr mri nm pet spect";

static LINES: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let lines = include_str!("product_lines.txt")
        .lines()
        .filter(|it| !it.starts_with('#'));
    let pairs = lines.filter_map(|line| line.split_once(": "));
    pairs
        .flat_map(|(names, implied)| names.split(' ').map(move |name| (name, implied)))
        .collect()
});
static ROLES: LazyLock<HashMap<&str, Role>> = LazyLock::new(|| {
    let fillers = FILLERS.split(' ').map(|it| (it, Role::Filler));
    let kinds = KINDS.split(' ').map(|it| (it, Role::Kind));
    fillers.chain(kinds).collect()
});

/// The role that a term has by itself.
pub(super) fn role(term: &str) -> Role {
    ROLES.get(term).copied().unwrap_or(Role::Key)
}

/// The one spelling of terms that have several.
pub(super) fn canonical(term: &str) -> &str {
    match term {
        "wlan" | "wireless" => "wifi",
        "application" | "apps" => "app",
        "centre" => "center",
        "tesla" => "t",
        "ii" => "2",
        "iii" => "3",
        other => other,
    }
}

pub(super) fn is_variant(term: &str) -> bool {
    VARIANTS.split(' ').any(|variant| variant == term)
}

pub(super) fn is_modality(term: &str) -> bool {
    MODALITIES.split(' ').any(|modality| modality == term)
}

pub(super) fn are_exclusive(one: &str, other: &str) -> bool {
    EXCLUSIVE.contains(&(one, other)) || EXCLUSIVE.contains(&(other, one))
}

/// The terms that a product line implies.
pub(super) fn implied_by(term: &str) -> Option<&'static str> {
    LINES.get(term).copied()
}
