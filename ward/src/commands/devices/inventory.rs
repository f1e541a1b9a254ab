//! The inventory's options of `ward device enroll`, and `ward device update`.

use clap::Args;
use common::reason::Reason as KmsReason;
use kms_client::Client;
use kms_client::model::{Device, Inventory};

use super::DeviceArguments;
use crate::error::{Failure, Reason};

/// Fields of the inventory.
#[derive(Args, Debug, Default)]
pub(crate) struct InventoryArguments {
    /// The manufacturer.
    #[arg(long)]
    pub(crate) vendor: Option<String>,
    /// The model's name.
    #[arg(long)]
    pub(crate) model: Option<String>,
    /// The serial number.
    #[arg(long)]
    pub(crate) serial: Option<String>,
    /// The software version, as the vendor writes it.
    #[arg(long)]
    pub(crate) software_version: Option<String>,
    /// The MAC address, lower-case, colon-separated.
    #[arg(long)]
    pub(crate) mac: Option<String>,
    /// Its location: ward, room, position.
    #[arg(long)]
    pub(crate) location: Option<String>,
    /// The department or person responsible for it.
    #[arg(long)]
    pub(crate) owner: Option<String>,
    /// How critical its failure is: life-support, diagnostic, administrative.
    #[arg(long)]
    pub(crate) criticality: Option<String>,
    /// The kind of data it handles: patient-data, none.
    #[arg(long)]
    pub(crate) data_sensitivity: Option<String>,
}

/// Which device, and what changes.
#[derive(Args, Debug)]
#[command(mut_group("InventoryArguments", |group| group.required(true)))]
pub(crate) struct UpdateArguments {
    #[command(flatten)]
    pub(super) device: DeviceArguments,
    #[command(flatten)]
    inventory: InventoryArguments,
}

impl InventoryArguments {
    /// The inventory with the fields that were given in place of its own.
    pub(super) fn applied_to(&self, before: Inventory) -> Inventory {
        let field = |given: &Option<String>, before| given.clone().unwrap_or(before);
        Inventory {
            vendor: field(&self.vendor, before.vendor),
            model: field(&self.model, before.model),
            serial: field(&self.serial, before.serial),
            software_version: field(&self.software_version, before.software_version),
            mac: field(&self.mac, before.mac),
            location: field(&self.location, before.location),
            owner: field(&self.owner, before.owner),
            criticality: field(&self.criticality, before.criticality),
            data_sensitivity: field(&self.data_sensitivity, before.data_sensitivity),
        }
    }
}

/// Changes the fields that were given. If the device changes meanwhile, it is read again, so that
/// the other fields stay as that change has left them.
pub(super) async fn update(
    client: &Client,
    arguments: &UpdateArguments,
) -> Result<Device, Failure> {
    let (id, mut attempts) = (arguments.device.id.as_str(), 0);
    loop {
        let device = client.describe_device(id).await?;
        let Some(before) = &device.inventory else {
            let sentence = "this identity may not read the inventory, so it cannot update it";
            return Err(Failure::new(Reason::DENIED, sentence));
        };
        let inventory = arguments.inventory.applied_to(before.clone());
        if inventory == *before {
            return Ok(device);
        }
        attempts += 1;
        match client.update_device(id, &inventory, device.revision).await {
            Err(error) if error.reason() == KmsReason::Conflict && attempts < ATTEMPTS_MAX => {}
            updated => {
                return Ok(Device {
                    inventory: Some(inventory),
                    ..updated?
                });
            }
        }
    }
}

const ATTEMPTS_MAX: u32 = 10;
