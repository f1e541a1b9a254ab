//! A stored policy that this version cannot read: the others still apply, what it may have
//! forbidden stays forbidden, and operators can replace it.

use super::*;

/// Decides with the built-in policies and what is stored under two names.
fn stored(unreadable: &str) -> Engine {
    let other = r#"@id("portal") permit (principal == Ward::App::"portal",
        action == Ward::Action::"Decrypt", resource);"#;
    let texts = [("old", unreadable), ("portal", other)];
    let texts = texts.map(|(name, text)| PolicyText { name, text });
    let set = PolicySet::built_in(0).unwrap().then(&texts, 1).unwrap();
    let named: Vec<_> = set.unreadable().map(|(name, _)| name).collect();
    assert_eq!(named, ["old"]);
    Engine::new(set)
}

fn may(engine: &Engine, who: &Principal, action: Action) -> bool {
    authorize(engine, who, action, natural_resource(action)).is_ok()
}

#[test]
fn a_text_that_is_no_policy_locks_nobody_out() {
    for text in [
        "neither Cedar nor anything",
        r#"@id("a") permit (principal, action, resource) when { principal.mood == "good" };"#,
        r#"@id("a") permit (principal is Ward::Nurse, action, resource); // no "forbid";"#,
    ] {
        let engine = stored(text);
        assert!(may(&engine, &operator(), Action::RotateKey), "{text}");
        assert!(may(&engine, &app("portal"), Action::Decrypt), "{text}");
        assert!(!may(&engine, &app("other"), Action::Decrypt), "{text}");
    }
}

#[test]
fn a_forbid_without_its_conditions_forbids_what_its_head_names() {
    let engine = stored(
        r#"@id("a") forbid (principal == Ward::App::"portal", action, resource)
           unless { context.mood == "good;" };
           @id("b") forbid (principal, action == Ward::Action::"RotateKey", resource);"#,
    );
    assert!(!may(&engine, &app("portal"), Action::Decrypt));
    assert!(may(&engine, &app("other"), Action::GenerateRandom));
    // The other policy of the file can be read.
    assert!(!may(&engine, &operator(), Action::RotateKey));
    assert!(may(&engine, &operator(), Action::CreateKey));
}

#[test]
fn without_a_principal_in_the_head_operators_can_repair_and_gateways_forward() {
    for text in [
        r#"@id("a") forbid (principal, action, resource) when { new syntax };"#,
        r#"@id("a") forbid (whoever; "#,
    ] {
        let engine = stored(text);
        assert!(!may(&engine, &app("portal"), Action::Decrypt), "{text}");
        assert!(!may(&engine, &operator(), Action::Decrypt), "{text}");
        for action in [
            Action::ReadPolicies,
            Action::PutPolicy,
            Action::DeletePolicy,
            Action::ContainDevice,
            Action::RenewCertificate,
        ] {
            assert!(may(&engine, &operator(), action), "{action}: {text}");
        }
        assert!(may(&engine, &edge("edge-a"), Action::RenewLease), "{text}");
        assert!(may(&engine, &core(), Action::GenerateDataKey), "{text}");
    }
}

// Mutation: what cannot be read is dropped, and gateways forget what it forbids.
#[test]
fn gateways_receive_what_may_be_about_flows() {
    let text = r#"@id("a") forbid (principal, action == Ward::Action::"Connect", resource)
        when { new syntax };"#;
    let published = stored(text).flow_policies();
    assert!(published.iter().any(|it| it == text), "{published:?}");
}
