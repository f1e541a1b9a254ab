//! Checks `[archive]`: how segments are cut, and how long each device's objects are stored.

use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use std::path::Path;
use std::time::Duration;

use archive::writer::{
    Adoption, ExpectedNames, FailMode, RetentionRule, RetentionRules, UploadSettings, WriterConfig,
};
use common::ids::DeviceId;
use envelope::segment::RootHash;

use super::file::{self, ArchiveMode};
use super::{ConfigError, archive_store, at_most, meaningless, parse};

/// What a number may be. A segment is read as a whole when it is indexed, and goes as a whole.
const SEGMENT_MIB: RangeInclusive<u64> = 1..=1_024;
const SEGMENT_MINUTES: RangeInclusive<u64> = 1..=10_080;
const CAPACITY_GIB: RangeInclusive<u64> = 1..=16 * 1_024 * 1_024;
const RETENTION_DAYS: RangeInclusive<u64> = 1..=36_500;

/// The settings of the archive; none where it is off. What is written is checked all the same.
pub(super) fn archive(
    written: Option<&file::Archive>,
) -> Result<Option<WriterConfig>, ConfigError> {
    let Some(written) = written else {
        return Ok(None);
    };
    let mut settings = WriterConfig::new(&written.dir);
    if let Some(mib) = within("segment_mib", written.segment_mib, &SEGMENT_MIB)? {
        settings.segment_bytes = mib * MIB;
    }
    if let Some(minutes) = within("segment_minutes", written.segment_minutes, &SEGMENT_MINUTES)? {
        settings.segment_age = Duration::from_secs(minutes * 60);
    }
    settings.direct_io = written.direct_io.unwrap_or(settings.direct_io);
    settings.rules = rules(written)?;
    settings.sign_with = written.sign_with.clone();
    if written.sign_with.as_ref().is_some_and(String::is_empty) {
        let message = "cannot be empty; leave it out, or name a key that signs".into();
        return meaningless("archive.sign_with".into(), message);
    }
    settings.upload = store(written.store.as_ref(), &written.dir)?;
    Ok((written.mode == ArchiveMode::On).then_some(settings))
}

/// The settings of the archives in `[[archive.adopt]]`.
pub(super) fn adopted(written: Option<&file::Archive>) -> Result<Vec<WriterConfig>, ConfigError> {
    let Some(written) = written.filter(|it| !it.adopted.is_empty()) else {
        return Ok(Vec::new());
    };
    if written.mode != ArchiveMode::On {
        return meaningless("archive.adopt".into(), "needs mode = \"on\"".into());
    }
    at_most(written.adopted.len(), "archive.adopt")?;

    let url_of = |store: &file::ArchiveStore| store.location()?.name();
    let mut dirs = HashSet::from([&written.dir]);
    let mut urls: HashSet<_> = written.store.iter().map(url_of).collect();
    let mut all = Vec::new();
    for (at, adopted) in written.adopted.iter().enumerate() {
        let has_own_store = adopted.store.iter().all(|store| urls.insert(url_of(store)));
        if !dirs.insert(&adopted.dir) || !has_own_store {
            let message = "each archive needs a folder and a url of its own".into();
            return meaningless(format!("archive.adopt[{at}]"), message);
        }

        let mut settings = WriterConfig::new(&adopted.dir);
        settings.rules = RetentionRules {
            capacity_bytes: None,
            ..rules(written)?
        };
        settings.sign_with = written.sign_with.clone();
        settings.upload = store(adopted.store.as_ref(), &adopted.dir)?;
        settings.adoption = Some(Adoption {
            accepts_loss: adopted.accept_loss == Some(true),
        });
        all.push(settings);
    }
    Ok(all)
}

pub(super) fn root_hash(written: Option<&file::Archive>) -> RootHash {
    match written.and_then(|archive| archive.root_hash) {
        Some(file::RootHash::Blake3) => RootHash::Blake3,
        Some(file::RootHash::Sha256) => RootHash::Sha256,
        None => RootHash::fastest(),
    }
}

fn store(
    written: Option<&file::ArchiveStore>,
    archive: &Path,
) -> Result<Option<UploadSettings>, ConfigError> {
    let Some(written) = written else {
        return Ok(None);
    };
    let local_retention = retention("store.keep_local_days", written.local_retention_days)?;
    archive_store::check(written, archive, local_retention).map(Some)
}

