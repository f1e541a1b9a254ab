//! The store that a collector recognises (ADR 0090), for itself and for `ward store`.

use std::io;
use std::path::Path;

use common::error::Error;
use common::known_store::{Found, Known, KnownStore, StoreFault, StoreKind};
use common::reason::Reason;
use sys::store_thread::StoreThread;

use crate::config::Config;
use crate::store::{STORE_FILE, Store};

#[must_use]
pub fn known_store(config: &Config) -> KnownStore {
    store_at(&config.identity_dir, &config.data_dir)
}

/// Opens the store, unless its folder is missing or hangs: gateways delete the records that a
/// collector has acknowledged, and below a mount point those would be hidden later.
pub(crate) fn open(known: &KnownStore, bytes_max: u64) -> Result<Store, Error> {
    let refusal = |fault| Error::new(Reason::Storage, known.sentence(&fault));
    match known.check_on(&StoreThread::default()) {
        Err(fault @ (StoreFault::Missing | StoreFault::NoAnswer)) => return Err(refusal(fault)),
        // The folder is the right one, and has lost its file. A new file must not end the fault.
        Err(fault @ StoreFault::Older(_)) => {
            let removed = known.remove_id();
            removed.map_err(|error| refusal(fault).with_source(error))?;
        }
        Ok(_) | Err(StoreFault::Other | StoreFault::Unreadable(_)) => {}
    }

    let store = Store::open(&known.dir, bytes_max)?;
    if let Err(fault) = known.update() {
        tracing::error!("{}", known.sentence(&fault));
    }
    Ok(store)
}

fn store_at(home: &Path, dir: &Path) -> KnownStore {
    KnownStore {
        kind: StoreKind::Collector,
        home: home.to_owned(),
        dir: dir.to_owned(),
        survey,
        has_traces: false,
    }
}

fn survey(dir: &Path, _: &Known) -> io::Result<Found> {
    let has_data = dir.join(STORE_FILE).try_exists()?;
    Ok(Found {
        has_data,
        ids: Vec::new(),
        counts: [("the database".to_owned(), u64::from(has_data))].into(),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_missing_folder_stops_the_start_and_a_lost_file_remains_a_fault() {
        let home = tempfile::tempdir().unwrap();
        let known = store_at(home.path(), &home.path().join("disk"));
        let start = || open(&known, 1 << 20).map(drop);
        start().unwrap();

        let away = home.path().join("away");
        fs::rename(&known.dir, &away).unwrap();
        assert_eq!(start().unwrap_err().reason(), Reason::Storage);
        assert!(!known.dir.exists());

        fs::rename(&away, &known.dir).unwrap();
        fs::remove_file(known.dir.join(STORE_FILE)).unwrap();
        for _ in 0..2 {
            start().unwrap();
            assert_eq!(known.check(), Err(StoreFault::Other));
        }
    }
}
