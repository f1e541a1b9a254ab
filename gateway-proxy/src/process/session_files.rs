//! The files from which an edge knows where devices receive a server's datagrams before they have
//! sent any: its own `udp-sessions.json`, and on a box what has arrived past the tunnel.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use common::backoff::Backoff;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::firewall::{StrayAnswers, read_json};
use crate::socket::udp::known_sources::{self, Sources};

/// Never ends.
pub(super) async fn follow(state_dir: &Path) {
    tokio::join!(
        restore_and_save(state_dir.join("udp-sessions.json")),
        offer_direct(StrayAnswers::direct_path(state_dir))
    );
}

async fn restore_and_save(path: PathBuf) {
    let mut saved: Sources = read_json(&path).unwrap_or_default();
    for (listener, sources) in &saved {
        for source in sources {
            known_sources::offer(*listener, *source);
        }
    }

    // Some devices use another port for each datagram, and a box may have a memory card.
    let mut pauses = Backoff::new(INTERVAL, SAVE_PAUSE_MAX);
    loop {
        sleep(INTERVAL).await;

        let mut current = saved.clone();
        current.extend(known_sources::persistent());
        current.retain(|_, sources| !sources.is_empty());
        if current == saved {
            continue;
        }

        match save(path.clone(), &current).await {
            Ok(()) => saved = current,
            Err(error) => tracing::warn!(%error, "cannot save udp-sessions.json; check the disk"),
        }
        sleep(pauses.next_pause()).await;
    }
}

async fn save(path: PathBuf, sources: &Sources) -> io::Result<()> {
    let bytes = serde_json::to_vec(sources)?;
    spawn_blocking(move || sys::file::write_atomic(&path, &bytes, 0o600)).await?
}

async fn offer_direct(path: PathBuf) {
    let mut known = StrayAnswers::default();
    loop {
        sleep(INTERVAL).await;

        if let Some(direct) = StrayAnswers::load(&path).filter(StrayAnswers::is_recent) {
            for answer in direct.since(&known) {
                known_sources::offer(answer.server, answer.device);
            }
            known = direct;
        }
    }
}

const INTERVAL: Duration = Duration::from_secs(1);
const SAVE_PAUSE_MAX: Duration = Duration::from_secs(600);
