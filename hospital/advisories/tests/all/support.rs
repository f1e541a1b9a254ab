//! Writes small advisories, and compares verdicts with tables.

use advisories::{Assessment, Catalog, Document, Product, Scope, Verdict, parse};
use serde_json::{Value, json};

pub(crate) const VENDOR: &str = "Norvane Medical, Inc.";

/// A branch with the product `id`. `versions` is the prose, or `prose # field`.
pub(crate) fn product(id: &str, name: &str, versions: &str) -> Value {
    let (prose, field) = versions.split_once(" # ").unwrap_or((versions, versions));
    let product = json!({"product_id": id, "name": format!("{name}: {prose}")});
    let version = json!({"category": "product_version", "name": field, "product": product});
    json!({"category": "product_name", "name": name, "branches": [version]})
}

/// An advisory in which all entries are affected by two vulnerabilities. An entry is a name and
/// its versions.
pub(crate) fn advisory(vendor: &str, entries: &[(&str, &str)], remediation: &str) -> Value {
    let ids: Vec<String> = (0..entries.len()).map(|at| format!("P{at}")).collect();
    let products = ids
        .iter()
        .zip(entries)
        .map(|(id, it)| product(id, it.0, it.1));
    let products: Vec<Value> = products.collect();
    let vulnerability = |cve: &str| {
        json!({
            "cve": cve,
            "product_status": {"known_affected": ids},
            "remediations": [{"category": "vendor_fix", "details": remediation, "product_ids": ids}],
        })
    };
    json!({
        "document": {
            "category": "csaf_security_advisory",
            "csaf_version": "2.0",
            "title": "Vulnerabilities",
            "publisher": {"category": "coordinator", "name": "Example CERT"},
            "tracking": {
                "id": "EX-1",
                "initial_release_date": "2024-01-01T00:00:00Z",
                "current_release_date": "2024-01-01T00:00:00Z",
                "version": "1",
            },
        },
        "product_tree": {"branches": [{"category": "vendor", "name": vendor, "branches": products}]},
        "vulnerabilities": [vulnerability("CVE-2024-0001"), vulnerability("CVE-2024-0002")],
    })
}

pub(crate) fn document(file: &Value) -> Document {
    parse(file.to_string().as_bytes()).unwrap()
}

pub(crate) fn catalog(files: &[&Value]) -> Catalog {
    Catalog::new(files.iter().copied().map(document))
}

pub(crate) fn device(vendor: &str, model: &str, version: &str) -> Product {
    let [vendor, model, version] = [vendor, model, version].map(str::to_owned);
    Product {
        vendor,
        model,
        version,
        ..Product::default()
    }
}

/// The answer of the catalog's only advisory.
pub(crate) fn answer(catalog: &Catalog, model: &str, version: &str) -> Assessment {
    let mut answers = catalog.check(&device("Norvane", model, version), Scope::All);
    assert_eq!(answers.len(), 1);
    // The collector, which does not ask every advisory, must get the same answer.
    let found = catalog.assess(&device("Norvane", model, version));
    assert_eq!(
        found
            .first()
            .map_or(Verdict::NotAffected, |found| found.verdict),
        answers[0].verdict
    );
    answers.remove(0)
}

/// Checks rows `input | affected | ask | not affected`. Each of the last three cells has cases
/// separated by `;`, where `_` is the empty one. Reports all that differ.
pub(crate) fn check_table(table: &str, assess: impl Fn(&str, &str) -> Assessment) {
    let mut wrong = Vec::new();
    for row in table.lines().filter(|row| !row.trim().is_empty()) {
        let cells: Vec<&str> = row.rsplitn(4, '|').map(str::trim).collect();
        for (cell, expected) in cells.iter().zip(["not_affected", "ask", "affected"]) {
            for case in cell
                .split(';')
                .map(str::trim)
                .filter(|case| !case.is_empty())
            {
                let found = assess(cells[3], if case == "_" { "" } else { case });
                if found.verdict.as_str() != expected {
                    wrong.push(format!(
                        "{}, {case}: {:?}, {}",
                        cells[3], found.verdict, found.reason
                    ));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
