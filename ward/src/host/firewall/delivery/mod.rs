//! Finds what another firewall on a box drops of its device's traffic, from packets taken against
//! packets delivered. No table of nftables can accept what another one drops, so Ward reports it.

mod balance;
mod paths;

use std::collections::BTreeMap;
use std::time::Duration;

use gateway_proxy::firewall::{DroppedTraffic, RuleSet};

use self::balance::{Balance, Counts};
use self::paths::{PacketPath, TABLE};
use super::kernel::run_nft;
use super::netlink::nftables::counters;
use crate::error::Failure;

#[derive(Default)]
pub(super) struct Delivery {
    balances: BTreeMap<PacketPath, Balance>,
    is_counting: bool,
}

impl Delivery {
    /// Ward's own rules have changed or were damaged, which explains any loss since the last check.
    pub(super) fn restart(&mut self) {
        self.is_counting = false;
    }

    /// Compares the counters, or loads them if they are missing.
    pub(super) fn check(&mut self, rules: &RuleSet, port: &str) -> Result<(), Failure> {
        let counts = self.is_counting.then(|| self.read_settled()).flatten();
        let Some(counts) = counts else {
            return self.load(rules, port);
        };

        let now = sys::clock::boottime();
        for ((path, balance), counts) in self.balances.iter_mut().zip(counts) {
            balance.update(*path, counts, now);
        }
        Ok(())
    }

    pub(super) fn dropped(&self) -> DroppedTraffic {
        let dropping = self.balances.iter().filter(|(_, it)| it.is_dropping());
        let rules: Vec<_> = dropping.map(|(path, _)| path.rule()).collect();

        DroppedTraffic {
            bridged: rules.contains(&None),
            routed: rules.into_iter().flatten().collect(),
        }
    }

    fn load(&mut self, rules: &RuleSet, port: &str) -> Result<(), Failure> {
        let paths = PacketPath::all(rules);
        run_nft(&paths::script(&paths, port))?;

        self.balances.retain(|path, _| paths.contains(path));
        for path in paths {
            let balance = self.balances.entry(path).or_default();
            balance.restart_at(Counts::default());
        }
        self.is_counting = true;
        Ok(())
    }

    /// A packet may be between its two counters. So it is lost only if a later reading lacks it.
    fn read_settled(&self) -> Option<Vec<Counts>> {
        let mut counts = self.read()?;

        let mut pairs = self.balances.values().zip(&counts);
        if pairs.any(|(balance, counts)| balance.has_new_loss(*counts)) {
            std::thread::sleep(TRANSIT_MAX);
            for (first, later) in counts.iter_mut().zip(self.read()?) {
                first.delivered = first.delivered.max(later.delivered);
            }
        }

        Some(counts)
    }

    /// In the order of the paths. `None` if a counter is missing.
    fn read(&self) -> Option<Vec<Counts>> {
        let mut packets = counters(&format!("bridge {TABLE}")).ok()?;
        packets.extend(counters(&format!("inet {TABLE}")).ok()?);

        let counts = |path: &PacketPath| {
            let [taken, delivered] = path.counters();
            Some(Counts {
                taken: *packets.get(&taken)?,
                delivered: *packets.get(&delivered)?,
            })
        };
        self.balances.keys().map(counts).collect()
    }
}

/// Whether the kernel lacks the counters. No script for the boot loads them, so this shows a flush
/// even after another unit has loaded the rules again.
pub(super) fn is_flushed() -> bool {
    counters(&format!("bridge {TABLE}")).is_ok_and(|counters| counters.is_empty())
}

/// From a packet's first counter to its second.
const TRANSIT_MAX: Duration = Duration::from_millis(20);
