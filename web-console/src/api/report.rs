//! The report for the board: for its page, or as a file.

use common::error::Error;
use common::reason::Reason;
use reports::board::{Report, Sources};
use serde_json::json;

use super::page::record_download;
use crate::exchange::{self, Request, Response};
use crate::session::Session;
use crate::state::State;

/// The cluster audits what this reads, so the page does not poll it.
pub(super) async fn respond(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_download(state, session).await?;
    let current = state.cache.get()?;
    let month = request.parameter("month");
    let month = (!month.is_empty()).then(|| month.parse()).transpose()?;
    let collector = current.required_collector()?;
    if !current.snapshot.is_observed {
        let message = "a report needs what the collector has observed, which was not read";
        return Err(Error::new(Reason::Unavailable, message));
    }
    let actor = state.actor(session)?;
    let sources = Sources::load(&actor.client, collector, &current.snapshot, month);
    let report = Report::new(
        &Box::pin(sources).await?,
        &request.parameter("organization"),
    );
    let document = report.document();
    match &*request.parameter("format") {
        "pdf" => Ok(exchange::content("application/pdf", document.pdf())),
        "html" => Ok(exchange::content(
            "application/octet-stream",
            document.html(),
        )),
        _ => exchange::json(&json!({"month": report.month(), "document": document})),
    }
}
