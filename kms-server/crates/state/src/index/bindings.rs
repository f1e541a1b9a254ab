//! Reads of what invitations are bound to, and of those that are still open.

use std::collections::BTreeSet;

use crate::{Binding, GatewayRole, Index, Record, RecordId, Role};

impl Index {
    pub(crate) fn token_binding(&self, token_id: [u8; 16]) -> Option<Binding> {
        self.binding_at(&RecordId::TokenBinding(token_id))
    }

    pub(crate) fn binding(&self, role: Role, id: &str) -> Option<Binding> {
        self.binding_at(&RecordId::Binding(role, id.to_owned()))
    }

    fn binding_at(&self, id: &RecordId) -> Option<Binding> {
        let Record::Binding(found) = self.get(id)? else {
            return None;
        };
        Some(*found)
    }

    /// What a gateway has announced, or else was invited as; none if it may become either.
    pub fn gateway_role(&self, id: &str) -> Option<GatewayRole> {
        let announced = self.gateway(id).map(|gateway| gateway.role);
        announced.or_else(|| self.binding(Role::Gateway, id)?.gateway_role())
    }

    /// At which end of a tunnel a gateway can be without the KMS.
    pub fn tunnel_end(&self, id: &str) -> GatewayRole {
        let as_member = self.group_of(id).map(|_| GatewayRole::Edge);
        // An edge gets no certificates for devices before it has announced itself.
        let known = self.gateway_role(id).or(as_member);
        known.unwrap_or(GatewayRole::Core)
    }

    /// The operators who can still join by an invitation that one person has made alone.
    pub fn unapproved_invitations(&self, now_ms: u64) -> BTreeSet<String> {
        let open = self.tokens().filter(|(token_id, token)| {
            let is_usable = token.consumed.is_none() && token.expires_ms > now_ms;
            token.role == Role::Operator && is_usable && !self.is_token_approved(token_id)
        });
        open.map(|(_, token)| token.id.clone()).collect()
    }

    pub(crate) fn is_token_approved(&self, token_id: &[u8; 16]) -> bool {
        let makers = self.token_makers(token_id);
        makers.is_some_and(|makers| makers.len() > 1)
    }
}
