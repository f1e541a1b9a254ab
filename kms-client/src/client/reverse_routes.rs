//! Reverse routes: operators change and list them.

use std::collections::BTreeSet;

use common::error::Error;
use routes::{EntryName, ReverseRoute};
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{EdgeGroups, RouteList, RoutesChanged, StoredReverseRoute};

impl Client {
    /// Adds or replaces a reverse route, and enrols its device if that is new. With
    /// `expected_revision` the stored route must have it; 0 means that there is none. An operator
    /// verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` for another revision; `INVALID_ARGUMENT` for a route that is wrong, or conflicts
    /// with another; `VERSION_NEWER` until all nodes know reverse routes.
    pub async fn put_reverse_route(
        &self,
        route: &ReverseRoute,
        expected_revision: Option<u64>,
    ) -> Result<RoutesChanged, Error> {
        let request = admin::ChangeReverseRouteRequest {
            route: Some(route.into()),
            expected_revision,
            ..Default::default()
        };
        self.change_reverse_route(request).await
    }

    /// Removes a reverse route. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` for another revision; `INVALID_ARGUMENT` if there is none of this name.
    pub async fn remove_reverse_route(
        &self,
        name: &EntryName,
        expected_revision: Option<u64>,
    ) -> Result<RoutesChanged, Error> {
        let request = admin::ChangeReverseRouteRequest {
            remove: Some(name.into()),
            expected_revision,
            ..Default::default()
        };
        self.change_reverse_route(request).await
    }

    /// As [`Self::list_routes`], with the reverse routes, sorted by device and service.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_routes_with_reverse(
        &self,
        device_id: Option<&str>,
    ) -> Result<(RouteList, Vec<StoredReverseRoute>), Error> {
        let (list, reverse, _) = self.list_all_routes(device_id).await?;
        Ok((list, reverse))
    }

    /// The same, with the groups that the routes' edges may name.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_all_routes(
        &self,
        device_id: Option<&str>,
    ) -> Result<(RouteList, Vec<StoredReverseRoute>, EdgeGroups), Error> {
        all_routes(self.route_pages(device_id).await?)
    }

    /// As [`Self::list_all_routes`], with only the routes of these devices at these edges. An empty
    /// set stands for all.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_selected_routes(
        &self,
        device_ids: &BTreeSet<&str>,
        edges: &BTreeSet<&str>,
    ) -> Result<(RouteList, Vec<StoredReverseRoute>, EdgeGroups), Error> {
        let selection = admin::ListRoutesRequest {
            device_ids: device_ids.iter().map(|id| (*id).to_owned()).collect(),
            edges: edges.iter().map(|edge| (*edge).to_owned()).collect(),
            ..admin::ListRoutesRequest::default()
        };
        let pages = self.selected_route_pages(&selection).await?;
        let (mut list, mut reverse, groups) = all_routes(pages)?;

        // Older nodes list all routes.
        let is_selected = |device: &str, edge: &str| {
            (device_ids.is_empty() || device_ids.contains(device))
                && (edges.is_empty() || edges.contains(edge))
        };
        list.routes
            .retain(|(route, _)| is_selected(&route.device, &route.edge));
        reverse.retain(|stored| is_selected(&stored.route.device, &stored.route.edge));

        Ok((list, reverse, groups))
    }

    async fn change_reverse_route(
        &self,
        request: admin::ChangeReverseRouteRequest,
    ) -> Result<RoutesChanged, Error> {
        let response = self.call(request).await?;
        Ok(RoutesChanged {
            revision: response.revision,
            enrolled: response.enrolled,
        })
    }
}

fn all_routes(
    mut list: admin::ListRoutesResponse,
) -> Result<(RouteList, Vec<StoredReverseRoute>, EdgeGroups), Error> {
    let groups = list.groups.drain(..).collect();
    let reverse = std::mem::take(&mut list.reverse_routes).into_iter();
    let reverse = reverse.map(StoredReverseRoute::try_from);
    Ok((list.try_into()?, reverse.collect::<Result<_, _>>()?, groups))
}
