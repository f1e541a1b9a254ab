//! The ready file: scripts wait for it until everything is up.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::Serialize;

use super::running::Stack;
use crate::error::{Failure, Reason};
use crate::ports::local;

/// Where the file will be; it does not exist before everything is up.
pub(crate) struct ReadyFile {
    path: PathBuf,
}

/// What the file holds, as JSON.
#[derive(Serialize)]
struct Content<'a> {
    pid: u32,
    data_dir: &'a Path,
    routes: Vec<String>,
    /// The address of the collector; null without one.
    collector: Option<SocketAddr>,
}

impl ReadyFile {
    pub(crate) fn at(path: PathBuf) -> Result<Self, Failure> {
        let file = Self {
            path: std::path::absolute(&path)
                .map_err(|error| Failure::io(format!("cannot use {}", path.display()), &error))?,
        };
        if !file.path.parent().is_some_and(Path::is_dir) {
            let sentence = format!(
                "the folder of {} does not exist: make it first",
                path.display()
            );
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        Ok(file)
    }

    /// Writes the file, whole at once.
    pub(crate) fn write(&self, stack: &Stack) -> Result<(), Failure> {
        let plan = stack.plan();
        let collector = plan.collector().filter(|_| stack.has_collector());

        let content = Content {
            pid: std::process::id(),
            data_dir: plan.layout().root(),
            routes: plan
                .served_listeners()
                .iter()
                .map(|listener| listener.route.to_string())
                .collect(),
            collector: collector.map(|ports| local(ports.api)),
        };
        let text = serde_json::to_string(&content)
            .map_err(|error| Failure::new(Reason::INTERNAL, error.to_string()))?;
        sys::file::write_atomic(&self.path, format!("{text}\n").as_bytes(), 0o644)
            .map_err(|error| Failure::io("the ready file", &error))
    }

    /// Removes the file of an earlier run.
    pub(crate) fn remove(&self) -> Result<(), Failure> {
        match std::fs::remove_file(&self.path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                let what = format!("cannot remove {}", self.path.display());
                Err(Failure::io(what, &error))
            }
            Ok(()) | Err(_) => Ok(()),
        }
    }
}
