//! `ward seal` and `ward unseal` without arguments: stops and resumes all use of keys.

use kms_client::Client;
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::confirm::confirm_seal;
use crate::error::Failure;
use crate::output::{Output, print};

/// Seals the cluster. At a terminal it asks, since every other noun alone only lists its commands.
pub(super) async fn seal(
    global: &GlobalOptions,
    client: &Client,
    yes: bool,
) -> Result<(), Failure> {
    if !yes {
        confirm_seal()?;
    }
    client.seal_cluster().await?;
    let sealed_by_hand = true;
    print(global.format(), &ManualSealView { sealed_by_hand })
}

pub(super) async fn unseal(global: &GlobalOptions, client: &Client) -> Result<(), Failure> {
    client.unseal_cluster().await?;
    let sealed_by_hand = false;
    print(global.format(), &ManualSealView { sealed_by_hand })
}

/// The state after the command.
#[derive(Serialize)]
struct ManualSealView {
    sealed_by_hand: bool,
}

impl Output for ManualSealView {
    fn text(&self) -> String {
        let text = if self.sealed_by_hand {
            "the cluster is sealed: no node uses a key until `ward unseal`, and gateways \
                 follow their fail mode\n"
        } else {
            "the cluster is not sealed by hand: keys can be used\n"
        };
        text.to_owned()
    }
}
