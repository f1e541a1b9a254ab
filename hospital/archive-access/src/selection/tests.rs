//! Selections in the archives of the releases.

use std::path::Path;

use super::*;

fn released(commit: &str) -> Archive {
    let folder = format!("../../cluster-tests/released/{commit}/site/core/archive");
    Archive::open(Path::new(env!("CARGO_MANIFEST_DIR")).join(folder)).unwrap()
}

fn select(commits: &[&str]) -> Selection {
    let archives = Vec::from_iter(commits.iter().copied().map(released));
    Selection::new(&archives, Query::default()).unwrap()
}

/// The objects, and the number of damaged parts.
fn listed(selection: &Selection) -> (Vec<ObjectInfo>, u64) {
    let mut chunks = selection.chunks().unwrap();
    let mut objects = Vec::new();
    while let Some(chunk) = chunks.next_chunk().unwrap() {
        objects.extend(chunk.into_iter().map(|(_, object)| object));
    }
    (objects, chunks.damage.count)
}

#[test]
fn the_objects_of_a_copy_are_listed_and_declared_once() {
    let single = select(&["741cdddd"]);
    let with_copy = select(&["741cdddd", "741cdddd"]);
    let (objects, _) = listed(&single);

    assert!(!objects.is_empty());
    assert_eq!(single.tallies().unwrap().total(), objects.len() as u64);
    assert_eq!(with_copy.tallies().unwrap(), single.tallies().unwrap());
    assert_eq!(listed(&with_copy), (objects, 0));
}

#[test]
fn an_object_of_a_subset_that_is_no_longer_listed_is_reported() {
    let own = listed(&select(&["741cdddd"])).0.remove(1);
    let foreign = listed(&select(&["a86ed214"])).0.remove(0);

    for (members, damaged) in [(vec![&own], 0), (vec![&own, &foreign], 1)] {
        let mut subset = Subset::default();
        for object in members {
            subset.insert(object).unwrap();
        }
        let mut selection = select(&["741cdddd"]);
        selection.restrict(subset);
        assert_eq!(listed(&selection), (vec![own.clone()], damaged));
    }
}
