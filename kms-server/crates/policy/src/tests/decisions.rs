//! What a decision says, what added policies can do, and which are refused.

use std::str::FromStr;
use std::sync::Arc;

use super::*;

#[test]
fn a_decision_names_its_policies_and_its_epoch() {
    let engine = Engine::new(PolicySet::built_in(41).unwrap());
    let yes = authorize(&engine, &operator(), Action::UnwrapDataKey, device_key()).unwrap();
    assert_eq!(yes.policies(), ["ward:operator-opens-data-keys"]);
    assert_eq!(
        (yes.action(), yes.resource()),
        (Action::UnwrapDataKey, "device/mon-1")
    );
    assert_eq!(yes.policy_epoch(), 41);
    assert!(yes.covers(Action::UnwrapDataKey, "device/mon-1"));
    assert!(!yes.covers(Action::Decrypt, "device/mon-1"));
    assert!(!yes.covers(Action::UnwrapDataKey, "device/mon-2"));

    let no = authorize(&engine, &core(), Action::UnwrapDataKey, device_key()).unwrap_err();
    assert_eq!(*no.policies, ["ward:gateway-never-opens"]);
    assert_eq!(no.because, DenialReason::Forbidden);
    let no = authorize(&engine, &app("a"), Action::Encrypt, key("x")).unwrap_err();
    assert!(no.policies.is_empty());
    assert_eq!(no.because, DenialReason::NoPolicy);
    let device = principal(PrincipalKind::Device, "mon-1");
    let no = authorize(&engine, &device, Action::Decrypt, device_key()).unwrap_err();
    assert_eq!(no.because, DenialReason::Impossible);
}

#[test]
fn an_added_policy_can_decide_by_the_encryption_context() {
    let text = r#"
        @id("viewer-opens-mon-1")
        permit (principal == Ward::App::"viewer", action == Ward::Action::"UnwrapDataKey", resource)
        when {
          resource has device && resource.device == Ward::Device::"mon-1" && context.count == 1 &&
          context.encryption.hasTag("study") && context.encryption.getTag("study") == "7"
        };"#;
    let added = [PolicyText {
        name: "hospital.cedar",
        text,
    }];
    let engine = engine();
    let unwrap = |pairs: &[(&str, &str)]| {
        let mut encryption = EncryptionContext::new();
        for (name, value) in pairs {
            encryption.insert(*name, *value).unwrap();
        }
        let principal = &app("viewer");
        let resource = device_key();
        let facts = RequestAttributes::Use {
            encryption: &encryption,
            count: 1,
        };
        engine.authorize(&Request {
            principal,
            action: Action::UnwrapDataKey,
            resource,
            facts,
            circumstances: RequestEnvironment::default(),
        })
    };
    assert!(unwrap(&[("study", "7")]).is_err());

    engine
        .ensure_current(5, 0, |_| PolicySet::with(&added, 5))
        .unwrap();

    assert_eq!(engine.epoch(), 5);
    // Whoever read an older epoch meanwhile loads nothing, and takes nothing back.
    let older = engine.ensure_current(4, 0, |_| -> Result<_, PolicyError> { panic!("loaded") });
    older.unwrap();
    assert_eq!(engine.epoch(), 5);
    assert_eq!(
        unwrap(&[("study", "7")]).unwrap().policies(),
        ["viewer-opens-mon-1"]
    );
    assert_eq!(
        unwrap(&[("study", "8")]).unwrap_err().because,
        DenialReason::NoPolicy
    );
    assert_eq!(unwrap(&[]).unwrap_err().because, DenialReason::NoPolicy);
}

#[test]
fn no_added_policy_lets_a_gateway_open_what_it_sealed() {
    let text = r#"@id("all") permit (principal, action, resource);"#;
    let set = PolicySet::with(
        &[PolicyText {
            name: "all.cedar",
            text,
        }],
        1,
    )
    .unwrap();
    let engine = Engine::new(set);
    for action in [
        Action::UnwrapDataKey,
        Action::Decrypt,
        Action::ReEncryptFrom,
    ] {
        let no = authorize(&engine, &core(), action, device_key()).unwrap_err();
        assert_eq!(no.because, DenialReason::Forbidden, "{action}");
    }
    assert!(authorize(&engine, &core(), Action::Encrypt, device_key()).is_ok());
}

