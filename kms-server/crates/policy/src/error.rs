//! Why a policy was refused.

use crate::complexity::TooComplex;
use crate::schema::BUILT_IN_PREFIX;

#[derive(Debug, thiserror::Error)]
pub enum PolicyError {
    #[error("policy file {name} does not parse: {detail}")]
    Syntax { name: String, detail: String },
    /// More than the parser's stack is sure to hold.
    #[error("policy file {name}: {error}")]
    TooComplex { name: String, error: TooComplex },
    /// A policy that could not be named in an audit record.
    #[error("a policy in {name} has no @id(\"…\"); give it one")]
    Unnamed { name: String },
    #[error("policy id {id} in {name} is taken; choose another")]
    Taken { name: String, id: String },
    /// A name of the built-in policies.
    #[error(
        "policy id {id} in {name} begins with {BUILT_IN_PREFIX}, as Ward's own; choose another"
    )]
    Reserved { name: String, id: String },
    /// A policy about devices or services that decides no flow, although it seems to.
    #[error(
        "policy id {id} in {name} is about devices or services and names no action: name \
         Ward::Action::\"Connect\", which their flows are decided by"
    )]
    Aimless { name: String, id: String },
    /// A policy that never holds.
    #[error("policy id {id} in {name} never holds: {why}")]
    Impossible {
        name: String,
        id: String,
        why: String,
    },
    /// Plain text that is permitted in passing.
    #[error(
        "policy id {id} in {name} permits Ward::Action::\"ConnectPlain\" and is no order for one \
         device: write `ward device allow-plaintext ID --for TIME --reason WHY`"
    )]
    PlainAmongOthers { name: String, id: String },
    /// Templates would need links, which nothing stores.
    #[error("{name} contains a policy template; write the policy out")]
    Template { name: String },
    #[error("a policy does not fit the schema: {detail}")]
    Schema { detail: String },
}
