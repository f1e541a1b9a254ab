//! `ward demo`: two devices without encryption send data through a stack of Ward.
//!
//! `stack` runs `ward up`, `monitor` and `scanner` are the devices and their servers, `tap` records
//! the traffic between the gateways, `narration` prints. Each of the `steps` prints what it has
//! just measured; a wrong measurement ends the demo with a failure.

mod monitor;
mod narration;
mod scanner;
mod stack;
mod steps;
mod tap;

use std::path::PathBuf;

use stack::Home;

use self::narration::Narration;
use self::steps::DemoStack;
use crate::error::{Failure, Reason};
use crate::runtime;

/// Runs the demo. The data stays in `dir`; without one it is removed at the end.
pub(crate) fn run(dir: Option<PathBuf>) -> Result<(), Failure> {
    let home = Home::make(dir)?;
    runtime::block_on_threads(async {
        let stop = sys::shutdown::requested(false);
        let mut narration = Narration::begin();
        let mut stack = DemoStack::meet(&home).await?;
        let finished = tokio::select! {
            ended = steps::run(&mut narration, &mut stack) => ended,
            _ = stop => Err(Failure::new(Reason::INTERRUPTED, "the demo was stopped")),
        };
        let stopped = narration.during("stopping", stack.leave()).await;
        finished.and(stopped)?;
        narration.end(&home)
    })
}

/// The failure of a measurement that contradicts what Ward promises.
fn broken(promise: impl Into<String>) -> Failure {
    Failure::new(Reason::INTERNAL, promise.into())
}
