//! Every command has an example that can be typed, and wrong guesses get a safe answer.

use std::ffi::OsString;

use clap::Command;

use super::examples::{EXAMPLES, path_below, section};
use super::guesses::{COMMANDS, OPTIONS};
use super::hints::is_dangerous;
use crate::commands::Cli;

/// Parses a line as a shell would, with values in place of the placeholders.
fn parse(line: &str) -> Result<Cli, clap::Error> {
    let line = line.replace("CA_SHA256", &"0".repeat(64));
    let line = line.replace("SIGNATURE", "AAAA").replace("CODE", "AAAA");
    let ids = ["OBJECT_ID", "IMPORT_ID", "BACKUP_ID"];
    let line = ids
        .iter()
        .fold(line, |it, id| it.replace(id, &"0".repeat(32)));
    let command = line.split(['<', '>']).next().unwrap();
    let parts = command.split('\'').enumerate();
    let args = parts.flat_map(|(index, part)| match index % 2 {
        0 => part.split_whitespace().collect(),
        _ => vec![part],
    });
    Cli::read(args.map(OsString::from))
}

/// Every visible command with its path.
fn commands(command: &Command, path: &str) -> Vec<(String, Command)> {
    let below = command.get_subcommands().filter(|it| !it.is_hide_set());
    let below = below.flat_map(|it| commands(it, &path_below(path, it.get_name())));
    below.chain([(path.to_owned(), command.clone())]).collect()
}

/// The tips of the error for a line.
fn tips(line: &str) -> String {
    let refusal = parse(line).unwrap_err().to_string();
    let tips = refusal.lines().filter(|line| line.contains("tip: "));
    tips.collect::<Vec<_>>().join("\n")
}

#[test]
fn the_help_of_every_command_ends_with_its_example() {
    for (path, _) in commands(&Cli::definition(), "") {
        let help = parse(&format!("ward {path} --help"))
            .unwrap_err()
            .to_string();
        let (_, examples) = help.rsplit_once("\n\n").unwrap();
        let is_example = examples.contains(&format!("\n  ward {path}"));
        let remedy = format!("add [{path}] to examples.txt");
        assert!(examples.starts_with("Example") && is_example, "{remedy}");
        assert!(examples.lines().all(|it| it.len() <= 80), "{examples}");
    }
}

#[test]
fn the_first_page_says_what_ward_is_and_has_every_command_in_a_group() {
    let help = parse("ward --help").unwrap_err().to_string();
    assert!(help.starts_with("Ward secures"), "{help}");
    let (_, groups) = help.split_once("Get started:").unwrap();
    let (groups, _) = groups.split_once("Options:").unwrap();
    assert!(groups.lines().all(|line| line.len() <= 80), "{groups}");
    for command in Cli::definition().get_subcommands() {
        let entry = format!("\n  {} ", command.get_name());
        assert_eq!(groups.matches(&entry).count(), 1, "add{entry}to GROUPS");
    }
    assert!(groups.contains("list, show, add, edit, remove, import"));
}

#[test]
fn an_action_has_one_verb_and_one_option() {
    for (path, command) in commands(&Cli::definition(), "") {
        let others = [
            "describe", "inspect", "create", "put", "update", "set", "delete",
        ];
        assert!(!others.contains(&command.get_name()), "{path}");
        for option in command.get_arguments().filter(|it| !it.is_hide_set()) {
            let name = option.get_long().unwrap_or_default();
            let others = ["note", "comment", "lines", "html", "pdf", "save"];
            assert!(!others.contains(&name), "{path} --{name}");
            let is_time = option.get_value_names().is_some_and(|it| it[0] == "TIME");
            assert!(name != "to" || is_time, "{path} --to");
        }
    }
}

#[test]
fn former_spellings_are_accepted() {
    for line in [
        "ward archive replay --device d --from 14:00 --until 15:00 --to engine:2575",
        "ward archive export --readable d",
        "ward backup save today.wbk",
        "ward collector backup today.db",
        "ward report --html h --pdf p",
        "ward report --out z.txt --format pdf",
        "ward token add --role app --id portal",
        "ward token add portal --role application",
        "ward key label k --set a=1",
        "ward key set-rotation k --never",
        "ward secret set-owner s lab",
        "ward device offline-allowance mon-1 60",
        "ward device report --against f --sign --comment c --html",
        "ward patch set F-1 forbidden --all --note n",
    ] {
        assert!(parse(line).is_ok(), "{line}");
    }
    assert!(parse("ward archive export --out d --format readable --data-keys f").is_err());
}

#[test]
fn every_example_can_be_typed() {
    let examples = EXAMPLES.lines().filter(|line| line.starts_with("ward"));
    let examples = examples.filter(|line| cfg!(feature = "demo") || *line != "ward demo");
    let refused = examples.filter_map(|line| Some(format!("{line}: {}", parse(line).err()?)));
    assert_eq!(refused.collect::<String>(), "");
    assert_eq!(section("route show").count(), 1);
}

