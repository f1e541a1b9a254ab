//! The audit logs, as files: each node serves its own.

use common::error::Error;
use ward_proto::v1;

use super::Client;
use crate::model::AuditFile;

impl Client {
    /// Lists the files of a node's audit log, oldest first. Bind the client to one node
    /// ([`only_node`](crate::ClientBuilder::only_node)): each has a log of its own.
    ///
    /// # Errors
    ///
    /// `DENIED` unless a policy lets the caller read audit logs.
    pub async fn audit_files(&self) -> Result<Vec<AuditFile>, Error> {
        let response = self.call(v1::ListAuditFilesRequest {}).await?;
        let file = |file: v1::AuditFile| AuditFile {
            name: file.name,
            bytes: file.bytes,
        };
        Ok(response.files.into_iter().map(file).collect())
    }

    /// Reads a part of such a file, as much as the node sends at once; empty at its end.
    ///
    /// # Errors
    ///
    /// As [`audit_files`](Self::audit_files); `INVALID_ARGUMENT` when there is no such file.
    pub async fn read_audit_file(&self, name: &str, offset: u64) -> Result<Vec<u8>, Error> {
        let request = v1::ReadAuditFileRequest {
            name: name.to_owned(),
            offset,
        };
        Ok(self.call(request).await?.data.into())
    }

    /// Gets what a node knows of every node's log, keys and anchors: a JSON document whose form
    /// docs/reference/formats.md freezes.
    ///
    /// # Errors
    ///
    /// As [`audit_files`](Self::audit_files).
    pub async fn audit_anchors(&self) -> Result<Vec<u8>, Error> {
        let request = v1::ReadAuditAnchorsRequest {};
        Ok(self.call(request).await?.document.into())
    }
}
