//! Groups and counts rows.

use inventory::{Row, State};
use serde::Serialize;

/// How many of some rows are devices in service, and how many have each notable state.
#[derive(Clone, Default, Serialize)]
pub(super) struct Counts {
    pub(super) devices: usize,
    pub(super) refused: usize,
    pub(super) failing: usize,
    pub(super) silent: usize,
    contained: usize,
    new: usize,
    unknown: usize,
}

impl Counts {
    pub(super) fn add(&mut self, row: &Row) {
        self.devices += usize::from(row.is_in_service());
        self.refused += usize::from(row.state == State::Refused);
        self.failing += usize::from(row.state == State::Failing);
        self.silent += usize::from(row.state == State::Silent);
        self.contained += usize::from(row.state == State::Contained);
        self.new += usize::from(row.is_new && row.is_in_service());
        self.unknown += usize::from(row.is_open_unknown());
    }
}

/// The first part of a row's location: `ICU-2` of `ICU-2, bed 4` and of `ICU-2/4`.
pub(crate) fn area(row: &Row) -> &str {
    let mut parts = row.place.split([',', '/', ';']).map(str::trim);
    parts.find(|part| !part.is_empty()).unwrap_or_default()
}

/// Whether it is neither revoked nor retired, nor a mistaken address that was corrected.
pub(super) fn is_in_use(row: &Row) -> bool {
    row.is_in_service() || row.is_open_unknown()
}
