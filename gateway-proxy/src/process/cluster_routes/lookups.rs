//! Looks up the host names of new and changed services, so that a mistyped name does not replace a
//! server that works. A slow name server delays only the services that need it.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::join_all;
use net::address::HostPort;
use routes::Service;
use sys::task::AbortOnDrop;
use tokio::time::timeout;

use crate::config::Refusal;
use crate::limits::{LOOKUP_TIMEOUT, LOOKUPS_MAX};

/// The addresses of each name, or what to do.
pub(super) type FoundAddresses = BTreeMap<HostPort, Found>;

type Found = Result<Vec<SocketAddr>, Refusal>;

/// Those that were not answered in time. They continue, for the next try.
#[derive(Default)]
pub(super) struct Lookups(BTreeMap<HostPort, AbortOnDrop<Found>>);

impl Lookups {
    /// Looks up the servers of the `changed` services, but for those that are in force already.
    pub(super) async fn find<'a>(
        &mut self,
        changed: impl Iterator<Item = &'a Service>,
        in_force: &[Service],
    ) -> FoundAddresses {
        let is_new = |it: &&Service| in_force.iter().all(|known| known.upstream != it.upstream);
        let names = changed
            .filter(is_new)
            .filter_map(|it| it.upstream.parse().ok());
        let names =
            names.filter(|name: &HostPort| name.host().parse::<std::net::IpAddr>().is_err());
        let mut found: FoundAddresses =
            names.map(|it| (it.clone(), Err(unanswered(&it)))).collect();
        let mut earlier = std::mem::take(&mut self.0);
        let lookups = found.keys().take(LOOKUPS_MAX).map(|name| {
            let (mut task, limit) = match earlier.remove(name) {
                Some(task) => (task, Duration::ZERO),
                None => (start(name.clone()), LOOKUP_TIMEOUT),
            };
            let name = name.clone();
            async move { (timeout(limit, &mut task.0).await, name, task) }
        });
        for (answer, name, task) in join_all(lookups).await {
            match answer {
                Ok(Ok(addresses)) => drop(found.insert(name, addresses)),
                Ok(Err(error)) => tracing::error!(%error, "the lookup of a name has failed"),
                Err(_) => drop(self.0.insert(name, task)),
            }
        }
        found
    }
}

fn start(name: HostPort) -> AbortOnDrop<Found> {
    AbortOnDrop(sys::task::spawn("lookup", async move {
        let host = name.host();
        let found = sys::connect::resolve(host, name.port()).await;
        found.map_err(|error| Refusal::new(format!("{host} is not found: {error}; {REMEDY}")))
    }))
}

fn unanswered(name: &HostPort) -> Refusal {
    Refusal::new(format!(
        "the name server has not answered for {} yet; {REMEDY}",
        name.host()
    ))
}

const REMEDY: &str = "check the name and this gateway's name server, or give an address";
