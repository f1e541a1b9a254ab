//! Reverse routes, edge groups and the progress of changes.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use kms_client::model::{
    ChangingRoute, EdgeGroups, EntryError, EntryName, EntryStatus, ReverseRoute, Route,
    RouteChanges, RouteList, RouteProgress, RouteReport, RouteTable, RouteUpdate, RoutesChanged,
    RoutesChecked, Service, StoredReverseRoute,
};
use kms_client::{Client, Error};

use crate::{any, sendable};

fn edge_groups_names(it: &EdgeGroups) -> impl Iterator<Item = &str> {
    it.names()
}
fn changing_route_is_made_of(
    entry: EntryName,
    revision: u64,
    in_force_at: Vec<String>,
    is_pending: bool,
) -> ChangingRoute {
    ChangingRoute {
        entry,
        revision,
        in_force_at,
        is_pending,
    }
}
fn reverse_route_is_made_of(
    device: String,
    service: String,
    protocol: String,
    edge: String,
    target: SocketAddr,
    listeners: BTreeMap<String, SocketAddr>,
    from: Vec<String>,
    replay_kib: Option<u16>,
    tcp_user_timeout_seconds: Option<u64>,
) -> ReverseRoute {
    ReverseRoute {
        device,
        service,
        protocol,
        edge,
        target,
        listeners,
        from,
        replay_kib,
        tcp_user_timeout_seconds,
    }
}
fn route_rules(it: &Route) -> impl Iterator<Item = (&String, &Vec<String>)> {
    it.rules()
}
fn route_progress_is_made_of(
    waiting: Vec<EntryName>,
    outdated_flows: Vec<(EntryName, u32)>,
) -> RouteProgress {
    RouteProgress {
        waiting,
        outdated_flows,
    }
}
fn route_update_is_made_of(
    table: Option<RouteTable>,
    changing: Vec<ChangingRoute>,
    end_flows: Vec<EntryName>,
) -> RouteUpdate {
    RouteUpdate {
        table,
        changing,
        end_flows,
    }
}
async fn verbs() {
    let _: Result<RoutesChanged, Error> =
        sendable(any::<&Client>().put_reverse_route(any::<&ReverseRoute>(), any::<Option<u64>>()))
            .await;
    let _: Result<RoutesChanged, Error> =
        sendable(any::<&Client>().remove_reverse_route(any::<&EntryName>(), any::<Option<u64>>()))
            .await;
    let _: Result<(RouteList, Vec<StoredReverseRoute>), Error> =
        sendable(any::<&Client>().list_routes_with_reverse(any::<Option<&str>>())).await;
    let _: Result<(RouteList, Vec<StoredReverseRoute>, EdgeGroups), Error> =
        sendable(any::<&Client>().list_all_routes(any::<Option<&str>>())).await;
    let _: Result<(RoutesChecked, Vec<EntryError>), Error> =
        sendable(any::<&Client>().check_routes_with_denials(any::<&RouteChanges>())).await;
    let _: Result<u64, Error> =
        sendable(any::<&Client>().end_outdated_flows(any::<&[EntryName]>())).await;
    let _: Result<(RouteList, BTreeMap<String, RouteProgress>), Error> =
        sendable(any::<&Client>().list_routes_with_progress(any::<Option<&str>>())).await;
    let _: Result<(RouteList, BTreeMap<String, RouteProgress>, EdgeGroups), Error> =
        sendable(any::<&Client>().list_routes_with_groups(any::<Option<&str>>())).await;
    let _: Result<RouteUpdate, Error> =
        sendable(any::<&Client>().route_update(any::<Option<u64>>(), any::<Option<Duration>>()))
            .await;
    let _: Result<(RouteUpdate, Vec<ReverseRoute>), Error> = sendable(
        any::<&Client>().route_update_with_reverse(any::<Option<u64>>(), any::<Option<Duration>>()),
    )
    .await;
    let _: Result<(), Error> = sendable(
        any::<&Client>()
            .report_route_progress(any::<&RouteReport>(), any::<Option<&RouteProgress>>()),
    )
    .await;
    let _: Result<(), Error> = sendable(
        any::<&Client>()
            .report_routes_with_reverse(any::<&RouteReport>(), any::<Option<&RouteProgress>>()),
    )
    .await;
}
fn edge_groups() {
    let _: Option<&str> = any::<&EdgeGroups>().group_of(any::<&str>());
    let _: bool = any::<&EdgeGroups>().serves(any::<&str>(), any::<&str>());
    let _: Vec<&str> = any::<&EdgeGroups>().edges_named(any::<&str>());
    let _: &[String] = any::<&EdgeGroups>().unserved();
}
fn stored_reverse_route_has() {
    let _: &ReverseRoute = &any::<&StoredReverseRoute>().route;
    let _: &EntryStatus = &any::<&StoredReverseRoute>().status;
    let _: &Vec<String> = &any::<&StoredReverseRoute>().gateways;
}
fn entry_status() {
    let _ = any::<&EntryStatus>().status();
}
fn reverse_route() {
    let _: EntryName = any::<&ReverseRoute>().name();
    let _: bool = any::<&ReverseRoute>().is_udp();
    let _: String = any::<&ReverseRoute>().listeners_text();
    let _: Route = any::<&ReverseRoute>().to_route(any::<SocketAddr>());
}
fn route() {
    let _: bool = any::<&Route>().is_audited();
    let _: bool = any::<&Route>().is_enforced();
    let _: Route = Route::new(
        any::<&str>(),
        any::<&Service>(),
        any::<&str>(),
        any::<SocketAddr>(),
        any::<Vec<String>>(),
    );
    let _ = any::<&Route>().sources();
    let _: Vec<IpAddr> = any::<&Route>().single_sources();
}
fn service() {
    let _: Service = Service::new(any::<&str>(), any::<&str>(), any::<&str>());
}
