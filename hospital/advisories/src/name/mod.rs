//! Names of vendors and products: how they are split, and whether two mean the same.

mod align;
mod compare;
mod difference;
mod expand;
mod model;
mod notation;
mod overlap;
mod pattern;
mod terms;
mod vendor;
mod vocabulary;

pub(crate) use compare::{Fit, Level, compare};
pub(crate) use difference::Difference;
pub(crate) use expand::{Form, Name, expand};
pub(crate) use model::Model;
pub(crate) use terms::{Term, split};
pub(crate) use vendor::Vendor;
pub(crate) use vocabulary::Role;
