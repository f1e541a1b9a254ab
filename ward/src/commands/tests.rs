//! Which command lines are accepted, and the errors for others.

use super::*;
use crate::output::Format;
use crate::stack::ArchiveMode;

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::read(line.split_whitespace().map(OsString::from))
}

#[test]
fn the_definition_is_consistent() {
    Cli::command().debug_assert();
}

#[test]
fn global_options_stand_before_or_after_the_verb() {
    for line in [
        "ward --data-dir d --node 2 --output json key list",
        "ward key list --data-dir d --node 2 --output json",
        "ward --node 2 key --output json list --data-dir d",
    ] {
        let cli = parse(line).unwrap();
        assert_eq!(cli.global.data_dir, std::path::Path::new("d"), "{line}");
        assert_eq!(cli.global.node, Some(2), "{line}");
        assert_eq!(cli.global.format(), Format::Json, "{line}");
    }
}

#[test]
fn released_command_lines_are_still_accepted() {
    for line in include_str!("../../../cluster-tests/released/commands.txt").lines() {
        if let Err(refused) = parse(line) {
            panic!("{line}: {refused}");
        }
    }
}

/// A line is the words of a command, then a flag, then `VALUE` if the flag takes one.
#[test]
fn every_released_command_has_its_released_flags() {
    let mut ward = Cli::command();
    ward.build();
    for line in include_str!("../../../cluster-tests/released/flags.txt").lines() {
        let (path, flag) = line.split_once(" --").unwrap();
        let mut path = path.split(' ').skip(1);
        let command = path.try_fold(&ward, |command, name| command.find_subcommand(name));
        let command = command.unwrap_or_else(|| panic!("{line}: no such command"));
        let name = flag.trim_end_matches(" VALUE");
        let argument = command.get_arguments().find(|argument| {
            let aliases = argument.get_all_aliases().unwrap_or_default();
            argument.get_long() == Some(name) || aliases.contains(&name)
        });
        let argument = argument.unwrap_or_else(|| panic!("{line}: no such flag"));
        assert_eq!(argument.get_action().takes_values(), name != flag, "{line}");
    }
}

#[test]
fn up_takes_several_routes() {
    let line = "ward up --nodes 1 --route a:tcp@127.0.0.1:1=127.0.0.1:2 \
                --route a:hl7@127.0.0.1:3=127.0.0.1:4 --archive off --ready-file f \
                --reverse-route a:dicom@127.0.0.1:5=127.0.0.1:6";
    let Verb::Up(up) = parse(line).unwrap().verb else {
        panic!("not up");
    };
    assert_eq!((up.nodes, up.route.len()), (Some(1), 2));
    assert_eq!(up.reverse_route.len(), 1);
    assert_eq!(up.archive, ArchiveMode::Off);
}

