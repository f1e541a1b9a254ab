//! Policies about the flows of devices: who receives them, and how a decision is explained.

use std::sync::Arc;
use std::time::Duration;

use common::decision::DecisionOutcome;
use common::reason::Reason;
use kms_client::model::{AccessQuery, Resource, WatchEventKind};
use net::identity::Role;

use crate::harness::{Cluster, TIMEOUT};

const FORBID: &str = r#"
@id("no-http-to-lab")
forbid (principal, action == Ward::Action::"Connect", resource == Ward::Service::"lab")
when { context.protocol == "http" };"#;

/// The policies in the next resync.
async fn next_flow_policies(watch: &mut kms_client::Watch) -> Option<Arc<[String]>> {
    loop {
        let event = tokio::time::timeout(TIMEOUT, watch.next()).await.unwrap();
        if event.kind == WatchEventKind::Resync {
            return event.flow_policies;
        }
    }
}

// Mutation: without them in a resync, gateways continue with the previous ones.
#[tokio::test(flavor = "multi_thread")]
async fn gateways_get_flow_policies_at_once_and_other_callers_get_none() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let edge = cluster.enlist(Role::Gateway, "edge").await;
    let app = cluster.enlist(Role::App, "portal").await;
    let mut watches = [edge.watch(), app.watch(), operator.watch()];
    for (watch, count) in watches.iter_mut().zip([Some(1), None, None]) {
        assert_eq!(
            next_flow_policies(watch).await.map(|texts| texts.len()),
            count
        );
    }
    operator.put_policy("flows", FORBID).await.unwrap();
    let [of_edge, others @ ..] = &mut watches;
    let texts = next_flow_policies(of_edge).await.unwrap();
    assert!(texts.iter().any(|text| text.contains("no-http-to-lab")));
    for watch in others {
        assert_eq!(next_flow_policies(watch).await, None);
    }
    operator.delete_policy("flows").await.unwrap();
    assert_eq!(next_flow_policies(&mut watches[0]).await.unwrap().len(), 1);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flow_s_decision_is_explained() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let question = |role, protocol: &str, resource: Option<Resource>| AccessQuery {
        role,
        id: "pump-7".into(),
        action: "Connect".into(),
        resource: resource.unwrap_or(Resource::Service {
            name: "lab".into(),
            protocol: protocol.into(),
        }),
        context: Vec::new(),
        count: 1,
        invited: None,
        approved: false,
        at_ms: None,
    };
    let draft = Some(("flows", FORBID));
    for (role, protocol, draft, ruling, by) in [
        (
            Role::Device,
            "http",
            None,
            DecisionOutcome::Allowed,
            Some("ward:device-connects"),
        ),
        (
            Role::Device,
            "http",
            draft,
            DecisionOutcome::Forbidden,
            Some("no-http-to-lab"),
        ),
        (
            Role::Device,
            "hl7",
            draft,
            DecisionOutcome::Allowed,
            Some("ward:device-connects"),
        ),
        (Role::App, "http", draft, DecisionOutcome::Impossible, None),
    ] {
        let query = question(role, protocol, None);
        let decision = operator.explain_decision(&query, draft).await.unwrap();
        assert_eq!(decision.ruling, ruling, "{query:?}");
        let by: Vec<_> = by.into_iter().collect();
        assert_eq!(decision.policies, by, "{query:?}");
    }
    for mistaken in [
        question(Role::Device, "", None),
        question(Role::Device, "", Some(Resource::Cluster)),
        AccessQuery {
            action: "DescribeDevice".into(),
            ..question(Role::Operator, "http", None)
        },
    ] {
        let refused = operator
            .explain_decision(&mistaken, None)
            .await
            .unwrap_err();
        assert_eq!(refused.reason(), Reason::InvalidArgument, "{mistaken:?}");
    }
    cluster.stop().await;
}

/// What the order for pump-7 is called.
const ID: &str = "plain-pump-7";

// Mutation: an order for plain text is a policy like any other, which one operator puts for ever.
#[tokio::test(flavor = "multi_thread")]
async fn plain_text_takes_an_end_within_a_day_and_two_operators() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let order = r#"@id("a") permit (principal == Ward::Device::"pump-7",
        action == Ward::Action::"ConnectPlain", resource);"#;
    let hour = Duration::from_secs(3_600);
    let reason = |put: Result<_, common::error::Error>| put.unwrap_err().reason();
    let endless = operator.put_policy(ID, order).await.map(drop);
    assert_eq!(reason(endless), Reason::InvalidArgument);
    for (lifetime, refusal) in [
        (25 * hour, Reason::InvalidArgument),
        (24 * hour, Reason::ApprovalRequired),
    ] {
        let put = operator.put_ending_policy(ID, order, lifetime).await;
        assert_eq!(reason(put.map(drop)), refusal, "{lifetime:?}");
    }
    let forbids = order.replace("permit", "forbid");
    // Mutation: an order is taken under any id, where nobody who lists or ends orders finds it.
    let combined = format!("{order}\n{}", forbids.replace("\"a\"", "\"b\""));
    for (id, text) in [("a", order), (ID, &combined), (ID, &forbids)] {
        let put = operator.put_ending_policy(id, text, hour).await;
        assert_eq!(reason(put.map(drop)), Reason::InvalidArgument, "{text}");
    }
    operator.put_policy("a", &forbids).await.unwrap();
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_ends_on_time_on_a_quiet_cluster() {
    let cluster = Cluster::of_one().await;
    let operator = cluster.operator();
    let app = cluster.enlist(Role::App, "portal").await;
    operator.create_key("lab").await.unwrap();
    let grant = r#"@id("a") permit (principal == Ward::App::"portal",
        action == Ward::Action::"DescribeKey", resource);"#;
    let put = |seconds| operator.put_ending_policy("a", grant, Duration::from_secs(seconds));
    put(3_600).await.unwrap();
    app.describe_key("lab").await.unwrap();
    // A slow node refuses an end that has passed before it is stored.
    let ends_ms =
        testkit::wait::until_async("a short grant", async || put(2).await.ok()?.ends_ms).await;
    testkit::wait::until_true("its end", || sys::clock::wall_ms() > ends_ms).await;
    let refused = app.describe_key("lab").await.unwrap_err();
    assert_eq!(refused.reason(), Reason::Denied);
    cluster.stop().await;
}
