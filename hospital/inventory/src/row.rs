//! One device or unknown host: what was declared beside what was observed.

use std::net::SocketAddr;
use std::sync::OnceLock;

use collector_api::v1;
use kms_client::documents::Class;
use kms_client::model::{Absence, Containment, ReverseRoute};
use serde::{Deserialize, Serialize};

use crate::coverage::Coverage;
use crate::field::{Field, Fields, criticality_rank, macs_in, normal_mac, same_model};
use crate::profile::Profile;
use crate::route_verdict::RouteVerdict;

/// A device or an unknown host. Times are milliseconds since 1970-01-01 UTC, and 0 for never.
/// Its texts were chosen by people and devices: escape them for display.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Row {
    /// The device id; for an unknown host, `?` and its address.
    pub id: String,
    /// What it is, such as `Mindray N Series`; empty if nothing is known.
    pub what: String,
    pub what_source: Source,
    /// Its declared kind, such as `pump`, or else that of its class.
    pub kind: String,
    pub kind_source: Source,
    /// The first state that applies.
    pub state: State,
    /// Whether it was first seen in the last 7 days, whatever its state.
    pub is_new: bool,
    /// Its declared location.
    pub place: String,
    /// Its declared criticality, or else that of its class.
    pub criticality: String,
    pub criticality_source: Source,
    /// Whom to call before it is contained.
    pub contact: String,
    /// The edge gateway that last reported it, or else the one that it is assigned to.
    pub gateway: String,
    /// Its latest IP address.
    pub address: String,
    /// Its protocols and its gateway, such as `hl7 edge-2`; or the tools that saw it.
    pub seen_by: String,
    pub first_seen_ms: u64,
    /// When it was last seen, through Ward or past it.
    pub last_seen_ms: u64,
    /// Whom it talks to, the latest first.
    pub peers: Vec<Peer>,
    /// The first peers in a few words, such as `lab ORU^R01`.
    pub talks_to: String,
    /// The weakest protection of its current peers.
    pub protection: Protection,
    /// `protection` in words, such as `all but the last metre`.
    pub protected: &'static str,
    /// What is between it and its edge gateway, if all but the last metre is protected.
    pub last_metre: Option<LastMetre>,
    /// How much of its traffic past Ward is seen.
    pub coverage: Coverage,
    /// What `protection` leaves open, for people; may be empty.
    pub protection_note: &'static str,
    /// For how long its box has observed it.
    #[serde(skip)]
    pub audited_ms: u64,
    /// What was seen past Ward and does not count, with the reason.
    #[serde(skip)]
    pub cleared_peers: Vec<(Peer, Cleared)>,
    /// Whether its box applies containment orders to all traffic of its port.
    #[serde(skip)]
    pub is_port_filtered: bool,
    /// What people declared; empty for an unknown host.
    pub declared: Fields,
    /// What is declared of its model.
    pub profile: Option<Box<Profile>>,
    /// The class of its fingerprint, or else of a former one.
    pub class: Option<Class>,
    /// The fingerprint that `class` names, or empty.
    pub class_fingerprint: String,
    /// If only its images have put it into `class`: the class that it has without them, whose
    /// criticality and advisories still apply. Its texts are empty if there is none.
    #[serde(skip)]
    pub class_before_images: Option<Class>,
    /// Its class is that of a toolkit, and was written before its images named a model.
    #[serde(skip)]
    pub class_ignores_images: bool,
    /// Why other models may have its fingerprint, or empty.
    pub fingerprint_warning: &'static str,
    /// What is uncertain about its model; sentences for people.
    pub identity_notes: Vec<String>,
    /// What gateways reported; its conversations are in `peers`.
    pub observed: Option<v1::ObservedDevice>,
    /// Its observed software version; empty if that is not known.
    pub observed_version: String,
    /// The fields whose observed value is not the declared one; see [`Row::comparison`].
    pub differences: Vec<Field>,
    /// The unknown host; for a device, the hosts that are certainly this device.
    pub hosts: Vec<v1::Host>,
    /// Its routes in the cluster. Those of a `gateway.toml` are not known here.
    pub routes: Vec<RowRoute>,
    /// The same for its reverse routes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub reverse_routes: Vec<RowReverseRoute>,
    /// Whether its routes deliver, the worst first. Lists have only the notable verdicts.
    #[serde(skip)]
    pub route_verdicts: Vec<RouteVerdict>,
    /// The refusal that keeps it from getting through.
    pub refusal: Option<Box<v1::Event>>,
    /// Its current and future planned absences, the earliest first.
    pub absences: Vec<Absence>,
    /// The containment order in force; `None` for an unknown host.
    pub containment: Option<Containment>,
    /// Whether it is contained, and the order is pending or its edge gateway may not enforce it.
    pub is_order_unconfirmed: bool,
    /// When it was enrolled; 0 for an unknown host.
    pub enrolled_ms: u64,
    /// What was observed before this time may be of a former device with its id; 0 if none was.
    #[serde(skip)]
    pub history_start_ms: u64,
    /// Of an unknown host that was only refused: when that was corrected, if it has been silent
    /// since; otherwise 0.
    #[serde(skip)]
    pub corrected_ms: u64,
    /// What an edit of this row must find.
    pub revisions: Revisions,
    /// All that a search finds, in lower case, once it was searched.
    #[serde(skip)]
    pub search_text: OnceLock<String>,
}

