//! `ward archive get`: one object's bytes to standard output.

use archive_access::reading::Reading;
use clap::Args;
use common::archive_read::Purpose;
use envelope::id::ObjectId;

use super::completeness::warn_of;
use super::open::locate;
use super::reason::ReasonArgument;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::Failure;
use crate::output::Stdout;

/// Which object.
#[derive(Args, Debug)]
pub(crate) struct GetArguments {
    /// Its id, as `ward archive list` shows it.
    #[arg(value_name = "OBJECT_ID")]
    pub(crate) object: ObjectId,
    #[command(flatten)]
    pub(super) reason: ReasonArgument,
}

/// Writes the object. Only authentic bytes are written; only exit code 0 means that all are.
pub(crate) async fn run(global: &GlobalOptions, arguments: &GetArguments) -> Result<(), Failure> {
    let (archive, object) = locate(global, arguments.object)?;
    let client = client(global)?;
    let reading = Reading::new(&client, Purpose::Get, arguments.reason.text()).of(&object);
    let mut out = Stdout::lock();
    let proven = archive.opener(&reading).open(&object, &mut out).await?;
    out.finish()?;

    warn_of((!proven.complete).then_some(ONLY_A_PART));
    Ok(())
}

const ONLY_A_PART: &str = "this object is no whole message: its sender stopped, the archive has a \
                           gap, or the rest is in other objects; see `ward archive gaps` and \
                           `ward archive list`";
