//! A request for each RPC of routes, identities and the end of a device.

use prost::Message;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

pub(super) fn request(method: &str, variant: &str) -> Option<Vec<u8>> {
    let nobody = "nobody".to_owned();
    let write = None;
    Some(match method {
        "ChangeRoutes" => admin::ChangeRoutesRequest {
            changes: Some(changes(variant)),
            write,
        }
        .encode_to_vec(),
        "ChangeReverseRoute" => {
            let mut route = crate::reverse_routes::route("ct-routed", 11113);
            route.edge = "edge".into();
            route.listeners = [("core".into(), ([192, 0, 2, 9], 11113).into())].into();
            admin::ChangeReverseRouteRequest {
                route: Some(v1::ReverseRoute::from(&route)),
                ..Default::default()
            }
            .encode_to_vec()
        }
        "RevokeIdentity" => admin::RevokeIdentityRequest {
            role: "app".into(),
            id: nobody,
            write,
        }
        .encode_to_vec(),
        "SetOperatorRoles" => admin::SetOperatorRolesRequest {
            id: nobody,
            operator_roles: vec!["viewer".into()],
            write,
        }
        .encode_to_vec(),
        "SetOperatorEnd" => admin::SetOperatorEndRequest {
            id: nobody,
            ends_ms: Some(0),
            ..Default::default()
        }
        .encode_to_vec(),
        "DeclareKeyProtection" => admin::DeclareKeyProtectionRequest {
            protection: "token".into(),
            write,
        }
        .encode_to_vec(),
        "UpdateDevice" => admin::UpdateDeviceRequest {
            device_id: nobody,
            ..Default::default()
        }
        .encode_to_vec(),
        "RetireDevice" => admin::RetireDeviceRequest {
            device_id: "mon-routed".into(),
            write,
        }
        .encode_to_vec(),
        "CheckService" => admin::CheckServiceRequest {
            check: Some(v1::ServiceCheck {
                id: 1,
                service: "lab".into(),
            }),
        }
        .encode_to_vec(),
        "EndOutdatedFlows" | "CheckRoutes" | "ListRoutes" | "ListIdentities" | "GetRouteTable"
        | "ReportRoutes" | "ReportDelivery" | "ReportSettings" | "PreviewCutOff"
        | "GetPortRules" | "ListFileRoutes" => Vec::new(),
        _ => return None,
    })
}

fn changes(variant: &str) -> admin::RouteChanges {
    let mut service = crate::routes::service("lab");
    if variant == "redirect" {
        service.upstream = "192.0.2.66:2575".into();
    }
    let mut route = crate::routes::route("mon-routed", 2575);
    route.edge = "edge".into();
    admin::RouteChanges {
        routes: vec![v1::Route::from(&route)],
        services: vec![v1::Service::from(&service)],
        ..Default::default()
    }
}
