//! `ward cluster confirm-time`.

use clap::Args;
use common::reason::Reason as KmsReason;
use common::time::{parse_rfc3339, rfc3339_or_unknown};
use serde::Serialize;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::{Output, print};
use crate::time::local;

/// What time it is.
#[derive(Args, Debug)]
pub(crate) struct ConfirmTimeArguments {
    /// The present time, such as 2027-03-01T09:30:00Z [default: this host's clock].
    #[arg(value_name = "TIME", value_parser = parse_time)]
    time_ms: Option<u64>,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// Tells nodes, core gateways and the collector that it really is so late.
pub(crate) async fn run(
    global: &GlobalOptions,
    arguments: ConfirmTimeArguments,
) -> Result<(), Failure> {
    let client = client(global)?;
    let time_ms = arguments.time_ms.unwrap_or_else(sys::clock::wall_ms);
    if let Some(dialog) = Dialog::open().filter(|_| !arguments.yes) {
        for sentence in client.cluster_report().await?.postponed {
            dialog.show(format_args!("postponed: {sentence}"));
        }
        dialog.show(format_args!(
            "After this, what is due by {} is destroyed or deleted for ever. Compare that time \
             with a clock that does not use your time server.",
            local(time_ms)
        ));
        if dialog.prompt("To confirm it, type yes: ")? != "yes" {
            let sentence = "the time was not confirmed";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }
    }
    let confirmed = rfc3339_or_unknown(time_ms);
    client.confirm_time(time_ms).await.map_err(|error| {
        let failure = Failure::from(error);
        // The clock would give the repetition another time than the approved one.
        if failure.reason().is(KmsReason::ApprovalRequired) {
            return failure.and(format_args!(
                "name its time: `ward cluster confirm-time {confirmed}`"
            ));
        }
        failure
    })?;
    print(global.format(), &ConfirmedView { confirmed })
}

fn parse_time(text: &str) -> Result<u64, &'static str> {
    parse_rfc3339(text).ok_or("write a time with its zone, such as 2027-03-01T09:30:00Z")
}

#[derive(Serialize)]
struct ConfirmedView {
    confirmed: String,
}

impl Output for ConfirmedView {
    fn text(&self) -> String {
        format!(
            "the time is confirmed up to {}; `ward cluster status` shows what stays postponed\n",
            self.confirmed
        )
    }
}
