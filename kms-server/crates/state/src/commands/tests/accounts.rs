//! One account at the provider is one person: for both clients, and at each address.

use common::login::LoginKind::{self, Console, Tool};

use super::State;
use super::approvals::{by, operators};
use super::logins::{
    Holder, approval_refusal, is_accepted, log_in, login, revoke, set_provider, with_key,
};
use crate::commands::{Command, DeleteLoginProvider, LinkedLogin, SetLoginProvider};
use crate::{FORMAT_ACCOUNTS, LoginProvider, Outcome, Record, RecordId, Refusal};

fn hospital() -> State {
    let mut state = operators(&["alice", "bob", "carol"]);
    set_provider(&mut state, "alice", &[]);
    state
}

fn edit(state: &mut State, change: impl FnOnce(&mut LoginProvider)) {
    let mut settings = state.index.login_provider().unwrap().settings.clone();
    change(&mut settings);

    let command = SetLoginProvider {
        settings,
        expected_revision: None,
    };
    by(state, "alice", Command::SetLoginProvider(Box::new(command))).unwrap();
}

fn list(state: &mut State, listed: &[(&str, &str)]) {
    let listed = listed
        .iter()
        .map(|(subject, id)| (subject.to_string(), id.to_string()));
    edit(state, |settings| settings.subjects = listed.collect());
}

/// Every account has the same name. Its subjects are `OBJECT-tool` and `OBJECT-console`.
fn token(state: &State, object: &str, kind: LoginKind) -> Box<LinkedLogin> {
    let subject = format!("{object}-{}", kind.as_str());
    let mut login = *login(state, &subject, &["soc"], kind);
    login.account = "mira".to_owned();

    let directory_id = format!("tenant/{object}");
    Box::new(LinkedLogin {
        login,
        directory_id,
    })
}

fn linked(state: &mut State, object: &str, kind: LoginKind) -> Result<Holder, Refusal> {
    let command = token(state, object, kind);
    let key = command.login.session.spki_sha256;
    let decided = command.decide(&state.index);

    let applied = state.run(Command::LinkedLogin(command));
    assert_eq!(
        matches!(applied, Ok(Outcome::Joined { .. })),
        decided.is_ok()
    );
    Ok((decided?.0, key))
}

/// As 0.3.0 stored a login.
fn unlinked(state: &mut State, object: &str, kind: LoginKind) -> Holder {
    let command = token(state, object, kind).login;
    let holder = (
        command.decide(&state.index).unwrap().0,
        command.session.spki_sha256,
    );

    state.run(Command::Login(Box::new(command))).unwrap();
    holder
}

#[test]
fn an_account_has_one_id_and_a_namesake_another() {
    let mut state = hospital();
    let tool = linked(&mut state, "1", Tool).unwrap();
    let console = linked(&mut state, "1", Console).unwrap();
    assert_eq!(tool.0, console.0);
    assert!(is_accepted(&state, &tool));

    state.run(revoke(&tool.0)).unwrap();
    assert!(!is_accepted(&state, &console));
    assert_eq!(
        linked(&mut state, "1", Console),
        Err(Refusal::IdentityRevoked)
    );
    assert_ne!(linked(&mut state, "2", Tool).unwrap().0, tool.0);
}

#[test]
fn a_listing_holds_for_both_clients_until_it_passes_to_a_successor() {
    for identifier in ["1-tool", "1-console", "tenant/1"] {
        let mut state = hospital();
        linked(&mut state, "1", Tool).unwrap();
        let unlisted = linked(&mut state, "1", Console).unwrap();

        list(&mut state, &[(identifier, "lead")]);
        assert!(!is_accepted(&state, &unlisted));
        let former = state.index.person(&unlisted.0).unwrap();
        assert_eq!(state.index.replaced_by(former), Some("lead"));
        for kind in [Console, Tool] {
            assert_eq!(linked(&mut state, "1", kind).unwrap().0, "lead");
        }

        list(&mut state, &[("2-tool", "lead")]);
        assert_eq!(unlinked(&mut state, "2", Tool).0, "lead");
        assert_eq!(linked(&mut state, "1", Console).unwrap().0, unlisted.0);
    }
}

