//! Small advisories about the products of the vendor Acme, and commands that several tests need.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::harness::{Stack, wait_for};
use crate::routes::{column, json_of};

pub(super) const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/processes/feeds");

/// A CSAF advisory of March 2024 that affects `model` before version 2.0. Each vulnerability is its
/// CVE number, its CWE number and its attack vector.
pub(super) fn advisory(id: &str, model: &str, vulnerabilities: &[(&str, u32, &str)]) -> Value {
    let product = json!({"name": format!("Acme {model} <2.0"), "product_id": "P1"});
    let range = json!({"category": "product_version_range", "name": "<2.0", "product": product});
    let name = json!({"category": "product_name", "name": model, "branches": [range]});
    let vulnerabilities = vulnerabilities.iter().map(|(cve, cwe, vector)| {
        let vector = format!("CVSS:3.1/AV:{vector}/AC:L/PR:N/UI:N/S:U/C:H/I:N/A:N");
        json!({
            "cve": cve,
            "cwe": {"id": format!("CWE-{cwe}"), "name": "A weakness"},
            "product_status": {"known_affected": ["P1"]},
            "scores": [{
                "products": ["P1"],
                "cvss_v3": {"version": "3.1", "baseScore": 7.5, "vectorString": vector},
            }],
            "remediations": [{
                "category": "vendor_fix",
                "details": "=Update to version 2.0, then restart.",
                "product_ids": ["P1"],
            }],
        })
    });
    let date = "2024-03-01T00:00:00Z";
    json!({
        "document": {
            "category": "csaf_security_advisory",
            "csaf_version": "2.0",
            "title": format!("Acme {model}"),
            "publisher": {"category": "vendor", "name": "Acme", "namespace": "https://acme.test"},
            "tracking": {
                "id": id,
                "status": "final",
                "version": "1",
                "initial_release_date": date,
                "current_release_date": date,
                "revision_history": [{"date": date, "number": "1", "summary": "First."}],
            },
        },
        "product_tree": {"branches": [{"category": "vendor", "name": "Acme", "branches": [name]}]},
        "vulnerabilities": vulnerabilities.collect::<Vec<_>>(),
    })
}

/// Such an advisory with one vulnerability, as a file has it.
pub(super) fn simple(id: &str, model: &str) -> String {
    advisory(id, model, &[("CVE-2024-0001", 319, "N")]).to_string()
}

/// A KEV catalog of this day.
pub(super) fn kev(day: &str) -> String {
    let catalog = json!({
        "title": "CISA Catalog of Known Exploited Vulnerabilities",
        "catalogVersion": day.replace('-', "."),
        "dateReleased": format!("{day}T12:00:00.000Z"),
        "count": 1,
        "vulnerabilities": [{"cveID": "CVE-2024-0001", "dateAdded": day}],
    });
    catalog.to_string()
}

/// Writes a file at once, with its folders.
pub(super) fn write(folder: &Path, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
    let path = folder.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    sys::file::write_atomic(&path, content.as_ref(), 0o600).unwrap();
    path
}

pub(super) fn wait_for_collector(stack: &Stack) {
    wait_for("the collector", || {
        let output = stack.ward(&["advisory", "feeds"]);
        output.status.success().then_some(())
    });
}

/// Enrols a device of Acme; `more` has further options.
pub(super) fn enroll(stack: &Stack, id: &str, model: &str, more: &str) {
    let line = format!("device enroll {id} --vendor Acme --model {model} {more}");
    json_of(stack, &line);
}

/// The ids of all advisories, sorted.
pub(super) fn advisory_ids(stack: &Stack) -> Vec<String> {
    let mut ids = column(stack, "advisory list", "id");
    ids.sort();
    ids
}

/// Waits until a feed meets a condition, and returns it.
pub(super) fn feed(stack: &Stack, name: &str, condition: impl Fn(&Value) -> bool) -> Value {
    wait_for(&format!("the feed {name}"), || {
        let list = json_of(stack, "advisory feeds");
        let mut feeds = list["feeds"].as_array().unwrap().iter();
        feeds
            .find(|it| it["name"] == name && condition(it))
            .cloned()
    })
}
