//! The document of the kind `device`, which has the fields that the cluster's record lacks.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::table::Field;

/// What is declared of a device beyond its inventory, by the names of the fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "Map<String, Value>")]
pub struct DeviceDocument {
    /// When its device was enrolled. It does not apply to another one with the same id.
    pub enrolled_ms: u64,
    #[serde(flatten)]
    pub fields: BTreeMap<Field, String>,
    /// The fields of later versions, which an edit must not erase.
    #[serde(flatten)]
    pub(super) unknown: Map<String, Value>,
}

impl TryFrom<Map<String, Value>> for DeviceDocument {
    type Error = serde_json::Error;

    fn try_from(mut body: Map<String, Value>) -> Result<Self, Self::Error> {
        let mut fields = BTreeMap::new();
        for field in Field::ALL.into_iter().filter(|it| it.is_in_document()) {
            fields.insert(field, take(&mut body, field.as_str())?);
        }
        Ok(Self {
            enrolled_ms: take(&mut body, "enrolled_ms")?,
            fields,
            unknown: body,
        })
    }
}

/// Removes a member; an absent one has its default value.
fn take<T: DeserializeOwned + Default>(
    body: &mut Map<String, Value>,
    name: &str,
) -> Result<T, serde_json::Error> {
    let value = body.remove(name).map(serde_json::from_value);
    Ok(value.transpose()?.unwrap_or_default())
}
