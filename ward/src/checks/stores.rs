//! Whether the stores of a process are those that it has used.

use common::known_store::KnownStore;

use crate::report::Report;

/// Only warns: the process starts without this store, and must serve.
pub(super) fn report(report: &mut Report, store: &KnownStore) {
    if let Err(fault) = store.check() {
        let cause = store.kind.cause(store.dir.display(), &fault);
        report.warn(store.kind.to_string(), cause, store.kind.remedy());
    }
}
