//! KMIP's scopes and their objects, without values. The cluster audits these reads, so the page
//! does not poll them.

use common::error::Error;
use common::reason::Reason;
use kmip::listing::{ListedObject, objects};
use kms_client::kmip::{DescribeKmipRequest, call};
use serde_json::json;
use tokio::time::timeout;

use super::page::{Rows, record_view};
use crate::exchange::{self, Request, Response};
use crate::limits::KMIP_LIST_WAIT;
use crate::session::Session;
use crate::state::State;

/// The objects of `scope`, or of the first one, that have `search` in their id or in a name.
pub(super) async fn list(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let client = state.actor(session)?.client;
    let scopes = call(&client, DescribeKmipRequest {}).await?.scopes;

    let requested = request.parameter("scope");
    let chosen = scopes
        .iter()
        .find(|it| it.name == requested)
        .or(scopes.first());
    let mut listed = Vec::new();
    if let Some(scope) = chosen {
        let all = timeout(
            KMIP_LIST_WAIT,
            Box::pin(objects(&client, &scope.name, None)),
        )
        .await;
        let slow = "the objects were not listed in time; use `ward kmip list`";
        listed = all.map_err(|_| Error::new(Reason::Deadline, slow))??;
    }

    let search = request.parameter("search").trim().to_lowercase();
    let is_match = |object: &ListedObject| {
        let mut texts = object.names.iter().chain([&object.id]);
        texts.any(|text| text.to_lowercase().contains(&search))
    };
    listed.retain(is_match);

    let offset = request.number("offset");
    let rows = Rows::of(&listed, offset, request.number("limit"), |it| json!(it));
    let scopes_shown = scopes.iter().map(|scope| {
        json!({
            "name": scope.name,
            "live": scope.live,
            "destroyed": scope.destroyed,
            "quota": scope.quota,
        })
    });
    exchange::json(&json!({
        "scopes": Vec::from_iter(scopes_shown),
        "scope": chosen.map(|scope| &scope.name),
        "objects": rows,
    }))
}
