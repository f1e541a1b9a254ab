//! Checks `[collector]`: where the gateway reports, and how much it logs for that.

use std::ops::RangeInclusive;
use std::time::Duration;

use common::ids::GatewayId;
use net::address::HostPort;

use super::{ConfigError, address, file, meaningless, parse};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CollectorSettings {
    pub address: HostPort,
    /// The application id that its certificate must have.
    pub id: String,
    pub log_bytes_max: u64,
    /// How often traffic is logged while the collector answers.
    pub counters_interval: Duration,
}

impl CollectorSettings {
    pub(super) fn check(written: &file::Collector) -> Result<Self, ConfigError> {
        let id = written.id.as_deref().unwrap_or(ID_DEFAULT);
        // The ids of applications have the same form as those of gateways.
        parse::<GatewayId>("collector.id", id)?;
        let mib = written.log_max_mib.unwrap_or(LOG_MIB_DEFAULT);
        let seconds = written.counters_seconds.unwrap_or(COUNTERS_SECONDS_DEFAULT);
        let seconds = within("counters_seconds", seconds, COUNTERS_SECONDS)?;
        Ok(Self {
            address: address("collector.address", &written.address)?,
            id: id.to_owned(),
            log_bytes_max: within("log_max_mib", mib, LOG_MIB)? << 20,
            counters_interval: Duration::from_secs(seconds),
        })
    }
}

fn within(field: &str, value: u64, range: RangeInclusive<u64>) -> Result<u64, ConfigError> {
    if range.contains(&value) {
        return Ok(value);
    }
    let (least, most) = range.into_inner();
    let message = format!("cannot be {value}; write {least} to {most}, or leave it out");
    meaningless(format!("collector.{field}"), message)
}

const ID_DEFAULT: &str = "collector";
/// Holds a week of hourly counters of 15 000 conversations.
const LOG_MIB_DEFAULT: u64 = 256;
const LOG_MIB: RangeInclusive<u64> = 1..=16_384;
const COUNTERS_SECONDS_DEFAULT: u64 = 60;
const COUNTERS_SECONDS: RangeInclusive<u64> = 1..=3_600;