#[test]
fn wrong_usage_exits_with_2() {
    for line in [
        "ward",
        "ward dance",
        "ward key",
        "ward key create",
        "ward up --nodes 0",
        "ward up --nodes three",
        "ward up --archive maybe",
        "ward up --route nonsense",
        "ward up --route a:tcp@127.0.0.1:1=127.0.0.1:2 --route b:tcp@127.0.0.1:1=127.0.0.1:3",
        "ward up --route a:tcp@127.0.0.1:1=h:2 --reverse-route b:tcp@127.0.0.1:1=h:3",
        "ward up --reverse-route a:tcp@127.0.0.1:1=h:3 --reverse-route a:tcp@127.0.0.1:2=h:3",
        "ward up --route m:ftp@127.0.0.1:1=127.0.0.1:2",
        "ward key list --node 0",
        "ward key list --data-dir=",
        "ward --data-dir= key list",
        "ward key list --output yaml",
        "ward encrypt",
        "ward encrypt --key k --context noequals",
        "ward encrypt --key k --context ward:dk=x",
        "ward encrypt --key k --context a=1 --context a=2",
        "ward decrypt --context a=1 --context a=1",
        "ward device edit UPPER --model m",
        "ward device contain mon-1",
        "ward device contain mon-1 --level none",
        "ward device contain mon-1 --level restrict",
        "ward device contain mon-1 --level isolate --service hl7",
        "ward device contain mon-1 --level isolate --wait=0",
        "ward device offline-allowance mon-1 86401",
        "ward device offline-allowance mon-1",
        "ward cluster revoke-gateway",
        "ward cluster transfer-leadership 2",
        "ward cluster transfer-leadership --to 0",
        "ward init",
        "ward init --out d --host 10.0.0.1:7100",
        "ward init --out d --host h --port 65534",
        "ward token create",
        "ward token create --role device --id x",
        "ward token create --role app --id x --ttl 2d",
        "ward enroll --endpoint a:1 --token t --out d",
        "ward enroll --endpoint a:1 --ca-sha256 ab --token t --out d",
        "ward token add a --id b --role app",
        "ward report --out z.txt",
        "ward identity edit operator:a",
        "ward device edit mon-1",
        "ward completions",
        "ward completions csh",
        "ward man",
        "ward audit",
        "ward audit export",
        "ward audit verify --files d --export f",
        "ward audit verify --ca-sha256 12",
        "ward node",
        "ward node remove",
        "ward node remove 0",
        "ward node remove 2 --member 4",
        "ward node --config f remove 2",
        "ward gateway",
        "ward gateway firewall-rules",
        "ward gateway --config f rules",
        "ward gateway --config f rules --config f",
        "ward gateway --config f --take-over --check",
        "ward gateway reload",
        "ward gateway drain --config f --timeout 8d",
    ] {
        assert_eq!(parse(line).unwrap_err().exit_code(), 2, "{line}");
    }
}

#[test]
fn a_change_of_seals_takes_yes_at_its_end() {
    for line in [
        "ward seal rotate file --yes",
        "ward seal remove file:0 --yes",
    ] {
        let Verb::Seal(arguments) = parse(line).unwrap().verb else {
            panic!("not seal");
        };
        assert_eq!(arguments.conflict(), None, "{line}");
    }
}

#[test]
fn wrong_usage_of_backups_and_seals_exits_with_2() {
    for line in [
        "ward init --out d --host h --shares",
        "ward init --out d --host h --allow-older",
        "ward init --out d --restore f --trust-domain other",
        "ward backup verify f --shares --seal s",
        "ward seal add shares --count 3",
        "ward seal add shares --count 3 --threshold 4",
        "ward seal rotate shares --count 17 --threshold 2",
        "ward seal rotate",
        "ward seal stauts",
        "ward unseal --shares",
        "ward unseal --config f",
        "ward unseal --at 2",
        "ward endpoints set",
        "ward endpoints set x=h:1",
    ] {
        assert_eq!(parse(line).unwrap_err().exit_code(), 2, "{line}");
    }
}

#[test]
fn wrong_usage_of_policies_and_approvals_exits_with_2() {
    for line in [
        "ward policy put",
        "ward policy show",
        "ward policy explain app:portal",
        "ward policy explain portal Encrypt",
        "ward policy explain nurse:portal Encrypt",
        "ward policy explain app:portal Encrypt --key lab --device mon-1",
        "ward policy explain device:pump-7 Connect --service pacs",
        "ward policy explain device:pump-7 Connect --protocol dicom",
        "ward policy explain app:portal Encrypt --context noequals",
        "ward policy explain app:portal Encrypt --draft-id portal",
        "ward policy test",
        "ward policy delete",
        "ward policy put f --for 2y",
        "ward policy grant app:portal --action Decrypt",
        "ward policy grant app:portal --for 8h",
        "ward policy explain app:portal Encrypt --at yesterday",
        "ward approve",
        "ward approve abc",
        "ward approve nothex00",
        "ward approval",
        "ward approval show",
    ] {
        assert_eq!(parse(line).unwrap_err().exit_code(), 2, "{line}");
    }
}

