//! Devices: enrol, read, contain, release, revoke.

use std::time::Duration;

use common::case_id::case_label;
use common::error::Error;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use super::offline_allowance::whole_seconds;
use crate::limits::{CONTAINMENT_WAIT_MAX, PAGE_SIZE};
use crate::model::{
    ContainLevel, ContainOrder, ContainmentDetail, ContainmentReport, Device, DeviceTraits,
    Inventory, NewDevice, detail_from_wire, device_from_wire, inventory_to_wire, level_to_wire,
    statements_from_wire, traits_from_wire,
};

impl Client {
    /// Enrols a device and makes its key, `device/<id>`. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_EXISTS` when it is enrolled, `INVALID_ARGUMENT` when the id is not valid.
    pub async fn enroll_device(&self, device: &NewDevice) -> Result<Device, Error> {
        self.enroll(device, false).await
    }

    /// Enrols another device under the id of a revoked one, with a new version of its key:
    /// certificates of the former device stay refused. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_EXISTS` when it is enrolled and not revoked, otherwise as [`Client::enroll_device`].
    pub async fn reenroll_device(&self, device: &NewDevice) -> Result<Device, Error> {
        self.enroll(device, true).await
    }

    async fn enroll(&self, device: &NewDevice, replace_revoked: bool) -> Result<Device, Error> {
        let request = admin::EnrollDeviceRequest {
            anew: replace_revoked,
            device_id: device.id.clone(),
            inventory: Some(inventory_to_wire(&device.inventory)),
            gateway: device.gateway.clone().unwrap_or_default(),
            write: None,
            offline_allowance_s: device.offline_allowance.map(whole_seconds),
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Lets only the edge gateway `gateway` serve a device, or any when `None`. The certificate and
    /// key that another one has for it are refused from then on. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`, `DEVICE_REVOKED`, `GATEWAY_NOT_FOUND` for a gateway that never joined or
    /// was revoked.
    pub async fn move_device(
        &self,
        device_id: &str,
        gateway: Option<&str>,
    ) -> Result<Device, Error> {
        let request = admin::MoveDeviceRequest {
            device_id: device_id.to_owned(),
            gateway: gateway.unwrap_or_default().to_owned(),
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Replaces the inventory of a device that has this `revision`. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`; `CONFLICT` when the device has another revision by now.
    pub async fn update_device(
        &self,
        device_id: &str,
        inventory: &Inventory,
        revision: u64,
    ) -> Result<Device, Error> {
        let request = admin::UpdateDeviceRequest {
            device_id: device_id.to_owned(),
            inventory: Some(inventory_to_wire(inventory)),
            revision,
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Takes a device out of service: removes its routes and revokes it. Its archive stays
    /// readable, and [`reenroll_device`](Self::reenroll_device) can use its id again. An operator
    /// verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`.
    pub async fn retire_device(&self, device_id: &str) -> Result<Device, Error> {
        let request = admin::RetireDeviceRequest {
            device_id: device_id.to_owned(),
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Describes one device, at least as new as anything this client has seen.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`.
    pub async fn describe_device(&self, device_id: &str) -> Result<Device, Error> {
        let request = v1::DescribeDeviceRequest {
            device_id: device_id.to_owned(),
            read: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// As [`Client::describe_containment`] without waiting, with former orders and bypassed routes.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`.
    pub async fn containment_detail(&self, device_id: &str) -> Result<ContainmentDetail, Error> {
        let request = admin::DescribeContainmentRequest {
            device_id: device_id.to_owned(),
            wait_ms: 0,
        };
        detail_from_wire(self.call(request).await?)
    }

    /// Lists all devices, by id.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_devices(&self) -> Result<Vec<Device>, Error> {
        let devices = self.device_pages(false).await?;
        Ok(devices.into_iter().map(|(device, _)| device).collect())
    }

    /// As [`Client::list_devices`], with what only gateways get, and only from nodes since 0.5.0.
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn list_devices_with_traits(
        &self,
    ) -> Result<Vec<(Device, Option<DeviceTraits>)>, Error> {
        self.device_pages(false).await
    }

    /// Lists the devices that are restricted, isolated, revoked or retired, by id.
    ///
    /// # Errors
    ///
    /// As [`Client::list_devices`].
    pub async fn list_contained_devices(&self) -> Result<Vec<Device>, Error> {
        let devices = self.device_pages(true).await?;
        let mut devices: Vec<_> = devices.into_iter().map(|(device, _)| device).collect();

        // Older nodes list all devices.
        devices.retain(|device| device.containment.level >= ContainLevel::Restrict);
        Ok(devices)
    }

    async fn device_pages(
        &self,
        only_contained: bool,
    ) -> Result<Vec<(Device, Option<DeviceTraits>)>, Error> {
        let mut devices = Vec::new();
        let mut page_token = String::new();
        loop {
            let page = self.call(v1::ListDevicesRequest {
                page_size: PAGE_SIZE,
                page_token,
                read: None,
                only_contained,
            });
            let page = page.await?;
            for device in page.devices {
                let traits = device.traits.map(traits_from_wire);
                devices.push((device_from_wire(Some(device))?, traits));
            }
            if page.next_page_token.is_empty() {
                return Ok(devices);
            }
            page_token = page.next_page_token;
        }
    }

    /// Orders how far a device is contained; the order replaces the one in force. Answers after at
    /// most a second: while the order is pending, call
    /// [`describe_containment`](Self::describe_containment) to follow it. An operator verb.
    ///
    /// ```no_run
    /// # async fn example(client: kms_client::Client) -> kms_client::Result<()> {
    /// use kms_client::model::{ContainLevel, ContainOrder};
    ///
    /// let order = ContainOrder::of(ContainLevel::Isolate);
    /// let report = client.contain_device("mon-1", &order).await?;
    /// for gateway in &report.pending {
    ///     println!("waits for {}, {:?} at most", gateway.gateway_id, gateway.remaining);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`, `DEVICE_REVOKED`, `INVALID_ARGUMENT` for services at any level but
    /// restrict.
    pub async fn contain_device(
        &self,
        device_id: &str,
        order: &ContainOrder,
    ) -> Result<ContainmentReport, Error> {
        self.contain_device_waiting(device_id, order, CONTAINMENT_WAIT_MAX)
            .await
    }

    /// As [`contain_device`](Self::contain_device), but waits for the gateways only for `wait`, and
    /// a second at most. Of many orders, the later ones are given sooner if none waits.
    ///
    /// # Errors
    ///
    /// As [`contain_device`](Self::contain_device).
    pub async fn contain_device_waiting(
        &self,
        device_id: &str,
        order: &ContainOrder,
        wait: Duration,
    ) -> Result<ContainmentReport, Error> {
        Ok(self
            .contain_device_with_statements(device_id, order, wait)
            .await?
            .0)
    }

    /// As [`Self::contain_device_waiting`], with [`ContainmentDetail::stated_by`].
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn contain_device_with_statements(
        &self,
        device_id: &str,
        order: &ContainOrder,
        wait: Duration,
    ) -> Result<(ContainmentReport, Vec<String>), Error> {
        let request = admin::ContainDeviceRequest {
            device_id: device_id.into(),
            level: level_to_wire(order.level).into(),
            services: order.services.clone(),
            // Released nodes refuse a case id that is not a label.
            case_id: case_label(order.case_id.as_deref().unwrap_or_default()),
            wait_ms: wait_ms(wait),
            write: None,
        };
        let response = self.call(request).await?;
        statements_from_wire(response.device, response.progress)
    }

    /// Revokes a device permanently: its flows are cut, its identity and certificates are refused,
    /// no data key is made for it. Its archive stays readable. Returns the same as
    /// [`contain_device`](Self::contain_device). An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`.
    pub async fn revoke_device(
        &self,
        device_id: &str,
        case_id: Option<&str>,
    ) -> Result<ContainmentReport, Error> {
        Ok(self
            .revoke_device_with_statements(device_id, case_id)
            .await?
            .0)
    }

    /// As [`Self::revoke_device`], with [`ContainmentDetail::stated_by`].
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn revoke_device_with_statements(
        &self,
        device_id: &str,
        case_id: Option<&str>,
    ) -> Result<(ContainmentReport, Vec<String>), Error> {
        let request = admin::RevokeDeviceRequest {
            device_id: device_id.into(),
            case_id: case_label(case_id.unwrap_or_default()),
            wait_ms: wait_ms(CONTAINMENT_WAIT_MAX),
            write: None,
        };
        let response = self.call(request).await?;
        statements_from_wire(response.device, response.progress)
    }

    /// Ends the containment of a device. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`, `DEVICE_REVOKED`: a revocation never ends.
    pub async fn release_device(&self, device_id: &str) -> Result<Device, Error> {
        let request = admin::ReleaseDeviceRequest {
            device_id: device_id.into(),
            write: None,
        };
        device_from_wire(self.call(request).await?.device)
    }

    /// Describes how far the containment order in force for a device is carried out; waits for its
    /// completion, at most `wait` and at most a second. An operator verb.
    ///
    /// # Errors
    ///
    /// `DEVICE_NOT_FOUND`.
    pub async fn describe_containment(
        &self,
        device_id: &str,
        wait: Duration,
    ) -> Result<ContainmentReport, Error> {
        Ok(self
            .describe_containment_with_statements(device_id, wait)
            .await?
            .0)
    }

    /// As [`Self::describe_containment`], with [`ContainmentDetail::stated_by`].
    ///
    /// # Errors
    ///
    /// The same.
    pub async fn describe_containment_with_statements(
        &self,
        device_id: &str,
        wait: Duration,
    ) -> Result<(ContainmentReport, Vec<String>), Error> {
        let request = admin::DescribeContainmentRequest {
            device_id: device_id.into(),
            wait_ms: wait_ms(wait),
        };
        let response = self.call(request).await?;
        statements_from_wire(response.device, response.progress)
    }
}

fn wait_ms(wait: Duration) -> u32 {
    u32::try_from(wait.min(CONTAINMENT_WAIT_MAX).as_millis()).unwrap_or(u32::MAX)
}
