//! Makes a document the next version of its former one: section 3.1.11.2 of CSAF 2.0.

use serde_json::{Value, json};

/// Continues the versions of `former`. Returns none, and changes nothing, if that is another
/// document or a later one.
pub fn continue_versions(document: &mut Value, former: &Value) -> Option<()> {
    let is_same = |pointer| document.pointer(pointer) == former.pointer(pointer);
    if !is_same("/document/tracking/id") || !is_same("/document/publisher/namespace") {
        return None;
    }
    let is_changed = !is_same("/product_tree") || !statuses(document).eq(statuses(former));
    let tracking = &mut document["document"]["tracking"];
    let before = &former["document"]["tracking"];
    if before["current_release_date"].as_str()? > tracking["current_release_date"].as_str()? {
        return None;
    }
    let next = major(&before["version"])?.checked_add(is_changed.into())?;
    let (_, rest) = tracking["version"].as_str()?.split_once('.')?;
    let version = json!(format!("{next}.{rest}"));
    let mut history = before["revision_history"].as_array()?.clone();
    // The first of each major version, so that daily runs do not make the document grow.
    history.dedup_by_key(|revision| major(&revision["number"]));
    history.retain(|revision| revision["number"] != version);
    let mut revision = tracking["revision_history"][0].take();
    revision["number"] = version.clone();
    history.push(revision);
    tracking["initial_release_date"] = history[0]["date"].clone();
    tracking["revision_history"] = history.into();
    tracking["version"] = version;
    Some(())
}

fn statuses(document: &Value) -> impl Iterator<Item = [&Value; 3]> {
    let all = document["vulnerabilities"].as_array().into_iter().flatten();
    all.map(|entry| [&entry["cve"], &entry["ids"], &entry["product_status"]])
}

fn major(version: &Value) -> Option<u32> {
    version.as_str()?.split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn document(day: u32, status: &str) -> Value {
        let date = format!("2026-01-0{day}");
        let number = format!("1.0.{day}");
        json!({
            "document": {"tracking": {
                "id": "a", "version": number, "current_release_date": date,
                "revision_history": [{"date": date, "number": number}],
            }},
            "vulnerabilities": [{"product_status": status}],
        })
    }

    #[test]
    fn a_changed_status_raises_the_major_version_and_the_first_date_stays() {
        let mut former = document(1, "open");
        for (day, status, version, revisions) in [
            (1, "open", "1.0.1", 1),
            (2, "open", "1.0.2", 2),
            (3, "affected", "2.0.3", 2),
            (4, "affected", "2.0.4", 3),
        ] {
            let mut next = document(day, status);
            continue_versions(&mut next, &former).unwrap();
            let tracking = &next["document"]["tracking"];
            assert_eq!(tracking["version"], version);
            assert_eq!(tracking["initial_release_date"], "2026-01-01");
            assert_eq!(
                tracking["revision_history"].as_array().unwrap().len(),
                revisions
            );
            former = next;
        }
        assert_eq!(continue_versions(&mut former, &json!([])), None);
    }
}
