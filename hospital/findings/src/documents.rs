//! Writes the documents of decisions and patches.
//!
//! They are never changed: a later one overrides an earlier one, so the cluster has the history.
//! A document is named by the hash of its body, so a command that is repeated after an approval
//! makes the same request.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use ring::digest::{SHA256, digest};
use serde::Serialize;

use inventory::limits::DOCUMENT_BYTES_MAX;

/// Writes `items` in as few documents as their size allows, and returns the names. Each is tried
/// even if one waits for a second operator, so that all can be approved at once.
pub(crate) async fn write<I, T: Serialize>(
    client: &Client,
    kind: DocumentKind,
    items: &[I],
    document: impl Fn(&[I]) -> T,
) -> Result<Vec<String>, Error> {
    let mut names = Vec::new();
    let mut waiting = None;
    for body in bodies(items, &document)? {
        let name = hex::encode(&digest(&SHA256, &body).as_ref()[..NAME_BYTES]);
        let former = client.document(kind, &name).await?;
        let revision = former.map_or(0, |it| it.revision);
        match client.put_document(kind, &name, &body, revision).await {
            Ok(_) => names.push(name),
            Err(error) if error.reason() == Reason::ApprovalRequired => waiting = Some(error),
            Err(error) => return Err(error),
        }
    }
    waiting.map_or(Ok(names), Err)
}

fn bodies<I, T: Serialize>(
    items: &[I],
    document: &impl Fn(&[I]) -> T,
) -> Result<Vec<Vec<u8>>, Error> {
    let body = serde_json::to_vec(&document(items));
    let body = body.map_err(|error| Error::new(Reason::Internal, error.to_string()))?;
    if body.len() <= DOCUMENT_BYTES_MAX {
        return Ok(vec![body]);
    }
    if items.len() <= 1 {
        let message = "this does not fit into a document; shorten the text";
        return Err(Error::new(Reason::InvalidArgument, message));
    }
    let (first, second) = items.split_at(items.len() / 2);
    Ok([bodies(first, document)?, bodies(second, document)?].concat())
}

const NAME_BYTES: usize = 12;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_items_are_split_without_loss() {
        let items: Vec<_> = (0..10_000).map(|it| format!("monitor-{it}")).collect();
        let bodies = bodies(&items, &<[String]>::to_vec).unwrap();
        assert!(bodies.len() > 1);
        assert!(bodies.iter().all(|it| it.len() <= DOCUMENT_BYTES_MAX));
        let parts = bodies
            .iter()
            .flat_map(|it| serde_json::from_slice::<Vec<String>>(it).unwrap());
        assert_eq!(parts.collect::<Vec<_>>(), items);
    }

    #[test]
    fn one_item_that_is_too_large_is_refused() {
        let error = bodies(&["x".repeat(50_000)], &<[String]>::to_vec).unwrap_err();
        assert_eq!(error.reason(), Reason::InvalidArgument);
    }
}
