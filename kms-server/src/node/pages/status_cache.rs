//! Caches the members' status for the page of metrics: anybody may request the page, and each
//! request would ask every member.

use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::Mutex;
use ward_proto::v1::GetClusterStatusResponse;

pub(super) struct StatusCache {
    ttl: Duration,
    /// Locked during a request to the members: other pages wait for the same result.
    last: Mutex<Option<(Instant, Arc<GetClusterStatusResponse>)>>,
}

impl StatusCache {
    pub(super) fn new(ttl: Duration) -> Self {
        Self {
            ttl,
            last: Mutex::new(None),
        }
    }

    pub(super) async fn get_or_request(
        &self,
        query: impl Future<Output = GetClusterStatusResponse>,
    ) -> Arc<GetClusterStatusResponse> {
        let mut last = self.last.lock().await;
        if let Some((since, answer)) = last.as_ref()
            && since.elapsed() < self.ttl
        {
            return Arc::clone(answer);
        }
        let answer = Arc::new(query.await);
        *last = Some((sys::clock::monotonic(), Arc::clone(&answer)));
        answer
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    /// How many requests to the members three pages at once and a later one need.
    async fn requests_sent(ttl: Duration) -> usize {
        let cache = StatusCache::new(ttl);
        let requests = AtomicUsize::new(0);
        let page = || {
            cache.get_or_request(async {
                requests.fetch_add(1, Ordering::Relaxed);
                tokio::task::yield_now().await;
                GetClusterStatusResponse::default()
            })
        };
        tokio::join!(page(), page(), page());
        page().await;
        requests.into_inner()
    }

    // Mutation: each page asks every member.
    #[tokio::test]
    async fn pages_at_the_same_time_share_one_request() {
        assert_eq!(requests_sent(Duration::from_secs(3_600)).await, 1);
    }

    #[tokio::test]
    async fn an_expired_status_is_requested_again() {
        assert_eq!(requests_sent(Duration::ZERO).await, 4);
    }
}
