//! What `ward route add` fills in for a route at a box.

use std::net::SocketAddr;

use kms_client::model::RouteList;
use route_changes::boxes::{default_listen, is_box};
use routes::Service;

use crate::error::{Failure, Reason};
use crate::output::print_note;

/// The `given` listener, or else the server's own address.
pub(super) fn listen(
    list: &RouteList,
    edge: &str,
    service: &Service,
    given: Option<SocketAddr>,
) -> Result<SocketAddr, Failure> {
    let listen = given.or_else(|| default_listen(list, edge, service));
    if let (None, None, Some(listen)) = (given, is_box(list, edge), listen) {
        print_note(format_args!(
            "warning: {edge} has not reported yet, and is taken for a box: the route listens at \
             the server's address, {listen}. For another kind of edge, give --listen."
        ));
    }
    listen.ok_or_else(|| {
        let sentence = "--listen is missing: give the IP:PORT that the device connects to; at a \
                        box, that of the server";
        Failure::new(Reason::INVALID_ARGUMENT, sentence).into_wrong_usage()
    })
}
