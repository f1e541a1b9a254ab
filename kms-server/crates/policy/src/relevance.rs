//! Which parts of a request a set of policies depends on. The rest cannot change the decision, so
//! one decision is valid for all requests that differ only in the rest.

use cedar_policy::Policy;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RelevantAttributes {
    /// The clock, so that a decision is valid only for a time.
    pub(super) clock: bool,
    /// Which key it is, beyond its device, its application and its labels.
    pub(super) key: bool,
    /// The pairs of an encryption context.
    pub(super) encryption: bool,
    /// What readers of archives declare.
    pub(super) archive_reads: bool,
    /// The claims of an operator's login.
    pub(super) login: bool,
}

impl RelevantAttributes {
    /// What any of these policies depends on.
    ///
    /// # Security
    /// A Cedar policy reads an attribute only by its name, and identifies an entity only by a
    /// literal. Either one, anywhere in a policy, counts: a needless dependency costs time, a
    /// missed one would return another request's decision.
    pub(super) fn of<'a>(policies: impl Iterator<Item = &'a Policy>) -> Self {
        let mut relevance = Self {
            clock: false,
            key: false,
            encryption: false,
            archive_reads: false,
            login: false,
        };
        for policy in policies {
            let encoded = policy.to_json().map(|json| json.to_string());
            let has = |term: &str| {
                encoded
                    .as_ref()
                    .map_or(true, |encoded| encoded.contains(term))
            };
            let literals = policy.entity_literals();
            let mut types = literals.iter().map(|it| it.type_name().to_string());
            relevance.clock |= has("\"now\"");
            relevance.key |= has("\"name\"") || types.any(|it| it == "Ward::Key");
            relevance.encryption |= has("\"encryption\"");
            relevance.archive_reads |= has("\"ReadArchive\"");
            relevance.login |= has("\"login\"");
        }
        relevance
    }

    pub(super) fn and(self, other: Self) -> Self {
        Self {
            clock: self.clock || other.clock,
            key: self.key || other.key,
            encryption: self.encryption || other.encryption,
            archive_reads: self.archive_reads || other.archive_reads,
            login: self.login || other.login,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PolicySet;

    // Otherwise each new key and each new context needs a new decision.
    #[test]
    fn the_built_in_policies_depend_on_no_name_no_context_and_no_clock() {
        let relevance = PolicySet::built_in(0).unwrap().relevance;
        let nothing = RelevantAttributes {
            clock: false,
            key: false,
            encryption: false,
            archive_reads: false,
            login: false,
        };
        assert_eq!(relevance, nothing);
    }
}