#[test]
fn a_wrong_guess_is_answered_with_the_right_command() {
    for (line, expected) in [
        ("ward device remove mon-1", "`ward device retire ID`"),
        (
            "ward --data-dir route device delete x",
            "`ward device retire",
        ),
        ("ward device create mon-1", "`ward route add`"),
        ("ward device connect mon-1", "`ward route add`"),
        ("ward device info mon-1", "`ward device show`"),
        ("ward device change mon-1", "`ward device edit`"),
        ("ward device update mon-1 --gateway e", "`ward device move"),
        ("ward route delete mon-1", "`ward route remove"),
        ("ward route update mon-1", "`ward route edit`"),
        ("ward route show --device mon-1", "ward route show mon-13"),
        ("ward route add m --service s --listen 10.0.0.1:1", "`any`"),
        ("ward route import f --check", "--dry-run"),
        ("ward archive list --since 14:00", "--from"),
        ("ward archive search", "`ward archive list"),
        ("ward search", "`ward archive list"),
        ("ward user list", "`ward identity list`"),
        ("ward device revok x", "`ward device --help`"),
        ("ward devices", "'device'"),
        ("ward device descibe mon-1", "'show'"),
        ("ward audit tail --line 3", "'--limit'"),
        ("ward unseal --shares", "ward unseal --shares --config"),
        ("ward device export devices.csv", "--out"),
        ("ward enroll wardj1.x", "`ward token add`"),
        ("ward key ls", "`ward key list`"),
        ("ward key list --json", "--output json"),
        ("ward secret set db", "`ward secret add` stores"),
        ("ward device retire mon-1 --reason sold", "stores no reason"),
        ("ward key public-key k --out k.pem", "> FILE"),
        ("ward device add mon-1 --locaton ICU", "'--location'"),
    ] {
        assert!(tips(line).contains(expected), "{line}: {}", tips(line));
    }
}

#[test]
fn the_commands_of_other_tools_lead_to_those_of_ward() {
    for (guess, expected) in [
        ("alarms", "--kind alarm"),
        ("cve", "`ward advisory show"),
        ("scan", "`ward discovery import"),
        ("version", "`ward --version`"),
        ("stop", "Ctrl-C"),
        ("events", "`ward collector events`"),
        ("send", "`ward test-message send"),
        ("restore", "`ward backup restore --help`"),
        ("upgrade", "`ward gateway upgrade`"),
        ("key delete k", "`ward key disable"),
        ("get devices", "`ward device show`"),
        ("ls", "`ward route list`"),
        ("rm x", "`ward route remove --help`"),
        ("rotate", "`ward key rotate`"),
        ("secret rm s", "`ward secret remove --help`"),
        ("policies", "'policy'"),
        ("device list -o json", "--output json"),
        ("archive replay --device d", "--plaintext"),
        ("archive replay --plain", "--from TIME"),
    ] {
        let tips = tips(&format!("ward {guess}"));
        assert!(tips.contains(expected), "{guess}: {tips}");
    }

    // Mutation: clap suggests any command that shares some letters.
    for guess in ["ward contract", "ward ca certify"] {
        assert!(!tips(guess).contains("similar"), "{}", tips(guess));
    }
}

#[test]
fn an_option_that_only_shares_letters_is_not_suggested() {
    for (line, unrelated) in [
        ("ward device retire mon-1 --reason sold", "--version"),
        ("ward device add mon-1 --machine x", "--mac <"),
        ("ward key public-key k --out k.pem", "--output"),
    ] {
        let refusal = parse(line).unwrap_err().to_string();
        assert!(!refusal.contains(unrelated), "{refusal}");
    }
}

#[test]
fn the_shared_options_and_common_names_are_accepted() {
    for line in [
        "ward backup save --out today.wbk",
        "ward collector backup --out today.db",
        "ward device contain mon-1 --level isolate --reason malware",
        "ward device add pump-4 --manufacturer Acme --serial-number 7",
    ] {
        assert!(parse(line).is_ok(), "{line}");
    }
    for line in [
        "ward backup save",
        "ward backup save a.wbk --out b.wbk",
        "ward backup save --out -",
        "ward report --out -",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
}

// Mutation: clap's own suggestions are left as they are.
#[test]
fn nothing_dangerous_is_suggested_for_its_similar_name() {
    let mut lines: Vec<_> = [
        "ward send",
        "ward device renew mon-1",
        "ward device reload",
        "ward key deploy k",
        "ward key destroy k --for 30d",
        "ward device contain mon-1 --level remove",
    ]
    .map(String::from)
    .into();
    let all = commands(&Cli::definition(), "");
    let dangerous = all.iter().filter(|(_, it)| is_dangerous(it.get_name()));
    lines.extend(dangerous.map(|(path, _)| format!("ward {path}x")));
    for line in lines {
        let tips = tips(&line);
        let mut quoted = tips.split('\'').skip(1).step_by(2);
        assert!(!quoted.any(is_dangerous), "{line}: {tips}");
    }
    assert!(!tips("ward device remove mon-1").contains("revoke"));
}

#[test]
fn the_commands_that_tips_name_exist() {
    let all = commands(&Cli::definition(), "");
    let exists = |path: &str| all.iter().any(|(known, _)| known == path);
    for (path, _, tip) in COMMANDS.iter().chain(OPTIONS) {
        assert!(*path == "*" || exists(path), "{path}");
        for named in tip.split('`').skip(1).step_by(2) {
            let names = named.split(' ').skip(1).take(2);
            let names: Vec<_> = names.filter(|name| !name.starts_with('-')).collect();
            assert!(exists(&names.join(" ")), "{named}");
        }
    }
}
