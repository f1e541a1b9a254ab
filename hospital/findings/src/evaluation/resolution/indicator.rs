//! What ends the finding of an indicator. That it expires, or that its feed stops listing it, does
//! not: neither says that the match was harmless.

use advisories::Observable;
use collector_api::finding::OWN_ADDRESS;
use collector_api::v1::Evidence;
use common::status::Status;
use ipnet::IpNet;

use super::case::{Case, NO_EVIDENCE};
use super::hosts::no_contact;
use inventory::software_version::same_version;

pub(in crate::evaluation) fn of_indicator(case: &Case<'_>) -> Status {
    let Some(evidence) = case.evidence() else {
        return Status::unknown(NO_EVIDENCE);
    };

    let indicators = case.input.catalog.indicators();
    let now_ms = case.input.now_ms;
    let value = Observable::named(case.subject.trim_start_matches(OWN_ADDRESS));
    let feed = &evidence.feed;
    let state = indicators.find(&value, now_ms).map(|it| it.state(now_ms));
    let is_listed = state.is_some_and(|state| !state.is_withdrawn());
    if !is_listed && indicators.has(feed, &value) {
        return Status::observed_now("Its publisher has revoked the indicator.");
    }
    if !is_listed && indicators.count_of(feed).is_none() {
        return Status::observed_now(format!("The feed {feed} was removed."));
    }

    match value {
        Observable::Network(network) => of_address(case, network),
        Observable::Sha256(_) | Observable::Unusable(..) => of_firmware(case, evidence),
    }
}

fn of_address(case: &Case<'_>, network: IpNet) -> Status {
    let hosts = case.hosts();
    if case.former.device_id.starts_with('?')
        && let Some(id) = hosts.iter().find_map(|stored| stored.device_id.as_ref())
    {
        return Status::observed_now(format!("It is the enrolled device {id}."));
    }
    let value = case.subject.trim_start_matches(OWN_ADDRESS);
    let contacts = hosts.iter().flat_map(|stored| &stored.host.contacts);
    let contacts: Vec<_> = contacts.filter(|it| it.indicator == value).collect();
    let Some(latest) = contacts.iter().max_by_key(|it| it.peer.last_seen_ms) else {
        return Status::unknown("its connection is no longer stored");
    };
    let own = case.own;
    let was_own = case.subject != value;
    // Segments that cannot be read change no address.
    if (!was_own || case.input.controls.segments.is_some())
        && contacts
            .iter()
            .all(|it| own.name_of(it.address).is_some() != was_own)
        && !case.input.catalog.indicators().is_empty()
    {
        return Status::observed_now("The hospital's own addresses have changed.");
    }
    no_contact(case, network, latest)
}

/// Removing the image from the approved ones changes nothing on the device.
fn of_firmware(case: &Case<'_>, evidence: &Evidence) -> Status {
    let row = case.rows.get(&*case.former.device_id);
    let (Some(approved), Some(row)) = (&case.input.controls.firmware, row) else {
        return Status::unknown("the collector cannot read which firmware is approved");
    };

    let listed = &evidence.firmware_version;
    let versions = approved.of_device(row).versions;
    let is_unknown =
        versions.is_empty() || (evidence.is_firmware_stated && row.stated_version().is_empty());
    if is_unknown || versions.iter().any(|it| same_version(&it.version, listed)) {
        return Status::unknown("it is not known to have another version");
    }
    Status::observed_now(format!("It no longer has the version {listed}."))
}
