//! The register of what must stay: what operators read and change, and what core gateways report.

use archive::kms::{ArchiveReport, RunningRewrap};
use common::error::Result;
use common::register::end::{EndReport, StoredEnds};
use common::register::hold::Hold;
use common::register::retention::StoredSchedule;
use common::register::{ArchiveRole, Registration};
use envelope::id::ArchiveId;
use ward_proto::admin::v1 as admin;
use ward_proto::v1;

use super::Client;
use crate::model::{
    HoldAnswer, HoldReport, Register, register_from_wire, report_to_wire, running_from_wire,
};

impl Client {
    /// Reads the archives and the holds in force; with a `device`, all holds of that one.
    ///
    /// # Errors
    ///
    /// `VERSION_NEWER` until all nodes run 0.5.0 or later.
    pub async fn register(&self, device: Option<&str>) -> Result<Register> {
        let device_id = device.unwrap_or_default().to_owned();
        let response = self.call(admin::ReadRegisterRequest { device_id }).await?;
        Ok(register_from_wire(response))
    }

    /// Stops the destruction of a device's key, and within seconds the deletion of its records at
    /// every core gateway that follows the register.
    ///
    /// # Errors
    ///
    /// `DENIED`; `INVALID_ARGUMENT` for a hold that is not valid, and when the register is full.
    pub async fn set_hold(&self, hold: &Hold) -> Result<()> {
        let request = admin::SetHoldRequest {
            hold: Some(hold.into()),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Ends the holds of one case on a device. The audit log records `reason`.
    ///
    /// # Errors
    ///
    /// `DENIED`, `APPROVAL_REQUIRED`; `INVALID_ARGUMENT` if the case does not hold the device.
    pub async fn release_hold(&self, device: &str, case: &str, reason: &str) -> Result<()> {
        let request = admin::ReleaseHoldRequest {
            device_id: device.to_owned(),
            case: case.to_owned(),
            reason: reason.to_owned(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Gives up the former archive of this name, so that no key version is retained for it.
    ///
    /// # Errors
    ///
    /// `DENIED`, `APPROVAL_REQUIRED`; `CONFLICT` for an archive that a gateway maintains.
    pub async fn declare_archive_lost(&self, archive: &str, reason: &str) -> Result<()> {
        let request = admin::DeclareArchiveLostRequest {
            archive: archive.to_owned(),
            reason: reason.to_owned(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Puts the shorter retention periods in this `revision` of an archive's schedule into force.
    ///
    /// # Errors
    ///
    /// `DENIED`, `APPROVAL_REQUIRED`; `CONFLICT` if the schedule has changed.
    pub async fn apply_retention(&self, archive: &str, revision: u64) -> Result<()> {
        let request = admin::ApplyRetentionRequest {
            archive: archive.to_owned(),
            revision,
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Enters the calling core gateway's holds and releases, and answers the register's.
    #[doc(hidden)]
    pub async fn report_holds(&self, report: HoldReport) -> Result<HoldAnswer> {
        let archive_id = report.archive_id.map(|id| id.as_bytes().to_vec().into());
        let archive = v1::CheckedArchive {
            archive_id: archive_id.unwrap_or_default(),
            accepted: report.is_accepted,
        };
        let pending = report.pending_deletions.into_iter();
        let retention = v1::RetentionReport {
            holds_known: report.are_known,
            held_devices: report.held_devices,
            postponed_segments: report.postponed_segments,
            archive: report.are_known.then_some(archive),
            local_holds: Some(v1::LocalHolds {
                held: report.held.iter().map(Into::into).collect(),
                released: report.released.iter().map(Into::into).collect(),
            }),
            pending_deletions: pending
                .map(|(id, it)| v1::PendingDeletion::new(&id, it))
                .collect(),
        };

        let request = v1::ReportArchiveRequest {
            retention: Some(retention),
            ..Default::default()
        };
        let response = self.call(request).await?;

        let parse = |holds: Vec<v1::Hold>| holds.into_iter().map(Hold::from).collect();
        let (in_force, released) = response.holds.map(|it| (it.in_force, it.released)).unzip();
        Ok(HoldAnswer {
            confirmed_time_ms: response.confirmed_time_ms,
            in_force: in_force.map(parse),
            released: released.map(parse).unwrap_or_default(),
        })
    }

    /// As [`report_archive`](Self::report_archive), for the census of a registered archive; `None`
    /// for a core gateway without one.
    #[doc(hidden)]
    pub async fn report_census(
        &self,
        archive: Option<&Registration>,
        report: &ArchiveReport,
    ) -> Result<Vec<RunningRewrap>> {
        let request = v1::ReportArchiveRequest {
            report: Some(report_to_wire(report)),
            ..request_about(archive)
        };
        let jobs = self.call(request).await?.rewraps.into_iter();
        jobs.map(running_from_wire).collect()
    }

    /// Registers an archive of the calling core gateway, stores its `next` schedule if there is
    /// one, and answers the stored one.
    #[doc(hidden)]
    pub async fn exchange_schedule(
        &self,
        archive: &Registration,
        next: Option<&StoredSchedule>,
    ) -> Result<Option<StoredSchedule>> {
        let archive_id = &archive.location.archive_id;
        let schedule = match next {
            Some(next) => v1::ArchiveSchedule::new(archive_id, next),
            None => v1::ArchiveSchedule {
                archive_id: archive_id.to_vec().into(),
                ..Default::default()
            },
        };

        let request = v1::ReportArchiveRequest {
            schedule: Some(schedule),
            ..request_about(Some(archive))
        };
        Ok(self.call(request).await?.schedule.map(Into::into))
    }

    /// Stores the end of the archive that the calling core gateway writes, unless that is empty.
    /// Answers the stored one, and those of the gateway's former copies.
    #[doc(hidden)]
    pub async fn exchange_end(
        &self,
        archive: &Registration,
        report: &EndReport,
    ) -> Result<Option<StoredEnds>> {
        let copies = report.continued_copies.iter();
        let end = v1::EndReport {
            segments: report.segments.iter().map(Into::into).collect(),
            continued_copies: copies.map(|id| id.to_vec().into()).collect(),
            number: report.number,
        };

        let request = v1::ReportArchiveRequest {
            end: Some(end),
            ..request_about(Some(archive))
        };
        Ok(self.call(request).await?.ends.map(Into::into))
    }

    /// Answers the ends of the archive with this id in its ledger, and of its copies.
    #[doc(hidden)]
    pub async fn ends_of(&self, archive: ArchiveId) -> Result<StoredEnds> {
        let request = v1::ReportArchiveRequest {
            ends_of: archive.as_bytes().to_vec().into(),
            ..Default::default()
        };
        Ok(self.call(request).await?.ends.unwrap_or_default().into())
    }
}

fn request_about(archive: Option<&Registration>) -> v1::ReportArchiveRequest {
    let adoption = archive.and_then(|archive| match archive.role {
        ArchiveRole::Written | ArchiveRole::OlderCopy => None,
        ArchiveRole::Adopted {
            ledger_entries,
            accepts_loss,
        } => Some(v1::Adoption {
            ledger_entries,
            accepts_loss,
        }),
    });

    v1::ReportArchiveRequest {
        archive: Some(archive.map(|it| (&it.location).into()).unwrap_or_default()),
        adoption,
        older_copy: archive.is_some_and(|it| it.role == ArchiveRole::OlderCopy),
        ..Default::default()
    }
}
