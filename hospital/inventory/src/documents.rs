//! Reads the documents of a kind that has many, such as decisions, patches and firmware.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::declared::Stored;

#[derive(Debug, Clone, Serialize)]
pub struct Named<T> {
    pub name: String,
    #[serde(flatten)]
    pub stored: Stored<T>,
}

/// Reads all documents of a kind, the oldest first, and counts those that are not a `T`.
pub async fn load<T: DeserializeOwned>(
    client: &Client,
    kind: DocumentKind,
) -> Result<(Vec<Named<T>>, usize), Error> {
    let documents = client.list_documents(kind).await?;
    let count = documents.len();
    let named = documents.into_iter().filter_map(|document| {
        let stored = Stored::parse(&document).ok()?;
        let name = document.name;
        Some(Named { name, stored })
    });
    let mut named: Vec<_> = named.collect();
    named.sort_by_key(|it| it.stored.written_ms);
    let unreadable = count - named.len();
    Ok((named, unreadable))
}

/// Refuses a text that is too long for a document.
pub fn check_length(name: &str, text: &str, bytes_max: usize) -> Result<(), Error> {
    if text.len() <= bytes_max {
        return Ok(());
    }
    let message = format!("the {name} has more than {bytes_max} bytes; shorten it");
    Err(Error::new(Reason::InvalidArgument, message))
}
