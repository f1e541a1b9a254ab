//! Sessions of people: by single sign-on (ADR 0081), and by links for consoles (ADR 0120).

pub(crate) mod links;
pub(crate) mod login;
pub(crate) mod provider;
pub(crate) mod sessions;
