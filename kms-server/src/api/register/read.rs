//! ReadRegister, and what it has for the cluster's status.

use ward_proto::admin::v1::{
    self as admin, HoldAtCore, ReadRegisterRequest, ReadRegisterResponse, RegisteredArchive,
    RegisteredHold,
};
use ward_proto::v1::{ArchiveSchedule, FormerArchive, PeriodWithoutDevice};

use super::placeholders;
use crate::api::context::NodeContext;
use crate::api::error::ApiError;
use crate::api::request::RequestContext;
use crate::api::retention::Evidence;
use crate::api::{convert, key_peers};
use crate::device_periods;
use crate::policy::Action;
use crate::state::{
    ArchiveState, FORMAT_REGISTER, GatewayRole, HoldRecord, Index, KnownArchive, Refusal,
};

pub(crate) async fn read(
    call: &RequestContext,
    request: ReadRegisterRequest,
) -> Result<ReadRegisterResponse, ApiError> {
    let action = Action::ReadCensus;
    call.authorize_read(call.record(action.name(), "register"), action)
        .await?;

    let replica = &call.node.replica;
    if replica.format_version() < FORMAT_REGISTER {
        return Err(Refusal::FormatNewer.into());
    }

    let evidence = key_peers::evidence(&call.node).await;
    let applied = convert::applied(replica.applied_index());
    let now_ms = call.now_ms();
    Ok(replica.read(|index| {
        let mut archives = index.known_archives(now_ms);
        // A core that follows the register and names no archive has none of its own.
        archives.retain(|archive| {
            archive.archive_id.is_some()
                || !archive.census.is_maintained
                || !index.follows_register(&archive.gateway_id)
        });

        let (holds, cores) = match request.device_id.as_str() {
            "" => (cases_in_force(index), Vec::new()),
            device => (
                index.holds_of(device).map(hold).collect(),
                cores(index, device, &evidence),
            ),
        };
        ReadRegisterResponse {
            holds,
            archives: archives
                .into_iter()
                .map(|it| archive(index, it, &evidence))
                .collect(),
            cores,
            applied,
        }
    }))
}

/// None before the state has a register: nobody could declare them lost.
pub(crate) fn former_archives(node: &NodeContext) -> Vec<FormerArchive> {
    if node.replica.format_version() < FORMAT_REGISTER {
        return Vec::new();
    }

    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let describe = |archive: KnownArchive| FormerArchive {
            location: former_location(index, &archive),
            name: archive.name,
        };
        let all = index.known_archives(now_ms).into_iter();
        all.filter(|it| it.state == ArchiveState::Former)
            .map(describe)
            .collect()
    })
}

/// Where it was, and whether its gateway writes another archive there, which prevents an adoption.
fn former_location(index: &Index, archive: &KnownArchive) -> String {
    let Some(known) = archive.archive_id.map(|id| index.archive_location(id)) else {
        return String::new();
    };
    let gateway_id = &archive.gateway_id;
    let written_id = index.written_archive(gateway_id);
    let written_id = written_id.filter(|id| *id != known.archive_id);
    let is_replaced = written_id.is_some_and(|id| {
        let written = index.archive_location(id);
        let has_own_copy = !known.store.is_empty() && known.store != written.store;
        !known.folder.is_empty() && written.folder == known.folder && !has_own_copy
    });

    let location = if known.store.is_empty() {
        known.folder
    } else {
        known.store
    };
    if !is_replaced {
        return location;
    }
    format!(
        "{location}; {gateway_id} now writes its folder, so declaring it lost gives up only what \
         that folder lacks"
    )
}

/// Each period that applies to nothing, since its device does not exist.
pub(crate) fn periods_without_device(node: &NodeContext) -> Vec<PeriodWithoutDevice> {
    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let mut periods = Vec::new();
        for archive in index.known_archives(now_ms) {
            let gateway_id = &archive.gateway_id;
            let is_written = archive.state == ArchiveState::Written;
            let written_id = archive.archive_id.filter(|_| is_written);
            let stored = written_id.and_then(|id| index.schedule(&id));
            let Some(stored) = stored.filter(|it| !it.schedule.devices.is_empty()) else {
                continue;
            };

            let known: Vec<_> = index.devices("").map(|it| it.device_id.as_str()).collect();
            let unknown = device_periods::without_device(&stored.schedule, &known);
            periods.extend(unknown.iter().map(|period| PeriodWithoutDevice {
                sentence: format!("at {gateway_id}, {}", period.sentence),
                is_risk: period.is_risk,
            }));
        }
        periods
    })
}

