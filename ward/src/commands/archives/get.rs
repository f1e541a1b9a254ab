//! `ward archive get`: one object's bytes to standard output.

use archive_access::reading::Reading;
use clap::Args;
use common::archive_read::Purpose;
use envelope::id::ObjectId;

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

/// Writes the object. Only authentic bytes are written; only exit code 0 means it is complete.
pub(crate) async fn run(global: &GlobalOptions, arguments: &GetArguments) -> Result<(), Failure> {
    let (archive, object) = locate(global, arguments.object)?;
    let client = client(global)?;
    let reading = Reading::new(&client, Purpose::Get, arguments.reason.text()).of(&object);
    let mut out = Stdout::lock();
    archive.opener(&reading).open(&object, &mut out).await?;
    out.finish()
}
