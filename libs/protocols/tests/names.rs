//! What is found in the first bytes of a flow, and what never is.

use proptest::prelude::*;
use protocols::dicom::data_set::Encoding;
use protocols::dicom::dimse::DimseMessage;
use protocols::exchange::{Awaited, ExchangeEvent, ExchangeReader, Role};
use protocols::names::{Disclosure, NAME_BYTES_MAX, NameReader, SAMPLE_BYTES_MAX};
use protocols::protocol::Protocol;

/// Each name, kind, version and mechanism of a password as a line.
/// The kinds of message come last.
fn read<'a>(protocol: Protocol, pieces: impl IntoIterator<Item = &'a [u8]>) -> Vec<String> {
    let mut reader = NameReader::new(protocol);
    let mut lines = Vec::new();
    let mut exchange = ExchangeReader::new(protocol, Role::Client);
    let mut kinds = Vec::new();
    for piece in pieces {
        if let Some(exchange) = &mut exchange {
            exchange.read(piece, &mut Awaited::Nothing, &mut |event| {
                if let ExchangeEvent::Kind(kind) = event {
                    kinds.push(kind.to_owned());
                }
            });
        }
        reader.read(piece, &mut |disclosure| match disclosure {
            Disclosure::Names(names) => {
                for (kind, name) in names {
                    assert!((1..=NAME_BYTES_MAX).contains(&name.len()), "{name}");
                    assert!(!name.contains(char::is_control), "{name:?}");
                    lines.push(format!("{kind:?}={name}"));
                }
            }
            Disclosure::Ftp => lines.push("FTP".to_owned()),
            Disclosure::TlsVersion(text) => lines.push(text.to_owned()),
            Disclosure::Password(mechanism) => lines.push(format!("{mechanism:?}")),
        });
    }
    [lines, kinds].concat()
}

#[track_caller]
fn check(protocol: Protocol, stream: impl AsRef<[u8]>, expected: &[&str]) {
    let stream = stream.as_ref();
    assert_eq!(read(protocol, [stream]), expected);
    assert_eq!(read(protocol, stream.chunks(1)), expected, "byte by byte");
    for at in 0..stream.len().min(512) {
        let (first, second) = stream.split_at(at);
        assert_eq!(read(protocol, [first, second]), expected, "split at {at}");
    }
}

fn monitor_twice() -> Vec<&'static str> {
    [MONITOR[..2].repeat(2), MONITOR[2..].repeat(2)].concat()
}

fn hl7(application: &str, rest: &str) -> String {
    format!("\x0bMSH|^~\\&|{application}||LAB||20260101||ORU^R01^ORU_R01|1|P|2.6\r{rest}\x1c\r")
}

const MONITOR: [&str; 3] = ["Hl7Application=MON", "Hl7Version=2.6", "ORU^R01"];

#[test]
fn hl7_has_its_names_in_msh_and_sft() {
    let application = "MINDRAY_N_SERIES^00a037009B077696^EUI-64";
    let message = hl7(application, "SFT|Mindray^L|1.2|N22|77\rSFT|Other|9|X\r");
    let expected = [
        "Hl7Application=MINDRAY_N_SERIES",
        "Hl7Eui64=00A037009B077696",
        "Hl7Version=2.6",
        "Hl7SoftwareVendor=Mindray",
        "Hl7SoftwareVersion=1.2",
        "Hl7SoftwareProduct=N22",
        "ORU^R01",
    ];
    check(Protocol::Hl7, message, &expected);
    check(Protocol::Hl7, hl7("MON^1.2.3^ISO", ""), &MONITOR);
    check(Protocol::Hl7, hl7("MON^DOE^EUI-64", ""), &MONITOR);
    let batch = hl7("MON", "").replace("MSH", "FHS|^~\\&|F\r\nBHS|^~\\&|B\r\nMSH");
    check(Protocol::Hl7, batch, &MONITOR);
    let other_separators = "\x0bMSH#$~\\&#MON$X#ICU#####ACK$R01#1#P#2.3\x1c\r";
    let expected = [
        "Hl7Application=MON",
        "Hl7ApplicationDetail=X",
        "Hl7Facility=ICU",
        "Hl7Version=2.3",
    ];
    check(Protocol::Hl7, other_separators, &expected);
}

