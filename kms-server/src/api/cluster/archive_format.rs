//! SetArchiveFormat: has core gateways write segment format 2 (ADR 0099).

use ward_proto::admin::v1::{SetArchiveFormatRequest, SetArchiveFormatResponse};

use crate::api::convert;
use crate::api::error::ApiError;
use crate::api::propose::{OnConflict, WriteIntent, execute};
use crate::api::request::RequestContext;
use crate::policy::Action;
use crate::state::ARCHIVE_FORMAT_SERIES;
use crate::state::commands::{Command, SetArchiveFormat};

pub(crate) async fn set(
    call: &RequestContext,
    request: SetArchiveFormatRequest,
) -> Result<SetArchiveFormatResponse, ApiError> {
    let action = Action::SetArchiveFormat;
    let intent = WriteIntent::new(call, action.name(), &request, request.write.as_ref())?;
    let record = call.record(action.name(), "cluster");

    let decide = |_barrier: &_| Ok((call.authorize_on_cluster(action)?, command(request.format)?));
    let made = execute(call, &intent, OnConflict::Refuse, record, decide).await?;

    let applied = convert::applied(made.index);
    Ok(SetArchiveFormatResponse { applied })
}

fn command(format: u32) -> Result<Command, ApiError> {
    if format != ARCHIVE_FORMAT_SERIES {
        return Err(ApiError::invalid(format!(
            "the archive format can only be set to {ARCHIVE_FORMAT_SERIES}, and never back"
        )));
    }
    Ok(Command::SetArchiveFormat(SetArchiveFormat { format }))
}
