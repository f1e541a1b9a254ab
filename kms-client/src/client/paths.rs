//! The paths of life support: what a revocation or a seal cuts off, and how other changes include a
//! device that they would cut off.

use std::sync::Arc;

use common::error::Error;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::{Client, Included};
use crate::model::{
    EntryError, EntryName, GatewayFile, GatewaySettings, MissingPath, gateway_file_from_wire,
    gateway_settings_to_wire, missing_paths_from_wire,
};

impl Client {
    /// A clone whose changes of policies, services, routes and devices' gateways may cut off these
    /// devices although they are declared life support. Nodes otherwise refuse such a change with
    /// `INVALID_ARGUMENT`. A `count` includes all such devices, if they are exactly so many.
    #[must_use]
    pub fn including(&self, device_ids: &[String], count: Option<u32>) -> Self {
        let included = Included {
            device_ids: device_ids.to_vec(),
            count: count.unwrap_or_default(),
        };
        Self {
            included: Arc::new(included),
            ..self.clone()
        }
    }

    /// As [`Self::revoke_gateway`], and returns the life support that it cuts off. None if the
    /// leader is too old to tell.
    ///
    /// # Errors
    ///
    /// `GATEWAY_NOT_FOUND`.
    pub async fn revoke_gateway_with_paths(
        &self,
        gateway_id: &str,
    ) -> Result<Option<Vec<MissingPath>>, Error> {
        let request = admin::RevokeGatewayRequest {
            gateway_id: gateway_id.into(),
            write: None,
        };
        Ok(missing_paths_from_wire(self.call(request).await?.cut_off))
    }

    /// As [`Self::seal_cluster`], and returns the life support that it cuts off. None if the leader
    /// is too old to tell.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn seal_cluster_with_paths(&self) -> Result<Option<Vec<MissingPath>>, Error> {
        let request = admin::SealClusterRequest { write: None };
        Ok(missing_paths_from_wire(self.call(request).await?.cut_off))
    }

    /// Returns the life support that revoking a gateway would cut off; without a gateway, what
    /// sealing the cluster would. None if the leader cannot tell. An operator verb.
    ///
    /// # Errors
    ///
    /// `DENIED` without the permission to read routes. Leaders before 0.5.0 refuse it.
    pub async fn preview_cut_off(
        &self,
        gateway_id: Option<&str>,
    ) -> Result<Option<Vec<MissingPath>>, Error> {
        let gateway_id = gateway_id.unwrap_or_default().to_owned();
        let request = admin::PreviewCutOffRequest { gateway_id };
        Ok(missing_paths_from_wire(self.call(request).await?.cut_off))
    }

    /// Reports what this gateway's settings file says about routes. A gateway verb.
    ///
    /// # Errors
    ///
    /// `DENIED` before the gateway has announced itself. It is refused until all nodes run 0.5.0.
    pub async fn report_settings(&self, settings: &GatewaySettings) -> Result<(), Error> {
        let settings = Some(gateway_settings_to_wire(settings));
        let request = v1::ReportSettingsRequest { settings };
        self.call(request).await.map(drop)
    }

    /// Lists what the gateways have reported of the routes in their settings files: those of one
    /// device, or all. An operator verb.
    ///
    /// # Errors
    ///
    /// `DENIED` without the permission to read routes. Leaders before 0.5.0 refuse it.
    pub async fn list_file_routes(
        &self,
        device_id: Option<&str>,
    ) -> Result<Vec<GatewayFile>, Error> {
        let mut files = Vec::new();
        let mut page_token = String::new();

        loop {
            let request = admin::ListFileRoutesRequest {
                device_id: device_id.unwrap_or_default().to_owned(),
                page_token,
            };
            let page = self.call(request).await?;
            files.extend(page.files.into_iter().map(gateway_file_from_wire));

            if page.next_page_token.is_empty() {
                return Ok(files);
            }
            page_token = page.next_page_token;
        }
    }
}

impl Included {
    /// Removes the refusals that a node would not give for these devices.
    pub(super) fn remove_from(&self, mut denied: Vec<EntryError>) -> Vec<EntryError> {
        let count = denied.iter().filter_map(cut_off_device).count();
        let has_all = u32::try_from(count) == Ok(self.count);

        let is_included = |device: &String| has_all || self.device_ids.contains(device);
        denied.retain(|error| !cut_off_device(error).is_some_and(is_included));
        denied
    }
}

fn cut_off_device(error: &EntryError) -> Option<&String> {
    match &error.entry {
        EntryName::Route { device, service } if service.is_empty() => Some(device),
        EntryName::Route { .. } | EntryName::Service(_) => None,
    }
}
