//! Imports the list of a maintenance system: a [`Mapping`] says which column is which field, a
//! [`Plan`] what each row would change, and [`apply`] writes that.

mod list;
mod mapping;
mod names;
mod plan;
mod record;
mod status;
mod write;

pub use list::DeviceList;
pub use mapping::{Mapping, StoredMappings, Target};
pub use names::is_known_column;
pub use plan::{Change, Outcome, Plan, PlannedRow, Versions};
pub use record::Record;
pub use status::is_status_column;
pub use write::apply;
