//! Reads the lines that FreeRADIUS writes for accounting requests (`deploy/freeradius/module`).
//!
//! FreeRADIUS begins a file each day. An older one is deleted when it has been read.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};
use std::net::IpAddr;
use std::path::Path;

use collector_api::v1::SwitchSession;
use segments::limits::SESSIONS_MAX;
use segments::vlan::{Mac, Sessions};
use serde::{Deserialize, Serialize};

use super::settings::Switch;

/// What was read so far.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Accounting {
    pub(super) sessions: Sessions,
    /// The Acct-Session-Id of each of them, and that of the session before it.
    session_ids: BTreeMap<Mac, [String; 2]>,
    /// How many bytes of each file were read, by its name.
    offsets: BTreeMap<String, u64>,
}

struct Record<'a> {
    status: &'a str,
    session_id: &'a str,
    /// `None` in a record about the switch itself, and for a login that has no MAC address.
    mac: Option<Mac>,
    session: SwitchSession,
    /// Later than `session.seen_ms` if the switch has had to repeat it.
    received_ms: u64,
}

impl Accounting {
    /// Reads the next lines. Returns the sessions that they have changed, in their order.
    pub(super) fn read(&mut self, folder: &Path) -> io::Result<Vec<(Mac, SwitchSession)>> {
        let names = file_names(folder)?;
        self.offsets.retain(|name, _| names.contains(name));

        let mut changed = Vec::new();
        for name in &names {
            if !self.read_file(folder, name, &mut changed)? {
                break;
            }
        }

        self.forget_oldest();
        Ok(changed)
    }

    /// Remembers where another host has seen an address, so that this outlasts that host and the
    /// collector. Returns the address, unless a later session of it is known.
    pub(super) fn adopt_port(&mut self, session: SwitchSession) -> Option<Mac> {
        let mac = Mac::parse(&session.mac)?;
        if self
            .sessions
            .0
            .get(&mac)
            .is_some_and(|own| own.seen_ms > session.seen_ms)
        {
            return None;
        }

        // The collector must prefer the original, which alone says what became of the session.
        let port = SwitchSession {
            seen_ms: session.seen_ms.saturating_sub(ADOPTED_AGE_MS),
            has_ended: true,
            vlan: 0,
            ..session
        };
        self.session_ids.remove(&mac);
        self.sessions.0.insert(mac.clone(), port);
        Some(mac)
    }

    /// The id of the session that a switch has reported for an address, unless that has ended.
    pub(super) fn session_id(&self, switch: &Switch, mac: &Mac) -> Option<String> {
        let session = self.sessions.0.get(mac)?;
        let [id, _] = self.session_ids.get(mac)?;

        (!session.has_ended && switch.is_called(&session.switch)).then(|| id.clone())
    }

