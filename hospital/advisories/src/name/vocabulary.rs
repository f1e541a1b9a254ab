//! Which terms of a product's name tell it from other products, and which only describe it.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use crate::text::is_among;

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
    machine ref pn \
    monitor monitors monitoring pump pumps infusion insulin lvp programmer recorder reader hub bed \
    beds icu medsurg ultrasound imaging scanner slice icd crtd cpap emr wifi worn home bedside \
    portable handheld removable resting electrocardiograph ecg ekg holter cardiac stress testing \
    analysis hemodialysis dialysis delivery management energy generator ventilator analyzer meter \
    processing review compounder poc new version versions rtos stack all fw sw incl variants \
    families multiple various certain framework references rev revision revisions ser \
    variant using x64 x86";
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
const MODALITIES: &str = "ct mri nm pet spect";

/// These tell the products of one line apart, but many lines have them.
const ORDINARY: &str = "\
    manager portal studio enterprise central center smart pro plus lite mini open data service \
    services tool tools utility designer explorer connect link safety secure easy one gen net \
    information configuration update windows master point view online mri pacs \
    builder loader editor nms dcs pet spect hd clinician";
/// Many lines have these too, but one of them can be all that names a model.
const GRADES: &str = "compact modular micro basic advanced professional  standard premium expert \
                      express classic edge max ultra universal";
/// Endings of words such as "cytometer" and "hematology".
const COMMON_ENDINGS: &str = "meter metry scope scopy graphy ology lyzer lyser illator fuge \
                              monitor pumpe modul gerat zentrale";

static COMMON: LazyLock<HashSet<&str>> = LazyLock::new(|| listed(include_str!("common_words.txt")));
static EVERYDAY: LazyLock<HashSet<&str>> =
    LazyLock::new(|| listed(include_str!("everyday_words.txt")));
static ORDINARY_SET: LazyLock<HashSet<&str>> =
    LazyLock::new(|| ORDINARY.split(' ').chain(GRADES.split(' ')).collect());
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

pub(super) fn role(term: &str) -> Role {
    ROLES.get(term).copied().unwrap_or(Role::Key)
}

/// The one spelling of terms that have several.
pub(super) fn canonical(term: &str) -> &str {
    match term {
        "wlan" | "wireless" => "wifi",
        "application" | "applications" | "apps" => "app",
        "controllers" => "controller",
        "panels" => "panel",
        "servers" => "server",
        "stations" => "station",
        "cards" => "card",
        "generation" => "gen",
        "defib" => "defibrillator",
        "mr" | "mrt" | "irm" => "mri",
        "mark" => "mk",
        "info" => "information",
        "centre" | "ctr" => "center",
        "tesla" => "t",
        "ii" => "2",
        "iii" => "3",
        other => other,
    }
}

/// Whether it says what kind of thing a product is.
pub(super) fn is_common(term: &str) -> bool {
    let singulars = ["s", "es"]
        .into_iter()
        .filter_map(|ending| term.strip_suffix(ending));
    COMMON.contains(term)
        || singulars
            .filter(|token| token.len() >= 3)
            .any(|token| COMMON.contains(token))
        || (term.len() >= 8
            && COMMON_ENDINGS
                .split(' ')
                .any(|ending| term.ends_with(ending)))
}

/// Whether prose and the names of unrelated products have it too.
pub(super) fn is_everyday(term: &str) -> bool {
    EVERYDAY.contains(term) || is_ordinary(term)
}

pub(super) fn is_grade(term: &str) -> bool {
    is_among(term, GRADES)
}

pub(super) fn is_ordinary(term: &str) -> bool {
    ORDINARY_SET.contains(term)
}

/// Whether it is a kind of program, which a numbered device of the same line is not.
pub(super) fn is_program(term: &str) -> bool {
    is_among(term, "app cloud viewer client suite telemetry")
}

pub(super) fn is_platform(term: &str) -> bool {
    is_among(term, "android ios")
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

fn listed(file: &str) -> HashSet<&str> {
    let lines = file.lines().filter(|line| !line.starts_with('#'));
    lines.flat_map(str::split_whitespace).collect()
}

/// Whether hardly a text about another trade has this word.
pub(crate) fn is_of_health_care(token: &str) -> bool {
    const TERMS: &str = "medical medizintechnik healthcare healthineers diagnostics patient \
        patients clinical hospital hospitals dicom hl7 pacs radiology radiotherapy ultrasound \
        mammography angiography tomography ct mr mri spect ecg infusion anesthesia defibrillator \
        defibrillators ventilator ventilators endoscope endoscopes";
    crate::text::is_among(token, TERMS)
}
