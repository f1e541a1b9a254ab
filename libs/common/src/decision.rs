//! The result of a decision by policies: nodes return it, and gateways make it for flows.

/// How a request is decided.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// Whether the request is allowed and, if it is not, why.
    pub ruling: DecisionOutcome,
    /// The ids of the policies that decide it: those that permit it, or those that forbid it.
    /// Sorted.
    pub policies: Vec<String>,
}

/// The outcome of a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecisionOutcome {
    /// A policy permits it, and none forbids it.
    Allowed,
    /// The request is denied because no policy permits it.
    NotPermitted,
    /// A policy forbids it, whatever others permit.
    Forbidden,
    /// A policy could not be evaluated, so it is denied.
    NotEvaluated,
    /// There is no such request: this role never makes it, or not for this resource.
    Impossible,
    /// It is denied, and would be allowed if a second operator approved it.
    ApprovalRequired,
}
