//! The report of a case. It is a file; the cluster has only its digest and a signature.

mod content;
mod patients;
mod signed;

use cases::Overview;
use cases::timeline::Timeline;
use common::error::Error;
use kms_client::Client;

pub use self::signed::{Signed, case_of, verify};

/// What a report shows. `document(…).pdf()` and `.html()` are the bytes of its file.
#[derive(Debug, Clone)]
pub struct Report {
    pub overview: Overview,
    pub timeline: Timeline,
}

impl Report {
    /// Reads a case, checks it and computes its timeline.
    ///
    /// # Errors
    ///
    /// Only if the case itself cannot be read: the report names other missing sources.
    pub async fn load(client: &Client, id: &str) -> Result<Self, Error> {
        let overview = Box::pin(Overview::load(client, id)).await?;
        let timeline = Box::pin(Timeline::load(client, &overview.case)).await;
        Ok(Self { overview, timeline })
    }
}
