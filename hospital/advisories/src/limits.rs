//! The limits on what a file may contain.

/// The largest file that [`parse`](crate::parse) reads, also after it was inflated.
pub const FILE_BYTES_MAX: usize = 32 << 20;

/// The longest id of an advisory or a vulnerability.
pub(crate) const ID_CHARS_MAX: usize = 128;
/// Longer names, versions and titles are cut.
pub(crate) const NAME_CHARS_MAX: usize = 300;
/// Longer entries, addresses and reasons are cut.
pub(crate) const LINE_CHARS_MAX: usize = 600;
/// Longer remediations and notes are cut.
pub(crate) const TEXT_CHARS_MAX: usize = 4_000;

/// Most rows, products or vulnerabilities that one note names.
pub(crate) const NAMED_MAX: usize = 20;
/// No further remediation is added to advice of this length.
pub(crate) const ADVICE_BYTES_MAX: usize = 700;

/// Most product entries of an advisory.
pub(crate) const ENTRIES_MAX: usize = 20_000;
/// Most terms in all names of its products.
pub(crate) const TERMS_PER_FILE_MAX: usize = 2_000_000;
/// Most vulnerabilities of an advisory.
pub(crate) const VULNERABILITIES_MAX: usize = 5_000;
/// Most pairs of a product and a vulnerability or remediation; groups multiply them.
pub(crate) const LINKS_MAX: usize = 2_000_000;
/// Most remediations of one assessment.
pub(crate) const REMEDIATIONS_MAX: usize = 32;
/// Most versions that remediations add to one entry.
pub(crate) const FIXES_MAX: usize = 32;
/// Most pairs of a product and a sentence that names a fix.
pub(crate) const STATEMENT_LINKS_MAX: usize = 200_000;
/// Most entries and versions with which such a sentence is compared to find its product.
pub(crate) const COMPARED_MAX: usize = 256;
/// Most entries of one name that are compared with each other.
pub(crate) const SIBLINGS_MAX: usize = 64;
/// Most names in an advisory's prose. With more, it clears no unnamed model of its vendors.
pub(crate) const MENTIONS_MAX: usize = 50_000;

/// Most names that one entry is expanded to.
pub(crate) const NAMES_MAX: usize = 48;
/// Most terms of a name or a model: each is a bit of a `u64`.
pub(crate) const TERMS_MAX: usize = 64;

/// Most values of indicators in one file.
pub(crate) const INDICATOR_VALUES_MAX: usize = 250_000;
/// Longer names and unusable values of indicators are cut.
pub(crate) const INDICATOR_CHARS_MAX: usize = 100;
/// Addresses change their owners, so one without an end expires 180 days after its latest date.
pub(crate) const ADDRESS_LIFETIME_MS: u64 = 180 * 86_400_000;
/// A wider network is a whole provider, and would match harmless traffic.
pub(crate) const IPV4_PREFIX_MIN: u8 = 16;
pub(crate) const IPV6_PREFIX_MIN: u8 = 32;

const _: () = assert!(TERMS_MAX <= u64::BITS as usize);
