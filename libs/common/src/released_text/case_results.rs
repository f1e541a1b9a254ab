//! The `detail` of the results in a case's entries.
//!
//! Releases put fields in front of its text, and read them there. Entries are therefore still
//! written in these two forms. The text behind the fields may have any wording.

/// The detail of a lapse.
#[must_use]
pub fn lapse_detail(time_ms: u64, device: &str, text: &str) -> String {
    format!("{time_ms} {device} {text}")
}

/// The time, the device and the text of a [`lapse_detail`].
#[must_use]
pub fn lapse_fields(detail: &str) -> Option<(u64, &str, &str)> {
    let (time_ms, rest) = detail.split_once(' ')?;
    let (device, text) = rest.split_once(' ')?;
    Some((time_ms.parse().ok()?, device, text))
}

/// The detail of a check at the return of a device.
#[must_use]
pub fn check_detail(device: &str, text: &str) -> String {
    format!("{device}: {text}")
}

/// The text of a [`check_detail`], if that is about `device`.
#[must_use]
pub fn check_text<'a>(detail: &'a str, device: &str) -> Option<&'a str> {
    detail.strip_prefix(device)?.strip_prefix(": ")
}

/// The `evidence` of a lapse that a release has stored.
#[must_use]
pub fn lapse_evidence(step: &str, text: &str) -> Vec<String> {
    let values = match step {
        "no-traffic" => peer(text).map(|peer| vec![peer]),
        "firmware" => versions(text),
        _ => return Vec::new(),
    };

    // A long text was cut off, and must still differ from other lapses.
    let values = values.unwrap_or_else(|| vec![text]);
    values.into_iter().map(str::to_owned).collect()
}

fn peer(text: &str) -> Option<&str> {
    text.strip_prefix("it was answered by ")?
        .strip_suffix(" after the order")
}

fn versions(text: &str) -> Option<Vec<&str>> {
    if let Some(rest) = text.strip_prefix("firmware failed: it states version ") {
        let (stated, image) = rest.rsplit_once(", and the image has ")?;
        return Some(vec![image, stated]);
    }

    let rest = text.strip_prefix("firmware failed: the image of version ")?;
    let (image, _) = rest.rsplit_once(" is no longer approved")?;
    Some(vec![image])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_are_written_and_read_as_releases_do() {
        assert_eq!(lapse_detail(7, "pump", "any text"), "7 pump any text");
        assert_eq!(
            lapse_fields("7 pump any text"),
            Some((7, "pump", "any text"))
        );
        assert_eq!(lapse_fields("pump any text"), None);

        assert_eq!(check_detail("pump", "any: text"), "pump: any: text");
        assert_eq!(check_text("pump: any: text", "pump"), Some("any: text"));
        assert_eq!(check_text("pump-2: any text", "pump"), None);
    }

    #[test]
    fn a_released_lapse_has_its_evidence_in_its_text() {
        let answered = "it was answered by 203.0.113.9 after the order";
        assert_eq!(lapse_evidence("no-traffic", answered), ["203.0.113.9"]);

        let stated = "firmware failed: it states version 4.1 b, and the image has 4.2";
        assert_eq!(lapse_evidence("firmware", stated), ["4.2", "4.1 b"]);
        assert_eq!(lapse_evidence("firmware", &stated[..38]), [&stated[..38]]);

        let withdrawn = "firmware failed: the image of version 4.2 is no longer approved; `ward \
                         firmware check FILE --device pump --case 2027-003`";
        assert_eq!(lapse_evidence("firmware", withdrawn), ["4.2"]);

        assert!(lapse_evidence("order", "it was released without the staged return").is_empty());
    }
}
