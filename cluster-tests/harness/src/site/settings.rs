//! Settings of a site's gateways, by their parts. They are written before the gateways are
//! enrolled, so that every port is one that was free.

use std::net::SocketAddr;
use std::path::Path;

use super::DATA_THREADS;

/// What both roles have, and the `rest`.
pub(crate) fn gateway(home: &str, name: &str, role: &str, ops: SocketAddr, rest: &str) -> String {
    format!(
        "id = \"{name}\"\nrole = \"{role}\"\nthreads = {DATA_THREADS}\nidentity_dir = \"{home}\"\n\
         state_dir = \"{home}/state\"\n[ops]\nlisten = \"{ops}\"\n{rest}"
    )
}

/// Where a core accepts tunnels.
pub(crate) fn tunnel(listen: SocketAddr) -> String {
    format!("[tunnel]\nlisten = \"{listen}\"\n")
}

pub(crate) fn archive(dir: &Path) -> String {
    format!("[archive]\nmode = \"on\"\ndir = \"{}\"\n", dir.display())
}

/// A service, as its core and the routes to it name it.
#[derive(Clone, Copy)]
pub(crate) struct Service<'a> {
    pub(crate) name: &'a str,
    pub(crate) protocol: &'a str,
}

/// Where devices report to in HL7.
pub(crate) const RESULTS: Service<'_> = Service {
    name: "results",
    protocol: "hl7",
};

impl Service<'_> {
    /// For the core: its server, and the devices that may go there.
    pub(crate) fn service(self, upstream: SocketAddr, devices: &[&str]) -> String {
        let Self { name, protocol } = self;
        format!(
            "[[service]]\nname = \"{name}\"\nprotocol = \"{protocol}\"\nupstream = \"{upstream}\"\n\
             devices = {devices:?}\n"
        )
    }

    /// For an edge: a device's route there. What follows belongs to it as well.
    pub(crate) fn route(
        self,
        device: &str,
        listen: SocketAddr,
        (core, core_id): (SocketAddr, &str),
    ) -> String {
        let Self { name, protocol } = self;
        format!(
            "[[route]]\ndevice = \"{device}\"\nprotocol = \"{protocol}\"\nlisten = \"{listen}\"\n\
             core = \"{core}\"\ncore_id = \"{core_id}\"\nservice = \"{name}\"\n"
        )
    }
}
