//! The kinds of column whose values have a meaning, and which values Ward knows in each.

use super::criticality::{read_category, read_mark};
use super::meaning::{Meaning, value_key};
use super::status::StatusColumn;
use crate::field::{Field, Mds2Answer, is_sensitive};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Topic {
    /// A mark. Below a negated name, only a person can say what `Yes` and `No` mean.
    LifeSupport {
        is_negated: bool,
    },
    Criticality,
    Status(StatusColumn),
    Mds2(Field),
    Sensitivity,
}

impl Topic {
    pub(super) fn of_field(field: Field) -> Option<Self> {
        if field == Field::Criticality {
            Some(Self::Criticality)
        } else if field == Field::DataSensitivity {
            Some(Self::Sensitivity)
        } else {
            Mds2Answer::FIELDS
                .contains(&field)
                .then_some(Self::Mds2(field))
        }
    }

    /// What a cell means if no person has said so.
    pub(super) fn read(self, cell: &str) -> Meaning {
        match self {
            Self::LifeSupport { is_negated: true } => Meaning::Unknown,
            Self::LifeSupport { .. } => read_mark(cell),
            Self::Criticality => read_category(&value_key(cell)),
            Self::Status(column) => column.read(cell),
            Self::Mds2(_) => match Mds2Answer::parse(&value_key(cell)) {
                Some(Mds2Answer::Yes) => Meaning::Yes,
                Some(Mds2Answer::No) => Meaning::No,
                Some(Mds2Answer::NotApplicable) => Meaning::NotApplicable,
                Some(Mds2Answer::SeeNotes) => Meaning::SeeNotes,
                None => Meaning::Unknown,
            },
            Self::Sensitivity if is_sensitive(cell).is_some() => Meaning::AsWritten,
            Self::Sensitivity => Meaning::Unknown,
        }
    }

    /// What a person is asked about a row with an unknown value.
    pub(super) fn question(self) -> &'static str {
        match self {
            Self::LifeSupport { .. } => "Is such a device life support?",
            Self::Criticality => "How critical is such a device?",
            Self::Status(_) => "Is such a device in service?",
            Self::Mds2(_) => "Which answer of the MDS2 form is that?",
            Self::Sensitivity => "Which kind of data is that?",
        }
    }

    /// What the person may answer.
    pub(super) fn meanings(self) -> &'static [Meaning] {
        use Meaning::*;

        match self {
            Self::LifeSupport { .. } => &[Yes, No, Ignore],
            Self::Criticality => &[LifeSupport, Diagnostic, Administrative, AsWritten, Ignore],
            Self::Status(_) => &[InService, Inactive, Disposed, Ignore],
            Self::Mds2(_) => &[Yes, No, NotApplicable, SeeNotes, Ignore],
            Self::Sensitivity => &[PatientData, NoSensitiveData, AsWritten, Ignore],
        }
    }

    /// What an unknown value does until somebody answers.
    pub(super) fn fallback(self) -> &'static str {
        match self {
            Self::LifeSupport { .. } => "is read neither as yes nor as no",
            Self::Criticality => "counts as an unknown criticality",
            Self::Status(_) => "skips no device",
            Self::Mds2(_) => "is left out",
            Self::Sensitivity => "counts as an unknown kind of data",
        }
    }
}
