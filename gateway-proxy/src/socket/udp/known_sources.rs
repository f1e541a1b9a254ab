//! The sources of persistent sessions, on their way between the ports of a process and its files.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// By the address of their listener.
pub(crate) type Sources = BTreeMap<SocketAddr, BTreeSet<SocketAddr>>;

/// Makes the listener open a session for this source, which has sent nothing to this process.
pub(crate) fn offer(listener: SocketAddr, source: SocketAddr) {
    let mut offered = lock(&OFFERED);
    let sources = offered.entry(listener).or_default();
    if sources.len() < crate::limits::ROUTES_MAX {
        sources.insert(source);
    }
}

pub(super) fn take_offered(listener: SocketAddr) -> BTreeSet<SocketAddr> {
    lock(&OFFERED).remove(&listener).unwrap_or_default()
}

pub(super) fn set_persistent(listener: SocketAddr, sources: BTreeSet<SocketAddr>) {
    lock(&PERSISTENT).insert(listener, sources);
}

/// Of all listeners that this process has read.
pub(crate) fn persistent() -> Sources {
    lock(&PERSISTENT).clone()
}

fn lock(sources: &Mutex<Sources>) -> MutexGuard<'_, Sources> {
    sources.lock().unwrap_or_else(PoisonError::into_inner)
}

static OFFERED: Mutex<Sources> = Mutex::new(BTreeMap::new());
static PERSISTENT: Mutex<Sources> = Mutex::new(BTreeMap::new());
