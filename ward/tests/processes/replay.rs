//! `ward archive replay`, received by programs that were not written here, and by one that answers
//! as the test says.

use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::Value;

use crate::archive::{listed, send_messages};
use crate::archive_queries::{failure, field, json_lines, text};
use crate::harness::{Stack, WARD, files_below, free_address, skip, wait_for};
use crate::readers::{put_policy, readings};
use crate::routes::run;
use crate::servers::{Server, mllp, read_mllp};

fn message(kind: &str, id: &str, more: &str) -> Vec<u8> {
    let header = format!("MSH|^~\\&|MON|ICU|LIS|LAB|20261124||{kind}|{id}|P|2.5");
    mllp(&format!("{header}\rPID|||Jürgen\r{more}"))
}

fn stack_with_route(protocol: &str, server: SocketAddr) -> (Stack, SocketAddr) {
    let edge = free_address();
    let route = format!("dev-1:{protocol}@{edge}={server}");
    (Stack::up(&["--nodes", "1", "--route", &route]), edge)
}

fn wait_for_objects(stack: &Stack, count: usize) {
    wait_for("the objects", || {
        (listed(stack).len() >= count).then_some(())
    });
}

const REPLAY: &str = "archive replay --device dev-1 --from 2000-01-01 --rate 1000";

/// Answers each message by its control id, with codes and the ids that they name.
struct ScriptedReceiver {
    address: SocketAddr,
    /// Control ids, and `+` for each connection.
    received: Arc<Mutex<String>>,
}

impl ScriptedReceiver {
    /// `answers` returns pairs such as `AA|1`; `close` ends the connection, and `stall` ends it
    /// once the peer sends or closes. `slow` delays the next answer.
    fn start(answers: fn(&str) -> String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let received = Arc::default();
        let log: Arc<Mutex<String>> = Arc::clone(&received);
        let serve = move |mut stream: TcpStream| {
            log.lock().unwrap().push('+');
            while let Some(frame) = read_mllp(&mut stream) {
                let frame = String::from_utf8(frame).unwrap();
                let id = frame.split('|').nth(9).unwrap();
                log.lock().unwrap().push_str(id);
                let ids = frame.split("MSH").filter_map(|it| it.split('|').nth(9));
                for answer in Vec::from_iter(ids.map(answers))
                    .join(" ")
                    .split_whitespace()
                {
                    if answer == "stall" {
                        return drop(stream.peek(&mut [0]));
                    }
                    if answer == "slow" {
                        std::thread::sleep(Duration::from_secs(5));
                        continue;
                    }
                    if answer == "close" {
                        return;
                    }
                    let ack = format!("MSH|^~\\&|||||||ACK|9|P|2.5\rMSA|{answer}|Jürgen\r");
                    drop(stream.write_all(&mllp(&ack)));
                }
            }
        };
        std::thread::spawn(move || listener.incoming().flatten().for_each(serve));
        Self { address, received }
    }

    fn replay(&self, more: &str) -> String {
        format!("{REPLAY} --to {} --plaintext {more}", self.address)
    }

    fn take(&self) -> String {
        std::mem::take(&mut self.received.lock().unwrap())
    }
}

