//! The folders that a gateway recognises (ADR 0090), for itself and for `ward store`.

use std::path::Path;

use archive::reader::known_archive;
use common::confirmed_time::ConfirmedClock;
use common::known_store::{Found, KnownStore, StoreKind, StoreRecord};

use crate::config::{Config, RoleConfig};

#[must_use]
pub fn state(config: &Config) -> KnownStore {
    KnownStore {
        kind: StoreKind::State,
        home: config.identity_dir.clone(),
        dir: config.state_dir.clone(),
        // A gateway must serve, so it fills any folder. Only the id shows which one it is.
        survey: |_, _| Ok(Found::default()),
        has_traces: false,
    }
}

/// The archive that a core writes. With archiving off it is the last one, whose holds still count.
#[must_use]
pub fn archive(config: &Config) -> Option<KnownStore> {
    let RoleConfig::Core(core) = &config.role else {
        return None;
    };
    let home = &config.identity_dir;
    let at = |dir: &Path| KnownStore {
        // Only a core with an archive runs this clock.
        has_traces: ConfirmedClock::is_stored_in(&config.state_dir),
        ..known_archive(home, dir)
    };
    if let Some(settings) = &core.archive {
        return Some(at(&settings.dir));
    }

    // Without a record, only the settings may still name its folder.
    let named = at(core.archive_dir.as_deref().unwrap_or(home));
    match StoreRecord::load(StoreKind::Archive, home) {
        Ok(Some(record)) => record.known.was_used.then(|| at(&record.dir)),
        Ok(None) => named.has_traces.then_some(named),
        Err(_) => Some(named),
    }
}
