//! Devices as gateways and the collector observe them: classes, diagnoses, exports, reports.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::process::Command;

use rustix::process::{Signal, kill_process};
use serde_json::{Value, json};

use crate::archive::{listed, send_messages};
use crate::harness::{Stack, WAIT_MAX, free_address, skip, succeeded, wait_for};
use crate::inventory::at_terminal;
use crate::replay::{DCMTK, Peer, is_installed};
use crate::routes::{column, connect, json_of, run, with_lab};
use crate::servers::mllp;
use crate::typing::{assert_prints, assert_refused};

const CANARY: &str = "QUIXOTICA^XAVERIA";

fn message(application: &str, version: &str) -> Vec<u8> {
    mllp(&format!(
        "MSH|^~\\&|{application}|ICU|||20261124||ORU^R01|1|P|2.5\rSFT|Acme|{version}|{application}\
         \rPID|||1||{CANARY}\r"
    ))
}

/// Waits until what was observed of a device meets a condition, and returns it.
fn observed(stack: &Stack, id: &str, condition: impl Fn(&Value) -> bool) -> Value {
    wait_for(&format!("the collector to know {id}"), || {
        Some(json_of(stack, &format!("device describe {id}"))["observed"].take()).filter(&condition)
    })
}

fn fingerprint(stack: &Stack, id: &str) -> String {
    let is_named = |it: &Value| it["fingerprint"].as_str().is_some_and(|it| !it.is_empty());
    let observed = observed(stack, id, is_named);
    observed["fingerprint"].as_str().unwrap().to_owned()
}

/// Waits for a diagnosis with this text, and returns it.
fn diagnosis(stack: &Stack, id: &str, text: &str) -> String {
    wait_for(text, || {
        let lines = assert_prints(run(stack, &format!("device diagnose {id}")), &[]);
        lines.contains(text).then_some(lines)
    })
}

/// Runs a command line whose arguments have no blanks, which must succeed.
fn run_program(line: &str) {
    let parts: Vec<_> = line.split(' ').collect();
    succeeded(
        &parts,
        Command::new(parts[0]).args(&parts[1..]).output().unwrap(),
    );
}

#[cfg(feature = "demo")]
#[test]
#[ignore = "ci: real processes"]
fn four_programs_have_four_fingerprints_and_naming_one_names_its_siblings() {
    let python = Command::new("python3")
        .args(["-c", "import hl7, pynetdicom"])
        .output();
    let has_python = python.is_ok_and(|output| output.status.success());
    if !has_python || !is_installed(&format!("{DCMTK}/storescp"), "--version") {
        return skip("fingerprints of real programs (install dcmtk; pip install hl7 pynetdicom)");
    }
    let (stack, _lab) = with_lab();
    let pacs = free_address();
    let mut storescp = Command::new(format!("{DCMTK}/storescp"));
    let _pacs = Peer::start(storescp.args(["--ignore", &pacs.port().to_string()]), pacs);
    json_of(
        &stack,
        &format!("service add pacs --protocol dicom --upstream {pacs} --wait=60"),
    );
    let scanner = |id: &str| {
        let listen = free_address();
        let route = format!("--service pacs --listen {listen} --from 127.0.0.1 --wait=60");
        json_of(&stack, &format!("route add {id} {route}"));
        listen
    };
    let dcmtk = |id| {
        run_program(&format!(
            "{DCMTK}/echoscu -aet {id} 127.0.0.1 {}",
            scanner(id).port()
        ))
    };
    dcmtk("ct-1");
    dcmtk("ct-2");
    run_program(&format!(
        "python3 -m pynetdicom echoscu 127.0.0.1 {}",
        scanner("mr-1").port()
    ));
    let options =
        dicom_ul::ClientAssociationOptions::new().with_abstract_syntax("1.2.840.10008.1.1");
    options
        .establish(scanner("us-1"))
        .unwrap()
        .release()
        .unwrap();
    let file = stack.dir().join("message.hl7");
    std::fs::write(&file, message("N_SERIES", "4.1")).unwrap();
    let port = connect(&stack, "mon-1").port();
    run_program(&format!(
        "python3 -m hl7.client -p {port} -f {} 127.0.0.1",
        file.display()
    ));

    let of_dcmtk = assert_four_fingerprints(&stack);
    let set = run(
        &stack,
        "class set ct-1 --name Scanner --criticality life-support",
    );
    assert!(String::from_utf8_lossy(&set.stderr).contains("same toolkit"));
    assert_prints(set, &["is Scanner; 2 devices: ct-1, ct-2"]);
    assert_class_is_exact(&stack, &of_dcmtk);
    dcmtk("ct-3");
    fingerprint(&stack, "ct-3");
    let named = || column(&stack, "device list --search scanner", "device_id");
    assert_eq!(named(), ["ct-1", "ct-2", "ct-3"]);
    assert_eq!(json_of(&stack, "device describe ct-3")["model"], "");
    let impact = json_of(&stack, "device contain ct-3 mr-1 --level isolate --dry-run");
    let needs_confirmation = ["ct-3", "mr-1"].map(|id| &impact[id]["needs_confirmation"]);
    assert_eq!(json!(needs_confirmation), json!([true, false]));
    json_of(&stack, &format!("class delete {of_dcmtk}"));
    assert_eq!(named(), [""; 0]);
    assert_images_separate_models(&stack, scanner);
}

