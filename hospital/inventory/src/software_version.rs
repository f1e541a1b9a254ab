//! A device's software version, and when two spellings are the same version.

use crate::field::Field;
use crate::row::Row;

/// Whether two versions differ only in case, in surrounding spaces, or in a leading `v`.
#[must_use]
pub fn same_version(one: &str, other: &str) -> bool {
    normal_version(one) == normal_version(other)
}

/// A device's declared version or else the one that it states, and the stated one if it is another.
#[must_use]
pub fn versions(row: &Row) -> (&str, Option<&str>) {
    match (
        row.declared.get(Field::SoftwareVersion),
        row.stated_version(),
    ) {
        ("", only) | (only, "") => (only, None),
        (declared, stated) => (
            declared,
            Some(stated).filter(|it| !same_version(it, declared)),
        ),
    }
}

/// The form in which versions are compared.
#[must_use]
pub fn normal_version(version: &str) -> String {
    let version = version.trim().to_lowercase();
    let number = version.strip_prefix('v').map(str::trim_start);
    let number = number.filter(|it| it.starts_with(|first: char| first.is_ascii_digit()));
    number.unwrap_or(&version).to_owned()
}
