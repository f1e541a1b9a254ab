//! The kinds of step that concern who has access.

use std::fmt;

use strum::{Display, EnumIter, IntoEnumIterator};

/// One action of a person or of the surroundings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AccessAction {
    Command(Command),
    Event(Event),
}

impl AccessAction {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let commands = Command::iter().map(Self::Command);

        commands.chain(Event::iter().map(Self::Event))
    }

    /// How often it is drawn where it is possible. The later steps of a rotation seldom are.
    pub(super) fn weight(self) -> usize {
        match self {
            Self::Command(command) => command.weight(),
            Self::Event(Event::Day) => 10,
            Self::Event(Event::Restart | Event::HostOn | Event::ConsoleLogin) => 3,
            Self::Event(Event::Restore | Event::ReadOnly) => 2,
            Self::Event(Event::NodeOff | Event::NodeOn | Event::DaysWithoutKms) => 3,
            Self::Event(Event::Reboot | Event::RightClock) => 3,
            Self::Event(Event::WrongClock) => 1,
            Self::Event(Event::Install | Event::HostOff | Event::Writable) => 1,
        }
    }

    /// Whether Ward's suggestion of it is complete without an argument.
    pub(super) fn needs_no_argument(self) -> bool {
        matches!(
            self,
            Self::Command(
                Command::Harden
                    | Command::CaActivate
                    | Command::CaRetire
                    | Command::CaCancel
                    | Command::SealRotateTerm
                    | Command::Unseal
            )
        )
    }

    /// Whether every sequence has it, since it creates, continues or repairs what others need.
    pub(super) fn is_prerequisite(self) -> bool {
        matches!(
            self,
            Self::Event(Event::Day | Event::Restart | Event::HostOn)
                | Self::Event(Event::NodeOn | Event::RightClock | Event::DaysWithoutKms)
                | Self::Command(
                    Command::TokenAdd
                        | Command::IdentityRevoke
                        | Command::Login
                        | Command::CaActivate
                        | Command::CaRetire
                        | Command::Unseal
                )
        )
    }
}

impl fmt::Display for AccessAction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Command(command) => command.fmt(out),
            Self::Event(event) => event.fmt(out),
        }
    }
}

impl Default for AccessAction {
    fn default() -> Self {
        Self::Event(Event::Restart)
    }
}

/// A command of `ward`, which the others approve if it needs that and they can.
///
/// Its line ends with `--by NAME`; without that, the administrator with the oldest key runs it.
/// After that, `--pause requested` or `--pause approved` leaves its request in that state, until a
/// later step repeats the line without this option.
/// Capitals stand for what differs in each run.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
pub enum Command {
    #[strum(serialize = "identity prepare")]
    IdentityPrepare,
    /// Whoever is invited enrols at once.
    #[strum(serialize = "token add")]
    TokenAdd,
    #[strum(serialize = "identity edit")]
    IdentityEdit,
    #[strum(serialize = "identity expire-unused")]
    ExpireUnused,
    #[strum(serialize = "identity revoke")]
    IdentityRevoke,
    #[strum(serialize = "cluster revoke-gateway")]
    RevokeGateway,
    #[strum(serialize = "policy add")]
    PolicyAdd,
    #[strum(serialize = "policy remove")]
    PolicyRemove,
    #[strum(serialize = "harden")]
    Harden,
    #[strum(serialize = "provider add")]
    ProviderAdd,
    #[strum(serialize = "provider edit")]
    ProviderEdit,
    #[strum(serialize = "provider remove")]
    ProviderRemove,
    /// `ACCOUNT`.
    #[strum(serialize = "login")]
    Login,
    /// `ACCOUNT`.
    #[strum(serialize = "logout")]
    Logout,
    #[strum(serialize = "ca prepare")]
    CaPrepare,
    #[strum(serialize = "ca activate")]
    CaActivate,
    #[strum(serialize = "ca retire")]
    CaRetire,
    #[strum(serialize = "ca cancel")]
    CaCancel,
    /// The hospital's CA signs the output of `ward ca csr` first.
    #[strum(serialize = "ca import-chain")]
    CaImportChain,
    #[strum(serialize = "seal add file")]
    SealAddFile,
    #[strum(serialize = "seal rotate file")]
    SealRotateFile,
    #[strum(serialize = "seal rotate root")]
    SealRotateRoot,
    #[strum(serialize = "seal rotate term")]
    SealRotateTerm,
    #[strum(serialize = "seal remove")]
    SealRemove,
    /// It follows the other `seal` kinds, because a line has the first kind that it begins with.
    #[strum(serialize = "seal")]
    Seal,
    #[strum(serialize = "unseal")]
    Unseal,
}

impl Command {
    /// Whether it makes one request, which means the same after any other steps.
    pub(super) fn can_pause(self) -> bool {
        matches!(
            self,
            Self::TokenAdd
                | Self::IdentityEdit
                | Self::IdentityRevoke
                | Self::PolicyAdd
                | Self::PolicyRemove
                | Self::ProviderRemove
                | Self::CaPrepare
                | Self::CaActivate
                | Self::CaRetire
                | Self::CaCancel
        )
    }

    fn weight(self) -> usize {
        match self {
            Self::TokenAdd | Self::IdentityRevoke | Self::Harden => 12,
            Self::CaActivate | Self::CaRetire | Self::ProviderAdd => 12,
            Self::Login | Self::ProviderEdit | Self::CaPrepare => 6,
            Self::IdentityPrepare | Self::IdentityEdit | Self::PolicyAdd => 4,
            Self::CaCancel | Self::CaImportChain | Self::SealRemove | Self::Unseal => 3,
            Self::PolicyRemove | Self::Logout | Self::ProviderRemove => 2,
            Self::ExpireUnused | Self::RevokeGateway | Self::Seal | Self::SealAddFile => 1,
            Self::SealRotateFile | Self::SealRotateRoot | Self::SealRotateTerm => 1,
        }
    }
}

/// What happens on the hosts, and time.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "kebab-case")]
pub enum Event {
    /// `up` or `separate`, and the habits of the hospital's provider. It is the first step.
    Install,
    /// Everything stops and starts; with `kill` as in a power cut.
    Restart,
    /// The node's host is lost, and another takes its address. Options of `ward backup restore`.
    Restore,
    /// A little more than a day passes, on which all people and applications use Ward.
    Day,
    /// `NAME` of a gateway, or of a host of the application.
    HostOff,
    /// `NAME`.
    HostOn,
    /// `GATEWAY`: it cannot write the folder of its identity.
    ReadOnly,
    /// `GATEWAY`.
    Writable,
    /// `ACCOUNT` logs in at a console on a server.
    ConsoleLogin,
    /// The node loses its power.
    NodeOff,
    NodeOn,
    /// `COUNT` days pass while the node is off or sealed.
    DaysWithoutKms,
    /// `GATEWAY`: its host loses its power, and boots.
    Reboot,
    /// `GATEWAY DAYS`: its clock is ahead by so many days, or behind.
    WrongClock,
    /// `GATEWAY`.
    RightClock,
}