/// Without this mark, a class also names the devices that state a more exact model.
#[cfg(feature = "demo")]
#[tokio::main(flavor = "current_thread")]
async fn assert_class_is_exact(stack: &Stack, fingerprint: &str) {
    let client = kms_client::Client::open(stack.dir().join("operator")).unwrap();
    let stored = client.document(kms_client::model::DocumentKind::Class, fingerprint);
    let body = stored.await.unwrap().unwrap().body;
    let class: inventory::Class = serde_json::from_slice(&body).unwrap();
    assert!(class.is_exact);
}

#[cfg(feature = "demo")]
fn assert_images_separate_models(stack: &Stack, scanner: impl Fn(&str) -> SocketAddr) {
    let [dump, image] = ["image.txt", "image.dcm"].map(|name| stack.dir().join(name));
    let store = |listen: SocketAddr, model: &str| {
        let elements = format!(
            "(0008,0016) UI =CTImageStorage\n(0008,0018) UI [2.25.1]\n(0008,0070) LO [Norvane]\n\
             (0008,1090) LO [{model}]\n(0010,0010) PN [{CANARY}]\n(0018,1000) LO [4711]\n"
        );
        std::fs::write(&dump, elements).unwrap();
        let dump = dump.display();
        let image = image.display();
        let port = listen.port();
        run_program(&format!("{DCMTK}/dump2dcm +te {dump} {image}"));
        run_program(&format!("{DCMTK}/storescu 127.0.0.1 {port} {image}"));
    };
    let [first, ..] =
        [("ct-4", "Helixon"), ("ct-5", "Helixon"), ("arm-1", "Arc")].map(|(id, model)| {
            let listen = scanner(id);
            store(listen, model);
            let seen = observed(stack, id, |seen| seen["equipment"]["serial"] == "4711");
            assert_eq!(seen["what"], format!("Norvane {model}"));
            assert!(!seen.to_string().contains(CANARY));
            listen
        });
    json_of(stack, "class set ct-4 --name Helixon");
    store(first, "Arc");
    observed(stack, "ct-4", |seen| seen["equipment"]["model"] == "");
    json_of(stack, "class set ct-5 --kind CT");
    json_of(stack, "device update ct-1 --kind CT");
    let scanners = column(stack, "device list --kind ct", "device_id");
    assert_eq!(scanners, ["ct-1", "ct-4", "ct-5"]);
}

/// Returns that of DCMTK.
#[cfg(feature = "demo")]
fn assert_four_fingerprints(stack: &Stack) -> String {
    let mut all = ["ct-1", "mr-1", "us-1", "mon-1"]
        .map(|id| fingerprint(stack, id))
        .to_vec();
    assert_eq!(fingerprint(stack, "ct-2"), all[0]);
    let of_dcmtk = all[0].clone();
    all.sort();
    all.dedup();
    assert_eq!(all.len(), 4, "{all:?}");
    assert_eq!(column(stack, "class list", "fingerprint")[0], of_dcmtk);
    let unnamed = ["OFFIS_DCMTK", "PYNETDICOM", "Acme N_SERIES", "dicom edge"];
    assert_prints(run(stack, "device list --new 7d"), &unnamed);
    of_dcmtk
}

