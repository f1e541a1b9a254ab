//! Everything is read back through the client library, and checked.

use std::time::Duration;

use archive::reader::{Archive, Direction, Filter};
use common::text::size;
use tokio::time::{sleep, timeout};

use super::{DemoStack, MONITOR};
use crate::demo::broken;
use crate::demo::narration::Narration;
use crate::error::Failure;

/// From so long after a rotation on, objects are under the new version.
pub(super) const ROTATED_WITHIN: Duration = Duration::from_secs(1);

pub(super) async fn run(
    narration: &mut Narration,
    stack: &mut DemoStack<'_>,
) -> Result<(), Failure> {
    narration.step("An application reads the archive");
    narration
        .during("waiting for the archive", settled(stack))
        .await?;
    let client = stack.client()?;
    let archive = open(stack)?;
    let mut to_service = Vec::new();
    let mut to_device = Vec::new();
    let mut objects = 0;
    for object in archive.list(of_monitor())? {
        let object = object?;
        let out = match object.direction {
            Direction::ToService => &mut to_service,
            Direction::ToDevice => &mut to_device,
        };
        archive.get(object.object_id, &client, out).await?;
        objects += 1;
    }
    let bytes = stack.server.bytes();
    let equal = to_service == stack.sent && to_service == bytes.received && to_device == bytes.sent;
    if !equal {
        return Err(broken("what was archived is not what was sent"));
    }
    let there = size(to_service.len() as u64);
    let back = size(to_device.len() as u64);
    narration.report("opened", format!("{objects} objects, each through the KMS"));
    narration.report(
        "compared",
        format!("{there} to the server, {back} back: the bytes that were sent"),
    );

    let structure = archive.verify_structure()?;
    let report = archive.verify(Filter::default(), &client).await?;
    if !structure.is_sound() || !report.is_sound() {
        return Err(broken("the archive fails verification"));
    }
    let verified = format!(
        "{} objects open, {} gaps, nothing is missing",
        report.opened, report.gaps
    );
    narration.report("verified", verified);
    Ok(())
}

pub(super) fn open(stack: &DemoStack<'_>) -> Result<Archive, Failure> {
    Ok(Archive::open(stack.home.dir())?)
}

/// Waits until everything that passed is listed.
pub(super) async fn settled(stack: &DemoStack<'_>) -> Result<(), Failure> {
    let bytes = stack.server.bytes();
    let expected = (bytes.received.len() + bytes.sent.len()) as u64;
    until("what passed is not in the archive", || {
        let mut listed = 0;
        for object in open(stack)?.list(of_monitor())? {
            listed += object?.bytes;
        }
        Ok((listed >= expected).then_some(()))
    })
    .await
}

/// Looks until there is what is looked for; says that it is `missing` when it does not come.
pub(super) async fn until<T>(
    missing: &str,
    check: impl Fn() -> Result<Option<T>, Failure>,
) -> Result<T, Failure> {
    let looking = async {
        loop {
            if let Some(found) = check()? {
                return Ok(found);
            }
            sleep(INTERVAL).await;
        }
    };
    match timeout(TIMEOUT, looking).await {
        Ok(found) => found,
        Err(_) => Err(broken(format!("after {TIMEOUT:?}, {missing}"))),
    }
}

fn of_monitor() -> Filter {
    Filter {
        device: Some(MONITOR.into()),
    }
}

const INTERVAL: Duration = Duration::from_millis(20);
const TIMEOUT: Duration = Duration::from_secs(60);
