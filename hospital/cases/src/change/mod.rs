//! Opens and changes cases. The tool and the console share all checks of what was typed.

mod additions;
mod ending;
mod opening;
mod replacement;
mod request;

use common::error::Error;
use common::text::first_of;
use kms_client::Client;
use kms_client::model::ContainLevel;

use self::additions::Additions;
pub use self::ending::{FinalOrders, final_orders};
pub use self::opening::{Opening, open};
pub use self::request::Change;
use self::request::Context;
use crate::case::Case;
use crate::checks::store_lapses;
use crate::step::Check;
use crate::{plan, store};

/// Records a change, and returns the case with it. Its warnings name what it has replaced, and
/// hosts that were not added.
///
/// # Errors
///
/// `INVALID_ARGUMENT` if it does not fit the case; `DENIED`; `UNAVAILABLE` without a quorum, and
/// for findings without the collector.
pub async fn apply(client: &Client, id: &str, change: &Change) -> Result<Case, Error> {
    let mut context = Context {
        now_ms: sys::clock::wall_ms(),
        ..Context::default()
    };
    if let Change::Add { findings, devices } = change {
        context.additions = Box::pin(Additions::load(client, findings, devices)).await?;
    }
    if let Change::Remove { devices, .. } = change {
        Box::pin(refuse_ordered(client, id, devices)).await?;
    }
    let is_check = matches!(change, Change::Skip { step, .. } if step.parse::<Check>().is_ok());
    if is_check || matches!(change, Change::Remove { .. }) {
        Box::pin(store_lapses(client, id)).await?;
    }
    if matches!(change, Change::Take { .. })
        && let Ok(Some(plan)) = plan::load(client).await
    {
        context.team = plan.value.roles;
    }

    let author = client.id().id().to_owned();
    let mut replaced = None;
    let recorded = store::record(client, id, |case| {
        let entry = change.entry(case, &context)?;
        replaced = replacement::check(case, &entry, &author)?;
        Ok(entry)
    });
    let mut case = Box::pin(recorded).await?;

    case.warnings.extend(replaced);
    case.warnings.extend(context.additions.warnings);
    Ok(case)
}

/// A device outside the case would stay contained without anybody's notice. A revocation never
/// ends, so it is no obstacle.
async fn refuse_ordered(client: &Client, id: &str, devices: &[String]) -> Result<(), Error> {
    let mut ordered = ending::orders(client, id).await?;
    ordered.retain(|device, order| order.level != ContainLevel::Revoke && devices.contains(device));
    if ordered.is_empty() {
        return Ok(());
    }
    Err(Error::invalid(format!(
        "an order of this case is in force for {}; end it first with `ward device release ID`",
        first_of(&Vec::from_iter(ordered.keys()), 10)
    )))
}
