//! CVE records: their lists of products, their prose, and which of them are selected.

use std::collections::HashSet;

use advisories::{Catalog, CveRecord, ListedProduct, Makers, Verdict, WorkingSet, parse};
use serde_json::{Value, json};

use crate::support::{answer, catalog, check_table, device, document};

fn record(product: Value, description: &str) -> Value {
    json!({
        "dataType": "CVE_RECORD",
        "cveMetadata": {
            "cveId": "CVE-2024-0001",
            "state": "PUBLISHED",
            "dateUpdated": "2024-03-01T10:00:00",
        },
        "containers": {"cna": {
            "affected": [product],
            "descriptions": [{"lang": "en", "value": description}],
        }},
    })
}

/// `fields` are those of one item, as `name=value` with `,` between them.
fn listed(fields: &str, description: &str) -> Value {
    let mut item = json!({"status": "affected", "version": "0"});
    let mut product =
        json!({"vendor": "Norvane", "product": "Lumera", "defaultStatus": "unaffected"});
    for field in fields.split(',') {
        match field.split_once('=').unwrap() {
            ("default", status) => product["defaultStatus"] = json!(status),
            ("fixedAt", at) => item["changes"] = json!([{"at": at, "status": "unaffected"}]),
            (name, value) => item[name] = json!(value),
        }
    }
    product["versions"] = json!([item]);
    record(product, description)
}

fn described(description: &str) -> Value {
    let versions = json!([{"version": "n/a", "status": "affected"}]);
    record(
        json!({"vendor": "n/a", "product": "n/a", "versions": versions}),
        description,
    )
}

#[test]
fn listed_versions_clear_only_what_they_exclude() {
    let table = "
        lessThan=2.4 | 1.0; 2.3 | _ | 2.4; 3.0
        version=2.0,lessThanOrEqual=2.4 | 2.0; 2.4 | | 1.5; 2.5
        version=2.0,lessThan=2.4,default=unknown | 2.1 | 1.5 | 2.4
        version=2.4,lessThan=2.4 | 1.0 | | 2.4
        version=unspecified,lessThan=2.4 | 1.0 | | 2.4
        version=2.0,lessThan=2.* | 2.7 | | 3.0
        version=1.3.0,lessThan=1.3.0*,default=unknown | 1.3.0; 1.3.5; 2.0 | 1.2 |
        version=1.3.0,lessThan=1.3* | 1.3.5; 2.0 | | 1.2
        version=1.3.0,lessThan=Lumera* | 1.3.5 | | 1.2
        version=1.3.0,lessThan=1.3*,fixedAt=1.3.4 | 1.3.2 | | 1.3.4
        version=1.3.4,lessThan=1.3*,status=unaffected | | 2.0 |
        version=1.3.4,lessThan=unspecified,status=unaffected | | 2.0 |
        lessThan=2.4* | | 2.4.1 |
        version=2.0,lessThan=*,fixedAt=2.4 | 2.3 | | 2.4; 3.0
        version=2.4,lessThan=*,status=unaffected,default=affected | 2.3 | | 2.4; 3.0
        version=2.4,lessThanOrEqual=2.4,status=unaffected | | 2.3 |
        version=2.4,default=affected | 2.4; 3.0 | |
        version=2.4 | 2.4 | 2.3; 2.5 |
        version=2.4,status=unknown | | 2.4 |
        version=Versions 2.4 and earlier | 2.0 | | 2.5
        version=All versions | 9.0; _ | |
        version=Lumera 2.4 and prior; Tessel 5.1 and prior | 2.0 | 3.0 |
        version=see the vendor's letter | | 2.0 |
        version=n/a | | 2.0 |
        lessThan=the spring release | | 2.0 |
        lessThan=1234,versionType=git | | 2000 |";
    check_table(table, |fields, version| {
        answer(&catalog(&[&listed(fields, "A flaw.")]), "Lumera", version)
    });
}

