//! What policies see beside the request itself: the clock, labels, an approval.

use kms_server_state::Labels;

use super::*;

fn with(text: &str) -> Engine {
    let text = PolicyText { name: "x", text };
    Engine::new(PolicySet::with(&[text], 1).unwrap())
}

fn at(now_ms: u64, approved: bool) -> RequestEnvironment {
    RequestEnvironment { now_ms, approved }
}

fn put_policy(engine: &Engine, circumstances: RequestEnvironment) -> Result<Authorized, Denied> {
    engine.authorize(&Request {
        principal: &operator(),
        action: Action::PutPolicy,
        resource: Resource::Cluster,
        facts: RequestAttributes::None,
        circumstances,
    })
}

const FREEZE: &str = r#"@id("freeze") forbid (
    principal, action == Ward::Action::"PutPolicy", resource
) when {
    context.now >= datetime("2026-12-24T00:00:00Z") &&
    context.now < datetime("2026-12-27T00:00:00Z")
};"#;

const SECOND: &str = r#"@id("second") forbid (
    principal, action == Ward::Action::"PutPolicy", resource
) unless { context.approved };"#;

const LABELLED: &str = r#"@id("west") permit (
    principal == Ward::App::"viewer", action == Ward::Action::"Sign", resource
) when { resource.hasTag("site") && resource.getTag("site") == "west" };"#;

#[test]
fn a_policy_with_a_time_limit_also_limits_cached_decisions() {
    let engine = with(FREEZE);
    // 2026-12-24T00:00:00Z and 2026-12-27T00:00:00Z.
    let from = 1_798_070_400_000;
    let until = 1_798_329_600_000;
    for (now_ms, permitted) in [
        (0, true),
        (from - 1, true),
        (from, false),
        (until - 1, false),
        (until, true),
        (from - 1, true),
    ] {
        let decided = put_policy(&engine, at(now_ms, false));
        assert_eq!(decided.is_ok(), permitted, "{now_ms}");
    }
}

#[test]
fn a_time_that_cannot_be_written_denies_rather_than_permits() {
    let engine = with(FREEZE);
    let denied = put_policy(&engine, at(u64::MAX, false)).unwrap_err();
    assert_eq!(denied.because, DenialReason::Evaluation);
}

#[test]
fn a_change_may_need_an_approval() {
    let engine = with(SECOND);
    let request_with = |approved| Request {
        principal: &OPERATOR,
        action: Action::PutPolicy,
        resource: Resource::Cluster,
        facts: RequestAttributes::None,
        circumstances: at(0, approved),
    };
    static OPERATOR: std::sync::LazyLock<Principal> = std::sync::LazyLock::new(operator);
    let denied = engine.authorize(&request_with(false)).unwrap_err();
    assert_eq!(denied.because, DenialReason::Forbidden);
    assert_eq!(*denied.policies, ["second"]);
    assert!(engine.would_permit_approved(&request_with(false)));
    assert!(engine.authorize(&request_with(true)).is_ok());
    // Approved or not, nobody is permitted what no policy permits.
    let viewer = app("viewer");
    let request = Request {
        principal: &viewer,
        ..request_with(false)
    };
    assert!(!engine.would_permit_approved(&request));
}

#[test]
fn actions_that_take_rights_away_never_wait_for_an_approval() {
    for action in [
        "ContainDevice",
        "RevokeDevice",
        "DisableKey",
        "RevokeGateway",
    ] {
        let text = format!(
            r#"@id("x") forbid (principal, action == Ward::Action::"{action}", resource)
            unless {{ context.approved }};"#
        );
        let text = PolicyText {
            name: "x",
            text: &text,
        };
        let refused = PolicySet::with(&[text], 1);
        assert!(
            matches!(refused, Err(PolicyError::Schema { .. })),
            "{action}"
        );
    }
}

#[test]
fn the_schema_and_the_program_agree_on_what_is_a_change() {
    for &action in Action::ALL {
        let name = action.name();
        let text = format!(
            r#"@id("x") forbid (principal, action == Ward::Action::"{name}", resource)
            unless {{ context.approved }};"#
        );
        let text = PolicyText {
            name: "x",
            text: &text,
        };
        let accepted = PolicySet::with(&[text], 1).is_ok();
        assert_eq!(accepted, action.is_change(), "{action}");
    }
}

#[test]
fn labels_decide() {
    let engine = with(LABELLED);
    let may = |labels: &[(&str, &str)]| {
        let labels: Labels = labels
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect();
        let resource = Resource::Key {
            name: "lab",
            device: None,
            labels: Some(&labels),
        };
        authorize(&engine, &app("viewer"), Action::Sign, resource).is_ok()
    };
    assert!(may(&[("site", "west")]));
    assert!(!may(&[("site", "east")]));
    assert!(!may(&[("room", "west")]));
    assert!(!may(&[]));
}
