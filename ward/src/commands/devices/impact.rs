//! Before a containment: what stops, and whom to call. A script reads nothing and is not asked.

use std::collections::BTreeMap;

use common::text::first_of;
use inventory::Impact;
use inventory::radius::quarantine_vlan;
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::containment::order::CLUSTER_WAIT;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::known_device::with_nearest;
use crate::notices::{print_notices, print_plain};
use crate::output::{Output, print};

/// At a terminal, prints the effect of an order. Returns whether a person must confirm it. What
/// cannot be read quickly does not hold the order up.
pub(super) async fn announce(client: &Client, ids: &[String], order: &ContainOrder) -> bool {
    let Some(dialog) = Dialog::open().filter(|_| order.level >= ContainLevel::Restrict) else {
        return false;
    };
    let loaded = tokio::time::timeout(CLUSTER_WAIT, Box::pin(Impact::load(client, ids, order)));
    let Ok(Ok((impacts, notices))) = loaded.await else {
        dialog.show("what stops and whom to call could not be read");
        return false;
    };
    for notice in notices {
        if !notice.is_no_collector() {
            dialog.show(visible_value(&notice.to_string()));
        }
    }
    for impact in impacts.values() {
        dialog.show(visible_value(&impact.sentences.join(" ")));
    }
    impacts.values().any(|impact| impact.needs_confirmation)
}

/// Warns of what `--include` means at a switch, before the order.
pub(super) async fn warn_of_included(client: &Client, level: ContainLevel, included: &[String]) {
    if level < ContainLevel::Isolate || included.is_empty() {
        return;
    }

    if let Some(vlan) = quarantine_vlan(client).await.filter(|vlan| *vlan != 0) {
        let ids = first_of(included, 5);
        print_plain(format!(
            "warning: the quarantine VLAN {vlan} also cuts off each included device that shares \
             the switch port or box: {ids}"
        ));
    }
}

pub(super) fn confirm(ids: &[String]) -> Result<(), Failure> {
    let question = format!("Contain {}?", visible_value(&first_of(ids, 5)));
    if let Some(dialog) = Dialog::open()
        && !dialog.agrees(&question)?
    {
        return Err(Failure::new(Reason::INTERRUPTED, "nothing was contained"));
    }
    Ok(())
}

/// Prints the effect of an order that is not given.
pub(super) async fn show(
    global: &GlobalOptions,
    client: &Client,
    ids: &[String],
    order: &ContainOrder,
) -> Result<(), Failure> {
    let (impacts, notices) = match Impact::load(client, ids, order).await {
        Ok(loaded) => loaded,
        Err(error) => return Err(with_nearest(client, &ids[0], error.into()).await),
    };
    print_notices(&notices, global.format());
    let other = ids.iter().find(|id| !impacts.contains_key(*id));
    print(global.format(), &Impacts(impacts))?;
    match other {
        Some(id) => {
            let failure = Failure::new(Reason::INVALID_ARGUMENT, "it is not a device in service");
            Err(failure.of(visible_value(id)))
        }
        None => Ok(()),
    }
}

/// By device id.
#[derive(Serialize)]
#[serde(transparent)]
struct Impacts(BTreeMap<String, Impact>);

impl Output for Impacts {
    fn text(&self) -> String {
        let lines = self.0.values().map(|impact| impact.sentences.join(" "));
        let lines = lines.map(|line| format!("{}\n", visible_value(&line)));
        lines.collect::<String>() + "Nothing was changed.\n"
    }
}
