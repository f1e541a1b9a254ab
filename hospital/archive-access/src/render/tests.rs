//! Each protocol's lines. DICOM of real senders is shown in the tests of processes.

use protocols::dicom::dimse::DimseMessage;

use super::*;

fn check(protocol: &str, bytes: &[u8], expected: &[&str]) {
    assert_eq!(
        Vec::from_iter(lines(protocol, bytes, Some(Version::V3))),
        expected
    );
}

#[test]
fn hl7_has_a_segment_a_line_and_its_declared_letters() {
    let message = b"\x0bMSH|^~\\&\r\nPID|J\xfcrgen \x1b[2J\r\x1c\r";
    check("hl7", message, &["MSH|^~\\&", "PID|J\\xfcrgen \\u{1b}[2J"]);
    let header = format!("MSH{}8859/1", "|".repeat(17));
    let message = [b"\x0b", header.as_bytes(), b"\rPID|J\xfc\x9b\x1c\r"].concat();
    check("hl7", &message, &[&header, "PID|Jü\\u{9b}"]);
    check("hl7", b"\x0bMSH|1\rPI", &["\\u{b}MSH|1", "PI"]);
}

#[test]
fn mqtt_has_its_topic_and_payload_in_each_version() {
    let expected = ["PUBLISH a/b, QoS 1, retained", "{\"hr\":61}"];
    check("mqtt", b"\x33\x10\0\x03a/b\0\x01{\"hr\":61}", &expected);
    let shown = |bytes: &[u8], version| Vec::from_iter(lines("mqtt", bytes, version));
    assert_eq!(
        shown(b"\x33\x11\0\x03a/b\0\x01\0{\"hr\":61}", Some(Version::V5)),
        expected
    );
    let either = b"\x30\x07\0\x01a\x02\x01\x01b";
    assert_eq!(shown(either, Some(Version::of_connack(5)))[1], "b");
    for version in [Some(Version::of_connack(4)), None] {
        let shown = shown(either, version);
        assert!(shown[1].contains("0201 0162"), "{shown:?}");
        assert_eq!(shown[0].contains("version unknown"), version.is_none());
    }
    let zero = format!("00000000  {:<39}  .A", "0041");
    check("mqtt", b"\x30\x05\0\x01a\0A", &["PUBLISH a, QoS 0", &zero]);
    check("mqtt", b"\xc0\0\xc0\0", &["PINGREQ", "PINGREQ"]);
}

#[test]
fn http_and_astm_are_text() {
    let request = b"POST / HTTP/1.1\r\nHost: a\r\n\r\none\rtwo\n";
    check(
        "http",
        request,
        &["POST / HTTP/1.1", "Host: a", "", "one\\rtwo"],
    );
    let session = b"\x05\x021H|\r\x03A5\r\n\x04";
    check("astm", session, &["<ENQ>", "<STX>1H|<CR><ETX>A5", "<EOT>"]);
}

#[test]
fn anything_else_is_a_hex_dump() {
    let expected = ["00000000  3031 3233 3435 3637 3839 6162 6364 1bff  0123456789abcd.."];
    for protocol in ["tcp", "dicom", "mqtt", "newer"] {
        check(protocol, b"0123456789abcd\x1b\xff", &expected);
    }
}

/// The patients' names that are shown of a data set.
fn shown_names(data_set: &[u8]) -> Vec<String> {
    let message = DimseMessage {
        context: 1,
        command: b"\0\0\0\x01\x02\0\0\0\x01\0\0\0\0\x08\x02\0\0\0\x01\0".to_vec(),
        data_set: data_set.to_vec(),
    };
    let bytes = Vec::from_iter(message.pdus(0).flatten());
    let name = |line: String| Some(line.split_once("PatientName ")?.1.to_owned());
    lines("dicom", &bytes, None).filter_map(name).collect()
}

/// The names are encoded by pydicom, and the last data set is deflated by zlib.
#[test]
fn dicom_has_its_declared_letters_and_is_inflated() {
    let element = |tag: &[u8], value: &[u8]| [tag, &[value.len() as u8, 0, 0, 0], value].concat();
    let charset = |names: &str| element(b"\x08\0\x05\0", names.as_bytes());
    let name = |bytes: &[u8]| element(b"\x10\0\x10\0", bytes);
    let item = |content: &[u8]| element(b"\xfe\xff\0\xe0", content);
    for (declared, text, bytes) in [
        (r"GB18030", "王^東", &b"\xcd\xf5^\x96|"[..]),
        (r"ISO_IR 144", "Анна", &b"\xb0\xdd\xdd\xd0"[..]),
        (
            r"\ISO 2022 IR 87",
            "Y=やま^太",
            &b"Y=\x1b$B$d$^\x1b(B^\x1b$BB@\x1b(B"[..],
        ),
        (
            r"ISO 2022 IR 13\ISO 2022 IR 87",
            "ﾔﾏ=山",
            &b"\xd4\xcf=\x1b$B;3\x1b(J"[..],
        ),
        (
            r"\ISO 2022 IR 149",
            "H=洪^길",
            &b"H=\x1b$)C\xfb\xf3^\x1b$)C\xb1\xe6"[..],
        ),
        (r"\ISO 2022 IR 58", "Z=张", &b"Z=\xd5\xc5"[..]),
        (
            r"ISO 2022 IR 100\ISO 2022 IR 144",
            "Ан^Zoë",
            &b"\x1b-L\xb0\xdd^Zo\xeb"[..],
        ),
    ] {
        let greek = item(&[charset("ISO_IR 126"), name(b"\xd9")].concat());
        let sequence = element(b"\x08\0\x40\x11", &[greek, item(&name(bytes))].concat());
        let data_set = [charset(declared), sequence, name(bytes)].concat();
        assert_eq!(shown_names(&data_set), ["Ω", text, text]);
    }
    let deflated = b"\x13`\x10`\x08\xf0cap\xf1wU\x00\x00\x00";
    assert_eq!(shown_names(deflated), ["DOE"]);
}
