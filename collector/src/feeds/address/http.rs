//! One conditional request, within limits of time and size. No error has a part of the response.

use advisories::FILE_BYTES_MAX;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use net::external::Trust;
use reqwest::header::{
    ETAG, HeaderName, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED, RETRY_AFTER,
};
use reqwest::redirect::Policy;
use reqwest::{Client, Proxy, Response, StatusCode};
use url::Url;

use super::settings::{is_loopback, shown};
use crate::feeds::folder::too_large;
use crate::feeds::limits::{
    CONNECT_TIMEOUT, DOWNLOAD_TIMEOUT, PATH_BYTES_MAX, READ_TIMEOUT, REDIRECTS_MAX,
    RETRY_AFTER_MAX_MS,
};
use crate::model::{FeedAddress, Validators};

pub(super) struct Http {
    client: Client,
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
    pub(super) fn new(address: &FeedAddress) -> Result<Self, FetchError> {
        let failed = |what: &str| FetchError::new(format!("its {what} cannot be used"));
        let root = Url::parse(&address.url).map_err(|_| failed("address"))?;
        let own = address.ca_certificates.iter();
        let own = own.filter_map(|it| Some(STANDARD.decode(it).ok()?.into()));
        let trust = if address.ca_certificates.is_empty() {
            Trust::system()
        } else {
            let trust = Trust::authorities_or_servers(own.collect());
            if trust.is_empty() {
                return Err(failed("authority"));
            }
            trust
        };
        let origin = root.clone();
        let redirects = Policy::custom(move |attempt| {
            if attempt.previous().len() > REDIRECTS_MAX {
                attempt.error("too many redirects")
            } else if may_request(&origin, attempt.url()) {
                attempt.follow()
            } else {
                attempt.error("it redirects to an address without https")
            }
        });
        let builder = Client::builder()
            .tls_backend_preconfigured(trust.client_config(None))
            .redirect(redirects)
            .referer(false)
            .user_agent(concat!("ward/", env!("CARGO_PKG_VERSION")))
            .connect_timeout(CONNECT_TIMEOUT)
            .read_timeout(READ_TIMEOUT)
            .timeout(DOWNLOAD_TIMEOUT);
        let builder = match &*address.proxy {
            "" if is_loopback(&root) => builder.no_proxy(),
            // reqwest then applies HTTPS_PROXY, HTTP_PROXY and NO_PROXY.
            "" => builder,
            proxy => builder.proxy(Proxy::all(proxy).map_err(|_| failed("proxy"))?),
        };
        let client = builder.build().map_err(|_| failed("settings"))?;
        Ok(Self { client, root })
    }

    /// Returns the file, or `None` if it is still the `known` one.
    pub(super) async fn get(
        &self,
        url: &Url,
        known: Option<&Validators>,
    ) -> Result<Option<(Validators, Vec<u8>)>, FetchError> {
        if !may_request(&self.root, url) {
            return Err(FetchError::permanent(
                "links without https are not followed",
            ));
        }
        let mut request = self.client.get(url.clone());
        let conditions = known.into_iter().flat_map(|validators| {
            [
                (IF_NONE_MATCH, &validators.etag),
                (IF_MODIFIED_SINCE, &validators.last_modified),
            ]
        });
        let conditions: Vec<_> = conditions.filter(|(_, it)| !it.is_empty()).collect();
        let is_conditional = !conditions.is_empty();
        for (name, value) in conditions {
            request = request.header(name, value);
        }
        let mut response = request.send().await?;
        if response.status() == StatusCode::NOT_MODIFIED && is_conditional {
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
        Ok(Some((validators, content)))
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

    fn permanent(message: impl Into<String>) -> Self {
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
        } else if cause.contains("proxy authorization") {
            "; check the proxy's user and password"
        } else if cause.contains("tunnel error") {
            "; the proxy refuses this address or cannot reach it"
        } else if error.is_connect() && !cause.contains("certificate") {
            "; check the address, and whether the collector needs a --proxy"
        } else {
            ""
        };
        Self {
            is_permanent: error.is_redirect(),
            ..Self::new(format!("{}{remedy}", sys::terminal::visible_value(&cause)))
        }
    }
}

/// Plain HTTP goes only to the server that the operator has named so.
fn may_request(root: &Url, url: &Url) -> bool {
    url.scheme() == "https" || url.origin() == root.origin()
}

fn refusal(response: &Response) -> FetchError {
    let status = response.status();
    let is_throttled = status == StatusCode::TOO_MANY_REQUESTS;
    let retry_after_ms = retry_after_ms(&header(response, RETRY_AFTER), sys::clock::wall_ms());
    let retry_after_ms = retry_after_ms.or(is_throttled.then_some(0));
    FetchError {
        message: format!("the server answers {status}"),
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
fn header(response: &Response, name: HeaderName) -> String {
    let value = response.headers().get(name).and_then(|it| it.to_str().ok());
    let value = value.filter(|it| it.len() <= PATH_BYTES_MAX);
    value.unwrap_or_default().to_owned()
}

const CAUSE_CHARS_MAX: usize = 300;

#[cfg(test)]
mod tests {
    use super::*;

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
