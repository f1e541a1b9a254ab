//! Files and folders as feeds, and who may change feeds.

use std::path::Path;

use rustix::process::{Signal, kill_process};
use serde_json::json;

use super::support::{advisory_ids, enroll, feed, kev, simple, wait_for_collector, write};
use crate::harness::{Stack, wait_for};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn a_folder_is_followed_and_no_change_of_it_loses_an_advisory() {
    let stack = Stack::up(&["--nodes", "1"]);
    wait_for_collector(&stack);
    enroll(&stack, "pump-1", "Infusor", "--software-version 1.0");
    enroll(&stack, "pump-2", "Infusor", "");
    json_of(&stack, "device enroll unnamed");
    let folder = stack.dir().join("csaf");
    write(&folder, "2024/a.json", simple("ACME-1", "Infusor"));
    write(&folder, "2024/b.json", simple("ACME-2", "Scanmaster"));
    for skipped in ["2024/a.json.sha512", "changes.csv", ".git/c.json"] {
        write(&folder, skipped, "no advisory");
    }
    for schema in ["cvss-v3.1.json", "csaf_schema_2.0.json"] {
        write(&folder, schema, "{}");
    }
    let output = run(&stack, &format!("advisory add {}", folder.display()));
    let first = "2 advisories read, 0 refused: 1 of your devices is concerned, 1 more needs your \
                 answer\n";
    let files = "7 files: 2 taken, 5 skipped, 0 refused";
    assert_prints(
        output,
        &[
            first,
            files,
            "(hidden): .git",
            "1 device cannot be",
            "csaf follows",
        ],
    );
    let output = run(&stack, "advisory show cve-2024-0001");
    assert_prints(output, &["ACME-1", "ACME-2", "pump-1", "ask", "feed csaf"]);

    // One file is new, one is cut off, one is deleted, and one is an older revision.
    write(&folder, "c.json", simple("ACME-3", "Infusor"));
    write(&folder, "2024/a.json", &simple("ACME-1", "Infusor")[..200]);
    std::fs::remove_file(folder.join("2024/b.json")).unwrap();
    let older = simple("ACME-1", "Other").replace("2024-03-01", "2023-03-01");
    write(&folder, "old.json", older);
    let state = feed(&stack, "csaf", |state| {
        state["remarks"].as_array().unwrap().len() == 2 && state["content"]["advisories"] == 3
    });
    assert_eq!(state["missing_files"], 1);
    let texts = ["refused: 2024/a.json", "has a newer revision of 2024-03-01"];
    assert_prints(run(&stack, "advisory feeds"), &texts);

    let moved = stack.dir().join("unmounted");
    std::fs::rename(&folder, &moved).unwrap();
    feed(&stack, "csaf", |it| it["error"] != "");
    let killed = stack.pid("collector").unwrap();
    kill_process(killed, Signal::KILL).unwrap();
    wait_for("its restart", || {
        stack.pid("collector").filter(|pid| *pid != killed)
    });
    wait_for_collector(&stack);
    assert_prints(run(&stack, "advisory feeds"), &["The feed csaf fails"]);
    assert_eq!(advisory_ids(&stack), ["ACME-1", "ACME-2", "ACME-3"]);
    assert_eq!(column(&stack, "advisory list --concerned", "id").len(), 2);
    std::fs::rename(&moved, &folder).unwrap();
    feed(&stack, "csaf", |it| it["error"] == "");

    json_of(&stack, "advisory remove csaf --advisory acme-2");
    assert_eq!(advisory_ids(&stack), ["ACME-1", "ACME-3"]);
    assert_prints(run(&stack, "advisory remove csaf"), &["with 2 advisories"]);
    assert_eq!(json_of(&stack, "patch list"), json!([]));
    let events = column(&stack, "collector events --kind feed_removed", "message");
    assert_eq!(events[0], "operator:operator has removed the feed csaf.");

    bad_files_are_refused_by_name(&stack);
    files_that_contradict_each_other_make_a_question(&stack);
    an_older_catalog_replaces_no_newer_one(&stack);
    a_folder_that_the_collector_does_not_have_is_a_copy(&stack);
    viewers_and_gateways_change_no_feed(&stack, &folder);
    cve_records_are_selected_by_maker(&stack);
}

fn cve_record(number: u64, description: &str) -> serde_json::Value {
    json!({
        "cveMetadata": {"cveId": format!("CVE-2023-{number:04}"), "dateUpdated": "2024-03-01"},
        "containers": {"cna": {"descriptions": [{"lang": "en", "value": description}]}},
    })
}

fn cve_records_are_selected_by_maker(stack: &Stack) {
    let home = stack.dir().join("laptop");
    let folder = home.join("cves");
    std::fs::create_dir(&folder).unwrap();
    for number in 1..=collector::UPLOADED_RECORDS_MAX {
        let record = cve_record(number, "Tessel Blog before 1.2 has a flaw.");
        let path = folder.join(format!("CVE-2023-{number:04}.json"));
        std::fs::write(path, record.to_string()).unwrap();
    }
    let name = "late/CVE-2023-9000.json";
    let record = cve_record(9000, "Norvane Lumera before 2.4 has a flaw.");
    write(&folder, name, record.to_string());
    write(&folder, "deltaLog.json", "[]");
    let output = run(stack, &format!("advisory add {}", folder.display()));
    assert_prints(
        output,
        &["0 advisories", "records of other makers", "cves follows"],
    );
    let mut add = stack.verb(&["advisory", "add", "/proc/self/cwd/cves/late"]);
    let output = add.current_dir(home).output().unwrap();
    assert_prints(output, &["1 CVE record of other makers", "late is a copy"]);

    json_of(
        stack,
        "device enroll lamp --vendor Norvane --model Lumera --software-version 2.0",
    );
    json_of(stack, "advisory list");
    feed(stack, "cves", |it| it["content"]["other_records"] == 1000);
    assert_prints(run(stack, "advisory show CVE-2023-9000"), &["lamp"]);
    assert_prints(
        run(stack, "advisory feeds"),
        &["for norvane; add its folder again"],
    );

    let mut rejected = cve_record(9000, "A duplicate.");
    rejected["cveMetadata"]["state"] = json!("REJECTED");
    write(&folder, name, rejected.to_string());
    wait_for("the rejection", || {
        let concerned = column(stack, "advisory list --concerned", "id");
        concerned
            .iter()
            .all(|id| id != "CVE-2023-9000")
            .then_some(())
    });
}

