//! KEV and EPSS, files as people save them, and files that are refused.

use advisories::{Catalog, Document, FILE_BYTES_MAX, Verdict, parse};
use serde_json::json;

use crate::support::{VENDOR, advisory, answer, catalog};

pub(crate) const EPSS: &str = "#model_version:v2025.03.14,score_date:2024-01-01T00:00:00+0000\r\n\
                               cve,epss,percentile\r\nCVE-2024-0001,0.94358,0.99\r\n\
                               CVE-2024-0002,1e-05,0.01\r\n";

pub(crate) fn kev(date: &str, id: &str) -> String {
    let entries = [json!({"cveID": id})];
    json!({"catalogVersion": "1", "dateReleased": date, "count": 1, "vulnerabilities": entries})
        .to_string()
}

/// With a file name in the header, as the program gzip writes it.
pub(crate) fn gzip(content: &[u8]) -> Vec<u8> {
    let stream = miniz_oxide::deflate::compress_to_vec(content, 1);
    let trailer = [crc32fast::hash(content), content.len() as u32].map(u32::to_le_bytes);
    [
        b"\x1f\x8b\x08\x08\0\0\0\0\0\x03e.csv\0",
        &*stream,
        &trailer.concat(),
    ]
    .concat()
}

fn refusal(content: impl AsRef<[u8]>) -> String {
    parse(content.as_ref()).unwrap_err().to_string()
}

#[test]
fn the_newest_kev_catalog_counts() {
    let files = [
        kev("2024-01-01T00:00:00.0000Z", "CVE-2024-0002"),
        kev("2023-01-01", "CVE-2024-0001"),
    ];
    let catalog = Catalog::new(files.map(|it| parse(it.as_bytes()).unwrap()));
    assert!(catalog.is_known_exploited("CVE-2024-0002"));
    assert!(!catalog.is_known_exploited("CVE-2024-0001"));
    assert_eq!(catalog.kev_updated_ms(), Some(1_704_067_200_000));
    assert_eq!(catalog.epss_updated_ms(), None);
}

#[test]
fn the_newest_epss_score_of_each_vulnerability_counts() {
    let api =
        json!({"data": [{"cve": "CVE-2024-0002", "epss": "0.500000000", "date": "2024-01-02"}]});
    let files = [gzip(EPSS.as_bytes()), api.to_string().into_bytes()];
    let documents = files.map(|it| parse(&it).unwrap());
    assert!(matches!(&documents[0], Document::Epss(epss) if epss.len() == 2));
    let catalog = Catalog::new(documents);
    let scores = ["CVE-2024-0001", "CVE-2024-0002", "CVE-2024-0003"].map(|id| catalog.epss(id));
    assert_eq!(scores, [Some(0.94358), Some(0.5), None]);
    assert_eq!(catalog.epss_updated_ms(), Some(1_704_153_600_000));
}

#[test]
fn all_encodings_are_read() {
    let file = advisory("Nörvane", &[("Lumera", "<2.0")], "");
    let text = format!("{file:#}").replace('\n', "\r\n");
    let marked = format!("\u{feff}{text}");
    let utf16 =
        |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect();
    let contents: [Vec<u8>; 6] = [
        marked.clone().into_bytes(),
        utf16(&marked, u16::to_le_bytes),
        utf16(&marked, u16::to_be_bytes),
        utf16(&text, u16::to_le_bytes),
        text.chars().map(|letter| letter as u8).collect(),
        gzip(text.as_bytes()),
    ];
    for content in contents {
        let catalog = Catalog::new([parse(&content).unwrap()]);
        assert_eq!(answer(&catalog, "Lumera", "1.0").verdict, Verdict::Affected);
    }
}

