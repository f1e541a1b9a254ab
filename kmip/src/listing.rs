//! Objects as the tool and the console show them. Names and attributes are text of clients.

use common::error::Error;
use common::kmip::{ObjectKind, ObjectState};
use common::time::rfc3339;
use kms_client::Client;
use kms_client::kmip::{KmipObject, ListKmipObjectsRequest, call};
use serde::Serialize;

use crate::ttlv::{Item, Value};

/// An object without its value. Times are in milliseconds since 1970-01-01 UTC.
#[derive(Debug, Serialize)]
pub struct ListedObject {
    pub id: String,
    pub kind: &'static str,
    /// Its state in KMIP; or `destroyed`; or `unsaved` while no backup has had it.
    pub state: &'static str,
    pub names: Vec<String>,
    pub created_ms: u64,
    pub created_by: String,
    /// When a client last got its value, to the minute.
    pub last_use_ms: Option<u64>,
    pub destruction: Option<Destruction>,
    /// Only of an object that was requested by its id.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub attributes: Vec<ListedAttribute>,
}

#[derive(Debug, Serialize)]
pub struct Destruction {
    /// `client:NAME` or `operator:ID`.
    pub by: String,
    pub destroyed_ms: u64,
    pub erasable_ms: u64,
}

#[derive(Debug, Serialize)]
pub struct ListedAttribute {
    pub name: String,
    pub index: u32,
    pub value: String,
}

/// All objects of a scope, the newest first; or only the one with `id`.
///
/// # Errors
///
/// `DENIED` without `ListSecrets`; `INVALID_ARGUMENT` or `OBJECT_NOT_FOUND` if there is no such
/// scope or object.
pub async fn objects(
    client: &Client,
    scope: &str,
    id: Option<&str>,
) -> Result<Vec<ListedObject>, Error> {
    let mut request = ListKmipObjectsRequest {
        scope: scope.to_owned(),
        id: id.unwrap_or_default().to_owned(),
        page_token: String::new(),
    };

    let mut objects = Vec::new();
    loop {
        let page = call(client, request.clone()).await?;
        objects.extend(page.objects.into_iter().map(listed));
        if page.next_page_token.is_empty() {
            break;
        }
        request.page_token = page.next_page_token;
    }

    objects.sort_by_key(|object| std::cmp::Reverse(object.created_ms));
    Ok(objects)
}

fn listed(object: KmipObject) -> ListedObject {
    let is_destroyed = !object.destroyed_by.is_empty();
    let state = if is_destroyed {
        "destroyed"
    } else if object.unsaved {
        "unsaved"
    } else {
        ObjectState::try_from(object.state()).map_or(UNKNOWN, Into::into)
    };
    let kind = ObjectKind::try_from(object.kind()).map_or(UNKNOWN, Into::into);

    let content = object.content.unwrap_or_default();
    let attributes = content.attributes.into_iter().map(|attribute| {
        let item = Item::decode(&attribute.value);
        ListedAttribute {
            value: item.map_or_else(|_| hex::encode(&attribute.value), |it| text(&it.value)),
            name: attribute.name,
            index: attribute.index,
        }
    });

    ListedObject {
        id: object.id,
        kind,
        state,
        names: content.names,
        created_ms: object.created_ms,
        created_by: object.created_by,
        last_use_ms: (object.last_use_ms != 0).then_some(object.last_use_ms),
        destruction: is_destroyed.then_some(Destruction {
            by: object.destroyed_by,
            destroyed_ms: object.destroyed_ms,
            erasable_ms: object.erasable_ms,
        }),
        attributes: attributes.collect(),
    }
}

fn text(value: &Value) -> String {
    match value {
        Value::Structure(items) => {
            let parts = items.iter().map(|item| text(&item.value));
            format!("({})", Vec::from_iter(parts).join(", "))
        }
        Value::Integer(number) => number.to_string(),
        Value::LongInteger(number) => number.to_string(),
        Value::Enumeration(number) => format!("0x{number:02X}"),
        Value::Boolean(is_true) => is_true.to_string(),
        Value::TextString(text) => text.clone(),
        Value::BigInteger(bytes) | Value::ByteString(bytes) => hex::encode(bytes),
        Value::DateTime(seconds) => {
            let ms = u64::try_from(*seconds)
                .ok()
                .and_then(|it| it.checked_mul(1_000));
            ms.and_then(rfc3339).unwrap_or_else(|| seconds.to_string())
        }
        Value::Interval(seconds) => format!("{seconds} s"),
    }
}

/// For what a later version has stored.
const UNKNOWN: &str = "unknown";
