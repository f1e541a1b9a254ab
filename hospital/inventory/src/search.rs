//! Finds text in any case, with or without its accents, and MAC addresses in any spelling.

use crate::field::{Field, normal_mac};
use crate::folding::folded;
use crate::row::Row;

/// The terms of a search, each in all its spellings.
pub(crate) struct Search(Vec<Vec<String>>);

impl Search {
    pub(crate) fn new(typed: &str) -> Self {
        let typed = typed.to_lowercase();
        let spellings = |term: &str| {
            // A short `ae` is more likely a part of an id, and would find every `a`.
            let is_name = term.len() > 3 || !term.is_ascii();
            let all = [
                Some(term.to_owned()),
                is_name.then(|| folded(term)),
                unpunctuated(term),
                mac_part(term),
                normal_mac(&typed),
            ];
            all.into_iter().flatten().collect()
        };
        Self(typed.split_whitespace().map(spellings).collect())
    }

    /// Whether every term occurs in the row. Without terms, its text is not made.
    pub(crate) fn finds_row(&self, row: &Row) -> bool {
        self.0.is_empty() || self.finds(text_of(row))
    }

    /// Whether every term occurs in a text of [`searchable`].
    fn finds(&self, text: &str) -> bool {
        self.0
            .iter()
            .all(|spellings| spellings.iter().any(|term| text.contains(term)))
    }
}

/// All that a search finds of a row; it is made at the first call.
pub(crate) fn text_of(row: &Row) -> &str {
    let make = || searchable(&texts(row), row.declared.get(Field::Mac));
    row.search_text.get_or_init(make).as_str()
}

fn texts(row: &Row) -> Vec<&str> {
    let mut texts = vec![&*row.id, &row.what, &row.criticality, &row.gateway];
    texts.extend([row.state.label(), row.protected, &row.seen_by]);
    texts.extend(Field::ALL.map(|field| row.declared.get(field)));
    texts.extend(row.class.iter().map(|class| &*class.name));
    texts.push(&row.kind);
    texts.extend(Field::OF_MODEL.map(|field| row.of_model(field)));
    texts.extend([Field::Serial, Field::SoftwareVersion].map(|field| row.observed_value(field)));
    if let Some(it) = &row.observed {
        texts.extend([&*it.address, &it.mac, &it.hardware_vendor]);
        texts.extend([&*it.fingerprint, &it.software_version]);
        texts.extend(it.fingerprint_facts.iter().map(|fact| &*fact.value));
        texts.extend(it.names.iter().map(String::as_str));
    }
    for it in &row.hosts {
        texts.extend([&*it.address, &it.mac, &it.hardware_vendor, &it.hostname]);
    }
    for peer in &row.peers {
        texts.push(&peer.name);
        let kinds = peer.conversation.iter().flat_map(|it| &it.message_kinds);
        texts.extend(kinds.map(String::as_str));
    }
    for route in &row.routes {
        texts.extend([&*route.service, &route.protocol]);
        texts.extend(route.from.iter().map(String::as_str));
    }
    texts.retain(|text| !text.is_empty());
    texts
}

/// These texts in the spellings in which they are searched.
fn searchable(texts: &[&str], declared_mac: &str) -> String {
    let text = texts.join("\n").to_lowercase();
    let has_umlaut = |line: &str| {
        line.match_indices('e')
            .any(|(at, _)| line[..at].ends_with(['a', 'o', 'u']))
    };
    let changes = |line: &&str| !line.is_ascii() || has_umlaut(line);
    let others = text
        .lines()
        .filter(changes)
        .map(folded)
        .chain(text.lines().filter_map(unpunctuated))
        .chain(normal_mac(declared_mac));
    let others: Vec<_> = others.collect();
    text + "\n" + &others.join("\n")
}

/// `bbraun` for `b. braun`. The punctuation of ids, versions and addresses has a meaning.
fn unpunctuated(name: &str) -> Option<String> {
    let is_name = !spreadsheet::cell::has_digit(name) && name.contains(['.', '-', '&']);
    let letters = is_name.then(|| folded(name).replace(['.', '-', '&', ' '], ""));
    letters.filter(|letters| letters.len() > 4)
}

/// Three or more bytes of a MAC address, with colons: of `00-a0-37`, `00a0.3707` or `00a037`.
pub(crate) fn mac_part(term: &str) -> Option<String> {
    let groups: Vec<_> = term.split([':', '-', '.']).collect();
    let digits = match groups.len() {
        // macOS leaves out leading zeros.
        6 => groups
            .iter()
            .map(|group| format!("{group:0>2}"))
            .collect::<Vec<_>>()
            .concat(),
        // A part of an IP address.
        _ if term.contains('.') && groups[0].len() != 4 => return None,
        _ => groups.concat(),
    };
    if digits.len() < 6 || !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    let pairs: Vec<_> = digits
        .as_bytes()
        .chunks(2)
        .map(String::from_utf8_lossy)
        .collect();
    Some(pairs.join(":"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_mac_addresses_are_found_in_any_spelling() {
        let found = "drager|DRÄGER|draeger|lodz|kreisssaal|02-00-37-0A-11-01|0200.370a.1101|\
                     0200370A1101|020037-0a1101|0200 370a 1101|2:0:37:a:11:1|0a-11-01 drager";
        for vendor in ["Dräger", "Draeger", "Drager"] {
            let text = searchable(&[vendor, "Łódź Kreißsaal"], "02-00-37-0A-11-01");
            for typed in found.split('|') {
                assert!(Search::new(typed).finds(&text), "{vendor}: {typed}");
            }
            for typed in ["0200.370a.1102", "02.00.37", "1101", "drager north"] {
                assert!(!Search::new(typed).finds(&text), "{typed}");
            }
        }
    }

    #[test]
    fn a_name_is_found_without_its_punctuation() {
        let text = searchable(&["B. Braun", "Hillrom", "2.10"], "");
        assert!(Search::new("bbraun b.braun hill-rom").finds(&text));
        assert!(!Search::new("210").finds(&text));
    }
}
