//! The routes in `ward cluster status`. A gateway that cannot apply a change serves the former
//! version and is healthy, so only the routes show that.

use std::time::Duration;

use common::status::Status;
use common::text::first_of;
use kms_client::Client;

/// Bad if a gateway has failed to apply an entry; `None` if none has reported that.
pub(super) async fn status(client: &Client) -> Option<Status> {
    let listed = Box::pin(client.list_routes_with_reverse(None));
    let (list, reverse) = match tokio::time::timeout(WAIT_MAX, listed).await {
        Ok(Ok(listed)) => listed,
        Ok(Err(error)) => return Some(Status::unknown(format!("they cannot be read: {error}"))),
        Err(_) => return Some(Status::unknown("the cluster is slow to list them")),
    };
    let services = list
        .services
        .iter()
        .map(|(it, status)| (format!("service {}", it.name), status));
    let routes = list
        .routes
        .iter()
        .map(|(it, status)| (it.name().to_string(), status));
    let reverse = reverse
        .iter()
        .map(|it| (it.route.name().to_string(), &it.status));
    let all = services.chain(routes).chain(reverse);
    let failed = all.filter(|(_, entry)| entry.status().is_bad());
    let failed: Vec<_> = failed.map(|(name, _)| name).collect();
    let cause = format!(
        "a gateway has not applied {}",
        first_of(&failed, NAMES_SHOWN)
    );
    (!failed.is_empty()).then(|| Status::bad(cause, "`ward route list --state failed` says why"))
}

const NAMES_SHOWN: usize = 3;
const WAIT_MAX: Duration = Duration::from_secs(3);
