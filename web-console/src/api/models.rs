//! The list of models, its export and import, and the description of one.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::error::Error;
use common::reason::Reason;
use inventory::day::DateOrder;
use inventory::edit::Changes;
use inventory::import::{ModelPlan, Replaced};
use inventory::model::{self, ListedModel};
use inventory::{Profile, Profiles};
use kms_client::Client;
use serde::{Deserialize, Serialize};
use spreadsheet::Options;

use super::import::read_in_turn;
use super::page::{Rows, page, record_download, record_view};
use super::seen;
use crate::exchange::{self, Request, Response};
use crate::privileges::Buttons;
use crate::session::Session;
use crate::state::State;

#[derive(Serialize)]
struct Table {
    #[serde(flatten)]
    rows: Rows<Model>,
    buttons: Buttons,
}

#[derive(Serialize)]
struct Model {
    title: String,
    profile: Profile,
    revision: u64,
    devices: usize,
}

#[derive(Deserialize)]
struct Posted<T> {
    change: T,
}

#[derive(Deserialize)]
struct Description {
    vendor: String,
    model: String,
    fields: Changes,
    revision: u64,
}

#[derive(Deserialize)]
struct Import {
    base64: String,
    date_order: Option<DateOrder>,
    /// That of the preview which the person confirms; `None` to get a preview.
    digest: Option<String>,
}

#[derive(Serialize)]
struct Imported {
    /// Their titles.
    changed: Vec<String>,
    replaced: Vec<Replaced>,
    /// How the file was read, and the rows that are left out.
    account: Vec<String>,
    digest: String,
}

pub(super) async fn table(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    record_view(state, session, None).await?;
    let current = state.cache.get()?;
    let search = request.parameter("search").to_lowercase();

    let mut models = model::list(&current.declared.profiles, &current.snapshot.rows);
    models.retain(|listed| {
        let text = listed.cells().join("\n").to_lowercase();
        search.split_whitespace().all(|term| text.contains(term))
    });
    let row = |listed: &ListedModel<'_>| Model {
        title: model::title(&listed.profile),
        profile: listed.profile.clone(),
        revision: listed.profile.revision,
        devices: listed.devices.len(),
    };
    let table = Table {
        rows: Rows::of(
            &models,
            request.number("offset"),
            request.number("limit"),
            row,
        ),
        buttons: state.actor(session)?.privileges.buttons(),
    };
    page(state, &current, table)
}

/// The file of `ward model export`.
pub(super) async fn csv(state: &State, session: &Session) -> Result<Response, Error> {
    record_download(state, session).await?;
    let current = state.cache.get()?;
    let models = model::list(&current.declared.profiles, &current.snapshot.rows);
    Ok(exchange::csv(&model::csv(&models)))
}

pub(super) async fn describe(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let Posted::<Description> { change: typed } = request.json()?;
    let client = state.actor(session)?.client;
    let profiles = Box::pin(Profiles::load(&client)).await?;
    let before = model::find(&profiles, &[], &typed.vendor, &typed.model)?;

    let stored = change(&client, &before, &typed.fields, typed.revision).await;
    show_changes(state).await;
    exchange::json(&stored?)
}

/// Changes a profile, if it still has the revision that the person saw.
pub(super) async fn change(
    client: &Client,
    before: &Profile,
    fields: &Changes,
    revision: u64,
) -> Result<(), Error> {
    if before.revision != revision {
        let message = "the model was changed meanwhile; load it again, and repeat the change";
        return Err(Error::new(Reason::Conflict, message));
    }
    model::store(client, &model::changed(before, fields)?).await
}

/// The page sends the file for the preview, and again to import it.
pub(super) async fn import(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let Posted::<Import> { change } = request.json()?;
    let client = state.actor(session)?.client;
    let bytes = STANDARD.decode(&change.base64);
    let bytes = bytes.map_err(|_| Error::invalid("the file is damaged; choose it again"))?;
    let read = move || ModelPlan::read_file(&bytes, &Options::default(), &[], change.date_order);
    let file = read_in_turn(read).await?;

    let profiles = Box::pin(Profiles::load(&client)).await?;
    let plan = ModelPlan::new(&file, &profiles, &state.cache.get()?.snapshot.rows);
    let revisions = Vec::from_iter(plan.changed.iter().map(|it| it.revision));
    let digest = seen::encode(&serde_json::json!([plan.changed, revisions]).to_string());

    if let Some(confirmed) = change.digest {
        if confirmed != digest {
            let message = "nothing was imported: models have changed since the preview";
            return Err(Error::new(Reason::Conflict, message));
        }
        let stored = store_all(&client, &plan.changed).await;
        show_changes(state).await;
        stored?;
    }
    exchange::json(&Imported {
        account: plan.account.lines(|_| false),
        changed: plan.changed.iter().map(model::title).collect(),
        replaced: plan.replaced,
        digest,
    })
}

async fn store_all(client: &Client, profiles: &[Profile]) -> Result<(), Error> {
    for profile in profiles {
        model::store(client, profile).await.map_err(|error| {
            let title = model::title(profile);
            let message =
                format!("the import has stopped at {title}, and can be repeated: {error}");
            error.reworded(message)
        })?;
    }
    Ok(())
}

/// Also after a failure, so that the page has the revisions that are stored.
async fn show_changes(state: &State) {
    state.cache.read_after_change(true).await;
    state.cache.refresh_findings().await;
}
