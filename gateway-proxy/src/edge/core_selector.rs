//! Selects the core for a device's next flow: the first of those that it prefers, as long as that
//! answers. Called by [`super::forward`] for each flow, and again when a core does not accept it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::core_health::{CoreHealth, HealthRank};
use super::pool::TunnelPool;
use crate::flow::OpenOptions;
use crate::limits::{CORE_TIMEOUT, CORES_MAX};

/// The cores of a route on one data thread, in the order in which its device prefers them.
#[derive(Clone)]
pub(super) struct CoreSelector(Arc<[Arc<TunnelPool>]>);

/// The cores that a flow was not offered to yet.
pub(super) struct Candidates<'a> {
    pools: &'a [Arc<TunnelPool>],
    /// A bit for each that was.
    tried: u32,
    /// One of them had all the time of a handshake.
    had_full_timeout: bool,
}

/// The core that a flow is offered to next.
pub(super) struct Candidate<'a> {
    pub(super) pool: &'a Arc<TunnelPool>,
    /// The time that a tunnel to it may take.
    pub(super) timeout: Duration,
    pub(super) options: OpenOptions,
}

const _: () = assert!(CORES_MAX <= u32::BITS as usize);

impl CoreSelector {
    pub(super) fn new(pools: impl IntoIterator<Item = Arc<TunnelPool>>) -> Self {
        Self(pools.into_iter().collect())
    }

    /// Has the other cores probed.
    pub(super) fn probe_others(&self, than: &Arc<TunnelPool>, now: Instant) {
        self.others(than).for_each(|core| core.suspect(now));
    }

    /// Whether one of them is not known to be away.
    pub(super) fn is_any_there(&self) -> bool {
        self.0
            .iter()
            .any(|pool| pool.connector().rank() < HealthRank::Away)
    }

    /// Whether another core has answered since then.
    pub(super) fn has_another(&self, than: &Arc<TunnelPool>, since: Instant) -> bool {
        self.others(than).any(|core| core.has_answered(since))
    }

    fn others(&self, than: &Arc<TunnelPool>) -> impl Iterator<Item = &Arc<CoreHealth>> {
        let others = self.0.iter().filter(move |pool| !Arc::ptr_eq(pool, than));
        others.map(|pool| pool.connector().health())
    }

    /// Those that a new flow can be offered to: all.
    pub(super) fn untried(&self) -> Candidates<'_> {
        Candidates {
            pools: &self.0,
            tried: 0,
            had_full_timeout: false,
        }
    }
}

impl<'a> Candidates<'a> {
    /// The untried cores, each with its position, by which equal ones are ordered.
    fn ranked(&self) -> impl Iterator<Item = (HealthRank, usize, &'a Arc<TunnelPool>)> + use<'a> {
        let tried = self.tried;
        let untried = self.pools.iter().enumerate();
        let untried = untried.filter(move |(at, _)| tried & (1 << at) == 0);
        untried.map(|(at, pool)| (pool.connector().rank(), at, pool))
    }
}

impl<'a> Iterator for Candidates<'a> {
    type Item = Candidate<'a>;

    fn next(&mut self) -> Option<Candidate<'a>> {
        let (rank, at, pool) = self.ranked().min_by_key(|(rank, at, _)| (*rank, *at))?;
        self.tried |= 1 << at;
        let is_last = self.ranked().next().is_none();
        // Whoever is left is waited for, once: the last that is there, or the last of all.
        let is_left = match rank {
            HealthRank::Away => is_last && !self.had_full_timeout,
            HealthRank::Healthy | HealthRank::Recovering | HealthRank::Rejecting => {
                self.ranked().all(|(rank, ..)| rank == HealthRank::Away)
            }
        };
        self.had_full_timeout |= is_left;
        Some(Candidate {
            pool,
            timeout: if is_left {
                pool.timeouts().handshake
            } else {
                CORE_TIMEOUT
            },
            options: OpenOptions {
                may_be_rejected: !is_last
                    && (rank == HealthRank::Away || pool.connector().has_refused()),
                has_others: self.pools.len() > 1,
                timeout: pool.timeouts().open,
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Core;
    use crate::edge::Credentials;
    use crate::edge::dial::DialError;
    use crate::edge::pool::CoreConnector;
    use crate::timeouts::Timeouts;

    /// Which cores are tried, in their order, and with how many seconds of timeout. `away` are
    /// those that are known to be unreachable.
    fn attempts(away: [bool; 3]) -> Vec<(String, u64)> {
        let device = "mon-1".parse().unwrap();
        let pools = away.iter().enumerate().map(|(at, is_away)| {
            let health = CoreHealth::new(Core {
                id: format!("core-{at}").parse().unwrap(),
                address: "127.0.0.1:1".parse().unwrap(),
            });
            if *is_away {
                let refused = std::io::ErrorKind::ConnectionRefused;
                health
                    .begin_probe()
                    .failed(&DialError::Connect(refused.into()));
            }
            let connector =
                CoreConnector::new(&device, Credentials::default(), health, Timeouts::default());
            Arc::new(TunnelPool::new(connector))
        });
        let choice = CoreSelector::new(pools);
        let tried_cores = choice.untried();
        let attempts_made =
            tried_cores.map(|core| (core.pool.core().id.to_string(), core.timeout.as_secs()));
        attempts_made.collect()
    }

    // Mutation: the last one has the most time, also when it is known to be away.
    #[test]
    fn one_core_gets_the_full_timeout_and_it_is_a_reachable_one() {
        let check = |away, expected: [(&str, u64); 3]| {
            assert_eq!(
                attempts(away),
                expected.map(|(id, time)| (id.to_owned(), time))
            );
        };
        check(
            [false, false, false],
            [("core-0", 3), ("core-1", 3), ("core-2", 10)],
        );
        check(
            [true, false, true],
            [("core-1", 10), ("core-0", 3), ("core-2", 3)],
        );
        check(
            [true, true, true],
            [("core-0", 3), ("core-1", 3), ("core-2", 10)],
        );
    }
}
