//! What policies refer to by name, and which names nothing can have: a policy with such a name
//! never applies, though it seems to.

use cedar_policy::{EntityUid, Policy};
use serde_json::Value;

use super::PolicyError;
use crate::state::{is_id, is_key_name, is_service};

/// Something that a policy refers to by name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Named {
    /// Its type in the schema, such as `Device`; of a key also where its `name` is compared.
    pub kind: String,
    /// Its id, or a key's name.
    pub id: String,
}

/// Refuses a policy with a name that nothing can have.
pub(super) fn check(file: &str, policy: &Policy) -> Result<(), PolicyError> {
    let impossible = of(policy).into_iter().find_map(|named| {
        let why = named.problem()?;
        Some(PolicyError::Impossible {
            name: file.to_owned(),
            id: policy.id().to_string(),
            why,
        })
    });
    impossible.map_or(Ok(()), Err)
}

pub(crate) fn of(policy: &Policy) -> Vec<Named> {
    let mut named: Vec<_> = policy.entity_literals().iter().map(Named::from).collect();
    if let Ok(json) = policy.to_json() {
        compared(&json, &mut named);
    }
    named
}

impl From<&EntityUid> for Named {
    fn from(uid: &EntityUid) -> Self {
        Self {
            kind: uid.type_name().basename().to_owned(),
            id: uid.id().unescaped().to_owned(),
        }
    }
}

impl Named {
    /// Why nothing can have this name, if nothing can.
    fn problem(&self) -> Option<String> {
        let Self { kind, id } = self;
        match &**kind {
            "App" | "Operator" | "Gateway" | "Device" if !is_id(id) => {
                let bare = id.rsplit([':', '/']).next().unwrap_or_default();
                let meant = bare.trim().to_lowercase();
                let meant = Some(meant).filter(|meant| is_id(meant));
                let meant = meant.map(|meant| format!("; did you mean Ward::{kind}::\"{meant}\"?"));
                Some(format!(
                    "no {} can be called \"{id}\": ids have a-z 0-9 - . _ alone{}",
                    kind.to_lowercase(),
                    meant.unwrap_or_default()
                ))
            }
            "Key" if !is_key_name(id) => {
                let meant = id.contains('*');
                let meant = meant.then(|| format!("; did you mean resource.name like \"{id}\"?"));
                let meant = meant.unwrap_or_default();
                Some(format!("no key can be called \"{id}\"{meant}"))
            }
            "Service" if !is_service(id) => Some(format!(
                "no service can be called \"{id}\": write its name in the core's gateway.toml"
            )),
            "protocol" if !id.bytes().all(is_of_protocol) => Some(format!(
                "no protocol is called \"{id}\": write it as a gateway's settings do, such as hl7"
            )),
            _ => None,
        }
    }
}

fn is_of_protocol(byte: u8) -> bool {
    byte.is_ascii_lowercase() || byte.is_ascii_digit()
}

/// Adds the texts that are compared with a key's name or a flow's protocol, in Cedar's JSON.
fn compared(json: &Value, named: &mut Vec<Named>) {
    for operator in ["==", "!=", "contains"] {
        let sides = [&json[operator]["left"], &json[operator]["right"]];
        for (attribute, texts) in [(sides[0], sides[1]), (sides[1], sides[0])] {
            let kind = match attribute["."]["attr"].as_str() {
                Some("name") => "Key",
                Some("protocol") => "protocol",
                Some(_) | None => continue,
            };
            let set = texts["Set"].as_array();
            let texts = set.into_iter().flatten().chain([texts]);
            let texts = texts.filter_map(|text| text["Value"].as_str());
            named.extend(texts.map(|text| Named {
                kind: kind.to_owned(),
                id: text.to_owned(),
            }));
        }
    }
    let fields = json
        .as_object()
        .into_iter()
        .flat_map(|fields| fields.values());
    for inner in fields.chain(json.as_array().into_iter().flatten()) {
        compared(inner, named);
    }
}
