//! Reads over the index for the register: holds, archives, and who needs a key version.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use common::register::ArchiveLocation;
use common::register::census::{CensusReport, REPORT_AGE_MAX_MS};
use common::register::end::ArchiveEnd;
use common::register::hold::HoldId;
use common::register::retention::StoredSchedule;
use envelope::id::{ArchiveId, KeyId};
use ring::digest::{SHA256, digest};

use crate::{
    AcceptedLoss, ArchiveRecord, Custody, GatewayRole, HoldRecord, Index, Record, RecordId,
};

/// An archive that a gateway has registered, anchored or counted.
#[derive(Clone, Debug)]
pub struct KnownArchive {
    /// Its census is stored under this name: the id of its gateway while it is that one's last
    /// archive, and `GATEWAY/ARCHIVE_ID` afterwards.
    pub name: String,
    pub gateway_id: String,
    pub archive_id: Option<[u8; 16]>,
    pub state: ArchiveState,
    pub census: CensusReport,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ArchiveState {
    Written,
    Former,
    /// By this gateway.
    Adopted(String),
    /// By the declaration of this operator.
    Lost(String),
    /// It had no data key left when its adoption ended.
    Expired,
}

impl KnownArchive {
    /// The name of an archive that is not its gateway's last.
    #[must_use]
    pub fn former_name(gateway_id: &str, archive_id: [u8; 16]) -> String {
        format!("{gateway_id}/{}", ArchiveId::from_bytes(archive_id))
    }

    /// The id under which a gateway's own copy of an archive is registered. Its count neither
    /// replaces that of the original, nor is replaced by that of the gateway's next archive.
    #[must_use]
    pub fn id_of_copy(gateway_id: &str, archive_id: [u8; 16]) -> [u8; 16] {
        let hash = digest(&SHA256, &[&archive_id[..], gateway_id.as_bytes()].concat());
        std::array::from_fn(|at| hash.as_ref()[at])
    }

    /// Whether no key version is retained for it any more.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self.state, ArchiveState::Lost(_) | ArchiveState::Expired)
    }
}

impl Index {
    pub fn hold(&self, id: &HoldId) -> Option<&HoldRecord> {
        let Record::Hold(found) = self.get(&RecordId::Hold(Box::new(id.clone())))? else {
            return None;
        };
        Some(found)
    }

    /// The holds of a device, with the released ones.
    pub fn holds_of<'a>(&'a self, device: &'a str) -> impl Iterator<Item = &'a HoldRecord> {
        self.holds_from(device)
            .take_while(move |record| record.hold.id.device == device)
    }

    pub fn holds_in_force(&self) -> impl Iterator<Item = &HoldRecord> {
        self.holds_from("").filter(|it| it.released_by.is_none())
    }

    fn holds_from(&self, device: &str) -> impl Iterator<Item = &HoldRecord> {
        let first = RecordId::Hold(Box::new(HoldId {
            device: device.to_owned(),
            ..HoldId::default()
        }));
        self.range((Bound::Included(first), Bound::Unbounded))
            .map_while(|(_, record)| {
                let Record::Hold(found) = record else {
                    return None;
                };
                Some(&**found)
            })
    }

    /// The holds in force on the device whose key this is.
    pub fn holds_on_key(&self, key_id: &KeyId) -> Vec<&HoldRecord> {
        let name = self.key(key_id).map(|key| key.name.as_str());
        let device = name.and_then(|name| name.strip_prefix("device/"));
        let holds = device.into_iter().flat_map(|device| self.holds_of(device));
        holds.filter(|it| it.released_by.is_none()).collect()
    }

    pub fn archive(&self, archive_id: &[u8; 16]) -> Option<&ArchiveRecord> {
        let Record::Archive(found) = self.get(&RecordId::Archive(*archive_id))? else {
            return None;
        };
        Some(found)
    }

