//! Reads from the cluster what findings depend on: the inventory, routes, and documents.

use std::sync::Arc;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use findings::Decisions;
use findings::assignment::Assignments;
use findings::evaluation::{Controls, DestroyedObjects, Vlans};
use findings::patch::Patches;
use firmware::Approved;
use inventory::documents::load;
use inventory::{Declared, Profiles};
use kms_client::Client;
use kms_client::kmip::DescribeKmipRequest;
use segments::limits::ORDER_DECISION_WAIT;
use segments::load_plan;

use super::view::Routes;

/// What people have declared and decided.
pub(crate) struct Declarations {
    pub(crate) declared: Declared,
    /// Newer than the directory's, which follows only the devices closely.
    pub(crate) routes: Arc<Routes>,
    pub(crate) decisions: Decisions,
    pub(crate) patches: Patches,
    pub(crate) assignments: Assignments,
    /// Documents that this version cannot read.
    pub(crate) unreadable: usize,
    pub(crate) controls: Controls,
    /// Why a part of `controls` is missing; sentences for people.
    pub(crate) warnings: Vec<String>,
}

impl Declarations {
    /// Reads all of it or nothing: without its decisions, a finding would be reopened.
    pub(crate) async fn read(client: &Client) -> Result<Self, Error> {
        let read = futures::future::try_join5(
            client.list_devices(),
            client.list_all_routes(None),
            futures::future::try_join(load(client, DocumentKind::Class), Profiles::load(client)),
            load(client, DocumentKind::Absence),
            futures::future::try_join(
                load(client, DocumentKind::Decision),
                load(client, DocumentKind::Patch),
            ),
        );
        let read = Box::pin(read)
            .await
            .map_err(|error| describe(client, &error));
        let (devices, all_routes, (classes, profiles), absences, (decisions, patches)) = read?;
        let (routes, reverse_routes, groups) = all_routes;
        let mut declarations = Self {
            unreadable: classes.1 + profiles.unreadable + decisions.1 + patches.1,
            routes: Arc::new(Routes::with_groups(routes.clone(), groups.clone())),
            declared: Declared {
                devices,
                profiles,
                groups,
                routes: routes.routes,
                reverse_routes,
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
            assignments: Assignments::default(),
            controls: Controls::default(),
            warnings: Vec::new(),
        };
        Box::pin(declarations.read_controls(client)).await?;
        Ok(declarations)
    }

    /// Whether an order is so new that the addresses which it spares may not be stored yet.
    pub(crate) fn has_new_order(&self) -> bool {
        let now_ms = sys::clock::wall_ms();

        self.declared.devices.iter().any(|device| {
            let age_ms = now_ms.abs_diff(device.containment.ordered_ms);
            u128::from(age_ms) < ORDER_DECISION_WAIT.as_millis()
        })
    }

    async fn read_controls(&mut self, client: &Client) -> Result<(), Error> {
        let (plan, firmware, secrets, documents, assignments) = futures::join!(
            load_plan(client, &self.declared),
            Approved::load(client),
            client.list_secrets("device/"),
            load(client, DocumentKind::Device),
            Assignments::load(client)
        );
        let (assignments, unreadable) = assignments.map_err(|error| describe(client, &error))?;
        self.assignments = assignments;
        self.unreadable += unreadable;

        let documents = self.optional(client, "MDS2 answers", documents)?;
        let services = self.declared.services.iter();
        let upstreams = services.map(|(it, _)| (it.name.clone(), it.upstream.clone()));
        self.controls = Controls {
            upstreams: upstreams.collect(),
            segments: self.optional(client, "segments", plan)?,
            firmware: self.optional(client, "firmware", firmware)?,
            secrets: self.optional(client, "the ages of passwords", secrets)?,
            has_device_documents: documents.is_some(),
            vlans: None,
            kmip: None,
        };
        let (documents, unreadable) = documents.unwrap_or_default();
        let named = documents.into_iter().map(|it| (it.name, it.stored));
        self.declared.documents = named.collect();
        self.unreadable += unreadable;

        // The same policy permits both, and one warning is enough.
        if self.controls.segments.is_some() {
            let vlans = Box::pin(Vlans::load(client, &self.declared)).await;
            self.controls.vlans = self.optional(client, "VLANs", vlans)?;
        }
        if self.controls.secrets.is_some() {
            self.controls.kmip = self.read_kmip(client).await?;
        }
        Ok(())
    }

    async fn read_kmip(&mut self, client: &Client) -> Result<Option<DestroyedObjects>, Error> {
        match kms_client::kmip::call(client, DescribeKmipRequest {}).await {
            // Such nodes have no objects, so nothing is missing.
            Err(error) if error.reason() == Reason::VersionNewer => Ok(None),
            read => self.optional(client, "KMIP", read.map(DestroyedObjects::new)),
        }
    }

    /// `None` for what an earlier version's policy does not permit, or its nodes do not have. That
    /// lasts, and must not stop the other rules.
    fn optional<T>(
        &mut self,
        client: &Client,
        what: &str,
        read: Result<T, Error>,
    ) -> Result<Option<T>, Error> {
        match read {
            Ok(value) => Ok(Some(value)),
            Err(error) if LASTING.contains(&error.reason()) => {
                let why = format!("{}{}", error.message(), advice(client, &error));
                self.warnings
                    .push(format!("Findings about {what} are missing: {why}."));
                Ok(None)
            }
            Err(error) => Err(describe(client, &error)),
        }
    }
}

/// Why a reading fails until the collector is registered again, or the nodes are upgraded.
pub(super) const LASTING: [Reason; 3] = [
    Reason::Denied,
    Reason::InvalidArgument,
    Reason::VersionNewer,
];

fn describe(client: &Client, error: &Error) -> Error {
    let advice = advice(client, error);
    let text = format!("the collector cannot read devices and decisions ({error}){advice}");
    Error::new(Reason::Unavailable, text)
}

pub(super) fn advice(client: &Client, error: &Error) -> String {
    if error.reason() != Reason::Denied {
        return String::new();
    }
    let id = client.id();
    format!(
        "; register it again: ward collector register HOST:PORT --id {}, with any --audit it had",
        id.id()
    )
}
