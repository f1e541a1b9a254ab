//! `ward demo`: two devices without encryption send data through a stack of Ward.
//!
//! `stack` runs `ward up`, `monitor` and `scanner` are the devices and their servers, `tap` records
//! the traffic between the gateways, `narration` prints. Each of the `steps` prints what it has
//! just measured; a wrong measurement ends the demo with a failure. `hospital` is what can follow
//! them.

mod commands;
mod hospital;
mod monitor;
mod narration;
mod scanner;
mod stack;
mod steps;
mod tap;

use std::convert::Infallible;
use std::path::PathBuf;

use futures::future::select;
use kms_client::Client;
use stack::Home;

use self::hospital::Hospital;
use self::narration::Narration;
use self::steps::DemoStack;
use crate::error::{Failure, Reason};
use crate::runtime;

/// Runs the demo. The data stays in `dir`; without one it is removed at the end. With `console`,
/// which serves the web console for a client, the demo goes on as a hospital until it is stopped.
pub(crate) fn run(
    dir: Option<PathBuf>,
    console: Option<impl AsyncFnOnce(Client) -> Result<Infallible, Failure>>,
) -> Result<(), Failure> {
    let home = Home::make(dir)?;
    runtime::block_on_threads(Box::pin(async {
        let requested = Box::pin(sys::shutdown::requested(false));
        let mut stop = select(requested, Box::pin(sys::shutdown::terminal_closed()));
        let mut narration = Narration::begin();
        let mut stack = DemoStack::meet(&home).await?;
        let stays = console.is_some();
        let show = async {
            steps::run(&mut narration, &mut stack).await?;
            if !stays {
                return Ok(None);
            }
            let hospital = Hospital::open(&mut narration, home.dir(), &stack.routes()).await?;
            narration.invite(&home, &hospital::COMMANDS)?;
            Ok(Some(hospital))
        };
        let shown = tokio::select! {
            // First, because Ctrl-C also makes the commands fail that the demo runs.
            biased;
            _ = &mut stop => Err(Failure::new(Reason::INTERRUPTED, "the demo was stopped")),
            shown = Box::pin(show) => shown,
        };
        let finished = match (shown, console) {
            (Ok(Some(_hospital)), Some(console)) => {
                let client = stack.client();
                tokio::select! {
                    biased;
                    _ = stop => Ok(()),
                    // Leaving the stack reports how it has ended.
                    () = stack.ended() => Ok(()),
                    failed = async { console(client?).await } => failed.map(drop),
                }
            }
            (shown, _) => shown.map(drop),
        };
        let stopped = narration.during("stopping", stack.leave()).await;
        finished.and(stopped)?;
        narration.end(&home, stays)
    }))
}

/// The failure of a measurement that contradicts what Ward promises.
fn broken(promise: impl Into<String>) -> Failure {
    Failure::new(Reason::INTERNAL, promise.into())
}
