//! Phrases that lists, diagnoses and reports share.

use std::sync::atomic::{AtomicBool, Ordering};

use common::text::first_of;
use common::time::timestamp;
use jiff::tz::TimeZone;

use crate::row::Peer;

/// Makes [`clock`] write the one format that a terminal shows, for the rest of this process.
pub fn show_whole_times() {
    SHOWS_WHOLE_TIMES.store(true, Ordering::Relaxed);
}

static SHOWS_WHOLE_TIMES: AtomicBool = AtomicBool::new(false);

/// A time in this machine's zone: `05:12` on the day of `now_ms`, otherwise with its date.
#[must_use]
pub fn clock(time_ms: u64, now_ms: u64) -> String {
    if SHOWS_WHOLE_TIMES.load(Ordering::Relaxed) {
        return common::local_time::local(time_ms);
    }
    let local = |ms| Some(timestamp(ms)?.to_zoned_datetime(TimeZone::system()));
    let Some(time) = local(time_ms) else {
        return "an unknown time".to_owned();
    };
    if local(now_ms).is_some_and(|now| now.date() == time.date()) {
        time.strftime("%H:%M").to_string()
    } else {
        time.strftime("%Y-%m-%d %H:%M").to_string()
    }
}

/// Vendor and model as one name, which has the vendor once.
#[must_use]
pub fn make(vendor: &str, model: &str) -> String {
    let brand = vendor.split_whitespace().next().unwrap_or_default();
    if model.to_lowercase().starts_with(&brand.to_lowercase()) {
        model.to_owned()
    } else {
        format!("{vendor} {model}").trim_end().to_owned()
    }
}

/// The first peers, each with its first kinds of message.
pub(crate) fn talks_to(peers: &[Peer]) -> String {
    let phrase = |peer: &Peer| {
        let kinds = peer.conversation.iter().flat_map(|it| &it.message_kinds);
        let label = peer.label();
        let parts = [&label].into_iter().chain(kinds.take(2));
        let parts: Vec<_> = parts.map(String::as_str).collect();
        parts.join(" ") + if peer.refused { " (refused)" } else { "" }
    };
    // By name, so that a column does not change with each message.
    let mut peers: Vec<_> = peers.iter().collect();
    peers.sort_by_key(|peer| (peer.conversation.is_none(), &peer.name));
    first_of(&peers.into_iter().map(phrase).collect::<Vec<_>>(), 2)
}
