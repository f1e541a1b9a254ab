//! One request, within limits of time and size. No error has a part of the response, and only the
//! origin that the operator has named gets credentials.

use advisories::FILE_BYTES_MAX;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use net::external::Trust;
use reqwest::header::{
    ETAG, HeaderName, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, LOCATION, RETRY_AFTER,
};
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy, Response, StatusCode};
use rustls::sign::CertifiedKey;
use url::Url;

use super::settings::{client_certificate, is_loopback, shown};
use crate::feeds::bounds::FeedBounds;
use crate::feeds::folder::too_large;
use crate::feeds::limits::{
    CONNECT_TIMEOUT, DOWNLOAD_TIMEOUT, PATH_BYTES_MAX, READ_TIMEOUT, REDIRECTS_MAX,
    RETRY_AFTER_MAX_MS,
};
use crate::model::{FeedAddress, FeedCredentials, Validators};

pub(super) struct Http {
    /// For the origin of `root`; it shows the client certificate.
    own: Client,
    other: Client,
    credentials: FeedCredentials,
    bounds: FeedBounds,
    pub(super) root: Url,
}

#[derive(Debug, Default)]
pub(crate) struct FetchError {
    pub(crate) message: String,
    /// Whether it concerns only this file, and will not pass by itself.
    pub(crate) is_permanent: bool,
    /// Whether the rest of the address was read.
    pub(crate) is_partial: bool,
    /// Set if the server asks for a pause.
    pub(crate) retry_after_ms: Option<u64>,
}

impl Http {
    /// Reads the host's authorities, so it may block.
    pub(super) fn new(address: &FeedAddress, bounds: FeedBounds) -> Result<Self, FetchError> {
        bounds.permit_proxy(&address.proxy)?;
        let root = Url::parse(&address.url).map_err(|_| unusable("address"))?;
        let credentials = address.credentials.clone();
        let other = client(address, &root, None)?;
        let own = if credentials.certificates.is_empty() {
            other.clone()
        } else {
            let key = client_certificate(&credentials).ok_or_else(|| unusable("certificate"))?;
            client(address, &root, Some(key))?
        };
        Ok(Self {
            own,
            other,
            credentials,
            bounds,
            root,
        })
    }

    /// Returns the file, or `None` if it is still the `known` one.
    pub(super) async fn get(
        &self,
        url: &Url,
        known: Option<&Validators>,
    ) -> Result<Option<(Validators, Vec<u8>)>, FetchError> {
        let mut conditions = Vec::new();
        if let Some(known) = known {
            conditions.push((IF_NONE_MATCH, known.etag.as_str()));
            conditions.push((IF_MODIFIED_SINCE, known.last_modified.as_str()));
        }
        conditions.retain(|(_, value)| !value.is_empty());
        let response = self.send(url, &conditions, None).await?;
        if response.status() == StatusCode::NOT_MODIFIED && !conditions.is_empty() {
            return Ok(None);
        }
        if response.status() != StatusCode::OK {
            return Err(refusal(&response));
        }
        let validators = Validators {
            url: url.to_string(),
            etag: header(&response, ETAG),
            last_modified: header(&response, LAST_MODIFIED),
            listed: String::new(),
        };
        Ok(Some((validators, content(response).await?)))
    }

