//! Follows the name of a log through its rotations.
//!
//! It stores no position: a start reads the whole file, and the copy that logrotate has last made.
//! The collector takes lines in any order and any number of times.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use super::open_log::{Backlog, OpenLog, PART_BYTES};
use super::parts::Parts;
use crate::output::print_note;

pub(super) struct Tail {
    path: PathBuf,
    /// The files that have had the name, the latest last; each with when it last had new lines or
    /// the name.
    logs: VecDeque<(OpenLog, Instant)>,
    backlogs: VecDeque<Backlog>,
    is_missing: bool,
}

impl Tail {
    /// The file may be missing, but not unreadable.
    pub(super) fn open(path: &Path, now: Instant) -> io::Result<Self> {
        let mut tail = Self {
            path: path.to_owned(),
            logs: VecDeque::new(),
            backlogs: VecDeque::new(),
            is_missing: false,
        };
        if let Err(error) = tail.open_latest(now)
            && error.kind() != ErrorKind::NotFound
        {
            return Err(error);
        }
        tail.add_rotated_copy();
        Ok(tail)
    }

    /// Opens the file that has the name now, so that it can be read after its own rotation.
    pub(super) fn check_rotation(&mut self, now: Instant) {
        let opened = self.open_latest(now);
        let was_missing = std::mem::replace(&mut self.is_missing, opened.is_err());
        match opened {
            Err(error) if !was_missing => self.note(&format!("{error}; waiting for it")),
            Ok(()) if was_missing => self.note("it can be read now"),
            Ok(()) | Err(_) => {}
        }
    }

    /// The next lines that were appended, those of a renamed file first.
    pub(super) fn read_new(&mut self, now: Instant) -> io::Result<Option<Vec<u8>>> {
        self.check_rotation(now);
        let mut index = 0;
        while index < self.logs.len() {
            // The writer has changed to a later file only when that has content.
            let mut later = self.logs.iter().skip(index + 1);
            let is_replaced = later.any(|(log, _)| log.has_content());
            let (log, active) = &mut self.logs[index];
            let is_closed = is_replaced && now.duration_since(*active) >= RENAMED_IDLE_MAX;
            let Some(content) = log.read(is_closed)? else {
                self.note("it was cut; reading it from its beginning");
                self.add_rotated_copy();
                return Ok(None);
            };
            if !is_replaced || !content.is_empty() {
                *active = now;
            }
            if self.backlogs.len() < BACKLOGS_MAX {
                self.backlogs.extend(log.skip_to_end()?);
            }
            if is_closed && content.is_empty() && log.unread_bytes == 0 {
                self.logs.remove(index);
            } else if let Some(rows) = rows(content) {
                return Ok(Some(rows));
            } else {
                index += 1;
            }
        }
        Ok(None)
    }

    /// The next lines that were left for later.
    pub(super) fn read_backlog(&mut self) -> Option<Vec<u8>> {
        let mut backlog = self.backlogs.pop_front()?;
        let part = backlog.parts.read(PART_BYTES);
        let part = part.inspect_err(|error| self.note_loss(error)).ok()?;
        if backlog.parts.is_cut_off {
            self.note_loss(&"its compressed copy is cut off");
        }
        if !part.is_last {
            let read = part.content.len() as u64;
            backlog.unread_bytes = backlog.unread_bytes.saturating_sub(read);
            self.backlogs.push_front(backlog);
        }
        rows(part.content)
    }

    /// It is 0 only if all whole lines were read.
    pub(super) fn behind_bytes(&self) -> u64 {
        let of_logs = self.logs.iter().map(|(log, _)| log.unread_bytes);
        let of_backlogs = self.backlogs.iter().map(|it| it.unread_bytes.max(1));
        of_logs.chain(of_backlogs).sum()
    }

    fn open_latest(&mut self, now: Instant) -> io::Result<()> {
        // Opening a pipe would wait for its writer.
        let metadata = std::fs::metadata(&self.path)?;
        if !metadata.is_file() {
            let message = "it is no regular file: name the log, such as eve.json or conn.log";
            return Err(io::Error::new(ErrorKind::InvalidData, message));
        }
        let id = (metadata.dev(), metadata.ino());
        if self.logs.back().is_some_and(|(log, _)| log.id == id) {
            return Ok(());
        }
        let log = OpenLog::new(File::open(&self.path)?)?;
        if self.logs.len() == LOGS_MAX {
            self.logs.pop_front();
            self.note_loss(&"it was rotated too often while nothing could be sent");
        }
        self.logs.push_back((log, now));
        Ok(())
    }

