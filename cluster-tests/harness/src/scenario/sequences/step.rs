//! A step and its text: one line, which for a command is what a person types after `ward`.
//!
//! ```text
//! route edit mon-1 --service lab --from 10.21.0.0/24
//! device import < Device,Risk Category,Life Support; mon-1,Diagnostic,No
//! outage core-1
//! inline flush box-1
//! ```
//!
//! What follows `<` is a file, with `;` between its lines.

use std::fmt;
use std::str::FromStr;

use clap::ValueEnum;
use strum::{EnumIter, IntoEnumIterator, IntoStaticStr};

use super::access_action::AccessAction;
use super::inline::{self, Action};
use super::key_action::{KeyAction, Kmip};
use super::layout::DEVICES;

/// One action of a person or of the surroundings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    pub(super) kind: Kind,
    pub(super) arguments: Vec<String>,
    /// The lines of the file that it imports, with the header.
    pub(super) file: Vec<String>,
}

/// What a sequence is about. Each topic has its own hosts, kinds of step and checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Topic {
    /// The checks of care and of plain text.
    Traffic,
    /// The check of keys and records.
    Keys,
    /// The check of access.
    Access,
}

impl Topic {
    /// That of the first step.
    pub fn of(steps: &[Step]) -> Self {
        steps
            .first()
            .map_or(Self::Traffic, |step| step.kind.topic())
    }

    pub fn kinds(self) -> impl Iterator<Item = Kind> {
        Kind::all().filter(move |kind| kind.topic() == self)
    }
}

/// The kinds of step. Each is shown as the beginning of its line.
#[derive(Clone, Copy, Debug, EnumIter, IntoStaticStr, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    #[strum(serialize = "route add")]
    RouteAdd,
    #[strum(serialize = "route edit")]
    RouteEdit,
    #[strum(serialize = "route remove")]
    RouteRemove,
    #[strum(serialize = "route import")]
    RouteImport,
    #[strum(serialize = "service add")]
    ServiceAdd,
    #[strum(serialize = "service edit")]
    ServiceEdit,
    #[strum(serialize = "service remove")]
    ServiceRemove,
    #[strum(serialize = "device add")]
    DeviceAdd,
    #[strum(serialize = "device edit")]
    DeviceEdit,
    #[strum(serialize = "device import")]
    DeviceImport,
    #[strum(serialize = "device move")]
    DeviceMove,
    #[strum(serialize = "device contain")]
    DeviceContain,
    #[strum(serialize = "device release")]
    DeviceRelease,
    #[strum(serialize = "device revoke")]
    DeviceRevoke,
    #[strum(serialize = "device retire")]
    DeviceRetire,
    #[strum(serialize = "class edit")]
    ClassEdit,
    #[strum(serialize = "class remove")]
    ClassRemove,
    #[strum(serialize = "segment add")]
    SegmentAdd,
    #[strum(serialize = "segment edit")]
    SegmentEdit,
    #[strum(serialize = "segment remove")]
    SegmentRemove,
    #[strum(serialize = "segment allow")]
    SegmentAllow,
    #[strum(serialize = "segment disallow")]
    SegmentDisallow,
    #[strum(serialize = "segment enforce")]
    SegmentEnforce,
    #[strum(serialize = "segment audit")]
    SegmentAudit,
    #[strum(serialize = "discovery import")]
    DiscoveryImport,
    #[strum(serialize = "case open")]
    CaseOpen,
    #[strum(serialize = "case edit")]
    CaseEdit,
    #[strum(serialize = "case contain")]
    CaseContain,
    #[strum(serialize = "case release")]
    CaseRelease,
    /// A device gets another address. A device that had it gets the former one.
    #[strum(serialize = "address")]
    Address,
    /// Parts of the hospital fail together, and are repaired. It may end with `reboot`.
    #[strum(serialize = "outage")]
    Outage,
    /// A copy of the single edge runs on another host, is switched off, and is confirmed as off.
    #[strum(serialize = "clone-gateway")]
    CloneGateway,
    /// A policy about flows is added, and removed again.
    #[strum(serialize = "forbid")]
    Forbid,
    /// The single edge is revoked, and another host is enrolled under its id.
    #[strum(serialize = "replace-gateway")]
    ReplaceGateway,
    /// Root isolates a device on the host of the core or of the single edge, and releases it.
    #[strum(serialize = "isolate-locally")]
    IsolateLocally,
    /// A second core joins, and stays. This and the next four are each a `Fault` with its repair.
    #[strum(serialize = "add-core")]
    AddCore,
    /// Another host is enrolled under the id of the second core.
    #[strum(serialize = "replace-core")]
    ReplaceCore,
    #[strum(serialize = "fail-core")]
    FailCore,
    #[strum(serialize = "firewall")]
    Firewall,
    #[strum(serialize = "server-away")]
    ServerAway,
    /// A RADIUS host joins, and stays. The devices in service get their MAC addresses declared.
    #[strum(serialize = "add-radius")]
    AddRadius,
    /// A device is plugged into a switch port, which others may have too.
    #[strum(serialize = "plug")]
    Plug,
    #[strum(serialize = "vlan assign")]
    VlanAssign,
    #[strum(serialize = "vlan unassign")]
    VlanUnassign,
    #[strum(serialize = "vlan remove")]
    VlanRemove,
    #[strum(serialize = "vlan quarantine")]
    VlanQuarantine,
    /// A step at the bed with a box.
    #[strum(serialize = "inline")]
    Inline(Action),
    /// A step of the topic *keys*.
    Keys(KeyAction),
    /// A step of the topic *access*.
    Access(AccessAction),
}