/// Mutations: an SB begins a message anywhere; an SFT counts anywhere.
#[test]
fn hl7_text_that_poses_as_a_header_is_not_read() {
    let header = "MSH|^~\\&|DOE|JOHN|||||ADT^A01|1|P|2.5\rSFT|DOE|1|JOHN";
    for before in ["", "\r", "\n", "\x0b", "\r\x0b", "\x1c", "\x1c\x0b"] {
        let message = hl7("MON", &format!("PID|1\rOBX|1|TX|||{before}{header}\r"));
        check(Protocol::Hl7, message.repeat(2), &monitor_twice());
    }
    check(Protocol::Hl7, hl7("MON", "PID|1\rSFT|DOE|1\r"), &MONITOR);
    check(Protocol::Hl7, hl7("MON", "SFT DOE|JOHN|1\r"), &MONITOR);
    check(Protocol::Hl7, format!("PID|1\r\x0b{header}\x1c\r"), &[]);
    // Its line end was lost, so that a later segment has moved into its fields.
    let joined = "\x0bMSH|^~\\&|PID|DOE||1||DOE^JOHN||19700101|M\r\x1c\r";
    check(Protocol::Hl7, joined, &[]);
}

#[test]
fn hl7_names_are_bounded_and_have_no_control_characters() {
    check(Protocol::Hl7, hl7(&"A".repeat(4096), ""), &MONITOR[1..]);
    let endless = hl7(&"A".repeat(20_000), "") + &hl7("MON", "");
    check(Protocol::Hl7, endless, &MONITOR);
    for (sent, found) in [
        ("<script>x</script>", "<script>x</script>"),
        ("A\x1b[2J\0B", r"A\x1B[2J\x00B"),
        ("Dräger\u{202e}", r"Dräger\xE2\x80\xAE"),
    ] {
        let expected = [&format!("Hl7Application={found}"), MONITOR[1], MONITOR[2]];
        check(Protocol::Hl7, hl7(sent, ""), &expected);
    }
}

#[test]
fn heartbeats_hide_no_names() {
    let bytes = (0..=u8::MAX).map(|byte| vec![byte]);
    let longer = ["PING\r\n", "\x0b\x1c\r", "\x0b\x1c", "\x02\x02\x03"].map(Vec::from);
    for heartbeat in bytes.chain(longer) {
        let stream = [heartbeat, hl7("MON", "").into()].concat();
        check(Protocol::Hl7, stream.repeat(2), &monitor_twice());
    }
    for before in ["\0", "\r\n", "\x02\x021", "\x05\0\x021", "x\x05\x021"] {
        let stream = format!("{before}H|\\^&|||XN\r");
        check(Protocol::Astm, stream, &["AstmSender=XN"]);
    }
}

#[test]
fn a_hardware_number_may_come_first_in_msh_3() {
    let names = [
        "Hl7Application=020000fffe004401",
        "Hl7Eui64=020000FFFE004401",
    ];
    let expected = [&names, &MONITOR[1..]].concat();
    check(Protocol::Hl7, hl7("020000fffe004401^EUI-64", ""), &expected);
}

#[test]
fn only_kinds_are_read_behind_the_sample() {
    let long = hl7("MON", &"x".repeat(SAMPLE_BYTES_MAX));
    check(
        Protocol::Hl7,
        long + &hl7("LATE", ""),
        &monitor_twice()[2..],
    );
}

fn item(kind: u8, value: &[u8]) -> Vec<u8> {
    [&[kind, 0], &(value.len() as u16).to_be_bytes()[..], value].concat()
}

fn pdu(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind, 0], &(body.len() as u32).to_be_bytes()[..], body].concat()
}

fn association(kind: u8) -> Vec<u8> {
    association_of(kind, b"\x01\0\0\x05smith\0\0")
}

const PASSCODE: &[u8] = b"\x02\0\0\x05smith\0\x06secret";

fn association_of(kind: u8, identity: &[u8]) -> Vec<u8> {
    let user = [
        item(0x58, identity),
        item(0x52, b"1.2.276.0.7\0"),
        item(0x55, b"OFFIS_DCMTK_367 "),
    ];
    let body = [
        &b"\0\x01\0\0PACS            CT 1\0\0\0\0\0\0\0\0\0\0\0\0"[..],
        &[0; 32],
        &item(0x10, b"1.2.840.10008.3.1.1.1"),
        &item(0x50, &user.concat()),
    ];
    pdu(kind, &body.concat())
}

