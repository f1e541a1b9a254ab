//! Checks what was written of rules for what a device may say.

use std::collections::BTreeMap;

use protocols::protocol::Protocol;
use protocols::rules::Rules;
use routes::AllowMode;
use routes::check::{self, RuleError};

use super::file::Allow;
use super::{ConfigError, meaningless};

/// Checks the rules of a route, whose fields are called so.
///
/// # Errors
/// They are none for this protocol, or what they list is not what it should be.
pub fn rules(
    written: &Allow,
    protocol: Protocol,
    field: impl Fn(&str) -> String,
) -> Result<Rules, ConfigError> {
    checked(&lists(written, AllowMode::Enforce), protocol, field)
}

/// The rules as a route of the cluster has them.
pub(super) fn lists(written: &Allow, mode: AllowMode) -> BTreeMap<String, Vec<String>> {
    let Allow {
        hl7,
        calling_ae,
        called_ae,
        sop_classes,
        mqtt_publish,
        mqtt_subscribe,
        http,
    } = written;
    let lists = [
        ("hl7", hl7),
        ("calling_ae", calling_ae),
        ("called_ae", called_ae),
        ("sop_classes", sop_classes),
        ("mqtt_publish", mqtt_publish),
        ("mqtt_subscribe", mqtt_subscribe),
        ("http", http),
    ];
    let given = lists
        .into_iter()
        .filter_map(|(name, list)| Some((name.to_owned(), list.clone()?)));
    let mut allow: BTreeMap<_, _> = given.collect();
    mode.apply_to(&mut allow);
    allow
}

pub(super) fn checked(
    allow: &BTreeMap<String, Vec<String>>,
    protocol: Protocol,
    field: impl Fn(&str) -> String,
) -> Result<Rules, ConfigError> {
    check::rules(allow, protocol).or_else(|error| match error {
        RuleError::Rule { name, message } => meaningless(field(&format!("allow.{name}")), message),
        RuleError::All(message) => meaningless(field("allow"), message.to_owned()),
        RuleError::Unknown => meaningless(field("allow"), error.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The error of these rules; empty where they can be used.
    fn rule_errors(protocol: Protocol, written: &str) -> String {
        let written = toml::from_str(written).unwrap();
        let checked = rules(&written, protocol, |name| format!("route[0].{name}"));
        checked
            .err()
            .map(|error| error.to_string())
            .unwrap_or_default()
    }

    #[test]
    fn rules_must_fit_the_protocol_and_not_be_empty() {
        let hl7 = Protocol::Hl7;
        let mqtt = Protocol::Mqtt;
        for (protocol, written, expected) in [
            (hl7, r#"hl7 = ["ORU^R01"]"#, ""),
            (
                hl7,
                r#"hl7 = ["ORU R01"]"#,
                "route[0].allow.hl7: write the first two parts of MSH-9",
            ),
            (
                hl7,
                r#"http = ["GET /"]"#,
                "route[0].allow.http: it is a rule for another protocol",
            ),
            (hl7, "hl7 = []", "route[0].allow.hl7: nothing could pass"),
            (hl7, "", "route[0].allow: it has no rule"),
            (mqtt, "mqtt_subscribe = []", ""),
            (
                mqtt,
                r##"mqtt_publish = ["#/a"]"##,
                "route[0].allow.mqtt_publish: write a topic",
            ),
            (
                Protocol::Dicom,
                r#"sop_classes = ["CT"]"#,
                "route[0].allow.sop_classes: `CT` is not",
            ),
            (
                Protocol::Astm,
                r#"hl7 = ["ORU"]"#,
                "route[0].allow: ASTM has no rules",
            ),
            (
                Protocol::Tls,
                r#"http = ["GET /"]"#,
                "route[0].allow: the content of the device's own",
            ),
            (
                Protocol::Tcp,
                r#"http = ["GET /"]"#,
                "route[0].allow: it needs a known protocol",
            ),
        ] {
            let errors = rule_errors(protocol, written);
            let fits = match expected {
                "" => errors.is_empty(),
                expected => errors.starts_with(expected),
            };
            assert!(fits, "{protocol}, {written}: {errors:?}");
        }
    }
}
