//! Imports a list of devices. The page sends the file for each preview, and again to import it.

use std::collections::HashSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use common::error::Error;
use common::reason::Reason;
use inventory::day::DateOrder;
use inventory::import::{
    self, ListedValue, MappedFile, Overwrite, Plan, StoredMappings, implied_field,
};
use inventory::{Declared, Snapshot};
use kms_client::Client;
use segments::care;
use serde::{Deserialize, Serialize};
use spreadsheet::{Charset, Options};
use tokio::sync::Mutex;

use super::seen;
use crate::exchange::{self, Request, Response};
use crate::session::Session;
use crate::state::State;

#[derive(Deserialize)]
struct ImportRequest {
    change: Import,
}

#[derive(Deserialize)]
struct Import {
    file: File,
    enroll: bool,
    any_version: bool,
    overwrite: bool,
    /// The devices of life support for which the person takes a lower criticality.
    #[serde(default)]
    lower: Vec<String>,
    /// That of the preview which the person confirms; `None` to get a preview.
    digest: Option<String>,
}

#[derive(Default, Deserialize)]
struct File {
    base64: String,
    /// Empty unless the person has stated it, as is `sheet`.
    encoding: String,
    sheet: String,
    date_order: Option<DateOrder>,
    /// The columns to which the person gave another field.
    corrections: Vec<(String, String)>,
    /// The column, the value and the meaning that the person gave it.
    #[serde(default)]
    answers: Vec<(String, String, String)>,
}

#[derive(Default, Serialize)]
struct Answer {
    columns: Vec<Column>,
    /// Those that are unknown, or whose meaning a person has given.
    values: Vec<ListedValue>,
    #[serde(flatten)]
    plan: Plan,
    /// How the file was read, the rows that `plan` lacks, and the sum of all rows.
    account: Vec<String>,
    digest: String,
    warnings: Vec<String>,
    /// Why this mapping cannot be used, or the import is incomplete.
    failure: Option<String>,
}

#[derive(Serialize)]
struct Column {
    name: String,
    target: String,
    /// What it is read for if it is no field, such as `status`.
    implied: Option<&'static str>,
    example: String,
}

pub(super) async fn respond(
    state: &State,
    session: &Session,
    request: &Request,
) -> Result<Response, Error> {
    let client = state.actor(session)?.client.with_own_warnings();
    let ImportRequest { mut change } = request.json()?;
    let mut answer = Answer::default();
    let stored = StoredMappings::load(&client).await.unwrap_or_else(|error| {
        let warning = format!("the columns of earlier imports are not known: {error}");
        answer.warnings.push(warning);
        StoredMappings::default()
    });
    let file = std::mem::take(&mut change.file);
    let file = read_in_turn(move || file.parse(stored)).await?;
    answer.columns = columns(&file);
    let imported = Box::pin(change.run(state, &client, &file, &mut answer)).await;
    let unsaved = client.take_backup_warning();
    answer.warnings.extend(unsaved.map(|it| it.to_string()));

    if change.digest.is_some() {
        state.cache.read_after_change(imported.is_ok()).await;
        imported?;
    } else if let Err(error) = imported {
        // The person needs the columns to correct it.
        answer.failure = Some(error.to_string());
    }
    exchange::json(&answer)
}

impl Import {
    async fn run(
        &self,
        state: &State,
        client: &Client,
        file: &MappedFile,
        answer: &mut Answer,
    ) -> Result<(), Error> {
        let list = file.list()?;
        answer.values = list.questions().cloned().collect();

        let declared = Box::pin(Declared::load(client)).await?;
        file.check_readable(&declared)?;
        let snapshot = Snapshot::join(&declared, &state.cache.get()?.observed);
        let notices = snapshot.notices.iter().map(ToString::to_string);
        answer.warnings.extend(notices);
        let overwrite = Overwrite {
            version: self.any_version,
            identity: self.overwrite,
            lower: &self.lower,
        };
        let mut plan = Plan::new(&snapshot, &list.records, overwrite);
        answer.digest = self.digest_of(&plan)?;
        if let Some(confirmed) = &self.digest {
            if *confirmed != answer.digest {
                let message = "nothing was imported: devices have changed since the preview";
                return Err(Error::new(Reason::Conflict, message));
            }
            if let Err(error) = file.store_mapping(client).await {
                let warning = format!("the columns are not stored for the next import: {error}");
                answer.warnings.push(warning);
            }
            answer
                .warnings
                .extend(care::guard_import(client, &plan, self.enroll).await?.0);
            let written = Box::pin(import::apply(client, &declared, &mut plan, self.enroll)).await;
            let incomplete = |it| format!("the import is incomplete, and can be repeated: {it}");
            answer.failure = written.err().map(incomplete);
        }
        let planned: HashSet<_> = plan.rows.iter().map(|row| row.line).collect();
        let account = list.account(&plan, self.enroll);
        answer.account = account.lines(|line| planned.contains(&line));
        answer.plan = plan;
        Ok(())
    }

    /// Of all that would be written.
    fn digest_of(&self, plan: &Plan) -> Result<String, Error> {
        let rows = plan.rows.iter();
        let rows: Vec<_> = rows
            .map(|it| (&it.device, it.outcome, &it.changes))
            .collect();
        let text = serde_json::to_string(&(self.enroll, rows)).map_err(|error| {
            Error::new(Reason::Internal, "cannot write the preview").with_source(error)
        })?;
        Ok(seen::encode(&text))
    }
}

/// A small workbook can unpack to hundreds of megabytes, so files are read one after the other.
pub(super) async fn read_in_turn(
    read: impl FnOnce() -> Result<MappedFile, Error> + Send + 'static,
) -> Result<MappedFile, Error> {
    static UNPACKING: Mutex<()> = Mutex::const_new(());

    let turn = UNPACKING.lock().await;
    let read = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        read()
    });
    read.await.map_err(|error| {
        Error::new(Reason::Internal, "the file could not be read").with_source(error)
    })?
}

impl File {
    fn parse(&self, stored: StoredMappings) -> Result<MappedFile, Error> {
        let bytes = STANDARD.decode(&self.base64);
        let bytes = bytes.map_err(|_| Error::invalid("the file is damaged; choose it again"))?;
        let stated = |text: &str| Some(text.trim().to_owned()).filter(|it| !it.is_empty());
        let charset = stated(&self.encoding).map(|it| it.parse::<Charset>());
        let charset = charset.transpose();
        let options = Options {
            charset: charset.map_err(|error| Error::invalid(error.to_string()))?,
            sheet: stated(&self.sheet),
        };
        let mut corrections = Vec::new();
        for (column, target) in &self.corrections {
            corrections.push((column.clone(), target.parse()?));
        }

        let mut file = MappedFile::read(&bytes, &options, stored, &corrections)?;
        file.mapping.date_order = self.date_order;
        for (column, value, meaning) in &self.answers {
            file.mapping.answer(column, value, meaning.parse()?)?;
        }

        Ok(file)
    }
}

fn columns(file: &MappedFile) -> Vec<Column> {
    let all = file.mapping.columns().iter().enumerate();
    let all = all.map(|(index, (name, target))| Column {
        name: name.clone(),
        target: target.to_string(),
        implied: implied_field(name),
        example: file.example(index),
    });
    all.collect()
}
