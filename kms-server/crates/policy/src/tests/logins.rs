//! What a key from a login may do, and what policies see of the login.

use super::*;

const NOW_MS: u64 = 1_800_000_000_000;

fn with(text: &str) -> Engine {
    Engine::new(PolicySet::with(&[PolicyText { name: "x", text }], 1).unwrap())
}

/// The administrator of `operator()`, with a key from this login.
fn logged_in(change: impl FnOnce(&mut LoginAttributes)) -> Principal {
    let mut login = LoginAttributes {
        console: false,
        by_link: false,
        listed: true,
        amr: vec!["pwd".into(), "otp".into()],
        acr: "gold".into(),
        authenticated_ms: NOW_MS,
    };
    change(&mut login);
    Principal {
        login: Some(login),
        ..operator()
    }
}

// Mutation: without a part of the login in the cache's fingerprint, a later key gets the first
// decision.
#[test]
fn a_policy_demands_a_second_factor_and_a_recent_login_of_each_key() {
    let engine = with(
        r#"@id("recent") forbid (
            principal is Ward::Operator, action == Ward::Action::"ReadAudit", resource
        ) unless {
            principal has login && principal.login.amr.contains("otp") &&
            principal.login.acr == "gold" &&
            context.now.durationSince(principal.login.authenticated) < duration("15m")
        };"#,
    );
    let reads = |principal: &Principal, now_ms| {
        let request = Request {
            principal,
            action: Action::ReadAudit,
            resource: Resource::Cluster,
            facts: RequestAttributes::None,
            circumstances: RequestEnvironment {
                now_ms,
                approved: false,
            },
        };
        engine.authorize(&request).is_ok()
    };
    assert!(reads(&logged_in(|_| ()), NOW_MS));
    assert!(!reads(&logged_in(|_| ()), NOW_MS + 15 * 60_000));
    for other in [
        operator(),
        logged_in(|it| it.amr.truncate(1)),
        logged_in(|it| it.acr.clear()),
        logged_in(|it| it.authenticated_ms = 0),
    ] {
        assert!(!reads(&other, NOW_MS), "{other:?}");
    }
}

#[test]
fn no_permit_lifts_the_limits_of_a_login() {
    let engine = with(
        r#"@id("all") permit (principal is Ward::Operator, action, resource);
        @id("secrets") permit (principal, action == Ward::Action::"ReadSecret", resource);"#,
    );
    let denial = |who: &Principal, action| {
        let decided = authorize(&engine, who, action, natural_resource(action));
        decided.err().map(|denied| denied.because)
    };
    let tool = logged_in(|_| ());
    let console = logged_in(|it| it.console = true);
    let names = "CreateJoinToken PutPolicy DeletePolicy SetOperatorRoles SetLoginProvider \
        DeleteLoginProvider RevokeIdentity ReadSecret PutSecret ReadArchive ReplayArchive Decrypt \
        UnwrapDataKey GenerateDataKey ReEncryptFrom Sign SaveBackup AddSeal PutServices \
        PutReverseRoutes ScheduleDestruction RevokeDevice RetireDevice ImportObservations";
    for action in names
        .split_whitespace()
        .map(|it| Action::named(it).unwrap())
    {
        assert_eq!(denial(&tool, action), None, "{action}");
        assert_eq!(
            denial(&console, action),
            Some(DenialReason::Console),
            "{action}"
        );
    }
    for action in [
        Action::PutRoutes,
        Action::PutDocument,
        Action::ContainDevice,
    ] {
        assert_eq!(denial(&console, action), None, "{action}");
    }
    let renewal = denial(&tool, Action::RenewCertificate);
    assert_eq!(renewal, Some(DenialReason::Session));
    assert_eq!(denial(&tool, Action::ApproveRequest), None);
    let unlisted = denial(&logged_in(|it| it.listed = false), Action::ApproveRequest);
    assert_eq!(unlisted, Some(DenialReason::Unlisted));
}
