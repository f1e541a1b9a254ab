//! Says where to change a route that `show`, `edit` or `remove` does not find in the cluster.

use kms_client::Client;
use kms_client::model::{RouteList, StoredReverseRoute};

use crate::error::{Failure, Reason};
use crate::file_routes;

/// The route that a command names.
pub(super) struct Named<'a> {
    pub(super) device: &'a str,
    pub(super) service: Option<&'a str>,
    pub(super) is_reverse: bool,
}

/// Fails if only a settings file has the route. `stored` was listed for its device.
pub(super) async fn refuse(
    client: &Client,
    (list, reverse): &(RouteList, Vec<StoredReverseRoute>),
    named: Named<'_>,
) -> Result<(), Failure> {
    let is_named = |service: &str, is_reverse: bool| {
        named.service.is_none_or(|it| it == service) && (is_reverse || !named.is_reverse)
    };
    let is_stored = list.routes.iter().any(|it| is_named(&it.0.service, false))
        || reverse.iter().any(|it| is_named(&it.route.service, true));
    if is_stored {
        return Ok(());
    }

    // Without them, the command itself says that it finds no route.
    let files = client.list_file_routes(Some(named.device)).await;
    let mut routes = file_routes::join(&files.unwrap_or_default()).into_iter();
    match routes.find(|it| is_named(&it.service, it.target().is_some())) {
        Some(route) => Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            route.where_to_change(),
        )),
        None => Ok(()),
    }
}
