//! Each protocol's lines. DICOM of real senders is shown in the tests of processes.

use super::*;

fn check(protocol: &str, bytes: &[u8], expected: &[&str]) {
    assert_eq!(Vec::from_iter(lines(protocol, bytes)), expected);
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
    check("mqtt", b"\x33\x11\0\x03a/b\0\x01\0{\"hr\":61}", &expected);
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
