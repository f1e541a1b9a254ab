//! Replaces a stored policy that this version cannot read, though an older one could. The
//! replacement must neither lock everybody out nor permit what the policy has forbidden.
//!
//! The readable policies of its file remain in force. An unreadable `permit` permits nothing. An
//! unreadable `forbid` forbids everything that its head names, without its conditions; if the head
//! cannot be read either, it forbids everything. Operators may still read, replace and delete
//! policies, and contain devices. A head without a principal does not stop gateways and nodes,
//! which forward what devices send.

use std::str::FromStr;
use std::sync::Arc;

use cedar_policy::{Policy, PolicyId, PrincipalConstraint};

use super::file::{self, AddedChecks, ParsedFile, PolicyText};
use super::relevance::RelevantAttributes;
use super::{PolicyError, flows};

/// Reads a stored file, as far as that is possible.
pub(super) fn read(text: &PolicyText<'_>) -> Result<Arc<ParsedFile>, PolicyError> {
    let why = match ParsedFile::read(text, AddedChecks::Stored) {
        Ok(whole) => return Ok(whole),
        Err(why) => why,
    };
    let mut policies = cedar_policy::PolicySet::new();
    let mut flow_policies = Vec::new();
    for (number, statement) in (1..).zip(Code::of(text.text).statements()) {
        let part = PolicyText {
            name: text.name,
            text: statement,
        };
        if let Ok(read) = ParsedFile::read(&part, AddedChecks::Stored) {
            for policy in read.policies.policies() {
                file::add(&mut policies, policy.clone(), text.name)?;
            }
            flow_policies.extend_from_slice(&read.flows);
            continue;
        }
        if flows::may_be_about(statement) {
            // Gateways that cannot read it either continue with the policies that they have.
            flow_policies.push(statement.trim().to_owned());
        }
        let id = format!("unreadable:{}:{number}", text.name);
        if let Some(policy) = instead(&id, statement) {
            file::add(&mut policies, policy, text.name)?;
        }
    }
    Ok(Arc::new(ParsedFile {
        name: text.name.to_owned(),
        text: text.text.to_owned(),
        relevance: RelevantAttributes::of(policies.policies()),
        flows: flow_policies,
        policies,
        unreadable: Some(why.to_string()),
    }))
}

/// A policy that forbids at least as much as the statement did.
fn instead(id: &str, statement: &str) -> Option<Policy> {
    let head = Code::of(statement).head_of("forbid")?;
    let forbid = |head: &str, unless: &str| {
        let text = format!("@id(\"{id}\") forbid {head} unless {{ {unless} }};");
        Policy::from_str(&text).ok()
    };
    let names_somebody =
        |policy: &Policy| policy.principal_constraint() != PrincipalConstraint::Any;
    let unless = format!("({REPAIRS}) || {FORWARDERS}");
    let policy = forbid(head, REPAIRS)
        .filter(names_somebody)
        .or_else(|| forbid(head, &unless))
        .or_else(|| forbid("(principal, action, resource)", &unless))?;
    Some(policy.new_id(PolicyId::new(id)))
}

/// What operators must be able to do until the policy is replaced, and in an incident.
const REPAIRS: &str = r#"principal is Ward::Operator && action in [
    Ward::Action::"ReadPolicies", Ward::Action::"PutPolicy", Ward::Action::"DeletePolicy",
    Ward::Action::"ReadApprovals", Ward::Action::"ApproveRequest", Ward::Action::"RejectRequest",
    Ward::Action::"RenewCertificate", Ward::Action::"GetClusterStatus", Ward::Action::"ReadAudit",
    Ward::Action::"ListDevices", Ward::Action::"DescribeDevice", Ward::Action::"ContainDevice",
    Ward::Action::"RevokeDevice", Ward::Action::"DescribeContainment",
    Ward::Action::"RevokeGateway", Ward::Action::"DisableKey", Ward::Action::"DisableKeyVersion",
    Ward::Action::"ReadIdentities", Ward::Action::"RevokeIdentity"
]"#;
const FORWARDERS: &str = "principal is Ward::Gateway || principal is Ward::Node";

/// A text of Cedar, and the same with blanks for strings and comments, byte by byte.
struct Code<'a> {
    text: &'a str,
    bare: Vec<u8>,
}

impl<'a> Code<'a> {
    fn of(text: &'a str) -> Self {
        let mut bare = Vec::with_capacity(text.len());
        let mut string = false;
        let mut comment = false;
        let mut escaped = false;
        for (at, byte) in text.bytes().enumerate() {
            let begins_comment = !string && text.as_bytes()[at..].starts_with(b"//");
            comment = (comment || begins_comment) && byte != b'\n';
            let quote = byte == b'"' && !comment && !escaped;
            let hidden = comment || string || quote || !byte.is_ascii();
            escaped = string && byte == b'\\' && !escaped;
            string ^= quote;
            bare.push(if hidden { b' ' } else { byte });
        }
        Self { text, bare }
    }

    /// Each with its semicolon; also the text after the last one, unless it is blank.
    fn statements(&self) -> Vec<&'a str> {
        let mut statements = Vec::new();
        let mut begun = 0;
        for part in self.bare.split_inclusive(|byte| *byte == b';') {
            let end = begun + part.len();
            if !part.trim_ascii().is_empty() {
                statements.extend(self.text.get(begun..end));
            }
            begun = end;
        }
        statements
    }

    /// The brackets after a word with their content; all of the text if they do not close. `None`
    /// without the word.
    fn head_of(&self, keyword: &str) -> Option<&'a str> {
        let at = memchr::memmem::find(&self.bare, keyword.as_bytes())? + keyword.len();
        let mut depth = 0_usize;
        for (position, byte) in self.bare.iter().enumerate().skip(at) {
            match byte {
                b'(' => depth += 1,
                b')' if depth == 1 => return self.text.get(at..=position),
                b')' => depth = depth.saturating_sub(1),
                _ => {}
            }
        }
        self.text.get(at..)
    }
}
