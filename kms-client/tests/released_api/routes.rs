//! Routes and services.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use kms_client::Client;
use kms_client::error::Error;
use kms_client::model::{
    EntryError, EntryName, EntryStatus, GatewayRole, GatewayRoutes, Route, RouteChanges, RouteList,
    RouteReport, RouteTable, RoutesChanged, RoutesChecked, Service,
};

use crate::any;

fn entry_error_is_made_of(entry: EntryName, message: String) -> EntryError {
    EntryError { entry, message }
}
fn variants_of_entry_name(it: &EntryName) -> bool {
    matches!(it, EntryName::Route { .. } | EntryName::Service(..))
}
fn route_is_made_of(
    device: String,
    service: String,
    protocol: String,
    edge: String,
    listen: SocketAddr,
    from: Vec<String>,
    profile: Option<String>,
    allow: BTreeMap<String, Vec<String>>,
    replay_kib: Option<u16>,
    tcp_user_timeout_seconds: Option<u64>,
) -> Route {
    Route {
        device,
        service,
        protocol,
        edge,
        listen,
        from,
        profile,
        allow,
        replay_kib,
        tcp_user_timeout_seconds,
    }
}
fn route_report_is_made_of(
    revision: u64,
    bounds: Vec<String>,
    errors: Vec<EntryError>,
) -> RouteReport {
    RouteReport {
        revision,
        bounds,
        errors,
    }
}
fn route_table_is_made_of(revision: u64, routes: Vec<Route>, services: Vec<Service>) -> RouteTable {
    RouteTable {
        revision,
        routes,
        services,
    }
}
fn service_is_made_of(
    name: String,
    protocol: String,
    upstream: String,
    cores: Vec<String>,
    profile: Option<String>,
    tcp_user_timeout_seconds: Option<u64>,
) -> Service {
    Service {
        name,
        protocol,
        upstream,
        cores,
        profile,
        tcp_user_timeout_seconds,
    }
}
fn entry_status_has(it: &EntryStatus) {
    let _: &u64 = &it.revision;
    let _: &u64 = &it.changed_ms;
    let _: &String = &it.changed_by;
    let _: &Vec<String> = &it.pending;
    let _: &Vec<(String, String)> = &it.errors;
}
fn gateway_routes_has(it: &GatewayRoutes) {
    let GatewayRoutes {
        gateway_id: _,
        role: _,
        revision: _,
        bounds: _,
    } = it;
    let _: &String = &it.gateway_id;
    let _: &GatewayRole = &it.role;
    let _: &Option<u64> = &it.revision;
    let _: &Vec<String> = &it.bounds;
}
fn route_changes_is_made_of(
    routes: Vec<Route>,
    services: Vec<Service>,
    remove: Vec<EntryName>,
    expected: Vec<(EntryName, u64)>,
    move_devices: bool,
) -> RouteChanges {
    RouteChanges {
        routes,
        services,
        remove,
        expected,
        move_devices,
    }
}
fn route_list_has(it: &RouteList) {
    let _: &Vec<(Route, EntryStatus)> = &it.routes;
    let _: &Vec<(Service, EntryStatus)> = &it.services;
    let _: &Vec<GatewayRoutes> = &it.gateways;
}
fn routes_changed_has(it: &RoutesChanged) {
    let _: &u64 = &it.revision;
    let _: &u32 = &it.enrolled;
}
fn routes_checked_has(it: &RoutesChecked) {
    let _: &Vec<EntryError> = &it.errors;
    let _: &Vec<String> = &it.new_devices;
}
async fn verbs() {
    let _: Result<RoutesChanged, Error> =
        any::<&Client>().change_routes(any::<&RouteChanges>()).await;
    let _: Result<RoutesChecked, Error> =
        any::<&Client>().check_routes(any::<&RouteChanges>()).await;
    let _: Result<RouteList, Error> = any::<&Client>().list_routes(any::<Option<&str>>()).await;
    let _: Result<Option<RouteTable>, Error> =
        any::<&Client>().route_table(any::<Option<u64>>()).await;
    let _: Result<(), Error> = any::<&Client>().report_routes(any::<&RouteReport>()).await;
}
fn route() {
    let _: EntryName = any::<&Route>().name();
    let _: bool = any::<&Route>().is_from_any();
}
fn entry_status() {
    let _: bool = any::<&EntryStatus>().is_in_force();
}
