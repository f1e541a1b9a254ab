//! Standing answers: "this product of that vendor is not ours" (ADR 0119).
//!
//! One is a decision about a product, for models that the inventory has when it is given. It
//! answers the questions that this product raises, also in later advisories, and hides no finding.

use std::collections::{BTreeMap, BTreeSet};

use advisories::ListedProduct;
use collector_api::v1::Finding;
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::Snapshot;
use inventory::documents::{Named, check_length, load};
use inventory::limits::TEXT_BYTES_MAX;
use kms_client::Client;
use serde::Serialize;

use crate::decide::{Choice, Scope, check, class_of, select};
use crate::decision::{Decision, Outcome, StandingProduct, Who};
use crate::documents::write;
use crate::evaluation::described_device;
use crate::limits::STANDING_PRODUCTS_MAX;

/// A standing answer that is in force.
#[derive(Debug, Clone, Serialize)]
pub struct StandingAnswer {
    /// Such as `S-3fa9c1d207be`.
    pub id: String,
    pub product: StandingProduct,
    /// For how many models it holds.
    pub models: usize,
    pub reason: String,
    pub author: String,
    pub written_ms: u64,
    #[serde(skip)]
    members: BTreeSet<Who>,
}

/// The models that the inventory has.
pub struct OwnModels(BTreeSet<Who>);

/// What a standing answer would be about.
struct Plan {
    /// By their ids.
    products: BTreeMap<String, StandingProduct>,
    members: BTreeSet<Who>,
}

impl OwnModels {
    #[must_use]
    pub fn of(inventory: &Snapshot) -> Self {
        let rows = inventory.rows.iter().filter(|row| row.is_in_service());
        let mut models = BTreeSet::from_iter(rows.map(|row| class_of(&described_device(row))));
        models.retain(|who| matches!(who, Who::Model { .. }));
        Self(models)
    }

    /// Whether the whole finding can get a standing answer.
    #[must_use]
    pub fn permit_answer(&self, finding: &Finding) -> bool {
        self.plan(finding, &choice(Scope::Finding, "")).is_ok()
    }

    fn plan(&self, finding: &Finding, choice: &Choice) -> Result<Plan, Error> {
        let chosen = select(finding, choice)?;
        let listed = chosen.iter().flat_map(|on| &on.products);
        let products = BTreeMap::from_iter(listed.map(StandingProduct::of).map(|it| (it.id(), it)));
        if chosen.iter().any(|on| on.products.is_empty()) || products.len() > STANDING_PRODUCTS_MAX
        {
            return Err(Error::invalid(format!(
                "{} has no standing answer, since its advisory names a model of yours, or not \
                 just a few products; give another answer, or answer for some of its models",
                finding.id()
            )));
        }

        let mut members = BTreeSet::from_iter(chosen.iter().map(|on| class_of(on)));
        if !matches!(choice.scope, Scope::Models(_)) {
            for product in products.values() {
                check_is_foreign(product, &self.0)?;
            }
            members.extend(self.0.iter().cloned());
        }
        Ok(Plan { products, members })
    }
}

fn choice(scope: Scope, reason: &str) -> Choice {
    Choice {
        outcome: Outcome::AnotherProduct,
        until_ms: 0,
        owner: String::new(),
        reason: reason.to_owned(),
        scope,
    }
}

/// Gives a standing answer about each product that raises the question `finding` on the devices of
/// `scope`, and returns these products. It holds for the models of `scope`, or else for all.
///
/// # Errors
///
/// As [`decide`](crate::decide); `INVALID_ARGUMENT` also if no product raises the question, or
/// the inventory has one that does.
pub async fn add(
    client: &Client,
    inventory: &Snapshot,
    finding: &Finding,
    scope: Scope,
    reason: &str,
) -> Result<Vec<StandingProduct>, Error> {
    if matches!(scope, Scope::Devices(_)) {
        let message = "a standing answer is about models; name no single device";
        return Err(Error::invalid(message));
    }

    let choice = choice(scope, reason);
    check(finding, &choice, 0)?;
    let Plan { products, members } = OwnModels::of(inventory).plan(finding, &choice)?;

    // Each is tried even if one waits for a second operator, so that all can be approved at once.
    let mut waiting = None;
    for product in products.values() {
        match store(client, product, &members, Outcome::AnotherProduct, reason).await {
            Err(error) if error.reason() == Reason::ApprovalRequired => waiting = Some(error),
            stored => stored?,
        }
    }
    waiting.map_or(Ok(products.into_values().collect()), Err)
}

