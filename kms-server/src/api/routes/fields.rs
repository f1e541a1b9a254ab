//! Checks one route or service that is to be stored, without the others.
//!
//! An entry that equals the stored one passes: an earlier version may have stored what is refused
//! today, and a program that sends all its entries must still be able to change the others.

use common::error::Error;
use prost::Message;
use routes::{Route, Service, check};
use ward_proto::v1;

use crate::limits::ROUTE_ENTRY_BYTES_MAX;

pub(super) fn route(route: &Route, stored: Option<&Route>) -> Result<(), Error> {
    if stored == Some(route) {
        return Ok(());
    }
    size(&v1::Route::from(route))?;
    check::route(route)
}

pub(super) fn service(service: &Service, stored: Option<&Service>) -> Result<(), Error> {
    if stored == Some(service) {
        return Ok(());
    }
    size(&v1::Service::from(service))?;
    check::service(service)
}

fn size(message: &impl Message) -> Result<(), Error> {
    if message.encoded_len() > ROUTE_ENTRY_BYTES_MAX {
        return Err(Error::invalid("it has more than 4 KiB; shorten its lists"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_entry_that_is_invalid_can_be_sent_again_or_corrected() {
        let lab = Service::new("lab", "hl7", "192.0.2.5:2575");
        let listen = ([192, 0, 2, 4], 2575).into();
        let valid = Route::new("mon-1", &lab, "edge-1", listen, vec!["any".into()]);
        let with_replay = |kib| Route {
            replay_kib: Some(kib),
            ..valid.clone()
        };
        let stored = with_replay(1);
        route(&stored, None).unwrap_err();
        route(&with_replay(2), Some(&stored)).unwrap_err();
        route(&stored, Some(&stored)).unwrap();
        route(&valid, Some(&stored)).unwrap();

        let stored = Service {
            tcp_user_timeout_seconds: Some(1),
            ..lab.clone()
        };
        service(&stored, Some(&lab)).unwrap_err();
        service(&stored, Some(&stored)).unwrap();
        service(&lab, Some(&stored)).unwrap();
    }
}
