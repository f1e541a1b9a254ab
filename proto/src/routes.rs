//! Converts routes and services between their messages and the types of `common`, for nodes and
//! clients alike.

use routes::{ChangingRoute, EntryError, EntryName, Route, RouteProgress, Service};

use crate::v1;

impl From<&Route> for v1::Route {
    fn from(route: &Route) -> Self {
        let route = route.clone();
        let allow = route.allow.into_iter();
        Self {
            device_id: route.device,
            service: route.service,
            protocol: route.protocol,
            edge: route.edge,
            listen: route.listen.to_string(),
            from: route.from,
            profile: route.profile.unwrap_or_default(),
            allow: allow
                .map(|(name, values)| v1::AllowRule { name, values })
                .collect(),
            replay_kib: route.replay_kib.map(u32::from),
            tcp_user_timeout_seconds: route.tcp_user_timeout_seconds,
        }
    }
}

impl TryFrom<v1::Route> for Route {
    /// What to write instead.
    type Error = &'static str;

    fn try_from(route: v1::Route) -> Result<Self, Self::Error> {
        let listen = route.listen.parse();
        let replay_kib = route.replay_kib.map(u16::try_from).transpose();
        let rules = route.allow.len();
        let allow = route.allow.into_iter().map(|rule| (rule.name, rule.values));
        let route = Self {
            device: route.device_id,
            service: route.service,
            protocol: route.protocol,
            edge: route.edge,
            listen: listen.map_err(|_| "`listen` is an address and a port: 10.20.0.4:2575")?,
            from: route.from,
            profile: non_empty(route.profile),
            allow: allow.collect(),
            replay_kib: replay_kib.map_err(|_| "`replay_kib` is at most 65535")?,
            tcp_user_timeout_seconds: route.tcp_user_timeout_seconds,
        };
        if route.allow.len() == rules {
            Ok(route)
        } else {
            Err("`allow` names a rule twice; list its values together")
        }
    }
}

impl From<&Service> for v1::Service {
    fn from(service: &Service) -> Self {
        let service = service.clone();
        Self {
            name: service.name,
            protocol: service.protocol,
            upstream: service.upstream,
            cores: service.cores,
            profile: service.profile.unwrap_or_default(),
            tcp_user_timeout_seconds: service.tcp_user_timeout_seconds,
        }
    }
}

impl From<v1::Service> for Service {
    fn from(service: v1::Service) -> Self {
        Self {
            name: service.name,
            protocol: service.protocol,
            upstream: service.upstream,
            cores: service.cores,
            profile: non_empty(service.profile),
            tcp_user_timeout_seconds: service.tcp_user_timeout_seconds,
        }
    }
}

impl From<&EntryName> for v1::EntryName {
    fn from(name: &EntryName) -> Self {
        let (device_id, service) = match name.clone() {
            EntryName::Route { device, service } => (device, service),
            EntryName::Service(service) => (String::new(), service),
        };
        Self { device_id, service }
    }
}

impl From<v1::EntryName> for EntryName {
    fn from(v1::EntryName { device_id, service }: v1::EntryName) -> Self {
        match non_empty(device_id) {
            Some(device) => Self::Route { device, service },
            None => Self::Service(service),
        }
    }
}

impl From<&EntryError> for v1::EntryError {
    fn from(error: &EntryError) -> Self {
        Self {
            entry: Some((&error.entry).into()),
            message: error.message.clone(),
        }
    }
}

impl From<v1::EntryError> for EntryError {
    fn from(error: v1::EntryError) -> Self {
        Self {
            entry: error.entry.unwrap_or_default().into(),
            message: error.message,
        }
    }
}

impl From<v1::ChangingRoute> for ChangingRoute {
    fn from(route: v1::ChangingRoute) -> Self {
        Self {
            entry: route.entry.unwrap_or_default().into(),
            revision: route.revision,
            in_force_at: route.in_force_at,
            is_pending: route.pending,
        }
    }
}

impl From<&RouteProgress> for v1::RouteProgress {
    fn from(progress: &RouteProgress) -> Self {
        let flows = |(entry, count): &(EntryName, u32)| v1::OutdatedFlows {
            entry: Some(entry.into()),
            count: *count,
        };
        Self {
            waiting: progress.waiting.iter().map(Into::into).collect(),
            outdated_flows: progress.outdated_flows.iter().map(flows).collect(),
        }
    }
}

impl From<v1::RouteProgress> for RouteProgress {
    fn from(progress: v1::RouteProgress) -> Self {
        let flows = |it: v1::OutdatedFlows| (it.entry.unwrap_or_default().into(), it.count);
        Self {
            waiting: progress.waiting.into_iter().map(Into::into).collect(),
            outdated_flows: progress.outdated_flows.into_iter().map(flows).collect(),
        }
    }
}

fn non_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}