    /// Its location as far as it is known.
    pub fn archive_location(&self, archive_id: [u8; 16]) -> ArchiveLocation {
        let unknown = || ArchiveLocation {
            archive_id,
            ..ArchiveLocation::default()
        };
        self.archive(&archive_id)
            .map_or_else(unknown, |record| record.location.clone())
    }

    /// The gateway that wrote an archive.
    pub fn writer_of(&self, archive_id: &[u8; 16]) -> Option<&str> {
        match self.archive(archive_id) {
            Some(record) => Some(&record.gateway_id),
            None => Some(&self.anchorer_of(archive_id)?.gateway_id),
        }
    }

    /// The gateway that has adopted an archive last.
    pub fn adopter_of(&self, archive_id: &[u8; 16]) -> Option<&str> {
        match &self.archive(archive_id)?.custody {
            Custody::Adopted { gateway_id, .. } => Some(gateway_id),
            Custody::Writer | Custody::Lost { .. } => None,
        }
    }

    /// Whether another gateway wrote this archive, or has adopted it.
    pub fn is_foreign_archive(&self, gateway_id: &str, archive_id: &[u8; 16]) -> bool {
        let owners = [self.writer_of(archive_id), self.adopter_of(archive_id)];
        owners.into_iter().flatten().any(|it| it != gateway_id)
    }

    /// Whether operators have given up this archive, or this gateway has adopted it with a loss.
    pub fn is_loss_accepted(&self, adopter: &str, archive_id: &[u8; 16]) -> bool {
        match self.archive(archive_id).map(|record| &record.custody) {
            Some(Custody::Lost { .. }) => true,
            Some(Custody::Adopted {
                gateway_id,
                accepts_loss,
                ..
            }) => *accepts_loss && gateway_id == adopter,
            Some(Custody::Writer) | None => false,
        }
    }

    /// The gateway whose anchors have this archive when `gateway_id` reports its ledger.
    pub fn anchors_under<'a>(&'a self, gateway_id: &'a str, archive_id: &[u8; 16]) -> &'a str {
        let is_adopter = self.adopter_of(archive_id) == Some(gateway_id);
        let adopted = self.archive(archive_id).filter(|_| is_adopter);
        adopted.map_or(gateway_id, |record| &record.gateway_id)
    }

    /// Whether a core gateway's last census came from a release that follows the register.
    pub fn follows_register(&self, gateway_id: &str) -> bool {
        let id = RecordId::WrittenArchive(gateway_id.to_owned());
        self.get(&id).is_some()
    }

    /// The archive that a gateway has registered as the one that it writes.
    pub fn written_archive(&self, gateway_id: &str) -> Option<[u8; 16]> {
        let id = RecordId::WrittenArchive(gateway_id.to_owned());
        let Record::WrittenArchive(archive_id) = self.get(&id)? else {
            return None;
        };
        *archive_id
    }

    pub fn schedule(&self, archive_id: &[u8; 16]) -> Option<&StoredSchedule> {
        let Record::Schedule(found) = self.get(&RecordId::Schedule(*archive_id))? else {
            return None;
        };
        Some(found)
    }

    /// The newest segments of an archive, as its writer has reported them last.
    pub fn archive_end(&self, archive_id: &[u8; 16]) -> &ArchiveEnd {
        static UNREPORTED: ArchiveEnd = ArchiveEnd {
            segments: Vec::new(),
            number: 0,
            reported_ms: 0,
        };

        let Some(Record::ArchiveEnd(found)) = self.get(&RecordId::ArchiveEnd(*archive_id)) else {
            return &UNREPORTED;
        };
        found
    }

    /// The ids under which gateways have registered copies of an archive.
    pub fn copies_of(&self, archive_id: [u8; 16]) -> Vec<[u8; 16]> {
        let copy_id = |record: &ArchiveRecord| {
            let id = KnownArchive::id_of_copy(&record.gateway_id, archive_id);
            (id == record.location.archive_id).then_some(id)
        };
        self.archive_records().filter_map(copy_id).collect()
    }

