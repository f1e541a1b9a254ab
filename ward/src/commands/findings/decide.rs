//! `ward finding accept`, `answer` and `reopen`.

use std::str::FromStr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use common::reason::Reason;
use common::text::{counted, first_of};
use common::time::rfc3339_or_unknown;
use findings::{Choice, Decided, Findings, Outcome, Scope, decide, end_of_acceptance};
use kms_client::Client;
use sys::terminal::visible_value;

use super::values::{FindingNumber, FindingNumbers};
use crate::duration::span;
use crate::error::Failure;
use crate::output::{Format, Output, print, print_note};
use crate::time::{Period, TypedTime, local};

/// A withdrawal.
#[derive(Args, Debug)]
pub(crate) struct ReopenArguments {
    #[command(flatten)]
    finding: FindingNumber,
    #[command(flatten)]
    common: DecisionArguments,
}

/// For which devices, and why.
#[derive(Args, Debug)]
struct DecisionArguments {
    /// Why; stored with the decision.
    #[arg(long, value_name = "WHY")]
    reason: String,
    /// Only for this device; may be repeated.
    #[arg(
        long,
        value_name = "ID",
        value_delimiter = ',',
        conflicts_with = "class"
    )]
    device: Vec<String>,
    /// Also for later devices of the same class (model, or else fingerprint) and version.
    #[arg(long)]
    class: bool,
}

/// An acceptance.
#[derive(Args, Debug)]
pub(crate) struct AcceptArguments {
    #[command(flatten)]
    finding: FindingNumber,
    #[command(flatten)]
    common: DecisionArguments,
    /// When it ends: 90d, or 2027-03-31, which includes that day.
    #[arg(long, value_name = "DURATION|DATE", alias = "for")]
    until: End,
    /// Who is responsible until then [default: you].
    #[arg(long, value_name = "WHO")]
    owner: Option<String>,
}

/// An answer.
#[derive(Args, Debug)]
pub(crate) struct AnswerArguments {
    /// Such as F-7, or several: F-7,F-8,F-12.
    #[arg(value_name = "FINDING")]
    findings: FindingNumbers,
    #[command(flatten)]
    common: DecisionArguments,
    /// Whether the advisory affects the devices.
    #[arg(value_name = "ANSWER")]
    answer: Answer,
}

#[derive(Clone, Debug)]
enum End {
    After(Duration),
    At(TypedTime),
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Answer {
    #[value(alias = "yes")]
    Affected,
    #[value(aliases = ["no", "not_affected"])]
    NotAffected,
    #[value(alias = "another_product")]
    AnotherProduct,
}

/// Stores the decision, and has the collector apply it.
pub(super) async fn run(
    client: &Client,
    format: Format,
    (number, choice): (u64, Choice),
) -> Result<(), Failure> {
    let collector = Findings::connect(client).await?;
    let finding = collector.get(number).await?;
    let decided = decide(client, &finding, &choice).await.map_err(|error| {
        if error.reason() == Reason::ApprovalRequired && choice.outcome == Outcome::Accepted {
            Failure::from(error).and(format_args!(
                "on another day, repeat it with --until {}",
                rfc3339_or_unknown(choice.until_ms)
            ))
        } else {
            Failure::from(error)
        }
    })?;
    if let Err(error) = collector.get(number).await {
        print_note(format_args!(
            "It is stored, and applies when the collector is back ({error})."
        ));
    }
    print(format, &decided)
}

/// Each finding gets a decision of its own. All are tried, so that all can be approved at once.
pub(super) async fn answer(
    client: &Client,
    format: Format,
    arguments: AnswerArguments,
) -> Result<(), Failure> {
    let FindingNumbers(numbers) = arguments.findings;
    let choice = arguments.common.with(match arguments.answer {
        Answer::Affected => Outcome::Affected,
        Answer::NotAffected => Outcome::NotAffected,
        Answer::AnotherProduct => Outcome::AnotherProduct,
    });
    if let [number] = numbers[..] {
        return run(client, format, (number, choice)).await;
    }

    let mut unanswered = Vec::new();
    let mut first_reason = None;
    for number in numbers {
        if let Err(failure) = run(client, format, (number, choice.clone())).await {
            print_note(format_args!("F-{number}: {}", failure.sentence()));
            unanswered.push(format!("F-{number}"));
            first_reason.get_or_insert_with(|| failure.reason().clone());
        }
    }
    let Some(reason) = first_reason else {
        return Ok(());
    };
    let sentence = format!(
        "not answered, for the reasons above: {}",
        unanswered.join(",")
    );
    Err(Failure::new(reason, sentence))
}

impl ReopenArguments {
    pub(super) fn entered(self) -> (u64, Choice) {
        (self.finding.number, self.common.with(Outcome::Withdrawn))
    }
}

impl DecisionArguments {
    fn with(self, outcome: Outcome) -> Choice {
        let scope = match (self.class, self.device.is_empty()) {
            (true, _) => Scope::Class,
            (false, true) => Scope::Finding,
            (false, false) => Scope::Devices(self.device),
        };
        Choice {
            outcome,
            until_ms: 0,
            owner: String::new(),
            reason: self.reason,
            scope,
        }
    }
}

impl AcceptArguments {
    pub(super) fn entered(self) -> Result<(u64, Choice), Failure> {
        let now_ms = sys::clock::wall_ms();
        let mut choice = self.common.with(Outcome::Accepted);
        choice.owner = self.owner.unwrap_or_default();
        choice.until_ms = match &self.until {
            End::After(period) => end_of_acceptance(now_ms, *period),
            End::At(time) => {
                let end_ms = Period::new(None, Some(time), now_ms)?.range().end;
                // The last second of a day is shown as that day.
                if end_ms % 60_000 == 0 {
                    end_ms.saturating_sub(1_000)
                } else {
                    end_ms
                }
            }
        };
        Ok((self.finding.number, choice))
    }
}

impl FromStr for End {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let end = span(text)
            .map(Self::After)
            .or_else(|_| text.parse().map(Self::At));
        end.map_err(|_| "write a duration such as 90d, or a date such as 2027-03-31")
    }
}

impl Output for Decided {
    fn text(&self) -> String {
        let what = match self.outcome {
            Outcome::Accepted => {
                let owner = visible_value(&self.owner);
                format!(
                    "is accepted until {}, owner {owner}, on",
                    local(self.until_ms)
                )
            }
            Outcome::Affected => "is answered: the advisory affects".to_owned(),
            Outcome::NotAffected => "is answered: the advisory does not affect".to_owned(),
            Outcome::AnotherProduct => {
                "is answered: another product, in any version, on".to_owned()
            }
            Outcome::Withdrawn => "has no decision any more on".to_owned(),
        };
        let ids = &self.devices;
        let count = counted(ids.len() as u64, "device");
        let ids = first_of(ids, 5);
        let later = if !self.applies_to_later_devices {
            ""
        } else if self.outcome == Outcome::AnotherProduct {
            "; also later ones of the same kind"
        } else {
            "; also later ones of the same kind and version"
        };
        format!("{} {what} {count}: {ids}{later}\n", self.finding)
    }
}
