//! Imports the list of a maintenance system: a [`Mapping`] says which column is which field, a
//! [`Plan`] what each row would change, and [`apply`] writes that.

mod mapping;
mod names;
mod plan;
mod record;
mod write;

pub use mapping::{Mapping, StoredMappings, Target};
pub use names::is_known_column;
pub use plan::{Change, Outcome, Plan, PlannedRow};
pub use record::Record;
pub use write::apply;
