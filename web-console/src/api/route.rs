//! Adds and corrects the routes of one device, and answers whether the change is in force.

use common::error::Error;
use common::local_time::local;
use common::reason::Reason;
use common::text::identity;
use inventory::Field;
use inventory::edit::{self, Changes};
use kms_client::Client;
use kms_client::model::{GatewayRole, RouteList};
use route_changes::contained::{self, Stage, Warning};
use route_changes::edit::{Edit, change, set_service};
use route_changes::firewall::firewall_warnings;
use route_changes::rollout::{Rollout, Wait};
use route_changes::{boxes, lookup};
use routes::{Route, Service, values};
use serde::{Deserialize, Serialize};

use crate::exchange::{self, Request, Response};
use crate::limits::ROUTE_WAIT;
use crate::session::Session;
use crate::state::State;

/// What the dialog offers.
#[derive(Serialize)]
struct Choices<'a> {
    services: Vec<&'a Service>,
    edges: Vec<&'a str>,
    routes: Vec<StoredRoute<'a>>,
    /// Another device whose address the first of `routes` accepts.
    shares_address_with: Option<String>,
}

#[derive(Serialize)]
struct StoredRoute<'a> {
    #[serde(flatten)]
    route: &'a Route,
    revision: u64,
}

#[derive(Deserialize)]
struct RouteRequest {
    change: Change,
}

#[derive(Deserialize)]
struct Change {
    device: String,
    routes: Vec<TypedRoute>,
    #[serde(default)]
    end_connections: bool,
    /// Becomes the device's declared MAC address, unless it is empty.
    #[serde(default)]
    mac: String,
}

/// The fields of the dialog. A route retains its other ones, such as its rules.
#[derive(Deserialize)]
struct TypedRoute {
    /// The service and the revision of the route that the person saw; `None` for a new one.
    former: Option<(String, u64)>,
    service: String,
    edge: String,
    listen: String,
    from: String,
}

#[derive(Serialize)]
struct Answer {
    #[serde(flatten)]
    rollout: Rollout,
    /// Whether there are gateways that need the change, and each has reported that it applies it.
    is_in_force: bool,
    warnings: Vec<String>,
}

/// The services and edges, and the routes of the device `id`, which need not exist.
pub(super) async fn choices(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let client = state.actor(session)?.client;
    let id = request.parameter("id");
    // The empty id would list the routes of all devices, and none has the id `?`.
    let id = if id.is_empty() { "?" } else { &id };
    let list = lookup::list(&client, Some(id)).await?;
    let gateways = list.gateways.iter();
    let edges = gateways.filter(|it| it.role == GatewayRole::Edge);
    let routes = list.routes.iter().map(|(route, status)| StoredRoute {
        route,
        revision: status.revision,
    });
    exchange::json(&Choices {
        services: list.services.iter().map(|it| &it.0).collect(),
        edges: edges.map(|it| &*it.gateway_id).collect(),
        routes: routes.collect(),
        shares_address_with: list.routes.first().and_then(|it| sharer(state, &it.0)),
    })
}

/// Another device whose own address this route accepts, as far as the cache knows.
fn sharer(state: &State, route: &Route) -> Option<String> {
    let current = state.cache.get().ok()?;
    let sources = route.sources();
    let (other, _) = current.declared.routes.iter().find(|(other, _)| {
        let mut addresses = other.single_sources().into_iter();
        other.device != route.device && addresses.any(|it| sources.contains(it))
    })?;
    Some(other.device.clone())
}

pub(super) async fn apply(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let RouteRequest { change } = request.json()?;
    let client = state.actor(session)?.client.with_own_warnings();
    let answer = Box::pin(change.apply(&client)).await;
    state.cache.read_after_change(answer.is_ok()).await;
    exchange::json(&answer?)
}

