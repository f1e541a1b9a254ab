//! Names of vendors and products: how they are split, and whether two mean the same.

mod align;
mod code;
mod compare;
mod difference;
mod expand;
mod makers;
mod model;
mod notation;
mod overlap;
mod pattern;
mod terms;
mod vendor;
mod vocabulary;

pub(crate) use align::differ_by_one_edit;
pub(crate) use code::order_number_forms;
pub(crate) use compare::{Fit, Level, compare};
pub(crate) use difference::Difference;
pub(crate) use expand::{Form, Name, expand};
pub use makers::{Makers, maker_key, may_be_same_maker};
pub(crate) use model::{Model, Naming};
pub(crate) use overlap::Likeness;
pub(crate) use terms::{Term, split};
pub(crate) use vendor::Vendor;
pub(crate) use vocabulary::{Role, is_of_health_care};
