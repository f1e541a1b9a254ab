//! The kinds of step that concern keys, secrets, backups and the archive.

use std::fmt;

use strum::{Display, EnumIter, IntoEnumIterator};

/// One action of an operator, of an application or of the surroundings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum KeyAction {
    Command(Command),
    Request(Request),
    Event(Event),
    Kmip(Kmip),
}

impl KeyAction {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        let commands = Command::iter().map(Self::Command);
        let requests = Request::iter().map(Self::Request);

        commands
            .chain(requests)
            .chain(Event::iter().map(Self::Event))
            .chain(Kmip::iter().map(Self::Kmip))
    }

    /// Whether it concerns only the keys and secrets of applications and storage.
    pub(super) fn is_of_application(self) -> bool {
        matches!(
            self,
            Self::Request(_)
                | Self::Kmip(_)
                | Self::Command(
                    Command::KeyAdd
                        | Command::SecretAdd
                        | Command::SecretRotate
                        | Command::SecretConfirm
                        | Command::SecretEdit
                        | Command::SecretRemove
                        | Command::SecretUndelete
                        | Command::SecretErase
                )
        )
    }
}

impl fmt::Display for KeyAction {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Command(command) => command.fmt(out),
            Self::Request(request) => request.fmt(out),
            Self::Event(event) => event.fmt(out),
            Self::Kmip(kmip) => kmip.fmt(out),
        }
    }
}

impl Default for KeyAction {
    fn default() -> Self {
        Self::Event(Event::Send)
    }
}

/// A command of `ward`. Its line leaves out the paths, which differ in each run.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
pub enum Command {
    #[strum(serialize = "key add")]
    KeyAdd,
    #[strum(serialize = "key rotate")]
    KeyRotate,
    #[strum(serialize = "key rewrap")]
    KeyRewrap,
    #[strum(serialize = "key edit")]
    KeyEdit,
    #[strum(serialize = "key disable")]
    KeyDisable,
    #[strum(serialize = "key enable")]
    KeyEnable,
    #[strum(serialize = "key destroy")]
    KeyDestroy,
    #[strum(serialize = "secret add")]
    SecretAdd,
    #[strum(serialize = "secret rotate")]
    SecretRotate,
    #[strum(serialize = "secret confirm")]
    SecretConfirm,
    #[strum(serialize = "secret edit")]
    SecretEdit,
    #[strum(serialize = "secret remove")]
    SecretRemove,
    #[strum(serialize = "secret undelete")]
    SecretUndelete,
    #[strum(serialize = "secret erase")]
    SecretErase,
    #[strum(serialize = "archive hold")]
    ArchiveHold,
    #[strum(serialize = "archive release")]
    ArchiveRelease,
    /// `CORE`.
    #[strum(serialize = "archive apply-retention")]
    ApplyRetention,
    /// `CORE`, which stands for the names of all its former archives.
    #[strum(serialize = "archive declare-lost")]
    DeclareLost,
    #[strum(serialize = "backup save")]
    BackupSave,
    /// `oldest` or `newest`.
    #[strum(serialize = "backup remove")]
    BackupRemove,
    /// The node's host is lost, and another takes its address and mounts the share.
    #[strum(serialize = "backup restore")]
    BackupRestore,
    #[strum(serialize = "store accept")]
    StoreAccept,
    #[strum(serialize = "cluster confirm-time")]
    ConfirmTime,
    #[strum(serialize = "cluster archive-format")]
    ArchiveFormat,
}

/// A request to the agent. Its first argument is Ward's name of the key or secret.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
pub enum Request {
    #[strum(serialize = "transit create")]
    Create,
    #[strum(serialize = "transit rotate")]
    Rotate,
    #[strum(serialize = "transit encrypt")]
    Encrypt,
    #[strum(serialize = "transit datakey")]
    DataKey,
    /// The application replaces its rows under this key.
    #[strum(serialize = "transit rewrap")]
    Rewrap,
    #[strum(serialize = "kv put")]
    Put,
    #[strum(serialize = "kv delete")]
    Delete,
    #[strum(serialize = "kv undelete")]
    Undelete,
    #[strum(serialize = "kv destroy")]
    Destroy,
    #[strum(serialize = "kv metadata put")]
    Configure,
    #[strum(serialize = "kv metadata delete")]
    Remove,
}

/// What a storage array does to the key with a `NAME`, and an operator to all keys of its scope.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kmip {
    /// A listener starts, and the array becomes its client.
    #[strum(serialize = "add-array")]
    AddArray,
    #[strum(serialize = "array create")]
    Create,
    #[strum(serialize = "array register")]
    Register,
    #[strum(serialize = "array rekey")]
    Rekey,
    #[strum(serialize = "array destroy")]
    Destroy,
    #[strum(serialize = "kmip destroy")]
    DestroyAll,
    #[strum(serialize = "kmip undelete")]
    UndeleteAll,
    #[strum(serialize = "kmip erase")]
    EraseAll,
}

impl Kmip {
    pub(super) fn is_command(self) -> bool {
        matches!(self, Self::DestroyAll | Self::UndeleteAll | Self::EraseAll)
    }
}

/// What devices, hosts and time do.
#[derive(Clone, Copy, Debug, Display, EnumIter, PartialEq, Eq, PartialOrd, Ord)]
#[strum(serialize_all = "kebab-case")]
pub enum Event {
    /// `DEVICE`, and `core-2` for the route to that core: it sends one message. Devices are quiet
    /// otherwise.
    Send,
    /// `SECONDS` pass.
    Wait,
    /// `COUNT`: all wall clocks advance by so many days.
    Days,
    /// `node`, `core` or `core-2`, and `kill` if it cannot shut down.
    Stop,
    /// `node`, `core` or `core-2`.
    Start,
    /// `node`, `core` or `core-2`, `SETTING` and `VALUE`, with the restart that applies it.
    Set,
    /// `archive`: the core's host boots without that disk. `backups`: the share goes away. With
    /// `empty`, the folder that Ward uses exists without it.
    Unmount,
    /// `archive` or `backups`: its file server stops answering, until `mount`.
    Hang,
    /// `archive` or `backups`, without a restart.
    Mount,
    /// `PERCENT`: another program fills the archive's disk so far.
    Fill,
    /// That program's files are deleted.
    Free,
    /// Somebody restores the newest backup on a spare host, and starts it with `[backup]`.
    Practise,
    /// `CORE`: a new host with an empty archive is enrolled under that id.
    EnrolCore,
    /// `CORE`: its host is lost, and it is revoked. Only its archive's folder is saved.
    LoseCore,
    /// `CORE`: it restarts with settings that adopt all former archives.
    Adopt,
    /// Somebody takes a snapshot of the first core's host, with its archive.
    CopyHost,
    /// That host returns to the snapshot, and its archive is accepted. With `new-id`, the ledger
    /// is moved away before that.
    RevertHost,
}
