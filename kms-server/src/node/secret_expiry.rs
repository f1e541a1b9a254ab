//! A background job of the leader: erases the hidden versions of secrets after seven days of
//! confirmed time (ADRs 0059 and 0066).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use common::confirmed_time::UNCONFIRMED;
use common::secret::UNDELETE_PERIOD;

use crate::api::confirmed_time::evidence;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::finish;
use crate::api::retention::{Evidence, Job};
use crate::api::secrets::write::versions_note;
use crate::backup::Rollback;
use crate::node::backup_rollback;
use crate::node::periodic::{leads_unsealed, pause};
use crate::state::Index;
use crate::state::commands::{Command, ExpireSecretVersions};

/// Runs until the node drains. Nothing is erased while the cluster is sealed by hand, or without an
/// audit log.
pub(super) async fn expiry_loop(node: &Arc<NodeContext>) {
    while pause(node, INTERVAL).await {
        if !leads_unsealed(node) || node.is_sealed() || !node.audit.is_available() {
            node.retention.set_postponed(Job::SecretExpiry, None);
            continue;
        }

        let round = next_round(node).await;
        node.retention
            .set_postponed(Job::SecretExpiry, round.postponed_sentence());

        let own = Arc::clone(node);
        let work = async move { erase(&own, round).await };
        if let Err(error) = node.writes.run("secret expiry", work).await {
            tracing::warn!(%error, "the erasure of deleted secrets waits");
        }
    }
}

#[derive(Default)]
struct Round {
    /// The versions to erase by their secret's name, each with the time at which it was hidden.
    expired: BTreeMap<String, BTreeMap<u32, u64>>,
    /// How many versions lack only a confirmation of the time.
    postponed: usize,
    /// The lost changes may have undeleted a version.
    rollback: Option<Rollback>,
}

impl Round {
    fn of(index: &Index, evidence: &Evidence) -> Self {
        let mut round = Self::default();
        let mut count = 0;

        for (name, hidden) in index.hidden_versions_from("") {
            if count == ROUND_VERSIONS_MAX {
                break;
            }
            if evidence.has_passed(hidden.hidden_ms, UNDELETE_PERIOD) {
                let versions = round.expired.entry(name.to_owned()).or_default();
                versions.insert(hidden.stored.version, hidden.hidden_ms);
                count += 1;
            } else if evidence.is_postponed(hidden.hidden_ms, UNDELETE_PERIOD) {
                round.postponed += 1;
            }
        }
        round
    }

    fn postponed_sentence(&self) -> Option<String> {
        if let Some(rollback) = self.rollback {
            return Some(format!(
                "the erasure of deleted versions of secrets: {rollback}"
            ));
        }

        let count = self.postponed;
        (count > 0)
            .then(|| format!("the erasure of deleted versions of secrets ({count}): {UNCONFIRMED}"))
    }
}

/// The leader's clock only decides when to ask the others.
async fn next_round(node: &Arc<NodeContext>) -> Round {
    let oldest_ms = node.replica.read(|index| {
        index
            .hidden_versions_from("")
            .map(|(_, it)| it.hidden_ms)
            .min()
    });
    let age_ms = oldest_ms.map_or(0, |it| sys::clock::wall_ms().saturating_sub(it));
    if Duration::from_millis(age_ms) < UNDELETE_PERIOD {
        return Round::default();
    }

    backup_rollback::try_first_check(node).await;
    let rollback = node.backups.rollback();
    if rollback.is_some() {
        return Round {
            rollback,
            ..Round::default()
        };
    }

    let evidence = evidence(node).await;
    node.replica.read(|index| Round::of(index, &evidence))
}

async fn erase(node: &NodeContext, round: Round) -> Result<(), ApiError> {
    for (name, versions) in round.expired {
        let mut record = node.own_record("ExpireSecretVersions", &format!("secret/{name}"));
        record.order = Some(versions_note(versions.keys()));

        let command = Command::ExpireSecretVersions(ExpireSecretVersions { name, versions });
        let made = node.propose(command).await;
        finish(node, record, made).await?;
    }

    let now_ms = node.replica.now_ms();
    if node
        .replica
        .read(|index| index.is_secret_rotation_due(now_ms))
    {
        node.propose(Command::ExpireSecretVersions(
            ExpireSecretVersions::default(),
        ))
        .await?;
    }
    Ok(())
}

const INTERVAL: Duration = Duration::from_secs(2);
const ROUND_VERSIONS_MAX: usize = 256;