    /// The former copies that a gateway's next archive may continue. One that has lost files is
    /// left out, since a new ledger would not show that.
    pub fn former_copies(&self, gateway_id: &str, now_ms: u64) -> Vec<[u8; 16]> {
        let all = self.known_archives(now_ms);
        let ids = all.iter().filter_map(|it| it.archive_id);
        let copy_ids: Vec<_> = ids
            .map(|id| KnownArchive::id_of_copy(gateway_id, id))
            .collect();

        let is_intact =
            |it: &&KnownArchive| it.state == ArchiveState::Former && it.census.damaged_files == 0;
        let former = all.iter().filter(is_intact).filter_map(|it| it.archive_id);
        former.filter(|id| copy_ids.contains(id)).collect()
    }

    pub fn accepted_loss(&self, key_id: KeyId, version: u32) -> Option<&AcceptedLoss> {
        let Record::AcceptedLoss(found) = self.get(&RecordId::AcceptedLoss(key_id, version))?
        else {
            return None;
        };
        Some(found)
    }

    /// Every archive, by gateway, with an entry for each core also if that has none.
    pub fn known_archives(&self, now_ms: u64) -> Vec<KnownArchive> {
        let mut ids = BTreeMap::<&str, BTreeSet<[u8; 16]>>::new();
        for gateway in self.gateways().filter(|it| it.role == GatewayRole::Core) {
            ids.entry(&gateway.gateway_id).or_default();
        }
        for report in self
            .archive_reports()
            .filter(|it| !it.gateway_id.contains('/'))
        {
            ids.entry(&report.gateway_id).or_default();
        }
        for anchored in self.all_anchored_archives() {
            let of_gateway = anchored.archives.iter().map(|it| it.archive_id);
            ids.entry(&anchored.gateway_id)
                .or_default()
                .extend(of_gateway);
        }
        for record in self.archive_records() {
            let of_gateway = ids.entry(&record.gateway_id).or_default();
            of_gateway.insert(record.location.archive_id);
        }

        let mut all = Vec::new();
        for (gateway_id, archive_ids) in ids {
            let last = self.last_archive(gateway_id);
            let last_id = last.as_ref().and_then(|last| last.archive_id);
            let earlier = archive_ids.into_iter().filter(|id| Some(*id) != last_id);

            all.extend(last);
            all.extend(earlier.map(|id| self.earlier_archive(gateway_id, id, now_ms)));
        }
        all
    }

    /// When the gateway that wrote an archive last counted or anchored it; 0 for never.
    pub fn written_ms(&self, archive: &KnownArchive) -> u64 {
        let record = archive.archive_id.and_then(|id| self.archive(&id));
        if let Some(record) = record.filter(|it| it.custody != Custody::Writer) {
            return record.written_ms;
        }

        let anchors = self.anchored_archives(&archive.gateway_id);
        let mut anchors = anchors.iter().flat_map(|it| &it.archives);
        let anchor = anchors.find(|it| Some(it.archive_id) == archive.archive_id);
        let anchored_ms = anchor.map(|it| it.anchored_ms);
        anchored_ms.max(archive.census.reported_ms).unwrap_or(0)
    }

    /// The names of the archives that a rewrap reaches.
    pub fn maintained_archives(&self, now_ms: u64) -> impl Iterator<Item = String> + use<> {
        let all = self.known_archives(now_ms).into_iter();
        all.filter(|it| it.census.is_maintained).map(|it| it.name)
    }

