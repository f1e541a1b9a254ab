//! The inventory's options of `ward device add`, and `ward device edit`.

use clap::{ArgGroup, ArgMatches, Args, Command, FromArgMatches};
use common::offline_allowance::written;
use inventory::edit::{self, Changes, Edited};
use inventory::{FIELDS, Field, Fields, is_sensitive};
use kms_client::Client;
use segments::care;

use super::view::DeviceView;
use crate::error::Failure;
use crate::field_options::{self, option};
use crate::known_device::known;
use crate::notices::print_warnings;
use crate::offline_allowance::DeviceAllowance;
use crate::output::{Format, print_change, print_note};
use crate::route::DeviceName;

/// The device and what the inventory shall hold of it.
#[derive(Args, Debug)]
pub(crate) struct EnrollArguments {
    /// Its id: 1 to 64 of a-z 0-9 - . _
    #[arg(value_name = "ID")]
    pub(crate) id: DeviceName,
    #[command(flatten)]
    pub(crate) inventory: InventoryArguments,
    /// The edge gateway that serves it [default: any].
    #[arg(long, default_value = "", hide_default_value = true)]
    pub(crate) gateway: String,
    /// Use the id of a retired or revoked device again, with a new version of its key.
    ///
    /// If the former key was destroyed, it is then named `device/ID/KEY_ID`.
    #[arg(long = "anew")]
    pub(crate) replace_revoked: bool,
    /// For how long gateways that cannot reach the KMS serve it: 0 to 86400 seconds, or none for no
    /// limit [default: as `ward cluster offline-allowance` shows].
    #[arg(long, value_name = "SECONDS", value_parser = DeviceAllowance::read)]
    pub(crate) offline_allowance: Option<DeviceAllowance>,
}

/// An option for each field of a device.
#[derive(Debug, Default)]
pub(crate) struct InventoryArguments(Changes);

/// Which device, and what changes.
#[derive(Args, Debug)]
#[command(mut_group(GROUP, |group| group.required(true)))]
pub(crate) struct UpdateArguments {
    /// Its id, or the ids of several devices.
    #[arg(value_name = "ID", required = true)]
    ids: Vec<DeviceName>,
    #[command(flatten)]
    inventory: InventoryArguments,
    /// For how long gateways that cannot reach the KMS serve it: 0 to 86400 seconds, none for no
    /// limit, or default to follow the cluster.
    #[arg(long, value_name = "SECONDS", group = GROUP, value_parser = DeviceAllowance::read)]
    offline_allowance: Option<DeviceAllowance>,
}

impl InventoryArguments {
    pub(super) fn changes(&self) -> Changes {
        self.0.clone()
    }

    /// The data sensitivity is free text, so a typing error is not refused.
    pub(super) fn warn_of_unknown_values(&self) {
        let value = self.0.get(&Field::DataSensitivity);
        if value.is_some_and(|value| !value.is_empty() && is_sensitive(value).is_none()) {
            print_note(
                "warning: findings count this data sensitivity as unknown; Ward knows \
                 patient-data and none",
            );
        }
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

impl Args for InventoryArguments {
    fn augment_args(command: Command) -> Command {
        let group = ArgGroup::new(GROUP).multiple(true);
        let group = group.args(FIELDS.iter().map(|row| row.field.as_str()));
        command.args(FIELDS.iter().map(option)).group(group)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for InventoryArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut arguments = Self::default();
        arguments.update_from_arg_matches(matches)?;
        Ok(arguments)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.extend(field_options::given(matches, &Field::ALL));
        Ok(())
    }
}

/// Changes one device after the other, and stops at the first that fails.
pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: &UpdateArguments,
) -> Result<(), Failure> {
    if arguments.ids.len() > 1 {
        edit::check_for_several(&arguments.inventory.changes())?;
        for id in arguments.ids.iter().map(DeviceName::as_str) {
            known(client, id, client.describe_device(id)).await?;
        }
    }

    for id in arguments.ids.iter().map(DeviceName::as_str) {
        let (device, change) = known(client, id, update(client, id, arguments)).await?;
        print_change(format, &device, change)?;
    }
    Ok(())
}

/// Changes the fields that were given; the others stay, also if they change meanwhile. Returns the
/// device, and a sentence about what has changed.
async fn update(
    client: &Client,
    id: &str,
    arguments: &UpdateArguments,
) -> Result<(DeviceView, String), Failure> {
    let changes = arguments.inventory.changes();
    let Edited {
        mut device,
        before,
        after,
    } = if changes.is_empty() {
        Edited {
            device: client.describe_device(id).await?,
            before: Fields::default(),
            after: Fields::default(),
        }
    } else {
        let (edited, warnings) = care::edit_device(client, id, &changes, None).await?;
        print_warnings(warnings);
        edited
    };
    arguments.inventory.warn_of_unknown_values();
    let of_field =
        |field: &Field| change(field.spaced_name(), before.get(*field), after.get(*field));
    let mut changed: Vec<_> = changes.keys().filter_map(of_field).collect();
    if let Some(allowance) = arguments.offline_allowance {
        let former = written(device.offline_allowance);
        device = match allowance.set(client, id).await {
            Ok(device) => device,
            Err(error) if changed.is_empty() => return Err(error.into()),
            Err(error) => return Err(Failure::from(error).of("only the inventory is changed")),
        };
        let new = written(device.offline_allowance);
        changed.extend(change("offline allowance", &former, &new));
    }
    let sentence = if changed.is_empty() {
        format!("{id} is unchanged")
    } else {
        format!("{id}: {}", changed.join("; "))
    };
    let view = DeviceView::from(device);
    if changes.keys().any(|field| field.is_in_document()) {
        return Ok((view.with_document(&after), sentence));
    }
    Ok((view, sentence))
}

fn change(name: &str, former: &str, new: &str) -> Option<String> {
    let shown = |value| match value {
        "" => "empty".into(),
        value => sys::terminal::visible_value(value),
    };
    (former != new).then(|| format!("{name} is {} (was {})", shown(new), shown(former)))
}

const GROUP: &str = "InventoryArguments";