    /// It has what was written just before a cut, or while this process did not run.
    fn add_rotated_copy(&mut self) {
        for suffix in [".1", ".1.gz"] {
            let mut path = self.path.clone().into_os_string();
            path.push(suffix);
            if !Path::new(&path).is_file() {
                continue;
            }
            let backlog = File::open(path).and_then(|file| {
                Ok(Backlog {
                    unread_bytes: file.metadata()?.len(),
                    parts: Parts::open(Box::new(file))?,
                })
            });
            match backlog {
                Ok(_) if self.backlogs.len() >= 2 * BACKLOGS_MAX => {
                    self.note_loss(&"it is written faster than it can be sent");
                }
                Ok(backlog) => self.backlogs.push_back(backlog),
                // It was compressed just now.
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                Err(error) => self.note_loss(&error),
            }
            return;
        }
    }

    fn note_loss(&self, why: &dyn std::fmt::Display) {
        self.note(&format!(
            "older lines are missing ({why}); import the rotated files"
        ));
    }

    fn note(&self, text: &str) {
        print_note(format!("{}: {text}", self.path.display()));
    }
}

/// `None` if it has only headers and empty lines. The zeros of a hole end a line.
fn rows(mut content: Vec<u8>) -> Option<Vec<u8>> {
    for byte in content.iter_mut().filter(|byte| **byte == 0) {
        *byte = b'\n';
    }
    let mut lines = content.trim_ascii().split(|byte| *byte == b'\n');
    let has_row = lines.any(|line| !line.trim_ascii().is_empty() && !line.starts_with(b"#"));
    has_row.then_some(content)
}

