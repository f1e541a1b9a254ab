//! What is judged, and the result of judging it.

use common::status::{Evidence, Status};

use super::problem::{Problem, Severity};

/// A part of the cluster that has a verdict of its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// The nodes as a whole.
    Nodes,
    /// A node, by its member id.
    Node(u64),
    /// Destructions and deletions that are due. Only with a problem.
    Deletions,
    /// Archives that no core gateway maintains. Only with a problem.
    FormerArchives,
    /// The retention periods of archives. Only with a problem.
    Retention,
    /// An edge group. Only with a problem.
    Group(String),
    Gateway(String),
    /// The paths of life support. Only with a problem.
    Paths,
    /// Whether traffic arrives: one good verdict, or a problem for each route and spare that fails,
    /// the worst first. Only if the status was requested with it.
    Delivery(usize),
    /// The disks of a process. Those of an edge only while they lack space.
    Disks(DiskOwner),
    /// What the verified backups cover.
    Backups,
    /// The newest versions of keys in backups. Only with a problem.
    KeyBackups,
    /// Only with a problem.
    BackupSchedule,
    /// Whether this node could write backups as the leader. Only if any node has a schedule.
    NodeBackups(u64),
    /// The copies of archives. Only with a problem.
    Archives,
    /// Whether this is the only generation in use. Only if a node reports it.
    Generation,
    /// Only while the cluster is sealed by hand.
    ManualSeal,
    /// Only while this node is sealed.
    NodeSeal(u64),
    /// Whether the nodes can unseal without people after a restart.
    AutomaticSeals,
    /// The KMIP listeners and their certificate. Only if there is a client.
    Kmip,
}

/// A process that reports its disks to the cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskOwner {
    /// By its member id.
    Node(u64),
    Gateway(String),
}

/// The evidence that a subject works, or why there is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    Good(Evidence),
    Problem(Problem),
}

impl Verdict {
    #[must_use]
    pub fn problem(&self) -> Option<&Problem> {
        match self {
            Self::Good(_) => None,
            Self::Problem(problem) => Some(problem),
        }
    }

    /// `None` if it is good.
    #[must_use]
    pub fn severity(&self) -> Option<Severity> {
        self.problem().map(Problem::severity)
    }

    /// True with evidence, false with a fault, and otherwise `None`.
    #[must_use]
    pub fn is_healthy(&self) -> Option<bool> {
        match self.severity() {
            None => Some(true),
            Some(Severity::Fault) => Some(false),
            Some(Severity::Warning | Severity::Unknown) => None,
        }
    }

    /// The verdict in sentences. A [`Status`] has no warnings, so they are unknown there.
    pub fn status(&self) -> Status {
        match self {
            Self::Good(evidence) => Status::Good(evidence.clone()),
            Self::Problem(problem) => match problem.severity() {
                Severity::Fault => Status::bad(problem.to_string(), problem.remedy()),
                Severity::Warning | Severity::Unknown => Status::unknown(problem.to_string()),
            },
        }
    }
}

impl From<Problem> for Verdict {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<Status> for Verdict {
    fn from(status: Status) -> Self {
        match status {
            Status::Good(evidence) => Self::Good(evidence),
            Status::Bad { cause, remedy } => Problem::CheckFailed { cause, remedy }.into(),
            Status::Unknown { missing } => Problem::CheckUnconfirmed { missing }.into(),
        }
    }
}
