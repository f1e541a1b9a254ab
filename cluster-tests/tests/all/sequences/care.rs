//! The check *care*, on the lists of former faults and on fixed seeds.

use std::fs;

use cluster_tests::process::keepalived;
use cluster_tests::scenario::sequences::{self, Report, Setup, Step};

const WARD: &str = env!("CARGO_BIN_EXE_ward-cluster");
const LISTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sequences");

#[test]
#[ignore = "ci: needs root"]
fn no_list_of_a_former_fault_cuts_off_life_support() {
    for entry in fs::read_dir(LISTS).unwrap() {
        let path = entry.unwrap().path();
        let steps = Step::parse_all(&fs::read_to_string(&path).unwrap()).unwrap();

        check(&path.display().to_string(), |setup| {
            sequences::replay(setup, &steps, &|_| {})
        });
    }
}

#[test]
#[ignore = "ci: needs root"]
fn no_fixed_seed_cuts_off_life_support() {
    for seed in [12, 14] {
        check(&format!("seed {seed}"), |setup| {
            sequences::generate(setup, seed, 25, &|_| {})
        });
    }
}

fn check(origin: &str, run: impl FnOnce(&Setup) -> Report) {
    if !Setup::is_possible() {
        testkit::skip(&format!("generated sequences ({})", Setup::NEEDS));
        return;
    }

    let dir = tempfile::tempdir().unwrap();
    let report = run(&Setup {
        ward: WARD.into(),
        keepalived_file: keepalived::SHIPPED_FILE.into(),
        dir: dir.path().to_owned(),
    });

    if let Some(failure) = report.failures().first() {
        panic!("{origin}:\n{failure}");
    }
    assert!(
        report.inconclusive.is_none(),
        "{origin}: {:?}",
        report.inconclusive
    );
}
