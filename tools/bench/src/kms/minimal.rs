//! The least that a node must do before it answers with a key: have another node confirm that it
//! is the leader, and sync an audit record. Calls that wait together share both. It has no keys,
//! policies or Raft log, and runs in the process of the load.

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use super::disk::LINE_BYTES;
use super::echo::{Echo, HeldAnswer};
use super::load::Caller;
use super::pki::Pki;

/// More than the load has under way.
const CALLS_MAX: usize = 1_024;

/// Starts the leader, with its audit file in `dir`. If `follower` or the disk fails, so do all
/// calls.
///
/// # Errors
/// When no port is free, `follower` does not answer, or `dir` cannot be written.
pub fn start(runtime: &Runtime, pki: &Pki, follower: &Echo, dir: &Path) -> io::Result<Echo> {
    let (calls, unconfirmed) = mpsc::channel(CALLS_MAX);
    let (confirmed, unrecorded) = mpsc::channel(CALLS_MAX);
    let follower = runtime.block_on(follower.caller());
    let confirming = confirm(follower.map_err(io::Error::other)?, unconfirmed, confirmed);
    drop(sys::task::spawn_on(runtime.handle(), "quorum", confirming));
    let file = tempfile::tempfile_in(dir)?;
    std::thread::spawn(move || record(file, unrecorded));
    Echo::start(pki, Some(calls))
}

async fn confirm(
    mut follower: Caller,
    mut calls: mpsc::Receiver<HeldAnswer>,
    confirmed: mpsc::Sender<HeldAnswer>,
) {
    let mut batch = Vec::new();
    while calls.recv_many(&mut batch, CALLS_MAX).await > 0 && follower().await.is_ok() {
        for answer in batch.drain(..) {
            drop(confirmed.send(answer).await);
        }
    }
}

fn record(mut file: File, mut calls: mpsc::Receiver<HeldAnswer>) -> io::Result<()> {
    let mut batch = Vec::new();
    while calls.blocking_recv_many(&mut batch, CALLS_MAX) > 0 {
        file.write_all(&vec![b'x'; batch.len() * LINE_BYTES])?;
        sys::durable::sync_data(&file)?;
        for answer in batch.drain(..) {
            answer.send(()).ok();
        }
    }
    Ok(())
}
