//! Indicators in files of the stix2 library, PyMISP and misp-stix, and their findings.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::harness::{Stack, free_address, skip, succeeded, wait_for};
use crate::routes::{column, json_of, run};
use crate::typing::{assert_prints, assert_refused};

/// Writes the files, and prints for each the values that stix2-patterns or PyMISP reads from it.
const WRITE_FILES: &str = r#"
import json, os, pathlib, sys
try:
    import pymisp, stix2
    from misp_stix_converter import MISPtoSTIX21Parser
    from pymisp.tools import feed_meta_generator
    from stix2patterns.v21.pattern import Pattern
except ImportError:
    sys.exit(77)
os.chdir(sys.argv[1])
def write(name, text):
    with open(name + ".json", "w") as file:
        file.write(text)
patterns = [
    "[ipv4-addr:value = '203.0.113.9']",
    "[ipv4-addr:value IN ('203.0.113.10', '203.0.113.11') AND ipv4-addr:value != '203.0.113.12']",
    "[ipv6-addr:value ISSUBSET '2001:db8:7::/48']",
    "[network-traffic:dst_ref.value = '198.51.100.7' AND network-traffic:dst_port = 443]",
    "[file:hashes.'SHA-256' = '%s']" % ("ab" * 32),
    "[domain-name:value = 'c2.example']",
]
old = [stix2.v20.Indicator(pattern=it, labels=["malicious-activity"]) for it in patterns]
new = [stix2.v21.Indicator(pattern=it, pattern_type="stix", name="\x1b[2J") for it in patterns]
write("stix20", stix2.v20.Bundle(*old).serialize())
write("stix21", stix2.v21.Bundle(*new).serialize())
write("revoked", stix2.v21.Bundle(new[0].revoke()).serialize())

event = pymisp.MISPEvent()
event.from_dict(info="Test", Orgc={"name": "CERT", "uuid": event.uuid}, timestamp=new[0].created)
for kind, value, to_ids in [
    ("ip-src", "192.0.2.1", True), ("ip-dst|port", "192.0.2.2|443", True),
    ("domain|ip", "c2.example|192.0.2.3", True), ("ip-dst", "192.0.2.4", False),
    ("filename|sha256", "a.exe|" + "cd" * 32, True),
]:
    event.add_attribute(kind, value, to_ids=to_ids)
event.add_object(name="domain-ip").add_attribute("ip", "192.0.2.5", to_ids=True)
write("misp", event.to_json())
os.mkdir("feed")
write("feed/" + event.uuid, json.dumps(event.to_feed()))
feed_meta_generator(pathlib.Path("feed"))
wrapped = json.loads(event.to_json())
wrapped["timestamp"] = str(int(new[0].created.timestamp()))
for part in wrapped["Attribute"] + wrapped["Object"]:
    part["timestamp"] = wrapped["timestamp"]
converter = MISPtoSTIX21Parser()
converter.parse_misp_event({"Event": wrapped})
write("converted", converter.bundle.serialize())

def of_stix(name):
    for item in json.load(open(name + ".json"))["objects"]:
        if item["type"] == "indicator":
            for kind, comparisons in Pattern(item["pattern"]).inspect().comparisons.items():
                for path, operator, operand in comparisons:
                    is_address = path[-1] == "value" and (len(path) > 1 or kind.endswith("-addr"))
                    is_digest = path[-1] in ("SHA-256", "SHA256")
                    if (is_address or is_digest) and operator in ("=", "IN", "ISSUBSET"):
                        yield from operand.split("'")[1::2]
def of_misp():
    read = pymisp.MISPEvent()
    read.load_file("misp.json")
    for attribute in read.attributes + [it for part in read.objects for it in part.attributes]:
        for kind, value in zip(attribute.type.split("|"), attribute.value.split("|")):
            if attribute.to_ids and kind in ("ip", "ip-src", "ip-dst", "sha256"):
                yield value
values = {name: sorted(set(of_stix(name))) for name in ("stix20", "stix21", "converted")}
print(json.dumps({**values, "misp": sorted(of_misp())}))
"#;

fn add(stack: &Stack, folder: &Path, file: &str, feed: &str) -> String {
    let path = folder.join(format!("{file}.json"));
    let arguments = ["advisory", "add", path.to_str().unwrap(), "--name", feed];
    assert_prints(stack.ward(&arguments), &[])
}