    /// Comes after this state is stored. The newest two files stay, since a request of yesterday
    /// may still be written.
    pub(super) fn delete_read_files(&self, folder: &Path) -> io::Result<()> {
        for (name, offset) in self.offsets.iter().rev().skip(2) {
            let path = folder.join(name);
            let metadata = path.metadata()?;

            // With a clock that was wrong, the file in use need not have the last name.
            let is_idle = metadata
                .modified()?
                .elapsed()
                .is_ok_and(|it| it.as_secs() > IDLE_S);
            if is_idle && metadata.len() == *offset {
                std::fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Returns whether it has reached the end of the file.
    fn read_file(
        &mut self,
        folder: &Path,
        name: &str,
        changed: &mut Vec<(Mac, SwitchSession)>,
    ) -> io::Result<bool> {
        let mut file = File::open(folder.join(name))?;
        let mut offset = self.offsets.get(name).copied().unwrap_or(0);
        if offset > file.metadata()?.len() {
            offset = 0;
        }
        file.seek(SeekFrom::Start(offset))?;

        let mut reader = BufReader::new(file.take(READ_BYTES_MAX));
        let mut line = Vec::new();
        while reader.read_until(b'\n', &mut line)? > 0 {
            // FreeRADIUS is still writing an incomplete line. Only garbage is as long as a read.
            if !line.ends_with(b"\n") && line.len() as u64 != READ_BYTES_MAX {
                break;
            }

            offset += line.len() as u64;
            if let Some(record) = Record::parse(&String::from_utf8_lossy(&line)) {
                self.apply(record, changed);
            }
            line.clear();
        }

        self.offsets.insert(name.to_owned(), offset);
        Ok(reader.get_ref().limit() > 0)
    }

    fn apply(&mut self, record: Record<'_>, changed: &mut Vec<(Mac, SwitchSession)>) {
        let mut session = record.session;

        // The switch has restarted or stopped.
        if ["Accounting-On", "Accounting-Off"].contains(&record.status) {
            let all = self.sessions.0.iter_mut();
            for (mac, own) in all.filter(|(_, it)| it.switch == session.switch && !it.has_ended) {
                own.has_ended = true;
                own.seen_ms = session.seen_ms;
                changed.push((mac.clone(), own.clone()));
            }
            return;
        }

        let is_of_session = ["Start", "Interim-Update", "Alive", "Stop"].contains(&record.status);
        let Some(mac) = record.mac.filter(|_| is_of_session) else {
            return;
        };

        let [id, former_id] = self.session_ids.entry(mac.clone()).or_default();
        if let Some(known) = self.sessions.0.get(&mac) {
            let is_same = known.switch == session.switch && id == record.session_id;
            let is_former = former_id == record.session_id && record.status != "Start";

            // Records of the former session often arrive after the start of the new one.
            let was_delayed = (session.seen_ms + 1..=record.received_ms).contains(&known.seen_ms);
            if was_delayed || (!is_same && (is_former || (session.has_ended && !known.has_ended))) {
                return;
            }
            if is_same && record.status != "Start" {
                complete(&mut session, known);
            }
        }

        if id != record.session_id {
            *former_id = std::mem::replace(id, record.session_id.to_owned());
        }
        self.sessions.0.insert(mac.clone(), session.clone());
        changed.push((mac, session));
    }

    /// Phones invent addresses all the time, so wireless sessions go first.
    fn forget_oldest(&mut self) {
        if self.sessions.0.len() <= SESSIONS_MAX {
            return;
        }

        let all = self.sessions.0.iter();
        let mut by_value =
            Vec::from_iter(all.map(|(mac, it)| (!it.is_wireless, it.seen_ms, mac.clone())));
        by_value.sort();
        by_value.truncate(by_value.len() - SESSIONS_MAX * 9 / 10);

        for (_, _, mac) in by_value {
            self.sessions.0.remove(&mac);
            self.session_ids.remove(&mac);
        }
    }
}

impl<'a> Record<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let fields = Vec::from_iter(line.trim_end_matches('\n').split('\t').map(shortened));
        let [
            time,
            status,
            session_id,
            station,
            switch,
            port,
            port_type,
            vlan,
            address,
            delay,
        ] = fields[..]
        else {
            return None;
        };

        let mac = Mac::parse(station);
        let received_s = u64::from(time.parse::<u32>().ok()?);
        let seen_s = received_s.saturating_sub(delay.parse().unwrap_or(0));
        let session = SwitchSession {
            mac: mac.as_ref().map(Mac::to_string).unwrap_or_default(),
            switch: switch.to_owned(),
            port: physical_port(port),
            vlan: vlan.parse().ok().filter(|vlan| *vlan < 4095).unwrap_or(0),
            address: address
                .parse::<IpAddr>()
                .map(|it| it.to_string())
                .unwrap_or_default(),
            seen_ms: seen_s * 1000,
            has_ended: status == "Stop",
            is_wireless: port_type.starts_with("Wireless"),
        };

        Some(Self {
            status,
            session_id,
            mac,
            session,
            received_ms: received_s * 1000,
        })
    }
}

/// Later records of a session may leave out what its first one has stated.
fn complete(session: &mut SwitchSession, known: &SwitchSession) {
    if session.vlan == 0 {
        session.vlan = known.vlan;
    }
    if session.port.is_empty() {
        session.port.clone_from(&known.port);
    }
    if session.address.is_empty() {
        session.address.clone_from(&known.address);
    }
    session.is_wireless |= known.is_wireless;
}

/// Some switches put the VLAN into the name of a port, as in `slot=0;port=8;vlanid=120` or
/// `eth 0/0/8:4096.120`. Two hosts on it would then seem to have two ports.
fn physical_port(name: &str) -> String {
    let is_of_vlan = |part: &str| {
        part.split_once('=')
            .is_some_and(|(key, _)| key.to_lowercase().contains("vlan"))
    };
    let parts = Vec::from_iter(name.split(';').filter(|part| !is_of_vlan(part)));
    let port = parts.join(";");

    let is_number = |text: &str| text.parse::<u16>().is_ok();
    let has_tags = |rest: &str| {
        let tags = rest.split(' ').next().and_then(|tags| tags.split_once('.'));
        tags.is_some_and(|(outer, inner)| is_number(outer) && is_number(inner))
    };
    match port.split_once(':') {
        Some((interface, rest)) if has_tags(rest) => interface.to_owned(),
        Some(_) | None => port,
    }
}

fn shortened(field: &str) -> &str {
    &field[..field.floor_char_boundary(FIELD_BYTES_MAX)]
}

/// In the order of their days. The folder appears with the first record.
fn file_names(folder: &Path) -> io::Result<Vec<String>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?,
    };

    let mut names = Vec::new();
    for entry in entries {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.len() == 8 && name.bytes().all(|byte| byte.is_ascii_digit()) {
            names.push(name);
        }
    }
    names.sort();
    Ok(names)
}