    /// The archive whose census is stored under the gateway's id. `None` for a former core whose
    /// archive was adopted or declared lost, or that had none.
    fn last_archive(&self, gateway_id: &str) -> Option<KnownArchive> {
        let archive_id = if self.follows_register(gateway_id) {
            self.written_archive(gateway_id)
        } else {
            let anchored = self.anchored_archives(gateway_id);
            let newest = anchored.and_then(|it| it.archives.last());
            newest
                .map(|it| it.archive_id)
                .filter(|id| self.archive(id).is_none())
        };

        let is_core = self.is_core(gateway_id);
        let report = self.archive_report(gateway_id);
        let may_have_data = report.is_some_and(|it| !it.whole || it.damaged > 0);
        if !is_core && archive_id.is_none() && !may_have_data && !self.has_census(gateway_id) {
            return None;
        }

        let state = if is_core {
            ArchiveState::Written
        } else {
            ArchiveState::Former
        };

        // A core of an earlier release may have been revoked long after its last count.
        let mut census = self.census_report(gateway_id, is_core);
        census.is_whole &= is_core || self.follows_register(gateway_id);

        Some(KnownArchive {
            name: gateway_id.to_owned(),
            gateway_id: gateway_id.to_owned(),
            archive_id,
            state,
            census,
        })
    }

    fn earlier_archive(&self, gateway_id: &str, archive_id: [u8; 16], now_ms: u64) -> KnownArchive {
        let name = KnownArchive::former_name(gateway_id, archive_id);
        let reported_ms = self.archive_report(&name).map_or(0, |it| it.reported_ms);

        // An adoption ends by itself when the archive is taken out of the gateway's settings.
        let is_recent = |time_ms: u64| now_ms.saturating_sub(time_ms) < REPORT_AGE_MAX_MS;
        let custody = self.archive(&archive_id).map(|record| &record.custody);
        let state = match custody {
            Some(Custody::Lost { operator }) => ArchiveState::Lost(operator.clone()),
            Some(Custody::Adopted {
                gateway_id: adopter,
                since_ms,
                ..
            }) if self.is_core(adopter) && is_recent(reported_ms.max(*since_ms)) => {
                ArchiveState::Adopted(adopter.clone())
            }
            Some(Custody::Adopted { .. }) if self.is_counted_as_empty(&name) => {
                ArchiveState::Expired
            }
            Some(Custody::Adopted { .. } | Custody::Writer) | None => ArchiveState::Former,
        };

        // Its adopter may have moved data keys to other versions after its last report.
        let is_abandoned =
            state == ArchiveState::Former && matches!(custody, Some(Custody::Adopted { .. }));
        let mut census = self.census_report(&name, matches!(state, ArchiveState::Adopted(_)));
        census.is_whole &= !is_abandoned;

        KnownArchive {
            census,
            name,
            gateway_id: gateway_id.to_owned(),
            archive_id: Some(archive_id),
            state,
        }
    }

    fn census_report(&self, name: &str, is_maintained: bool) -> CensusReport {
        let report = self.archive_report(name);
        CensusReport {
            is_maintained,
            reported_ms: report.map(|it| it.reported_ms),
            is_whole: report.is_some_and(|it| it.whole),
            damaged_files: report.map_or(0, |it| it.damaged),
        }
    }

    fn is_counted_as_empty(&self, name: &str) -> bool {
        self.archive_report(name).is_some_and(|report| {
            let mut counts = self.archive_census(name);
            report.whole
                && report.damaged == 0
                && counts.all(|(_, it)| it.session != report.session)
        })
    }

    pub(crate) fn has_census(&self, name: &str) -> bool {
        self.archive_census(name).next().is_some()
    }

    fn is_core(&self, gateway_id: &str) -> bool {
        self.gateway(gateway_id)
            .is_some_and(|gateway| gateway.role == GatewayRole::Core)
    }

    fn archive_records(&self) -> impl Iterator<Item = &ArchiveRecord> {
        let first = RecordId::Archive([0; 16]);
        self.range((Bound::Included(first), Bound::Unbounded))
            .map_while(|(_, record)| {
                let Record::Archive(found) = record else {
                    return None;
                };
                Some(&**found)
            })
    }
}
