//! The document of the kind `share`: a bundle and its destination, which two operators agree on.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::bundle::{Content, Options};
use super::digest::sha256;
use super::guard::Guard;
use super::site::Site;
use crate::case::Case;
use crate::entry::Action;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub case: String,
    /// For people: `a file`, or a TAXII collection.
    pub destination: String,
    /// The same while only the case's facts change.
    options_sha256: String,
    pub bundle: Value,
}

impl Request {
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an address of the hospital, and for an empty or too large bundle.
    pub fn new(
        site: &Site,
        guard: &mut Guard,
        case: &Case,
        options: &Options,
        destination: &str,
    ) -> Result<Self, Error> {
        // Every certificate shows the cluster's id, and the time could be found by trying.
        let opening = case.entries.first().map(|it| (&it.author, &it.body.text));
        let salt = json!([site.cluster_id, case.id, case.opened_ms, opening]).to_string();
        let request = Self {
            case: case.id.clone(),
            destination: destination.to_owned(),
            options_sha256: sha256(
                json!([case.id, destination, options])
                    .to_string()
                    .as_bytes(),
            ),
            bundle: Content::new(site, guard, case, options)?.bundle(&salt),
        };
        if request.body().len() > BODY_BYTES_MAX {
            return Err(Error::invalid(
                "the bundle has more than the 38 KiB that can be approved; share fewer addresses \
                 and digests at a time",
            ));
        }
        Ok(request)
    }

    /// The bytes that leave; the document has them unchanged.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{:#}\n", self.bundle)
    }

    /// The name of the document.
    #[must_use]
    pub fn name(&self) -> String {
        sha256(self.body().as_bytes())
    }

    pub(super) fn body(&self) -> String {
        let case = json!(self.case);
        let destination = json!(self.destination);
        let options = json!(self.options_sha256);
        let bundle = self.text();
        format!(
            "{{\"case\":{case},\"destination\":{destination},\"options_sha256\":{options},\
             \"bundle\":{bundle}}}"
        )
    }

    /// `None` unless name and body are exactly those of a request.
    pub(super) fn parse(name: &str, body: &[u8]) -> Option<Self> {
        let request: Self = serde_json::from_slice(body).ok()?;
        (request.body().as_bytes() == body && request.name() == name).then_some(request)
    }

    /// What the second operator reads below the body.
    #[must_use]
    pub fn effects(name: &str, body: &[u8]) -> Vec<String> {
        let Some(request) = Self::parse(name, body) else {
            return vec!["`ward case share` has not made this; reject the request".to_owned()];
        };
        let destination = &request.destination;
        let digest = sha256(request.text().as_bytes());
        vec![
            format!("`bundle` leaves the hospital, to {destination}; its SHA-256 is {digest}"),
            "once approved, these bytes may be sent to that destination again".to_owned(),
            "check that its names and descriptions name no person".to_owned(),
        ]
    }

    /// The digest alone proves nothing: anybody can write it beside another destination.
    pub(super) fn has_options_of(&self, other: &Self) -> bool {
        self.options_sha256 == other.options_sha256
            && self.destination == other.destination
            && self.case == other.case
    }

    /// The request with the same options that waits or is approved, with the id of its approval;
    /// or else the latest one that is stored.
    pub async fn earlier(&self, client: &Client) -> Result<Option<(Self, Option<String>)>, Error> {
        let similar =
            |name: &str, body: &[u8]| Self::parse(name, body).filter(|it| it.has_options_of(self));
        let operator = client.id().id().to_owned();
        for approval in client.list_approvals().await? {
            if approval.proposer != operator || !approval.resource.starts_with("document/share/") {
                continue;
            }
            let shown = client.describe_approval(&approval.id).await?;
            let document = shown.document(DocumentKind::Share);
            if let Some(request) = document.and_then(|(name, body)| similar(&name, &body)) {
                return Ok(Some((request, Some(hex::encode(approval.id)))));
            }
        }
        let mut stored = client.list_documents(DocumentKind::Share).await?;
        stored.sort_by_key(|document| document.written_ms);
        let latest = stored
            .iter()
            .rev()
            .find_map(|it| similar(&it.name, &it.body));
        Ok(latest.map(|request| (request, None)))
    }

    /// Stores the document unless the cluster has it. Only after that may the bundle leave.
    ///
    /// # Errors
    ///
    /// `APPROVAL_REQUIRED` until a second operator has approved these bytes.
    pub async fn store(&self, client: &Client) -> Result<(), Error> {
        let kind = DocumentKind::Share;
        let name = self.name();
        let body = self.body();
        let Some(stored) = client.document(kind, &name).await? else {
            let written = client.put_document(kind, &name, body.as_bytes(), 0).await;
            return written.map(drop);
        };
        if stored.body != body.as_bytes() {
            let message = format!("the stored document {name} is another one; change an option");
            return Err(Error::new(Reason::Conflict, message));
        }
        Ok(())
    }

    /// Adds to the case that the bundle has left.
    pub async fn record(&self, client: &Client) -> Result<(), Error> {
        let entry = Action::Shared.body(&self.name(), &self.destination);
        let recorded = crate::store::record(client, &self.case, |_| Ok(entry.clone()));
        Box::pin(recorded).await.map(drop)
    }
}

/// A request that waits for a second operator has at most 40 KiB.
const BODY_BYTES_MAX: usize = 38 << 10;