/// A command set in two fragments, and a data set that contains an association.
fn dimse(field: u16) -> Vec<u8> {
    let fragment = |flags: u8, bytes: &[u8]| {
        let length = (bytes.len() as u32 + 2).to_be_bytes();
        [&length[..], &[1, flags], bytes].concat()
    };
    let first = [&b"\0\0\0\x01\x02\0\0\0"[..], &field.to_le_bytes()].concat();
    let rest = [
        fragment(3, b"\0\0\0\x08\x02\0\0\0\x01\0"),
        fragment(2, &association_of(1, PASSCODE)),
    ];
    [pdu(4, &fragment(1, &first)), pdu(4, &rest.concat())].concat()
}

#[test]
fn dicom_has_its_names_in_the_association() {
    let [class, version] = [
        "DicomImplementationUid=1.2.276.0.7",
        "DicomImplementationVersion=OFFIS_DCMTK_367",
    ];
    let request = [association(1), dimse(0x0001), dimse(0x0020)].concat();
    let titles = ["DicomAeTitle=CT 1", "DicomCalledAeTitle=PACS"];
    let expected = [titles, [class, version], ["C-STORE", "C-FIND"]].concat();
    check(Protocol::Dicom, request, &expected);
    let acceptance = [association(2), dimse(0x8001)].concat();
    let expected = ["DicomAeTitle=PACS", class, version];
    check(Protocol::Dicom, acceptance, &expected);
    check(Protocol::Dicom, pdu(1, &b"DOE^JOHN".repeat(20)), &[]);
    check(Protocol::Dicom, dimse(0x0001), &[]);
}

/// An element; a value that ends with a delimiter gets no length.
fn element(encoding: Encoding, tag: u32, vr: &str, value: &[u8]) -> Vec<u8> {
    let number = |number: u32, bytes: usize| match encoding {
        Encoding::BigEndian => number.to_be_bytes()[4 - bytes..].to_vec(),
        Encoding::Implicit | Encoding::Explicit => number.to_le_bytes()[..bytes].to_vec(),
    };
    let is_delimited = value.ends_with(&[0; 4]);
    let length = if is_delimited {
        u32::MAX
    } else {
        value.len() as u32
    };
    let length = match (encoding, vr) {
        (Encoding::Implicit, _) | (_, "") => number(length, 4),
        (_, "SQ" | "UN" | "OB") => [vr.as_bytes(), &[0, 0], &number(length, 4)].concat(),
        _ => [vr.as_bytes(), &number(length, 2)].concat(),
    };
    [number(tag >> 16, 2), number(tag, 2), length, value.to_vec()].concat()
}

/// An image whose sequences name other equipment.
fn image(encoding: Encoding, private_bytes: usize) -> Vec<u8> {
    let other = |encoding| element(encoding, 0x0018_1000, "LO", b"NESTED");
    let delimited = |encoding| {
        let item = [other(encoding), element(encoding, 0xfffe_e00d, "", b"")].concat();
        let end = element(encoding, 0xfffe_e0dd, "", b"");
        [element(encoding, 0xfffe_e000, "", &item), end].concat()
    };
    let elements: [(u32, &str, &[u8]); 11] = [
        (0x0008_0005, "CS", b"ISO_IR 144"),
        (0x0008_0070, "LO", b"\xbc\xd8\xe0 "),
        (0x0008_1032, "SQ", &delimited(encoding)),
        (0x0008_1090, "LO", b"CT 64\0"),
        (
            0x0008_1140,
            "SQ",
            &element(encoding, 0xfffe_e000, "", &other(encoding)),
        ),
        (0x0009_1001, "UN", &delimited(Encoding::Implicit)),
        (0x0009_1002, "OB", &vec![7; private_bytes]),
        (0x0010_0010, "PN", b"DOE^JOHN"),
        (0x0018_1000, "LO", b"4711"),
        (0x0018_1020, "LO", b"2.1\\OS 7"),
        (0x7fe0_0010, "OB", &[7; 64]),
    ];
    elements
        .map(|(tag, vr, value)| element(encoding, tag, vr, value))
        .concat()
}

/// An association with one request, whose data set is in fragments of this length.
fn request(field: u8, data_set: &[u8], fragment_bytes: usize) -> Vec<u8> {
    let command = [(0x0100, [field, 0]), (0x0800, [1, 0])];
    let command = command.map(|(tag, value)| element(Encoding::Implicit, tag, "", &value));
    let message = DimseMessage {
        context: 1,
        command: command.concat(),
        data_set: data_set.to_vec(),
    };
    let pdus = message.pdus(fragment_bytes as u32 + 6).flatten();
    association(1).into_iter().chain(pdus).collect()
}

