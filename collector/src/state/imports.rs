//! Stores the hosts of another tool's file.

use collector_api::v1::{ImportSightingsRequest, ImportSightingsResponse};
use common::error::Error;

use super::Collector;
use crate::discovery::import;
use crate::model::Changes;

impl Collector {
    /// Returns when the hosts are on disk. The file is read before reports have to wait.
    pub(crate) fn import(
        &self,
        request: &ImportSightingsRequest,
    ) -> Result<ImportSightingsResponse, Error> {
        let now_ms = sys::clock::wall_ms();
        self.check_clock(now_ms)?;
        let (hosts, mut response) = import::read(request, now_ms)?;
        let mut writer = self.writer();
        let observations = self.observations();
        let mut changes = Changes::to(&observations);
        for (address, host) in hosts {
            response.new_hosts += u64::from(!observations.hosts.contains_key(&address));
            changes.add_host(&observations, address, host);
        }
        drop(observations);
        self.commit(&mut writer, changes, now_ms)?;
        Ok(response)
    }
}
