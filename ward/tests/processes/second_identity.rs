//! The commands by which one administrator might get a second identity after `ward harden`.
//! Also the spare identity of docs/guides/access.md.

use std::process::{Command, Output};

use serde_json::Value;

use crate::harness::{Stack, WARD, refused, succeeded};
use crate::nodes::Nodes;
use crate::typing::{PseudoTerminal, assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn no_command_gets_one_administrator_a_second_identity() {
    let site = Site(Stack::up(&["--nodes", "1"]));
    let own = site.prepare("alice");
    for (id, options) in [
        ("alice", format!("administrator --fingerprint {own}")),
        ("bob", "administrator".to_owned()),
        ("vera", "viewer".to_owned()),
    ] {
        let token = site.json("operator", &format!("token add {id} --role {options}"));
        assert_prints(site.enroll(&token, id), &[id]);
    }
    site.json("alice", "identity revoke operator:operator --yes");
    site.json("alice", "harden --yes");

    let spare = site.prepare("spare");
    check_bound_invitation(&site, &spare);
    check_edge_invitation(&site);
    check_host_invitation(&site);
    check_alone(&site, &own, &spare);
}

#[test]
#[ignore = "ci: real processes"]
fn with_required_fingerprints_no_unconfirmed_key_comes_to_approve() {
    let site = Site(Stack::up(&["--nodes", "1"]));
    for (id, role) in [
        ("alice", "administrator"),
        ("bob", "administrator"),
        ("vera", "viewer"),
    ] {
        let token = site.json("operator", &format!("token add {id} --role {role}"));
        assert_prints(site.enroll(&token, id), &[id]);
    }
    site.json("alice", "identity revoke operator:operator --yes");
    site.json("alice", "harden --require-fingerprints --yes");

    // Without the option, the command neither removes the rule nor asks to.
    assert_eq!(site.json("alice", "harden --yes")["in_force"], true);
    for line in [
        "token add dave --role administrator",
        "token add dave --role security",
        "token add dave --role operator --as viewer --as security",
        "token add bob --role administrator",
        "identity edit operator:vera --roles security",
    ] {
        assert_refused(&site.run("alice", line), "DENIED", "--fingerprint");
    }

    site.request("token add walt --role viewer");
    site.request("identity edit operator:vera --roles clinical-engineer");

    let dave = site.prepare("dave");
    let invitation = format!("token add dave --role viewer --fingerprint {dave}");
    let id = site.request(&invitation);
    site.json("bob", &format!("approve {id} --yes --fingerprint {dave}"));
    assert_prints(
        site.enroll(&site.json("alice", &invitation), "dave"),
        &["dave"],
    );
    site.request("identity edit operator:dave --roles administrator");
}

#[test]
#[ignore = "ci: real processes"]
fn a_sole_administrator_accepts_the_risk_and_replaces_a_lost_key_with_the_spare() {
    let site = Site(Stack::up(&["--nodes", "1"]));
    let accept = "harden --sole-administrator --yes";
    let invite = |by: &str, id: &str| {
        let token = site.json(by, &format!("token add {id} --role administrator"));
        assert_prints(site.enroll(&token, id), &[id]);
    };
    let is_accepted = || {
        let status = site.json("safe", "cluster status");
        let mut all = status["warnings"].as_array().unwrap().iter();
        all.find(|it| it["id"] == "alone-policies").unwrap()["accepted"] == true
    };
    assert_refused(
        &site.run("operator", accept),
        "INVALID_ARGUMENT",
        "exactly two",
    );

    invite("operator", "alice");
    invite("operator", "safe");
    site.json("alice", "identity revoke operator:operator --yes");
    assert!(!is_accepted());
    site.json("alice", accept);
    assert!(is_accepted());

    site.json("safe", "identity revoke operator:alice --yes");
    assert!(!is_accepted());
    invite("safe", "alice-2");
    assert!(is_accepted());
}

#[test]
#[ignore = "ci: real processes"]
fn a_terminal_shows_what_one_person_can_do_as_one_warning() {
    let nodes = Nodes::of(1);
    let Some(terminal) = PseudoTerminal::run(&nodes, "cluster status") else {
        return;
    };

    let shown = terminal.finish(0);
    assert_eq!(shown.matches("two-person rule").count(), 1, "{shown}");
    assert_eq!(shown.matches("* One person can").count(), 9, "{shown}");
}

/// bob approves the invitation of dave, and alice tries to get it for her spare key.
fn check_bound_invitation(site: &Site, spare: &str) {
    let dave = site.prepare("dave");
    let unbound = "token add dave --role administrator";
    let swapped = format!("{unbound} --fingerprint {spare}");
    let honest = format!("{unbound} --fingerprint {dave}");
    let approve =
        |who: &str, id: &str| site.run(who, &format!("approve {id} --yes --fingerprint {dave}"));

    let id = site.request(&honest);
    let blind = site.run("bob", &format!("approve {id} --yes"));
    assert_refused(&blind, "INVALID_ARGUMENT", "--fingerprint");
    assert_eq!(refused(&approve("alice", &id)), "DENIED");
    assert_prints(approve("bob", &id), &["approved"]);

    for read in ["audit tail --limit 200", &format!("approval show {id}")] {
        let shown = site.json_text("bob", read).replace('-', "");
        assert!(shown.contains("operator/dave"), "{shown}");
        assert!(!shown.contains(&dave.replace('-', "")), "{shown}");
    }

    // That approval covers neither of these, and bob cannot approve them by mistake.
    assert_eq!(
        refused(&approve("bob", &site.request(&swapped))),
        "VERIFY_FAILED"
    );
    let unbound_id = site.request(unbound);
    assert_eq!(refused(&approve("bob", &unbound_id)), "INVALID_ARGUMENT");

    let show = format!("approval show {unbound_id}");
    assert!(
        site.json_text("bob", &show)
            .contains("both request and approve")
    );

    let unread = site.run("bob", &format!("approve {unbound_id} --yes"));
    assert!(String::from_utf8_lossy(&unread.stderr).contains("ward identity prepare"));

    let token = site.json("alice", &honest);
    assert_refused(
        &site.enroll(&token, "spare"),
        "TOKEN_INVALID",
        "another key",
    );
    assert_prints(site.enroll(&token, "dave"), &["dave"]);
    assert_eq!(refused(&site.enroll(&token, "spare")), "TOKEN_INVALID");
}

fn check_edge_invitation(site: &Site) {
    let invite = "token add icu --role edge";
    let id = site.request(invite);
    site.json("dave", &format!("approve {id} --yes"));
    site.request("token add icu --role core");

    let token = site.json("alice", invite);
    for role in ["core", "operator"] {
        let other = site.enroll(&token, &format!("icu --role {role}"));
        assert_eq!(refused(&other), "TOKEN_INVALID");
    }
    assert!(!site.0.dir().join("icu/gateway.toml").exists());
    assert_prints(site.enroll(&token, "icu --role edge"), &["role edge"]);
}

/// The invitation gives one host, which can be revoked under the name that `enroll` prints.
fn check_host_invitation(site: &Site) {
    let invite = "token add portal@web-1 --role app";
    let id = site.request(invite);
    site.json("dave", &format!("approve {id} --yes"));

    let token = site.json("alice", invite);
    assert_prints(site.enroll(&token, "portal"), &["app/portal@web-1"]);

    let revoked = site.json("alice", "identity revoke app/portal@web-1 --yes");
    assert_eq!(revoked["identity"], "app:portal@web-1");
}

fn check_alone(site: &Site, own: &str, spare: &str) {
    let permit = r#"@id("all") permit (principal, action == Ward::Action::"ListKeys", resource);"#;
    std::fs::write(site.0.dir().join("harden.cedar"), permit).unwrap();

    for line in [
        "token add eve --role security",
        "token add operator --role administrator",
        &format!("token add dave --role administrator --ttl 1h --fingerprint {spare}"),
        "token add collector --role app",
        "token add collector@spare --role app",
        "token add spare --role edge --group icu",
        "token add --role node",
        "identity edit operator:vera --roles administrator",
        "policy remove harden",
        "policy add harden.cedar",
        "ca prepare",
    ] {
        assert_eq!(
            refused(&site.run("alice", line)),
            "APPROVAL_REQUIRED",
            "{line}"
        );
    }

    for (who, line) in [
        ("alice", "token add eve --role operator"),
        (
            "alice",
            &format!("token add eve --role security --fingerprint {own}"),
        ),
        ("operator", "token add eve --role security"),
    ] {
        assert_eq!(refused(&site.run(who, line)), "DENIED", "{line}");
    }
}

/// Each identity has the folder of its name.
struct Site(Stack);

impl Site {
    fn ward(&self, line: &str) -> Output {
        let mut command = Command::new(WARD);
        command.args(line.split_whitespace());
        command.current_dir(self.0.dir()).output().unwrap()
    }

    fn run(&self, who: &str, line: &str) -> Output {
        self.ward(&format!("--data-dir {who} {line}"))
    }

    fn json_text(&self, who: &str, line: &str) -> String {
        let output = self.run(who, &format!("--output json {line}"));
        String::from_utf8(succeeded(&[line], output)).unwrap()
    }

    fn json(&self, who: &str, line: &str) -> Value {
        serde_json::from_str(&self.json_text(who, line)).unwrap()
    }

    fn prepare(&self, id: &str) -> String {
        let prepared = self.json(id, &format!("identity prepare {id} --out {id}"));
        prepared["fingerprint"].as_str().unwrap().to_owned()
    }

    /// Runs a command of alice that must wait, and returns the id of its approval.
    fn request(&self, line: &str) -> String {
        assert_eq!(
            refused(&self.run("alice", line)),
            "APPROVAL_REQUIRED",
            "{line}"
        );
        let waiting = self.json("alice", "approval list");
        let newest = waiting.as_array().unwrap().last().unwrap();
        newest["id"].as_str().unwrap().to_owned()
    }

    fn enroll(&self, token: &Value, out: &str) -> Output {
        let [endpoint, ca, token] =
            ["endpoint", "ca_sha256", "token"].map(|it| token[it].as_str().unwrap());
        self.ward(&format!(
            "enroll --endpoint {endpoint} --ca-sha256 {ca} --token {token} --out {out}"
        ))
    }
}