/// The revisions of the records of a row; 0 for a document that does not exist.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revisions {
    pub device: u64,
    /// Of its document with contact and asset number.
    pub document: u64,
    /// Of the class of its fingerprint.
    pub class: u64,
    /// Of the profile of its model.
    #[serde(default)]
    pub profile: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Source {
    #[default]
    None,
    Declared,
    /// A person declared it of all devices with its fingerprint.
    Class,
    /// The device says it, or its address suggests it.
    Observed,
}

/// The state of a row, the most urgent first.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum State {
    /// A gateway refuses its connections.
    Refused,
    /// Its messages are refused, rejected or not answered, its route, gateway or archive fails,
    /// or it is life support and quiet.
    Failing,
    /// It has always sent, and does not.
    Silent,
    /// It is restricted or isolated.
    Contained,
    /// A host that is not enrolled.
    Unknown,
    /// No gateway has carried a connection of it.
    #[strum(serialize = "never seen")]
    NeverSeen,
    /// It has no recent traffic.
    Idle,
    /// It has traffic without a positive answer that Ward can read, or its gateway does not report.
    Unconfirmed,
    /// It gets through, and was first seen in the last 7 days.
    New,
    /// It is absent as planned.
    Absent,
    /// It gets through: a server has lately answered it positively.
    Active,
    /// It is enrolled, and the collector was not read.
    #[default]
    Enrolled,
    Revoked,
    /// It was taken out of service.
    Retired,
}

/// How traffic is protected, the weakest first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protection {
    /// The host is not enrolled.
    NotEnrolled,
    /// It went past the tunnel in plain text, by an order.
    Plaintext,
    /// It does not pass Ward.
    PastWard,
    /// The tunnel protects it; between a gateway and the device or server it is plain text.
    AllButLastMetre,
    /// TLS from the device to the server.
    #[serde(rename = "all_the_way")]
    EndToEnd,
    /// No traffic was seen in the last 30 days, or since its route has failed, or the audit of its
    /// box is incomplete.
    #[default]
    NotKnown,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum LastMetre {
    /// Its own cable to a box whose rules are loaded.
    Cable,
    /// Anything else, also where it is not known.
    Network,
}

/// Whom a device or host talks to.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Peer {
    /// The service; past Ward, `IP:PORT`, or only the IP address with `device_port`.
    pub name: String,
    /// Past Ward, if the peer connects to the device: the port that it connects to.
    pub device_port: Option<u16>,
    /// Past Ward: whether a box has seen it, and not only a sensor.
    #[serde(skip)]
    pub is_seen_by_box: bool,
    /// Such as `hl7`; past Ward, `tcp` or `udp`.
    pub protocol: String,
    pub first_seen_ms: u64,
    pub last_seen_ms: u64,
    pub protection: Protection,
    /// Whether the peer is a gateway's listener that refused the host.
    pub refused: bool,
    /// Gateways, server, TLS, kinds of message and volume; `None` past Ward.
    pub conversation: Option<v1::Conversation>,
}

