//! Routes and services: operators change and list them, gateways follow them.

use std::collections::BTreeMap;

use std::time::Duration;

use common::error::Error;
use routes::{
    EntryError, EntryName, MESSAGE_BYTES_MAX, REPORTED_ERRORS_MAX, ReverseRoute, RouteProgress,
    RouteUpdate,
};
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::model::{
    EdgeGroups, RouteChanges, RouteList, RouteReport, RouteTable, RoutesChanged, RoutesChecked,
    reverse_route_from_wire, route_from_wire,
};

impl Client {
    /// Stores all of these changes or none. [`list_routes`](Self::list_routes) shows when gateways
    /// have applied them. An operator verb.
    ///
    /// # Errors
    ///
    /// `CONFLICT` when an entry has another revision than expected; `INVALID_ARGUMENT` for the
    /// first error that [`check_routes`](Self::check_routes) lists; `APPROVAL_REQUIRED` when the
    /// server or the profile of a service with routes changes.
    pub async fn change_routes(&self, changes: &RouteChanges) -> Result<RoutesChanged, Error> {
        let request = admin::ChangeRoutesRequest {
            changes: Some(changes.into()),
            write: None,
        };
        let response = self.call(request).await?;
        Ok(RoutesChanged {
            revision: response.revision,
            enrolled: response.enrolled,
        })
    }

    /// Lists all that [`change_routes`](Self::change_routes) would refuse in these changes, and
    /// changes nothing. An operator verb.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for too many changes.
    pub async fn check_routes(&self, changes: &RouteChanges) -> Result<RoutesChecked, Error> {
        Ok(self.check_routes_with_denials(changes).await?.0)
    }

