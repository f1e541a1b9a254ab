//! Checks what was written of rules for what a device may say.

use std::fmt::Display;
use std::str::FromStr;

use protocols::protocol::Protocol;
use protocols::rules::{AllowList, Rules};

use super::file::Allow;
use super::{ConfigError, meaningless, parse};

/// Checks the rules of a route, whose fields are called so.
///
/// # Errors
/// They are none for this protocol, or what they list is not what it should be.
pub fn rules(
    written: &Allow,
    protocol: Protocol,
    field: impl Fn(&str) -> String,
) -> Result<Rules, ConfigError> {
    if let Some(message) = impossible(protocol) {
        return meaningless(field("allow"), message.to_owned());
    }
    if *written == Allow::default() {
        let message = "it has no rule: write what the device may send, or remove it";
        return meaningless(field("allow"), message.to_owned());
    }
    let listed = |name, of, list| RawList {
        field: field(&format!("allow.{name}")),
        is_spoken: of == protocol,
        list,
    };
    let (dicom, mqtt) = (Protocol::Dicom, Protocol::Mqtt);
    Ok(Rules {
        hl7: listed("hl7", Protocol::Hl7, &written.hl7).some()?,
        calling_ae: listed("calling_ae", dicom, &written.calling_ae).some()?,
        called_ae: listed("called_ae", dicom, &written.called_ae).some()?,
        sop_classes: listed("sop_classes", dicom, &written.sop_classes).some()?,
        // A device that only publishes, or only subscribes, is a usual one.
        mqtt_publish: listed("mqtt_publish", mqtt, &written.mqtt_publish).any()?,
        mqtt_subscribe: listed("mqtt_subscribe", mqtt, &written.mqtt_subscribe).any()?,
        http: listed("http", Protocol::Http, &written.http).some()?,
    })
}

/// Why a protocol has no rules.
fn impossible(protocol: Protocol) -> Option<&'static str> {
    match protocol {
        Protocol::Hl7 | Protocol::Dicom | Protocol::Mqtt | Protocol::Http => None,
        Protocol::Astm => Some(
            "ASTM has no rules: its frames do not name the kind of their message. Remove it; \
                `from` and the core's `devices` still limit who may connect where",
        ),
        Protocol::Tls => Some("the content of the device's own TLS cannot be checked: remove it"),
        Protocol::Tcp => Some(
            "it needs a known protocol: write the `protocol` that the device speaks, or remove it",
        ),
    }
}

/// A list as it was written.
struct RawList<'a> {
    field: String,
    /// The route speaks the protocol that it is for.
    is_spoken: bool,
    list: &'a Option<Vec<String>>,
}

impl RawList<'_> {
    /// A list that would let nothing pass at all is a mistake.
    fn some<T: FromStr<Err: Display>>(self) -> Result<AllowList<T>, ConfigError> {
        if self.list.as_ref().is_some_and(Vec::is_empty) {
            let message = "nothing could pass: list what may, or remove it to allow everything";
            return meaningless(self.field, message.to_owned());
        }
        self.any()
    }

    fn any<T: FromStr<Err: Display>>(self) -> Result<AllowList<T>, ConfigError> {
        let Some(list) = self.list else {
            return Ok(AllowList(None));
        };
        if !self.is_spoken {
            let message = "it is a rule for another protocol than the route's: remove it";
            return meaningless(self.field, message.to_owned());
        }
        let checked = list.iter().map(|text| parse(&self.field, text));
        Ok(AllowList(Some(checked.collect::<Result<_, _>>()?)))
    }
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
        let (hl7, mqtt) = (Protocol::Hl7, Protocol::Mqtt);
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