#[test]
#[ignore = "ci: real processes"]
fn a_replay_asks_leaves_orders_out_and_stops_at_an_error() {
    let (stack, edge) = stack_with_route("hl7", Server::hl7().address);
    let hidden_order = "MSH|^~\\&|||||||ORM^O01|x|P|2.5\r";
    let messages = [
        message("ORU^R01", "1", ""),
        message("ORM^O01", "o", ""),
        message("ORU^R01", "2", ""),
        message("ZZZ", "z", ""),
        message("ORU^R01", "h", hidden_order),
        message("ADT^A01", "3", ""),
    ];
    send_messages(edge, &messages);
    let cut = &message("ORU^R01", "c", "")[..60];
    TcpStream::connect(edge).unwrap().write_all(cut).unwrap();
    wait_for_objects(&stack, 13);

    let receiver = ScriptedReceiver::start(|id| format!("AA|{id}"));
    let question = failure(&stack, &receiver.replay("--reason test"));
    for expected in [
        "4 messages of dev-1 to 127.0.0.1",
        "kinds     1 ADT^A01, 3 ORU^R01",
        "1 ORM^O01, 1 ZZZ: what may be an order is sent only with --include-orders",
        "1 ORU^R01: incomplete",
        "add --yes",
    ] {
        assert!(question.contains(expected), "{expected} in {question}");
    }
    decline_at_a_terminal(&stack, &receiver.replay("--reason test"));
    assert!(failure(&stack, &format!("{REPLAY} --receiver 14:10")).contains("ends with --to"));
    assert_eq!(
        (receiver.take().len(), readings(&stack, "dev-1").len()),
        (0, 0)
    );

    let answers = json_lines(&stack, &receiver.replay("--yes --output json"));
    let outcomes: Vec<_> = answers.iter().map(|it| field(it, "outcome")).collect();
    assert_eq!(outcomes, ["accepted", "accepted", "left out", "accepted"]);
    assert_eq!(receiver.take(), "+123");
    let read = &readings(&stack, "dev-1")[0]["read"];
    assert!(
        read["purpose"] == "replay" && read["plaintext"] == true,
        "{read}"
    );
    assert_eq!(read["destination"], receiver.address.to_string());
    let noted = text(&stack, &receiver.replay("--yes --include-orders"));
    assert_eq!(receiver.take(), "+1o2zh3");
    assert!(
        noted.contains("6/6") && !noted.contains("Jürgen"),
        "{noted}"
    );

    check_stops(&stack, [0, 1].map(|at| field(&answers[at], "object_id")));

    check_unusual_receivers(&stack, field(&answers[1], "object_id"));
    check_batches_and_equal_ids(&stack, edge);
    check_late_error_is_awaited(&stack, edge);

    put_policy(&stack, "tls", TLS_ONLY);
    let denied = failure(&stack, &receiver.replay("--yes"));
    assert!(
        denied.contains("error[DENIED]: nothing was sent"),
        "{denied}"
    );
    assert_eq!(receiver.take(), "", "not even a connection");
}

const TLS_ONLY: &str = r#"@id("tls")
forbid (principal, action == Ward::Action::"ReplayArchive", resource) when { context.plaintext };
"#;

fn decline_at_a_terminal(stack: &Stack, replay: &str) {
    if !is_installed("script", "-V") {
        return skip("the question of a replay (install script of util-linux)");
    }
    let mut script = Command::new("script");
    script.args(["-qec", &format!("'{WARD}' {replay}"), "/dev/null"]);
    script.env("WARD_HOME", stack.dir()).stdin(Stdio::piped());
    let mut script = script.stdout(Stdio::piped()).spawn().unwrap();
    let mut keyboard = script.stdin.take().unwrap();
    keyboard.write_all(b"no\n").unwrap();
    let screen = String::from_utf8(script.wait_with_output().unwrap().stdout).unwrap();
    assert!(screen.contains("the answer was not yes"), "{screen}");
}

/// `ids` are those of the objects with the control ids 1 and 2.
fn check_stops(stack: &Stack, [first, second]: [&str; 2]) {
    let refusing = ScriptedReceiver::start(|id| match id {
        "2" => "AE|2".into(),
        id => format!("AA|{id}"),
    });
    let stopped = failure(stack, &refusing.replay("--yes"));
    assert!(
        stopped.contains(&format!("answered AE to object {second}")),
        "{stopped}"
    );
    assert!(stopped.contains(&format!("--after {second}")), "{stopped}");
    assert!(!stopped.contains("Jürgen"), "{stopped}");
    assert_eq!(refusing.take(), "+12");
    text(stack, &refusing.replay(&format!("--yes --after {second}")));
    assert_eq!(refusing.take(), "+3");
    failure(
        stack,
        &refusing.replay(&format!("--yes --after {first} --start-at {second}")),
    );
    assert_eq!(refusing.take(), "+2");

    let late = ScriptedReceiver::start(|id| match id {
        "2" => "AE|1 CA|2".into(),
        id => format!("CA|{id}"),
    });
    let stopped = failure(stack, &late.replay("--yes"));
    assert!(
        stopped.contains(&format!("answered AE to object {first}")),
        "{stopped}"
    );
    assert!(stopped.contains(&format!("--after {second}")), "{stopped}");
    assert_eq!(late.take(), "+12");

    let closing = ScriptedReceiver::start(|_| "close".into());
    let stopped = failure(stack, &closing.replay("--yes"));
    assert!(
        stopped.contains(&format!("whether the receiver has object {first}")),
        "{stopped}"
    );
    assert_eq!(closing.take(), "+1", "never sent twice");
}