    /// As [`Self::check_routes`], with the changes that would be `DENIED` because they concern a
    /// contained device which the caller may not release. That list also has each device of life
    /// support that would be cut off and is not [included](Self::including), as a route without a
    /// service.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn check_routes_with_denials(
        &self,
        changes: &RouteChanges,
    ) -> Result<(RoutesChecked, Vec<EntryError>), Error> {
        let changes = Some(changes.into());
        let response = self.call(admin::CheckRoutesRequest { changes }).await?;
        let checked = RoutesChecked {
            errors: response.errors.into_iter().map(Into::into).collect(),
            new_devices: response.new_devices,
        };

        let denied = response.denied.into_iter().map(Into::into).collect();
        Ok((checked, self.included.remove_from(denied)))
    }

    /// Has the gateways reset the open flows that use a former version of these routes and
    /// services. Returns the revision that has the order. An operator verb.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for more than 2 500 entries; `VERSION_NEWER` until all nodes know it.
    pub async fn end_outdated_flows(&self, entries: &[EntryName]) -> Result<u64, Error> {
        let request = admin::EndOutdatedFlowsRequest {
            entries: entries.iter().map(Into::into).collect(),
            write: None,
        };
        Ok(self.call(request).await?.revision)
    }

    /// Lists all services, and the routes of one device or of all. An operator verb.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_routes(&self, device_id: Option<&str>) -> Result<RouteList, Error> {
        Ok(self.list_routes_with_progress(device_id).await?.0)
    }

    /// As [`Self::list_routes`], with the progress of each gateway that reports it, by its id.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_routes_with_progress(
        &self,
        device_id: Option<&str>,
    ) -> Result<(RouteList, BTreeMap<String, RouteProgress>), Error> {
        let (list, progress, _) = self.list_routes_with_groups(device_id).await?;
        Ok((list, progress))
    }

    /// As [`Self::list_routes_with_progress`], with the groups that the routes' edges may name.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_routes_with_groups(
        &self,
        device_id: Option<&str>,
    ) -> Result<(RouteList, BTreeMap<String, RouteProgress>, EdgeGroups), Error> {
        let mut list = self.route_pages(device_id).await?;
        let progress = list.gateways.iter_mut().filter_map(|gateway| {
            Some((gateway.gateway_id.clone(), gateway.progress.take()?.into()))
        });
        let progress = progress.collect();
        let groups = list.groups.drain(..).collect();
        Ok((list.try_into()?, progress, groups))
    }

    /// The first page, with the routes of all others.
    pub(super) async fn route_pages(
        &self,
        device_id: Option<&str>,
    ) -> Result<admin::ListRoutesResponse, Error> {
        let selection = admin::ListRoutesRequest {
            device_id: device_id.unwrap_or_default().to_owned(),
            ..admin::ListRoutesRequest::default()
        };
        self.selected_route_pages(&selection).await
    }

    pub(super) async fn selected_route_pages(
        &self,
        selection: &admin::ListRoutesRequest,
    ) -> Result<admin::ListRoutesResponse, Error> {
        let request = |page_token| admin::ListRoutesRequest {
            page_token,
            ..selection.clone()
        };
        let mut list = self.call(request(String::new())).await?;
        while !list.next_page_token.is_empty() {
            let page = self.call(request(list.next_page_token)).await?;
            list.routes.extend(page.routes);
            list.next_page_token = page.next_page_token;
        }
        Ok(list)
    }

    /// Returns this gateway's routes and services, or `None` when their revision is still
    /// `known_revision` after a second (five for a member of a group). A gateway verb.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn route_table(
        &self,
        known_revision: Option<u64>,
    ) -> Result<Option<RouteTable>, Error> {
        Ok(self.route_update(known_revision, None).await?.table)
    }

    /// The same, with how far other gateways have applied the routes. With `changing_after` that is
    /// returned for the known revision too, after this time if it is shorter.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn route_update(
        &self,
        known_revision: Option<u64>,
        changing_after: Option<Duration>,
    ) -> Result<RouteUpdate, Error> {
        let update = self.route_update_with_reverse(known_revision, changing_after);
        Ok(update.await?.0)
    }

    /// The same, with the reverse routes that belong to the update's table, if it has one.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn route_update_with_reverse(
        &self,
        known_revision: Option<u64>,
        changing_after: Option<Duration>,
    ) -> Result<(RouteUpdate, Vec<ReverseRoute>), Error> {
        let wait_max = self.inner.nodes.pace().route_wait();
        let wait = changing_after.unwrap_or(wait_max).min(wait_max);
        let request = v1::GetRouteTableRequest {
            known_revision,
            wait_ms: wait.as_millis().try_into().unwrap_or(u32::MAX),
            with_changing: changing_after.is_some(),
        };
        let response = self.call(request).await?;
        let routes = response.routes.into_iter().map(route_from_wire);
        let table = RouteTable {
            revision: response.revision,
            routes: routes.collect::<Result<_, _>>()?,
            services: response.services.into_iter().map(Into::into).collect(),
        };
        let update = RouteUpdate {
            table: (known_revision != Some(table.revision)).then_some(table),
            changing: response.changing.into_iter().map(Into::into).collect(),
            end_flows: response.end_flows.into_iter().map(Into::into).collect(),
        };
        let reverse = response.reverse_routes.into_iter();
        let reverse = reverse.map(reverse_route_from_wire);
        Ok((update, reverse.collect::<Result<_, _>>()?))
    }

    /// Reports what this gateway has made of a table. A gateway verb.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn report_routes(&self, report: &RouteReport) -> Result<(), Error> {
        self.report_route_progress(report, None).await
    }

    /// The same, with what is still under way.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn report_route_progress(
        &self,
        report: &RouteReport,
        progress: Option<&RouteProgress>,
    ) -> Result<(), Error> {
        self.call(report_request(report, progress)).await.map(drop)
    }

    /// The same, of a gateway whose report covers its reverse routes. After any other report they
    /// count as failed.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself.
    pub async fn report_routes_with_reverse(
        &self,
        report: &RouteReport,
        progress: Option<&RouteProgress>,
    ) -> Result<(), Error> {
        let mut request = report_request(report, progress);
        request.knows_reverse_routes = true;
        self.call(request).await.map(drop)
    }
}

fn report_request(
    report: &RouteReport,
    progress: Option<&RouteProgress>,
) -> v1::ReportRoutesRequest {
    let errors = report.errors.iter().take(REPORTED_ERRORS_MAX).map(|error| {
        let mut error = v1::EntryError::from(error);
        let end = error.message.floor_char_boundary(MESSAGE_BYTES_MAX);
        error.message.truncate(end);
        error
    });
    v1::ReportRoutesRequest {
        revision: report.revision,
        bounds: report.bounds.clone(),
        errors: errors.collect(),
        more_errors: report.errors.len() > REPORTED_ERRORS_MAX,
        progress: progress.map(Into::into),
        knows_reverse_routes: false,
    }
}
