//! Collects the shares that people enter to unseal the cluster. They are only in memory, and for a
//! limited time.

use std::time::Duration;

use super::{SealSecret, Share, ShareError, ShareSet};

/// The shares that one node has received. Times are those of a clock that runs during suspend.
#[derive(Default)]
pub struct ShareCollector {
    shares: ShareSet,
    /// When the first of them arrived.
    began: Duration,
    /// When shares were refused, within the last period.
    refusals: Vec<Duration>,
}

/// The result of one more share.
pub struct Collected {
    pub received: usize,
    pub threshold: u8,
    /// Until the shares are wiped.
    pub expires_in: Duration,
    /// Present after the last one; the shares are wiped then.
    pub secret: Option<SealSecret>,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum CollectError {
    #[error(transparent)]
    Share(ShareError),
    #[error("{REFUSALS_MAX} shares were refused; this node accepts none for {} seconds", .0.as_secs())]
    Locked(Duration),
}

impl ShareCollector {
    /// Adds a share, or counts its refusal.
    pub fn add(
        &mut self,
        share: Result<Share, ShareError>,
        now: Duration,
    ) -> Result<Collected, CollectError> {
        self.sweep(now);
        if let Some(first) = self
            .refusals
            .first()
            .filter(|_| self.refusals.len() >= REFUSALS_MAX)
        {
            return Err(CollectError::Locked((*first + PERIOD).saturating_sub(now)));
        }
        share
            .and_then(|share| self.accept(share, now))
            .map_err(|error| {
                self.refusals.push(now);
                CollectError::Share(error)
            })
    }

    pub fn sweep(&mut self, now: Duration) {
        if now >= self.began + PERIOD {
            self.shares = ShareSet::default();
        }
        self.refusals.retain(|at| now < *at + PERIOD);
    }

    /// How many shares it has, and how many it needs; none without any.
    pub fn progress(&self) -> Option<(usize, u8)> {
        let shares = self.shares.shares();
        Some((shares.len(), shares.first()?.threshold()))
    }

    fn accept(&mut self, share: Share, now: Duration) -> Result<Collected, ShareError> {
        if self.shares.shares().is_empty() {
            self.began = now;
        }
        let threshold = share.threshold();
        self.shares.add(share)?;
        let received = self.shares.shares().len();
        let complete = self
            .shares
            .is_complete()
            .then(|| std::mem::take(&mut self.shares));
        Ok(Collected {
            received,
            threshold,
            expires_in: (self.began + PERIOD).saturating_sub(now),
            secret: complete.map(|shares| shares.combine()).transpose()?,
        })
    }
}

/// How long shares are held, and refusals counted.
const PERIOD: Duration = Duration::from_mins(10);
const REFUSALS_MAX: usize = 5;