#[test]
fn damaged_and_foreign_files_are_refused_with_what_to_do() {
    let whole = advisory(VENDOR, &[("Lumera", "*")], "").to_string();
    let mut flipped = gzip(EPSS.as_bytes());
    let checksum = flipped.len() - 6;
    flipped[checksum] ^= 1;
    for (message, expected) in [
        (refusal(" \n"), "is empty; download it again"),
        (refusal("<html>Log in</html>"), "is no advisory; use"),
        (
            refusal(r#"{"$schema": "x", "id": "y", "properties": {"document": {}}}"#),
            "no advisory",
        ),
        (refusal("<stix:STIX_Package/>"), "STIX 1 (XML) is not"),
        (refusal("[1]"), "is no advisory"),
        (refusal("PK\x03\x04"), "unpack it"),
        (refusal(whole.replace(':', ";")), "damaged in line 1"),
        (refusal("[".repeat(100_000)), "nested too deeply"),
        (refusal(whole.replace("EX-1", "")), "tracking.id is missing"),
        (
            refusal(whole.replace("2024-01-01T", "soon")),
            "current_release_date",
        ),
        (refusal(whole.replace("\"2.0\"", "\"1.2\"")), "csaf_version"),
        (
            refusal(whole.replace("product_tree", "tree")),
            "product tree is empty",
        ),
        (
            refusal(kev("2024-01-01", "none")),
            "entry 1 of the KEV catalog",
        ),
        (
            refusal(kev("2024-01-01", "CVE-1-1").replace(":1,", ":2,")),
            "1 entries instead of 2",
        ),
        (
            refusal(EPSS.replace("0.94358", "7")),
            "line 3 of the EPSS file",
        ),
        (refusal(&EPSS[..EPSS.len() - 10]), "line 4 of the EPSS file"),
        (refusal(flipped), "gzip file is damaged"),
    ] {
        assert!(message.contains(expected), "{message}");
    }
    for length in 1..whole.len() {
        assert!(refusal(&whole[..length]).contains("truncated"), "{length}");
    }
}

#[test]
fn huge_files_are_refused() {
    let huge = vec![b' '; FILE_BYTES_MAX + 1];
    assert!(refusal(&huge).contains("more than 32 MiB"));
    assert!(refusal(gzip(&huge)).contains("more than 32 MiB"));
    let mut file = advisory(VENDOR, &[("Lumera", "*")], "");
    file["vulnerabilities"] = json!(vec![json!({}); 5_001]);
    assert!(refusal(file.to_string()).contains("more than 5000 vulnerabilities"));
    let mut file = advisory(VENDOR, &[("Lumera", "*")], "");
    file["product_tree"]["full_product_names"] = json!(vec![json!({}); 20_000]);
    assert!(refusal(file.to_string()).contains("more than 20000 products"));
}

#[test]
fn texts_are_bounded_and_have_no_control_characters() {
    let hostile = format!("\u{1b}[2J\u{202e}\0\r\n{}", "long ".repeat(5_000));
    let mut file = advisory(
        VENDOR,
        &[("Lumera", &format!("<2.0 ({hostile})"))],
        &hostile,
    );
    file["document"]["title"] = json!(hostile);
    let found = answer(&catalog(&[&file]), "Lumera", &hostile);
    for text in [
        &found.advisory.title,
        &found.entry,
        &found.reason,
        &found.remediations[0].details,
    ] {
        assert!(
            !text.contains(|it: char| it.is_control() || it == '\u{202e}'),
            "{text:?}"
        );
        assert!(text.chars().count() <= 4_000);
    }
}

const KEV_CSV: &str = "cveID,dateAdded,notes\r\nCVE-2024-0003,2024-02-01,\"two\r\nlines\"\r\n\r\n\
                       cve-2024-0003,2024-01-05,x\r\nCVE-2024-0004,2024-01-05,\r\n";

#[test]
fn a_kev_catalog_in_csv_only_adds_to_one_in_json() {
    for separator in [",", ";", "\t"] {
        let csv = parse(KEV_CSV.replace(',', separator).as_bytes()).unwrap();
        assert_eq!(csv.notes(), ["skipped line 5: the CVE number is repeated"]);
        for (released, applies) in [("2024-01-01", true), ("2024-03-01", false)] {
            let json = parse(kev(released, "CVE-2024-0001").as_bytes()).unwrap();
            let catalog = Catalog::new([json, csv.clone()]);
            assert!(catalog.is_known_exploited("CVE-2024-0001"));
            assert_eq!(catalog.is_known_exploited("CVE-2024-0004"), applies);
        }
    }
    assert!(refusal(KEV_CSV.replace(",x", ",\"x")).starts_with("line 5 of"));
    assert!(refusal(KEV_CSV.replace("-0003", "")).starts_with("line 2, 5 of"));
    assert!(refusal(&KEV_CSV[..KEV_CSV.len() - 6]).starts_with("line 6 of"));
    assert!(refusal("cveID,dateAdded\n").contains("no rows"));
}

#[test]
fn a_page_of_epss_scores_has_a_note() {
    let notes = |total: u64| {
        let page = json!({"total": total, "data": [{"cve": "CVE-2024-0002", "epss": "0.5"}]});
        parse(page.to_string().as_bytes()).unwrap().notes().concat()
    };
    assert!(notes(900).contains("only 1 of 900 scores"));
    assert_eq!(notes(1), "");
}

#[test]
fn csaf_2_1_is_read_and_later_versions_are_refused() {
    let entries = [("Firmware", "<2.0"), ("Lumera", "*"), ("Orbis", "*")];
    let mut file = advisory(VENDOR, &entries, "");
    file["document"]["csaf_version"] = json!("2.1");
    file["product_tree"]["product_paths"] = json!([{
        "beginning_product_reference": "P0",
        "subpaths": [{"category": "installed_on", "next_product_reference": "P1"}],
        "full_product_name": {"product_id": "R", "name": "Firmware <2.0 on Lumera"},
    }]);
    file["vulnerabilities"] = json!([{
        "cwes": [{"id": "CWE-319"}],
        "metrics": [{"content": {"cvss_v4": {"baseScore": 9.3}}}],
        "product_status": {"known_affected": ["R"], "unknown": ["P2"]},
    }]);
    let catalog = catalog(&[&file]);
    let found = answer(&catalog, "Lumera", "1.0");
    let read = &found.advisory.vulnerabilities[0];
    assert_eq!(
        (found.verdict, read.cvss, &*read.cwe),
        (Verdict::Affected, Some(9.3), "CWE-319")
    );
    assert_eq!(answer(&catalog, "Orbis", "1.0").verdict, Verdict::Ask);
    file["document"]["csaf_version"] = json!("2.2");
    assert!(refusal(file.to_string()).contains("neither 2.0 nor 2.1"));
}
