//! `ward finding assign`.

use clap::{ArgGroup, Args};
use collector_api::v1::{Assignment, Finding};
use findings::Findings;
use findings::assignment::{Change, assign};
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use super::each;
use super::values::{FindingNumbers, assignment_text};
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print};

/// Which findings, for whom, and by when. What is not given stays.
#[derive(Args, Debug)]
#[command(group(ArgGroup::new("work").required(true).multiple(true)))]
pub(crate) struct AssignArguments {
    /// Such as F-7, or several: F-7,F-8,F-12.
    #[arg(value_name = "FINDING")]
    findings: FindingNumbers,
    /// A person or a team; me for yourself, '' for nobody.
    #[arg(long, value_name = "WHO", group = "work")]
    assignee: Option<String>,
    /// Such as 2027-03-31; '' for none.
    #[arg(long, value_name = "DATE", group = "work")]
    due: Option<String>,
}

#[derive(Serialize)]
struct Assigned {
    finding: String,
    assignment: Assignment,
    replaced: Option<Assignment>,
}

pub(super) async fn run(
    client: &Client,
    format: Format,
    arguments: AssignArguments,
) -> Result<(), Failure> {
    let identity = client.id();
    let own_id = identity.id();
    let change = Change {
        assignee: (arguments.assignee).map(|name| if name == "me" { own_id.into() } else { name }),
        due: arguments.due,
    };

    let assign_one = async |finding: &Finding| {
        let assigned = Assigned {
            finding: finding.id(),
            assignment: assign(client, finding, &change).await?,
            replaced: finding.assignment.clone(),
        };
        print(format, &assigned)
    };
    let collector = Findings::connect(client).await?;
    let after = each::change(&collector, &arguments.findings.0, assign_one).await?;

    if after.iter().flatten().any(|it| it.assignment.is_none()) {
        let sentence = "it is stored, but the collector does not show it; upgrade the collector \
                        and the nodes, or see the warnings of `ward finding list`";
        return Err(Failure::new(Reason::NOT_APPLIED, sentence));
    }
    Ok(())
}

impl Output for Assigned {
    fn text(&self) -> String {
        let mut line = format!("{}: {}", self.finding, assignment_text(&self.assignment));
        if let Some(former) = &self.replaced {
            line += &format!(" (was {}, by {})", assignment_text(former), former.author);
        }
        format!("{}\n", visible_value(&line))
    }
}