#[test]
fn items_with_one_bound_are_read_together() {
    let table = "
        >=2.0 <=2.4 >=3.0 <3.2 | 2.0; 2.4; 3.1 | 1.0; 2.5; 3.2; 7.0 |
        <=2.4 >=2.0 <3.2 >=3.0 | 2.0; 2.4; 3.1 | 1.0; 2.5; 3.2; 7.0 |
        >=2.0 <=2.4 >=3.0 | 2.1; 7.0 | 2.5 |
        >=3.0 <=2.4 | 1.0; 7.0 | |
        >=5.1.0-0 <=5.1.0-3 | 5.1.0-2 | 7.0 |
        <1.8 <2.4 | 1.7; 2.0 | 1.8; 1.9 | 2.4
        <9.1R8.5 <9.1R7.4 <12.6R2.3 | 9.1R8.4; 12.1R1 | 9.1R7.4; 9.1R8.5; 9.1R8.6 |";
    let item = |bound: &str| {
        let (sign, version) = bound.split_at(bound.find(char::is_numeric).unwrap());
        let (start, field, end) = match sign {
            ">=" => (version, "lessThan", "unspecified"),
            "<=" => ("unspecified", "lessThanOrEqual", version),
            _ => (version, "lessThan", version),
        };
        json!({"status": "affected", "version": start, field: end})
    };
    check_table(table, |bounds, version| {
        let items: Vec<Value> = bounds.split(' ').map(item).collect();
        let product = json!({"vendor": "Norvane", "product": "Lumera", "versions": items});
        answer(&catalog(&[&record(product, "A flaw.")]), "Lumera", version)
    });
}

#[test]
fn a_wider_range_in_the_description_counts() {
    let file = listed("lessThan=2.4", "Lumera 2.4 and prior has a flaw.");
    assert_eq!(
        answer(&catalog(&[&file]), "Lumera", "2.4").verdict,
        Verdict::Affected
    );
}

#[test]
fn prose_clears_only_if_it_states_versions_once() {
    let table = "
        A flaw in Norvane Lumera before 2.4 allows access. | 2.3 | _ | 2.4
        Norvane Lumera, Versions 2.4 and prior, has a flaw. | 2.4 | | 2.5
        Norvane Lumera 1.x before 1.8 and 2.x before 2.4 has a flaw. | 1.7; 2.3 | | 2.4
        Norvane Lumera before 2.4 (Type 1) and 3.x before 3.2 has a flaw. | 2.3 | 3.1 |
        Norvane Tessel before 5.0 and Norvane Lumera before 2.4 leak. | 2.3 | 3.0 |
        Norvane Lumera has a default password. | | 2.3 |
        Versions before 2.4 of Norvane Lumera have a flaw. | | 2.3 |
        Norvane Lumera mishandles packets. It is fixed in Lumera 2.4. | | 2.3; 2.4 |
        Norvane Tessel before 5.0 has a flaw. | | | 2.3";
    check_table(table, |text, version| {
        answer(&catalog(&[&described(text)]), "Lumera", version)
    });
}

#[test]
fn a_dispute_is_shown_and_a_rejection_withdraws() {
    let mut disputed = listed("lessThan=2.4", "A flaw.");
    disputed["containers"]["cna"]["tags"] = json!(["disputed"]);
    disputed["containers"]["adp"] = json!([{"metrics": [{"cvssV3_1": {"baseScore": 7.5}}]}]);
    let found = answer(&catalog(&[&disputed]), "Lumera", "2.0");
    assert_eq!(found.verdict, Verdict::Affected);
    assert_eq!(found.advisory.title, "Disputed: A flaw.");
    assert_eq!(found.advisory.vulnerabilities[0].cvss, Some(7.5));

    let mut rejected = disputed.clone();
    rejected["containers"].take();
    assert!(parse(rejected.to_string().as_bytes()).is_err());
    rejected["cveMetadata"]["state"] = json!("REJECTED");
    rejected["cveMetadata"]["dateRejected"] = json!("2024-04-01");
    let found = answer(&catalog(&[&disputed, &rejected]), "Lumera", "2.0");
    assert_eq!(found.verdict, Verdict::NotAffected);
}

#[test]
fn a_maker_is_found_by_its_other_names() {
    for (maker, description, expected) in [
        ("Norvane Medical, Inc.", "A flaw in Norvane's pump.", true),
        ("Draeger", "A flaw in Dräger monitors.", true),
        ("Baxter", "A flaw in Welch Allyn monitors.", true),
        ("GE Healthcare", "A flaw in GE monitors.", true),
        ("Medtronic", "A flaw in a given page.", false),
        ("n/a", "A flaw in Tessel.", false),
    ] {
        let record = CveRecord::of_file(described(description).to_string().as_bytes()).unwrap();
        assert_eq!(record.names_any(&Makers::new([maker])), expected, "{maker}");
    }
}

#[test]
fn a_record_is_unpacked_once_a_product_needs_it() {
    let packed = document(&listed("lessThan=2.4", "A flaw.")).packed();
    let mut working_set = WorkingSet::default();
    let mut products = HashSet::new();
    for (model, version, entries) in [
        ("Tessel", "2.0", 0),
        ("10849123", "2.0", 0),
        ("Lumera", "2.4", 0),
        ("Lumera", "2.0", 1),
        ("Orbis", "1.0", 1),
    ] {
        products.insert(device("Norvane", model, version));
        let mut documents = [packed.clone()];
        working_set.unpack(&mut documents, &products);
        assert_eq!(
            Catalog::new(documents).advisories()[0].entry_count(),
            entries
        );
    }
}

