//! `ward finding accept`, `answer` and `reopen`.

use std::str::FromStr;
use std::time::Duration;

use clap::{Args, ValueEnum};
use collector_api::v1::{Finding, Occurrence};
use common::error::Error;
use common::reason::Reason;
use common::text::{counted, first_of};
use common::time::rfc3339_or_unknown;
use findings::{
    Choice, Decided, Findings, ModelVersion, Outcome, Scope, decide, end_of_acceptance, standing,
};
use inventory::phrases::make;
use inventory::software_version::same_version;
use inventory::{Snapshot, same_model};
use kms_client::Client;
use sys::terminal::visible_value;

use super::each;
use super::standing::Given;
use super::values::{FindingNumber, FindingNumbers, decision_text};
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
    /// Only for the devices of this model; may be repeated.
    #[arg(long, value_name = "MODEL", conflicts_with_all = ["class", "device"])]
    model: Vec<String>,
    /// With --model: only for those with this version; '' for those without one.
    #[arg(long, value_name = "VERSION", requires = "model")]
    software_version: Option<String>,
    /// Also for later devices of the same class (model, or else fingerprint) and version.
    #[arg(long)]
    class: bool,
}

/// An acceptance.
#[derive(Args, Debug)]
pub(crate) struct AcceptArguments {
    /// Such as F-31, or several: F-31,F-32.
    #[arg(value_name = "FINDING")]
    findings: FindingNumbers,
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
    /// It affects them.
    #[value(alias = "yes")]
    Affected,
    /// It does not affect them in their present version.
    #[value(aliases = ["no", "not_affected"])]
    NotAffected,
    /// It is not about their model, in any version.
    #[value(alias = "another_product")]
    AnotherProduct,
    /// The hospital does not have the product that it names. That also answers later advisories.
    #[value(alias = "not_ours")]
    NotOurs,
}

/// What a person has decided.
pub(super) struct Entered {
    numbers: Vec<u64>,
    /// Its scope depends on the finding.
    choice: Choice,
    devices: DecisionArguments,
    is_standing: bool,
}

/// Gives each finding a decision of its own, and has the collector apply them.
pub(super) async fn run(client: &Client, format: Format, entered: Entered) -> Result<(), Failure> {
    let collector = Findings::connect(client).await?;
    let mut inventory = None;
    if entered.is_standing {
        inventory = Some(Box::pin(Snapshot::load(client)).await?);
    }

    let decide_one = async |finding: &Finding| {
        let choice = Choice {
            scope: entered.devices.scope(finding)?,
            ..entered.choice.clone()
        };
        let Some(inventory) = &inventory else {
            return print(format, &store(client, finding, &choice).await?);
        };

        let given = standing::add(client, inventory, finding, choice.scope, &choice.reason);
        let given = Given {
            finding: finding.id(),
            products: given.await?,
        };
        print(format, &given)
    };
    each::change(&collector, &entered.numbers, decide_one).await?;
    Ok(())
}

async fn store(client: &Client, finding: &Finding, choice: &Choice) -> Result<Decided, Failure> {
    let decided = decide(client, finding, choice).await.map_err(|error| {
        if error.reason() == Reason::ApprovalRequired && choice.outcome == Outcome::Accepted {
            Failure::from(error).and(format_args!(
                "on another day, repeat it with --until {}",
                rfc3339_or_unknown(choice.until_ms)
            ))
        } else {
            Failure::from(error)
        }
    })?;

    for former in &decided.replaced {
        let text = visible_value(&decision_text(former)).into_owned();
        print_note(format_args!("{}: this replaces {text}", decided.finding));
    }
    Ok(decided)
}

impl ReopenArguments {
    pub(super) fn entered(self) -> Entered {
        (self.common).with(vec![self.finding.number], Outcome::Withdrawn)
    }
}

impl AnswerArguments {
    pub(super) fn entered(self) -> Entered {
        let outcome = match self.answer {
            Answer::Affected => Outcome::Affected,
            Answer::NotAffected => Outcome::NotAffected,
            Answer::AnotherProduct | Answer::NotOurs => Outcome::AnotherProduct,
        };
        Entered {
            is_standing: matches!(self.answer, Answer::NotOurs),
            ..self.common.with(self.findings.0, outcome)
        }
    }
}

impl DecisionArguments {
    fn with(self, numbers: Vec<u64>, outcome: Outcome) -> Entered {
        let choice = Choice {
            outcome,
            until_ms: 0,
            owner: String::new(),
            reason: self.reason.clone(),
            scope: Scope::Finding,
        };
        Entered {
            numbers,
            choice,
            devices: self,
            is_standing: false,
        }
    }

    fn scope(&self, finding: &Finding) -> Result<Scope, Failure> {
        if self.class {
            return Ok(Scope::Class);
        }
        if !self.device.is_empty() {
            return Ok(Scope::Devices(self.device.clone()));
        }
        if self.model.is_empty() {
            return Ok(Scope::Finding);
        }

        let mut models = Vec::new();
        for name in &self.model {
            let is_meant = |on: &&Occurrence| {
                let version = self.software_version.as_ref();
                (same_model(name, &on.model) || same_model(name, &make(&on.vendor, &on.model)))
                    && version.is_none_or(|it| same_version(it, &on.version))
            };
            let mut meant = finding.occurrences.iter().filter(is_meant).peekable();
            if meant.peek().is_none() {
                let id = finding.id();
                return Err(Failure::from(Error::invalid(format!(
                    "{id} has no such device of {name:?}; `ward finding show {id}` lists its models"
                ))));
            }
            models.extend(meant.map(ModelVersion::of));
        }
        Ok(Scope::Models(models))
    }
}

impl AcceptArguments {
    pub(super) fn entered(self) -> Result<Entered, Failure> {
        let now_ms = sys::clock::wall_ms();
        let mut entered = self.common.with(self.findings.0, Outcome::Accepted);
        let choice = &mut entered.choice;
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
        Ok(entered)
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
            Outcome::NotAffected => "is answered: it does not affect".to_owned(),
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
