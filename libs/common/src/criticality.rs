//! How much harm it does to cut a device off.

/// The criticality of a device whose failure endangers a life, as the inventory writes it.
pub const MOST_CRITICAL: &str = "life-support";

/// What nodes and gateways need to know of a device's criticality.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, strum::IntoStaticStr, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum Criticality {
    /// It is declared life support.
    LifeSupport,
    /// Nothing is declared, or something that Ward does not know.
    #[default]
    Unknown,
    /// It is declared diagnostic or administrative.
    Other,
}

impl Criticality {
    /// Reads the field of the inventory.
    #[must_use]
    pub fn of(declared: &str) -> Self {
        match standard_criticality(declared) {
            MOST_CRITICAL => Self::LifeSupport,
            "diagnostic" | "administrative" => Self::Other,
            _ => Self::Unknown,
        }
    }

    /// Whether the device is life support, or may be.
    #[must_use]
    pub fn is_critical(self) -> bool {
        self != Self::Other
    }

    /// Its name in files.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Ward's name for a criticality that people spell otherwise, such as `Life Support`.
#[must_use]
pub fn standard_criticality(typed: &str) -> &str {
    let letters = typed.chars().filter(|letter| letter.is_alphabetic());
    match &*letters.flat_map(char::to_lowercase).collect::<String>() {
        "lifesupport" | "lifesupporting" | "lifesustaining" | "lebenserhaltend" => MOST_CRITICAL,
        "diagnostic" | "diagnostics" | "diagnostisch" | "diagnostik" => "diagnostic",
        "administrative" | "administrativ" => "administrative",
        _ => typed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_known_lesser_criticality_is_not_critical() {
        assert_eq!(Criticality::of("Life Support"), Criticality::LifeSupport);
        assert!(!Criticality::of("Diagnostik").is_critical());

        for declared in ["", "high", "life-suport"] {
            assert_eq!(Criticality::of(declared), Criticality::Unknown);
            assert!(Criticality::of(declared).is_critical());
        }
    }
}