fn before(vendor: &str, product: &str, end: &str) -> Value {
    let versions = json!([{"version": "0", "lessThan": end, "status": "affected"}]);
    json!({"vendor": vendor, "product": product, "versions": versions})
}

#[test]
fn a_container_of_the_maker_is_read_beside_that_of_the_authority() {
    let mut file = record(
        before("Libraries", "libparse", "9.0"),
        "A flaw in libparse.",
    );
    file["containers"]["adp"] = json!([{
        "providerMetadata": {"shortName": "norvane-SADP"},
        "affected": [before("Norvane", "Lumera", "V2.4")],
    }]);
    check_table("Lumera | 2.3 | _ | 2.4", |model, version| {
        answer(&catalog(&[&file]), model, version)
    });
}

#[test]
fn an_applicability_statement_is_read() {
    let mut file = described("A flaw.");
    let matched = json!({
        "vulnerable": true,
        "criteria": "cpe:2.3:a:norvane:lumera:*:*:*:*:*:*:*:*",
        "versionStartIncluding": "2.0",
        "versionEndExcluding": "2.4",
    });
    let nodes = json!([{"operator": "OR", "cpeMatch": [matched]}]);
    file["containers"]["cna"]["cpeApplicability"] = json!([{"nodes": nodes}]);
    check_table("Lumera | 2.0; 2.3 | | 2.4", |model, version| {
        answer(&catalog(&[&file]), model, version)
    });
}

#[test]
fn changes_are_read_in_the_order_of_their_versions() {
    let mut file = listed("version=1.0,lessThan=4.0", "A flaw.");
    file["containers"]["cna"]["affected"][0]["versions"][0]["changes"] = json!([
        {"at": "3.2", "status": "unaffected"},
        {"at": "2.4", "status": "unaffected"},
        {"at": "3.0", "status": "affected"},
    ]);
    check_table("Lumera | 2.3; 3.1 | | 2.4; 3.2", |model, version| {
        answer(&catalog(&[&file]), model, version)
    });
}

#[test]
fn a_range_of_a_module_clears_no_device() {
    let mut file = listed("lessThan=2.4", "A flaw.");
    file["containers"]["cna"]["affected"][0]["modules"] = json!(["Wi-Fi card"]);
    let found = answer(&catalog(&[&file]), "Lumera", "7.0");
    assert_eq!(found.verdict, Verdict::Ask);
}

#[test]
fn a_version_after_a_range_is_cleared_with_the_remark_that_no_fix_is_named() {
    let file = listed("lessThanOrEqual=2.4", "A flaw.");
    let found = answer(&catalog(&[&file]), "Lumera", "2.5");
    assert_eq!(found.verdict, Verdict::NotAffected);
    assert!(found.reason.contains("no fix is named"), "{}", found.reason);
}

#[test]
fn the_end_of_a_range_is_the_fix() {
    for (fields, expected) in [("lessThan=2.4", true), ("lessThanOrEqual=2.4", false)] {
        let found = answer(&catalog(&[&listed(fields, "A flaw.")]), "Lumera", "2.0");
        let remedy = found.remedy();
        assert_eq!(remedy.advice.contains("Update to 2.4"), expected);
        assert_eq!(!remedy.fixable.is_empty(), expected);
    }
}

/// The verdict, or `none`.
fn verdict(file: &Value, vendor: &str, model: &str) -> &'static str {
    let found = catalog(&[file]).assess(&device(vendor, model, "2.0"));
    found.first().map_or("none", |it| it.verdict.as_str())
}

#[test]
fn the_name_of_a_company_of_several_trades_raises_no_question_by_itself() {
    for (vendor, product, maker, model, expected) in [
        ("HP", "All controllers", "Philips", "Lumera 5", "none"),
        ("HP", "Netra CX 9300 Switch", "Philips", "CX70", "none"),
        (
            "Siemens",
            "Gridnet Server",
            "Draeger",
            "Lumera 8000",
            "none",
        ),
        (
            "Fujifilm",
            "Multiple printers and scanners",
            "Fujifilm",
            "Lumera",
            "none",
        ),
        ("HP", "Lumera 5", "Philips", "Lumera 5", "affected"),
        ("Philips", "All monitors", "Philips", "Lumera 5", "ask"),
    ] {
        let description = "An attacker who reaches port 8000 can read files.";
        let file = record(before(vendor, product, "3.0"), description);
        assert_eq!(verdict(&file, maker, model), expected, "{product}");
    }
}

