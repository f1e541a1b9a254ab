//! When the traffic of a conversation is unusual. The collector raises alarms by it, and
//! [`simulate`] applies it to a table. It has no I/O and no clock.

mod series;
mod simulation;
#[cfg(test)]
mod tests;

pub use series::{Counts, Day, Excess, Limits, Measure, Period, Series, WINDOW_DAYS};
pub use simulation::{SimulatedAlarm, Simulation, simulate};