#[test]
fn a_policy_that_fails_to_evaluate_denies() {
    // An overflow passes validation; were the policy only skipped, the built-in permit would win.
    let text = r#"
        @id("broken")
        forbid (principal, action == Ward::Action::"Encrypt", resource)
        when { context.count + 9223372036854775807 > 0 };"#;
    let set = PolicySet::with(
        &[PolicyText {
            name: "broken.cedar",
            text,
        }],
        1,
    )
    .unwrap();
    let no = authorize(&Engine::new(set), &operator(), Action::Encrypt, key("x")).unwrap_err();
    assert_eq!(no.because, DenialReason::Evaluation);
}

#[test]
fn the_built_in_policies_have_names_that_no_added_one_can_have() {
    let set = PolicySet::built_in(0).unwrap();
    for policy in set.policies.policies() {
        let id: &str = policy.id().as_ref();
        assert!(id.starts_with("ward:"), "{id}");
    }
    // A stored policy is never refused for its name alone.
    let stored = [PolicyText {
        name: "x.cedar",
        text: r#"@id("ward:anything") permit (principal, action, resource);"#,
    }];
    assert!(set.then(&stored, 1).is_ok());
}

#[test]
fn faulty_policies_are_refused_with_an_explanation() {
    let check = |text: &str, expected: &str| {
        let added = [PolicyText {
            name: "x.cedar",
            text,
        }];
        let error = PolicySet::with(&added, 1)
            .err()
            .expect("is refused")
            .to_string();
        assert!(error.contains(expected), "{error}");
    };
    check("permit (", "x.cedar does not parse");
    check("permit (principal, action, resource);", "has no @id");
    check(
        r#"@id("ward:operator-invites") permit (principal, action, resource);"#,
        "begins with ward:, as Ward's own; choose another",
    );
    check(
        r#"@id("ward:not-yet-one") permit (principal, action, resource);"#,
        "begins with ward:",
    );
    check(
        r#"@id("a") permit (principal, action, resource); @id("a") permit (principal, action, resource);"#,
        "is taken",
    );
    check(
        r#"@id("a") permit (principal, action == Ward::Action::"Fly", resource);"#,
        "does not fit the schema",
    );
    check(
        r#"@id("a") permit (principal is Ward::Device, action == Ward::Action::"Decrypt", resource);"#,
        "does not fit the schema",
    );
    check(
        r#"@id("a") permit (principal, action, resource is Ward::Key) when { resource.colour == 1 };"#,
        "does not fit the schema",
    );
    check(
        r#"@id("a") permit (principal == ?principal, action, resource);"#,
        "template",
    );
}

#[test]
fn a_cached_decision_is_valid_until_the_policies_change() {
    let engine = engine();
    for _ in 0..2 {
        let yes = authorize(&engine, &operator(), Action::Decrypt, device_key()).unwrap();
        assert_eq!(yes.policies(), ["ward:operator-decrypts"]);
        let no = authorize(&engine, &core(), Action::Decrypt, device_key()).unwrap_err();
        assert_eq!(*no.policies, ["ward:gateway-never-opens"]);
    }
    let text = r#"@id("stop") forbid (principal, action == Ward::Action::"Decrypt", resource);"#;
    let stop = PolicyText {
        name: "stop.cedar",
        text,
    };
    engine
        .ensure_current(1, 0, |_| PolicySet::with(&[stop], 1))
        .unwrap();
    let no = authorize(&engine, &operator(), Action::Decrypt, device_key()).unwrap_err();
    assert_eq!(*no.policies, ["stop"]);
}