impl Change {
    async fn apply(&self, client: &Client) -> Result<Answer, Error> {
        let device = values::stored_device(self.device.trim())?;
        let list = lookup::list(client, Some(&device)).await?;
        let edits = self.edits(&list, &device)?;
        let mut change = change(&list, Some(&device), &edits)?;
        let (stored, of_care) = Box::pin(change.store(client)).await?;
        let warnings = contained::warnings(client, &change.changes, Stage::Stored).await;
        let mut warnings: Vec<_> = warnings
            .iter()
            .map(Warning::message)
            .chain(of_care.0)
            .chain(client.take_backup_warning().map(|it| it.to_string()))
            .collect();
        match self.declare_mac(client, &device).await {
            Ok(()) => {}
            Err(error) if stored.is_none() => return Err(error),
            Err(error) => warnings.push(format!("the MAC address is not stored: {error}")),
        }
        let wait = Wait {
            timeout: Some(ROUTE_WAIT),
            end_connections: self.end_connections,
        };
        let rollout = Box::pin(change.roll_out(client, stored, wait)).await?;
        if rollout.has_profiles {
            warnings.extend(firewall_warnings(client).await);
        }
        warnings.extend(rollout.unreachable.iter().cloned());
        let is_settled = rollout.pending.is_empty()
            && rollout.errors.is_empty()
            && rollout.unreachable.is_empty();
        Ok(Answer {
            is_in_force: is_settled && !rollout.applied.is_empty(),
            rollout,
            warnings,
        })
    }

    fn edits(&self, list: &RouteList, device: &str) -> Result<Vec<Edit>, Error> {
        if self.routes.is_empty() && self.mac.is_empty() {
            return Err(Error::invalid("nothing is selected"));
        }
        self.routes.iter().map(|it| it.edit(list, device)).collect()
    }

    async fn declare_mac(&self, client: &Client, device: &str) -> Result<(), Error> {
        if self.mac.is_empty() {
            return Ok(());
        }
        let changes = Changes::from([(Field::Mac, self.mac.clone())]);
        let updated = Box::pin(edit::update_device(client, device, &changes, None));
        updated.await.map(drop)
    }
}

impl TypedRoute {
    fn edit(&self, list: &RouteList, device: &str) -> Result<Edit, Error> {
        let before = self.seen_route(list, device)?;
        let (service, _) = lookup::service(list, &self.service)?;
        let edge = values::name(&self.edge).map_err(|it| of_field("Edge gateway", &it))?;
        let listen = match boxes::default_listen(list, &edge, service) {
            Some(server) if self.listen.trim().is_empty() => server,
            Some(_) | None => {
                values::listen(&self.listen).map_err(|it| of_field("It connects to", &it))?
            }
        };
        let from = values::from(&self.from).map_err(|it| of_field("Its own address", &it))?;
        let mut route = match before {
            Some(before) => Route {
                edge,
                listen,
                from,
                ..before.clone()
            },
            None => Route::new(&values::device(device)?, service, &edge, listen, from),
        };
        set_service(list, &mut route, &self.service)?;
        boxes::set_profile(list, Some(service), before, &mut route);
        Ok(Edit::route(before, route))
    }

    /// The route that this one replaces. Fails if that is not what the person saw.
    fn seen_route<'a>(&self, list: &'a RouteList, id: &str) -> Result<Option<&'a Route>, Error> {
        let service = self.former.as_ref().map_or(&self.service, |it| &it.0);
        let event = match (lookup::route(list, id, Some(service)).ok(), &self.former) {
            (None, None) => return Ok(None),
            (Some((route, status)), Some((_, seen))) if status.revision == *seen => {
                return Ok(Some(route));
            }
            (None, Some(_)) => format!("somebody has removed the route of {id} to {service}"),
            (Some((_, status)), former) => format!(
                "{} {} the route of {id} to {service} at {}",
                identity(&status.changed_by),
                if former.is_some() {
                    "changed"
                } else {
                    "stored"
                },
                local(status.changed_ms)
            ),
        };
        let message = format!("nothing was stored: {event}");
        Err(Error::new(Reason::Conflict, message))
    }
}

fn of_field(label: &str, error: &Error) -> Error {
    Error::invalid(format!("{label}: {error}"))
}
