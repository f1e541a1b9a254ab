//! The guard and the status: examples of what the generated histories do not draw.

mod clock;
mod histories;
mod world;

use common::operator_role::OperatorRole::Administrator;
use common::time::DAY_MS;

use self::world::{Name, World, end_key, engine, revoke, set_provider};
use super::{Access, Change, Lockout, access_records, judge, review};
use crate::policy::Action;
use crate::policy::hardening::{POLICY_ID, RULES};
use crate::state::commands::{Command, DeleteLoginProvider};
use crate::state::{Record, RecordId};

/// Makes a change with whoever can, unless the guard refuses it.
fn change(world: &mut World, command: Command) -> Result<(), Lockout> {
    let actors = world.actors();
    let (by, command) = world
        .authorize(&actors, Action::PutPolicy, command)
        .unwrap();

    world.verdict(Some(by), &command).unwrap()?;
    world.apply(Some(by), command).unwrap();
    Ok(())
}

fn invite(world: &mut World, id: Name, is_bound: bool) -> Result<(), Lockout> {
    let [invitation, join] = world.invitation(id, Administrator, is_bound);
    change(world, invitation)?;
    world.apply(None, join).unwrap();
    Ok(())
}

/// The first operator has invited these administrators, listed lena, and was revoked.
fn hardened(administrators: &[Name]) -> World {
    let mut world = World::new();
    for id in administrators {
        invite(&mut world, id, false).unwrap();
    }

    let harden = world.put_policy(POLICY_ID);
    for command in [set_provider(&["lena"]), revoke("first"), harden] {
        change(&mut world, command).unwrap();
    }
    world
}

#[test]
fn bound_successors_replace_all_of_the_staff() {
    let mut world = hardened(&["alice", "bob", "carol"]);

    for (leaves, successor) in [("carol", "dave"), ("bob", "erin"), ("alice", "fred")] {
        invite(&mut world, successor, true).unwrap();
        change(&mut world, revoke(leaves)).unwrap();
        assert!(world.warnings().is_empty());
    }
}

#[test]
fn the_remedy_of_the_status_lets_the_second_colleague_leave() {
    let mut world = hardened(&["alice", "bob", "carol"]);
    invite(&mut world, "dave", false).unwrap();
    change(&mut world, revoke("carol")).unwrap();

    assert!(world.warnings()["access-depends-on-one"].ends_with("without bob."));
    assert_eq!(change(&mut world, revoke("bob")), Err(Lockout::Everybody));

    invite(&mut world, "dave", true).unwrap();
    assert!(world.warnings().is_empty());
    change(&mut world, revoke("bob")).unwrap();
}

#[test]
fn the_status_names_who_may_have_both_keys_of_a_pair() {
    for (inviter, pair) in [("alice", "dave and erin"), ("dave", "alice and erin")] {
        let mut world = hardened(&["alice", "bob", "carol"]);
        invite(&mut world, "dave", false).unwrap();
        assert!(!world.warnings().contains_key("approver-unconfirmed"));

        let mut actors = world.actors();
        actors.sort_by_key(|actor| actor.id != inviter);
        let [invitation, join] = world.invitation("erin", Administrator, false);
        let (by, approved) = world
            .authorize(&actors, Action::PutPolicy, invitation)
            .unwrap();
        world.apply(Some(by), approved).unwrap();
        world.apply(None, join).unwrap();

        let text = &world.warnings()["approver-unconfirmed"];
        let expected = format!("alice may have the keys of {pair}");
        assert!(text.contains(&expected), "{text}");

        invite(&mut world, "erin", true).unwrap();
        assert!(!world.warnings().contains_key("approver-unconfirmed"));
    }
}

#[test]
fn ends_of_keys_are_announced_and_a_near_lockout_is_refused() {
    let mut world = hardened(&["alice", "bob", "carol"]);
    let ends_ms = world.now_ms + 2 * DAY_MS;
    change(&mut world, end_key("carol", ends_ms)).unwrap();

    assert!(world.warnings()["access-depends-on-one"].contains("alice or bob once"));
    let refused = change(&mut world, revoke("bob"));
    assert_eq!(refused, Err(Lockout::EverybodySoon { ends_ms }));
}

#[test]
fn a_listed_approver_counts_after_a_login_and_needs_the_provider() {
    let mut world = hardened(&["alice", "bob"]);
    assert_eq!(change(&mut world, revoke("bob")), Err(Lockout::Everybody));

    world.log_in("lena", Administrator).unwrap();
    change(&mut world, revoke("bob")).unwrap();
    assert!(world.warnings().contains_key("access-depends-on-provider"));

    for command in [
        set_provider(&[]),
        Command::DeleteLoginProvider(DeleteLoginProvider),
    ] {
        assert_eq!(change(&mut world, command), Err(Lockout::Everybody));
    }
}

#[test]
fn a_date_in_a_policy_is_an_end() {
    let world = World::new();
    let before = Access::of(&world.index, world.policies(), world.now_ms);

    for (day, is_refused) in [("1970-01-04", true), ("1970-02-01", false)] {
        let text = format!(
            r#"@id("x") forbid (principal, action == Ward::Action::"PutPolicy", resource)
            when {{ context.now >= datetime("{day}") }};"#
        );
        let policies = engine(&[("x", &text)]);
        let after = Access::of(&world.index, &policies, world.now_ms);

        let verdict = judge(
            &before,
            &after,
            Change::Policy {
                id: "x",
                author: None,
            },
        );
        assert_eq!(verdict.is_err(), is_refused);
        assert!(review::warnings(&after, true)[0].text.contains(day));
    }
}

#[test]
fn a_lockout_is_refused_outside_office_hours() {
    let mut world = hardened(&["alice", "bob"]);
    let before = access_records(&world.index);
    world.apply(None, revoke("bob")).unwrap();

    let hours = r#"@id("x") forbid (principal, action == Ward::Action::"PutPolicy", resource)
        when { context.now.toTime() < duration("8h") };"#;
    let policies = engine(&[(POLICY_ID, RULES), ("hours", hours)]);
    let [before, after] = [&before, &world.index].map(|it| Access::of(it, &policies, DAY_MS));

    assert_eq!(judge(&before, &before, Change::People), Ok(()));
    assert_eq!(
        judge(&before, &after, Change::People),
        Err(Lockout::Everybody)
    );
}

#[test]
fn an_approver_by_a_grant_ends_with_it() {
    let mut world = hardened(&["alice", "bob"]);
    let no_roles = Record::OperatorRoles(std::iter::empty().collect());
    let ends_ms = world.now_ms + DAY_MS;
    let before = access_records(&world.index);
    world.index.put_all(vec![
        (RecordId::OperatorRoles("bob".to_owned()), Some(no_roles)),
        (
            RecordId::PolicyEnd("grant".to_owned()),
            Some(Record::PolicyEnd(ends_ms)),
        ),
    ]);
    let after = access_records(&world.index);

    let grant = r#"@id("x") permit (principal == Ward::Operator::"bob",
        action in [Ward::Action::"ReadApprovals", Ward::Action::"ApproveRequest"], resource);"#;
    let policies = engine(&[(POLICY_ID, RULES), ("grant", grant)]);
    let [before, after] = [&before, &after].map(|it| Access::of(it, &policies, world.now_ms));

    let verdict = judge(&before, &after, Change::People);
    assert_eq!(verdict, Err(Lockout::EverybodySoon { ends_ms }));
}
