//! Which edges are boxes, and the profile that their routes need.

use std::net::SocketAddr;

use kms_client::model::RouteList;
use routes::{INLINE, Route, Service};

/// `None` for an edge that has not reported yet. If it is no box, it refuses the route itself.
pub fn is_box(list: &RouteList, edge: &str) -> Option<bool> {
    let mut reported = list.gateways.iter().filter(|it| it.revision.is_some());
    let gateway = reported.find(|it| it.gateway_id == edge)?;
    Some(gateway.bounds.iter().any(|bound| bound == INLINE))
}

/// The server's own address, at an edge that is a box or may be one.
pub fn default_listen(list: &RouteList, edge: &str, service: &Service) -> Option<SocketAddr> {
    let server = service.upstream.parse().ok();
    server.filter(|_| is_box(list, edge) != Some(false))
}

/// Names the profile of boxes, without which nodes and cores take the route for a loop, and removes
/// it from a route that leaves a box for another kind of edge.
pub fn set_profile(
    list: &RouteList,
    service: Option<&Service>,
    former: Option<&Route>,
    route: &mut Route,
) {
    let has_profile = |route: &Route| route.profile.as_deref() == Some(INLINE);
    let at_box = former.filter(|it| is_box(list, &it.edge).unwrap_or(has_profile(it)));
    let is_at_server = service.is_some_and(|it| it.upstream.parse() == Ok(route.listen))
        || at_box.is_some_and(|it| it.listen == route.listen);
    if is_box(list, &route.edge).unwrap_or(is_at_server) {
        route.profile.get_or_insert_with(|| INLINE.to_owned());
    } else if has_profile(route) && at_box.is_some_and(|it| it.edge != route.edge) {
        route.profile = None;
    }
}

#[cfg(test)]
mod tests {
    use kms_client::model::{GatewayRole, GatewayRoutes};

    use super::*;

    #[test]
    fn the_profile_follows_the_kind_of_edge() {
        let gateway = |(id, bound): (&str, &str)| GatewayRoutes {
            gateway_id: id.to_owned(),
            role: GatewayRole::Edge,
            revision: Some(1),
            bounds: vec![bound.to_owned()],
        };
        let list = RouteList {
            routes: Vec::new(),
            services: Vec::new(),
            gateways: [("box", INLINE), ("edge", "192.0.2.4")].map(gateway).into(),
        };
        let service = Service::new("lab", "hl7", "lis:2575");
        for (from, profile, to, expected) in [
            ("edge", None, "box", Some(INLINE)),
            ("edge", Some("tls"), "box", Some("tls")),
            ("edge", Some(INLINE), "edge", Some(INLINE)),
            ("edge", None, "unstarted", None),
            ("box", Some(INLINE), "edge", None),
            ("box", Some(INLINE), "unstarted", Some(INLINE)),
            ("revoked", Some(INLINE), "edge", None),
        ] {
            let listen = "192.0.2.4:2575".parse().unwrap();
            let mut former = Route::new("mon-1", &service, from, listen, Vec::new());
            former.profile = profile.map(str::to_owned);
            let mut route = former.clone();
            route.edge = to.to_owned();
            set_profile(&list, Some(&service), Some(&former), &mut route);
            assert_eq!(route.profile.as_deref(), expected, "{from} to {to}");
        }
    }
}
