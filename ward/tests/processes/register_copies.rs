//! Older copies of a core's host: what they lack, and how they leave the register.

use std::fs;
use std::path::Path;

use common::time::rfc3339_or_unknown;
use envelope::segment::{LEDGER_HEADER_BYTES, LEDGER_RECORD_BYTES, sequence_of};

use crate::archive::{listed, message, send_messages};
use crate::harness::{files_below, wait_for};
use crate::register::{Site, copy_folder};

#[test]
#[ignore = "ci: real processes"]
fn a_host_that_is_reverted_records_one_gap_for_its_open_segment() {
    for is_accepted in [false, true] {
        let mut site = with_snapshot();
        send(&site, 2);
        assert!(is_complete(&site));
        let lost = newest_segment(&site);

        site.stack.stop();
        copy_folder(&site.path("snapshot"), &site.path("core"));
        if is_accepted {
            accept(&site);
        }
        site.stack.start();

        // The gateway compares before it reports, and its gap begins a segment.
        wait_for("the next report", || {
            (newest_segment(&site) != lost).then_some(())
        });
        assert_eq!(gaps(&site), 1, "accepted: {is_accepted}");
        assert!(!is_complete(&site));
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_reverted_host_enters_its_last_segments_again_and_is_no_older_copy() {
    let mut site = Site::start(None);
    site.stack.stop();
    copy_folder(&site.path("core"), &site.path("snapshot"));
    site.stack.start();
    wait_for("the anchor", || {
        let verified = site.stack.json(&["archive", "verify"]);
        (verified["ledger"]["anchor"]["entries"].as_u64()? > 0).then_some(())
    });

    site.stack.stop();
    copy_folder(&site.path("snapshot"), &site.path("core"));
    start_and_send(&mut site, 2);
    site.wait_for_check("ledgers", true, "");
    wait_for_states(&site, &["written"]);
}

#[test]
#[ignore = "ci: real processes"]
fn a_copy_without_the_open_segment_is_not_complete() {
    let site = with_snapshot();
    send(&site, 2);

    let copy = site.path("snapshot/archive");
    let list = ["archive", "list", "--require-complete"];
    assert!(site.stack.ward(&list).status.success());

    let output = site
        .stack
        .ward(&[&list[..], &["--archive-dir", &copy]].concat());
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success(), "{warnings}");
    assert!(warnings.contains("lacks the newest segments"), "{warnings}");

    let verify = ["archive", "verify", "--gateway", "core"];
    let output = site
        .stack
        .ward(&[&verify[..], &["--archive-dir", &copy]].concat());
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert!(warnings.contains("lacks the newest segments"), "{warnings}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_copy_that_was_continued_can_be_adopted_once_the_original_is_back() {
    let mut site = with_continued_copy();
    fs::rename(site.path("core/archive"), site.path("copy")).unwrap();
    copy_folder(&site.path("original"), &site.path("core"));
    site.stack.start();
    site.wait_for_check("ledgers", false, "former archive");

    site.adopt("copy");
    wait_for_states(&site, &["adopted", "written"]);
    site.wait_for_check("ledgers", true, "");
    assert_eq!(gaps(&site), 0);

    let list = site.stack.ward(&["archive", "list", "--require-complete"]);
    let warnings = String::from_utf8(list.stderr).unwrap();
    assert_eq!(
        warnings.matches("with --archive-dir").count(),
        1,
        "{warnings}"
    );
    assert!(!warnings.contains("lacks the newest"), "{warnings}");
}

#[test]
#[ignore = "ci: real processes"]
fn a_copy_that_continues_under_a_new_id_leaves_only_the_original_as_former() {
    let mut site = with_continued_copy();
    assert_eq!(gaps(&site), 1);

    fs::remove_file(site.path("core/archive/ledger")).unwrap();
    accept(&site);
    site.stack.start();

    site.adopt("original/archive");
    wait_for_states(&site, &["adopted", "written"]);
    site.wait_for_check("ledgers", true, "");
}

/// A site with a copy of its core's host from while that was stopped.
fn with_snapshot() -> Site {
    let mut site = Site::start(None);
    close_segments(&mut site);

    site.stack.stop();
    copy_folder(&site.path("core"), &site.path("snapshot"));
    site.stack.start();
    site
}

/// A stopped site whose core has run with an older copy. Its former host is in `original`.
fn with_continued_copy() -> Site {
    let mut site = with_snapshot();
    send(&site, 2);
    close_segments(&mut site);

    site.stack.stop();
    copy_folder(&site.path("core"), &site.path("original"));
    copy_folder(&site.path("snapshot"), &site.path("core"));
    start_and_send(&mut site, 3);
    site.wait_for_archive("former");

    site.wait_for_census();
    site.stack.stop();
    site
}

/// Archives the first message of a run, and waits until the cluster knows its segment.
fn send(site: &Site, number: usize) {
    send_to_segment_after(site, number, sys::clock::wall_ms());
}

/// The same for a run that may begin its segment with a gap.
fn start_and_send(site: &mut Site, number: usize) {
    let started_ms = sys::clock::wall_ms();
    site.stack.start();
    send_to_segment_after(site, number, started_ms);
}

fn send_to_segment_after(site: &Site, number: usize, time_ms: u64) {
    let objects = listed(&site.stack).len() + 2;
    let earliest = rfc3339_or_unknown(time_ms);
    send_messages(site.monitor, &[message(number)]);

    wait_for("the objects, and the report of their segment", || {
        (listed(&site.stack).len() == objects && newest_segment(site) >= earliest).then_some(())
    });
}

/// Restarts, and waits until all segments are anchored.
fn close_segments(site: &mut Site) {
    site.stack.stop();
    let files = files_below(Path::new(&site.path("core/archive")));
    let names = files.iter().filter_map(|it| it.file_name()?.to_str());
    let segments = names.filter_map(sequence_of).count();
    site.stack.start();

    let bytes = LEDGER_HEADER_BYTES + segments * LEDGER_RECORD_BYTES;
    wait_for("the ledger", || {
        (fs::read(site.path("core/archive/ledger")).ok()?.len() == bytes).then_some(())
    });
    wait_for("the anchor", || {
        let verified = site.stack.json(&["archive", "verify"]);
        (verified["ledger"]["anchor"]["entries"] == segments).then_some(())
    });
}

fn accept(site: &Site) {
    let config = site.path("core/gateway.toml");
    site.stack
        .json(&["store", "accept", "archive", "--config", &config]);
}

/// When the newest reported segment of the written archive was begun; empty without one.
fn newest_segment(site: &Site) -> String {
    let register = site.register();
    let mut archives = register["archives"].as_array().into_iter().flatten();
    let written = archives.find(|it| it["state"] == "written");
    let time = written.and_then(|it| it["newest_segment"].as_str());
    time.unwrap_or_default().to_owned()
}

fn gaps(site: &Site) -> usize {
    let listed = site.stack.ward(&["--output", "json", "archive", "gaps"]);
    assert!(listed.status.success(), "{listed:?}");
    String::from_utf8_lossy(&listed.stdout).lines().count()
}

fn is_complete(site: &Site) -> bool {
    let out = site.path("export");
    drop(fs::remove_dir_all(&out));

    let export = [
        "archive",
        "export",
        "--device",
        "mon-1",
        "--require-complete",
        "--out",
        &out,
    ];
    site.stack.ward(&export).status.success()
}

fn wait_for_states(site: &Site, expected: &[&str]) {
    wait_for(&format!("archives that are {expected:?}"), || {
        let archives = site.register()["archives"].take();
        let states = archives.as_array()?.iter().map(|it| it["state"].as_str());
        let mut states: Vec<_> = states.collect::<Option<_>>()?;
        states.sort_unstable();
        (states == expected).then_some(())
    });
}
