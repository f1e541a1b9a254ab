//! Every number arrives once or is named as lost, whatever happens to collector, disk and process.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use collector_api::{fact, v1};
use common::time::HOUR_MS;
use prost::Message;

use super::collector::{Collector, LIFETIME, Mode};
use super::{ACK, hl7, poll, stop};
use crate::pair::pass;
use crate::site::{Gateway, PROGRAM, Site, start};
use crate::upgrade::Successor;

fn segments(site: &Site) -> Vec<PathBuf> {
    let files = std::fs::read_dir(site.dir.path().join("edge/events/0")).unwrap();
    let files = files.map(|entry| entry.unwrap().path());
    files.filter(|path| path.extension().is_some()).collect()
}

/// Waits until these bytes are in the edge's event log.
fn until_logged(site: &Site, bytes: &[u8]) {
    poll("it is logged", || {
        let log = segments(site).into_iter().flat_map(std::fs::read).flatten();
        memchr::memmem::find(&log.collect::<Vec<_>>(), bytes)
    });
}

/// The edge's wall clock, by libfaketime.
struct Clock {
    library: PathBuf,
    file: PathBuf,
}

impl Clock {
    fn new(dir: &Path) -> Option<Self> {
        let folders = std::fs::read_dir("/usr/lib").ok()?.flatten();
        let mut libraries = folders.map(|it| it.path().join("faketime/libfaketimeMT.so.1"));
        let library = libraries.find(|library| library.exists())?;
        let file = dir.join("clock");
        Some(Self { library, file })
    }

    fn set(&self, time_ms: u64) {
        let offset_s = (time_ms as i64 - sys::clock::wall_ms() as i64) / 1_000;
        sys::file::write_atomic(&self.file, format!("{offset_s:+}").as_bytes(), 0o600).unwrap();
    }

    fn start_edge(&self, site: &Site) -> Gateway {
        let mut command = Command::new(PROGRAM);
        command.arg("--config").arg(site.config("edge"));
        command
            .env("LD_PRELOAD", &self.library)
            .env("FAKETIME_TIMESTAMP_FILE", &self.file);
        command
            .env("FAKETIME_NO_CACHE", "1")
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        Gateway(command.stderr(Stdio::null()).spawn().unwrap())
    }
}

/// Mutations: records are deleted when they are sent; a start begins at number 1 again.
#[test]
#[ignore = "ci: real processes"]
fn a_week_without_the_collector_and_with_daily_crashes_loses_nothing() {
    let site = Site::speaking("hl7");
    let Some(clock) = Clock::new(site.dir.path()) else {
        return testkit::skip("faketime is not installed");
    };
    for (dir, role, id) in [
        ("core/identity", "gateway", "core"),
        ("edge/devices/mon-1", "device", "mon-1"),
    ] {
        let dir = site.dir.path().join(dir);
        site.authority
            .write_identity_until(&dir, role, id, LIFETIME);
    }
    // Only the end of an hour logs counters.
    let collector = site.report_with("edge", "counters_seconds = 3600");
    collector.set(Mode::Refuse);
    let _core = start(&site.config("core"), &[]);
    site.until_it_answers("core");
    let first_ms = (sys::clock::wall_ms() / HOUR_MS + 1) * HOUR_MS;
    let hours: Vec<_> = (0..14)
        .map(|half_days| first_ms + half_days * 12 * HOUR_MS)
        .collect();
    clock.set(first_ms + HOUR_MS / 2);
    for (day, hours) in hours.chunks(2).enumerate() {
        let _edge = clock.start_edge(&site);
        site.until_it_answers("edge");
        for hour_ms in hours.iter().copied() {
            site.exchange(&hl7(&format!("DAY-{day}")));
            until_logged(&site, format!("DAY-{day}").as_bytes());
            clock.set(hour_ms + 12 * HOUR_MS + HOUR_MS / 2);
            let conversations = Vec::new();
            until_logged(
                &site,
                &v1::Counters {
                    hour_ms,
                    conversations,
                }
                .encode_to_vec(),
            );
        }
    }
    collector.set(Mode::LoseAnswer);
    let _edge = clock.start_edge(&site);
    collector.until("records are sent again", |reported| {
        (reported.repeated > 0).then_some(())
    });
    collector.set(Mode::Answer);
    site.until_it_answers("edge");
    site.reporting(|it| it.backlog == 0 && it.answered_s.is_some());
    collector.until_counted([1, hl7("DAY-0").len(), ACK.len()].map(|it| it * hours.len()));
    collector.until("the week", |reported| {
        assert_eq!(
            reported.counters().map(|it| it.hour_ms).collect::<Vec<_>>(),
            hours
        );
        assert_eq!(reported.facts(fact::HL7_APPLICATION).len(), 7);
        assert_eq!(
            reported.starts(),
            [false, true, true, true, true, true, true, true]
        );
        assert_eq!((reported.check_logs(), reported.losses().count()), (1, 0));
        Some(())
    });
}