impl Kind {
    /// With one kind for each [`Action`], [`KeyAction`] and [`AccessAction`].
    pub fn all() -> impl Iterator<Item = Self> {
        let others = Self::iter()
            .filter(|kind| !matches!(kind, Self::Inline(_) | Self::Keys(_) | Self::Access(_)));

        others
            .chain(Action::iter().map(Self::Inline))
            .chain(KeyAction::all().map(Self::Keys))
            .chain(AccessAction::all().map(Self::Access))
    }

    pub fn topic(self) -> Topic {
        if matches!(self, Self::Keys(_)) {
            Topic::Keys
        } else if matches!(self, Self::Access(_)) {
            Topic::Access
        } else {
            Topic::Traffic
        }
    }

    /// Whether its line is a command of `ward`, as it stands.
    pub fn is_command(self) -> bool {
        if let Self::Keys(action) = self {
            return matches!(action, KeyAction::Command(_))
                || matches!(action, KeyAction::Kmip(kmip) if kmip.is_command());
        }
        if let Self::Access(action) = self {
            return matches!(action, AccessAction::Command(_));
        }

        !matches!(
            self,
            Self::Address
                | Self::Outage
                | Self::CloneGateway
                | Self::Forbid
                | Self::ReplaceGateway
                | Self::IsolateLocally
                | Self::AddCore
                | Self::ReplaceCore
                | Self::FailCore
                | Self::Firewall
                | Self::ServerAway
                | Self::AddRadius
                | Self::Plug
                | Self::Inline(_)
        )
    }

    /// The commands of `ward` that it tests, although its line is none.
    pub fn inner_commands(self) -> &'static [&'static str] {
        if self == Self::IsolateLocally {
            &["gateway isolate", "gateway release"]
        } else if self == Self::AddCore {
            &["gateway reload"]
        } else if self == Self::FailCore {
            &["service check"]
        } else if self == Self::AddRadius {
            &["vlan setup", "vlan register", "vlan follow"]
        } else if self == Self::Keys(KeyAction::Kmip(Kmip::AddArray)) {
            &["kmip grant", "kmip certificate issue", "kmip client add"]
        } else {
            &[]
        }
    }

    pub fn is_inline(self) -> bool {
        matches!(self, Self::Inline(_))
    }

    /// For a command of the operator at the box, the same command elsewhere; otherwise itself.
    pub(super) fn without_prefix(self) -> Self {
        let Self::Inline(action) = self else {
            return self;
        };

        Self::iter()
            .find(|kind| kind.to_string() == action.to_string())
            .unwrap_or(self)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Self::Keys(action) = self {
            return action.fmt(out);
        }
        if let Self::Access(action) = self {
            return action.fmt(out);
        }

        out.write_str(self.into())?;

        if let Self::Inline(action) = self {
            write!(out, " {action}")?;
        }
        Ok(())
    }
}

impl Step {
    /// `text` is what follows the kind in its line.
    pub(super) fn new(kind: Kind, text: &str) -> Self {
        let (arguments, file) = text.split_once('<').unwrap_or((text, ""));
        let lines = file.split_terminator(';');

        Self {
            kind,
            arguments: arguments.split_whitespace().map(str::to_owned).collect(),
            file: lines.map(|line| line.trim().to_owned()).collect(),
        }
    }

    /// Reads a step from each line that is neither empty nor a `#` comment.
    ///
    /// # Errors
    /// Names the first line that is no step, or a step of another topic than the first.
    pub fn parse_all(text: &str) -> Result<Vec<Self>, String> {
        let is_step = |line: &&str| !line.is_empty() && !line.starts_with('#');

        let lines = text.lines().map(str::trim).filter(is_step);
        let steps: Vec<Self> = lines.map(str::parse).collect::<Result<_, _>>()?;

        let topic = Topic::of(&steps);
        match steps.iter().find(|step| step.kind.topic() != topic) {
            Some(step) => Err(format!("`{step}` has another topic than the first step")),
            None => Ok(steps),
        }
    }