/// `second` is the id of the object with the control id 2.
fn check_unusual_receivers(stack: &Stack, second: &str) {
    let closing: fn(&str) -> String = |id| format!("AA|{id} stall");
    for (answers, option, first_try) in [
        (closing, "--connection-per-message", "--yes"),
        (|_| String::new(), "--no-answers", "--yes --timeout 1"),
    ] {
        let stopped = failure(stack, &ScriptedReceiver::start(answers).replay(first_try));
        assert!(stopped.contains(option), "{stopped}");
        let receiver = ScriptedReceiver::start(answers);
        text(stack, &receiver.replay(&format!("--yes {option}")));
        assert_eq!(receiver.take(), "+1+2+3");
    }
    check_resetting_receiver(stack);
    let repeating = ScriptedReceiver::start(|id| match id {
        "2" => "AA|1 AE|2".into(),
        id => format!("AA|{id}"),
    });
    let stopped = failure(stack, &repeating.replay("--yes"));
    assert!(stopped.contains(&format!("--only {second}")), "{stopped}");
    assert_eq!(repeating.take(), "+12");
    let receiver = ScriptedReceiver::start(|id| format!("AA|{id}"));
    text(stack, &receiver.replay(&format!("--yes --only {second}")));
    assert_eq!(receiver.take(), "+2");
}

/// A connection that is closed with unread bytes is reset.
fn check_resetting_receiver(stack: &Stack) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            drop(stream.peek(&mut [0]));
        }
    });
    let replay = format!("{REPLAY} --to {address} --plaintext --yes --no-answers");
    let output = run(stack, &replay);
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && notes.contains("may not have read 3 messages"),
        "{notes}"
    );
}

fn check_batches_and_equal_ids(stack: &Stack, edge: SocketAddr) {
    let same = message("OUL^R22^OUL_R22", "s", "");
    send_messages(edge, &[same.clone(), same]);
    let mut device = TcpStream::connect(edge).unwrap();
    device
        .write_all(&mllp("BHS|^~\\&\rMSH|^~\\&|||||||OUL^R22|b\rBTS|1\r"))
        .unwrap();
    let kind = "--message OUL^R22^OUL_R22";
    wait_for("a warning about the batch", || {
        let output = stack.ward(&["archive", "list", "--message", "OUL"]);
        let is_warned = String::from_utf8_lossy(&output.stderr).contains("such as a batch");
        (is_warned && json_lines(stack, &format!("archive list {kind}")).len() == 2).then_some(())
    });
    let receiver = ScriptedReceiver::start(|id| format!("CA|{id} AA|{id}"));
    text(stack, &receiver.replay(&format!("--yes {kind}")));
    assert_eq!(receiver.take(), "+s+s");
    for form in ["out", "readable"] {
        let export = format!("archive export --{form} {}/{form}", stack.dir().display());
        let refused = failure(stack, &format!("{export} --message R22"));
        assert!(
            refused.contains("OUL^R22") && refused.contains("batch"),
            "{refused}"
        );
        assert!(text(stack, &format!("{export} {kind}")).starts_with("2 objects"));
    }
    assert!(stack.dir().join("readable/missing.csv").exists());
}

/// That the first of two messages gets no error says nothing about the second.
fn check_late_error_is_awaited(stack: &Stack, edge: SocketAddr) {
    static IS_SECOND: AtomicBool = AtomicBool::new(false);
    let same = mllp("MSH|^~\\&|MON|ICU|LIS|LAB|20261124||ESU^U01|e|P|2.5|||AL|ER\r");
    let mut device = TcpStream::connect(edge).unwrap();
    device.write_all(&same.repeat(2)).unwrap();
    wait_for("both messages", || {
        let output = stack.ward(&["archive", "list", "--message", "ESU"]);
        let listed = String::from_utf8_lossy(&output.stdout);
        (listed.matches("ESU^U01").count() == 2).then_some(())
    });
    let receiver = ScriptedReceiver::start(|id| {
        if IS_SECOND.swap(true, Ordering::Relaxed) {
            format!("CA|{id} slow AE|{id}")
        } else {
            format!("CA|{id}")
        }
    });
    let output = run(stack, &receiver.replay("--yes --message ESU --timeout 9"));
    let lines = String::from_utf8_lossy(&output.stdout);
    assert!(
        !output.status.success() && lines.contains("refused"),
        "{lines}"
    );
}

