//! The TCP connections in a capture, and what tshark finds in them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Stdio};

use collector_api::fact;

/// A connection that speaks HL7, DICOM or MQTT. Whoever sends first is its client.
#[derive(Debug, Default)]
pub(super) struct Connection {
    pub(super) protocol: &'static str,
    client_port: String,
    server_port: String,
    /// Its payloads, and whether each is the client's.
    pub(super) payloads: Vec<(bool, Vec<u8>)>,
    /// `NAME=VALUE` of the client, `server NAME=VALUE`, and `kind=KIND`.
    pub(super) facts: BTreeSet<String>,
}

pub(super) fn is_installed() -> bool {
    let mut version = Command::new("tshark");
    let version = version.arg("--version").stdout(Stdio::null());
    version.stderr(Stdio::null()).status().is_ok()
}

/// The connections of a capture, by tshark's numbers.
pub(super) fn connections(capture: &Path) -> BTreeMap<String, Connection> {
    let mut all = payloads(capture);
    all.retain(|_, connection| !connection.protocol.is_empty());
    let decoded = all
        .values()
        .map(|it| format!("-dtcp.port=={},{}", it.server_port, it.protocol));
    let decoded: Vec<_> = decoded.collect();
    let mut modes = vec!["TRUE"];
    // With reassembly, tshark 4.0 does not dissect some HL7 messages that fill one segment.
    modes.extend(
        all.values()
            .any(|it| it.protocol == "hl7")
            .then_some("FALSE"),
    );
    for mode in modes {
        let mode = format!("-otcp.desegment_tcp_streams:{mode}");
        let arguments = decoded.iter().map(String::as_str).chain([&*mode, "-Tpdml"]);
        for packet in run(capture, arguments).split("<packet>") {
            let fields: Vec<_> = packet.lines().filter_map(Field::parse).collect();
            let find = |name| fields.iter().find(|it| it.name == name).map(|it| it.show);
            if let Some(connection) = find("tcp.stream").and_then(|it| all.get_mut(it)) {
                let is_client = find("tcp.srcport") == Some(&connection.client_port);
                connection.facts.extend(facts(&fields, is_client));
            }
        }
    }
    all
}

fn payloads(capture: &Path) -> BTreeMap<String, Connection> {
    let names = "tcp.stream tcp.srcport tcp.dstport frame.protocols tcp.payload";
    let arguments = names.split(' ').flat_map(|name| ["-e", name]);
    let filter = ["-Tfields", "-Ytcp.len > 0 && !tcp.analysis.retransmission"];
    let mut all = BTreeMap::<_, Connection>::new();
    for line in run(capture, arguments.chain(filter)).lines() {
        let [stream, from, to, layers, payload] = line.split('\t').collect::<Vec<_>>()[..] else {
            panic!("tshark printed {line}");
        };
        let connection = all.entry(stream.to_owned()).or_insert_with(|| Connection {
            client_port: from.to_owned(),
            server_port: to.to_owned(),
            ..Connection::default()
        });
        let is_layer = |name: &&str| layers.split(':').any(|layer| layer == *name);
        if let Some(protocol) = ["hl7", "dicom", "mqtt"].into_iter().find(is_layer) {
            connection.protocol = protocol;
        }
        let payload = hex::decode(payload).expect("tshark prints hex");
        connection
            .payloads
            .push((from == connection.client_port, payload));
    }
    all
}

/// A line of PDML.
struct Field<'a> {
    name: &'a str,
    label: &'a str,
    show: &'a str,
    text: String,
}

impl<'a> Field<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let attribute = |name: &str| line.split_once(&format!(" {name}=\""))?.1.split('"').next();
        let name = attribute("name")?;
        let is_text = name.starts_with("hl7.") || name.starts_with("dicom.");
        let bytes = attribute("value")
            .filter(|_| is_text)
            .and_then(|it| hex::decode(it).ok());
        let text = String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned();
        Some(Self {
            name,
            label: attribute("showname").unwrap_or_default(),
            show: attribute("show")?,
            text: text.trim_matches([' ', '\0', '\r']).to_owned(),
        })
    }
}

