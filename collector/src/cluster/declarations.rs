//! Reads from the cluster what findings depend on: inventory, routes, classes, decisions, patches.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use findings::patch::Patches;
use findings::{Decisions, load};
use inventory::Declared;
use kms_client::Client;

/// What people have declared and decided.
pub(crate) struct Declarations {
    pub(crate) declared: Declared,
    pub(crate) decisions: Decisions,
    pub(crate) patches: Patches,
    /// Documents that this version cannot read.
    pub(crate) unreadable: usize,
}

impl Declarations {
    /// Reads all of it or nothing: without its decisions, a finding would be reopened.
    pub(crate) async fn read(client: &Client) -> Result<Self, Error> {
        let read = futures::future::try_join5(
            client.list_devices(),
            client.list_routes(None),
            load(client, DocumentKind::Class),
            load(client, DocumentKind::Absence),
            futures::future::try_join(
                load(client, DocumentKind::Decision),
                load(client, DocumentKind::Patch),
            ),
        );
        let read = Box::pin(read)
            .await
            .map_err(|error| describe(client, &error));
        let (devices, routes, classes, absences, (decisions, patches)) = read?;
        Ok(Self {
            unreadable: classes.1 + decisions.1 + patches.1,
            declared: Declared {
                devices,
                routes: routes.routes,
                services: routes.services,
                classes: classes
                    .0
                    .into_iter()
                    .map(|it| (it.name, it.stored))
                    .collect(),
                absences: absences
                    .0
                    .into_iter()
                    .map(|it| (it.name, it.stored))
                    .collect(),
                ..Declared::default()
            },
            decisions: Decisions::new(decisions.0),
            patches: Patches::new(patches.0),
        })
    }
}

fn describe(client: &Client, error: &Error) -> Error {
    let mut text = format!("the collector cannot read devices and decisions ({error})");
    if error.reason() == Reason::Denied {
        let id = client.id();
        text += &format!(
            "; register it again: ward collector register HOST:PORT --id {}",
            id.id()
        );
    }
    Error::new(Reason::Unavailable, text)
}
