//! The models and services of the generated hospital. Makers and their MAC prefixes are real; what
//! the models state of themselves is made up in their style. Medical advisories of CISA
//! name the last five models.

/// A server behind a core gateway.
pub(super) struct Service {
    pub(super) name: &'static str,
    pub(super) protocol: &'static str,
    pub(super) upstream: &'static str,
    pub(super) core: &'static str,
    pub(super) tls: &'static str,
    pub(super) message_kinds: &'static [&'static str],
    /// Of one device in an active hour.
    pub(super) flows: u64,
    pub(super) bytes: u64,
}

/// What all devices of a model have in common.
pub(super) struct Model {
    /// The first part of their ids.
    pub(super) prefix: &'static str,
    pub(super) vendor: &'static str,
    pub(super) name: &'static str,
    pub(super) mac_prefix: u64,
    /// MSH-3, the implementation class UID, or the ASTM sender; by its first service.
    pub(super) stated: &'static str,
    /// Before and after an update.
    pub(super) versions: [&'static str; 2],
    pub(super) criticality: &'static str,
    pub(super) units: &'static [&'static str],
    pub(super) rhythm: Rhythm,
    /// Indexes of [`SERVICES`].
    pub(super) services: &'static [usize],
    pub(super) tls: &'static str,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rhythm {
    Always,
    /// Except for four hours each night.
    Daily,
    /// Monday to Friday, eleven hours a day.
    Weekdays,
}

impl Rhythm {
    /// Whether it sends in an hour since 1970.
    pub(super) fn is_active(self, hour: u64) -> bool {
        // 1970-01-01 was a Thursday.
        let of_day = hour % 24;
        let since_monday = (hour / 24 + 3) % 7;
        match self {
            Self::Always => true,
            Self::Daily => of_day >= 4,
            Self::Weekdays => since_monday < 5 && (7..18).contains(&of_day),
        }
    }
}

pub(super) const CORES: [&str; 2] = ["core-1", "core-2"];

#[rustfmt::skip]
pub(super) const SERVICES: [Service; 7] = [
    Service { name: "monitoring", protocol: "hl7", upstream: "10.30.0.11:2575", core: CORES[0],
        tls: "none", message_kinds: &["ORU^R01", "ORU^R40"], flows: 1, bytes: 2_400_000 },
    Service { name: "admissions", protocol: "hl7", upstream: "10.30.0.12:2575", core: CORES[0],
        tls: "TLS 1.3", message_kinds: &["QRY^A19"], flows: 2, bytes: 6_000 },
    Service { name: "infusion", protocol: "hl7", upstream: "10.30.0.13:2575", core: CORES[0],
        tls: "TLS 1.2", message_kinds: &["ORU^R42"], flows: 4, bytes: 180_000 },
    Service { name: "pacs", protocol: "dicom", upstream: "10.30.1.21:104", core: CORES[1],
        tls: "none", message_kinds: &["C-ECHO", "C-STORE"], flows: 5, bytes: 600_000_000 },
    Service { name: "worklist", protocol: "dicom", upstream: "10.30.1.22:104", core: CORES[1],
        tls: "none", message_kinds: &["C-FIND"], flows: 12, bytes: 40_000 },
    Service { name: "lab", protocol: "astm", upstream: "10.30.1.31:4001", core: CORES[1],
        tls: "none", message_kinds: &[], flows: 1, bytes: 90_000 },
    Service { name: "telemetry", protocol: "mqtt", upstream: "10.30.0.14:8883", core: CORES[0],
        tls: "TLS 1.3", message_kinds: &["CONNECT", "PUBLISH"], flows: 1, bytes: 25_000 },
];

const ACUTE: &[&str] = &["ICU-1", "ICU-2", "Emergency", "Surgery", "NICU", "Recovery"];
const GENERAL: &[&str] = &[
    "Cardiology",
    "Oncology",
    "ICU-1",
    "Paediatrics",
    "Neurology",
    "ICU-2",
];