/// Checks what is between the names of the association and the kind of message.
#[track_caller]
fn check_equipment(stream: &[u8], expected: &[&str]) {
    let all = read(Protocol::Dicom, [stream]);
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    check(
        Protocol::Dicom,
        stream,
        &[&all[..4], expected, &all[all.len() - 1..]].concat(),
    );
}

const EQUIPMENT: [&str; 4] = [
    "DicomManufacturer=Мир",
    "DicomModel=CT 64",
    "DicomSerial=4711",
    "DicomSoftwareVersions=2.1, OS 7",
];

#[test]
fn equipment_is_read_at_the_top_level_of_a_stored_data_set() {
    for encoding in [Encoding::Implicit, Encoding::Explicit, Encoding::BigEndian] {
        for fragment_bytes in [2, 50, 16_000] {
            check_equipment(&request(1, &image(encoding, 2), fragment_bytes), &EQUIPMENT);
        }
    }
    let query = request(0x20, &image(Encoding::Explicit, 2), 16_000);
    check_equipment(&query, &[]);
    let long = image(Encoding::Explicit, SAMPLE_BYTES_MAX);
    check_equipment(&request(1, &long, 100_000), &EQUIPMENT[..2]);
}

#[test]
fn what_could_be_of_a_patient_is_no_equipment() {
    let model = |vr, value: &[u8]| element(Encoding::Explicit, 0x0008_1090, vr, value);
    let name = element(Encoding::Explicit, 0x0010_0010, "PN", b"DOE^JOHN");
    check_equipment(&request(1, &model("LO", b"CT"), 100), &["DicomModel=CT"]);
    for data_set in [
        model("LO", &[b"CT", &name[..]].concat()),
        model("PN", b"DOE^JOHN"),
        model("LO", &[b'A'; NAME_BYTES_MAX + 2]),
        model("LO", b"Unknown "),
        [name, model("LO", b"CT")].concat(),
    ] {
        check_equipment(&request(1, &data_set, 100), &[]);
    }
}

const ASTM: &str = "\x05\x021H|\\^&||secret|cobas^2.1^4711^^|||||||P|1\r\x0300\r\n\
    \x022P|1||||\x1700\r\n\x021H|\\^&|||DOE^JOHN|\r\x0300\r\n\x04";

#[test]
fn astm_has_its_sender_in_the_first_frame_of_a_session() {
    let expected = ["Astm", "AstmSender=cobas", "AstmSenderDetail=2.1^4711"];
    check(Protocol::Astm, ASTM.repeat(2), &expected.repeat(2));
    check(Protocol::Astm, "H||^&||secret|XN\r", &[]);
    let unframed = "H|\\^&|||XN\rP|1\rH|\\^&|||DOE\r";
    check(Protocol::Astm, unframed, &["AstmSender=XN"]);
    check(Protocol::Astm, "\x05\x021H|\\^&|||cob\x1700\r\n", &[]);
    check(Protocol::Astm, "\x05\x021HOUSE|a|b|c|DOE|\r", &[]);
}

const MQTT: &[u8] = b"\x10\x0f\0\x04MQTT\x04\x02\0\x3c\0\x03DOE\xc0\0\x30\x06\0\x03DOE!";

#[test]
fn mqtt_has_a_version_and_packet_types() {
    check(Protocol::Mqtt, MQTT, &["MqttVersion=3.1.1", "PUBLISH"]);
    let old = b"\x10\x0e\0\x06MQIsdp\x03\x02\0\x3c\0\0\x82\0";
    check(Protocol::Mqtt, old, &["MqttVersion=3.1", "SUBSCRIBE"]);
    check(Protocol::Mqtt, b"0123456789", &[]);
}

const HTTP: &str = "POST /Patient/DOE HTTP/1.1\r\nContent-Length: 18\r\n\r\nPUT / HTTP/1.1\r\n\r\n\
    PATCH / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nDOE\r\n0\r\n\r\n\
    DOE / HTTP/1.1\r\n\r\nGET / HTTP/1.1\r\n\r\n";

#[test]
fn http_has_known_methods() {
    check(Protocol::Http, HTTP, &["POST", "PATCH", "GET"]);
}

