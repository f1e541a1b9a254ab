//! Decides flows by the cluster's policies (ADR 0038): when a flow opens, and for every live one
//! when the policies change. Decisions are cached until then.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use arc_swap::ArcSwapOption;
use common::decision::DecisionOutcome;
use common::error::Error;
use common::ids::{DeviceId, ServiceName};
use protocols::protocol::Protocol;
use routes::flow_policy::{Flow, FlowPolicies};

use super::PolicyEnds;
use crate::limits::DECISIONS_MAX;

/// The current policies. `None` before the KMS has sent any: the gateway's settings decide alone
/// then.
#[derive(Debug, Default)]
pub(super) struct FlowAuthorizer(ArcSwapOption<Current>);

#[derive(Debug)]
struct Current {
    policies: FlowPolicies,
    ends: PolicyEnds,
    connect: Mutex<DecisionCache>,
    plain: Mutex<DecisionCache>,
}

#[derive(Debug, Default)]
struct DecisionCache {
    /// Where policies depend on the time, decisions hold for a second.
    second: u64,
    permitted: HashMap<DecisionKey, bool>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct DecisionKey {
    device: DeviceId,
    gateway: Option<String>,
    target: FlowTarget,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FlowTarget {
    pub(super) service: ServiceName,
    pub(super) protocol: Protocol,
    /// Whether it goes past the tunnel, in plain text.
    pub(super) plaintext: bool,
}

impl FlowAuthorizer {
    /// Applies the policies of the KMS. Returns whether anything has changed.
    ///
    /// # Errors
    /// This version cannot evaluate them. The former ones stay in force.
    pub(super) fn replace(&self, texts: Arc<[String]>, given: &PolicyEnds) -> Result<bool, Error> {
        // The wall clock comes last: it may have been set back since a policy arrived.
        let (former_texts, former_ends) = self.texts_and_ends();
        let by_wall_clock = PolicyEnds::of(&texts, sys::clock::wall_ms(), sys::clock::boottime());
        let ends = PolicyEnds::first_known(&texts, [given, &former_ends, &by_wall_clock]);
        if former_texts.as_ref() == Some(&texts) && ends == former_ends {
            return Ok(false);
        }

        let current = Current {
            ends,
            policies: FlowPolicies::read(texts)?,
            connect: Mutex::default(),
            plain: Mutex::default(),
        };
        self.0.store(Some(Arc::new(current)));
        Ok(true)
    }

    /// What the policies of now were read from.
    pub(super) fn texts(&self) -> Option<Arc<[String]>> {
        let current = self.0.load();
        let current = current.as_ref()?;
        Some(Arc::clone(current.policies.texts()))
    }

    /// The same, with the ends of those policies.
    pub(super) fn texts_and_ends(&self) -> (Option<Arc<[String]>>, PolicyEnds) {
        match self.0.load().as_ref() {
            Some(it) => (Some(Arc::clone(it.policies.texts())), it.ends.clone()),
            None => (None, PolicyEnds::default()),
        }
    }

    /// Whether the same flow may be decided otherwise at another time.
    pub(super) fn depends_on_time(&self, plaintext: bool) -> bool {
        let current = self.0.load();
        let current = current.as_ref();
        current.is_some_and(|current| current.depends_on_time(plaintext))
    }

    /// Whether a flow of this device may be forwarded now. `gateway` is the edge that serves it.
    pub(super) fn authorize(
        &self,
        device: &DeviceId,
        gateway: Option<&str>,
        target: &FlowTarget,
    ) -> bool {
        let current = self.0.load();
        let Some(current) = current.as_ref() else {
            return !target.plaintext;
        };
        current.permit(DecisionKey {
            device: device.clone(),
            gateway: gateway.map(str::to_owned),
            target: target.clone(),
        })
    }
}

impl Current {
    fn depends_on_time(&self, plaintext: bool) -> bool {
        if plaintext {
            self.policies.plaintext_depends_on_time()
        } else {
            self.policies.depends_on_time()
        }
    }

    /// Returns whether the policies permit the flow that `key` describes at this moment. A flow
    /// that bypasses the tunnel in plain text needs a permission of its own.
    ///
    /// Permissions and denials are both cached: for the current second if a policy depends on the
    /// time, and otherwise until the policies are replaced.
    fn permit(&self, key: DecisionKey) -> bool {
        let plaintext = key.target.plaintext;

        // The ends of temporary policies are also tracked on the boot clock. The time used here is
        // never before an end that has passed, so setting the wall clock back revives no policy.
        let wall_ms = sys::clock::wall_ms();
        let latest_passed_end_ms = self.ends.passed_ms(sys::clock::boottime());
        let now_ms = wall_ms.max(latest_passed_end_ms);

        // `with_cache` empties the cache whenever this value changes.
        let cache_second = if self.depends_on_time(plaintext) {
            now_ms / 1_000
        } else {
            0
        };
        let cache = if plaintext {
            &self.plain
        } else {
            &self.connect
        };
        let cached = with_cache(cache, cache_second, |all| all.get(&key).copied());
        if let Some(permitted) = cached {
            return permitted;
        }

        let flow = Flow {
            device: key.device.as_str(),
            gateway: key.gateway.as_deref(),
            service: key.target.service.as_str(),
            protocol: key.target.protocol.as_str(),
            now_ms,
        };
        let decision = if plaintext {
            self.policies.decide_plain(&flow)
        } else {
            self.policies.decide(&flow)
        };
        let permitted = decision.ruling == DecisionOutcome::Allowed;

        with_cache(cache, cache_second, |decisions| {
            // A full cache is rare, and emptying it is simpler than choosing entries to evict.
            if decisions.len() == DECISIONS_MAX {
                decisions.clear();
            }
            decisions.insert(key, permitted);
        });
        permitted
    }
}

/// Gives access to the decisions of this second.
fn with_cache<T>(
    cache: &Mutex<DecisionCache>,
    second: u64,
    at: impl FnOnce(&mut HashMap<DecisionKey, bool>) -> T,
) -> T {
    let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
    if cache.second != second {
        cache.second = second;
        cache.permitted.clear();
    }
    at(&mut cache.permitted)
}