fn check_is_foreign(product: &StandingProduct, models: &BTreeSet<Who>) -> Result<(), Error> {
    let listed = ListedProduct {
        vendor: product.vendor.clone(),
        name: product.name.clone(),
    };
    for who in models {
        if let Who::Model { vendor, model } = who
            && listed.has_model(vendor, model)
        {
            return Err(Error::invalid(format!(
                "{product} is in your inventory, as {model}; answer that the devices in question \
                 are another product, or answer for some models"
            )));
        }
    }
    Ok(())
}

/// Those that are in force, by vendor and product.
///
/// # Errors
///
/// As [`Client::list_documents`].
pub async fn list(client: &Client) -> Result<Vec<StandingAnswer>, Error> {
    let (decisions, _) = load(client, DocumentKind::Decision).await?;
    Ok(in_force(decisions))
}

/// Withdraws one for all its models, and returns it.
///
/// # Errors
///
/// `INVALID_ARGUMENT` without a reason, or if none has this id; `DENIED`; `APPROVAL_REQUIRED`.
pub async fn withdraw(client: &Client, id: &str, reason: &str) -> Result<StandingAnswer, Error> {
    check_length("reason", reason, TEXT_BYTES_MAX)?;
    if reason.trim().is_empty() {
        return Err(Error::invalid("a decision needs a reason"));
    }

    let mut all = list(client).await?.into_iter();
    let answer = all
        .find(|it| it.id.eq_ignore_ascii_case(id))
        .ok_or_else(|| {
            Error::invalid(
                "no standing answer has this id; `ward finding standing list` shows them",
            )
        })?;
    let StandingAnswer {
        product, members, ..
    } = &answer;
    store(client, product, members, Outcome::Withdrawn, reason).await?;
    Ok(answer)
}

async fn store(
    client: &Client,
    product: &StandingProduct,
    members: &BTreeSet<Who>,
    outcome: Outcome,
    reason: &str,
) -> Result<(), Error> {
    let document = |members: &[&Who]| Decision {
        owner: client.id().id().to_owned(),
        reason: reason.trim().to_owned(),
        ..Decision::standing(product, members, outcome)
    };
    let members = Vec::from_iter(members);
    write(client, DocumentKind::Decision, &members, document).await?;
    Ok(())
}

/// `decisions` has the oldest first. A large answer has several documents.
fn in_force(decisions: Vec<Named<Decision>>) -> Vec<StandingAnswer> {
    let mut by_id = BTreeMap::<String, StandingAnswer>::new();
    for Named { stored, .. } in decisions {
        let decision = stored.value;
        let Some(product) = decision.product else {
            continue;
        };
        let named = decision.targets.into_iter().map(|target| target.who);

        if decision.outcome == Outcome::Withdrawn {
            let members = by_id.get_mut(&decision.subject).map(|it| &mut it.members);
            if let Some(members) = members {
                *members = &*members - &BTreeSet::from_iter(named);
            }
            continue;
        }

        let earlier = by_id.remove(&decision.subject).map(|it| it.members);
        let answer = StandingAnswer {
            id: decision.subject.clone(),
            product,
            models: 0,
            reason: decision.reason,
            author: stored.author,
            written_ms: stored.written_ms,
            members: earlier.into_iter().flatten().chain(named).collect(),
        };
        by_id.insert(decision.subject, answer);
    }

    let mut all = Vec::from_iter(by_id.into_values().filter(|it| !it.members.is_empty()));
    for answer in &mut all {
        answer.models = answer.members.len();
    }
    all.sort_by_cached_key(|it| [&it.product.vendor, &it.product.name].map(|it| it.to_lowercase()));
    all
}
