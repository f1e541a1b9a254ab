//! Starts a console and runs it.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use net::listener::Listener;
use net::tls::pem_file;
use ring::digest::{SHA256, digest};
use tokio::net::TcpListener;

use crate::cache::Cache;
use crate::oidc::{Oidc, OidcOptions};
use crate::privileges::Privileges;
use crate::server::{self, Tls, self_signed};
use crate::session::Sessions;
use crate::site::Site;
use crate::state::State;

#[derive(Clone, Debug)]
pub enum Access {
    /// Whoever has its token, on this port of 127.0.0.1; 0 for a free one.
    Loopback(u16),
    /// People who log in at the hospital's provider, or else open a link.
    Network(Box<NetworkOptions>),
}

#[derive(Clone, Debug)]
pub struct NetworkOptions {
    pub listen: SocketAddr,
    /// `https://HOST[:PORT]`, as people type it.
    pub url: String,
    pub certificate: Certificate,
    /// Without it, operators make links with [`link_url`].
    pub oidc: Option<OidcOptions>,
}

#[derive(Clone, Debug)]
pub enum Certificate {
    /// PEM files with the certificate of the console's host and its chain, and with its key.
    Files { chain: PathBuf, key: PathBuf },
    /// The console signs its own, and stores it in this folder.
    SelfSigned(PathBuf),
}

/// The address that opens a session at the console `url`, with the secret of a link.
///
/// # Errors
///
/// `INVALID_ARGUMENT` unless `url` is `https://HOST[:PORT]`.
pub fn link_url(url: &str, secret: &str) -> Result<String, Error> {
    Ok(with_token(&Site::https(url)?, secret))
}

/// Browsers send the fragment to no server.
fn with_token(site: &Site, token: &str) -> String {
    format!("{}/#token={token}", site.origin())
}

impl NetworkOptions {
    /// Checks the address and reads the files, without a connection.
    ///
    /// # Errors
    ///
    /// The first problem, as a start would report it.
    pub fn check(&self) -> Result<(), Error> {
        Site::https(&self.url)?;
        if let Certificate::Files { chain, key } = &self.certificate {
            Tls::load(chain.clone(), key.clone())?;
        }
        self.oidc.as_ref().map_or(Ok(()), OidcOptions::check_files)
    }
}

impl Certificate {
    /// Also returns the fingerprint of a self-signed one.
    fn load(self, site: &Site) -> Result<(Tls, Option<[u8; 32]>), Error> {
        let folder = match self {
            Self::Files { chain, key } => return Ok((Tls::load(chain, key)?, None)),
            Self::SelfSigned(folder) => folder,
        };

        let path = self_signed::provide(&folder, site.host(), sys::clock::wall_ms())?;
        let mut sha256 = [0; 32];
        if let Some(certificate) = pem_file::certificates(&path)?.first() {
            sha256.copy_from_slice(digest(&SHA256, certificate).as_ref());
        }
        Ok((Tls::load(path.clone(), path)?, Some(sha256)))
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
                let tls = options.certificate.load(&site)?;
                let callback = format!("{}/callback", site.origin());
                let oidc = match options.oidc {
                    Some(oidc) => Some(Box::pin(Oidc::discover(oidc, callback, &client)).await?),
                    None => None,
                };
                (listen(options.listen).await?.0, site, Some(tls), oidc)
            }
        };
        let (tls, self_signed_sha256) = tls.unzip();

        let state = Arc::new(State {
            cache: Box::pin(Cache::load(client.clone())).await?,
            sessions: Sessions::new(session_lifetime),
            client,
            site,
            oidc,
            link_turn: tokio::sync::Mutex::default(),
            self_signed_sha256: self_signed_sha256.flatten(),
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
        let site = &self.state.site;
        if self.state.is_on_network() {
            return Ok(format!("{}/", site.origin()));
        }
        Ok(with_token(
            site,
            self.state.sessions.issue_token()?.expose(),
        ))
    }

    /// The SHA-256 of its certificate, if it has signed that itself.
    #[must_use]
    pub fn self_signed_sha256(&self) -> Option<[u8; 32]> {
        self.state.self_signed_sha256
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