    /// A GET, or with a `body` a POST, which follows no redirect. reqwest's own redirects would
    /// show the client certificate to every server.
    pub(super) async fn send(
        &self,
        url: &Url,
        headers: &[(HeaderName, &str)],
        body: Option<&[u8]>,
    ) -> Result<Response, FetchError> {
        let mut url = url.clone();
        let mut is_own = true;
        let mut problem = "links without https are not followed";
        for _ in 0..=REDIRECTS_MAX {
            if !may_request(&self.root, &url) {
                return Err(FetchError::permanent(problem));
            }
            let permitted = self.bounds.permit_server(&url);
            permitted.map_err(|error| FetchError::permanent(error.message()))?;
            is_own &= url.origin() == self.root.origin();
            let client = if is_own { &self.own } else { &self.other };
            let mut request = match body {
                Some(body) => client.post(url.clone()).body(body.to_vec()),
                None => client.get(url.clone()),
            };
            for (name, value) in headers {
                request = request.header(name.clone(), *value);
            }
            let credentials = &self.credentials;
            if is_own && !credentials.user.is_empty() {
                request = request.basic_auth(&credentials.user, Some(&credentials.password));
            } else if is_own && !credentials.token.is_empty() {
                request = request.bearer_auth(&credentials.token);
            }
            let response = request.send().await?;
            match redirect(&response) {
                Some(target) if body.is_none() => url = target,
                Some(_) | None => return Ok(response),
            }
            problem = "it redirects to an address without https";
        }
        Err(FetchError::permanent("too many redirects"))
    }
}

impl FetchError {
    /// One that may pass.
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            ..Self::default()
        }
    }

    pub(crate) fn at(mut self, url: &Url) -> Self {
        self.message = format!("{}: {}", shown(url), self.message);
        self
    }

    pub(super) fn permanent(message: impl Into<String>) -> Self {
        Self {
            is_permanent: true,
            ..Self::new(message)
        }
    }
}

impl From<common::error::Error> for FetchError {
    fn from(error: common::error::Error) -> Self {
        Self::new(error.message())
    }
}

impl From<reqwest::Error> for FetchError {
    /// Only the innermost cause: the outer ones repeat the address with its query.
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let mut cause: &dyn std::error::Error = &error;
        while let Some(inner) = cause.source() {
            cause = inner;
        }
        let cause: String = cause.to_string().chars().take(CAUSE_CHARS_MAX).collect();
        let remedy = if cause.contains("UnknownIssuer") {
            "; name the server's authority with --ca"
        } else if cause.contains("CertificateRequired") || cause.contains("UnknownCA") {
            "; the server needs a client certificate that it trusts: check --cert and --key"
        } else if cause.contains("proxy authorization") {
            "; check the proxy's user and password"
        } else if cause.contains("tunnel error") {
            "; the proxy refuses this address or cannot reach it"
        } else if error.is_connect() && !cause.contains("certificate") {
            "; check the address, and whether it needs a proxy"
        } else {
            ""
        };
        Self::new(format!("{}{remedy}", sys::terminal::visible_value(&cause)))
    }
}

pub(super) async fn content(mut response: Response) -> Result<Vec<u8>, FetchError> {
    if response.content_length() > Some(FILE_BYTES_MAX as u64) {
        return Err(FetchError::permanent(too_large()));
    }
    let mut content = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        if content.len() + chunk.len() > FILE_BYTES_MAX {
            return Err(FetchError::permanent(too_large()));
        }
        content.extend_from_slice(&chunk);
    }
    Ok(content)
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, FetchError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| FetchError::new("a task of the collector has failed"))
}

fn client(
    address: &FeedAddress,
    root: &Url,
    certificate: Option<CertifiedKey>,
) -> Result<Client, FetchError> {
    let own = address.ca_certificates.iter();
    let own = own.filter_map(|it| Some(STANDARD.decode(it).ok()?.into()));
    let trust = if address.ca_certificates.is_empty() {
        Trust::system()
    } else {
        let trust = Trust::authorities_or_servers(own.collect());
        if trust.is_empty() {
            return Err(unusable("authority"));
        }
        trust
    };
    let builder = Client::builder()
        .tls_backend_preconfigured(trust.client_config(certificate))
        .redirect(Policy::none())
        .user_agent(format!("ward/{}", common::version::VERSION))
        .connect_timeout(CONNECT_TIMEOUT)
        .read_timeout(READ_TIMEOUT)
        .timeout(DOWNLOAD_TIMEOUT);
    let builder = match &*address.proxy {
        "" if is_loopback(root) => builder.no_proxy(),
        // reqwest then applies HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
        "" => builder,
        proxy => builder.proxy(Proxy::all(proxy).map_err(|_| unusable("proxy"))?),
    };
    builder.build().map_err(|_| unusable("settings"))
}

