//! The ids of incidents, as the cluster stores them: written by clients and checked by nodes.

/// The name of an incident as the cluster stores it: at most 64 visible characters of ASCII. White
/// space becomes `_`, other characters are percent-encoded (RFC 3986), and longer names are cut: no
/// order is refused for the name that an incident tool uses.
#[must_use]
pub fn case_label(case: &str) -> String {
    let tokens: Vec<_> = case.split_whitespace().collect();
    let mut label = String::new();
    for letter in tokens.join("_").chars() {
        let encoded = if letter.is_ascii_graphic() {
            letter.to_string()
        } else {
            percent_encoded(letter)
        };
        if label.len() + encoded.len() > CASE_BYTES_MAX {
            break;
        }
        label.push_str(&encoded);
    }
    if label == RETIRED {
        RETIRED.replace(':', "%3A")
    } else {
        label
    }
}

fn percent_encoded(letter: char) -> String {
    let mut bytes = [0; 4];
    let bytes = letter.encode_utf8(&mut bytes).bytes();
    bytes.map(|byte| format!("%{byte:02X}")).collect()
}

const CASE_BYTES_MAX: usize = 64;

/// The case of the revocation that retires a device. No name of an incident has this label.
pub const RETIRED: &str = "ward:retired";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_incident_name_has_a_label() {
        for (case, label) in [
            ("", ""),
            ("INC/2026#7", "INC/2026#7"),
            ("INC 4711", "INC_4711"),
            (RETIRED, "ward%3Aretired"),
            (" INC\t4711\r\n", "INC_4711"),
            ("Störung 5", "St%C3%B6rung_5"),
            ("\u{1b}[2J", "%1B[2J"),
        ] {
            assert_eq!(case_label(case), label, "{case:?}");
            assert_eq!(case_label(label), label, "a label is its own");
        }
        let long = case_label(&"ü".repeat(1_000));
        assert_eq!(long, "%C3%BC".repeat(10));
        assert_eq!(case_label(&"x".repeat(65)), "x".repeat(64));
    }
}