/// A program that listens, until this is dropped.
pub(crate) struct Peer(Child);

impl Peer {
    pub(crate) fn start(command: &mut Command, address: SocketAddr) -> Self {
        let peer = Self(command.stderr(Stdio::null()).spawn().unwrap());
        wait_for("the peer to listen", || TcpStream::connect(address).ok());
        peer
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

pub(crate) fn is_installed(program: &str, argument: &str) -> bool {
    let output = Command::new(program).arg(argument).output();
    output.is_ok_and(|output| output.status.success())
}

/// Runs a command whose arguments have no blanks.
fn run_in(dir: &Path, command: &str) -> String {
    let mut arguments = command.split(' ');
    let mut program = Command::new(arguments.next().unwrap());
    let output = program.args(arguments).current_dir(dir).output().unwrap();
    assert!(output.status.success(), "{command}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Appends each block to a file; with `tls` it demands a client certificate.
const PYTHON_HL7: &str = r#"
import asyncio, ssl, sys, hl7, hl7.mllp
port, out, mode = sys.argv[1:]
context = None
if mode == "tls":
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile="client.pem")
    context.load_cert_chain("server.pem", "server.key")
    context.verify_mode = ssl.CERT_REQUIRED
async def serve(reader, writer):
    while True:
        block = await reader.readblock()
        with open(out, "ab") as file:
            file.write(block + b"\n")
        writer.writemessage(hl7.parse(block.decode()).create_ack())
        await writer.drain()
async def main():
    server = await hl7.mllp.start_hl7_server(serve, "127.0.0.1", port, ssl=context, limit=1 << 20)
    await server.serve_forever()
asyncio.run(main())
"#;

#[test]
#[ignore = "ci: real processes"]
fn python_hl7_receives_over_tls_what_it_received_first() {
    if !is_installed("python3", "-cimport hl7.mllp") || !is_installed("openssl", "version") {
        return skip("a replay to python-hl7 (install openssl, python3 and its package hl7)");
    }
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    for name in ["server", "client"] {
        let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
        let names = format!("-subj /CN={name} -addext subjectAltName=IP:127.0.0.1");
        let files = format!("-keyout {name}.key -out {name}.pem");
        run_in(dir, &format!("openssl req -x509 {key} {names} {files}"));
    }
    let receivers = [("first", "tcp"), ("second", "tls")];
    let [(first, _first), (second, _second)] = receivers.map(|(name, transport)| {
        let address = free_address();
        let mut python = Command::new("python3");
        python.args([
            "-c",
            PYTHON_HL7,
            &address.port().to_string(),
            name,
            transport,
        ]);
        (address, Peer::start(python.current_dir(dir), address))
    });
    let (stack, edge) = stack_with_route("hl7", first);
    let mut device = TcpStream::connect(edge).unwrap();
    for number in 0..5 {
        let result = format!("OBX|1|TX|||{}\r", "x".repeat(number * 40_000));
        let message = message("ORU^R01", &number.to_string(), &result);
        device.write_all(&message).unwrap();
        read_mllp(&mut device).unwrap();
    }
    wait_for_objects(&stack, 10);

    let file = |name| dir.join(name).display().to_string();
    let cert = file("client.pem");
    let key = file("client.key");
    let ca = file("server.pem");
    let replay = format!("{REPLAY} --yes --to {second} --cert {cert} --key {key}");
    for untrusted in [
        format!("--ca {cert}"),
        format!("--ca {ca} --server-name other"),
    ] {
        let refused = failure(&stack, &format!("{replay} {untrusted}"));
        assert!(refused.contains("CERTIFICATE_FOREIGN"), "{refused}");
    }
    let refused = failure(
        &stack,
        &format!("{REPLAY} --yes --to {first} --ca {ca} --timeout 1"),
    );
    assert!(refused.contains("--plaintext"), "{refused}");
    let answers = text(&stack, &format!("{replay} --ca {ca}"));
    assert_eq!(answers.matches("accepted: AA\n").count(), 5, "{answers}");
    let [first, second] = ["first", "second"].map(|name| std::fs::read(dir.join(name)).unwrap());
    assert!(first.len() > 400_000 && first == second);
}

/// pynetdicom has programs of the same names, which may come first in `PATH`.
pub(crate) const DCMTK: &str = "/usr/bin";

fn image(number: usize) -> String {
    format!(
        "(0008,0005) CS [ISO_IR 192]\n(0008,0016) UI =SecondaryCaptureImageStorage\n\
         (0008,0018) UI [2.25.{number}]\n(0008,1140) SQ\n(fffe,e000) na\n\
         (0008,1155) UI [2.25.7]\n(fffe,e00d) na\n(fffe,e0dd) na\n(0010,0010) PN [Müller^Jo]\n\
         (0028,0010) US 300\n(7fe0,0010) OW =pixels\n"
    )
}

#[test]
#[ignore = "ci: real processes"]
fn storescp_receives_the_images_that_it_received_first() {
    if !is_installed(&format!("{DCMTK}/storescp"), "--version") {
        return skip("a replay to storescp (install dcmtk)");
    }
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path();
    let storescp = |name: &str, options: &str| {
        std::fs::create_dir(dir.join(name)).unwrap();
        let address = free_address();
        let mut command = Command::new(format!("{DCMTK}/storescp"));
        command.args(format!("{options} -od {name} {}", address.port()).split(' '));
        (address, Peer::start(command.current_dir(dir), address))
    };
    let (first, _first) = storescp("first", "+B");
    let (second, _second) = storescp("second", "+B --max-pdu 4096");
    let (implicit_only, _third) = storescp("third", "+xi");
    let (stack, edge) = stack_with_route("dicom", first);
    let pixels: Vec<u8> = (0..45_000_u32).flat_map(u32::to_le_bytes).collect();
    std::fs::write(dir.join("pixels"), pixels).unwrap();
    for number in 1..=3 {
        std::fs::write(dir.join("dump"), image(number)).unwrap();
        run_in(dir, &format!("dump2dcm +te dump {number}.dcm"));
    }
    let storescu = format!(
        "{DCMTK}/storescu -R -aet CT-1 -aec PACS 127.0.0.1 {}",
        edge.port()
    );
    run_in(dir, &format!("{storescu} -xi 1.dcm"));
    run_in(dir, &format!("{storescu} 2.dcm 3.dcm"));
    wait_for_objects(&stack, 14);

    // The first association lies before the period.
    let images = json_lines(&stack, "archive list --message C-STORE-RQ");
    let selection = format!("--device dev-1 --from {}", field(&images[0], "time"));
    let replay = format!("archive replay {selection} --yes --plaintext --to");
    let answers = text(&stack, &format!("{replay} {second}"));
    assert_eq!(
        answers.matches("accepted: status 0000").count(),
        3,
        "{answers}"
    );
    let contents = |name: &str| {
        let mut files = files_below(&dir.join(name));
        files.sort();
        Vec::from_iter(files.iter().map(|file| std::fs::read(file).unwrap()))
    };
    assert!(contents("first").len() == 3 && contents("first") == contents("second"));
    let stopped = failure(&stack, &format!("{replay} {implicit_only}"));
    let next = format!("--start-at {}", field(&images[1], "object_id"));
    assert!(
        stopped.contains("1.2.840.10008.1.2.1") && stopped.contains(&next),
        "{stopped}"
    );

    check_shown_and_exported(&stack, dir, &images[..2], &selection);
}

/// `images` are the first in implicit VR and the first in explicit VR.
fn check_shown_and_exported(stack: &Stack, dir: &Path, images: &[Value], selection: &str) {
    for image in images {
        let shown = text(
            stack,
            &format!("archive show {}", field(image, "object_id")),
        );
        assert!(shown.ends_with(SHOWN_TAGS), "{shown}");
    }
    let export = format!("archive export {selection} --message C-STORE-RQ --readable");
    text(stack, &format!("{export} {}/export", dir.display()));
    let mut exported = files_below(&dir.join("export/data"));
    exported.sort();
    let data_set = |file: &str| {
        let dump = run_in(dir, &format!("dcmdump +L {file}"));
        dump.split_once("# Dicom-Data-Set").unwrap().1.to_owned()
    };
    for (number, file) in [1, 2].into_iter().zip(exported) {
        assert!(data_set(file.to_str().unwrap()) == data_set(&format!("first/SC.2.25.{number}")));
    }
}

const SHOWN_TAGS: &str = "
(0008,1140) SQ ReferencedImageSequence
  (FFFE,E000) -- Item
    (0008,1155) UI ReferencedSOPInstanceUID 2.25.7
(0010,0010) PN PatientName Müller^Jo
(0028,0010) US Rows 300
(7FE0,0010) OW PixelData (180 000 bytes)
";