#[track_caller]
fn check_passwords(protocol: Protocol, stream: impl AsRef<[u8]>, expected: &[&str]) {
    let all = read(protocol, [stream.as_ref()]);
    let all: Vec<_> = all.iter().map(String::as_str).collect();
    check(protocol, stream, &all);
    assert!(!all.concat().contains("secret") && !all.concat().contains("smith"));
    let is_mechanism = |line: &&str| !line.contains('=') && line.contains(char::is_lowercase);
    let mechanisms: Vec<_> = all.into_iter().filter(is_mechanism).collect();
    assert_eq!(mechanisms, expected);
}

fn post(media_type: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "POST / HTTP/1.1\r\nContent-Type: {media_type}\r\nContent-Length: {length}\r\n\r\n{body}"
    )
}

const FORM: &str = "application/x-www-form-urlencoded; charset=utf-8";
const BASIC: &str = "GET / HTTP/1.1\r\nAuthorization: Basic c21pdGg6c2VjcmV0\r\n\r\n";

#[test]
fn http_has_passwords_in_credentials_queries_and_forms() {
    let field = |line: &str| format!("GET / HTTP/1.1\r\n{line}\r\n\r\n");
    let target = |target: &str| format!("GET {target} HTTP/1.1\r\n\r\n");
    let cases: [(String, &[&str]); 13] = [
        (format!("{HTTP}{BASIC}"), &["HttpBasic"]),
        (field("proxy-authorization:bASIC eDp5"), &["HttpBasic"]),
        (field("Authorization: Bearer secret"), &["HttpBearer"]),
        (target("/a?user=smith&Password=secret"), &["HttpQuery"]),
        (
            post(FORM, "a=1&pwd=secret") + BASIC,
            &["HttpForm", "HttpBasic"],
        ),
        (post(FORM, &"x".repeat(9_000)) + BASIC, &["HttpBasic"]),
        (field("Authorization: Digest username=\"smith\""), &[]),
        (field("Authorization: Basic "), &[]),
        (field("X-Note: Authorization: Basic eDp5"), &[]),
        (target("/password=1?password=&pass=1&q=password=2"), &[]),
        (post("text/plain", "password=secret"), &[]),
        (post("text/plain", BASIC), &[]),
        (post(FORM, &format!("USER smith\r\nPASS x\r\n{BASIC}")), &[]),
    ];
    for (stream, expected) in cases {
        check_passwords(Protocol::Http, stream, expected);
    }
}

fn connect(hello: &[u8], flags: u8, payload: &[u8]) -> Vec<u8> {
    let body = [hello, &[flags, 0, 60], payload].concat();
    [&[0x10, body.len() as u8], &body[..], b"\x30\x04\0\x01t!"].concat()
}

#[test]
fn mqtt_has_a_password_in_each_version_unless_it_is_empty() {
    let versions: [(&[u8], &[u8]); 3] = [
        (b"\0\x06MQIsdp\x03", b""),
        (b"\0\x04MQTT\x04", b""),
        (b"\0\x04MQTT\x05", b"\0"),
    ];
    let cases: [(u8, &[u8], &[&str]); 4] = [
        (0xc2, b"\0\x01c\0\x05smith\0\x06secret", &["Mqtt"]),
        (0xc2, b"\0\x01c\0\x05smith\0\0", &[]),
        (0x82, b"\0\x01c\0\x05smith", &[]),
        (0x02, b"\0\x01c", &[]),
    ];
    for (hello, properties) in versions {
        for (flags, payload, expected) in cases {
            let stream = connect(hello, flags, &[properties, payload].concat());
            check_passwords(Protocol::Mqtt, &stream, expected);
            let last = read(Protocol::Mqtt, [&stream[..]]).pop();
            assert_eq!(last.unwrap(), "PUBLISH");
        }
    }
}

#[test]
fn dicom_has_a_password_only_in_a_request_with_a_passcode() {
    check_passwords(Protocol::Dicom, association_of(1, PASSCODE), &["Dicom"]);
    check_passwords(Protocol::Dicom, association_of(2, PASSCODE), &[]);
    check_passwords(Protocol::Dicom, [association(1), dimse(1)].concat(), &[]);
    for identity in [
        &b"\x02\0\0\x05smith\0\0"[..],
        b"\x02\0\xff\xffsmith",
        b"\x02",
    ] {
        check_passwords(Protocol::Dicom, association_of(1, identity), &[]);
    }
}

