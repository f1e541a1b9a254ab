//! Random changes to files, names and versions cause no panic.

use advisories::{Catalog, Scope, parse};
use fastrand::Rng;

use crate::files::{EPSS, gzip, kev};
use crate::osv;
use crate::support::{advisory, device};

const PIECES: &str = "Lumera|MX|400|-|/|(|)|[|.|,|:|_|+|*|x|<=|>|!=|vers:|all|and|prior|to|up|with|\
                      w/|only|Windows|XP|win|SP1|Service Pack|Build|B.12|2.1|5x0|0|012U000040|\
                      Model|shipped|2017|June|SN|99999999999999999999999|é|İ|ß|™|漢|²|'|except|\
                      CVE-|still present|Version|II|Pro|firmware| | | | | | | | | | ";

fn phrase(rng: &mut Rng) -> String {
    let pieces: Vec<&str> = PIECES.split('|').collect();
    let count = if rng.u8(..) < 8 { 150 } else { rng.usize(..9) };
    (0..count)
        .map(|_| pieces[rng.usize(..pieces.len())])
        .collect()
}

fn exercise(content: &[u8], model: &str, version: &str) {
    let catalog = Catalog::new(parse(content));
    for found in catalog.check(&device("Norvane", model, version), Scope::All) {
        assert!(!found.reason.is_empty() && !found.reason.contains(char::is_control));
        let count = found.advisory.vulnerabilities.len();
        assert!(found.vulnerabilities.iter().all(|at| *at < count));
        assert_eq!(
            found.advisory.entries().count(),
            found.advisory.entry_count()
        );
    }
}

#[test]
fn random_names_and_versions() {
    let mut rng = testkit::random::generator();
    for _ in 0..1_000 {
        let [name, versions, field, remediation, more, typed] = [(); 6].map(|()| phrase(&mut rng));
        let both = format!("{versions} # {field}");
        let entries = [(&*name, &*versions), ("Lumera", &*both)];
        let file = advisory("Norvane", &entries, &remediation).to_string();
        let model = if rng.bool() {
            format!("{name}{more}")
        } else {
            "Lumera".to_owned()
        };
        exercise(
            file.as_bytes(),
            &model,
            if rng.bool() { &typed } else { &versions },
        );
    }
}

#[test]
fn random_bytes_in_files() {
    let mut rng = testkit::random::generator();
    let csaf = advisory(
        "Norvane",
        &[("Lumera (LM)", "1.0 to 2.1")],
        "Update to 2.2.",
    );
    let texts = [
        csaf.to_string(),
        osv::example().to_string(),
        kev("2024-01-01", "CVE-1-1"),
        EPSS.to_owned(),
    ];
    let files: Vec<Vec<u8>> = texts
        .map(String::into_bytes)
        .into_iter()
        .chain([gzip(EPSS.as_bytes())])
        .collect();
    for _ in 0..3_000 {
        let mut content = files[rng.usize(..files.len())].clone();
        let at = rng.usize(..content.len());
        match rng.u8(..3) {
            0 => content[at] = rng.u8(..),
            1 => drop(content.drain(at..content.len().min(at + rng.usize(..12)))),
            _ => drop(content.splice(at..at, phrase(&mut rng).into_bytes())),
        }
        exercise(
            &content,
            if rng.bool() { "Lumera" } else { "dicom-core" },
            "2.0",
        );
    }
}
