//! `ward kmip destroy`, `undelete` and `erase`.

use clap::Args;
use common::error::Error;
use common::text::counted;
use kms_client::Client;
use kms_client::kmip::{
    EraseKmipObjectsRequest, HideKmipObjectsRequest, KmipNameConflict, KmipSelection,
    UndeleteKmipObjectsRequest, call,
};
use serde::Serialize;

use crate::confirm::confirm_by_name;
use crate::dialog::Dialog;
use crate::error::{Failure, Reason};
use crate::output::{Format, Output, print, print_note};
use crate::time::{Period, TypedTime};

/// Which objects.
#[derive(Args, Debug)]
struct Selection {
    /// Their unique identifiers.
    #[arg(value_name = "ID", required_unless_present = "all")]
    ids: Vec<String>,
    /// Their scope.
    #[arg(long, value_name = "SCOPE")]
    scope: String,
    /// All objects of the scope for which this is possible.
    #[arg(long, conflicts_with = "ids")]
    all: bool,
}

#[derive(Args, Debug)]
pub(crate) struct DestroyArguments {
    #[command(flatten)]
    selection: Selection,
    /// Do not ask. Without a terminal, this is required.
    #[arg(long)]
    yes: bool,
}

#[derive(Args, Debug)]
pub(crate) struct UndeleteArguments {
    #[command(flatten)]
    selection: Selection,
    /// With --all: only those that were destroyed from this time on.
    #[arg(long, value_name = "TIME", conflicts_with = "ids")]
    from: Option<TypedTime>,
    /// If another object has its name, bring it back without names.
    #[arg(long)]
    without_names: bool,
    /// If another object has its name, destroy that one.
    #[arg(long, conflicts_with_all = ["without_names", "all"])]
    replace: bool,
}

#[derive(Args, Debug)]
pub(crate) struct EraseArguments {
    #[command(flatten)]
    selection: Selection,
    /// Do not ask. Without a terminal, this is required.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn destroy(
    client: &Client,
    format: Format,
    arguments: DestroyArguments,
) -> Result<(), Failure> {
    let selection = arguments.selection;
    let effect = "Clients no longer get these keys, and cannot read their data after their next \
                  restart. `ward kmip undelete` undoes that.";
    selection.confirm("destroy", effect, arguments.yes)?;

    let request = HideKmipObjectsRequest {
        selection: Some(selection.message(0)),
        write: None,
    };
    let step = async || {
        let done = call(client, request.clone()).await?;
        Ok((done.count, done.has_more))
    };
    print(format, &repeat("destroyed", step).await?)
}

pub(super) async fn undelete(
    client: &Client,
    format: Format,
    arguments: UndeleteArguments,
) -> Result<(), Failure> {
    let period = Period::new(arguments.from.as_ref(), None, sys::clock::wall_ms())?;
    let conflict = if arguments.replace {
        KmipNameConflict::Replace
    } else if arguments.without_names {
        KmipNameConflict::RemoveNames
    } else {
        KmipNameConflict::Unspecified
    };

    let request = UndeleteKmipObjectsRequest {
        selection: Some(arguments.selection.message(period.range().start)),
        name_conflict: conflict.into(),
        write: None,
    };
    let step = async || {
        let done = call(client, request.clone()).await?;
        Ok((done.count, done.has_more))
    };

    match repeat("brought back", step).await {
        Ok(done) => print(format, &done),
        Err(failure) if failure.reason().is(common::reason::Reason::NameTaken) => {
            Err(failure.and(NAME_ADVICE))
        }
        Err(failure) => Err(failure),
    }
}

pub(super) async fn erase(
    client: &Client,
    format: Format,
    arguments: EraseArguments,
) -> Result<(), Failure> {
    let selection = arguments.selection;
    let effect = "This cannot be undone. Whatever these keys encrypt, also in the clients' own \
                  backups, is lost once Ward's earlier backups have expired.";
    selection.confirm("erase", effect, arguments.yes)?;

    let request = EraseKmipObjectsRequest {
        selection: Some(selection.message(0)),
        write: None,
    };
    let step = async || {
        let done = call(client, request.clone()).await?;
        Ok((done.count, done.has_more))
    };
    print(format, &repeat("erased", step).await?)
}

impl Selection {
    fn message(self, destroyed_since_ms: u64) -> KmipSelection {
        KmipSelection {
            scope: self.scope,
            ids: self.ids,
            destroyed_since_ms,
        }
    }

    fn confirm(&self, verb: &str, effect: &str, is_confirmed: bool) -> Result<(), Failure> {
        if is_confirmed {
            return Ok(());
        }
        if Dialog::open().is_none() {
            let sentence = format!("nothing was done; confirm with --yes. {effect}");
            return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
        }

        let objects = if self.all {
            "all objects that qualify".to_owned()
        } else {
            counted(self.ids.len() as u64, "object")
        };
        let effect = format!(
            "This concerns {objects} of the scope {}. {effect}",
            self.scope
        );
        confirm_by_name(verb, &self.scope, &effect)
    }
}

/// Sends a request until the cluster has no more objects for it. `step` returns for how many it has
/// succeeded, and whether there may be more.
async fn repeat(
    change: &'static str,
    step: impl AsyncFn() -> Result<(u32, bool), Error>,
) -> Result<Done, Failure> {
    let mut done = Done { change, count: 0 };
    loop {
        let (count, has_more) = step().await.inspect_err(|_| {
            if done.count > 0 {
                print_note(format_args!(
                    "Before this error: {}",
                    done.text().trim_end()
                ));
            }
        })?;

        done.count += u64::from(count);
        if !has_more {
            return Ok(done);
        }
    }
}

#[derive(Serialize)]
struct Done {
    #[serde(skip)]
    change: &'static str,
    count: u64,
}

impl Output for Done {
    fn text(&self) -> String {
        format!("{} {}\n", counted(self.count, "object"), self.change)
    }
}

const NAME_ADVICE: &str = "nothing was brought back. Add --without-names, or for named objects \
    --replace, which destroys the other one";
