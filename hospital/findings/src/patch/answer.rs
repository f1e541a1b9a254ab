//! A row that comes back from the maintenance system, and the names of its states.

use common::error::Error;

use super::document::PatchState;

/// What somebody reports of one advisory on one device. `None` changes nothing.
#[derive(Debug, Clone, Default)]
pub struct Answer {
    /// Its line in the file.
    pub line: usize,
    /// The device id; if empty, `asset_number` identifies the device.
    pub device: String,
    /// The device's number in the maintenance system.
    pub asset_number: String,
    /// Its serial number, which only confirms the device.
    pub serial: String,
    /// The advisory's id, or the finding's number.
    pub advisory: String,
    /// The exported cell that shows what has changed since.
    pub reference: Option<String>,
    /// The exported version; used where there is no reference.
    pub version: Option<String>,
    /// A name of [`Reported`].
    pub state: Option<String>,
    /// The planned day, as it was typed.
    pub due: Option<String>,
    /// Its number in the maintenance system.
    pub work_order: Option<String>,
    pub note: Option<String>,
    /// The version that was installed.
    pub new_version: Option<String>,
    /// Whether that may be older than the device's, as after a rollback. Never so in a file.
    pub allows_any_version: bool,
}

/// What the column `state` can say.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reported {
    /// The device still has its version.
    State(PatchState),
    /// The device has a new version.
    Installed,
}

impl Reported {
    /// Reads the name of a state, or a usual other name for it.
    ///
    /// # Errors
    ///
    /// What to write instead.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let name = normal(text);
        let mut states = STATES.iter();
        let found = states.find(|(_, names)| names.split(' ').any(|it| it == name));
        // A sign such as `?` or `✗` may question or deny the word.
        let is_plain = |sign: char| sign.is_alphanumeric() || " _-.!✓✔✅☑\u{fe0f}".contains(sign);
        let found = found.filter(|_| text.chars().all(is_plain));
        found.map(|(state, _)| *state).ok_or_else(|| {
            Error::invalid(format!(
                "{text:?} is no state: write available, planned, forbidden, mitigated, installed \
                 or none"
            ))
        })
    }
}

/// The name of a state or a column, in lower case and without signs.
pub(super) fn normal(name: &str) -> String {
    let letters = name.chars().filter(|it| it.is_alphanumeric());
    letters.flat_map(char::to_lowercase).collect()
}

/// Not `closed` or `cancelled`: they do not say what was done.
const STATES: [(Reported, &str); 6] = [
    (Reported::State(PatchState::None), "none nofix nopatch"),
    (
        Reported::State(PatchState::Available),
        "available verfügbar",
    ),
    (
        Reported::State(PatchState::Forbidden),
        "forbidden forbiddenbyvendor forbiddenbythevendor vendorforbids prohibited verboten",
    ),
    (
        Reported::State(PatchState::Planned),
        "planned scheduled geplant",
    ),
    (
        Reported::State(PatchState::Mitigated),
        "mitigated workaround compensated",
    ),
    (
        Reported::Installed,
        "installed patched updated upgraded done completed installiert erledigt",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_state_that_a_sign_questions_or_denies_is_refused() {
        for text in ["Installed.", "✔ done"] {
            assert_eq!(Reported::parse(text).unwrap(), Reported::Installed);
        }
        for text in ["installed?", "☐ installed", "✗ done", "(patched)", "~done"] {
            assert!(Reported::parse(text).is_err(), "{text}");
        }
    }
}
