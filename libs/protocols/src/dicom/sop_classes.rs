//! The SOP classes that rules may name by their keywords (PS3.6, table A-1): those that devices in
//! hospitals use most. Every other one can be written as its UID.

pub(crate) fn uid_of(keyword: &str) -> Option<String> {
    let found = KNOWN.binary_search_by_key(&keyword, |(known, _)| known);
    found.ok().map(|at| format!("{DICOM}{}", KNOWN[at].1))
}

/// What the UIDs of all classes in the standard begin with.
const DICOM: &str = "1.2.840.10008.";

/// By keyword, in order.
const KNOWN: [(&str, &str); 68] = [
    ("AmbulatoryECGWaveformStorage", "5.1.4.1.1.9.1.3"),
    ("BasicColorImageBox", "5.1.1.4.1"),
    ("BasicFilmBox", "5.1.1.2"),
    ("BasicFilmSession", "5.1.1.1"),
    ("BasicGrayscaleImageBox", "5.1.1.4"),
    ("BasicTextSRStorage", "5.1.4.1.1.88.11"),
    ("BreastTomosynthesisImageStorage", "5.1.4.1.1.13.1.3"),
    ("CTImageStorage", "5.1.4.1.1.2"),
    ("ComprehensiveSRStorage", "5.1.4.1.1.88.33"),
    ("ComputedRadiographyImageStorage", "5.1.4.1.1.1"),
    (
        "DigitalIntraOralXRayImageStorageForPresentation",
        "5.1.4.1.1.1.3",
    ),
    (
        "DigitalIntraOralXRayImageStorageForProcessing",
        "5.1.4.1.1.1.3.1",
    ),
    (
        "DigitalMammographyXRayImageStorageForPresentation",
        "5.1.4.1.1.1.2",
    ),
    (
        "DigitalMammographyXRayImageStorageForProcessing",
        "5.1.4.1.1.1.2.1",
    ),
    ("DigitalXRayImageStorageForPresentation", "5.1.4.1.1.1.1"),
    ("DigitalXRayImageStorageForProcessing", "5.1.4.1.1.1.1.1"),
    ("EncapsulatedCDAStorage", "5.1.4.1.1.104.2"),
    ("EncapsulatedPDFStorage", "5.1.4.1.1.104.1"),
    ("EnhancedCTImageStorage", "5.1.4.1.1.2.1"),
    ("EnhancedMRImageStorage", "5.1.4.1.1.4.1"),
    ("EnhancedPETImageStorage", "5.1.4.1.1.130"),
    ("EnhancedSRStorage", "5.1.4.1.1.88.22"),
    ("EnhancedUSVolumeStorage", "5.1.4.1.1.6.2"),
    ("EnhancedXAImageStorage", "5.1.4.1.1.12.1.1"),
    ("EnhancedXRFImageStorage", "5.1.4.1.1.12.2.1"),
    ("GeneralECGWaveformStorage", "5.1.4.1.1.9.1.2"),
    (
        "GrayscaleSoftcopyPresentationStateStorage",
        "5.1.4.1.1.11.1",
    ),
    ("HemodynamicWaveformStorage", "5.1.4.1.1.9.2.1"),
    ("KeyObjectSelectionDocumentStorage", "5.1.4.1.1.88.59"),
    ("MRImageStorage", "5.1.4.1.1.4"),
    ("MRSpectroscopyStorage", "5.1.4.1.1.4.2"),
    ("MammographyCADSRStorage", "5.1.4.1.1.88.50"),
    ("ModalityPerformedProcedureStep", "3.1.2.3.3"),
    ("ModalityWorklistInformationModelFind", "5.1.4.31"),
    ("NuclearMedicineImageStorage", "5.1.4.1.1.20"),
    (
        "OphthalmicPhotography8BitImageStorage",
        "5.1.4.1.1.77.1.5.1",
    ),
    ("OphthalmicTomographyImageStorage", "5.1.4.1.1.77.1.5.4"),
    (
        "PatientRootQueryRetrieveInformationModelFind",
        "5.1.4.1.2.1.1",
    ),
    (
        "PatientRootQueryRetrieveInformationModelGet",
        "5.1.4.1.2.1.3",
    ),
    (
        "PatientRootQueryRetrieveInformationModelMove",
        "5.1.4.1.2.1.2",
    ),
    ("PositronEmissionTomographyImageStorage", "5.1.4.1.1.128"),
    ("Printer", "5.1.1.16"),
    ("RTBeamsTreatmentRecordStorage", "5.1.4.1.1.481.4"),
    ("RTDoseStorage", "5.1.4.1.1.481.2"),
    ("RTImageStorage", "5.1.4.1.1.481.1"),
    ("RTIonPlanStorage", "5.1.4.1.1.481.8"),
    ("RTPlanStorage", "5.1.4.1.1.481.5"),
    ("RTStructureSetStorage", "5.1.4.1.1.481.3"),
    ("RawDataStorage", "5.1.4.1.1.66"),
    ("SecondaryCaptureImageStorage", "5.1.4.1.1.7"),
    ("SegmentationStorage", "5.1.4.1.1.66.4"),
    ("SpatialRegistrationStorage", "5.1.4.1.1.66.1"),
    ("StorageCommitmentPushModel", "1.20.1"),
    (
        "StudyRootQueryRetrieveInformationModelFind",
        "5.1.4.1.2.2.1",
    ),
    ("StudyRootQueryRetrieveInformationModelGet", "5.1.4.1.2.2.3"),
    (
        "StudyRootQueryRetrieveInformationModelMove",
        "5.1.4.1.2.2.2",
    ),
    ("TwelveLeadECGWaveformStorage", "5.1.4.1.1.9.1.1"),
    ("UltrasoundImageStorage", "5.1.4.1.1.6.1"),
    ("UltrasoundMultiFrameImageStorage", "5.1.4.1.1.3.1"),
    ("VLEndoscopicImageStorage", "5.1.4.1.1.77.1.1"),
    ("VLPhotographicImageStorage", "5.1.4.1.1.77.1.4"),
    ("VLWholeSlideMicroscopyImageStorage", "5.1.4.1.1.77.1.6"),
    ("Verification", "1.1"),
    ("VideoEndoscopicImageStorage", "5.1.4.1.1.77.1.1.1"),
    ("XRay3DAngiographicImageStorage", "5.1.4.1.1.13.1.1"),
    ("XRayAngiographicImageStorage", "5.1.4.1.1.12.1"),
    ("XRayRadiationDoseSRStorage", "5.1.4.1.1.88.67"),
    ("XRayRadiofluoroscopicImageStorage", "5.1.4.1.1.12.2"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_keyword_is_found() {
        assert!(KNOWN.is_sorted());
        for (keyword, _) in KNOWN {
            assert!(uid_of(keyword).is_some(), "{keyword}");
        }
        assert_eq!(uid_of("Verification").unwrap(), "1.2.840.10008.1.1");
    }
}
