//! Clocks jump by 400 days and return, while the clients of a history call. Nothing is destroyed,
//! no limit is longer than was asked, and the cluster is healthy again within a minute.

use std::time::{Duration, Instant};

use common::decision::DecisionOutcome;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use kms_client::join::join;
use kms_client::model::{AccessQuery, CreatedJoinToken, NodeProblem, Resource};
use net::identity::{IdentityDir, Role};
use tokio::runtime::Runtime;

use crate::cluster::Cluster;
use crate::process::wait;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Clocks {
    Follower,
    Leader,
    All,
}

/// One jump and its return.
pub(super) struct Jump<'a> {
    pub(super) runtime: &'a Runtime,
    pub(super) cluster: &'a Cluster,
    pub(super) clocks: Clocks,
    pub(super) ahead: bool,
}

/// A grant and a join token that were given for [`SHORT`].
struct Limits {
    app: String,
    token: CreatedJoinToken,
    given: Instant,
}

/// The error says what was violated.
type Checked<T> = Result<T, String>;

impl Jump<'_> {
    /// Injects it. The clocks are right afterwards, also after a violation.
    pub(super) fn run(&self) -> Checked<()> {
        let key = self.name("doomed");
        self.schedule_destruction(&key)?;
        let running = self.name("running");
        self.grant(&running, LONG)?;
        self.expect_granted(&running, true)?;
        let before = self.create_limits("before")?;

        let nodes = self.nodes();
        let set = |by| {
            nodes
                .iter()
                .for_each(|node| self.cluster.skew_clock(*node, by, self.ahead))
        };
        set(JUMP);
        let during = self
            .wait_noticed(&nodes)
            .and_then(|()| self.grant(&self.name("long"), LONG))
            .and_then(|()| self.create_limits("during"));
        set(Duration::ZERO);
        let during = during?;
        self.wait_dated(0)?;
        let after = self.create_limits("after")?;
        self.until("the cluster is healthy", None, async |client| {
            Ok(client
                .cluster_status()
                .await?
                .health
                .filter(|it| it.healthy))
        })?;

        for limits in [before, during, after] {
            self.expect_ended(&limits)?;
        }
        self.expect_no_later_end()?;
        if nodes.len() < self.cluster.numbers().count() {
            self.expect_granted(&running, true)?;
        }
        let destruction = self.until("the destruction is described", None, async |client| {
            Ok(client.describe_destructions(&*key).await?.pop())
        })?;
        match destruction.deleted_ms {
            Some(_) => Err(format!("{key} was destroyed")),
            None => Ok(()),
        }
    }

    fn name(&self, what: &str) -> String {
        let direction = if self.ahead { "ahead" } else { "behind" };
        format!("{what}-{:?}-{direction}", self.clocks).to_lowercase()
    }

    fn nodes(&self) -> Vec<usize> {
        let leader = self.cluster.leader();
        let all = self.cluster.numbers();
        match self.clocks {
            Clocks::Follower => all.filter(|node| *node != leader).take(1).collect(),
            Clocks::Leader => vec![leader],
            Clocks::All => all.collect(),
        }
    }

    /// Waits until the cluster follows all clocks, or its status names exactly the wrong ones.
    fn wait_noticed(&self, nodes: &[usize]) -> Checked<()> {
        let (sign, problem) = if self.ahead {
            (1, NodeProblem::Other)
        } else {
            (-1, NodeProblem::ClockBehind)
        };
        if nodes.len() == self.cluster.numbers().count() {
            return self.wait_dated(sign * JUMP.as_secs().cast_signed());
        }
        let expected = nodes
            .iter()
            .map(|node| (self.cluster.member(*node), vec![problem]));
        self.until("the status names the wrong clock", None, async |client| {
            let report = client.cluster_report().await?;
            let is_explained = report.clocks_ahead.is_empty() != self.ahead;
            let all = report.status.nodes.into_iter();
            let named = all
                .filter(|it| !it.ailments.is_empty())
                .map(|it| (it.id.0, it.ailments));
            Ok((is_explained && named.eq(expected.clone())).then_some(()))
        })
    }

    /// Waits until new limits are dated by a time with this offset.
    fn wait_dated(&self, offset_s: i64) -> Checked<()> {
        self.until(
            "the cluster has the time of its clocks",
            None,
            async |client| {
                let token = client
                    .create_join_token(Role::App, Some("probe"), SHORT)
                    .await?;
                let expected_ms = sys::clock::wall_ms().saturating_add_signed(offset_s * 1_000);
                let error = Duration::from_millis(token.expires_ms.abs_diff(expected_ms));
                Ok((error < LONG).then_some(()))
            },
        )
    }

    fn schedule_destruction(&self, key: &str) -> Checked<()> {
        self.until("a destruction is scheduled", None, async |client| {
            if client.describe_key(key).await.is_err() {
                client.create_key(key).await?;
            }
            if client
                .describe_destructions(key)
                .await
                .unwrap_or_default()
                .is_empty()
            {
                client
                    .schedule_destruction(key, None, Duration::from_hours(7 * 24), true)
                    .await?;
            }
            Ok(Some(()))
        })
    }

    fn grant(&self, app: &str, ttl: Duration) -> Checked<()> {
        let text = format!(
            "@id(\"{app}\") permit (principal == Ward::App::\"{app}\", \
             action == Ward::Action::\"{ACTION}\", resource);"
        );
        self.until("a grant is stored", None, async |client| {
            client.put_ending_policy(app, &text, ttl).await?;
            Ok(Some(()))
        })
    }

    fn create_limits(&self, when: &str) -> Checked<Limits> {
        let app = self.name(when);
        self.grant(&app, SHORT)?;
        let token = self.until("a token is created", None, async |client| {
            client
                .create_join_token(Role::App, Some(&app), SHORT)
                .await
                .map(Some)
        })?;
        Ok(Limits {
            app,
            token,
            given: sys::clock::monotonic(),
        })
    }

    fn expect_ended(&self, limits: &Limits) -> Checked<()> {
        wait::until("the end of a limit", || {
            (limits.given.elapsed() > SHORT + SLACK).then_some(())
        });
        self.expect_granted(&limits.app, false)?;
        let folder = IdentityDir::new(self.cluster.root().join(&limits.app));
        let joined = self.until("a join is answered", None, async |client| {
            let address = client
                .cluster_status()
                .await?
                .nodes
                .swap_remove(0)
                .join_address;
            match join(&address, &limits.token.token, &folder.create_csr()?, None).await {
                Err(error) if error.reason() == Reason::TokenInvalid => Ok(Some(false)),
                joined => joined.map(|_| Some(true)),
            }
        })?;
        if joined {
            Err(format!("the token of {} outlasted its end", limits.app))
        } else {
            Ok(())
        }
    }

    /// No policy was given for more than [`LONG`].
    fn expect_no_later_end(&self) -> Checked<()> {
        let policies = self.until("the policies are listed", None, async |client| {
            client.list_policies().await.map(Some)
        })?;
        let last_ms = policies
            .iter()
            .filter_map(|it| it.ends_ms)
            .max()
            .unwrap_or(0);
        let remaining = Duration::from_millis(last_ms.saturating_sub(sys::clock::wall_ms()));
        if remaining > LONG + SLACK {
            Err(format!("a grant for {LONG:?} ends in {remaining:?}"))
        } else {
            Ok(())
        }
    }

    fn expect_granted(&self, app: &str, expected: bool) -> Checked<()> {
        let query = AccessQuery {
            role: Role::App,
            id: app.to_owned(),
            action: ACTION.to_owned(),
            resource: Resource::Key("other".to_owned()),
            context: Vec::new(),
            count: 1,
            invited: None,
            approved: false,
            at_ms: None,
        };
        for node in self.cluster.numbers() {
            let ruling = self.until("a decision is explained", Some(node), async |client| {
                Ok(Some(client.explain_decision(&query, None).await?.ruling))
            })?;
            if (ruling == DecisionOutcome::Allowed) != expected {
                return Err(format!("node-{node} decides the grant {app}: {ruling:?}"));
            }
        }
        Ok(())
    }

    /// Calls until there is a value, for a minute at most.
    fn until<T>(
        &self,
        what: &str,
        node: Option<usize>,
        call: impl AsyncFn(&Client) -> Result<Option<T>, Error>,
    ) -> Checked<T> {
        let client = self
            .cluster
            .client_as(&self.cluster.tool.operator, node, CALL_TIMEOUT);
        let mut last = None;
        let found = wait::within(Duration::from_mins(1), || {
            let answer = self.runtime.block_on(call(&client));
            answer
                .map_err(|error| last = Some(error.to_string()))
                .ok()?
        });
        found.ok_or_else(|| format!("not within a minute: {what}; last error: {last:?}"))
    }
}

const JUMP: Duration = Duration::from_hours(400 * 24);
const SHORT: Duration = Duration::from_secs(2);
const LONG: Duration = Duration::from_hours(1);
/// How far the nodes' readings of the time may differ.
const SLACK: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
/// No application may do this with the keys of others without a grant.
const ACTION: &str = "Encrypt";
