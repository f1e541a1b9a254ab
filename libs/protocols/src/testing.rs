//! DICOM messages as devices send them, for tests.
#![expect(clippy::unwrap_used, reason = "test data that always fits")]

pub fn pdu(kind: u8, body: &[u8]) -> Vec<u8> {
    let length = u32::try_from(body.len()).unwrap();
    [&[kind, 0], &length.to_be_bytes()[..], body].concat()
}

/// A fragment; `flags`: 1 command, 2 last.
pub fn pdv(context: u8, flags: u8, bytes: &[u8]) -> Vec<u8> {
    let length = u32::try_from(bytes.len() + 2).unwrap();
    [&length.to_be_bytes()[..], &[context, flags], bytes].concat()
}

/// An element of a command set.
pub fn element(element: u16, value: &[u8]) -> Vec<u8> {
    let length = u32::try_from(value.len()).unwrap();
    let head = [[0, 0], element.to_le_bytes()].concat();
    [&head, &length.to_le_bytes()[..], value].concat()
}

/// A command set: kind, SOP class, whether a data set follows; and a name that must not be a label.
pub fn command(field: u16, class: &str, data_set: bool) -> Vec<u8> {
    let follows: u16 = if data_set { 0x0001 } else { 0x0101 };
    [
        element(0x0000, &100_u32.to_le_bytes()),
        element(0x0002, class.as_bytes()),
        element(0x0100, &field.to_le_bytes()),
        element(0x0110, &7_u16.to_le_bytes()),
        element(0x0800, &follows.to_le_bytes()),
        element(0x1000, INSTANCE.as_bytes()),
    ]
    .concat()
}

fn item(kind: u8, body: &[u8]) -> Vec<u8> {
    let length = u16::try_from(body.len()).unwrap();
    [&[kind, 0], &length.to_be_bytes()[..], body].concat()
}

/// An A-ASSOCIATE-RQ (1) or -AC (2) with so many presentation contexts, and a user's password.
pub fn associate(kind: u8, contexts: usize) -> Vec<u8> {
    let mut body = vec![0, 1, 0, 0];
    body.extend_from_slice(b"PACS            ");
    body.extend_from_slice(b"CT-1            ");
    body.extend_from_slice(&[0; 32]);
    body.extend(item(0x10, b"1.2.840.10008.3.1.1.1"));
    for number in 0..contexts {
        let class = if number % 2 == 0 { STORE } else { ECHO };
        let syntaxes = [
            item(0x30, class.as_bytes()),
            item(0x40, b"1.2.840.10008.1.2"),
        ]
        .concat();
        let id = (2 * number + 1) as u8;
        let context = [&[id, 0, 0, 0], &syntaxes[..]].concat();
        body.extend(item(if kind == 1 { 0x20 } else { 0x21 }, &context));
    }
    // User identity: user name and pass code, in the clear on the wire.
    let identity = [&[2, 0, 0, 5], &b"smith"[..], &[0, 6], &b"secret"[..]].concat();
    let user = [item(0x51, &[0, 0, 64, 0]), item(0x58, &identity)].concat();
    body.extend(item(0x50, &user));
    pdu(kind, &body)
}

/// A C-STORE-RQ in PDUs whose fragments have at most `fragment_bytes` bytes of data set.
pub fn store(data_set: &[u8], fragment_bytes: usize) -> Vec<u8> {
    let mut stream = pdu(4, &pdv(1, 3, &command(0x0001, STORE, true)));
    let fragments: Vec<_> = data_set.chunks(fragment_bytes).collect();
    for (number, fragment) in fragments.iter().enumerate() {
        let last = number + 1 == fragments.len();
        stream.extend(pdu(4, &pdv(1, if last { 2 } else { 0 }, fragment)));
    }
    stream
}

/// An association as a device uses it.
pub fn conversation() -> Vec<Vec<u8>> {
    let echo = pdu(4, &pdv(3, 3, &command(0x0030, ECHO, false)));
    let image = store(&vec![0x55; 40_000], 16_000);
    vec![associate(1, 2), echo, image, pdu(5, &[0; 4])]
}

const STORE: &str = "1.2.840.10008.5.1.4.1.1.2";
const ECHO: &str = "1.2.840.10008.1.1";
const INSTANCE: &str = "1.2.826.0.1.3680043.8.498.4711";
