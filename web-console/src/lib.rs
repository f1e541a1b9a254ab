//! The web console: serves the inventory to browsers, under the identity that runs it, or with
//! a certificate for each person who logs in.
//!
//! A request goes from `server` (connections, `Host` and `Origin`) through `api` (session, audit
//! record, handler) to `cache`, which holds the inventory. Changes are calls to the cluster. The
//! page is in `../assets/`.
//!
//! # Where to change what
//!
//! * The pages: `../assets/js/`
//! * Their data: `api/`
//! * Containing, releasing and editing a device: `api/changes.rs`
//! * Which buttons a person gets: `privileges.rs`
//! * What is read ahead from cluster and collector: `cache/`
//! * The figures of the overview: `overview/`
//! * The list of the page's files: `server/assets.rs`
//! * Login: `api/login.rs`; at a provider: `oidc/`
//! * Sessions: `session.rs`; which are extended, for a screen on a wall: `api/mod.rs`
//! * Under whose identity the console acts: `state.rs`
//! * The identity of one session: `actor.rs`

mod actor;
mod api;
mod cache;
mod console;
mod exchange;
mod limits;
mod oidc;
mod overview;
mod privileges;
mod secret;
mod server;
mod session;
mod site;
mod state;

pub use self::oidc::OidcOptions;
pub use ::oidc::{BadRequiredClaim, RequiredClaim};
pub use console::{Access, Certificate, Console, NetworkOptions, link_url};
