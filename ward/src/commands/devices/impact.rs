//! Before a containment: what stops, and whom to call. A script reads nothing and is not asked.

use std::collections::BTreeMap;

use common::text::first_of;
use inventory::{Impact, Notice};
use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder};
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::confirm;
use crate::containment::order::CLUSTER_WAIT;
use crate::error::{Failure, Reason};
use crate::known_device::with_nearest;
use crate::notices::{print_notices, print_plain};
use crate::output::{Output, print, print_note, prompt};

/// At a terminal, prints the effect of an order. Returns whether a person must confirm it. What
/// cannot be read quickly does not hold the order up.
pub(super) async fn announce(client: &Client, ids: &[String], order: &ContainOrder) -> bool {
    if !confirm::is_at_terminal() || order.level < ContainLevel::Restrict {
        return false;
    }
    let loaded = tokio::time::timeout(CLUSTER_WAIT, Box::pin(Impact::load(client, ids, order)));
    let Ok(Ok((impacts, notices))) = loaded.await else {
        print_note("what stops and whom to call could not be read");
        return false;
    };
    for notice in notices {
        if notice != Notice::NoCollector {
            print_plain(notice.to_string());
        }
    }
    for impact in impacts.values() {
        print_plain(impact.sentences.join(" "));
    }
    impacts.values().any(|impact| impact.needs_confirmation)
}

pub(super) fn confirm(ids: &[String]) -> Result<(), Failure> {
    let ids = first_of(ids, 5);
    let answer = prompt(&format!("Contain {}? [y/N] ", visible_value(&ids)))?;
    match &*answer.trim().to_lowercase() {
        "y" | "yes" => Ok(()),
        _ => Err(Failure::new(Reason::INTERRUPTED, "nothing was contained")),
    }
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