/// What the fields of one packet should become.
fn facts(fields: &[Field<'_>], is_client: bool) -> Vec<String> {
    let mut found = Vec::new();
    let mut segment = "";
    for field in fields {
        let text = &*field.text;
        let parts = field.text.split('^').collect::<Vec<_>>();
        if field.name == "hl7.segment" {
            segment = field.label.split(' ').next().unwrap_or_default();
        }
        // The elements of a DICOM command have no names.
        let command = field.show.split_once(" Command Field ");
        let request = command.and_then(|(_, name)| name.trim().strip_suffix("-RQ"));
        found.extend(request.map(|request| ("kind", request.to_owned())));
        // tshark counts a segment's name as its first field.
        let number = field
            .label
            .split(':')
            .next()
            .filter(|_| field.name == "hl7.field");
        match (field.name, segment, number.unwrap_or_default(), field.show) {
            (_, "MSH", "field 3", _) => {
                found.push((fact::HL7_APPLICATION, parts[0].to_owned()));
                if let [_, detail] | [_, detail, "" | "L" | "M" | "N"] = parts[..] {
                    found.push((fact::HL7_APPLICATION_DETAIL, detail.to_owned()));
                }
                if parts.get(2) == Some(&"EUI-64") {
                    found.push((fact::HL7_EUI64, parts[1].to_uppercase()));
                }
            }
            (_, "MSH", "field 4", _) => found.push((fact::HL7_FACILITY, parts[0].into())),
            (_, "MSH", "field 9", _) if parts[0] != "ACK" => {
                found.push(("kind", parts[..parts.len().min(2)].join("^")));
            }
            (_, "MSH", "field 12", _) => found.push((fact::HL7_VERSION, parts[0].into())),
            (_, "SFT", "field 2", _) => found.push((fact::HL7_SOFTWARE_VENDOR, parts[0].into())),
            (_, "SFT", "field 3", _) => found.push((fact::HL7_SOFTWARE_VERSION, text.into())),
            (_, "SFT", "field 4", _) => found.push((fact::HL7_SOFTWARE_PRODUCT, text.into())),
            ("dicom.assoc.ae.calling", ..) if is_client => {
                found.push((fact::DICOM_AE_TITLE, text.into()))
            }
            ("dicom.assoc.ae.called", ..) => found.push(if is_client {
                (fact::DICOM_CALLED_AE_TITLE, text.into())
            } else {
                (fact::DICOM_AE_TITLE, text.into())
            }),
            ("dicom.userinfo.uid", ..) => found.push((fact::DICOM_IMPLEMENTATION_UID, text.into())),
            ("dicom.userinfo.version", ..) => {
                found.push((fact::DICOM_IMPLEMENTATION_VERSION, text.into()));
            }
            ("mqtt.ver", .., "3") => found.push((fact::MQTT_VERSION, "3.1".into())),
            ("mqtt.ver", .., "4") => found.push((fact::MQTT_VERSION, "3.1.1".into())),
            ("mqtt.ver", .., "5") => found.push((fact::MQTT_VERSION, "5".into())),
            ("mqtt.msgtype", .., "3") => found.push(("kind", "PUBLISH".into())),
            ("mqtt.msgtype", .., "8") => found.push(("kind", "SUBSCRIBE".into())),
            _ => {}
        }
    }
    let line = |(name, value)| {
        if is_client || name == "kind" {
            format!("{name}={value}")
        } else {
            format!("server {name}={value}")
        }
    };
    found.retain(|(_, value)| !value.is_empty());
    found.into_iter().map(line).collect()
}

fn run<'a>(capture: &Path, arguments: impl Iterator<Item = &'a str>) -> String {
    let mut tshark = Command::new("tshark");
    let output = tshark.arg("-nr").arg(capture).args(arguments).output();
    let output = output.expect("tshark can be started");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).into_owned()
}