fn rules(written: &file::Archive) -> Result<RetentionRules, ConfigError> {
    let others = RetentionRule {
        period: retention("keep_days", written.retention_days)?,
        // The capacity of the archive is that of all devices together.
        capacity_bytes: None,
        fail_mode: written.fail_mode.map_or(FailMode::Gap, fail_mode),
        durable: written.durable.unwrap_or(false),
        omits_payloads: false,
    };
    no_gap("fail_mode", written.fail_mode, others.durable)?;
    at_most(written.devices.len(), "archive.device")?;
    let mut devices = HashMap::new();
    let mut names = ExpectedNames::default();
    for (at, device) in written.devices.iter().enumerate() {
        let field = |name: &str| format!("device[{at}].{name}");
        let id: DeviceId = parse(&format!("archive.{}", field("id")), &device.id)?;
        let rule = device_rule(device, &others, field)?;
        if let Some(own) = &device.names {
            if own.is_empty()
                || own
                    .iter()
                    .any(|name| name.trim() != name || name.is_empty())
            {
                let message = "write names without blanks around them, or leave it out".into();
                return meaningless(format!("archive.{}", field("names")), message);
            }
            names.add(&device.id, own.clone());
        }
        if devices.insert(id.as_str().to_owned(), rule).is_some() {
            let message = format!("{id} has another [[archive.device]]; merge them");
            return meaningless(format!("archive.{}", field("id")), message);
        }
    }
    Ok(RetentionRules {
        capacity_bytes: capacity("capacity_gib", written.capacity_gib)?,
        others,
        devices,
        names,
    })
}

/// `field` gives the name of one of the device's settings below `[archive]`.
fn device_rule(
    device: &file::DeviceArchive,
    others: &RetentionRule,
    field: impl Fn(&str) -> String,
) -> Result<RetentionRule, ConfigError> {
    let rule = RetentionRule {
        period: retention(&field("keep_days"), device.retention_days)?.or(others.period),
        capacity_bytes: capacity(&field("capacity_gib"), device.capacity_gib)?,
        fail_mode: device.fail_mode.map_or(others.fail_mode, fail_mode),
        durable: device.durable.unwrap_or(others.durable),
        omits_payloads: device.payloads == Some(false),
    };
    if !rule.omits_payloads {
        no_gap(&field("fail_mode"), device.fail_mode, rule.durable)?;
        return Ok(rule);
    }

    let needing_payloads = [
        ("durable", device.durable == Some(true)),
        ("fail_mode", device.fail_mode == Some(file::FailMode::Stop)),
        ("names", device.names.is_some()),
    ];
    if let Some((name, _)) = needing_payloads.into_iter().find(|(_, is_set)| *is_set) {
        let message = "has no effect with `payloads = false`; remove one of the two".into();
        return meaningless(format!("archive.{}", field(name)), message);
    }

    // It has nothing to wait for, whatever `[archive]` sets for the others.
    Ok(RetentionRule {
        fail_mode: FailMode::Gap,
        durable: false,
        ..rule
    })
}

/// What must be durable before the reply cannot be left out where there is no room.
fn no_gap(field: &str, written: Option<file::FailMode>, durable: bool) -> Result<(), ConfigError> {
    if durable && written == Some(file::FailMode::Gap) {
        let message = "a durable device is blocked while the archive is full; write \"stop\", or \
            leave it out";
        return meaningless(format!("archive.{field}"), message.into());
    }
    Ok(())
}

fn fail_mode(written: file::FailMode) -> FailMode {
    match written {
        file::FailMode::Gap => FailMode::Gap,
        file::FailMode::Stop => FailMode::Stop,
    }
}

fn retention(field: &str, days: Option<u64>) -> Result<Option<Duration>, ConfigError> {
    let days = within(field, days, &RETENTION_DAYS)?;
    Ok(days.map(|days| Duration::from_secs(days * 24 * 60 * 60)))
}

fn capacity(field: &str, gib: Option<u64>) -> Result<Option<u64>, ConfigError> {
    let gib = within(field, gib, &CAPACITY_GIB)?;
    Ok(gib.map(|gib| gib * 1_024 * MIB))
}

fn within(
    field: &str,
    number: Option<u64>,
    range: &RangeInclusive<u64>,
) -> Result<Option<u64>, ConfigError> {
    match number {
        Some(number) if !range.contains(&number) => meaningless(
            format!("archive.{field}"),
            format!(
                "cannot be {number}; write {} to {}",
                range.start(),
                range.end()
            ),
        ),
        number => Ok(number),
    }
}

