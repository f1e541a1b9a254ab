//! `ward seal` and `ward unseal` without arguments: stops and resumes all use of keys.

use kms_client::Client;
use kms_client::kmip::{DescribeKmipRequest, call};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::confirm::confirm_seal;
use crate::cut_off::CutOff;
use crate::error::Failure;
use crate::output::{Output, print, print_note};

/// Seals the cluster. At a terminal it asks, since every other noun alone only lists its commands.
pub(super) async fn seal(
    global: &GlobalOptions,
    client: &Client,
    yes: bool,
) -> Result<(), Failure> {
    if !yes {
        confirm_seal(client).await?;
    }

    let view = ManualSealView {
        sealed_by_hand: true,
        cut_off: Some(CutOff::new(client.seal_cluster_with_paths().await?)),
    };
    print(global.format(), &view)?;

    // Older nodes lack this call, and a policy may deny it.
    let kmip = call(client, DescribeKmipRequest {}).await;
    if kmip.is_ok_and(|kmip| kmip.status.is_some()) {
        print_note(format_args!(
            "warning: KMIP clients get no key now, so storage that restarts cannot open its disks"
        ));
    }
    Ok(())
}

pub(super) async fn unseal(global: &GlobalOptions, client: &Client) -> Result<(), Failure> {
    client.unseal_cluster().await?;
    let view = ManualSealView {
        sealed_by_hand: false,
        cut_off: None,
    };
    print(global.format(), &view)
}

/// The state after the command.
#[derive(Serialize)]
struct ManualSealView {
    sealed_by_hand: bool,
    /// Only after sealing.
    #[serde(skip_serializing_if = "Option::is_none")]
    cut_off: Option<CutOff>,
}

impl Output for ManualSealView {
    fn text(&self) -> String {
        let Some(cut_off) = &self.cut_off else {
            // A pipe keeps the released sentence.
            let state = match crate::screen::get() {
                Some(_) => "is now unsealed",
                None => "is not sealed by hand",
            };
            return format!("the cluster {state}: keys can be used\n");
        };

        format!(
            "the cluster is sealed: no node uses a key until `ward unseal`. Gateways continue to \
             forward; a device stops only when its offline allowance ends, or when its messages \
             must be archived and no longer can be\n{}",
            cut_off.text()
        )
    }
}