#[test]
fn two_stored_ids_become_one_and_either_revokes_the_person() {
    let mut state = hospital();
    let [tool, console] = [Tool, Console].map(|kind| unlinked(&mut state, "1", kind));
    assert_eq!(linked(&mut state, "1", Console).unwrap().0, console.0);
    for kind in [Tool, Console] {
        assert_eq!(linked(&mut state, "1", kind).unwrap().0, tool.0);
    }
    assert!(is_accepted(&state, &tool) && !is_accepted(&state, &console));

    state.run(revoke(&console.0)).unwrap();
    assert!(!is_accepted(&state, &tool));
    assert_eq!(linked(&mut state, "1", Tool), Err(Refusal::IdentityRevoked));

    list(&mut state, &[("tenant/1", "back")]);
    assert_eq!(linked(&mut state, "1", Tool).unwrap().0, "back");
}

#[test]
fn a_stored_id_is_preferred_to_a_later_one() {
    let mut state = hospital();
    let stored = unlinked(&mut state, "1", Console);
    linked(&mut state, "1", Tool).unwrap();

    for kind in [Console, Tool] {
        assert_eq!(linked(&mut state, "1", kind).unwrap().0, stored.0);
    }
}

#[test]
fn a_revocation_from_before_the_links_holds_for_the_other_client() {
    let mut state = hospital();
    let revoked = unlinked(&mut state, "1", Console);
    state.run(revoke(&revoked.0)).unwrap();
    assert_eq!(linked(&mut state, "1", Tool), Err(Refusal::LoginUnlinked));

    // The console shows who is a namesake, and who is revoked.
    for kind in [Console, Tool] {
        linked(&mut state, "2", kind).unwrap();
    }
    for kind in [Console, Tool] {
        assert_eq!(linked(&mut state, "1", kind), Err(Refusal::IdentityRevoked));
    }
}

#[test]
fn a_revocation_admits_newcomers_and_refuses_a_renamed_account_once_it_is_listed() {
    let mut state = hospital();
    edit(&mut state, |it| it.console_client_id.push_str("console"));
    let revoked = unlinked(&mut state, "1", Console).0;
    state.run(revoke(&revoked)).unwrap();
    let refusal = |state: &State, object| {
        let mut renamed = token(state, object, Tool);
        renamed.login.account = "other".to_owned();
        renamed.decide(&state.index).err()
    };

    assert_eq!(refusal(&state, "3"), None);
    linked(&mut state, "2", Console).unwrap();
    assert_eq!(refusal(&state, "2"), None);
    assert_eq!(Vec::from_iter(state.index.unlinked_ids()), [&revoked]);

    list(&mut state, &[("tenant/1", revoked.as_str())]);
    assert_eq!(refusal(&state, "1"), Some(Refusal::IdentityRevoked));
    assert_eq!(refusal(&state, "3"), None);
}

#[test]
fn an_id_is_unlinked_until_its_directory_id_is_listed() {
    let mut state = hospital();
    let revoked = unlinked(&mut state, "1", Tool).0;
    assert!(state.index.unlinked_ids().is_empty());

    let other = linked(&mut state, "1", Console).unwrap();
    state.run(revoke(&revoked)).unwrap();
    assert_eq!(Vec::from_iter(state.index.unlinked_ids()), [&revoked]);

    list(&mut state, &[("tenant/1", revoked.as_str())]);
    assert!(state.index.unlinked_ids().is_empty());
    assert!(!is_accepted(&state, &other));
    for kind in [Console, Tool] {
        assert_eq!(linked(&mut state, "1", kind), Err(Refusal::IdentityRevoked));
    }
}

#[test]
fn the_address_of_a_tenant_shows_unlinked_ids_before_any_login() {
    let mut state = hospital();
    list(&mut state, &[("1-tool", "lea"), ("tenant/2", "max")]);

    let tenant = "/00000000-0000-0000-0000-000000000001/v2.0";
    edit(&mut state, |settings| settings.issuer.push_str(tenant));
    assert_eq!(Vec::from_iter(state.index.unlinked_ids()), ["lea"]);
}

#[test]
fn one_account_under_two_listed_ids_is_not_two_people() {
    let mut state = hospital();
    list(&mut state, &[("1-tool", "bob"), ("1-console", "carol")]);
    let [bob, carol] = ["bob", "carol"].map(with_key);
    for kind in [Tool, Console] {
        assert_eq!(linked(&mut state, "1", kind).unwrap().0, "bob");
    }

    for (requester, approver) in [(&bob, &carol), (&carol, &bob)] {
        let refusal = approval_refusal(&mut state, requester, approver);
        assert_eq!(refusal, Some(Refusal::ApproverUnfit));
    }

    list(&mut state, &[("1-tool", "bob")]);
    assert_eq!(approval_refusal(&mut state, &bob, &carol), None);
}

