//! `ward case plan`.

use std::path::PathBuf;

use cases::plan;
use clap::Args;
use kms_client::documents::IncidentPlan;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note, stored};
use crate::table_file;

#[derive(Args, Debug)]
pub(crate) struct PlanArguments {
    /// The plan to store, as TOML; `-` is standard input. Without it the stored plan is printed.
    file: Option<PathBuf>,
    /// Print a plan to start from.
    #[arg(long, conflicts_with = "file")]
    example: bool,
    /// Store it even if it was not made from the plan that another person has stored.
    #[arg(long, requires = "file")]
    replace: bool,
}

#[derive(Serialize)]
struct Saved(IncidentPlan);

impl Output for Saved {
    fn text(&self) -> String {
        let roles: Vec<_> = self.0.roles.iter().map(|it| it.name.as_str()).collect();
        format!(
            "stored the plan, with the roles {}. Cases that exist retain their steps and \
             deadlines.\n",
            roles.join(", ")
        )
    }
}

pub(super) async fn run(global: &GlobalOptions, arguments: PlanArguments) -> Result<(), Failure> {
    let format = global.format();
    if let Some(path) = &arguments.file {
        let not_text = |_| Failure::new(Reason::INVALID_ARGUMENT, "save the plan as UTF-8");
        let text = String::from_utf8(table_file::read(path)?).map_err(not_text)?;
        let plan = plan::parse(&text).map_err(|error| Failure::from(error).of(path.display()))?;
        let origin = plan::Origin::of_file(&text, arguments.replace);
        if let Some(warning) = plan::store(&client(global)?, &plan, origin).await? {
            let lines: Vec<_> = warning.lines().map(visible_value).collect();
            print_note(format_args!("warning: {}", lines.join("\n")));
        }
        return print(format, &Saved(plan));
    }
    let (plan, text) = if arguments.example {
        (plan::example(), plan::EXAMPLE.to_owned())
    } else {
        let Some(found) = plan::load(&client(global)?).await? else {
            let sentence = "no plan is stored; `ward case plan --example` prints one to start from";
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        };
        let text = plan::to_toml(&found)?;
        (found.value, text)
    };
    match format {
        Format::Text => stored(&text),
        Format::Json => print(format, &Saved(plan)),
    }
}