/// Why a peer that was seen past Ward does not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleared {
    Filtered,
    Routed,
    OwnEdge,
    Scan,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct RowRoute {
    pub service: String,
    pub protocol: String,
    pub edge: String,
    /// The ids of the gateways that `edge` names; see [`RowRoute::edges`].
    #[serde(skip)]
    pub group_edges: Vec<String>,
    /// The address that the device connects to.
    pub listen: String,
    /// The addresses and networks that the device may have.
    pub from: Vec<String>,
    pub server: String,
    pub changed_ms: u64,
    pub service_changed_ms: u64,
    /// The gateways that have not applied the route or its service yet.
    pub pending: Vec<String>,
    /// Why gateways cannot apply them, each with its id.
    pub errors: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct RowReverseRoute {
    #[serde(flatten)]
    pub route: ReverseRoute,
    /// The gateways that have not applied it yet.
    pub pending: Vec<String>,
    /// Why gateways cannot apply it, each with its id.
    pub errors: Vec<(String, String)>,
}

/// A field as declared and as observed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Compared {
    pub field: Field,
    /// What a person declared, or empty.
    pub declared: String,
    /// What was observed, or empty.
    pub observed: String,
    /// Whether they contradict each other. Vendors and models never do: a device names its
    /// software or its network card as often as itself.
    pub differs: bool,
}

impl Row {
    /// Whether it is a device of the cluster, not an unknown host.
    #[must_use]
    pub fn is_enrolled(&self) -> bool {
        self.state != State::Unknown
    }

    /// Whether it is enrolled, and neither revoked nor retired.
    #[must_use]
    pub fn is_in_service(&self) -> bool {
        !matches!(self.state, State::Unknown | State::Revoked | State::Retired)
    }

    /// Its routes in use that fail, or on which its life support is quiet.
    pub fn undelivered_routes(&self) -> impl Iterator<Item = &RouteVerdict> {
        self.route_verdicts.iter().filter(|it| it.is_fault)
    }

    /// Its state for programs, to which `new` was released as "first seen lately, no fault known".
    #[must_use]
    pub fn exported_state(&self) -> State {
        if self.is_new && matches!(self.state, State::Idle | State::Unconfirmed) {
            return State::New;
        }
        self.state
    }

    /// Its fingerprint, or empty.
    #[must_use]
    pub fn fingerprint(&self) -> &str {
        self.observed.as_ref().map_or("", |it| &it.fingerprint)
    }

    /// Since when it is silent, or 0.
    #[must_use]
    pub fn silent_since_ms(&self) -> u64 {
        let observed = self.observed.as_ref();
        let observed = observed.filter(|_| matches!(self.state, State::Silent | State::Refused));
        observed.map_or(0, |it| it.silent_since_ms)
    }

