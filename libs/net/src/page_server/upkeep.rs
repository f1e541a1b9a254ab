//! Drains a recorder's histograms by a timer.
//!
//! The recorder stores every sample until its page is rendered or its upkeep runs. Without a timer,
//! a process that nobody scrapes grows for as long as it runs.

use std::pin::pin;
use std::time::Duration;

/// Runs `server` to its end, and calls `upkeep` at intervals meanwhile.
pub async fn with_upkeep<T>(server: impl Future<Output = T>, mut upkeep: impl FnMut()) -> T {
    let mut server = pin!(server);
    loop {
        match tokio::time::timeout(INTERVAL, &mut server).await {
            Ok(output) => return output,
            Err(_elapsed) => upkeep(),
        }
    }
}

/// Short, because one upkeep occupies its thread for all samples since the last.
const INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_upkeep_repeats_while_the_server_is_idle() {
        let (sender, mut calls) = tokio::sync::mpsc::channel(2);
        let server = async { [calls.recv().await, calls.recv().await] };

        let serving = with_upkeep(server, || sender.try_send(()).unwrap());
        let output = tokio::time::timeout(testkit::wait::DEADLINE, serving).await;

        assert_eq!(output.unwrap(), [Some(()); 2]);
    }
}
