//! The list of cases as people see it.

use std::collections::BTreeMap;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use serde::Serialize;

use crate::entry::{Action, Entry};
use crate::store::{Listed, list};

#[derive(Debug, Clone, Serialize)]
pub struct Titled {
    #[serde(flatten)]
    pub case: Listed,
    /// `None` for a caller who may not read entries.
    pub title: Option<String>,
}

impl Titled {
    /// Whether the case is open, or one of its deadlines or follow-ups.
    #[must_use]
    pub fn has_work_left(&self) -> bool {
        let summary = &self.case.summary;
        summary.closed_ms == 0
            || !summary.deadlines_ms.is_empty()
            || !summary.follow_ups_ms.is_empty()
    }
}

/// All cases, the latest first.
pub async fn list_with_titles(client: &Client) -> Result<Vec<Titled>, Error> {
    let cases = list(client).await?;
    let documents = match client.list_documents(DocumentKind::CaseEntry).await {
        Err(error) if error.reason() == Reason::Denied => Vec::new(),
        documents => documents?,
    };
    let mut titles = BTreeMap::new();
    for document in &documents {
        if let Some((id, _)) = document.name.rsplit_once('.')
            && let Some(entry) = Entry::parse(document)
            && (entry.is(Action::Opened) || entry.is(Action::Renamed))
        {
            titles.insert(id, entry.body.text);
        }
    }
    let titled = |case: Listed| Titled {
        title: titles.remove(case.id.as_str()),
        case,
    };
    Ok(cases.into_iter().map(titled).collect())
}