const FTP: &str = "AUTH TLS\r\nFEAT\r\nUSER smith\r\nPASS secret\r\nPWD\r\n";

#[test]
fn ftp_has_a_password_only_in_a_login_at_the_start_of_a_tcp_flow() {
    let login = "USER smith\r\nPASS secret\r\n";
    check(Protocol::Tcp, FTP, &["FTP", "FTP", "Ftp"]);
    check(Protocol::Tcp, "user smith\npass a b\n", &["FTP", "Ftp"]);
    let second_attempt = format!("USER anonymous\r\nPASS a@b\r\n{login}");
    check(Protocol::Tcp, second_attempt, &["FTP", "FTP", "Ftp"]);
    check(Protocol::Tcp, "USER smith\r\nPASS \r\n", &["FTP"]);
    let protected = format!("AUTH TLS\r\n\x16\x03\x01\n{login}");
    check(Protocol::Tcp, protected, &["FTP"]);
    for stream in [
        "PASS secret\r\n".to_owned(),
        format!("QC RESULT\r\n{login}"),
        hl7("MON", &format!("OBX|1|TX|||\n{login}")),
        post("text/plain", login),
    ] {
        check(Protocol::Tcp, stream, &[]);
    }
    let message = hl7("MON", &format!("OBX|1|TX|||\n{login}{BASIC}"));
    check(Protocol::Hl7, message, &MONITOR);
}

fn server_hello(minor: u8, extensions: &[u8]) -> Vec<u8> {
    let hello = [&[3, minor][..], &[7; 32], &[1, 9, 0, 1, 0], extensions].concat();
    let record = item(2, &hello);
    [&[22, 3, minor, 0, record.len() as u8][..], &record].concat()
}

#[test]
fn tls_has_the_version_that_its_server_chose() {
    check(Protocol::Tls, server_hello(1, &[]), &["TLS 1.0"]);
    let renegotiation = [0, 5, 255, 1, 0, 1, 0];
    check(Protocol::Tls, server_hello(3, &renegotiation), &["TLS 1.2"]);
    let selected = [0, 6, 0, 43, 0, 2, 3, 4];
    check(Protocol::Tls, server_hello(3, &selected), &["TLS 1.3"]);
    check(Protocol::Tls, "HTTP/1.1 400", &["none"]);
}

fn streams() -> Vec<(Protocol, Vec<u8>)> {
    vec![
        (Protocol::Hl7, hl7("MON", "SFT|A|1|B\rPID|1\r").into()),
        (
            Protocol::Dicom,
            [association_of(1, PASSCODE), dimse(1)].concat(),
        ),
        (
            Protocol::Mqtt,
            connect(b"\0\x04MQTT\x04", 0xc2, b"\0\0\0\x01u\0\x01p"),
        ),
        (Protocol::Http, (post(FORM, "pwd=1") + BASIC).into()),
        (
            Protocol::Dicom,
            request(1, &image(Encoding::Explicit, 2), 90),
        ),
        (Protocol::Tcp, FTP.into()),
        (Protocol::Astm, ASTM.into()),
        (Protocol::Mqtt, MQTT.into()),
        (Protocol::Http, HTTP.into()),
        (Protocol::Tls, server_hello(3, &[0, 6, 0, 43, 0, 2, 3, 4])),
    ]
}

proptest! {
    #![proptest_config(testkit::random::cases(2_000))]

    #[test]
    fn damaged_streams_are_read_alike_in_any_pieces(
        (protocol, stream) in prop::sample::select(streams()),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..8),
        piece_bytes in 1_usize..40,
    ) {
        let mut stream = stream.repeat(2);
        for (at, byte) in damage {
            *at.get_mut(&mut stream) = byte;
        }
        let whole = read(protocol, [&stream[..]]);
        prop_assert_eq!(read(protocol, stream.chunks(piece_bytes)), whole);
    }

    /// Only the end of a frame, which every receiver takes for one, lets a header follow.
    #[test]
    fn no_content_of_an_hl7_message_adds_a_name(
        parts in prop::collection::vec(prop::sample::select(vec![
            "\r", "\n", "\x0b", "|", "SFT|DOE|1|X", "MSH|^~\\&|DOE||||||ADT^A01|1|P|2.5", "BHS|",
        ]), 0..12),
    ) {
        let message = hl7("MON", &format!("OBX|{}", parts.concat()));
        prop_assert_eq!(read(Protocol::Hl7, [message.as_bytes()]), MONITOR);
    }
}