#[test]
fn words_of_a_strangers_description_are_no_products() {
    let log = "BUG at net/orbit/dev.c:66 in version 6.1 of the kernel.";
    let kernel = json!({"vendor": "Linux", "product": "Linux", "versions": [
        {"version": "ab12", "lessThan": "cd34", "status": "affected", "versionType": "git"}]});

    for (file, model, expected) in [
        (record(kernel, log), "Orbit", "none"),
        (
            described("A parser mishandles the PAC."),
            "Vela PACS",
            "none",
        ),
        (
            described("Wget accepts raw space (0x20)."),
            "Dosimax Space",
            "none",
        ),
        (
            record(before("n/a", "Lumex Processors", "3.0"), ""),
            "LumexVue 40",
            "none",
        ),
        (
            described("Dosimax before 3.0 has a flaw."),
            "Dosimax",
            "affected",
        ),
    ] {
        assert_eq!(verdict(&file, "Norvane", model), expected, "{model}");
    }
}

#[test]
fn a_single_version_of_the_description_is_not_cleared_by_the_list() {
    let table = "
        Lumera version 2.4 trusts its clients. | 2.3 | 2.4 | 2.5
        Lumera version 2.4 contains a patch. | 2.3 | | 2.4";
    check_table(table, |text, version| {
        answer(
            &catalog(&[&listed("lessThan=2.4", text)]),
            "Lumera",
            version,
        )
    });
}

#[test]
fn a_description_clears_nothing_that_a_partly_read_list_names() {
    let versions = json!([
        {"version": "all with the tag nossl", "status": "affected"},
        {"version": "All", "lessThanOrEqual": "3.1", "status": "affected"},
    ]);
    let product = json!({"vendor": "Norvane", "product": "P2P SDK", "versions": versions});
    let text = "The Norvane P2P products (SDKs using versions before 3.1, any with a tag) leak.";
    let found = answer(&catalog(&[&record(product, text)]), "P2P SDK", "3.1");
    assert_ne!(found.verdict, Verdict::NotAffected);
    assert_eq!(found.remedy().advice, "");
}

#[test]
fn dotted_dates_are_not_ordered_as_numbers() {
    let table = "lessThan=16.05.2025 | 15.05.2025 | 31.12.2024; 01.12.2025 | 17.05.2025";
    check_table(table, |fields, version| {
        answer(&catalog(&[&listed(fields, "A flaw.")]), "Lumera", version)
    });
}

#[test]
fn an_entry_that_only_describes_its_products_clears_none_of_them() {
    for (product, model) in [
        ("Lumera Blood Culture System", "Lumera FX"),
        ("Lumera Blood Culture System", "Lumera FX40"),
        ("Multiple printers and scanners", "QB-2750"),
        ("CX, XC, MS, et. al.", "MS821"),
    ] {
        let file = record(before("Norvane", product, "3.0"), "A flaw.");
        assert_ne!(verdict(&file, "Norvane", model), "none", "{model}");
        assert_ne!(verdict(&file, "Norvane", model), "not_affected", "{model}");
    }
}

#[test]
fn a_question_names_no_product_if_the_maker_names_the_model_itself() {
    for (product, description, count) in [
        ("Lumera XS Plus", "A flaw.", 1),
        ("Lumera XS Plus", "The Lumera XS is also affected.", 0),
        ("Lumera XS", "A flaw.", 0),
    ] {
        let file = record(before("Norvane", product, "3.0"), description);
        let found = answer(&catalog(&[&file]), "Lumera XS", "");
        assert_eq!((found.verdict, found.products.len()), (Verdict::Ask, count));
    }
}

#[test]
fn a_listed_product_has_the_models_of_its_line_but_no_sibling() {
    for (vendor, name, model, expected) in [
        ("Philips", "Philips Lumera™ Manager", "Lumera Manager", true),
        ("Philips", "Lumera", "Lumera 50", true),
        ("Philips", "Lumera Dock", "Lumera 50", false),
        ("HP", "Lumera", "Lumera 50", false),
        ("Norvane", "Lumera 50", "Lumera 50", false),
    ] {
        let [vendor, name] = [vendor, name].map(str::to_owned);
        let listed = ListedProduct { vendor, name };
        assert_eq!(listed.has_model("Philips", model), expected, "{listed:?}");
    }
}

#[test]
fn a_question_names_no_product_if_a_version_would_make_the_device_affected() {
    for (product, model) in [("QB850", "Lumera QB850"), ("Lumera", "Lumera 50")] {
        let catalog = catalog(&[&record(before("Norvane", product, "3.0"), "A flaw.")]);
        assert_eq!(answer(&catalog, model, "2.0").verdict, Verdict::Affected);

        let found = answer(&catalog, model, "");
        assert_eq!((found.verdict, found.products.len()), (Verdict::Ask, 0));
    }
}
