//! Histories: the calls that clients made and the answers they got, and whether a correct cluster
//! could have returned them. `scenario::histories` records and checks them.
//!
//! [`record`] stores each call with its begin and end. [`key`] and [`device`] are models of what a
//! correct cluster answers; [`linear`] searches for an order of the calls in which all answers are
//! right; [`revocation`], [`lease`], [`containment`], [`durability`] and [`audit`] check one
//! property each, without a search and with a clearer message.

pub mod audit;
pub mod check;
pub mod containment;
pub mod device;
pub mod durability;
pub mod key;
pub mod lease;
pub mod linear;
pub mod record;
pub mod revocation;
