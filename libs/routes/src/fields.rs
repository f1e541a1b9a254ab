//! The fields of routes and services by name and as text: the columns of CSV, the lines of `show`,
//! and what differs between two versions.

use std::fmt;

use common::error::Error;
use serde::Serialize;

use crate::{ALLOW_RULES, AllowMode, ReverseRoute, Route, Service, values};

/// A field of a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    Device,
    Protocol,
    Edge,
    Listen,
    From,
    Service,
    Profile,
    /// One of [`ALLOW_RULES`].
    Allow(&'static str),
    /// Set only in audit mode.
    AllowMode,
    ReplayKib,
    TcpUserTimeoutSeconds,
}

impl Field {
    /// Those that every route has.
    pub const MAIN: [Self; 6] = [
        Self::Device,
        Self::Protocol,
        Self::Edge,
        Self::Listen,
        Self::From,
        Self::Service,
    ];

    /// Those that a route may have.
    pub fn options() -> impl Iterator<Item = Self> {
        let others = [
            Self::AllowMode,
            Self::ReplayKib,
            Self::TcpUserTimeoutSeconds,
        ];
        let rules = ALLOW_RULES.map(Self::Allow);
        [Self::Profile].into_iter().chain(rules).chain(others)
    }

    pub fn all() -> impl Iterator<Item = Self> {
        Self::MAIN.into_iter().chain(Self::options())
    }

    /// Its value as [`set`](Self::set) reads it; empty for an option that is not set.
    pub fn text(self, route: &Route) -> String {
        match self {
            Self::Device => route.device.clone(),
            Self::Protocol => route.protocol.clone(),
            Self::Edge => route.edge.clone(),
            Self::Listen => route.listen.to_string(),
            Self::From => {
                // Programs may have stored them in another order or spelling.
                let sources = values::from(&route.from.join(" "));
                sources.as_ref().unwrap_or(&route.from).join(" ")
            }
            Self::Service => route.service.clone(),
            Self::Profile => optional(route.profile.as_ref()),
            Self::Allow(rule) => optional(route.allow.get(rule).map(|it| values::allowed_text(it))),
            Self::AllowMode => optional(route.is_audited().then_some(AllowMode::Audit.as_str())),
            Self::ReplayKib => optional(route.replay_kib),
            Self::TcpUserTimeoutSeconds => optional(route.tcp_user_timeout_seconds),
        }
    }

    /// Sets it from what was typed; the empty text removes an option.
    pub fn set(self, route: &mut Route, text: &str) -> Result<(), Error> {
        let option = Some(text).filter(|text| !text.is_empty());
        match self {
            Self::Device => route.device = values::device(text)?,
            Self::Protocol => route.protocol = values::protocol(text)?,
            Self::Edge => route.edge = values::name(text)?,
            Self::Listen => route.listen = values::listen(text)?,
            Self::From => route.from = values::from(text)?,
            Self::Service => route.service = values::name(text)?,
            Self::Profile => route.profile = option.map(str::to_owned),
            Self::Allow(rule) => match option {
                Some(text) => drop(route.allow.insert(rule.to_owned(), values::allowed(text)?)),
                None => drop(route.allow.remove(rule)),
            },
            Self::AllowMode => {
                let mode = option.map_or(Ok(AllowMode::Enforce), str::parse::<AllowMode>)?;
                mode.apply_to(&mut route.allow);
            }
            Self::ReplayKib => route.replay_kib = option.map(values::number).transpose()?,
            Self::TcpUserTimeoutSeconds => {
                route.tcp_user_timeout_seconds = option.map(values::number).transpose()?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for Field {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Device => "device",
            Self::Protocol => "protocol",
            Self::Edge => "edge",
            Self::Listen => "listen",
            Self::From => "from",
            Self::Service => "service",
            Self::Profile => "profile",
            Self::Allow(rule) => return write!(out, "allow_{rule}"),
            Self::AllowMode => "allow_mode",
            Self::ReplayKib => "replay_kib",
            Self::TcpUserTimeoutSeconds => "tcp_user_timeout_seconds",
        })
    }
}

/// A route or a service.
pub trait Fields {
    /// Name and value of each field, always in the same order.
    fn fields(&self) -> Vec<(String, String)>;

    /// The fields that have another value in `after`.
    fn differences(&self, after: &Self) -> Vec<Difference> {
        let pairs = self.fields().into_iter().zip(after.fields());
        let all = pairs.map(|((field, before), (_, after))| Difference {
            field,
            before,
            after,
        });
        all.filter(|it| it.before != it.after).collect()
    }
}

impl Fields for Route {
    fn fields(&self) -> Vec<(String, String)> {
        let named = |field: Field| (field.to_string(), field.text(self));
        Field::all().map(named).collect()
    }
}

impl Fields for ReverseRoute {
    fn fields(&self) -> Vec<(String, String)> {
        let timeout = optional(self.tcp_user_timeout_seconds);
        let fields = [
            ("device", self.device.clone()),
            ("direction", "reverse".to_owned()),
            ("protocol", self.protocol.clone()),
            ("edge", self.edge.clone()),
            ("target", self.target.to_string()),
            ("listen", self.listeners_text()),
            ("from", self.from.join(" ")),
            ("service", self.service.clone()),
            ("replay_kib", optional(self.replay_kib)),
            ("tcp_user_timeout_seconds", timeout),
        ];
        fields.map(|(name, value)| (name.to_owned(), value)).into()
    }
}

impl Fields for Service {
    fn fields(&self) -> Vec<(String, String)> {
        let timeout = optional(self.tcp_user_timeout_seconds);
        let fields = [
            ("service", self.name.clone()),
            ("protocol", self.protocol.clone()),
            ("upstream", self.upstream.clone()),
            ("cores", cores(self)),
            ("profile", optional(self.profile.as_ref())),
            ("tcp_user_timeout_seconds", timeout),
        ];
        fields.map(|(name, value)| (name.to_owned(), value)).into()
    }
}

/// The cores of a service, for people.
pub fn cores(service: &Service) -> String {
    if service.cores.is_empty() {
        "all".to_owned()
    } else {
        service.cores.join(" ")
    }
}

/// A field that differs; a value is empty where an option is not set.
#[derive(Debug, Serialize)]
pub struct Difference {
    pub field: String,
    pub before: String,
    pub after: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let unset = if self.field == Field::AllowMode.to_string() {
            AllowMode::Enforce.as_str()
        } else {
            "(not set)"
        };
        let [before, after] = [&self.before, &self.after].map(|value| shown(value, unset));
        write!(out, "{} {before} → {after}", self.field)
    }
}

pub fn joined(differences: &[Difference]) -> String {
    let texts: Vec<_> = differences.iter().map(ToString::to_string).collect();
    texts.join("; ")
}

/// Where a route listens and for whom, in one line.
pub fn summary(route: &Route) -> String {
    let protocol = &route.protocol;
    let edge = &route.edge;
    let listen = route.listen;
    let mut text = format!(
        "{protocol} at {edge} {listen} from {}",
        route.from.join(" ")
    );
    for option in Field::options() {
        let value = option.text(route);
        if !value.is_empty() {
            text += &format!("; {option} {value}");
        }
    }
    text
}

fn shown<'a>(value: &'a str, unset: &'a str) -> &'a str {
    if value.is_empty() { unset } else { value }
}

fn optional(value: Option<impl ToString>) -> String {
    value.map(|value| value.to_string()).unwrap_or_default()
}
