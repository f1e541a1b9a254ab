//! Single sign-on: the provider's settings, logins and sessions (ADR 0081).

pub(crate) mod login;
pub(crate) mod provider;
pub(crate) mod sessions;