#[test]
fn ids_are_data_and_never_syntax() {
    let id = r#"a" || true ||"#;
    assert!(!allows(&app(id), Action::Encrypt, key("app/b/x")));
    let name = format!("app/{id}/x");
    assert!(allows(&app(id), Action::Encrypt, key(&name)));
    let uid = cedar_policy::EntityUid::from_str(r#"Ward::App::"a""#).unwrap();
    assert_eq!(uid.id().unescaped(), "a");
}

#[test]
fn gateway_roles_are_read_as_written() {
    for role in [GatewayRole::Edge, GatewayRole::Core] {
        assert_eq!(GatewayRole::parse(role.name()), Some(role));
    }
    assert_eq!(GatewayRole::parse("Edge"), None);
}

#[test]
fn a_policy_with_a_warning_is_refused_when_it_is_put_and_used_when_it_is_stored() {
    let text = r#"@id("never") forbid (principal, action, resource) when { false };"#;
    let never = [PolicyText { name: "x", text }];
    let error = PolicySet::with(&never, 1).map(drop).unwrap_err();
    assert!(matches!(error, PolicyError::Schema { .. }), "{error}");
    let engine = Engine::new(PolicySet::built_in(0).unwrap().then(&never, 1).unwrap());
    let decision = authorize(&engine, &operator(), Action::Decrypt, device_key());
    assert!(decision.is_ok());
}

#[test]
fn policies_that_are_warned_of_can_be_replaced_one_by_one() {
    let forbid = |id: &str, condition: &str| {
        format!("@id(\"{id}\") forbid (principal, action, resource) when {{ {condition} }};")
    };
    let put = |text: &str| {
        let name = "stands";
        let existing = forbid(name, "false");
        let existing = [PolicyText {
            name,
            text: &existing,
        }];
        let new = PolicyText { name: "new", text };
        let before = PolicySet::built_in(0).unwrap();
        before.then_put(new, &existing, 1).map(drop)
    };
    put(&forbid("new", "principal is Ward::App")).unwrap();
    let warned_of = put(&forbid("new", "false")).unwrap_err();
    assert!(
        matches!(warned_of, PolicyError::Schema { .. }),
        "{warned_of}"
    );
    let taken = put(&forbid("stands", "principal is Ward::App")).unwrap_err();
    assert!(matches!(taken, PolicyError::Taken { .. }), "{taken}");
}

fn file(text: &str) -> PolicyText<'_> {
    PolicyText { name: "x", text }
}

#[test]
fn only_new_and_changed_files_are_parsed() {
    let text = |id: &str| format!("@id(\"{id}\") forbid (principal, action, resource);");
    let existing = text("stands");
    let changed = text("changed");
    let first = PolicySet::with(&[file(&existing)], 1).unwrap();
    let then = |text: &str| first.then(&[file(text)], 2).unwrap();
    assert!(Arc::ptr_eq(&first.files[0], &then(&existing).files[0]));
    let policies = &then(&changed).files[0].policies;
    assert!(
        policies
            .policy(&cedar_policy::PolicyId::new("changed"))
            .is_some()
    );
}

#[test]
fn a_set_is_loaded_once_however_many_need_it() {
    let engine = engine();
    let loads = std::sync::atomic::AtomicUsize::new(0);
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let load = |_: &PolicySet| {
                    loads.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                    PolicySet::built_in(7)
                };
                engine.ensure_current(7, 0, load).unwrap();
                assert_eq!(engine.epoch(), 7);
            });
        }
    });
    assert_eq!(loads.into_inner(), 1);
}

// Mutations: relevant attributes without the literals of keys, without the word `name`, without
// `encryption`.
#[test]
fn what_one_key_or_context_was_answered_is_no_answer_for_another() {
    let mut encryption = EncryptionContext::new();
    encryption.insert("patient", "4711").unwrap();
    let other = EncryptionContext::new();
    for condition in [
        r#"resource == Ward::Key::"x""#,
        r#"[Ward::Key::"x", Ward::Key::"y"].contains(resource)"#,
        r#"resource.name == "x""#,
        r#"resource["n\u{61}me"] like "x*""#,
        r#"context.encryption.hasTag("patient")"#,
    ] {
        let text = format!(
            r#"@id("no") forbid (principal, action == Ward::Action::"Decrypt", resource is Ward::Key)
            when {{ {condition} }};"#
        );
        let added = [PolicyText {
            name: "no.cedar",
            text: &text,
        }];
        let engine = Engine::new(PolicySet::with(&added, 1).unwrap());
        let decrypts = |name, encryption| {
            let request = Request {
                principal: &operator(),
                action: Action::Decrypt,
                resource: key(name),
                facts: RequestAttributes::Use {
                    encryption,
                    count: 1,
                },
                circumstances: RequestEnvironment::default(),
            };
            engine.authorize(&request).is_ok()
        };
        assert!(decrypts("z", &other), "{condition}");
        assert!(!decrypts("x", &encryption), "{condition}");
        assert!(decrypts("z", &other), "{condition}");
    }
}
