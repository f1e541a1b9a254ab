//! `ward kmip list` and `show`.

use clap::Args;
use kmip::listing::{ListedObject, objects};
use kms_client::Client;
use serde::Serialize;

use crate::error::Failure;
use crate::output::{Format, Output, print};
use crate::text::Table;
use crate::time::shown;

#[derive(Args, Debug)]
pub(crate) struct ListArguments {
    /// The scope; `ward kmip status` shows them.
    #[arg(long, value_name = "SCOPE")]
    scope: String,
    /// Only those that are destroyed, with who did it and from when they can be erased.
    #[arg(long)]
    destroyed: bool,
}

#[derive(Args, Debug)]
pub(crate) struct ShowArguments {
    /// Its unique identifier.
    #[arg(value_name = "ID", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    id: String,
    /// Its scope.
    #[arg(long, value_name = "SCOPE")]
    scope: String,
}

pub(super) async fn list(
    client: &Client,
    format: Format,
    arguments: &ListArguments,
) -> Result<(), Failure> {
    let mut all = objects(client, &arguments.scope, None).await?;
    if !arguments.destroyed {
        return print(format, &ObjectList(all));
    }

    all.retain(|object| object.destruction.is_some());
    print(format, &DestroyedList(all))
}

pub(super) async fn show(
    client: &Client,
    format: Format,
    arguments: &ShowArguments,
) -> Result<(), Failure> {
    let found = objects(client, &arguments.scope, Some(&arguments.id)).await?;
    found
        .into_iter()
        .try_for_each(|object| print(format, &ObjectView(object)))
}

#[derive(Serialize)]
struct ObjectList(Vec<ListedObject>);

#[derive(Serialize)]
struct DestroyedList(Vec<ListedObject>);

#[derive(Serialize)]
struct ObjectView(ListedObject);

impl Output for ObjectList {
    fn text(&self) -> String {
        let mut table = Table::new(&["ID", "KIND", "STATE", "CREATED", "LAST USE", "NAME"]);
        for object in &self.0 {
            table.row([
                object.id.clone(),
                object.kind.to_owned(),
                object.state.to_owned(),
                shown(object.created_ms),
                last_use(object),
                object.names.join(", "),
            ]);
        }
        table.text()
    }
}

impl Output for DestroyedList {
    fn text(&self) -> String {
        let mut table = Table::new(&["ID", "DESTROYED", "BY", "ERASABLE", "LAST USE", "NAME"]);
        for object in &self.0 {
            let Some(destruction) = &object.destruction else {
                continue;
            };
            table.row([
                object.id.clone(),
                shown(destruction.destroyed_ms),
                destruction.by.clone(),
                shown(destruction.erasable_ms),
                last_use(object),
                object.names.join(", "),
            ]);
        }
        table.text()
    }
}

impl Output for ObjectView {
    fn text(&self) -> String {
        let object = &self.0;
        let mut text = format!(
            "id: {}\nkind: {}\nstate: {}\ncreated: {} by {}\nlast use: {}\n",
            object.id,
            object.kind,
            object.state,
            shown(object.created_ms),
            object.created_by,
            last_use(object),
        );
        if let Some(destruction) = &object.destruction {
            text += &format!(
                "destroyed: {} by {}\nerasable: from {}\n",
                shown(destruction.destroyed_ms),
                destruction.by,
                shown(destruction.erasable_ms)
            );
        }

        let mut table = Table::new(&["ATTRIBUTE", "INDEX", "VALUE"]);
        for it in &object.attributes {
            table.row([it.name.clone(), it.index.to_string(), it.value.clone()]);
        }
        format!("{text}\n{}", table.text())
    }
}

/// A use is not recorded while the cluster cannot write, so it is never called "never".
fn last_use(object: &ListedObject) -> String {
    object
        .last_use_ms
        .map_or_else(|| "none known".to_owned(), shown)
}
