//! The evidence of a finding as facts, also where a release has stored or sent only a clause.

use std::net::IpAddr;

use common::released_text::findings as released;
use common::time::DAY_MS;

use crate::v1::{Evidence, Occurrence};

impl Evidence {
    /// A port of the device or host is open.
    #[must_use]
    pub fn of_open_port(transport: &str, number: u32) -> Self {
        Self {
            transport: transport.to_owned(),
            open_port: number,
            ..Self::default()
        }
    }

    /// The device or host has connected to `IP:PORT` without a route.
    #[must_use]
    pub fn of_connection(transport: &str, destination: &str) -> Self {
        Self {
            transport: transport.to_owned(),
            destination: destination.to_owned(),
            ..Self::default()
        }
    }

    /// A client has connected to a port of the device without a route.
    #[must_use]
    pub fn of_client(transport: &str, client: &str, port: u16) -> Self {
        Self {
            client_address: client.to_owned(),
            ..Self::of_open_port(transport, port.into())
        }
    }

    /// It was seen on a route of the service that the finding's subject names.
    #[must_use]
    pub fn of_conversation(is_reverse: bool) -> Self {
        Self {
            is_reverse: Some(is_reverse),
            ..Self::default()
        }
    }

    /// Something happened at this time. Only its day counts, since each change is stored.
    #[must_use]
    pub fn of_day(time_ms: u64) -> Self {
        Self {
            day_ms: Some(time_ms - time_ms % DAY_MS),
            ..Self::default()
        }
    }

    /// Another device has the same name.
    #[must_use]
    pub fn of_other_device(id: &str) -> Self {
        Self {
            other_device_id: id.to_owned(),
            ..Self::default()
        }
    }

    /// The device has firmware of this version.
    #[must_use]
    pub fn of_firmware(version: &str, is_stated: bool) -> Self {
        Self {
            firmware_version: version.to_owned(),
            is_firmware_stated: is_stated,
            ..Self::default()
        }
    }

    /// The device or host has had a connection with this address.
    #[must_use]
    pub fn of_contact(peer: IpAddr) -> Self {
        Self {
            peer_address: peer.to_string(),
            ..Self::default()
        }
    }

    /// Adds the feed whose indicator matches.
    #[must_use]
    pub fn listed_by(self, feed: &str) -> Self {
        Self {
            feed: feed.to_owned(),
            ..self
        }
    }
}

impl Occurrence {
    /// Sets `evidence` if the occurrence is from a release that had only the clause `why`.
    pub fn add_released_evidence(&mut self, rule: &str, subject: &str) {
        if self.evidence.is_none() {
            let read = released::evidence(rule, subject, &self.why);
            self.evidence = read.map(|read| Box::new(read.into()));
        }
    }
}

impl From<released::Evidence<'_>> for Evidence {
    fn from(read: released::Evidence<'_>) -> Self {
        use released::Evidence as Read;

        match read {
            Read::OpenPort { transport, number } => Self::of_open_port(transport, number.into()),
            Read::Connection {
                transport,
                destination,
            } => Self::of_connection(transport, &destination.to_string()),
            Read::Conversation { is_reverse } => Self::of_conversation(is_reverse),
            Read::Day { start_ms } => Self::of_day(start_ms),
            Read::OtherDevice(id) => Self::of_other_device(id),
            Read::UnapprovedFirmware { stated_version } => {
                Self::of_firmware(stated_version, !stated_version.is_empty())
            }
            Read::ListedContact { feed, peer } => Self::of_contact(peer).listed_by(feed),
            Read::ListedFirmware {
                feed,
                version,
                is_stated,
            } => Self::of_firmware(version, is_stated).listed_by(feed),
        }
    }
}
