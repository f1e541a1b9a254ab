//! `ward finding standing`, and what the answer `not-ours` prints.

use clap::Subcommand;
use findings::standing::{self, StandingAnswer};
use findings::{Findings, StandingProduct};
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use super::values::day;
use crate::error::Failure;
use crate::listing::count_line;
use crate::output::{Format, Output, print, print_note};
use crate::text::Table;

/// What to do with standing answers.
#[derive(Debug, Subcommand)]
pub(crate) enum StandingVerb {
    /// List the products that are not the hospital's, by `ward finding answer … not-ours`.
    List,
    /// Withdraw one, so that its questions open again.
    Withdraw {
        /// As `ward finding standing list` shows it.
        id: String,
        /// Why; stored with the withdrawal.
        #[arg(long, value_name = "WHY")]
        reason: String,
    },
}

/// The standing answers that one question has got.
#[derive(Serialize)]
pub(super) struct Given {
    pub(super) finding: String,
    pub(super) products: Vec<StandingProduct>,
}

#[derive(Serialize)]
#[serde(transparent)]
struct Listed(Vec<StandingAnswer>);

#[derive(Serialize)]
#[serde(transparent)]
struct Withdrawn(StandingAnswer);

pub(super) async fn run(
    client: &Client,
    format: Format,
    verb: StandingVerb,
) -> Result<(), Failure> {
    let StandingVerb::Withdraw { id, reason } = verb else {
        return print(format, &Listed(standing::list(client).await?));
    };

    let withdrawn = standing::withdraw(client, &id, &reason).await?;
    let applied = async { Findings::connect(client).await?.all().await };
    if let Err(error) = Box::pin(applied).await {
        print_note(format_args!(
            "It is stored, and applies when the collector is back ({error})."
        ));
    }
    print(format, &Withdrawn(withdrawn))
}

impl Output for Given {
    fn text(&self) -> String {
        let lines = self.products.iter().map(|product| {
            let name = visible_value(&product.to_string()).into_owned();
            let id = product.id();
            format!(
                "{}: {name} is not ours, also in later advisories ({id})\n",
                self.finding
            )
        });
        lines.collect()
    }
}

impl Output for Listed {
    fn text(&self) -> String {
        if self.0.is_empty() {
            return "No standing answers.\n".to_owned();
        }

        let mut table = Table::new(&["ID", "VENDOR", "PRODUCT", "MODELS", "DAY", "BY", "REASON"]);
        for answer in &self.0 {
            table.row([
                answer.id.clone(),
                answer.product.vendor.clone(),
                answer.product.name.clone(),
                answer.models.to_string(),
                day(answer.written_ms),
                answer.author.clone(),
                answer.reason.clone(),
            ]);
        }
        table.text() + &count_line(self.0.len(), self.0.len(), "standing answer")
    }
}

impl Output for Withdrawn {
    fn text(&self) -> String {
        let product = self.0.product.to_string();
        format!(
            "The answer about {} is withdrawn.\n",
            visible_value(&product)
        )
    }
}
