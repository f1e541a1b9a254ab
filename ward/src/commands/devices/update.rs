//! The inventory's options of `ward device enroll`, and `ward device update`.

use clap::Args;
use inventory::edit::{self, Changes};
use inventory::{Field, Fields};
use kms_client::Client;

use super::DeviceArguments;
use super::view::DeviceView;
use crate::error::Failure;

/// Fields of the inventory.
#[derive(Args, Debug, Default)]
pub(crate) struct InventoryArguments {
    /// The manufacturer.
    #[arg(long)]
    pub(crate) vendor: Option<String>,
    /// The model's name.
    #[arg(long)]
    pub(crate) model: Option<String>,
    /// What kind of device it is, such as monitor, pump or ventilator.
    #[arg(long)]
    pub(crate) kind: Option<String>,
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
    /// Whom to call before it is contained, such as 'ICU charge nurse, 4711'.
    #[arg(long, visible_alias = "clinical-contact")]
    pub(crate) contact: Option<String>,
    /// Its number in the maintenance system.
    #[arg(long)]
    pub(crate) asset_number: Option<String>,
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
    /// The fields that were given.
    pub(super) fn changes(&self) -> Changes {
        let all = [
            (Field::Vendor, &self.vendor),
            (Field::Model, &self.model),
            (Field::Serial, &self.serial),
            (Field::SoftwareVersion, &self.software_version),
            (Field::Mac, &self.mac),
            (Field::Location, &self.location),
            (Field::Owner, &self.owner),
            (Field::Criticality, &self.criticality),
            (Field::DataSensitivity, &self.data_sensitivity),
            (Field::Contact, &self.contact),
            (Field::AssetNumber, &self.asset_number),
            (Field::Kind, &self.kind),
        ];
        let given = all.into_iter();
        given
            .filter_map(|(field, value)| Some((field, value.clone()?)))
            .collect()
    }

    /// The fields of a new device.
    pub(super) fn fields(&self) -> Fields {
        let mut fields = Fields::default();
        for (field, value) in self.changes() {
            fields.set(field, value);
        }
        fields
    }
}

/// Changes the fields that were given; the others stay, also if they change meanwhile.
pub(super) async fn run(
    client: &Client,
    arguments: &UpdateArguments,
) -> Result<DeviceView, Failure> {
    let (id, changes) = (arguments.device.id.as_str(), arguments.inventory.changes());
    let (device, fields) = edit::update_device(client, id, &changes, None).await?;
    let view = DeviceView::from(device);
    if changes
        .keys()
        .any(|field| Field::IN_DOCUMENT.contains(field))
    {
        return Ok(view.with_document(&fields));
    }
    Ok(view)
}
