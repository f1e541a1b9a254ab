//! Audit logs of running nodes: each serves its own.

use std::path::Path;
use std::time::Duration;

use kms_client::Client;
use kms_client::model::AuditFile;
use kms_server_audit::AnchorsDocument;

use crate::error::{Error, broken};
use crate::visitor::LogVisitor;

pub(super) async fn read(
    identity_dir: &Path,
    nodes: &[u64],
    sink: &mut impl LogVisitor,
) -> Result<(), Error> {
    let mut readable = Vec::new();
    let mut documents = Vec::new();
    for &node in nodes {
        match document(identity_dir, node, &nodes_to_wait_for(&readable)).await {
            Ok((client, json)) => {
                readable.push((node, client));
                documents.push(json);
            }
            Err(failure) => sink.missing(node, failure)?,
        }
    }
    for json in &documents {
        sink.document(json)?;
    }
    for (node, client) in &readable {
        sink.node(*node)?;
        for file in client.audit_files().await? {
            read_file(client, &file, sink).await?;
        }
    }
    Ok(())
}

/// A client that calls this node and no other.
///
/// # Errors
/// The directory has no usable identity.
pub fn node_client(identity_dir: &Path, node: u64) -> Result<Client, Error> {
    let builder = Client::builder().dir(identity_dir).only_node(node);
    Ok(builder.deadline(TIMEOUT).open()?)
}

fn nodes_to_wait_for(readable: &[(u64, Client)]) -> Vec<u64> {
    readable.iter().map(|(node, _)| *node).collect()
}

/// A node's document, once it knows of its own log and of those: a log that has just begun is
/// anchored within a second.
async fn document(
    identity_dir: &Path,
    node: u64,
    others: &[u64],
) -> Result<(Client, Vec<u8>), Error> {
    let client = node_client(identity_dir, node)?;
    let begun = sys::clock::monotonic();
    loop {
        let json = client.audit_anchors().await?;
        let known = AnchorsDocument::parse(&json).map_err(|error| Error::Newer { node, error })?;
        let knows = |node: &u64| known.logs.iter().any(|log| log.node == *node);
        if knows(&node) && others.iter().all(knows) || begun.elapsed() > TIMEOUT {
            return Ok((client, json));
        }
        tokio::time::sleep(POLL).await;
    }
}

async fn read_file(
    client: &Client,
    file: &AuditFile,
    sink: &mut impl LogVisitor,
) -> Result<(), Error> {
    sink.file(&file.name, file.bytes)?;
    let mut offset = 0;
    while offset < file.bytes {
        let mut data = client.read_audit_file(&file.name, offset).await?;
        // What was written since is of no interest here.
        let left = usize::try_from(file.bytes - offset).unwrap_or(usize::MAX);
        data.truncate(left);
        if data.is_empty() {
            let sentence = format!("{} became shorter while it was read", file.name);
            return Err(broken(sentence));
        }
        sink.data(&data)?;
        offset += data.len() as u64;
    }
    Ok(())
}

pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(100);
