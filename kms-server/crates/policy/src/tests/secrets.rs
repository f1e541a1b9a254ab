//! Who may read secrets, whatever the policies say.

use super::*;

fn with(text: &str) -> PolicySet {
    PolicySet::with(&[PolicyText { name: "x", text }], 1).unwrap()
}

fn read(text: &str, who: &Principal) -> Result<Vec<String>, DenialReason> {
    let engine = Engine::new(with(text));
    let decided = authorize(&engine, who, Action::ReadSecret, Resource::Cluster);
    let permits = decided.map(|it| it.policies().to_vec());
    permits.map_err(|denied| denied.because)
}

const ALL_ACTIONS: &str = r#"@id("all") permit (principal is Ward::Operator, action, resource);"#;

const NAMED: &str = r#"@id("bob's \"grant\"")
    permit (principal, action in [Ward::Action::"ListKeys", Ward::Action::"ReadSecret"], resource);
"#;

#[test]
fn only_a_permit_with_the_action_in_its_head_counts() {
    let in_condition = r#"@id("c") permit (principal, action, resource)
        when { action == Ward::Action::"ReadSecret" };"#;
    for text in ["", ALL_ACTIONS, in_condition] {
        assert_eq!(read(text, &operator()), Err(DenialReason::NoPolicy));
    }
    let permits = read(&format!("{ALL_ACTIONS}{NAMED}"), &operator()).unwrap();
    assert!(matches!(&permits[..], [only] if only.starts_with("bob")));
}

#[test]
fn a_forbid_for_all_actions_counts() {
    let text = format!(r#"{NAMED} @id("no") forbid (principal is Ward::App, action, resource);"#);
    assert_eq!(read(&text, &app("a")), Err(DenialReason::Forbidden));
}

#[test]
fn no_policy_permits_a_gateway_a_device_a_node_or_a_collector() {
    let text = format!(
        r#"{NAMED} @id("collector") permit (
            principal == Ward::App::"c", action == Ward::Action::"ReviewAccess", resource);"#
    );
    let others = [PrincipalKind::Node, PrincipalKind::Device].map(|kind| principal(kind, "1"));
    for who in others.iter().chain(&[edge("edge-a"), core()]) {
        assert_eq!(read(&text, who), Err(DenialReason::Impossible));
    }
    assert_eq!(read(&text, &app("c")), Err(DenialReason::Collector));
    assert!(read(&text, &app("backup")).is_ok());
}

#[test]
fn a_policy_about_secrets_needs_their_format() {
    assert_eq!(with(NAMED).format().unwrap(), 10);
}