    /// The observed value of a field; empty for a field that cannot be observed.
    #[must_use]
    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "a further field is not observed"
    )]
    pub fn observed_value(&self, field: Field) -> &str {
        use collector_api::fact;
        let host = |value: fn(&v1::Host) -> &str| self.hosts.first().map_or("", value);
        let seen =
            |value: fn(&v1::ObservedDevice) -> &str| self.observed.as_ref().map_or("", value);
        let of_images = |value: fn(&v1::Equipment) -> &str| self.equipment().map_or("", value);
        // What its images disagree on is unknown, and the name of a toolkit does not replace it.
        let has_conflict = self
            .equipment()
            .is_some_and(|found| !found.conflicts.is_empty());
        let toolkit = if has_conflict {
            ""
        } else {
            self.dicom_implementation()
        };
        let candidates = match field {
            Field::Vendor => [
                self.fact(fact::HL7_SOFTWARE_VENDOR),
                self.fact(fact::DICOM_MANUFACTURER),
                seen(|it| &it.hardware_vendor),
                host(|it| &it.hardware_vendor),
            ],
            Field::Model => [
                self.fact(fact::HL7_SOFTWARE_PRODUCT),
                of_images(|found| &found.model),
                self.product_name().unwrap_or_default(),
                toolkit,
            ],
            Field::SoftwareVersion => [
                self.stated_version(),
                of_images(|found| &found.software_versions),
                toolkit,
                "",
            ],
            Field::Mac => [seen(|it| &it.mac), host(|it| &it.mac), "", ""],
            Field::Serial => [of_images(|found| &found.serial), "", "", ""],
            _ => [""; 4],
        };
        let found = candidates.into_iter().find(|value| !value.is_empty());
        found.unwrap_or_default()
    }

    /// What its images agree on, if it has sent any with equipment attributes.
    #[must_use]
    pub fn equipment(&self) -> Option<&v1::Equipment> {
        self.observed.as_ref()?.equipment.as_deref()
    }

    /// The model that it states of itself, not in its images; or empty.
    #[must_use]
    pub fn stated_model(&self) -> &str {
        self.product_name()
            .unwrap_or_else(|| self.dicom_implementation())
    }

    /// What it calls itself in HL7 or ASTM.
    fn product_name(&self) -> Option<&str> {
        use collector_api::fact::{
            ASTM_MODEL, ASTM_SENDER, HL7_APPLICATION, HL7_MODEL, HL7_SOFTWARE_PRODUCT,
        };
        let names = [
            HL7_SOFTWARE_PRODUCT,
            HL7_MODEL,
            HL7_APPLICATION,
            ASTM_MODEL,
            ASTM_SENDER,
        ];
        let mut values = names.into_iter().map(|name| self.fact(name));
        values.find(|value| !value.is_empty())
    }

    /// Vendor, model, software version, MAC address and an observed serial number, side by side.
    #[must_use]
    pub fn comparison(&self) -> Vec<Compared> {
        use Field::{Mac, Model, Serial, SoftwareVersion, Vendor};
        let compared = |field| Compared {
            field,
            declared: self.declared.get(field).to_owned(),
            observed: self.observed_value(field).to_owned(),
            differs: self.differences.contains(&field),
        };
        let serial = (!self.observed_value(Serial).is_empty()).then_some(Serial);
        let fields = [Vendor, Model, SoftwareVersion, Mac].into_iter();
        fields.chain(serial).map(compared).collect()
    }

    /// Whether people call its model so, with or without the vendor: the declared one, or else that
    /// of its class. Case, blanks and punctuation do not count. What a device says does not either.
    #[must_use]
    pub fn is_of_model(&self, name: &str) -> bool {
        let model = match self.what_source {
            Source::Declared => self.declared.get(Field::Model),
            Source::Class => self.class.as_ref().map_or("", |class| &class.name),
            Source::None | Source::Observed => "",
        };
        !model.is_empty() && [model, &self.what].iter().any(|own| same_model(own, name))
    }

    /// Whether it is of that model, or has a class of that name.
    #[must_use]
    pub fn is_of_model_or_class(&self, name: &str) -> bool {
        self.is_of_model(name) || self.class.iter().any(|class| same_model(&class.name, name))
    }

    /// Whether its kind has all these words: `Pump, infusion` is a `pump`, `Injector` is no `CT`.
    pub(crate) fn is_of_kind(&self, kind: &str) -> bool {
        let [own, requested] = [&*self.kind, kind].map(|text| {
            let terms = text.split(|letter: char| !letter.is_alphanumeric());
            let terms = terms.filter(|term| !term.is_empty());
            terms.map(str::to_lowercase).collect::<Vec<_>>()
        });
        own.is_empty() == requested.is_empty() && requested.iter().all(|term| own.contains(term))
    }

    /// 0 for the most critical devices, 4 for those without a criticality.
    pub(crate) fn criticality_rank(&self) -> u64 {
        criticality_rank(&self.criticality)
    }

    /// The software version that it states, unless that is the version of a DICOM toolkit.
    #[must_use]
    pub fn stated_version(&self) -> &str {
        match self.dicom_implementation() {
            "" => self
                .observed
                .as_ref()
                .map_or("", |seen| &seen.software_version),
            _ => "",
        }
    }

    /// The version name of its DICOM implementation, unless it names its software otherwise.
    fn dicom_implementation(&self) -> &str {
        use collector_api::fact::{
            DICOM_IMPLEMENTATION_UID, HL7_SOFTWARE_PRODUCT, HL7_SOFTWARE_VENDOR,
        };
        let has = |name| !self.fact(name).is_empty();
        let is_dicom = has(DICOM_IMPLEMENTATION_UID)
            && !has(HL7_SOFTWARE_PRODUCT)
            && !has(HL7_SOFTWARE_VENDOR);
        let observed = self.observed.as_ref().filter(|_| is_dicom);
        observed.map_or("", |it| &it.software_version)
    }

    /// Whether a version or MAC address that people wrote down contradicts the observed one. The
    /// version name of a DICOM implementation contradicts none: it is mostly a toolkit's.
    pub(crate) fn contradicts(&self, field: Field, value: &str) -> bool {
        let observed = self.observed_value(field);
        let is_comparable = if field == Field::SoftwareVersion {
            !self.stated_version().is_empty()
        } else {
            field == Field::Mac && !self.declared.has_other_mac(observed)
        };
        is_comparable
            && !value.is_empty()
            && !observed.is_empty()
            && !is_same(field, value, observed)
    }

    /// The value of a fact of its fingerprint, or empty.
    #[must_use]
    pub fn fact(&self, name: &str) -> &str {
        let mut facts = self.observed.iter().flat_map(|it| &it.fingerprint_facts);
        let found = facts.find(|fact| fact.name == name);
        found.map_or("", |fact| &fact.value)
    }

    /// Its declared and its observed MAC addresses, as far as they are known.
    pub(crate) fn macs(&self) -> Vec<String> {
        let macs = [
            self.declared.get(Field::Mac),
            self.observed_value(Field::Mac),
        ];
        macs.into_iter()
            .filter_map(normal_mac)
            .chain(macs_in(self.declared.get(Field::OtherMacs)))
            .collect()
    }

    /// The fields whose observed value contradicts the declared one.
    pub(crate) fn find_differences(&self) -> Vec<Field> {
        let differs = |field: &Field| self.contradicts(*field, self.declared.get(*field));
        let fields = [Field::SoftwareVersion, Field::Mac];
        fields.into_iter().filter(differs).collect()
    }
}