    /// The complete commands that Ward's output suggests between backticks, if they are steps.
    pub(super) fn suggested_in(output: &str) -> Vec<Self> {
        let is_placeholder = |letter: char| letter.is_uppercase() || letter == '…';

        suggested_commands(output)
            .filter(|line| !line.contains(is_placeholder) && !line.contains("control-"))
            .filter_map(|line| line.parse::<Self>().ok())
            .filter(|step| {
                !step.arguments.is_empty()
                    || matches!(step.kind, Kind::Access(action) if action.needs_no_argument())
            })
            .filter(|step| {
                !step.has_argument(inline::DEVICE) && !step.has_argument(inline::SEGMENT)
            })
            .collect()
    }

    /// The argument at a position; empty if there is none.
    pub(super) fn argument(&self, position: usize) -> &str {
        self.arguments.get(position).map_or("", String::as_str)
    }

    /// # Panics
    /// When a replayed line has something else at this position.
    pub(super) fn parsed<T: FromStr>(&self, position: usize) -> T {
        let value = self.argument(position).parse();

        value.unwrap_or_else(|_| panic!("correct argument {} of `{self}`", position + 1))
    }

    pub(super) fn without_prefix(&self) -> Self {
        Self {
            kind: self.kind.without_prefix(),
            ..self.clone()
        }
    }

    /// The values of an option that may be repeated.
    pub(super) fn values(&self, option: &'static str) -> impl Iterator<Item = &str> {
        let pairs = self.arguments.windows(2);

        pairs
            .filter(move |pair| pair[0] == option)
            .map(|pair| pair[1].as_str())
    }

    pub(super) fn value(&self, option: &'static str) -> Option<&str> {
        self.values(option).next()
    }

    pub(super) fn number(&self, option: &'static str) -> Option<u64> {
        self.value(option)?.parse().ok()
    }

    pub(super) fn has_argument(&self, text: &str) -> bool {
        self.arguments.iter().any(|argument| argument == text)
    }

    /// The cells of each row of its file, without the header.
    pub(super) fn rows(&self) -> impl Iterator<Item = Vec<&str>> {
        self.file.iter().skip(1).map(|row| row.split(',').collect())
    }

    /// The ids of the devices in its arguments and its file.
    pub(super) fn devices(&self) -> Vec<&'static str> {
        let is_named = |id: &&str| self.has_argument(id) || self.rows().any(|row| row[0] == *id);

        DEVICES
            .iter()
            .map(|device| device.id)
            .filter(is_named)
            .collect()
    }
}

impl FromStr for Step {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let step = Kind::all().find_map(|kind| {
            let rest = line.strip_prefix(&kind.to_string())?;
            let is_whole_name = rest.is_empty() || rest.starts_with(' ');

            is_whole_name.then(|| Self::new(kind, rest))
        });

        step.ok_or_else(|| format!("`{line}` begins with no kind of step"))
    }
}

impl fmt::Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}", self.kind)?;
        for argument in &self.arguments {
            write!(out, " {argument}")?;
        }

        if !self.file.is_empty() {
            write!(out, " < {}", self.file.join("; "))?;
        }
        Ok(())
    }
}

/// What follows `ward` in each command that its output has between backticks.
pub(super) fn suggested_commands(output: &str) -> impl Iterator<Item = &str> {
    let quoted = output.split('`').skip(1).step_by(2);

    quoted.filter_map(|text| text.strip_prefix("ward "))
}

/// In an outage: the members of the pair that still run reboot, after the parts have failed.
pub(super) const REBOOT: &str = "reboot";

/// Stands for the id of the newest case, which depends on the year and on earlier steps.
pub(super) const NEWEST_CASE: &str = "CASE";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_may_have_comments_and_indented_lines() {
        let text = "# seed 7\n\n  device import < Device,Life Support; mon-1,; vent-2,Yes\n";
        let steps = Step::parse_all(text).unwrap();

        assert_eq!(steps.len(), 1);
        assert_eq!(steps[0].rows().next().unwrap(), ["mon-1", ""]);
        assert_eq!(steps[0].devices(), ["mon-1", "vent-2"]);
    }

    #[test]
    fn an_unknown_line_is_refused_by_name() {
        let error = Step::parse_all("outage node\nroute addition mon-1").unwrap_err();

        assert!(error.contains("route addition mon-1"), "{error}");
    }

    #[test]
    fn a_list_has_one_topic() {
        let steps = Step::parse_all("send mon-1\nkey rotate device/mon-1").unwrap();
        assert_eq!(Topic::of(&steps), Topic::Keys);

        let error = Step::parse_all("send mon-1\noutage node").unwrap_err();
        assert!(error.contains("outage node"), "{error}");
    }

    #[test]
    fn only_complete_suggestions_that_spare_the_controls_are_steps() {
        let output = "See `ward segment show icu`, `ward route edit mon-1 --from IP`, `ward segment \
                      add` or `ward device retire control-1`. `ward segment audit icu` undoes it.";

        assert_eq!(
            Step::suggested_in(output),
            [Step::new(Kind::SegmentAudit, "icu")]
        );
    }
}