fn unusable(what: &str) -> FetchError {
    FetchError::new(format!("its {what} cannot be used"))
}

fn redirect(response: &Response) -> Option<Url> {
    if !matches!(response.status().as_u16(), 301..=303 | 307 | 308) {
        return None;
    }
    let location = std::str::from_utf8(response.headers().get(LOCATION)?.as_bytes()).ok()?;
    response.url().join(location).ok()
}

/// Plain HTTP goes only to the server that the operator has named so.
fn may_request(root: &Url, url: &Url) -> bool {
    url.scheme() == "https" || url.origin() == root.origin()
}

pub(super) fn refusal(response: &Response) -> FetchError {
    let status = response.status();
    let is_throttled = status == StatusCode::TOO_MANY_REQUESTS;
    let retry_after_ms = retry_after_ms(&header(response, RETRY_AFTER), sys::clock::wall_ms());
    let retry_after_ms = retry_after_ms.or(is_throttled.then_some(0));
    let remedy = match status.as_u16() {
        401 => "; check --user and --password-file, or --token-file",
        403 => "; ask its operator for access",
        429 => "; it accepts fewer requests",
        _ => "",
    };
    FetchError {
        message: format!("the server answers {status}{remedy}"),
        is_permanent: status.is_client_error() && retry_after_ms.is_none(),
        is_partial: false,
        retry_after_ms,
    }
}

/// RFC 9110, section 10.2.3: seconds, or a date.
fn retry_after_ms(value: &str, now_ms: u64) -> Option<u64> {
    let until = || {
        let date = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(value);
        let date_ms = common::time::to_ms(date.ok()?)?;
        Some(date_ms.saturating_sub(now_ms))
    };
    let seconds = value.parse::<u64>().ok();
    let ms = seconds.map(|it| it.saturating_mul(1_000)).or_else(until)?;
    Some(ms.min(RETRY_AFTER_MAX_MS))
}

/// Empty if it is missing, not text, or too long.
pub(super) fn header(response: &Response, name: HeaderName) -> String {
    let value = response.headers().get(name).and_then(|it| it.to_str().ok());
    let value = value.filter(|it| it.len() <= PATH_BYTES_MAX);
    value.unwrap_or_default().to_owned()
}

const CAUSE_CHARS_MAX: usize = 300;

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_redirect_out_of_the_bounds_is_not_followed() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        let listed = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let other = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        other.set_nonblocking(true).unwrap();
        let address = FeedAddress {
            url: format!("http://{}/", listed.local_addr().unwrap()),
            proxy: String::new(),
            ca_certificates: Vec::new(),
            every_ms: 0,
            credentials: FeedCredentials::default(),
        };
        let servers = std::slice::from_ref(&address.url);
        let bounds = FeedBounds::new(servers, Vec::new(), &mut Vec::new());
        let http = Http::new(&address, bounds).unwrap();
        let serve = async {
            let (mut stream, _) = listed.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1_024]).await.unwrap() > 0);
            let to = other.local_addr().unwrap();
            let answer = format!("HTTP/1.1 302 Found\r\nLocation: https://{to}/\r\n\r\n");
            stream.write_all(answer.as_bytes()).await.unwrap();
            stream
        };
        let (_stream, got) = tokio::join!(serve, Box::pin(http.get(&http.root, None)));
        let message = got.map(drop).unwrap_err().message;
        assert!(message.contains("bounds.servers"), "{message}");
        assert!(other.accept().is_err());
    }

    #[test]
    fn retry_after_is_seconds_or_a_date_and_at_most_a_day() {
        for (value, expected) in [
            ("120", Some(120_000)),
            ("Thu, 01 Jan 1970 00:01:00 GMT", Some(50_000)),
            ("99999999999", Some(RETRY_AFTER_MAX_MS)),
            ("soon", None),
            ("", None),
        ] {
            assert_eq!(retry_after_ms(value, 10_000), expected, "{value}");
        }
    }
}
