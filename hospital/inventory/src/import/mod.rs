//! Imports the list of a maintenance system: a [`Mapping`] says which column is which field, a
//! [`Plan`] what each row would change, and [`apply`] writes that.

mod criticality;
mod days;
mod doubles;
mod file;
mod list;
mod mapping;
mod meaning;
mod models;
mod names;
mod plan;
mod planned_row;
mod record;
mod replacement;
mod rivals;
mod status;
mod topic;
mod values;
mod write;

pub use file::MappedFile;
pub use list::{DeviceList, implied_field};
pub use mapping::{Mapping, StoredMappings, Target};
pub use meaning::Meaning;
pub use models::{ModelPlan, Replaced};
pub use names::is_known_column;
pub use plan::Plan;
pub use planned_row::{Change, LeftOut, MatchedBy, Outcome, PlannedRow};
pub use record::{Record, key_text};
pub use replacement::Overwrite;
pub use status::{disposal, is_status_column, unknown_statuses};
pub use values::ListedValue;
pub use write::apply;