#[test]
#[ignore = "ci: real processes"]
fn an_edge_whose_clock_says_1970_logs_its_refusals() {
    let site = Site::speaking("hl7");
    let Some(clock) = Clock::new(site.dir.path()) else {
        return testkit::skip("faketime is not installed");
    };
    let collector = site.report("edge");
    site.edit("edge", "service =", "from = [\"127.0.0.9\"]\nservice =");
    clock.set(10_000);
    let _edge = clock.start_edge(&site);
    site.until_it_answers("edge");
    site.refused_from(IpAddr::from([127, 0, 0, 88]));
    until_logged(&site, b"127.0.0.88");
    // By that clock the collector's certificate is not valid yet.
    clock.set(sys::clock::wall_ms() + 1_000);
    assert!(collector.refusal(|_| true).1.first_ms < HOUR_MS);
}

#[test]
#[ignore = "ci: real processes"]
fn what_does_not_fit_into_the_log_is_named_and_facts_are_repeated() {
    let site = Site::speaking("hl7");
    let collector = site.report_with("edge", "log_max_mib = 1");
    collector.set(Mode::Refuse);
    // Each refusal lists them, so that few fill the log.
    let networks: Vec<_> = (0..31)
        .map(|it| format!("2001:db8:ffff:ffff:ffff:ffff:{it}:0/112"))
        .collect();
    let from = format!("{networks:?}").replace('[', "[\"127.0.0.1\", ");
    site.edit("edge", "service =", &format!("from = {from}\nservice ="));
    let _both = site.start_both();
    site.exchange(&hl7("EARLY"));
    until_logged(&site, b"EARLY");
    for number in 0..1_000_u32 {
        site.refused_from(IpAddr::from((0x7f01_0001 + number).to_be_bytes()));
    }
    let status = site.reporting(|it| it.backlog > 1_000 && it.error.is_some());
    assert!(
        status.log_bytes <= 1 << 20 && status.answered_s.is_none(),
        "{status:?}"
    );
    collector.set(Mode::Answer);
    collector.until("the name is repeated", |reported| {
        reported.facts(fact::HL7_APPLICATION).first().map(drop)
    });
    let lost = collector.until("the loss", |reported| {
        assert_eq!(reported.check_logs(), 1);
        reported.losses().next().cloned()
    });
    assert_eq!((&*lost.reason, lost.first_sequence), ("log-full", 1));
    site.reporting(|it| it.lost == lost.count);
}

#[test]
#[ignore = "ci: real processes"]
fn a_torn_tail_is_named_and_the_numbers_continue() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    collector.set(Mode::Refuse);
    let (edge, _core) = site.start_both();
    site.exchange(&hl7("BEFORE"));
    until_logged(&site, b"BEFORE");
    drop(edge);
    let mut bytes = std::fs::read(&segments(&site)[0]).unwrap();
    bytes.extend_from_within(..30);
    std::fs::write(&segments(&site)[0], bytes).unwrap();
    collector.set(Mode::Answer);
    let _edge = site.start_edge();
    site.exchange(&hl7("AFTER"));
    collector.until("both names", |reported| {
        reported
            .facts(fact::HL7_APPLICATION)
            .starts_with(&["BEFORE", "AFTER"])
            .then(|| {
                let reasons: Vec<_> = reported.losses().map(|lost| &lost.reason).collect();
                assert_eq!(
                    (reported.check_logs(), reasons),
                    (1, vec![&"log-damaged".to_owned()])
                );
            })
    });
}