fn bad_files_are_refused_by_name(stack: &Stack) {
    let folder = stack.dir().join("mixed");
    let good = write(&folder, "good.json", simple("ACME-4", "Infusor"));
    let empty = write(&folder, "empty\u{1b}[2J.json", "");
    std::os::unix::fs::symlink(good, folder.join("link.json")).unwrap();
    let huge = std::fs::File::create(folder.join("huge.json")).unwrap();
    huge.set_len(33 << 20).unwrap();
    let output = run(stack, &format!("advisory add {}", folder.display()));
    assert_refused(&output, "INVALID_ARGUMENT", "3 files refused");
    let text = String::from_utf8(output.stdout).unwrap();
    for expected in ["1 advisory read, 3 refused", "32 MiB", "symbolic link"] {
        assert!(
            text.contains(expected) && !text.contains('\u{1b}'),
            "{text}"
        );
    }
    let taken = format!("advisory add {} --name mixed", empty.display());
    assert_refused(&run(stack, &taken), "INVALID_ARGUMENT", "another --name");
    json_of(stack, "advisory remove mixed");
    let output = run(stack, &format!("advisory add {}", empty.display()));
    assert_refused(&output, "INVALID_ARGUMENT", "1 file refused");
    assert_eq!(json_of(stack, "advisory feeds")["feeds"], json!([]));
}

fn files_that_contradict_each_other_make_a_question(stack: &Stack) {
    let add = |name: &str, content: String| {
        let file = write(&stack.dir(), name, content);
        run(
            stack,
            &format!("advisory add {} --name two", file.display()),
        )
    };
    let first = simple("ACME-6", "Infusor");
    assert_prints(add("a.json", first.clone()), &["1 of your devices"]);
    let texts = ["a.json has the same id", "0 of your devices", "2 more need"];
    assert_prints(add("b.json", simple("ACME-6", "Other")), &texts);
    let second = first.replace("\"version\":\"1\"", "\"version\":\"2\"");
    assert_prints(add("c.json", second), &["1 of your devices"]);
    assert_prints(add("a.json", first), &["does not apply"]);
    assert_prints(run(stack, "advisory remove two"), &["with 1 advisory"]);
}

fn an_older_catalog_replaces_no_newer_one(stack: &Stack) {
    let add = |day: &str| {
        let file = write(&stack.dir(), "kev.json", kev(day));
        run(stack, &format!("advisory add {}", file.display()))
    };
    let old = "The newest KEV catalog is of 2021-06-01";
    assert_prints(
        add("2021-06-01"),
        &["KEV of 2021-06-01 read", "1 row: 1 taken", old],
    );
    assert_prints(
        add("2020-01-01"),
        &["does not apply", "1 row: 0 taken, 1 skipped", old],
    );
}

/// For the tool and the collector, the same path leads to different folders.
fn a_folder_that_the_collector_does_not_have_is_a_copy(stack: &Stack) {
    let home = stack.dir().join("laptop");
    write(&home, "downloads/a.json", simple("ACME-5", "Infusor"));
    let mut add = stack.verb(&["advisory", "add", "/proc/self/cwd/downloads"]);
    let output = add.current_dir(home).output().unwrap();
    assert_prints(output, &["1 advisory read", "downloads is a copy"]);
}

fn viewers_and_gateways_change_no_feed(stack: &Stack, folder: &Path) {
    let token = json_of(stack, "token create --role operator --id vic --as viewer");
    let [endpoint, token, ca] = ["endpoint", "token", "ca_sha256"].map(|it| token[it].as_str());
    let viewer = stack.dir().join("vic");
    let line = format!(
        "enroll --role operator --out {} --endpoint {} --token {} --ca-sha256 {}",
        viewer.display(),
        endpoint.unwrap(),
        token.unwrap(),
        ca.unwrap()
    );
    json_of(stack, &line);
    let viewer = format!("--data-dir {}", viewer.display());
    json_of(stack, &format!("{viewer} advisory list"));
    let add = format!("advisory add {}", folder.display());
    for verb in [&*add, "advisory remove kev"] {
        assert_refused(&run(stack, &format!("{viewer} {verb}")), "DENIED", "");
    }
    let address = json_of(stack, "collector status")["address"].clone();
    let identity = net::identity::IdentityDir::new(stack.dir().join("edge/identity"));
    let identity = std::sync::Arc::new(identity.load().unwrap());
    let refusal = tokio::runtime::Runtime::new().unwrap().block_on(async {
        let address = address.as_str().unwrap();
        let client =
            collector_api::CollectorClient::new(address, "collector", move || identity.clone());
        let request = collector_api::v1::RemoveFeedRequest {
            feed: "kev".to_owned(),
            advisory: String::new(),
        };
        client.unwrap().remove_feed(request).await.unwrap_err()
    });
    assert!(refusal.message().contains("only operators"), "{refusal}");
}
