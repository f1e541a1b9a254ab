//! Which policies gateways receive, to decide flows of devices.

use super::*;

fn put(text: &str) -> Result<PolicySet, PolicyError> {
    PolicySet::with(&[PolicyText { name: "x", text }], 1)
}

/// The ids of those that decide flows, beside the built-in one.
fn deciding_flows(text: &str) -> Vec<String> {
    let set = put(text).unwrap();
    let is_named = |id: &&str| {
        set.flows
            .iter()
            .any(|text| text.contains(&format!("\"{id}\"")))
    };
    assert!(is_named(&"ward:device-connects"), "{:?}", set.flows);
    let ids = ["a", "b"].into_iter().filter(is_named);
    let ids: Vec<_> = ids.map(str::to_owned).collect();
    assert_eq!(set.flows.len(), ids.len() + 1, "{:?}", set.flows);
    ids
}

// Mutation: with every policy that could match, a rule that was written for operators cuts devices.
#[test]
fn gateways_receive_only_the_policies_that_name_the_action() {
    let both = r#"
        @id("a") forbid (principal, action == Ward::Action::"Connect", resource)
        when { context.protocol == "http" };
        @id("b") forbid (principal, action == Ward::Action::"RotateKey", resource);"#;
    assert_eq!(deciding_flows(both), ["a"]);
    let all = r#"@id("a") forbid (principal, action, resource) when { principal is Ward::App };"#;
    assert!(deciding_flows(all).is_empty());
    let listed = r#"
        @id("b") permit (principal, action in [
            Ward::Action::"Connect", Ward::Action::"RenewCertificate"
        ], resource);"#;
    assert_eq!(deciding_flows(listed), ["b"]);
}

#[test]
fn a_policy_about_devices_that_would_decide_nothing_is_refused() {
    for text in [
        r#"@id("a") forbid (principal == Ward::Device::"pump-7", action, resource);"#,
        r#"@id("a") forbid (principal is Ward::Device, action, resource);"#,
        r#"@id("a") forbid (principal, action, resource == Ward::Service::"lab");"#,
        r#"@id("a") forbid (principal, action, resource is Ward::Service);"#,
        r#"@id("a") forbid (principal, action, resource)
            when { resource == Ward::Service::"lab" };"#,
    ] {
        let refused = put(text).map(drop).unwrap_err();
        assert!(matches!(refused, PolicyError::Aimless { .. }), "{refused}");
        // One that is already stored is no reason to refuse others.
        let stored = PolicyText { name: "old", text };
        let set = PolicySet::built_in(0).unwrap();
        assert!(set.then(&[stored], 1).is_ok());
    }
    let aimed = r#"@id("a") forbid (principal is Ward::Device,
        action == Ward::Action::"RenewCertificate", resource);"#;
    assert!(put(aimed).is_ok());
}

// Mutation: what permits plain text beside other things is taken, and needs no second operator.
#[test]
fn plain_text_is_permitted_by_an_order_for_one_device_and_nothing_else() {
    let order = r#"@id("a") permit (principal == Ward::Device::"pump-7",
        action == Ward::Action::"ConnectPlain", resource);"#;
    assert_eq!(put(order).unwrap().in_plain(), ["pump-7"]);
    assert_eq!(deciding_flows(order), ["a"]);
    let forbids = order.replace("permit", "forbid");
    assert!(put(&forbids).unwrap().in_plain().is_empty());
    for text in [
        r#"@id("a") permit (principal is Ward::Device,
            action == Ward::Action::"ConnectPlain", resource);"#,
        r#"@id("a") permit (principal == Ward::Device::"pump-7", action in [
            Ward::Action::"Connect", Ward::Action::"ConnectPlain"
        ], resource);"#,
    ] {
        let refused = put(text).map(drop).unwrap_err();
        assert!(
            matches!(refused, PolicyError::PlainAmongOthers { .. }),
            "{refused}"
        );
    }
}

#[test]
fn gateways_and_nodes_know_the_end_of_a_policy() {
    use common::decision::DecisionOutcome::{Allowed, Forbidden};
    use routes::flow_policy::{Flow, FlowPolicies};

    let text = r#"@id("a") forbid (principal, action == Ward::Action::"Connect", resource)
        unless { context.protocol == "http" } // before the semicolon
        ; // after it"#;
    let ends_ms = [("x".to_owned(), 9_000), ("ended".to_owned(), 2_000)].into();
    let engine = Engine::new(put(text).unwrap().with_ends(&ends_ms, 5_000));
    let policies = FlowPolicies::read(engine.flow_policies()).unwrap();
    for (now_ms, ruling, is_current) in [
        (1_999, Forbidden, false),
        (2_000, Forbidden, true),
        (8_999, Forbidden, true),
        (9_000, Allowed, false),
    ] {
        let flow = Flow {
            device: "pump-7",
            gateway: None,
            service: "lab",
            protocol: "hl7",
            now_ms,
        };
        assert_eq!(policies.decide(&flow).ruling, ruling, "{now_ms}");
        let ensured = engine.ensure_current(1, now_ms, |_| Err("loaded again"));
        assert_eq!(ensured.is_ok(), is_current, "{now_ms}");
    }
}
