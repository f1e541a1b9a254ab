//! An incident: the monitor is contained, its open connection is cut; once released, it resumes.

use std::io::ErrorKind;
use std::time::Duration;

use kms_client::Client;
use kms_client::model::{ContainLevel, ContainOrder};
use tokio::time::{sleep, timeout};

use super::{DemoStack, MONITOR};
use crate::demo::broken;
use crate::demo::monitor::Monitor;
use crate::demo::narration::{Narration, time};
use crate::error::Failure;

pub(super) async fn run(
    narration: &mut Narration,
    stack: &mut DemoStack<'_>,
) -> Result<(), Failure> {
    narration.step("An incident: the monitor is contained");
    let lost = |error| Failure::io("the monitor's connection", &error);
    let connecting = Monitor::connect(stack.monitor_port, &stack.unique_name);
    let mut monitor = connecting.await.map_err(lost)?;
    stack
        .sent
        .extend(monitor.exchange().await.map_err(lost)?.sent);
    let client = stack.client()?;
    let begun = sys::clock::monotonic();
    let cutting = timeout(TIMEOUT, contain(&client, &mut monitor));
    let cut = narration.during("containing", cutting).await;
    let cut = cut.map_err(|_| {
        broken(
            "the order is not complete, or the connection is still \
        open",
        )
    })??;
    let took = begun.elapsed();
    narration.report(
        "cut",
        format!(
            "its open connection was reset {} after the order",
            time(cut)
        ),
    );
    let complete = format!(
        "every gateway confirmed that it forwards nothing, after {}",
        time(took)
    );
    narration.report("complete", complete);
    if try_to_send(stack).await {
        return Err(broken("a contained device was served"));
    }
    narration.report("refused", "a new connection of the monitor carries nothing");

    let begun = sys::clock::monotonic();
    client.release_device(MONITOR).await?;
    let again = timeout(TIMEOUT, serve_again(stack));
    let again = narration.during("releasing", again).await;
    let exchange = again.map_err(|_| broken("the released device is not served"))?;
    stack.sent.extend(exchange);
    let took = time(begun.elapsed());
    narration.report(
        "released",
        format!("its next message was answered {took} after the order"),
    );
    Ok(())
}

/// Contains it, and waits for both the gateways and the end of the connection. Returns how long the
/// connection stayed open.
async fn contain(client: &Client, monitor: &mut Monitor) -> Result<Duration, Failure> {
    let begun = sys::clock::monotonic();
    let (ordered, (end, cut)) = tokio::join!(isolate(client), async {
        (monitor.closed().await, begun.elapsed())
    });
    ordered?;
    // The monitor would interpret an orderly end as success.
    if end != ErrorKind::ConnectionReset {
        return Err(broken(format!("its open connection was not reset: {end}")));
    }
    Ok(cut)
}

/// Returns when every gateway has acknowledged. A node may answer before that, and giving the same
/// order again changes nothing.
async fn isolate(client: &Client) -> Result<(), Failure> {
    let order = ContainOrder::of(ContainLevel::Isolate);
    while !client.contain_device(MONITOR, &order).await?.is_complete() {
        sleep(PAUSE).await;
    }
    Ok(())
}

/// Whether a message of the monitor is answered now.
async fn try_to_send(stack: &DemoStack<'_>) -> bool {
    match Monitor::connect(stack.monitor_port, &stack.unique_name).await {
        Ok(mut monitor) => monitor.exchange().await.is_ok(),
        Err(_) => false,
    }
}

/// Tries until a message is answered.
async fn serve_again(stack: &DemoStack<'_>) -> Vec<u8> {
    loop {
        if let Ok(mut monitor) = Monitor::connect(stack.monitor_port, &stack.unique_name).await
            && let Ok(exchange) = monitor.exchange().await
        {
            return exchange.sent;
        }
        sleep(PAUSE).await;
    }
}

const PAUSE: Duration = Duration::from_millis(5);
const TIMEOUT: Duration = Duration::from_secs(20);
