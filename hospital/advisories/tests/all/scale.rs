//! Many advisories and many products.

use advisories::{Catalog, Verdict};
use serde_json::json;

use crate::support::{advisory, device, document};

/// A name that is no misspelling of that of another number.
fn name(number: usize) -> String {
    const SYLLABLES: [&str; 10] = [
        "bax", "cor", "dul", "fen", "gip", "hos", "kum", "lav", "mir", "nez",
    ];
    let digits = format!("{number:04}");
    digits
        .bytes()
        .rev()
        .map(|digit| SYLLABLES[usize::from(digit - b'0')])
        .collect()
}

/// Each advisory has one entry; a vendor has a hundred, and a product line ten.
fn check(advisories: usize, products: usize) {
    let model = |number: usize| format!("{} MX{}", name(number / 10), 100 + number % 10);
    let vendor = |number: usize| name(9_999 - number / 100);
    let catalog = Catalog::new((0..advisories).map(|number| {
        let mut file = advisory(
            &vendor(number),
            &[(&model(number), "<2.0")],
            "Update to 2.0.",
        );
        file["document"]["tracking"]["id"] = json!(format!("EX-{number}"));
        document(&file)
    }));
    for serial in 0..products {
        let number = serial * 37 % advisories;
        let found = catalog.assess(&device(
            &vendor(number),
            &model(number),
            &format!("1.{serial}"),
        ));
        let affected = found.iter().filter(|it| it.verdict == Verdict::Affected);
        let ids: Vec<&str> = affected.map(|it| it.advisory.id.as_str()).collect();
        assert_eq!(ids, [format!("EX-{number}")]);
    }
}

#[test]
#[ignore = "ci: slow"]
fn five_thousand_advisories() {
    check(5_000, 50);
}

#[test]
#[ignore = "release-check: measurement"]
fn ten_thousand_products_against_six_hundred_entries() {
    check(600, 10_000);
}