/// Whether two values of a field differ only in spelling.
pub(crate) fn is_same(field: Field, a: &str, b: &str) -> bool {
    let normal = |text: &str| {
        let text = text.trim().to_lowercase();
        if field == Field::Mac {
            return normal_mac(&text).unwrap_or(text);
        }
        let number = text.strip_prefix('v').map(str::trim_start);
        let number = number.filter(|it| it.starts_with(|first: char| first.is_ascii_digit()));
        let number = number.filter(|_| field == Field::SoftwareVersion);
        number.unwrap_or(&text).to_owned()
    };
    a == b || normal(a) == normal(b)
}

impl Peer {
    /// Past Ward: its IP address, with the port that is connected to at either end.
    #[must_use]
    pub fn direct_address(&self) -> Option<SocketAddr> {
        match self.device_port {
            Some(port) => Some(SocketAddr::new(self.name.parse().ok()?, port)),
            None => self.name.parse().ok(),
        }
    }

    /// Its name, with the device's port if it connects to that.
    #[must_use]
    pub fn label(&self) -> String {
        match self.device_port {
            Some(port) => format!("{} (to its port {port})", self.name),
            None => self.name.clone(),
        }
    }
}

impl Cleared {
    #[must_use]
    pub fn sentence(self) -> &'static str {
        match self {
            Self::Filtered => "Its box now drops these connections.",
            Self::Routed => "A route has replaced these connections.",
            Self::OwnEdge => "These connections are those of its edge gateway.",
            Self::Scan => "These connections were part of a scan.",
        }
    }
}

impl RowRoute {
    /// The ids of the gateways that serve it: those of its group, or else its edge.
    pub fn edges(&self) -> impl Iterator<Item = &String> {
        let own = self.group_edges.is_empty().then_some(&self.edge);
        self.group_edges.iter().chain(own)
    }

    /// Whether its edge cannot apply it, so that the device's traffic may take another path.
    pub(crate) fn fails_at_edge(&self) -> bool {
        let mut errors = self.errors.iter();
        errors.any(|(gateway, _)| self.edges().any(|id| id == gateway))
    }
}

impl Source {
    /// Its name in JSON and CSV; empty for none.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Declared => "declared",
            Self::Class => "class",
            Self::Observed => "observed",
        }
    }
}

impl State {
    #[must_use]
    pub fn label(self) -> &'static str {
        self.into()
    }
}

impl Protection {
    #[must_use]
    pub fn label(self) -> &'static str {
        match self {
            Self::NotEnrolled => "no, not enrolled",
            Self::Plaintext => "no, in plain text",
            Self::PastWard => "no, goes past Ward",
            Self::AllButLastMetre => "all but the last metre",
            Self::EndToEnd => "all the way",
            Self::NotKnown => "",
        }
    }
}