/// Imports Zeek's entries of the pump, each with its destination and state.
fn import(stack: &Stack, connections: &[(&str, &str)]) {
    let mut log = String::new();
    let now_s = sys::clock::wall_ms() / 1_000 - 1_000;
    for (time, (to, state)) in (now_s..).zip(connections) {
        let entry = json!({"ts": time, "id.orig_h": "10.7.0.9", "id.resp_h": to, "id.resp_p": 443,
                           "proto": "tcp", "conn_state": state});
        log += &format!("{entry}\n");
    }
    assert_prints(
        stack.ward_with(&["discovery", "import", "-"], log.as_bytes()),
        &[],
    );
}

/// The open findings of the rule as `subject: why`, sorted.
fn findings(stack: &Stack) -> Vec<String> {
    let list = json_of(stack, "finding list");
    let mut lines = Vec::new();
    for finding in list.as_array().unwrap() {
        let [rule, subject, why] =
            ["rule", "subject", "why"].map(|it| finding[it].as_str().unwrap());
        if rule == "indicator" {
            lines.push(format!("{subject}: {why}"));
        }
    }
    lines.sort();
    lines
}

#[test]
#[ignore = "ci: real processes"]
fn files_of_other_tools_are_read_as_they_read_them_and_a_match_is_a_finding() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let output = Command::new("python3")
        .args(["-c", WRITE_FILES])
        .arg(folder)
        .output();
    let Some(output) = output.ok().filter(|it| it.status.code() != Some(77)) else {
        return skip("indicators (install python3 with stix2, stix2-patterns, pymisp, misp-stix)");
    };
    let expected: Value = serde_json::from_slice(&succeeded(&["python3"], output)).unwrap();
    let mut stack = Stack::up(&["--nodes", "1"]);
    stack.wait_for_collector();
    let upstream = free_address();
    let listen = free_address();
    json_of(
        &stack,
        &format!("service add lab --protocol tcp --upstream {upstream} --wait=60"),
    );
    let route = format!("--service lab --listen {listen} --from 10.7.0.9 --wait=60");
    json_of(&stack, &format!("route add pump-1 {route}"));

    for (name, expected) in expected.as_object().unwrap() {
        let printed = add(&stack, folder, name, name);
        assert!(
            printed.contains("is unknown: nothing observes"),
            "{printed}"
        );
        let mut values = column(
            &stack,
            &format!("advisory indicators --feed {name}"),
            "value",
        );
        values.sort();
        assert!(values.len() >= 4, "{name}: {values:?}");
        assert_eq!(json!(values), *expected, "{name}");
    }
    let all = assert_prints(
        run(&stack, "advisory indicators --all"),
        &["not_for_detection"],
    );
    assert!(!all.contains('\u{1b}'));
    assert_refused(
        &run(&stack, "advisory indicators --feed x"),
        "INVALID_ARGUMENT",
        "no feed",
    );
    assert_prints(
        run(&stack, "advisory remove stix20"),
        &["with 7 indicators"],
    );
    let line = format!("advisory add {}", folder.join("feed").display());
    assert_prints(run(&stack, &line), &["manifest.json", "hashes.csv"]);
    json_of(&stack, "advisory remove feed");
    json_of(&stack, "advisory remove stix21");
    json_of(&stack, "advisory remove converted");
    match_traffic(&mut stack, folder);
}

fn match_traffic(stack: &mut Stack, folder: &Path) {
    // The indicator comes first, and the same file displaces its destination.
    let others = Vec::from_iter((100..200).map(|number| format!("192.0.2.{number}")));
    let mut connections = vec![("192.0.2.1", "S0")];
    connections.extend(others.iter().map(|address| (address.as_str(), "SF")));
    connections.push(("203.0.113.9", "SF"));
    import(stack, &connections);
    let first = "192.0.2.1: it connected to 192.0.2.1 and got no answer; listed by the feed misp";
    assert_eq!(findings(stack), [first]);

    // The traffic comes first.
    json_of(stack, "segment add imaging --network 198.51.100.0/24");
    let printed = add(stack, folder, "stix21", "cert");
    let summary = "7 indicators: 5 addresses or networks, 1 file hash, 1 not usable (domain). \
                   1 device has contacted one: F-";
    assert!(printed.starts_with(summary), "{printed}");
    assert!(
        printed.contains("warning: A feed lists a part of the segment imaging"),
        "{printed}"
    );
    // The warnings of findings are copied into VEX documents.
    let listed = run(stack, "finding list");
    assert!(
        !format!("{listed:?}").contains("A feed lists"),
        "{listed:?}"
    );
    stack.stop();
    stack.start();
    stack.wait_for_collector();
    let second = "203.0.113.9: it connected to 203.0.113.9 and was answered; listed by the feed \
                  cert";
    assert_eq!(findings(stack), [first, second]);
    assert!(add(stack, folder, "revoked", "cert").contains("1 revoked"));
    wait_for("the revocation", || {
        (findings(stack) == [first]).then_some(())
    });
}