const MIB: u64 = 1_024 * 1_024;

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Option<WriterConfig>, ConfigError> {
        let text = format!("mode = \"on\"\ndir = \"/a\"\n{text}");
        archive(Some(&toml::from_str(&text).unwrap()))
    }

    #[test]
    fn a_device_has_the_common_settings_unless_it_has_its_own() {
        let settings = read(
            r#"
segment_mib = 64
segment_minutes = 5
capacity_gib = 100
keep_days = 30
fail_mode = "stop"
[[device]]
id = "ct-1"
capacity_gib = 10
keep_days = 3650
[[device]]
id = "mon-1"
fail_mode = "gap"
"#,
        );
        let WriterConfig {
            rules,
            segment_bytes,
            segment_age,
            ..
        } = settings.unwrap().unwrap();
        assert_eq!((segment_bytes, segment_age.as_secs()), (64 << 20, 300));
        assert_eq!(rules.capacity_bytes, Some(100 << 30));
        let days = |days: u64| Some(Duration::from_secs(days * 86_400));
        let rule = |period, capacity_bytes, fail_mode| RetentionRule {
            period,
            capacity_bytes,
            fail_mode,
            durable: false,
            omits_payloads: false,
        };
        assert_eq!(*rules.of("x"), rule(days(30), None, FailMode::Stop));
        assert_eq!(
            *rules.of("ct-1"),
            rule(days(3_650), Some(10 << 30), FailMode::Stop)
        );
        assert_eq!(*rules.of("mon-1"), rule(days(30), None, FailMode::Gap));
    }

    #[test]
    fn a_device_without_payloads_never_waits_for_the_archive() {
        let text = "keep_days = 1\ndurable = true\nfail_mode = \"stop\"\n\
                    [[device]]\nid = \"ct-1\"\npayloads = false\n";
        let expected = RetentionRule {
            period: Some(Duration::from_hours(24)),
            omits_payloads: true,
            ..RetentionRule::default()
        };
        for own in ["", "fail_mode = \"gap\"", "durable = false"] {
            let rules = read(&format!("{text}{own}")).unwrap().unwrap().rules;
            assert_eq!(*rules.of("ct-1"), expected, "{own}");
            assert!(!rules.of("mon-1").omits_payloads);
        }

        for (name, value) in [
            ("durable", "true"),
            ("fail_mode", "\"stop\""),
            ("names", "[\"CT\"]"),
        ] {
            let refused = read(&format!("{text}{name} = {value}")).unwrap_err();
            let start = format!("archive.device[0].{name}: has no effect");
            assert!(refused.to_string().starts_with(&start), "{refused}");
        }
    }

    #[test]
    fn the_root_hash_is_the_fastest_unless_it_is_set() {
        for (line, expected) in [
            ("", RootHash::fastest()),
            ("root_hash = \"blake3\"", RootHash::Blake3),
            ("root_hash = \"sha256\"", RootHash::Sha256),
        ] {
            let text = format!("mode = \"on\"\ndir = \"/a\"\n{line}");
            assert_eq!(root_hash(Some(&toml::from_str(&text).unwrap())), expected);
        }
    }

    #[test]
    fn meaningless_values_are_refused_with_their_field() {
        for (text, field) in [
            ("segment_mib = 0", "archive.segment_mib"),
            ("segment_minutes = 20000", "archive.segment_minutes"),
            ("keep_days = 0", "archive.keep_days"),
            ("capacity_gib = 0", "archive.capacity_gib"),
            ("durable = true\nfail_mode = \"gap\"", "archive.fail_mode"),
            ("sign_with = \"\"", "archive.sign_with"),
            ("[store]\nurl = \"ward/a\"", "archive.store.url"),
            (
                "[store]\nurl = \"s3://a/b\"\nfolder = \"/c\"",
                "archive.store",
            ),
            ("[store]\nfolder = \"c\"", "archive.store.folder"),
            (
                "[store]\nfolder = \"/c\"\nkeep_local_days = 1",
                "archive.store.keep_local_days",
            ),
            (
                "[store]\nurl = \"s3://ward/a\"\nkeep_local_days = 0",
                "archive.store.keep_local_days",
            ),
            ("[[device]]\nid = \"a b\"", "archive.device[0].id"),
            (
                "[[device]]\nid = \"a\"\nnames = [\"\"]",
                "archive.device[0].names",
            ),
            (
                "[[device]]\nid = \"a\"\nkeep_days = 0",
                "archive.device[0].keep_days",
            ),
            (
                "[[device]]\nid = \"a\"\n[[device]]\nid = \"a\"",
                "archive.device[1].id",
            ),
        ] {
            let refused = read(text).unwrap_err().to_string();
            assert!(refused.starts_with(&format!("{field}: ")), "{refused}");
        }
    }
}
