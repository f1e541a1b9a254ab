//! `ward seal status`.

use common::status::Status;
use kms_client::Client;
use kms_client::model::{Seal, SealKind, Seals};
use serde::Serialize;

use super::rotation::summary;
use crate::arguments::GlobalOptions;
use crate::error::Failure;
use crate::node_names::NodeNames;
use crate::output::{Output, print};
use crate::text::Table;
use crate::time::shown;

pub(super) async fn run(global: &GlobalOptions, client: &Client) -> Result<(), Failure> {
    let names = NodeNames::load(&global.data_dir)?;
    let seals = client.list_seals().await?;
    print(global.format(), &SealsView { seals, names })
}

/// What opens a seal, such as `3 of 5 shares`.
pub(super) fn description(seal: &Seal) -> String {
    match (seal.threshold.zip(seal.count), &seal.key_label) {
        (Some((threshold, count)), _) => format!("{threshold} of {count} shares"),
        (None, Some(label)) => format!("PKCS#11 key {label}"),
        (None, None) => format!("{} seal", seal.kind.as_str()),
    }
}

#[derive(Serialize)]
struct SealsView {
    #[serde(flatten)]
    seals: Seals,
    #[serde(skip)]
    names: NodeNames,
}

impl SealsView {
    fn row(&self, seal: &Seal) -> [String; 4] {
        let opens_at = match (seal.kind == SealKind::Shares, &*seal.opens_at) {
            (true, _) => Status::unknown("needs people"),
            (false, []) => Status::bad("no node", ""),
            (false, nodes) => Status::observed_now(self.names.list(nodes)),
        };
        let proved = match (seal.pending, seal.proved_ms) {
            (true, _) => "pending: opens nothing".to_owned(),
            (false, Some(proved_ms)) => shown(proved_ms),
            (false, None) => "never".to_owned(),
        };
        [
            seal.name.clone(),
            description(seal),
            opens_at.to_string(),
            proved,
        ]
    }
}

impl Output for SealsView {
    fn text(&self) -> String {
        let mut table = Table::new(&["SEAL", "OPENS WITH", "OPENS AT", "PROVED"]);
        for seal in &self.seals.seals {
            table.row(self.row(seal));
        }
        let ring = summary(&self.seals.key_ring, &self.names);
        let mut text = format!("{}\n{ring}\n", table.text());
        if !self.seals.unreachable.is_empty() {
            let nodes = self.names.list(&self.seals.unreachable);
            text += &format!("no answer from {nodes}\n");
        }
        text
    }
}
