//! Links for consoles, through real clients.

use std::time::Duration;

use common::reason::Reason;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder, NewDevice, OperatorRole};
use net::identity::Role;

use crate::approvals::approve_only;
use crate::audit::records;
use crate::hardening::{hardened, invite, reason};
use crate::harness::Cluster;

const HOUR: Duration = Duration::from_hours(1);

/// A cluster with the administrator alice, and the identity of a console.
async fn with_console() -> (Cluster, Client, Client) {
    let cluster = Cluster::of_one().await;
    let first = cluster.operator();
    let alice = invite(&cluster, &first, "alice").await.unwrap();

    let invited = first.create_operator_token("console", &[OperatorRole::Viewer], HOUR);
    let token = invited.await.unwrap().token;
    let console = cluster.join_with(&token, "console").await.unwrap();
    (cluster, alice, console)
}

async fn session(operator: &Client, console: &Client) -> Client {
    let link = operator.create_console_link(HOUR).await.unwrap();
    let login = console.use_console_link(&link.secret).await.unwrap();
    login.client().unwrap()
}

async fn works(session: &Client) -> bool {
    session.own_privileges().await.is_ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_link_opens_one_session_and_the_audit_log_joins_both() {
    let (cluster, alice, console) = Box::pin(with_console()).await;
    let link = alice.create_console_link(HOUR).await.unwrap();

    let invalid = Some(Reason::TokenInvalid);
    assert_eq!(reason(console.use_console_link("guessed").await), invalid);
    let login = console.use_console_link(&link.secret).await.unwrap();
    assert_eq!(login.operator, "alice");
    assert!(login.ends_ms <= link.expires_ms + 3_600_000);
    assert_eq!(
        reason(console.use_console_link(&link.secret).await),
        invalid
    );

    let made = &records(&cluster, "CreateConsoleLink")[0];
    let uses = records(&cluster, "UseConsoleLink");
    let note = uses[1]["order"].as_str().unwrap();
    assert!(made["order"].as_str().unwrap().starts_with(note));
    assert_eq!(uses[2]["resource"], "operator/alice");
    assert!(!format!("{made} {uses:?}").contains(link.secret.as_str()));

    let too_long = alice.create_console_link(13 * HOUR).await;
    assert_eq!(reason(too_long), Some(Reason::InvalidArgument));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_does_daily_work_and_nothing_that_its_key_may_not() {
    let (cluster, alice, console) = Box::pin(with_console()).await;
    let session = session(&alice, &console).await;
    let denied = Some(Reason::Denied);
    let order = ContainOrder::of(ContainLevel::Isolate);

    session.enroll_device(&pump()).await.unwrap();
    let invitation = session.create_join_token(Role::App, Some("portal"), HOUR);
    assert_eq!(reason(invitation.await), denied);
    assert_eq!(reason(session.put_policy("own", LOGINS_ONLY).await), denied);
    assert_eq!(reason(session.create_console_link(HOUR).await), denied);

    // A link is no login at the provider.
    alice.put_policy("own", LOGINS_ONLY).await.unwrap();
    assert_eq!(reason(session.contain_device("pump", &order).await), denied);
    alice.delete_policy("own").await.unwrap();
    session.contain_device("pump", &order).await.unwrap();

    let first = cluster.operator();
    let demoted = first.set_operator_roles("alice", &[OperatorRole::Viewer]);
    demoted.await.unwrap();
    assert_eq!(reason(session.contain_device("pump", &order).await), denied);
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_end_with_a_logout_a_revocation_or_a_new_key() {
    let (cluster, alice, console) = Box::pin(with_console()).await;
    let first = cluster.operator();

    let left = session(&alice, &console).await;
    let open = session(&alice, &console).await;
    left.log_out().await.unwrap();
    assert!(!works(&left).await && works(&open).await);

    let unused = alice.create_console_link(HOUR).await.unwrap();
    let by_viewer = console.revoke_console_links(Some("alice")).await;
    assert_eq!(reason(by_viewer), Some(Reason::Denied));
    let ended = first.revoke_console_links(Some("alice")).await.unwrap();
    assert_eq!((ended.sessions, ended.links), (1, 1));
    assert!(!works(&open).await && works(&alice).await);
    assert!(console.use_console_link(&unused.secret).await.is_err());

    let of_former_key = session(&alice, &console).await;
    let invited = first.create_operator_token("alice", &[OperatorRole::Security], HOUR);
    let token = invited.await.unwrap().token;
    let alice = cluster.join_with(&token, "alice-2").await.unwrap();
    assert!(!works(&of_former_key).await);

    let last = session(&alice, &console).await;
    assert!(works(&last).await);
    let revoked = first.revoke_identity(Role::Operator, "alice");
    revoked.await.unwrap();
    assert!(!works(&last).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_approves_nothing() {
    let (_cluster, [alice, bob, carol]) = Box::pin(hardened()).await;
    let of_bob = session(&bob, &carol).await;

    let invitation = || alice.create_join_token(Role::App, Some("portal"), HOUR);
    assert_eq!(reason(invitation().await), Some(Reason::ApprovalRequired));
    let id = of_bob.list_approvals().await.unwrap()[0].id;
    let request = of_bob.describe_approval(&id).await.unwrap();
    let approved = of_bob.approve_request(&request).await;
    assert_eq!(reason(approved), Some(Reason::Denied));

    approve_only(&bob).await;
    invitation().await.unwrap();
}

fn pump() -> NewDevice {
    NewDevice {
        id: "pump".into(),
        ..NewDevice::default()
    }
}

const LOGINS_ONLY: &str = r#"@id("logins-only")
forbid (principal is Ward::Operator, action == Ward::Action::"ContainDevice", resource)
unless { principal has login };"#;
