//! Edge groups: gateways that serve the same devices.

use std::collections::BTreeMap;

use ward_proto::v1;

/// The edge groups of a cluster. A device's gateway and a route's edge are the name of a group, or
/// the id of a gateway.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EdgeGroups {
    /// The gateways that serve each group.
    edges: BTreeMap<String, Vec<String>>,
    /// The group of each member.
    groups: BTreeMap<String, String>,
    unserved: Vec<String>,
}

impl EdgeGroups {
    /// The group of a member. An edge that has joined without a group has none, also if a group is
    /// named after it.
    #[must_use]
    pub fn group_of(&self, gateway_id: &str) -> Option<&str> {
        self.groups.get(gateway_id).map(String::as_str)
    }

    /// Whether this name is the gateway's id or its group.
    #[must_use]
    pub fn serves(&self, gateway_id: &str, name: &str) -> bool {
        gateway_id == name || self.group_of(gateway_id) == Some(name)
    }

    /// The ids of the gateways that serve a group; for any other name, that name.
    #[must_use]
    pub fn edges_named<'a>(&'a self, name: &'a str) -> Vec<&'a str> {
        match self.edges.get(name) {
            Some(ids) => ids.iter().map(String::as_str).collect(),
            None => vec![name],
        }
    }

    /// The groups that have devices, and no gateway that is not revoked. An operator's
    /// cluster report also lists the edges without a group that are revoked or never started.
    #[must_use]
    pub fn unserved(&self) -> &[String] {
        &self.unserved
    }

    /// The names of the groups that have a gateway, in order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.edges.keys().map(String::as_str)
    }
}

impl FromIterator<v1::EdgeGroup> for EdgeGroups {
    fn from_iter<T: IntoIterator<Item = v1::EdgeGroup>>(groups: T) -> Self {
        let mut all = Self::default();
        for group in groups {
            if group.gateway_ids.is_empty() {
                all.unserved.push(group.name);
                continue;
            }
            for id in &group.gateway_ids {
                if *id != group.name || !group.has_ungrouped {
                    all.groups.insert(id.clone(), group.name.clone());
                }
            }
            all.edges.insert(group.name, group.gateway_ids);
        }
        all
    }
}
