//! What other programs call the columns of a device list.

use crate::export::{DERIVED_COLUMNS, MODEL_COLUMNS};
use crate::field::FIELDS;
use crate::folding::folded;

/// Whether a cell looks like the name of a column of a device list.
#[must_use]
pub fn is_known_column(cell: &str) -> bool {
    let name = normal(cell);
    let all = FIELDS.iter().map(|row| row.column_names);
    let mut all = all.chain([DEVICE, SUBLOCATION, PHONE, OTHER]);
    all.any(|names| rank(names, &name).is_some())
}

/// Whether a column is one that Ward's own export has and an import ignores.
pub(super) fn is_derived(column: &str) -> bool {
    DERIVED_COLUMNS.contains(&column) || MODEL_COLUMNS.iter().any(|(name, _)| *name == column)
}

/// A name in lower case, without blanks, punctuation and umlauts. `#` is kept as `no`.
pub(super) fn normal(name: &str) -> String {
    let mut normal = String::new();
    for letter in name.to_lowercase().chars() {
        match letter {
            'ä' => normal.push_str("ae"),
            'ö' => normal.push_str("oe"),
            'ü' => normal.push_str("ue"),
            'ß' => normal.push_str("ss"),
            '#' => normal.push_str("no"),
            _ if letter.is_alphanumeric() => normal.push(letter),
            _ => {}
        }
    }
    normal
}

/// The runs of letters and digits, in lower case and without accents.
pub(super) fn terms(text: &str) -> Vec<String> {
    let text = folded(&text.to_lowercase());
    let runs = text.split(|letter: char| !letter.is_alphanumeric());
    runs.filter(|run| !run.is_empty())
        .map(str::to_owned)
        .collect()
}

/// The position of a normal name among `names`. There `#` stands for any word for a number, `@` for
/// any word for a version, and `*` for a plural or any word for a name.
pub(super) fn rank(names: &str, name: &str) -> Option<usize> {
    names.split(' ').position(|known| {
        let endings = match known.as_bytes().last() {
            Some(b'#') => "number no nr num nummer id code",
            Some(b'@') => "version versionno ver vers rev revision revlevel release level stand",
            Some(b'*') => "s name desc descr description text label bezeichnung",
            _ => return known == name,
        };
        let rest = name.strip_prefix(&known[..known.len() - 1]);
        rest.is_some_and(|rest| endings.split(' ').any(|ending| ending == rest))
    })
}

/// As [`rank`] for the name of a column, which ranks lower if it has a qualifier or a remark.
pub(super) fn column_rank(names: &str, column: &str, is_version: bool) -> Option<(usize, bool)> {
    if let Some(exact) = rank(names, &normal(column)) {
        return Some((exact, false));
    }

    let qualified = rank(names, &unqualified(column))?;
    is_present_value(column, is_version).then_some((qualified, true))
}

/// The normal name without what qualifies it: `serialno` for `Equipment Serial No (label)`.
pub(super) fn unqualified(column: &str) -> String {
    let name = normal(column.split(['(', '[']).next().unwrap_or(column));
    let mut qualifiers =
        "current installed equipment device asset mfr mfg cf aktuelle networking".split(' ');
    let rest = qualifiers.find_map(|qualifier| name.strip_prefix(qualifier));
    // `Equipment Type` is no model.
    rest.filter(|rest| *rest != "type")
        .unwrap_or(&name)
        .to_owned()
}

/// Whether a remark in the name of a column leaves it the present value of its field. A version is
/// often listed beside the one that is wanted, so there only known remarks do.
pub(super) fn is_present_value(column: &str, is_version: bool) -> bool {
    let remark = column.split_once(['(', '[']).map_or("", |(_, rest)| rest);
    let remark = terms(remark);
    let is_in = |list: &str, term: &String| list.split(' ').any(|known| known == term);
    !remark.iter().any(|term| is_in(OTHER_TIMES, term))
        && (!is_version || remark.iter().all(|term| is_in(PRESENT, term)))
}

const OTHER_TIMES: &str = "target soll ziel planned plan geplant new neu old alt previous former \
    latest required recommended replacement successor nachfolger";
const PRESENT: &str = "ist current currently installed actual running active aktuell installiert \
    main sw fw software firmware device text optional if known any applicable";

/// The id of a device.
pub(super) const DEVICE: &str = "device deviceid wardid warddevice hostname";

/// Further parts of a location, in the order in which they are appended.
pub(super) const SUBLOCATION: &str = "room room# raum raum# zimmer zimmer# bed bed# bett bettplatz";

/// A further part of a contact.
pub(super) const PHONE: &str = "contactphone phone phone# telephone telefon telefon# tel durchwahl";

/// These may be about the operating system or about the device's software.
pub(super) const SYSTEM_PART: &str = "version build build# osbuild edition sp servicepack";

/// These may be the end of support, the end of sales, or the day of a planned replacement.
pub(super) const EOL_DATE: &str = "eol eoldate endoflife endoflifedate";

/// Columns that are usual, and no field.
const OTHER: &str = "id name status site role description bezeichnung comments notes bemerkung";
