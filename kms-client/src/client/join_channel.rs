//! A connection without an identity of one's own, for joining and logging in.

use std::sync::Arc;

use common::error::Error;
use common::reason::Reason;
use rustls::ClientConfig;
use tokio::time::timeout;
use tonic::Request;
use ward_proto::Rpc;

use super::nodes::{ChannelOptions, open_channel, unary};
use super::status;
use crate::limits::DEADLINE_DEFAULT;

/// Sends one request to a node's join listener, once.
pub(crate) async fn send<R: Rpc>(
    address: &str,
    config: Arc<ClientConfig>,
    request: R,
) -> Result<R::Response, Error> {
    let node = open_channel(address, config, None, ChannelOptions::default())?;
    let mut request = Request::new(request);
    request.set_timeout(DEADLINE_DEFAULT);
    match timeout(DEADLINE_DEFAULT, unary(node.channel, request)).await {
        Ok(Ok(response)) => Ok(response.into_inner()),
        Ok(Err(status)) => Err(status::read(&status, address, &node.fault, None).error),
        Err(_) => {
            let message = format!("{address} did not answer; is it a node's join address?");
            Err(Error::new(Reason::Deadline, message))
        }
    }
}
