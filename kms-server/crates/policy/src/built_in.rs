//! The policies that every cluster has. They are parsed once in a process, because after each
//! change of a policy every request waits for the new set.

use std::sync::OnceLock;

use super::relevance::RelevantAttributes;
use super::{PolicyError, PolicyText, file, flows};

/// The built-in policies, which every set has. That they fit the schema is for a test to show.
pub(super) struct BuiltIn {
    pub(super) policies: cedar_policy::PolicySet,
    pub(super) relevance: RelevantAttributes,
    /// The texts of those that decide the flows of devices.
    pub(super) flows: Vec<String>,
}

impl BuiltIn {
    /// # Errors
    /// None, as a test shows.
    pub(super) fn get() -> Result<&'static Self, PolicyError> {
        static READ: OnceLock<BuiltIn> = OnceLock::new();
        if let Some(read) = READ.get() {
            return Ok(read);
        }
        let read = Self::read()?;
        Ok(READ.get_or_init(|| read))
    }

    fn read() -> Result<Self, PolicyError> {
        let mut policies = cedar_policy::PolicySet::new();
        for text in &BUILT_IN {
            for policy in file::named(text, None)?.policies() {
                file::add(&mut policies, policy.clone(), text.name)?;
            }
        }
        let relevance = RelevantAttributes {
            // These permit it to everybody.
            archive_reads: false,
            ..RelevantAttributes::of(policies.policies())
        };
        let flows = flows::of(policies.policies());
        Ok(Self {
            policies,
            relevance,
            flows,
        })
    }
}

#[must_use]
pub fn built_in_text() -> String {
    BUILT_IN.map(|file| file.text).join("\n")
}

const BUILT_IN: [PolicyText<'static>; 6] = [
    policy_file("roles.cedar", include_str!("builtin/roles.cedar")),
    policy_file("operator.cedar", include_str!("builtin/operator.cedar")),
    policy_file("gateway.cedar", include_str!("builtin/gateway.cedar")),
    policy_file("app.cedar", include_str!("builtin/app.cedar")),
    policy_file("device.cedar", include_str!("builtin/device.cedar")),
    policy_file("everyone.cedar", include_str!("builtin/everyone.cedar")),
];

const fn policy_file(name: &'static str, text: &'static str) -> PolicyText<'static> {
    PolicyText { name, text }
}
