//! Which messages become JSON. One that can hold a secret never does.

use std::collections::BTreeMap;
use std::error::Error;

use protox::prost_reflect::{DescriptorPool, Kind, MessageDescriptor};

/// The messages with these full names and all that they contain, by name.
pub(crate) fn with_contents(
    pool: &DescriptorPool,
    names: impl IntoIterator<Item = String>,
) -> Result<Vec<MessageDescriptor>, Box<dyn Error>> {
    let mut pending = Vec::new();
    for name in names {
        let message = pool.get_message_by_name(&name);
        pending.push(message.ok_or_else(|| format!("no message is called {name}"))?);
    }
    let mut found = BTreeMap::new();
    while let Some(message) = pending.pop() {
        let name = message.full_name().to_owned();
        if found.insert(name, message.clone()).is_none() {
            let kinds = message.fields().map(|field| field.kind());
            pending.extend(kinds.filter_map(|kind| kind.as_message().cloned()));
        }
    }
    Ok(found
        .into_values()
        .filter(|it| !it.is_map_entry())
        .collect())
}

/// Refuses what can hold a secret: a request, bytes, or a text that is named like a credential.
pub(crate) fn refuse_secrets(messages: &[MessageDescriptor]) -> Result<(), Box<dyn Error>> {
    let refusal = |name: &str| format!("{name} can hold a secret, so it must not become JSON");
    for message in messages {
        if message.name().ends_with("Request") {
            return Err(refusal(message.full_name()).into());
        }
        for field in message.fields() {
            let is_credential = field.name().split('_').any(|it| CREDENTIALS.contains(&it));
            if field.kind() == Kind::Bytes || (field.kind() == Kind::String && is_credential) {
                return Err(refusal(field.full_name()).into());
            }
        }
    }
    Ok(())
}

const CREDENTIALS: [&str; 6] = ["password", "passphrase", "pin", "secret", "share", "token"];

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn generated(contract: &str, file: &str) -> Vec<u8> {
        fs::read(crate::crate_folder(contract).join("generated").join(file)).unwrap()
    }

    #[test]
    fn messages_that_can_hold_a_secret_are_refused() {
        let collector = "proto/collector-api";
        for (contract, name, is_refused) in [
            (collector, "ward.collector.v1.Finding", false),
            // Its proxy has a password.
            (collector, "ward.collector.v1.FollowAddressRequest", true),
            ("proto", "ward.v1.DecryptResponse", true),
            // Only a message that it contains has bytes.
            ("proto", "ward.v1.DescribeDeviceResponse", true),
        ] {
            let pool = DescriptorPool::decode(&*generated(contract, "descriptors.bin")).unwrap();
            let messages = with_contents(&pool, [name.to_owned()]).unwrap();
            assert_eq!(refuse_secrets(&messages).is_err(), is_refused, "{name}");
        }
    }

    #[test]
    fn only_listed_messages_derive_serialize() {
        let code = |contract, file| String::from_utf8(generated(contract, file)).unwrap();
        for file in ["ward.v1.rs", "ward.admin.v1.rs", "ward.peer.v1.rs"] {
            assert!(!code("proto", file).contains("serde::"), "{file}");
        }
        let code = code("proto/collector-api", "ward.collector.v1.rs");
        let is_serialized = |name: &str| {
            let (before, _) = code.split_once(&format!("pub struct {name} {{")).unwrap();
            let (_, attributes) = before.rsplit_once("\n}\n").unwrap();
            attributes.contains("serde::Serialize")
        };
        assert!(is_serialized("Occurrence"));
        assert!(!is_serialized("FollowAddressRequest"));
    }
}