#[rustfmt::skip]
pub(super) const MODELS: [Model; 15] = [
    Model { prefix: "mon", vendor: "Mindray", name: "N Series", mac_prefix: 0x00A037,
        stated: "MINDRAY_N_SERIES", versions: ["02.25.00", "02.31.00"],
        criticality: "life-support", units: ACUTE, rhythm: Rhythm::Always, services: &[0, 1],
        tls: "none" },
    Model { prefix: "ct", vendor: "GE Healthcare", name: "Revolution CT", mac_prefix: 0x444B5D,
        stated: "1.2.840.113619.6.416", versions: ["REVO_CT_21A", "REVO_CT_22B"],
        criticality: "diagnostic", units: &["Radiology"], rhythm: Rhythm::Daily,
        services: &[3, 4], tls: "none" },
    Model { prefix: "pump", vendor: "B. Braun", name: "Infusomat Space", mac_prefix: 0x001221,
        stated: "BBRAUN_SPACE", versions: ["686N", "686U"], criticality: "life-support",
        units: GENERAL, rhythm: Rhythm::Always, services: &[2], tls: "none" },
    Model { prefix: "vent", vendor: "Dräger", name: "Evita V800", mac_prefix: 0x00105D,
        stated: "DRAEGER_EVITA", versions: ["2.01", "2.10"], criticality: "life-support",
        units: ACUTE, rhythm: Rhythm::Always, services: &[0], tls: "none" },
    Model { prefix: "lab", vendor: "Sysmex", name: "XN-1000", mac_prefix: 0x00066B,
        stated: "XN-10", versions: ["00-21", "00-22"], criticality: "diagnostic",
        units: &["Laboratory"], rhythm: Rhythm::Daily, services: &[5], tls: "none" },
    Model { prefix: "mon", vendor: "Philips", name: "IntelliVue MX750", mac_prefix: 0x0009FB,
        stated: "PHILIPS_INTELLIVUE", versions: ["P.01.01", "P.01.04"],
        criticality: "life-support", units: GENERAL, rhythm: Rhythm::Always, services: &[0, 1],
        tls: "TLS 1.2" },
    Model { prefix: "pump", vendor: "ICU Medical", name: "Plum 360", mac_prefix: 0x0003B1,
        stated: "ICUMED_PLUM360", versions: ["15.11", "15.20"], criticality: "life-support",
        units: GENERAL, rhythm: Rhythm::Always, services: &[2], tls: "TLS 1.2" },
    Model { prefix: "us", vendor: "Mindray", name: "Resona I9", mac_prefix: 0x000F14,
        stated: "1.2.156.112536.1.2140", versions: ["RESONA_I9_01", "RESONA_I9_02"],
        criticality: "diagnostic", units: &["Outpatients", "Cardiology"],
        rhythm: Rhythm::Weekdays, services: &[3, 4], tls: "none" },
    Model { prefix: "vitals", vendor: "Welch Allyn", name: "Connex Spot", mac_prefix: 0x001AFA,
        stated: "WA_CONNEX", versions: ["1.52", "1.54"], criticality: "diagnostic",
        units: GENERAL, rhythm: Rhythm::Daily, services: &[0, 1], tls: "none" },
    Model { prefix: "fridge", vendor: "", name: "Temperature logger", mac_prefix: 0xB827EB,
        stated: "", versions: ["", ""], criticality: "administrative", units: &["Pharmacy"],
        rhythm: Rhythm::Always, services: &[6], tls: "TLS 1.3" },
    Model { prefix: "tele", vendor: "Spacelabs", name: "Xhibit Telemetry Receiver",
        mac_prefix: 0x00A0AA, stated: "SPACELABS_XTR", versions: ["1.0.2", "1.2.1"],
        criticality: "life-support", units: &["Cardiology"], rhythm: Rhythm::Always,
        services: &[0], tls: "none" },
    Model { prefix: "pump", vendor: "BD", name: "Alaris Point-of-Care Unit 8015",
        mac_prefix: 0x00D075, stated: "BD_ALARIS", versions: ["12.1.3", "12.3.1"],
        criticality: "life-support", units: GENERAL, rhythm: Rhythm::Always, services: &[2],
        tls: "none" },
    Model { prefix: "mon", vendor: "GE Healthcare", name: "B650", mac_prefix: 0x444B5D,
        stated: "GE_CARESCAPE_B650", versions: ["2.0.7", "3.2"], criticality: "life-support",
        units: ACUTE, rhythm: Rhythm::Always, services: &[0, 1], tls: "none" },
    Model { prefix: "mixer", vendor: "Baxter", name: "ExactaMix EM2400", mac_prefix: 0x5846E1,
        stated: "BAXTER_EXACTAMIX", versions: ["1.13", "1.15"], criticality: "diagnostic",
        units: &["Pharmacy"], rhythm: Rhythm::Daily, services: &[2], tls: "none" },
    Model { prefix: "vitals", vendor: "Philips", name: "Efficia CM", mac_prefix: 0x0009FB,
        stated: "PHILIPS_EFFICIA", versions: ["4", "4.1"], criticality: "diagnostic",
        units: GENERAL, rhythm: Rhythm::Daily, services: &[0, 1], tls: "none" },
];

/// The models of the first devices, so that ten have some of everything.
pub(super) const FIRST_MODELS: [usize; 10] = [0, 1, 1, 0, 2, 3, 4, 5, 6, 9];

/// How many of 100 further devices are of each model; half of them have two services.
pub(super) const SHARES: [usize; 15] = [14, 1, 14, 6, 3, 14, 11, 3, 10, 3, 1, 11, 5, 1, 3];