#[test]
fn a_subject_that_never_logged_in_may_be_the_requesters_other_one() {
    let mut state = hospital();
    list(&mut state, &[("2-tool", "bob"), ("tenant/3", "carol")]);
    let [bob, carol] = ["bob", "carol"].map(with_key);
    let unlisted = linked(&mut state, "1", Console).unwrap();

    let refusal = approval_refusal(&mut state, &unlisted, &bob);
    assert_eq!(refusal, Some(Refusal::ApproverUnlisted));
    assert_eq!(approval_refusal(&mut state, &unlisted, &carol), None);

    linked(&mut state, "2", Tool).unwrap();
    assert_eq!(approval_refusal(&mut state, &unlisted, &bob), None);
}

#[test]
fn a_revoked_listed_id_without_a_login_stops_its_namesake() {
    let mut state = operators(&["alice", "mira"]);
    set_provider(&mut state, "alice", &[]);
    list(&mut state, &[("1-tool", "mira")]);
    state.run(revoke("mira")).unwrap();

    assert_eq!(
        linked(&mut state, "1", Console),
        Err(Refusal::LoginUnlinked)
    );
}

#[test]
fn ids_revocations_and_used_tokens_outlast_the_providers_address() {
    let mut state = hospital();
    let [max, uma] = ["max", "uma"].map(|it| log_in(&mut state, it, &["soc"], Tool).0);
    state.run(revoke(&uma)).unwrap();

    state
        .run(Command::DeleteLoginProvider(DeleteLoginProvider))
        .unwrap();
    set_provider(&mut state, "alice", &[]);
    edit(&mut state, |settings| settings.issuer.push_str("moved"));

    let mut used = login(&state, "max", &["soc"], Tool);
    used.has_nonce = false;
    state.refuse(Command::Login(used), Refusal::LoginUsed);
    for kind in [Tool, Console] {
        assert_eq!(log_in(&mut state, "max", &["soc"], kind).0, max);
    }
    let revoked = login(&state, "uma", &["soc"], Tool);
    state.refuse(Command::Login(revoked.clone()), Refusal::IdentityRevoked);

    // While a node of 0.3.0 is a member, all must apply the command as it does.
    let mut cluster = state.index.cluster().unwrap().clone();
    cluster.format_version = FORMAT_ACCOUNTS - 1;
    state
        .index
        .put(RecordId::Cluster, Some(Record::Cluster(Box::new(cluster))));
    assert_ne!(revoked.decide(&state.index).unwrap().0, uma);
}

#[test]
fn the_same_subject_in_another_directory_is_another_person() {
    let mut state = hospital();
    let former = linked(&mut state, "1", Tool).unwrap();
    edit(&mut state, |settings| settings.issuer.push_str("other"));

    let mut other = token(&state, "1", Tool);
    other.directory_id = "other/1".to_owned();
    assert_ne!(other.decide(&state.index).unwrap().0, former.0);
}

#[test]
fn a_revocation_before_the_first_login_outlasts_the_listing() {
    // Bob has a key, Lea has nothing, and another person has logged in as the lead.
    for id in ["bob", "lea", "lead"] {
        for (identifier, removes_provider) in
            [("1-tool", false), ("tenant/1", false), ("1-tool", true)]
        {
            let mut state = hospital();
            list(&mut state, &[("2-tool", "lead")]);
            linked(&mut state, "2", Tool).unwrap();

            list(&mut state, &[(identifier, id)]);
            state.run(revoke(id)).unwrap();
            assert_eq!(linked(&mut state, "1", Tool), Err(Refusal::IdentityRevoked));

            if removes_provider {
                state
                    .run(Command::DeleteLoginProvider(DeleteLoginProvider))
                    .unwrap();
            }
            set_provider(&mut state, "alice", &[]);
            assert_eq!(linked(&mut state, "1", Tool), Err(Refusal::IdentityRevoked));

            list(&mut state, &[(identifier, "back")]);
            assert_eq!(linked(&mut state, "1", Tool).unwrap().0, "back");
        }
    }
}
