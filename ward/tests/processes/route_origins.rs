//! The routes of the cluster and of `ward up --route`, in lists and in errors.

use std::net::SocketAddr;

use serde_json::json;

use crate::harness::{Stack, free_address, wait_for};
use crate::routes::{column, json_of, run};
use crate::terminal::screen;
use crate::typing::{assert_prints, assert_refused};

#[test]
#[ignore = "ci: real processes"]
fn routes_of_every_origin_are_listed_and_only_those_of_the_cluster_are_changed() {
    let [given, added, back, server, device] = [(); 5].map(|()| free_address());
    let forward = format!("mon-1:hl7@{given}={server}");
    let reverse = format!("mon-1:dicom@{back}={device}");
    let mut stack = Stack::up(&[
        "--nodes",
        "1",
        "--route",
        &forward,
        "--reverse-route",
        &reverse,
    ]);

    let all = "route list --all-routes";
    wait_for("the reports of both gateways", || {
        let listeners = json_of(&stack, all)[1]["listeners"].clone();
        (listeners == json!({"core": back})).then_some(())
    });
    for verb in ["show mon-1", "edit mon-1 --from any", "remove mon-1"] {
        let output = run(&stack, &format!("route {verb}"));
        assert_refused(&output, "INVALID_ARGUMENT", "was given to `ward up`");
    }

    json_of(
        &stack,
        &format!("service add lab --protocol hl7 --upstream {server} --wait=60"),
    );
    let add = format!("route add mon-1 --service lab --listen {added} --from any --wait=60");
    assert!(!String::from_utf8_lossy(&run(&stack, &add).stderr).contains("localhost"));
    assert_eq!(
        column(&stack, all, "origin"),
        ["cluster", "ward up", "ward up"]
    );
    assert_eq!(
        column(&stack, &format!("{all} --protocol dicom"), "target"),
        [device.to_string()]
    );
    let shown = json_of(&stack, "device show mon-1 --all-routes");
    assert_eq!(shown["routes"].as_array().unwrap().len(), 3, "{shown}");

    // Scripts get what they got.
    assert_eq!(column(&stack, "route list", "service"), ["lab"]);
    assert!(json_of(&stack, "route list")[0].get("origin").is_none());
    assert!(json_of(&stack, "device show mon-1").get("routes").is_none());
    for line in ["route list", "device show mon-1"] {
        assert!(!assert_prints(run(&stack, line), &[]).contains("ORIGIN"));

        if let Some(text) = screen(&stack, "NO_COLOR=1", line) {
            for listen in [given, added, back] {
                assert!(text.contains(&listen.to_string()), "{text}");
            }
        }
    }

    check_omitted_routes_are_counted(&stack);

    // A dry run binds nothing, and the host has no such address.
    let file = "device,listen,from,service\nmon-2,192.0.2.7:2575,any,lab\n";
    let planned = stack.ward_with(&["route", "import", "-", "--dry-run"], file.as_bytes());
    let warnings = String::from_utf8_lossy(&planned.stderr).into_owned();
    assert!(
        warnings.contains("192.0.2.7:2575 as localhost"),
        "{warnings}"
    );
    assert_prints(planned, &[]);

    check_errors_name_the_options_of_up(&stack, given);

    stack.stop();
    let mut again = Stack::new(&["--forget-routes"]);
    std::os::unix::fs::symlink(stack.dir(), again.dir()).unwrap();
    again.start();
    wait_for("the forgotten routes to leave the list", || {
        (column(&again, all, "origin") == ["cluster"]).then_some(())
    });
}

fn check_omitted_routes_are_counted(stack: &Stack) {
    for (line, expected) in [
        ("route list", "not listed: 2 more routes of"),
        ("route list --output json", "add --all-routes"),
        ("route list --protocol dicom", "1 more route of"),
        ("route export", "left out of this file: 2 more routes"),
    ] {
        let output = run(stack, line);
        let notes = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(notes.contains(expected), "{line}: {notes}");
        assert!(!assert_prints(output, &[]).contains("more route"));
    }
    let notes = run(stack, "route list --service lab").stderr;
    assert!(!String::from_utf8_lossy(&notes).contains("more route"));
}

/// A `--route` listens on `given`.
fn check_errors_name_the_options_of_up(stack: &Stack, given: SocketAddr) {
    for (options, expected) in [
        (format!("mon-3 --listen {given}"), "in `ward up --route`"),
        (
            format!("mon-4 --listen {} --profile tls", free_address()),
            "start that again with --tls-cert",
        ),
    ] {
        let add = format!("route add {options} --service lab --from any --wait=60");
        let output = run(stack, &add);
        let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(printed.contains(expected), "{printed}");
    }
    for device in ["mon-3", "mon-4"] {
        run(stack, &format!("route remove {device} --yes"));
    }
}