const FIELD_BYTES_MAX: usize = 160;
/// At one time, so that a backlog delays no order.
const READ_BYTES_MAX: u64 = 4 << 20;
const ADOPTED_AGE_MS: u64 = 10_000;
const IDLE_S: u64 = 3600;

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    /// Appends a line of the address 02:00:00:00:00:01, and returns its session as it is then.
    fn after(log: &mut (Accounting, tempfile::TempDir), text: &str) -> Option<(String, u32, bool)> {
        let (accounting, folder) = log;
        let file = File::options()
            .create(true)
            .append(true)
            .open(folder.path().join("20270109"));
        file.unwrap().write_all(text.as_bytes()).unwrap();

        accounting.read(folder.path()).unwrap();
        let session = accounting.sessions.0.values().next()?;
        Some((session.port.clone(), session.vlan, session.has_ended))
    }

    fn line(status: &str, id: &str, port: &str, vlan: &str) -> String {
        format!("1800000000\t{status}\t{id}\t0200.0000.0001\tsw\t{port}\tEthernet\t{vlan}\t\t0\n")
    }

    fn log() -> (Accounting, tempfile::TempDir) {
        (Accounting::default(), tempfile::tempdir().unwrap())
    }

    #[test]
    fn the_late_end_of_a_former_session_does_not_end_the_new_one() {
        let log = &mut log();
        after(log, &line("Start", "a", "7", "30"));
        after(log, &line("Start", "b", "7", "666"));

        assert_eq!(
            after(log, &line("Stop", "a", "7", "30")),
            Some(("7".into(), 666, false))
        );
        assert_eq!(
            after(log, &line("Stop", "b", "", "")),
            Some(("7".into(), 666, true))
        );
    }

    #[test]
    fn a_late_record_does_not_undo_a_newer_one() {
        let log = &mut log();
        let in_quarantine = Some(("7".into(), 666, false));
        after(log, &line("Start", "a", "7", "30"));
        after(log, &line("Start", "b", "7", "666"));

        assert_eq!(
            after(log, &line("Interim-Update", "a", "7", "30")),
            in_quarantine
        );
        let repeated = line("Stop", "b", "7", "30").replace("\t0\n", "\t120\n");
        assert_eq!(after(log, &repeated), in_quarantine);

        let after_a_clock_was_set_back = line("Start", "c", "7", "30").replace("18", "17");
        assert_eq!(
            after(log, &after_a_clock_was_set_back),
            Some(("7".into(), 30, false))
        );
    }

    #[test]
    fn the_vlan_is_no_part_of_a_port() {
        for (name, expected) in [
            (
                "slot=0;subslot=0;port=8;vlanid=120;vlanid2=3",
                "slot=0;subslot=0;port=8",
            ),
            ("eth 0/0/8:4096.120 0/0/0/0/0/0", "eth 0/0/8"),
            ("GigabitEthernet1/0/7", "GigabitEthernet1/0/7"),
            ("1:12", "1:12"),
        ] {
            assert_eq!(physical_port(name), expected);
        }
    }

    #[test]
    fn a_new_session_does_not_inherit_the_vlan_of_the_former_one() {
        let log = &mut log();
        after(log, &line("Start", "a", "7", "666"));

        assert_eq!(
            after(log, &line("Start", "b", "7", "guests")),
            Some(("7".into(), 0, false))
        );
    }

    #[test]
    fn a_restart_of_the_switch_ends_its_sessions() {
        let log = &mut log();
        after(log, &line("Start", "a", "7", "30"));

        let restart = "1800000009\tAccounting-On\t\t\tsw\t\t\t\t\t\n";
        assert_eq!(after(log, restart), Some(("7".into(), 30, true)));
    }

    #[test]
    fn garbage_is_skipped_and_an_incomplete_line_waits() {
        let log = &mut log();
        let whole = line("Start", "a", "7", "30");

        assert_eq!(after(log, &format!("\0\0\0\n\t\t\n{}", &whole[..40])), None);
        assert_eq!(after(log, &whole[40..]), Some(("7".into(), 30, false)));
    }
}
