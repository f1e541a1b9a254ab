//! Which identifiers are found, and how many patients they are.

use protocols::testing::{associate, command, pdu, pdv, store};

use super::extract::{Content, reader_of};
use super::{Count, Patients, Register};

fn read(protocol: &str, bytes: &[u8]) -> Content {
    reader_of(protocol).unwrap()(bytes, false)
}

/// Each message in brackets and each patient in parentheses; `!` if something is unread.
fn outline(content: &Content) -> String {
    let mut text = String::new();
    for message in &content.messages {
        text += "[";
        for list in message {
            let ids = list
                .iter()
                .map(|id| format!("{}@{}", id.number, id.authority));
            text += &format!("({})", Vec::from_iter(ids).join(" "));
        }
        text += "]";
    }
    text + if content.is_whole { "" } else { "!" }
}

fn hl7(kind: &str, segments: &str) -> Vec<u8> {
    format!("\x0bMSH|^~\\&|||||||{kind}|1|P|2.5\r{segments}\r\x1c\r").into_bytes()
}

#[test]
fn hl7_names_patients_in_pid_and_mrg() {
    for (kind, segments, expected) in [
        (
            "ORU^R01",
            "PID|||1^^^H&1.2&ISO~2^^^&1.3\rPID|||3",
            "[(1@H 2@1.3)(3@)]",
        ),
        ("ORU^R01", "PID||7|\"\"", "[(7@)]"),
        ("ORU^R01", "PID|||a\\T\\b\\X41\\\\Z\\", "[(a&bA\\Z\\@)]"),
        ("ORU^R01", "PID|||^^^H||Doe", "[()]"),
        ("ORU^R01", "OBX|1", "[()]"),
        ("ORU^R01", "PID#1##7", "[]!"),
        (
            "ORU^R01",
            "PID|||1\rMSH#*+!%#\rPID###2|***H+3",
            "[(1@)][(2|@H 3@)]",
        ),
        ("ORU^R01", "NTE|1||genes\nMSH2\rPID|||1", "[(1@)]"),
        ("ACK", "MSA|AA|1", "[]"),
        ("ADT^A40", "PID|||1\rMRG|2", "[(1@ 2@)]"),
        ("ADT^A43", "PID|||1\rMRG|2", "[(1@)(2@)]"),
    ] {
        assert_eq!(
            outline(&read("hl7", &hl7(kind, segments))),
            expected,
            "{segments}"
        );
    }
    let latin = b"\x0bBHS|^~\\&\rMSH|^~\\&|||||||ADT|1|P|2.5||||||8859/1\rPID|||\xfc1\r\x1c\r";
    assert_eq!(outline(&read("hl7", latin)), "[(ü1@)]");
    let cut = b"\x0bMSH|^~\\&\rPID|||12\rPID|||3";
    assert_eq!(outline(&read("hl7", cut)), "[(12@)]!");
    assert_eq!(outline(&read("hl7", b"\x0bother\r\x1c\r")), "!");
}

#[test]
fn dicom_names_a_patient_at_the_top_level() {
    let nested = b"\x08\0\x20\x11\x12\0\0\0\xfe\xff\0\xe0\x0a\0\0\0\x10\0\x20\0\x02\0\0\0AB";
    for (data_set, expected) in [
        (
            &b"\x10\0\x20\0\x02\0\0\x007 \x10\0\x21\0\x02\0\0\0H "[..],
            "[(7@H)]",
        ),
        (&b"\x10\0\x20\0LO\x02\0AB"[..], "[(AB@)]"),
        (&b"\0\x10\0\x20LO\0\x02AB"[..], "[(AB@)]"),
        (&nested[..], "[()]"),
        (&b"\x10\0\x20\0LO\x08\0AB"[..], "[()]!"),
    ] {
        assert_eq!(outline(&read("dicom", &store(data_set, 6))), expected);
    }
    assert_eq!(outline(&read("dicom", &associate(1, 2))), "");
    assert_eq!(outline(&read("dicom", b"not DICOM at all")), "!");
    for (field, id, expected) in [(0x0020, "A*", "[]"), (0x8020, "AB", "[(AB@)]")] {
        let data_set = [&b"\x10\0\x20\0LO\x02\0"[..], id.as_bytes()].concat();
        let parts = [
            pdv(1, 3, &command(field, "1.2", true)),
            pdv(1, 2, &data_set),
        ];
        assert_eq!(outline(&read("dicom", &pdu(4, &parts.concat()))), expected);
    }
}

#[test]
fn the_beginning_of_an_image_suffices() {
    let head = b"\x10\0\x20\0LO\x02\0AB\x10\0\x40\0CS\x02\0F \xe0\x7f\x10\0OB\0\0\0\x10\0\0";
    let image = store(&[&head[..], &[0; 4096][..]].concat(), 9_000);
    let dicom = reader_of("dicom").unwrap();
    assert_eq!(outline(&dicom(&image[..1_000], true)), "[(AB@)]");
    assert_eq!(outline(&dicom(&image[..1_000], false)), "[(AB@)]!");
}

#[test]
fn astm_records_are_joined_across_frames() {
    let session = b"\x05\x021H|\\^&\r\x0300\r\n\x022P|1||9\x1700\r\n\x022P|1||1\x1700\r\n\
                    \x0232\rP|2\r\x0300\r\n\x04";
    assert_eq!(outline(&read("astm", session)), "[(12@)()]");
    assert_eq!(outline(&read("astm", b"H|\\^&\rP|1|7\rL|1\r")), "[(7@)]");
    assert_eq!(outline(&read("astm", b"\x06\x06")), "");
    assert_eq!(outline(&read("astm", b"P|1|7\r")), "!");
}

fn register(fields: &str) -> Register {
    let mut register = Register::default();
    for field in fields.split(' ') {
        for message in read("hl7", &hl7("ADT^A01", &format!("PID|||{field}"))).messages {
            register.add(message, "mon-1", 0).unwrap();
        }
    }
    register
}

#[test]
fn every_assumption_of_the_count_is_reported() {
    // Patients, numbers matched without an authority, patients who share a number.
    for (fields, expected) in [
        ("1^^^H 2^^^X 2^^^X~1^^^H 1^^^H~3^^^Y", (1, 0, 0)),
        ("1^^^H 1 2", (2, 1, 0)),
        ("1^^^H 1^^^X 1", (3, 0, 2)),
        ("1^^^H~0^^^S 2^^^H~0^^^S 1^^^H", (2, 0, 1)),
    ] {
        let mut count = Count::default();
        let patients = register(fields).group(&mut count);
        let matched = count.numbers_matched_without_authority;
        assert_eq!(
            (patients, matched, count.patients_sharing_a_number),
            expected,
            "{fields}"
        );
    }
}

#[test]
fn with_plain_text_no_patient_is_an_unknown_number() {
    for (found, devices, expected) in [
        (0, 0, (Some(0), true)),
        (0, 1, (None, false)),
        (2, 1, (Some(2), false)),
    ] {
        let mut patients = Patients::default();
        (patients.count.patients, patients.count.is_complete) = (Some(found), true);
        patients.add_plaintext(devices);
        assert_eq!(
            (patients.count.patients, patients.count.is_complete),
            expected
        );
    }
}

#[test]
fn no_identifier_is_a_formula() {
    let csv = register("=1^^^H =1^^^H").csv();
    assert!(
        csv.contains("\n1,'=1,H,mon-1,") && csv.ends_with(",2\n"),
        "{csv}"
    );
}