/// Sends a message that the gateway must refuse.
fn be_refused(listen: SocketAddr) {
    let mut device = TcpStream::connect(listen).unwrap();
    device.set_read_timeout(Some(WAIT_MAX)).unwrap();
    // It ends with a reset, or with the protocol's own refusal.
    drop(device.write_all(&message("CT", "1")));
    drop(device.read(&mut [0; 512]));
}

/// A refused address is blamed on a device only until another device's route names it.
fn check_shared_listener(stack: &Stack) {
    let listen = free_address();
    for (id, from) in [("pump-1", "127.0.0.21"), ("pump-2", "127.0.0.22")] {
        json_of(stack, &format!("device enroll {id}"));
        let route = format!("--service lab --listen {listen} --from {from} --wait=60");
        json_of(stack, &format!("route add {id} {route}"));
    }
    be_refused(listen);
    diagnosis(stack, "pump-1", "it comes from 127.0.0.1,");
    json_of(stack, "route edit pump-2 --from 127.0.0.1 --wait=60");
    diagnosis(stack, "pump-1", "never seen");
}

#[test]
#[ignore = "ci: real processes"]
fn a_device_that_does_not_get_through_is_diagnosed_until_it_does() {
    let (stack, _lab) = with_lab();
    let listen = free_address();
    json_of(&stack, "device enroll ct-2 --contact 4711");
    diagnosis(&stack, "ct-2", "it has no route");
    let route = format!("--service lab --listen {listen} --from 127.0.0.80/29 --wait=60");
    json_of(&stack, &format!("route add ct-2 {route}"));
    diagnosis(
        &stack,
        "ct-2",
        &format!("none of its connections has reached {listen}"),
    );

    (0..3).for_each(|_| be_refused(listen));
    let lines = diagnosis(&stack, "ct-2", "refused 3 times since");
    let end = " at edge: it comes from 127.0.0.1, its route permits 127.0.0.80/29.\n\
               Change `from` of the route (ward route edit ct-2 --from IP), or the device's address.\n";
    assert!(lines.ends_with(end), "{lines}");
    assert_eq!(
        column(&stack, "device list --refused", "device_id"),
        ["ct-2"]
    );

    json_of(&stack, "route edit ct-2 --from 127.0.0.1 --wait=60");
    send_messages(listen, &[message("CT", "1")]);
    diagnosis(&stack, "ct-2", "gets through");
    json_of(&stack, "route edit ct-2 --allow hl7=ADT^* --wait=60");
    be_refused(listen);
    diagnosis(&stack, "ct-2", "does not allow (hl7: ORU^R01)");
    json_of(&stack, "route edit ct-2 --unset allow_hl7 --wait=60");
    let closed = free_address();
    json_of(
        &stack,
        &format!("service add down --protocol hl7 --upstream {closed} --wait=60"),
    );
    json_of(&stack, "route edit ct-2 --new-service down --wait=60");
    be_refused(listen);
    diagnosis(
        &stack,
        "ct-2",
        &format!("the server of down ({closed}) refuses connections"),
    );

    check_shared_listener(&stack);

    // A collector that accepts connections and does not answer.
    let collector = stack.pid("collector").unwrap();
    kill_process(collector, Signal::STOP).unwrap();
    let listed = run(&stack, "device list");
    let screen = at_terminal(&stack, "device contain ct-2 --level isolate", "y\n");
    kill_process(collector, Signal::CONT).unwrap();
    assert!(String::from_utf8_lossy(&listed.stderr).contains("only what was declared"));
    assert_prints(listed, &["ct-2"]);
    if let Some(screen) = screen {
        assert!(screen.contains("to down stop. Call 4711."), "{screen}");
        diagnosis(&stack, "ct-2", "ward device release ct-2");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn changes_are_reported_and_signed_and_no_output_names_a_patient() {
    let (stack, _lab) = with_lab();
    let listen = connect(&stack, "mon-1");
    json_of(&stack, "device update mon-1 --software-version 4.1");
    json_of(&stack, "device enroll lost");
    let states = |version: &str| {
        send_messages(listen, &[message("=N<b>SERIES", version)]);
        observed(&stack, "mon-1", |device| {
            device["comparison"][2]["observed"] == version
        });
    };
    states("4.1");
    let first = json_of(&stack, "device report --sign --comment checked");
    let finding = json!({"kind": "missing", "id": "lost", "what": "", "detail": "never seen"});
    assert_eq!(first["findings"], json!([finding]));

    states("4.2");
    assert_eq!(
        column(&stack, "device list --differs", "software_version"),
        ["4.1"]
    );
    // Large enough for several documents.
    let rows = (0..1_000).map(|number| format!("A{number},Acme\n"));
    let file = stack.dir().join("cmms.csv");
    std::fs::write(&file, format!("Asset,Make\n{}", rows.collect::<String>())).unwrap();
    let line = format!("device report --sign --against {}", file.display());
    let expected = [
        "4.1 → 4.2",
        "declared 4.1, observed 4.2",
        "1001 missing, 2 unknown",
    ];
    let signed = assert_prints(run(&stack, &line), &expected);
    assert!(signed.contains(first["name"].as_str().unwrap()), "{signed}");
    assert_eq!(
        assert_prints(run(&stack, "device report --show latest"), &[]),
        signed
    );
    assert_eq!(
        column(&stack, "device report --list", "signed_by"),
        ["operator"; 2]
    );
    assert_refused(
        &run(&stack, "device report --show none"),
        "INVALID_ARGUMENT",
        "--list",
    );

    assert_no_output_has_the_canary(&stack);
}

fn assert_no_output_has_the_canary(stack: &Stack) {
    // The control: the name has passed the gateways.
    wait_for("the message in the archive", || {
        let objects = listed(stack);
        let mut ids = objects.iter().filter_map(|it| it["object_id"].as_str());
        let content = |id| run(stack, &format!("archive get {id}")).stdout;
        ids.any(|id| String::from_utf8_lossy(&content(id)).contains(CANARY))
            .then_some(())
    });
    for line in [
        "device list",
        "device list --output json",
        "device describe mon-1",
        "device describe mon-1 --output json",
        "device export",
        "device export --format netbox",
        "device export --format cyclonedx",
        "device report --html",
        "class list",
    ] {
        let text = assert_prints(run(stack, line), &["SERIES"]);
        assert!(
            !CANARY.split('^').any(|name| text.contains(name)),
            "{line}: {text}"
        );
        assert!(!line.ends_with("html") || !text.contains("<b>"), "{text}");
        assert!(!line.ends_with("export") || !text.contains(",=N"), "{text}");
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_collector_that_lost_its_store_says_so_and_gets_the_names_again() {
    let (stack, _lab) = with_lab();
    let listen = connect(&stack, "mon-1");
    // The second report shows that the gateway has the answer to the first.
    for version in ["4.1", "4.2"] {
        send_messages(listen, &[message("M3", version)]);
        observed(&stack, "mon-1", |device| {
            device["comparison"][2]["observed"] == version
        });
    }
    let before = fingerprint(&stack, "mon-1");
    let collector = stack.pid("collector").unwrap();
    let warning = "store was lost or restored";
    assert!(!assert_prints(run(&stack, "collector status"), &[]).contains(warning));
    kill_process(collector, Signal::STOP).unwrap();
    for end in ["", "-wal", "-shm"] {
        std::fs::remove_file(stack.dir().join(format!("collector/collector.db{end}"))).unwrap();
    }
    kill_process(collector, Signal::KILL).unwrap();
    assert_eq!(fingerprint(&stack, "mon-1"), before);
    for command in [
        "collector status",
        "finding list",
        "device list",
        "device diagnose mon-1",
    ] {
        let output = run(&stack, command);
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(text.contains(warning), "{command}: {text}");
    }
}
