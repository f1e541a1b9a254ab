//! Documents: list, read, write, delete.

use common::document::DocumentKind;
use common::error::Error;
use common::generation::Generation;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::model::{CollectorEndpoint, Document};

impl Client {
    /// Lists the documents of a kind, by name.
    ///
    /// # Errors
    ///
    /// `DENIED` without `ReadDocuments` for this kind.
    pub async fn list_documents(&self, kind: DocumentKind) -> Result<Vec<Document>, Error> {
        self.documents(kind, "", "").await
    }

    /// Lists the documents of a kind whose names begin with `prefix`, by name.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn list_documents_with_prefix(
        &self,
        kind: DocumentKind,
        prefix: &str,
    ) -> Result<Vec<Document>, Error> {
        let mut found = self.documents(kind, "", prefix).await?;
        // An older node returns all.
        found.retain(|document| document.name.starts_with(prefix));
        Ok(found)
    }

    /// Returns one document, or `None` if there is none of this name.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn document(
        &self,
        kind: DocumentKind,
        name: &str,
    ) -> Result<Option<Document>, Error> {
        let found = self.documents(kind, name, "").await?;
        Ok(found.into_iter().find(|document| document.name == name))
    }

    /// Returns where the collector is, or `None` if none is registered. A practice cluster has
    /// none: the address in its backup is that of the real cluster's collector.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn collector_endpoint(&self) -> Result<Option<CollectorEndpoint>, Error> {
        let found = self.document(DocumentKind::Collector, CollectorEndpoint::NAME);
        let found = found.await?;

        // Only after an answer is the generation known.
        if self.generation() == Generation::PRACTICE {
            return Ok(None);
        }
        found.map(|document| document.json()).transpose()
    }

    /// Writes a document in place of the one with this `revision`, which is 0 if there is none.
    /// Returns the new revision. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` when it has another revision; `INVALID_ARGUMENT` for a name that is not 1 to 64
    /// of `a-z 0-9 - . _`, and for a body over 48 KiB.
    pub async fn put_document(
        &self,
        kind: DocumentKind,
        name: &str,
        body: &[u8],
        revision: u64,
    ) -> Result<u64, Error> {
        let request = admin::PutDocumentRequest {
            kind: kind.to_string(),
            name: name.to_owned(),
            body: body.to_vec().into(),
            revision,
            write: None,
        };
        Ok(self.call(request).await?.revision)
    }

    /// Deletes the document that has this `revision`. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` when it has another revision, or is gone.
    pub async fn delete_document(
        &self,
        kind: DocumentKind,
        name: &str,
        revision: u64,
    ) -> Result<(), Error> {
        let request = admin::DeleteDocumentRequest {
            kind: kind.to_string(),
            name: name.to_owned(),
            revision,
            write: None,
        };
        self.call(request).await.map(drop)
    }

    async fn documents(
        &self,
        kind: DocumentKind,
        name: &str,
        prefix: &str,
    ) -> Result<Vec<Document>, Error> {
        let mut documents = Vec::new();
        let mut page_token = String::new();
        loop {
            let page = self.call(v1::ListDocumentsRequest {
                kind: kind.to_string(),
                name: name.to_owned(),
                prefix: prefix.to_owned(),
                page_token,
                read: None,
            });
            let page = page.await?;
            documents.extend(page.documents.into_iter().map(|document| Document {
                kind,
                name: document.name,
                body: document.body.into(),
                revision: document.revision,
                written_ms: document.written_ms,
                author: document.author,
            }));
            if page.next_page_token.is_empty() {
                return Ok(documents);
            }
            page_token = page.next_page_token;
        }
    }
}
