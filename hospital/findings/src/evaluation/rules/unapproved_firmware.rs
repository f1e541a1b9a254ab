//! A device that states, or is declared to have, a version that no approved image of its model has.
//! A model without any image is not checked.

use collector_api::v1::Evidence;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let Some(approved) = &input.controls.firmware else {
        return Vec::new();
    };
    let unapproved = input.devices().filter_map(|row| {
        let firmware = approved.of_device(row);
        if firmware.is_approved != Some(false) {
            return None;
        }

        let severity = if row.criticality == "life-support" {
            Severity::High
        } else {
            Severity::Medium
        };

        // The stated version counts first: the device may later stop stating it.
        let versions = firmware.versions.iter();
        let installed = versions.min_by_key(|version| version.is_declared)?;
        let evidence = Evidence::of_firmware(&installed.version, !installed.is_declared);
        Some(Detection {
            evidence: Some(evidence),
            ..detection(row, severity, (TITLE, REMEDY), firmware.why)
        })
    });
    unapproved.collect()
}

const TITLE: &str = "firmware is not approved";
const REMEDY: &str = "Find out who installed this version. If it is legitimate, approve it with \
    `ward firmware add`, with --baseline if you have no file. Otherwise install an approved image, \
    and correct the declared version.";

#[cfg(test)]
mod tests {
    use inventory::{Field, Source, Stored};

    use super::super::testing::*;
    use crate::evaluation::testing::Site;
    use firmware::{Approved, Entry, FirmwareImage};
    use inventory::documents::Named;

    fn pump(vendor: &str, declared: &str, stated: &str) -> Row {
        let mut row = device("pump-7", |seen| {
            stated.clone_into(&mut seen.software_version)
        });
        row.declared.set(Field::Vendor, vendor);
        row.declared.set(Field::Model, "P3");
        row.declared.set(Field::SoftwareVersion, declared);
        (row.what, row.what_source) = (format!("{vendor} P3"), Source::Declared);
        row
    }

    /// Version 4.2 of the P3: a baseline, or signed with a key that the vendor no longer has.
    fn approved(signer: &str) -> Approved {
        let image = FirmwareImage {
            models: vec!["P3".to_owned()],
            version: "4.2".to_owned(),
            vendor: signer.to_owned(),
            sha256: signer.to_owned(),
            signature: signer.to_owned(),
            key_sha256: "3f9a".to_owned(),
            ..FirmwareImage::default()
        };
        let stored = Stored {
            value: Entry::Image(Box::new(image)),
            revision: 1,
            written_ms: 1,
            author: "eve".to_owned(),
        };
        let name = "image".to_owned();
        Approved::of([Named { name, stored }])
    }

    fn found(firmware: Option<Approved>, row: Row) -> String {
        let snapshot = Snapshot {
            rows: vec![row],
            ..Snapshot::default()
        };
        let controls = Controls {
            firmware,
            ..Controls::default()
        };
        detect_with(Rule::UnapprovedFirmware, &snapshot, &controls).concat()
    }

    #[test]
    fn the_declared_and_the_stated_version_need_an_image_if_the_model_has_any() {
        let baseline = || Some(approved(""));
        assert_eq!(found(baseline(), pump("Acme", "v4.2", "4.2")), "");
        assert_eq!(found(baseline(), pump("Acme", "", "")), "");
        let stated = found(baseline(), pump("Acme", "4.2", "6.6"));
        assert!(stated.ends_with("the stated version 6.6 is not approved"));
        let declared = found(baseline(), pump("Acme", "4.1", "4.2"));
        assert!(declared.contains("the declared version 4.1 is not approved"));
        assert_eq!(
            found(Some(Approved::default()), pump("Acme", "4.1", "")),
            ""
        );
        assert_eq!(found(None, pump("Acme", "4.1", "")), "");
    }

    #[test]
    fn a_removed_key_concerns_only_the_devices_of_its_vendor() {
        let own = found(Some(approved("Acme")), pump("Acme Medical", "4.2", ""));
        assert!(
            own.ends_with("the key 3f9a is not trusted for Acme"),
            "{own}"
        );
        assert_eq!(found(Some(approved("Acme")), pump("Acmeco", "4.2", "")), "");
    }

    #[test]
    fn the_evidence_has_the_stated_version_or_else_the_declared_one() {
        for (stated, version, is_stated) in [("6.6", "6.6", true), ("", "4.1", false)] {
            let mut site = Site::default();
            site.controls.firmware = Some(approved(""));
            site.history_of(pump("Acme", "4.1", stated));

            let found = &site.register.entries[&1].occurrences["pump-7"];
            let expected = v1::Evidence::of_firmware(version, is_stated);
            assert_eq!(found.evidence.as_deref(), Some(&expected));
        }
    }

    #[test]
    fn only_an_approved_version_resolves_it() {
        let is_resolved = |firmware: Option<Approved>, row: Row| {
            let mut site = Site::default();
            site.controls.firmware = Some(approved(""));
            site.history_of(pump("Acme", "4.2", "6.6"));
            site.controls.firmware = firmware;
            site.history_of(row).contains("Its firmware is approved")
        };
        assert!(is_resolved(Some(approved("")), pump("Acme", "4.2", "4.2")));
        assert!(!is_resolved(None, pump("Acme", "4.2", "4.2")));
        assert!(!is_resolved(
            Some(Approved::default()),
            pump("Acme", "4.2", "6.6")
        ));
        assert!(!is_resolved(Some(approved("")), pump("Acme", "4.2", "")));
    }
}
