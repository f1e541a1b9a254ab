//! `ward model …`: what is declared once for all devices of a model.

mod arguments;
mod view;

use common::text::counted_ungrouped;
use inventory::import::ModelPlan;
use inventory::model::{self, ListedModel};
use inventory::{Declared, Observed, Profile, Profiles, Snapshot};
use kms_client::Client;
use sys::terminal::visible_value;

pub(crate) use self::arguments::ModelVerb;
use self::arguments::{ImportArguments, ModelName};
use self::view::{Imported, ModelList};
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::notices::{print_notices, print_plain};
use crate::output::{Format, print};
use crate::table_file;

/// The devices and the profiles of their models.
struct Inventory {
    declared: Declared,
    observed: Observed,
    snapshot: Snapshot,
}

pub(super) async fn run(global: &GlobalOptions, verb: ModelVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();
    let mut inventory = Box::pin(Inventory::load(client)).await?;
    print_notices(&inventory.snapshot.notices, format);

    match verb {
        ModelVerb::List => print(format, &inventory.list()),
        ModelVerb::Show(name) => print(format, &inventory.listed(inventory.stored(&name)?)),
        ModelVerb::Edit(arguments) => {
            let before = inventory.find(&arguments.name)?;
            let after = model::changed(&before, &arguments.values.0)?;
            if after != before {
                model::store(client, &after).await?;
            }

            inventory.apply(std::slice::from_ref(&after));
            print(format, &inventory.listed(after))
        }
        ModelVerb::Remove(name) => {
            let profile = inventory.stored(&name)?;
            model::delete(client, &profile).await?;

            let emptied = Profile::new(&profile.vendor, &profile.model);
            print(format, &inventory.listed(emptied))
        }
        ModelVerb::Export(arguments) => arguments.print(&model::csv(&inventory.list().0)),
        ModelVerb::Import(arguments) => {
            Box::pin(import(client, format, inventory, &arguments)).await
        }
    }
}

async fn import(
    client: &Client,
    format: Format,
    mut inventory: Inventory,
    arguments: &ImportArguments,
) -> Result<(), Failure> {
    let bytes = table_file::read(&arguments.file)?;
    let options = arguments.read.options();
    let file = ModelPlan::read_file(&bytes, &options, &arguments.map, arguments.dates.order())
        .map_err(|error| Failure::from(error).of(arguments.file.display()))?;
    let plan = ModelPlan::new(
        &file,
        &inventory.declared.profiles,
        &inventory.snapshot.rows,
    );

    if !arguments.dry_run {
        for profile in &plan.changed {
            model::store(client, profile).await.map_err(|error| {
                let failure = Failure::from(error).of(visible_value(&model::title(profile)));
                failure.and("the file can be imported again")
            })?;
        }
    }

    inventory.apply(&plan.changed);
    let changed = plan.changed.into_iter().map(|it| inventory.listed(it));
    let imported = Imported {
        changed: ModelList(changed.collect()),
        replaced: plan.replaced,
        dry_run: arguments.dry_run,
        account: plan.account,
    };
    print(format, &imported)?;

    if imported.account.refused > 0 {
        let rows = counted_ungrouped(imported.account.refused, "row");
        let sentence = format!("{rows} left out; correct the file, and import it again");
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    Ok(())
}

impl Inventory {
    async fn load(client: &Client) -> Result<Self, Failure> {
        let (mut declared, observed) = Snapshot::load_halves(client).await?;
        // Lists of devices do without profiles that cannot be read. These commands must fail.
        declared.profiles = Profiles::load(client).await?;

        Ok(Self {
            snapshot: Snapshot::join(&declared, &observed),
            declared,
            observed,
        })
    }

    /// Gives the devices these profiles, and warns of one that no device gets.
    fn apply(&mut self, changed: &[Profile]) {
        for profile in changed {
            self.declared.profiles.insert(profile.clone());
        }
        self.snapshot = Snapshot::join(&self.declared, &self.observed);

        for profile in changed {
            if model::devices(profile, &self.snapshot.rows).is_empty() {
                print_plain(format!(
                    "warning: no device is of the model {}; `ward model list` has their spellings",
                    model::title(profile)
                ));
            }
        }
    }

    fn find(&self, name: &ModelName) -> Result<Profile, Failure> {
        let vendor = name.vendor.as_deref().unwrap_or_default();
        Ok(model::find(
            &self.declared.profiles,
            &self.snapshot.rows,
            vendor,
            &name.model,
        )?)
    }

    fn stored(&self, name: &ModelName) -> Result<Profile, Failure> {
        let profile = self.find(name)?;
        if profile.revision == 0 {
            let sentence = "nothing is declared of this model; see `ward model list`";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
        Ok(profile)
    }

    fn list(&self) -> ModelList<'_> {
        ModelList(model::list(&self.declared.profiles, &self.snapshot.rows))
    }

    fn listed(&self, profile: Profile) -> ListedModel<'_> {
        ListedModel {
            devices: model::devices(&profile, &self.snapshot.rows),
            profile,
        }
    }
}
