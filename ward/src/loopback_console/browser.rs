//! Opens the console in a browser. Every user of a host can read command lines, so the browser gets
//! the name of a private file that redirects to the address, and not the address with its token.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use ring::rand::{SecureRandom, SystemRandom};

use crate::output::print_note;

/// That file; removed when this is dropped.
pub(crate) struct LaunchFile(PathBuf);

impl LaunchFile {
    /// Starts `program`. A failure is only a note: the address is printed too.
    pub(crate) fn open(program: &Path, url: &str) -> Option<Self> {
        let opened = Self::write(url).and_then(|file| start(program, &file.0).map(|()| file));
        let failed = |error: &io::Error| {
            let program = program.display();
            print_note(format_args!(
                "cannot start {program} ({error}); open the address in a browser"
            ));
        };
        opened.inspect_err(failed).ok()
    }

    fn write(url: &str) -> io::Result<Self> {
        let mut random = [0; 12];
        let filled = SystemRandom::new().fill(&mut random);
        filled.map_err(|_| io::Error::other("the system has no random bytes"))?;
        let path = std::env::temp_dir().join(format!("ward-console-{}.html", hex::encode(random)));
        let mut options = OpenOptions::new();
        let mut file = options
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        let written = Self(path);
        writeln!(
            file,
            "<!doctype html><title>Ward</title><meta http-equiv=refresh content=\"0;url={url}\">"
        )?;
        Ok(written)
    }
}

impl Drop for LaunchFile {
    fn drop(&mut self) {
        drop(std::fs::remove_file(&self.0));
    }
}

fn start(program: &Path, file: &Path) -> io::Result<()> {
    let mut child = Command::new(program)
        .arg(file)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C stops the console, and not the person's browser.
        .process_group(0)
        .spawn()?;
    let thread = std::thread::Builder::new().name("browser".to_owned());
    let waiting = thread.spawn(move || {
        if child.wait().is_ok_and(|status| !status.success()) {
            print_note("no browser was opened; open the address in one");
        }
    });
    waiting.map(drop)
}
