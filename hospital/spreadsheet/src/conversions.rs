//! Recognises what a spreadsheet has made of a text that it took for a date, a number or a formula.
//! The original cannot be recovered: `1-3` and `mar-1` become the same date.

use crate::cell::is_digits;

/// What happened to a cell that should have an id, and what to do; `None` if it looks unchanged.
#[must_use]
pub fn of_id(cell: &str) -> Option<String> {
    if is_formula_error(cell) {
        return Some("it is the error of a spreadsheet's formula: type the value".to_owned());
    }
    let kind = match (is_date(cell), is_fraction(cell)) {
        (true, _) => "date",
        (false, true) => "number",
        (false, false) => return None,
    };
    Some(converted(kind))
}

/// The same for a cell that should have an address and has none.
#[must_use]
pub fn of_address(cell: &str) -> Option<String> {
    let groups: Vec<_> = cell.split(['.', ',', ' ', '\'']).collect();
    let is_grouped = groups.iter().skip(1).all(|group| group.len() == 3);
    // Fewer digits are a port, or a part of an address; four groups with dots are a wrong address.
    let is_number = groups.iter().all(|group| is_digits(group))
        && is_grouped
        && groups.concat().len() > 5
        && cell.matches('.').count() != 3;
    of_id(cell).or_else(|| is_number.then(|| converted("number")))
}

/// The same for free text such as a version, where `4.0` and `10.01.05` are what they seem.
#[must_use]
pub fn of_text(cell: &str) -> Option<String> {
    let parts: Vec<_> = cell.split('.').collect();
    let is_version = parts.iter().all(|part| is_digits(part))
        && !matches!(*parts, [_, _, year] if year.len() == 4);
    let is_changed = is_formula_error(cell) || (is_date(cell) && !is_version);
    is_changed.then(|| of_id(cell)).flatten()
}

/// The same for a version, which has no decimal comma, exponent or rounding error.
#[must_use]
pub fn of_version(cell: &str) -> Option<String> {
    // With 17 digits, the floating-point number 2.3 is 2.2999999999999998.
    let is_float = cell.split_once('.').is_some_and(|(whole, decimals)| {
        is_digits(whole)
            && is_digits(decimals)
            && decimals.len() > 6
            && ["99999", "00000"].iter().any(|run| decimals.contains(run))
    });
    let is_number = is_float || (is_fraction(cell) && cell.contains([',', '+']));
    of_text(cell).or_else(|| is_number.then(|| converted("number")))
}

/// Whether `cell` is what a spreadsheet leaves of `original` as a number: `2.1` or `2,1` of `2.10`.
#[must_use]
pub fn is_shortened(original: &str, cell: &str) -> bool {
    let number = |text: &str| {
        let is_decimal = text.splitn(2, ['.', ',']).all(is_digits);
        text.replace(',', ".")
            .parse::<f64>()
            .ok()
            .filter(|_| is_decimal)
    };
    cell != original
        && cell.len() <= original.len()
        && number(cell).is_some()
        && number(cell) == number(original)
}

/// Whether it is `#REF!`, `#NAME?`, `#N/A` or the like, in any language.
#[must_use]
pub fn is_formula_error(cell: &str) -> bool {
    let Some(name) = cell.strip_prefix('#') else {
        return false;
    };
    let is_upper = !name.contains(|c: char| c.is_lowercase() || c.is_whitespace());
    is_upper && (name.ends_with(['!', '?']) || ["N/A", "NV", "N/D"].contains(&name))
}

fn converted(kind: &str) -> String {
    format!(
        "a spreadsheet has probably turned it into a {kind}: format the column as text, and type \
         the value again"
    )
}

/// `2026-03-01`, `01.03.2026`, `3/1/26 0:00`, `01-Mar`, `1. Mrz`, `Mar-13`.
fn is_date(cell: &str) -> bool {
    let day = if cell.contains(':') {
        cell.split([' ', 'T']).next().unwrap_or(cell)
    } else {
        cell
    };
    let parts = day.split(['-', '/', '.', ' ']);
    let parts: Vec<_> = parts.filter(|part| !part.is_empty()).collect();
    let is_day = |part: &str| part.len() <= 2 && matches!(part.parse(), Ok(1..=31_u8));
    let is_year = |part: &str| matches!(part.parse(), Ok(1900..=2100_u16));
    let is_short = |part: &str| part.len() == 2 && is_digits(part);
    let is_month = |part: &str| MONTHS.split(' ').any(|it| it == part.to_lowercase());
    match *parts {
        [year, month, day] if is_year(year) => is_day(month) && is_day(day),
        [day, month, year] if is_day(day) && is_month(month) => is_year(year) || is_short(year),
        [one, other, year] if is_day(one) && is_day(other) => {
            is_year(year) || is_short(year) && (day.contains('/') || day.len() == 8)
        }
        [day, month] if is_day(day) => is_month(month),
        // In lower case it is an id such as `sep-12`.
        [month, year] => month.starts_with(char::is_uppercase) && is_month(month) && is_short(year),
        _ => false,
    }
}

/// `1.23E+11`, `4711.0`, `4711,00`.
fn is_fraction(cell: &str) -> bool {
    let is_decimal = |text: &str| text.splitn(2, ['.', ',']).all(is_digits);
    if let Some((digits, exponent)) = cell.to_lowercase().split_once("e+") {
        return is_decimal(digits) && is_digits(exponent);
    }
    let decimals = cell.split_once(['.', ',']).map(|(_, decimals)| decimals);
    let are_zeros = decimals.is_some_and(|it| it.bytes().all(|digit| digit == b'0'));
    is_decimal(cell) && (are_zeros || cell.contains(','))
}

/// In English, German, French and Spanish.
const MONTHS: &str = "jan feb mar apr may jun jul aug sep oct nov dec mär mrz mai okt dez \
                      janv févr mars avr juin juil août sept déc ene abr ago dic";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_and_numbers_are_told_from_ids() {
        for (cells, expected) in [
            (
                "2026-03-01|01.03.2026|01.03.26|3/1/26|3/1/2026 0:00",
                "date",
            ),
            ("01-Mar|1. Mrz|1-Mar-26|Mar-13|2026-03-01T00:00:00", "date"),
            ("1.23E+11|1,2E+05|4711.0|4711,00", "number"),
            ("#REF!|#NAME?|#N/A", "formula"),
        ] {
            for cell in cells.split('|') {
                assert!(of_id(cell).unwrap_or_default().contains(expected), "{cell}");
            }
        }
        for id in [
            "mon-1", "4711", "sep-12", "3-1", "4.12", "1.2.3", "12e5", "",
        ] {
            assert_eq!(of_id(id), None, "{id}");
        }
    }

    #[test]
    fn an_address_without_its_dots_is_a_number() {
        for cell in ["192168100200", "192,168,100,200", "10.200.064"] {
            assert!(of_address(cell).unwrap().contains("number"), "{cell}");
        }
        for cell in ["2587", "10.20.0", "192.168.100.300", "monitor"] {
            assert_eq!(of_address(cell), None, "{cell}");
        }
    }
}
