//! The address under which browsers reach the console, and the checks of `Host` and `Origin`.

use std::net::SocketAddr;

use common::error::Error;
use common::reason::Reason;
use http::header::{COOKIE, HOST, ORIGIN};
use http::{HeaderMap, Method};
use url::Url;

pub(crate) struct Site {
    /// `SCHEME://HOST[:PORT]`, as browsers write it.
    origin: String,
    port: u16,
}

#[derive(Clone, Copy)]
pub(crate) enum Cookie {
    Session,
    /// Binds a login at the provider to the browser that began it.
    Login,
    /// Set from a logout to the next login, which the provider must not answer from its session.
    LoggedOut,
}

impl Site {
    pub(crate) fn loopback(address: SocketAddr) -> Self {
        let origin = match address.port() {
            80 => format!("http://{}", address.ip()),
            _ => format!("http://{address}"),
        };
        let port = address.port();
        Self { origin, port }
    }

    pub(crate) fn https(url: &str) -> Result<Self, Error> {
        let is_origin = |it: &Url| it.as_str() == format!("{}/", it.origin().ascii_serialization());
        let parsed = Url::parse(url).ok();
        let parsed = parsed.filter(|it| it.scheme() == "https" && is_origin(it));
        let parsed = parsed.ok_or_else(|| {
            let message =
                "write the console's address as https://HOST or https://HOST:PORT, without a path";
            Error::new(Reason::InvalidArgument, message)
        })?;
        Ok(Self {
            origin: parsed.origin().ascii_serialization(),
            port: parsed.port().unwrap_or(443),
        })
    }

    pub(crate) fn origin(&self) -> &str {
        &self.origin
    }

    /// The name or address, without brackets.
    pub(crate) fn host(&self) -> &str {
        let authority = self.origin.split_once("://").map_or("", |(_, rest)| rest);
        let host = authority.strip_suffix(&format!(":{}", self.port));
        host.unwrap_or(authority).trim_matches(['[', ']'])
    }

    pub(crate) fn is_https(&self) -> bool {
        self.origin.starts_with("https:")
    }

    /// Whether the request names this host. A foreign page that makes its own name resolve to the
    /// console's address does not.
    pub(crate) fn is_host_of(&self, headers: &HeaderMap) -> bool {
        let own = self.origin.split_once("://").map(|(_, host)| host);
        let mut named = headers.get_all(HOST).iter();
        let first = named.next().and_then(|it| it.to_str().ok());
        let is_own = first
            .zip(own)
            .is_some_and(|(a, b)| a.eq_ignore_ascii_case(b));
        is_own && named.next().is_none()
    }

    /// Whether a page of the console made the request. Browsers omit `Origin` only with GET.
    pub(crate) fn is_origin_of(&self, method: &Method, headers: &HeaderMap) -> bool {
        let fetch_site = headers.get("sec-fetch-site");
        let is_own = match headers.get(ORIGIN) {
            Some(origin) => origin == self.origin.as_str(),
            None => method == Method::GET,
        };
        is_own && fetch_site.is_none_or(|it| it == "same-origin")
    }

    /// The value of `Set-Cookie`; an empty `value` deletes the cookie.
    pub(crate) fn set_cookie(&self, cookie: Cookie, value: &str) -> String {
        let name = self.cookie_name(cookie);
        let secure = if self.is_https() { "; Secure" } else { "" };
        let age = match cookie {
            _ if value.is_empty() => "; Max-Age=0",
            // The provider's session may outlast the browser's. Browsers keep a cookie 400 days.
            Cookie::LoggedOut => "; Max-Age=34560000",
            Cookie::Session | Cookie::Login => "",
        };
        format!("{name}={value}; Path=/; HttpOnly; SameSite=Strict{secure}{age}")
    }

    pub(crate) fn cookies<'a>(
        &self,
        cookie: Cookie,
        headers: &'a HeaderMap,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let name = format!("{}=", self.cookie_name(cookie));
        // Not as text: the cookies of other services may have any bytes.
        let lines = headers.get_all(COOKIE).into_iter();
        let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
        pairs.filter_map(move |pair| str::from_utf8(pair).ok()?.trim().strip_prefix(&name))
    }

    /// With the port, so that two consoles of one host do not replace each other's cookies.
    fn cookie_name(&self, cookie: Cookie) -> String {
        let prefix = if self.is_https() { "__Host-" } else { "" };
        match cookie {
            Cookie::Session => format!("{prefix}ward-session-{}", self.port),
            Cookie::Login => format!("{prefix}ward-login-{}", self.port),
            Cookie::LoggedOut => format!("{prefix}ward-logged-out-{}", self.port),
        }
    }
}