/// A sentence for each archive in which a shorter retention waits.
pub(crate) fn waiting_retentions(node: &NodeContext) -> Vec<String> {
    let now_ms = node.replica.agreed_ms();
    node.replica.read(|index| {
        let describe = |archive: KnownArchive| {
            let schedule = &index.schedule(&archive.archive_id?)?.schedule;
            let waits = archive.census.is_maintained && schedule.due_times_ms().next().is_some();
            waits.then(|| format!("{}: {schedule}", archive.name))
        };
        index
            .known_archives(now_ms)
            .into_iter()
            .filter_map(describe)
            .collect()
    })
}

/// A case that was ordered several times is listed with its first order. A release ends them all.
fn cases_in_force(index: &Index) -> Vec<RegisteredHold> {
    let mut records: Vec<_> = index.holds_in_force().collect();
    records.dedup_by_key(|record| (&record.hold.id.device, &record.hold.id.case));
    records.into_iter().map(hold).collect()
}

fn hold(record: &HoldRecord) -> RegisteredHold {
    RegisteredHold {
        hold: Some((&record.hold).into()),
        entered_by: record.entered_by.clone(),
        released_by: record.released_by.clone().unwrap_or_default(),
    }
}

fn cores(index: &Index, device: &str, evidence: &Evidence) -> Vec<HoldAtCore> {
    let at_core = |gateway_id: &str| {
        let report = evidence.core(gateway_id).and_then(|it| it.report.as_ref());
        let follows = report.map(|it| it.local_holds.is_some());
        let has_hold = report.is_some_and(|it| it.held_devices.iter().any(|held| held == device));
        let archive = report.and_then(|it| it.archive.as_ref());
        let archive_id = placeholders::archive_of(index, gateway_id, report);

        // An earlier release may hold the device for another case, and release that.
        let has_this_hold = has_hold && follows == Some(true);
        HoldAtCore {
            gateway_id: gateway_id.to_owned(),
            follows_register: follows.unwrap_or_else(|| index.follows_register(gateway_id)),
            confirmed: has_this_hold || archive.is_some_and(|it| it.archive_id.is_empty()),
            archive_id: archive_id
                .map(|id| id.as_bytes().to_vec().into())
                .unwrap_or_default(),
        }
    };

    let cores = index.gateways().filter(|it| it.role == GatewayRole::Core);
    cores.map(|core| at_core(&core.gateway_id)).collect()
}

fn archive(index: &Index, archive: KnownArchive, evidence: &Evidence) -> RegisteredArchive {
    let id = archive.archive_id;
    let (state, state_by) = match archive.state {
        ArchiveState::Written => (admin::ArchiveState::Written, String::new()),
        ArchiveState::Former => (admin::ArchiveState::Former, String::new()),
        ArchiveState::Adopted(gateway) => (admin::ArchiveState::Adopted, gateway),
        ArchiveState::Lost(operator) => (admin::ArchiveState::Lost, operator),
        ArchiveState::Expired => (admin::ArchiveState::Expired, String::new()),
    };

    let anchors = index.anchored_archives(&archive.gateway_id);
    let mut anchors = anchors.iter().flat_map(|it| &it.archives);
    let anchor = anchors.find(|anchor| Some(anchor.archive_id) == id);

    let reports = evidence.newest_reports();
    let mut pending = reports.flat_map(|report| &report.pending_deletions);
    let pending = pending.find(|it| id.is_some_and(|id| it.archive_id == id[..]));

    let end = id.iter().flat_map(|id| &index.archive_end(id).segments);
    RegisteredArchive {
        newest_segment_ms: end.map(|it| it.created_ms).max().unwrap_or(0),
        name: archive.name,
        gateway_id: archive.gateway_id,
        location: id.map(|id| (&index.archive_location(id)).into()),
        state: state.into(),
        state_by,
        schedule: id.and_then(|id| Some(ArchiveSchedule::new(&id, index.schedule(&id)?))),
        pending_deletion: pending.cloned(),
        anchored_ms: anchor.map_or(0, |anchor| anchor.anchored_ms),
    }
}
