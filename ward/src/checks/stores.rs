//! Whether the stores of a process are those that it has used.

use common::known_store::{KnownStore, StoreFault, StoreRecord};
use sys::store_thread::StoreThread;

use super::hanging::hangs;
use crate::report::Report;

/// Only warns: the process starts without this store, and must serve.
pub(super) fn report(report: &mut Report, store: &KnownStore) {
    if let Err(fault) = check(store) {
        let cause = store.kind.cause(store.dir.display(), &fault);
        report.warn(store.kind.to_string(), cause, store.kind.remedy_for(&fault));
    }
}

/// Judges a store that may hang.
pub(crate) fn check(store: &KnownStore) -> Result<StoreRecord, StoreFault> {
    if hangs(&store.dir) {
        return Err(StoreFault::NoAnswer);
    }
    store.check_on(&StoreThread::default())
}