#[test]
#[ignore = "ci: real processes"]
fn without_a_disk_events_are_sent_from_memory_until_it_is_back() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    let events = site.dir.path().join("edge/events");
    std::fs::write(&events, "no folder can be made here").unwrap();
    let _both = site.start_both();
    let exchange = |name: &str| {
        site.exchange(&hl7(name));
        collector.until(name, |reported| {
            reported
                .facts(fact::HL7_APPLICATION)
                .contains(&name)
                .then_some(())
        });
    };
    exchange("FAILING");
    site.reporting(|it| it.log_error.is_some());
    std::fs::remove_file(&events).unwrap();
    poll("the log is written", || {
        site.exchange(&hl7("FAILING"));
        events.exists().then_some(())
    });
    exchange("MENDED");
    until_logged(&site, b"MENDED");
    site.reporting(|it| it.log_error.is_none() && it.lost == 0);
    std::fs::remove_dir_all(&events).unwrap();
    exchange("DELETED");
    collector.until("its logs", |it| (it.check_logs() >= 2).then_some(()));
}

#[test]
#[ignore = "ci: real processes"]
fn a_collector_that_hangs_or_has_another_identity_hinders_nothing() {
    let site = Site::speaking("hl7");
    let collector = site.report_with("edge", "");
    collector.set(Mode::Hang);
    let (edge, _core) = site.start_both();
    collector.until("a report", |it| (it.reports > 0).then_some(()));
    site.exchange(&hl7("MON"));
    stop(edge);
    let other = Collector::start(&site.authority, "billing");
    let [right, wrong] = [&collector, &other].map(|it| it.address.to_string());
    site.edit("edge", &right, &wrong);
    let edge = site.start_edge();
    site.exchange(&hl7("MON"));
    site.reporting(|it| it.error.is_some());
    stop(edge);
    assert_eq!(other.until("its reports", |it| Some(it.reports)), 0);
    // Each stop has logged its counters.
    collector.set(Mode::Answer);
    site.edit("edge", &wrong, &right);
    let _edge = site.start_edge();
    collector.until_counted([2, 2 * hl7("MON").len(), 2 * ACK.len()]);
    collector.until("three starts", |reported| {
        (reported.starts() == [false; 3]).then_some(())
    });
}

/// Mutation: activity that was sent ahead of the backlog is not repeated.
#[test]
#[ignore = "ci: real processes"]
fn the_only_answer_of_a_device_is_not_lost_ahead_of_a_backlog() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    collector.set(Mode::Refuse);
    site.edit("edge", "service =", "from = [\"127.0.0.1\"]\nservice =");
    let _both = site.start_both();

    // More records than one report takes. That report is repeated until its answer arrives.
    for number in 0..2_000_u32 {
        site.refused_from(IpAddr::from((0x7f01_0001 + number).to_be_bytes()));
    }
    site.reporting(|it| it.backlog > 2_000);
    collector.set(Mode::LoseAnswer);

    let has_ended = |activity: &[v1::Activity]| {
        let answers = activity.last()?.answers.as_ref()?;
        (answers.closed && answers.accepted_age_ms.is_some()).then_some(())
    };
    site.exchange(&hl7("MON"));
    collector.until("early activity", |it| has_ended(&it.ignored_activity));

    collector.set(Mode::Answer);
    collector.until("the answer", |it| has_ended(&it.activity));
}

#[test]
#[ignore = "ci: real processes"]
fn a_successor_sends_what_its_predecessor_has_left() {
    let site = Site::speaking("hl7");
    let collector = site.report("edge");
    collector.set(Mode::Refuse);
    let (mut edge, _core) = site.start_both();
    let (mut device, mut server) = site.connect();
    pass(&mut device, &mut server, &hl7("OLD"));
    let _successor = Successor::of(&site, "edge");
    site.exchange(&hl7("NEW"));
    pass(&mut server, &mut device, ACK);
    drop((device, server));
    assert_eq!(
        poll("it ends", || edge.0.try_wait().unwrap()).code(),
        Some(0)
    );
    collector.set(Mode::Answer);
    collector.until_counted([2, 2 * hl7("OLD").len(), 2 * ACK.len()]);
    collector.until("both logs", |reported| {
        assert_eq!(
            (reported.check_logs(), reported.starts()),
            (2, vec![false; 2])
        );
        (reported.facts(fact::HL7_APPLICATION).len() == 2).then_some(())
    });
}
