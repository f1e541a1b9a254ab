//! The collector's ports. They are not in `cluster.toml`, which the first release must still read.

use serde::{Deserialize, Serialize};

use crate::error::Failure;
use crate::layout::{Layout, ProcessName, make_private};
use crate::ports::HeldPort;

/// The ports, as `DIR/collector/ports.toml` has them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CollectorPorts {
    pub(crate) api: u16,
    pub(crate) ops: u16,
}

/// Running gateways have the address in their settings, so the ports are held for the whole run.
pub(crate) struct HeldPorts {
    pub(crate) ports: CollectorPorts,
    _held: [HeldPort; 2],
}

impl HeldPorts {
    /// Takes the ports of the last run, or others where those are in use or in `reserved`.
    pub(crate) fn take(layout: &Layout, reserved: &[u16]) -> Result<Self, Failure> {
        let home = layout.home(ProcessName::Collector);
        make_private(&home)?;
        let path = home.join("ports.toml");
        let text = sys::text::read(&path).unwrap_or_default();
        let earlier: CollectorPorts = toml::from_str(&text).unwrap_or_default();
        let api = HeldPort::take(earlier.api, reserved)?;
        let ops = HeldPort::take(earlier.ops, &[reserved, &[api.port()]].concat())?;
        let ports = CollectorPorts {
            api: api.port(),
            ops: ops.port(),
        };
        if ports != earlier {
            let text = format!(
                "# Written by `ward up`.\napi = {}\nops = {}\n",
                ports.api, ports.ops
            );
            sys::file::write_atomic(&path, text.as_bytes(), 0o600)
                .map_err(|error| Failure::io("the collector's ports", &error))?;
        }
        Ok(Self {
            ports,
            _held: [api, ops],
        })
    }
}
