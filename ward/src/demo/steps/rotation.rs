//! The device's key is rotated; both versions are at work.

use std::collections::BTreeMap;

use archive::reader::Filter;
use tokio::time::sleep;

use super::{DemoStack, MONITOR, MONITOR_KEY};
use crate::demo::broken;
use crate::demo::monitor::Monitor;
use crate::demo::narration::{Narration, time};
use crate::error::Failure;

pub(super) async fn run(
    narration: &mut Narration,
    stack: &mut DemoStack<'_>,
) -> Result<(), Failure> {
    narration.step("The monitor's key is rotated while it sends");
    let client = stack.client()?;
    let before = client.describe_key(MONITOR_KEY).await?.primary_version;
    let begun = sys::clock::monotonic();
    let after = client
        .rotate_key(MONITOR_KEY, Some(before))
        .await?
        .primary_version;
    let took = time(begun.elapsed());
    narration.report(
        "rotated",
        format!("{MONITOR_KEY} from version {before} to {after} in {took}"),
    );
    // From one second after the answer on, every object is under the new version.
    narration
        .during("waiting a second", sleep(super::archive::ROTATED_WITHIN))
        .await;
    let lost = |error| Failure::io("the monitor's connection", &error);
    let connecting = Monitor::connect(stack.monitor_port, &stack.unique_name);
    let mut monitor = connecting.await.map_err(lost)?;
    for _ in 0..MESSAGES {
        stack
            .sent
            .extend(monitor.exchange().await.map_err(lost)?.sent);
    }
    super::archive::settled(stack).await?;
    let mut objects = BTreeMap::<u32, usize>::new();
    let archive = super::archive::open(stack)?;
    for object in archive.list(Filter {
        device: Some(MONITOR.into()),
    })? {
        if let Some(version) = object?.key_version {
            *objects.entry(version.0).or_default() += 1;
        }
    }
    let lines: Vec<_> = objects
        .iter()
        .map(|(version, count)| format!("{count} under version {version}"))
        .collect();
    narration.report("archived", format!("objects: {}", lines.join(", ")));
    if objects.len() != 2 {
        return Err(broken("the new version is not in use"));
    }
    Ok(())
}

const MESSAGES: usize = 5;
