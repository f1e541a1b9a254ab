//! Finds the objects with which flows began, maybe long before the selected period. Only they have
//! the version of MQTT, and the transfer syntaxes of DICOM.

use std::collections::{HashMap, HashSet};

use archive::reader::{Archive, ObjectInfo, Query};
use common::error::Error;
use envelope::id::FlowId;
use protocols::mqtt::packet::Version;

use super::{label, time_ms};

/// For each of `kinds`, the object of that kind in each flow of `objects`, which are of `device`
/// where it is named.
pub(crate) fn find<'a, const N: usize>(
    archive: &Archive,
    device: Option<&str>,
    objects: impl Iterator<Item = &'a ObjectInfo> + Clone,
    kinds: [&str; N],
) -> Result<[HashMap<FlowId, ObjectInfo>; N], Error> {
    let mut found = kinds.map(|_| HashMap::new());
    let flows: HashSet<_> = objects.clone().map(|object| object.flow).collect();
    let times = objects.map(time_ms);
    let Some((first_ms, last_ms)) = times.clone().min().zip(times.max()) else {
        return Ok(found);
    };
    let mut query = Query::default();
    query.device = device.map(str::to_owned);
    query.messages = kinds.map(str::to_owned).into();
    let mut end_ms = last_ms + ANSWER_DELAY_MS;
    for back_ms in STEPS_BACK_MS {
        let start_ms = first_ms.saturating_sub(back_ms);
        query.period = Some(start_ms..std::mem::replace(&mut end_ms, start_ms));
        // A damaged object is one that is not found.
        for object in archive.query(query.clone())?.flatten() {
            let kind = kinds
                .iter()
                .position(|kind| *kind == label(&object, "message"));
            if let Some(kind) = kind.filter(|_| object.complete && flows.contains(&object.flow)) {
                found[kind].insert(object.flow, object);
            }
        }
        if found.iter().all(|of_kind| of_kind.len() == flows.len()) {
            break;
        }
    }
    Ok(found)
}

/// The version of MQTT in the flows of `objects`. CONNECT, which has a password, is not decrypted.
pub fn mqtt_versions(
    archive: &Archive,
    device: Option<&str>,
    objects: &[ObjectInfo],
) -> Result<HashMap<FlowId, Version>, Error> {
    let published = objects
        .iter()
        .filter(|it| label(it, "message") == "PUBLISH");
    let [connacks] = find(archive, device, published, ["CONNACK"])?;
    let versions = connacks
        .values()
        .map(|it| (it.flow, Version::of_connack(it.bytes)));
    Ok(versions.collect())
}

/// A client of MQTT may publish before its broker has answered.
const ANSWER_DELAY_MS: u64 = 60_000;

/// An hour, a week, ever: most flows last seconds.
const STEPS_BACK_MS: [u64; 3] = [3_600_000, 7 * 86_400_000, u64::MAX];
