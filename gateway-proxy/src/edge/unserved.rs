//! Which devices an edge cannot serve through any core now. Called by [`crate::process::health`].

use std::collections::HashMap;

use common::ids::DeviceId;

use super::EdgeRoutes;
use super::core_health::HealthRank;
use crate::admission::DeviceTable;

/// What is wrong with a device's ways to its cores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UnservedReason {
    /// It has no certificate that is still valid.
    NoCertificate,
    /// The cores that answer refuse its certificate for its dates.
    CertificateExpired,
    /// No core answers that one of its routes leads to.
    NoCore,
    /// The same, for some of its routes.
    SomeCores,
}

impl EdgeRoutes {
    /// The devices that cannot be forwarded on each of their routes now. Those that an order lets
    /// go in plain text meanwhile are forwarded.
    pub(crate) fn unserved_devices(
        &self,
        device_table: &DeviceTable,
    ) -> HashMap<DeviceId, UnservedReason> {
        let forward = self.routes.iter().map(|shared| {
            let route = &shared.route;
            let is_away = shared
                .connectors
                .iter()
                .all(|it| it.rank() == HealthRank::Away || it.is_expired());
            let goes_in_plain = || {
                route.plain.is_some()
                    && device_table.permits_plain(&route.device, &route.service, route.protocol)
            };
            (&route.device, is_away && !goes_in_plain())
        });
        let reverse = self.reverse.iter().map(|shared| {
            let is_away =
                shared.connector.rank() == HealthRank::Away || shared.connector.is_expired();
            (&shared.route.device, is_away)
        });
        // How many routes each device has, and how many of them lead nowhere.
        let mut routes = HashMap::<_, [usize; 2]>::new();
        for (device, is_away) in forward.chain(reverse) {
            let [all, away] = routes.entry(device).or_default();
            *all += 1;
            *away += usize::from(is_away);
        }
        let without = routes.into_iter().filter_map(|(device, [all, away])| {
            let reason = match away {
                0 => return None,
                _ if away == all && self.devices.is_expired_at_a_core(device) => {
                    UnservedReason::CertificateExpired
                }
                _ if away == all => UnservedReason::NoCore,
                _ => UnservedReason::SomeCores,
            };
            Some((device.clone(), reason))
        });
        let uncertified = self.devices.uncertified();
        let uncertified = uncertified.map(|device| (device.clone(), UnservedReason::NoCertificate));
        without.chain(uncertified).collect()
    }
}