/// After this time without a line, a renamed file is closed, so that its space can be freed.
const RENAMED_IDLE_MAX: Duration = Duration::from_secs(300);
/// Open files: ten days of Zeek's hourly rotation.
const LOGS_MAX: usize = 240;
const BACKLOGS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use std::fs;
    use std::io::{Read, Write};
    use std::os::unix::fs::{FileExt, symlink};

    use tempfile::TempDir;

    use super::*;

    struct Followed {
        dir: TempDir,
        tail: Tail,
        now: Instant,
    }

    impl Followed {
        fn new(name: &str, files: &[(&str, &[u8])]) -> Self {
            let dir = tempfile::tempdir().unwrap();
            let now = sys::clock::monotonic();
            for (name, content) in files {
                fs::write(dir.path().join(name), content).unwrap();
            }
            let tail = Tail::open(&dir.path().join(name), now).unwrap();
            Self { dir, tail, now }
        }

        fn path(&self, name: &str) -> PathBuf {
            self.dir.path().join(name)
        }

        fn append(&self, name: &str, text: &str) {
            let file = File::options()
                .create(true)
                .append(true)
                .open(self.path(name));
            file.unwrap().write_all(text.as_bytes()).unwrap();
        }

        /// The lines of each part that would be sent.
        fn parts(&mut self) -> Vec<Vec<String>> {
            let mut parts = Vec::new();
            loop {
                let new = self.tail.read_new(self.now).unwrap();
                let was_idle = new.is_none() && self.tail.behind_bytes() == 0;
                for part in new.into_iter().chain(self.tail.read_backlog()) {
                    assert!(part.len() as u64 <= 2 * PART_BYTES);
                    let text = String::from_utf8(part).unwrap();
                    let lines = text.lines().filter(|line| !line.is_empty());
                    parts.push(lines.map(str::to_owned).collect());
                }
                if was_idle {
                    return parts;
                }
            }
        }

        fn lines(&mut self) -> String {
            self.parts().concat().join(" ")
        }
    }

    #[test]
    fn a_missing_file_and_the_end_of_a_line_are_waited_for() {
        let mut log = Followed::new("log", &[]);
        assert_eq!(log.lines(), "");
        log.append("log", "one\ntw");
        assert_eq!(log.lines(), "one");
        log.append("log", "o\n");
        assert_eq!(log.lines(), "two");
        fs::remove_file(log.path("log")).unwrap();
        assert_eq!(log.lines(), "");
        log.append("log", "three\n");
        assert_eq!(log.lines(), "three");
    }

    #[test]
    fn a_renamed_file_is_read_until_its_writer_has_left_it() {
        let mut log = Followed::new("log", &[("log", b"one\n")]);
        fs::rename(log.path("log"), log.path("old")).unwrap();
        log.append("log", "");
        assert_eq!(log.lines(), "one");
        log.now += 2 * RENAMED_IDLE_MAX;
        assert_eq!(log.lines(), "");
        log.append("old", "two\nlast");
        log.append("log", "three\n");
        assert_eq!(log.lines(), "two three");
        log.now += RENAMED_IDLE_MAX;
        assert_eq!(log.lines(), "last");
        log.now += RENAMED_IDLE_MAX;
        assert_eq!((log.lines().as_str(), log.tail.logs.len()), ("", 1));
    }

    #[test]
    fn files_that_are_rotated_while_nothing_is_sent_are_read_afterwards() {
        let mut log = Followed::new("log", &[]);
        for line in ["one\n", "two\n", "three\n"] {
            log.append("log", line);
            log.tail.check_rotation(log.now);
            fs::remove_file(log.path("log")).unwrap();
        }
        log.now += 2 * RENAMED_IDLE_MAX;
        assert_eq!(log.lines(), "one two three");
    }

    #[test]
    fn a_cut_is_noticed_also_when_the_file_has_grown_again_and_its_copy_is_read() {
        let mut log = Followed::new("log", &[("log", b"one\n")]);
        assert_eq!(log.lines(), "one");
        fs::write(log.path("log"), "two\nsix\n").unwrap();
        assert_eq!(log.lines(), "two six");
        log.append("log", "late\n");
        fs::copy(log.path("log"), log.path("log.1")).unwrap();
        fs::write(log.path("log"), "new\n").unwrap();
        assert_eq!(log.lines(), "two six late new");
    }

    #[test]
    fn a_start_reads_the_compressed_copy_too() {
        let mut packed = Vec::new();
        let mut encoder = flate2::read::GzEncoder::new(&b"old\n"[..], Default::default());
        encoder.read_to_end(&mut packed).unwrap();
        let mut log = Followed::new("log", &[("log", b"new\n"), ("log.1.gz", &packed[..])]);
        assert_eq!(log.lines(), "new old");
    }

    #[test]
    fn each_part_has_the_header_of_its_file_when_a_linked_folder_changes() {
        let mut log = Followed::new("current/log", &[]);
        for folder in ["a", "b"] {
            fs::create_dir(log.path(folder)).unwrap();
            symlink(folder, log.path("link")).unwrap();
            fs::rename(log.path("link"), log.path("current")).unwrap();
            log.append("current/log", &format!("#path\tconn\n#fields\t{folder}\n"));
            assert_eq!(log.lines(), "");
            log.append("current/log", "1\n");
            assert_eq!(log.lines(), format!("#fields\t{folder} 1"));
            log.append("current/log", "#close\t2024\n");
            assert_eq!(log.lines(), "");
        }
        log.append("current/log", "#fields\tc\n");
        assert_eq!(log.lines(), "");
        log.append("current/log", "2\n");
        assert_eq!(log.lines(), "#fields\tc 2");
    }

    #[test]
    fn a_hole_and_an_endless_line_cost_no_other_line() {
        let mut log = Followed::new("log", &[("log", b"cut")]);
        let file = File::options().write(true).open(log.path("log")).unwrap();
        file.write_all_at(b"one\n", PART_BYTES + 9).unwrap();
        assert_eq!(log.lines(), "cut one");
        log.append("log", &"x".repeat(2 * PART_BYTES as usize + 9));
        assert_eq!(log.lines(), "x".repeat(16));
        log.append("log", "x\ntwo\n");
        assert_eq!(log.lines(), "two");
    }

    #[test]
    fn the_newest_line_does_not_wait_for_a_backlog_and_each_line_is_read_once() {
        let filler = "x".repeat(4_000);
        let lines: Vec<_> = (0..5_000).map(|it| format!("{it:04}{filler}")).collect();
        let text = format!("#fields\tts\n{}\n", lines.join("\n"));
        let mut log = Followed::new("log", &[("log", text.as_bytes())]);
        assert_eq!(log.tail.behind_bytes(), text.len() as u64);
        let parts = log.parts();
        assert!(parts.len() > 3 && parts[2].last() == lines.last());
        assert!(parts.iter().all(|part| part[0] == "#fields\tts"));
        let mut read: Vec<_> = parts.iter().flat_map(|part| &part[1..]).collect();
        read.sort();
        assert!(read.into_iter().eq(&lines));
    }

    #[test]
    fn what_is_no_growing_log_is_refused() {
        for content in [&b"\x1f\x8b\x08"[..], b"<?xml ", b"{\"nftables\": []}"] {
            let mut log = Followed::new("log", &[("log", content)]);
            let error = log.tail.read_new(log.now).unwrap_err();
            assert!(error.to_string().contains("without --follow"), "{error}");
            assert!(Tail::open(log.dir.path(), log.now).is_err());
        }
    }
}
