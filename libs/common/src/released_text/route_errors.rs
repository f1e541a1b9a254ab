//! The errors of routes on which nodes and tools act.
//!
//! The replicated state stores only the message of a gateway's error, and released nodes and tools
//! read its beginning. So today's gateways send these phrases too.

/// Why a route or service is not in force at a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteFault {
    /// Its firewall rules are missing or unconfirmed, so no containment order may reach the device.
    NoFirewallRules,
    /// The hospital's network is at the device's port of a box.
    CablesSwapped,
    /// The host lacks the address of its listener.
    AddressLost,
    /// A box takes its packets, and another firewall on that host drops them.
    HostFirewall,
    /// Its gateways have applied it, and none has the floating address that it listens on.
    AddressUnassigned,
}

impl RouteFault {
    /// Returns `None` for any other error.
    #[must_use]
    pub fn from_message(message: &str) -> Option<Self> {
        [
            Self::NoFirewallRules,
            Self::CablesSwapped,
            Self::AddressLost,
            Self::HostFirewall,
            Self::AddressUnassigned,
        ]
        .into_iter()
        .find(|fault| message.starts_with(fault.phrase()))
    }

    /// Returns the message to report. No program reads `continuation`.
    #[must_use]
    pub fn message(self, continuation: &str) -> String {
        self.phrase().to_owned() + continuation
    }

    fn phrase(self) -> &'static str {
        match self {
            Self::NoFirewallRules => "its firewall rules are not loaded",
            Self::CablesSwapped => {
                "the box is plugged in the wrong way round: the network is at the device's port; \
                 swap its two cables"
            }
            Self::AddressLost => "the host no longer has the address that this route listens on",
            Self::AddressUnassigned => {
                "no gateway in contact with the cluster has the floating address"
            }
            Self::HostFirewall => "another firewall on the box drops its packets",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn route_faults_are_written_and_read_as_released() {
        for (fault, continuation, released) in [
            (
                RouteFault::NoFirewallRules,
                ", so mon-1 passes unencrypted",
                "its firewall rules are not loaded, so mon-1 passes unencrypted",
            ),
            (
                RouteFault::CablesSwapped,
                "",
                "the box is plugged in the wrong way round: the network is at the device's port; \
                 swap its two cables",
            ),
            (
                RouteFault::AddressLost,
                "",
                "the host no longer has the address that this route listens on",
            ),
        ] {
            assert_eq!(fault.message(continuation), released);
            assert_eq!(RouteFault::from_message(released), Some(fault));
            assert_eq!(
                RouteFault::from_message(&format!("no profile `{released}`")),
                None
            );
        }
    }
}
