//! Imports the list of a maintenance system: a [`Mapping`] says which column is which field, a
//! [`Plan`] what each row would change, and [`apply`] writes that.

mod criticality;
mod file;
mod list;
mod mapping;
mod names;
mod plan;
mod record;
mod replacement;
mod status;
mod write;

pub use file::MappedFile;
pub use list::{DeviceList, implied_field};
pub use mapping::{Mapping, StoredMappings, Target};
pub use names::is_known_column;
pub use plan::{Change, MatchedBy, Outcome, Plan, PlannedRow};
pub use record::{Record, key_text};
pub use replacement::Overwrite;
pub use status::{disposal, is_status_column};
pub use write::apply;