#[test]
fn an_order_may_wait_for_its_completion() {
    let wait = |line: &str| {
        let Verb::Device(DeviceVerb::Contain(contain)) = parse(line).unwrap().verb else {
            panic!("not contain");
        };
        contain.order.wait
    };
    assert_eq!(wait("ward device contain mon-1 --level isolate"), None);
    let line = "ward device contain mon-1 --wait --level isolate --case INC-1";
    assert_eq!(wait(line), Some(10));
    let line = "ward device contain mon-1 --level restrict --service hl7 --wait=90";
    assert_eq!(wait(line), Some(90));
}

#[test]
fn a_usage_error_shows_the_remedy_and_the_usage() {
    let hash = "ab".repeat(32);
    let no_port = format!("ward enroll --endpoint kms-1 --ca-sha256 {hash} --token t --out d");
    for (line, expected) in [
        (
            "ward device contain mon-1 --level isolate --wait 5",
            "--wait=5",
        ),
        (
            "ward device contain --wait 5 mon-1 --level isolate",
            "--wait=5",
        ),
        (
            "ward device contain mon-1 --level restrict",
            "Usage: ward device contain",
        ),
        (&no_port, "host:port"),
    ] {
        let refusal = parse(line).unwrap_err();
        assert_eq!(refusal.exit_code(), 2, "{line}");
        assert!(refusal.to_string().contains(expected), "{line}: {refusal}");
    }
}

#[test]
fn a_node_is_run_by_its_settings_and_removed_by_its_number_or_member_id() {
    let run = parse("ward node --config f --supervised").unwrap().verb;
    let Verb::Node(ServeOrManage::Serve(serve)) = run else {
        panic!("not served");
    };
    assert!(serve.supervised);
    for (line, expected) in [
        ("ward node remove 2", (Some(2), None)),
        ("ward node --output json remove --member 4", (None, Some(4))),
    ] {
        let Verb::Node(ServeOrManage::Verb(NodeVerb::Remove(which))) = parse(line).unwrap().verb
        else {
            panic!("{line}");
        };
        assert_eq!((which.number, which.member), expected, "{line}");
    }
}

#[test]
fn a_gateway_is_run_by_its_settings_or_its_rules_are_printed() {
    let run = parse("ward gateway --config f --check").unwrap().verb;
    assert!(matches!(run, Verb::Gateway(ServeOrManage::Serve(run)) if run.serve.check));
    let print = parse("ward gateway firewall-rules --config f --closed")
        .unwrap()
        .verb;
    let Verb::Gateway(ServeOrManage::Verb(GatewayVerb::FirewallRules(rules))) = print else {
        panic!("not the rules");
    };
    assert!(rules.closed && rules.config == std::path::Path::new("f"));
}

#[test]
fn help_is_no_failure() {
    for line in ["ward --help", "ward up --help", "ward --version"] {
        assert_eq!(parse(line).unwrap_err().exit_code(), 0, "{line}");
    }
}

#[test]
fn the_version_of_ward_is_not_printed_in_place_of_a_change() {
    for line in [
        "ward node -V",
        "ward --data-dir d --output=json device --version",
    ] {
        assert_eq!(parse(line).unwrap_err().exit_code(), 0, "{line}");
    }
    for (line, advice) in [
        (
            "ward device update pump-1 --version 4.1",
            "--software-version",
        ),
        ("ward device enroll -V 4.1 pump-1", "--software-version"),
        (
            "ward patch set F-1 installed --version 4.1",
            "--new-version",
        ),
        ("ward key rotate k --version", "nothing was done"),
    ] {
        let error = parse(line).unwrap_err();
        assert_eq!(error.exit_code(), 2, "{line}");
        assert!(error.to_string().contains(advice), "{error}");
    }
}
