//! Starts a console and runs it.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use net::listener::Listener;
use tokio::net::TcpListener;

use crate::cache::Cache;
use crate::oidc::{Oidc, OidcOptions};
use crate::privileges::Privileges;
use crate::server::{self, Tls};
use crate::session::Sessions;
use crate::site::Site;
use crate::state::State;

#[derive(Clone, Debug)]
pub enum Access {
    /// Whoever has its token, on this port of 127.0.0.1; 0 for a free one.
    Loopback(u16),
    /// People who log in at the hospital's provider.
    Network(Box<NetworkOptions>),
}

#[derive(Clone, Debug)]
pub struct NetworkOptions {
    pub listen: SocketAddr,
    /// `https://HOST[:PORT]`, as people type it.
    pub url: String,
    /// A PEM file with the certificate of that host, and its chain.
    pub certificate: PathBuf,
    pub key: PathBuf,
    pub oidc: OidcOptions,
}

impl NetworkOptions {
    /// Checks the address and reads the files, without a connection.
    ///
    /// # Errors
    ///
    /// The first problem, as a start would report it.
    pub fn check(&self) -> Result<(), Error> {
        Site::https(&self.url)?;
        Tls::load(self.certificate.clone(), self.key.clone())?;
        self.oidc.check_files()
    }
}

/// A console that listens; [`Console::serve`] answers.
pub struct Console {
    state: Arc<State>,
    listener: Listener,
    tls: Option<Tls>,
}

impl Console {
    /// Checks the identity and the options, reads the inventory, and listens.
    ///
    /// # Errors
    ///
    /// `DENIED` when the identity may not list devices, or is to serve the network and may change
    /// or decrypt something; `INVALID_ARGUMENT` for an unusable file or address; `UNAVAILABLE`
    /// when the cluster or the provider does not answer.
    pub async fn bind(
        client: Client,
        access: Access,
        session_lifetime: Duration,
    ) -> Result<Self, Error> {
        // A browser may be in another time zone, so sentences name theirs.
        inventory::phrases::show_whole_times();
        let is_network = matches!(access, Access::Network(_));
        let privileges = Arc::new(Privileges::new(client.clone(), is_network));
        privileges.check().await?;
        let (listener, site, tls, oidc) = match access {
            Access::Loopback(port) => {
                let (listener, address) = listen((Ipv4Addr::LOCALHOST, port).into()).await?;
                (listener, Site::loopback(address), None, None)
            }
            Access::Network(options) => {
                let site = Site::https(&options.url)?;
                let tls = Tls::load(options.certificate, options.key)?;
                let callback = format!("{}/callback", site.origin());
                let oidc = Box::pin(Oidc::discover(options.oidc, callback, &client)).await?;
                (listen(options.listen).await?.0, site, Some(tls), Some(oidc))
            }
        };
        let state = Arc::new(State {
            cache: Box::pin(Cache::load(client.clone())).await?,
            sessions: Sessions::new(session_lifetime),
            client,
            site,
            oidc,
            privileges,
        });
        Ok(Self {
            state,
            listener: Listener::new("console", listener),
            tls,
        })
    }

    /// The address to open. On loopback it has a token that works once, and replaces the last.
    ///
    /// # Errors
    ///
    /// `INTERNAL` when the system has no random bytes.
    pub fn new_url(&self) -> Result<String, Error> {
        let origin = self.state.site.origin();
        if self.state.oidc.is_some() {
            return Ok(format!("{origin}/"));
        }
        let token = self.state.sessions.issue_token()?;
        Ok(format!("{origin}/#token={}", token.expose()))
    }

    /// Serves until it is dropped, or until the identity may no longer be used; returns why.
    pub async fn serve(&self) -> Error {
        let state = &self.state;
        let serving = server::serve(state, &self.listener, self.tls.as_ref());
        tokio::select! {
            error = Box::pin(state.privileges.until_refused()) => error,
            never = Box::pin(serving) => match never {},
            never = Box::pin(state.cache.refresh_loop()) => match never {},
            never = Box::pin(state.client.renewal_loop()) => match never {},
        }
    }
}

async fn listen(address: SocketAddr) -> Result<(TcpListener, SocketAddr), Error> {
    let bound = TcpListener::bind(address).await;
    let bound = bound.and_then(|it| it.local_addr().map(|address| (it, address)));
    bound.map_err(|error| {
        let message =
            format!("cannot listen on {address}: {error}; choose another address or port");
        Error::new(Reason::InvalidArgument, message)
    })
}
