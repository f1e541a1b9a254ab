//! DICOM: titles, SOP classes, and how a device is informed.

use protocols::testing::{associate, command, conversation, element, pdu, pdv, store};

use super::*;

const CT: &str = "1.2.840.10008.5.1.4.1.1.2";
const MR: &str = "1.2.840.10008.5.1.4.1.1.4";
const STORE_RQ: u16 = 0x0001;
const ASSOCIATED: [u8; 10] = [2, 0, 0, 0, 0, 4, 0, 0, 0, 0];

/// A whole request, in the middle of whose command set a PDU may end.
fn request(field: u16, class: &str, cut: usize) -> Vec<u8> {
    let command = command(field, class, true);
    let (one, other) = command.split_at(cut);
    let parts = [pdu(4, &pdv(1, 1, one)), pdu(4, &pdv(1, 3, other))];
    [&parts.concat()[..], &pdu(4, &pdv(1, 2, b"image"))].concat()
}

#[test]
fn an_association_passes_with_all_that_is_allowed() {
    let stream = conversation().concat();
    passes(Protocol::Dicom, r#"calling_ae = ["CT-1"]"#, &stream);
    let both = r#"called_ae = ["PACS"]
        sop_classes = ["Verification", "CTImageStorage"]"#;
    passes(Protocol::Dicom, both, &stream);
}

#[test]
fn an_application_that_is_not_listed_is_rejected_for_good() {
    for (allow, why, reason) in [
        (r#"calling_ae = ["CT-2"]"#, "calling_ae: A-ASSOCIATE-RQ", 3),
        (r#"called_ae = ["RIS"]"#, "called_ae: A-ASSOCIATE-RQ", 7),
    ] {
        refuses(Protocol::Dicom, allow, [b"", &associate(1, 2)], why);
        let mut enforcer = enforcer(Protocol::Dicom, allow);
        show(&mut enforcer, &associate(1, 2), 1000);
        assert_eq!(
            enforcer.rejection_message().unwrap(),
            [3, 0, 0, 0, 0, 4, 0, 1, 1, reason]
        );
    }
}

// Mutation: a command set is searched for in one fragment only.
#[test]
fn a_sop_class_that_is_not_listed_does_not_pass() {
    let allow = r#"sop_classes = ["CTImageStorage"]"#;
    for cut in [0, 20, 60] {
        let before = [associate(1, 2), request(STORE_RQ, CT, cut)].concat();
        let why = format!("sop_classes: C-STORE-RQ {MR}");
        refuses(
            Protocol::Dicom,
            allow,
            [&before, &request(STORE_RQ, MR, cut)],
            &why,
        );
    }
}

/// A server that goes by the other class would store what is not allowed. Some find one where the
/// standard has none.
// Mutations: the last SOP class counts; one that is no UID does not count.
#[test]
fn a_command_that_names_two_classes_does_not_pass() {
    let allow = r#"sop_classes = ["CTImageStorage"]"#;
    let blank = format!(" {MR}");
    let long = format!("{MR}{}", " ".repeat(50));
    for other in [MR, &blank, &long, ""] {
        for classes in [[other, CT], [CT, other]] {
            let [affected, requested] = classes.map(str::as_bytes);
            let twice = [
                element(0x0002, affected),
                element(0x0003, requested),
                element(0x0100, &STORE_RQ.to_le_bytes()),
                element(0x0800, &[1, 1]),
            ];
            let twice = pdu(4, &pdv(1, 3, &twice.concat()));
            let parts = [&associate(1, 2)[..], &twice];
            refuses(Protocol::Dicom, allow, parts, "malformed");
        }
    }
}

#[test]
fn other_pdus_than_an_association_do_not_pass() {
    let allow = r#"calling_ae = ["CT-1"]"#;
    let begun = associate(1, 2);
    let first_of_two = pdu(4, &pdv(1, 3, &command(STORE_RQ, CT, true)));
    let idle = [&begun[..], &first_of_two].concat();
    for (before, odd) in [
        (&b""[..], b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        (b"", store(b"image", 5)),
        (b"", pdu(1, &[0; 60])),
        (&begun, associate(1, 2)),
        (&begun, pdu(4, &pdv(1, 2, b"data first"))),
        (&begun, pdu(4, &pdv(2, 3, &command(STORE_RQ, CT, true)))),
        (&begun, pdu(4, &pdv(1, 3, &[1; 20]))),
        // One message begins inside of another.
        (&idle, pdu(4, &pdv(3, 3, &command(STORE_RQ, CT, true)))),
        (&idle, pdu(5, &[0; 4])),
    ] {
        refuses(Protocol::Dicom, allow, [before, &odd], "malformed");
    }
    passes(
        Protocol::Dicom,
        allow,
        &[&idle[..], &pdu(7, &[0; 4])].concat(),
    );
}

/// A server that sets no limit is sent a whole image as one PDU.
// Mutation: a P-DATA-TF has a longest length.
#[test]
fn a_pdu_may_be_as_long_as_its_length_can_say() {
    let allow = r#"sop_classes = ["CTImageStorage"]"#;
    let begun = [
        associate(1, 2),
        pdu(4, &pdv(1, 3, &command(STORE_RQ, CT, true))),
    ]
    .concat();
    let mut image = vec![4, 0];
    image.extend(u32::MAX.to_be_bytes());
    image.extend((u32::MAX - 4).to_be_bytes());
    image.extend([1, 2]);
    image.resize(3 * UNDECIDED_BYTES_MAX, 7);
    passes(Protocol::Dicom, allow, &[begun, image].concat());
}

/// Devices fill titles with NULs, and write them in their own language.
// Mutation: what is not ASCII with blanks around it is no title.
#[test]
fn padding_of_a_title_is_ignored() {
    let titled = |calling: &[u8], filler: u8| {
        let mut request = associate(1, 1);
        let buffer = &mut request[26..42];
        buffer.fill(filler);
        buffer[..calling.len()].copy_from_slice(calling);
        request
    };
    let allow = r#"calling_ae = ["CT-1", "RÖNTGEN"]
        called_ae = ["PACS"]"#;
    for calling in [&b"CT-1"[..], b"R\xd6NTGEN", "RÖNTGEN".as_bytes()] {
        for filler in [b' ', 0] {
            passes(Protocol::Dicom, allow, &titled(calling, filler));
        }
    }
    for other in [&b"CT-2"[..], b"CT-1\0OLD", b"\xd6", b""] {
        let parts = [&b""[..], &titled(other, 0)];
        refuses(Protocol::Dicom, allow, parts, "calling_ae: A-ASSOCIATE-RQ");
    }
}

/// In the middle of an image they would be a part of it.
// Mutation: the abort is sent whenever a message is refused.
#[test]
fn an_abort_is_sent_between_messages_of_the_server() {
    let allow = r#"sop_classes = ["CTImageStorage"]"#;
    let mut enforcer = enforcer(Protocol::Dicom, allow);
    let stream = [associate(1, 2), request(STORE_RQ, MR, 0)].concat();
    show(&mut enforcer, &stream, 1000);
    let aborted = [7, 0, 0, 0, 0, 4, 0, 0, 2, 0];
    enforcer.observe_response(&ASSOCIATED[..9]);
    assert_eq!(enforcer.rejection_message(), None);
    enforcer.observe_response(&ASSOCIATED[9..]);
    assert_eq!(enforcer.rejection_message().unwrap(), aborted);
}
