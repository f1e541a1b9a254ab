//! The check *care*, on the lists of former faults and on fixed seeds.

use std::fs;

use cluster_harness::scenario::sequences::{self, Step, Topic};

use super::check;

const LISTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/sequences");

#[test]
#[ignore = "ci: needs root"]
fn no_list_of_a_former_fault_cuts_off_life_support() {
    for entry in fs::read_dir(LISTS).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            continue;
        }

        let steps = Step::parse_all(&fs::read_to_string(&path).unwrap()).unwrap();

        check(Topic::Traffic, &path.display().to_string(), |setup| {
            sequences::replay(setup, &steps, &|_| {})
        });
    }
}

#[test]
#[ignore = "ci: needs root"]
fn no_fixed_seed_cuts_off_life_support() {
    for seed in [12, 14] {
        check(Topic::Traffic, &format!("seed {seed}"), |setup| {
            sequences::generate(setup, Topic::Traffic, seed, 25, &|_| {})
        });
    }
}
