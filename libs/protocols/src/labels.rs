//! The labels of an object, in clear: pairs for the object's encryption context, which is
//! authenticated and not secret.

use envelope::context::reserved;

/// Names of applications and of kinds of messages, as in the bytes; never anything of a patient, of
/// a user, or of one examination.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MessageLabels(Vec<(&'static str, String)>);

impl MessageLabels {
    pub(super) const NONE: Self = Self(Vec::new());

    /// The pairs, each name once; all names are reserved ones.
    pub fn pairs(&self) -> impl Iterator<Item = (&'static str, &str)> {
        self.0.iter().map(|(name, value)| (*name, value.as_str()))
    }

    /// The names of applications among them.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        let kinds = [
            reserved::CALLING_AE,
            reserved::CALLED_AE,
            reserved::SENDING_APPLICATION,
        ];
        let names = self.pairs().filter(move |(kind, _)| kinds.contains(kind));
        names.map(|(_, name)| name)
    }

    /// Sets a pair, and replaces one of the same name.
    pub(super) fn set(&mut self, name: &'static str, value: impl Into<String>) {
        debug_assert!(name.starts_with(reserved::PREFIX));
        self.0.retain(|(known, _)| *known != name);
        self.0.push((name, value.into()));
    }
}
