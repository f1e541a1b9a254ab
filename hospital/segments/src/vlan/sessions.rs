//! Where switches have last seen MAC addresses. It makes Ward spare or warn, and assigns nothing.

use std::collections::BTreeMap;

use collector_api::v1::SwitchSession;
use serde::{Deserialize, Serialize};

use super::mac::Mac;

/// The latest session of each MAC address.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sessions(pub BTreeMap<Mac, SwitchSession>);

impl Sessions {
    /// Adds those that are not older than the known ones.
    pub fn merge(&mut self, sessions: impl IntoIterator<Item = SwitchSession>) {
        for session in sessions {
            let Some(mac) = Mac::parse(&session.mac) else {
                continue;
            };

            if self
                .0
                .get(&mac)
                .is_none_or(|it| it.seen_ms <= session.seen_ms)
            {
                self.0.insert(mac, session);
            }
        }
    }

    /// The session that an address has now, if its switch states the VLAN.
    #[must_use]
    pub fn with_vlan(&self, mac: &Mac) -> Option<&SwitchSession> {
        self.0.get(mac).filter(|it| !it.has_ended && it.vlan != 0)
    }

    /// For each address that shares a wired port, all addresses of that port. A session that has
    /// ended counts, since a device that is switched off returns there.
    #[must_use]
    pub fn shared_ports(&self) -> Vec<Vec<&Mac>> {
        let mut ports = BTreeMap::<_, Vec<_>>::new();

        for (mac, session) in &self.0 {
            if !session.is_wireless && !session.port.is_empty() {
                let port = (&session.switch, &session.port);
                ports.entry(port).or_default().push(mac);
            }
        }
        ports.into_values().filter(|macs| macs.len() > 1).collect()
    }
}

impl FromIterator<SwitchSession> for Sessions {
    fn from_iter<T: IntoIterator<Item = SwitchSession>>(all: T) -> Self {
        let mut sessions = Self::default();
        sessions.merge(all);
        sessions
    }
}

/// Such as `port Gi1/0/7 of 10.20.0.2`.
#[must_use]
pub fn describe_port(session: &SwitchSession) -> String {
    match session.port.as_str() {
        "" => format!("a port of {}", session.switch),
        port => format!("port {port} of {}", session.switch),
    }
}
