//! Reads of former hosts of gateways, and of operators' statements that they are off.

use crate::{GatewayRole, Index, Record, RecordId, RevokedGateway};

impl Index {
    /// The former host of a gateway, unless an operator has stated that it is off.
    pub fn awaited_host(&self, gateway_id: &str) -> Option<&RevokedGateway> {
        let id = RecordId::FormerGateway(gateway_id.to_owned());
        let Record::FormerGateway(former) = self.get(&id)? else {
            return None;
        };
        self.stated_off_by(former).is_none().then_some(former)
    }

    /// What the former hosts of a gateway were; none if they may have been either.
    pub fn former_role(&self, gateway_id: &str) -> Option<GatewayRole> {
        let id = RecordId::FormerRole(gateway_id.to_owned());
        let Record::FormerRole(role) = self.get(&id)? else {
            return None;
        };
        Some(*role)
    }

    /// Who has stated that this host is off.
    pub fn stated_off_by(&self, former: &RevokedGateway) -> Option<&str> {
        let id = RecordId::HostOff(former.gateway_id.clone());
        let by = self.statement(&id, former.epoch).first();
        by.map(String::as_str)
    }

    /// The operators on whose statements the present order of a device was settled.
    pub fn settled_by_statements(&self, device_id: &str) -> &[String] {
        let id = RecordId::SettledByStatement(device_id.to_owned());
        self.statement(&id, self.containment(device_id).epoch)
    }

    fn statement(&self, id: &RecordId, epoch: u64) -> &[String] {
        match self.get(id) {
            Some(Record::Statement(statement)) if statement.epoch == epoch => &statement.by,
            Some(_) | None => &[],
        }
    }
}
