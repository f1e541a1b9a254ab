//! The table of the segments in a router's kernel, and its copy for the next start.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::path::PathBuf;

use common::released_text::segment_script::is_segment_script;
use segments::nft;

use super::kernel::{run, run_nft, shell};
use crate::error::{Failure, Reason};

pub(crate) struct SegmentTable {
    path: Option<PathBuf>,
    /// What the file had at the start.
    saved: Option<String>,
    /// What the kernel is to have; `None` leaves it as it is.
    script: Option<String>,
    /// `None` until the orders are read.
    isolated: Option<BTreeSet<IpAddr>>,
    /// What this process has loaded last, and what the kernel listed then.
    loaded: Option<(String, Vec<u8>)>,
    /// The script that the file has.
    written: Option<String>,
}

impl SegmentTable {
    /// Loads the saved rules, or else tests that it may load any.
    pub(crate) fn open(path: Option<PathBuf>) -> Result<Self, Failure> {
        run("nft list tables\n")?;
        let saved = match path.as_ref().map(std::fs::read_to_string) {
            Some(Ok(script)) if is_segment_script(&script) => Some(script),
            Some(Ok(_)) => {
                let error = std::io::Error::other("it has something else; name a new file");
                return Err(Failure::io("the file of --out is not replaced", &error));
            }
            Some(Err(error)) if error.kind() != ErrorKind::NotFound => {
                return Err(Failure::io("cannot read the saved rules", &error));
            }
            Some(Err(_)) | None => None,
        };
        let mut table = Self {
            path,
            script: saved.clone(),
            written: saved.clone(),
            saved,
            isolated: None,
            loaded: None,
        };
        if let Err(failure) = table.ensure() {
            tracing::error!("{failure}");
        }
        Ok(table)
    }

    /// Without a script, only the isolated addresses change in the rules of the start.
    pub(crate) fn set(&mut self, script: Option<String>, isolated: BTreeSet<IpAddr>) {
        let former = self.saved.as_deref().unwrap_or_default();
        self.script = Some(script.unwrap_or_else(|| nft::with_isolation(former, &isolated)));
        self.isolated = Some(isolated);
    }

    /// Makes sure that the kernel has the rules, and the file too. If nft refuses them, the
    /// isolated addresses change all the same.
    pub(crate) fn ensure(&mut self) -> Result<(), Failure> {
        let Some(script) = self.script.clone() else {
            return Ok(());
        };
        let loaded = self.load(&script);
        if let Some(isolated) = self.isolated.as_ref().filter(|_| loaded.is_err()) {
            let former = self.loaded.as_ref().map_or("", |(it, _)| it.as_str());
            let fallback = nft::with_isolation(former, isolated);
            self.load(&fallback)?;
        }
        loaded
    }

    fn load(&mut self, script: &str) -> Result<(), Failure> {
        let list = || shell(&format!("nft list table {}\n", nft::TABLE)).map(|it| it.stdout);
        let is_loaded = match &self.loaded {
            Some((loaded, listing)) => loaded == script && *listing == list()?,
            None => false,
        };
        if !is_loaded {
            run_nft(script)?;
            let listing = list()?;
            if listing.is_empty() {
                let sentence = "the rules were removed as soon as they were loaded";
                return Err(Failure::new(Reason::NOT_APPLIED, sentence));
            }
            self.loaded = Some((script.to_owned(), listing));
            tracing::info!("firewall rules loaded");
        }
        let is_written = self.written.as_deref() == Some(script);
        if let Some(path) = self.path.as_ref().filter(|_| !is_written) {
            match sys::file::write_atomic(path, script.as_bytes(), 0o600) {
                Ok(()) => self.written = Some(script.to_owned()),
                Err(error) => {
                    tracing::error!("the rules are not saved for the next start: {error}");
                }
            }
        }
        Ok(())
    }
}
