//! The program that a collector reports with its status.

use common::version::ProgramReport;

use crate::v1::GetCollectorStatusResponse;

impl From<&GetCollectorStatusResponse> for ProgramReport {
    fn from(status: &GetCollectorStatusResponse) -> Self {
        Self::checked(status.version.as_deref(), status.program_replaced)
    }
}
