//! Adds objects to a collection (TAXII 2.1, sections 5.5 and 4.3). The tool does this on its own
//! host; the collector never sends any.

use std::time::Duration;

use collector_api::v1::FollowAddressRequest;
use common::backoff::Backoff;
use common::error::Error;
use common::reason::Reason;
use serde_json::{Value, json};
use url::Url;

use super::pages::page_url;
use super::request::request;
use crate::feeds::address::http::{FetchError, Http};
use crate::feeds::address::settings::{check, is_loopback, shown, taxii_objects};
use crate::feeds::bounds::FeedBounds;
use crate::feeds::limits::{EVERY_MAX_MS, TAXII_PENDING_MAX};

/// A collection of a TAXII 2.1 server, with the credentials for it.
pub struct TaxiiCollection {
    http: Http,
}

impl TaxiiCollection {
    /// Takes the address, the authorities and the credentials of `settings`. It sends nothing, but
    /// may read the host's authorities.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` if one of them cannot be used.
    pub fn new(mut settings: FollowAddressRequest) -> Result<Self, Error> {
        (settings.every_s, settings.allow_http) = (EVERY_MAX_MS / 1_000, true);
        let (_, address) = check(&settings)?;
        let http = Http::new(&address, FeedBounds::default());
        let http = http.map_err(|error| Error::invalid(error.message))?;
        let is_private = http.root.scheme() == "https" || is_loopback(&http.root);
        if !is_private || taxii_objects(&http.root).is_none() {
            return Err(Error::invalid(
                "the address of a TAXII collection is https://HOST/API/collections/ID/objects/",
            ));
        }
        Ok(Self { http })
    }

    /// The address without its query.
    #[must_use]
    pub fn shown(&self) -> String {
        shown(&self.http.root)
    }

    /// Sends STIX objects, and waits until the server says that it has stored all, or shows
    /// that it already has the others.
    ///
    /// # Errors
    ///
    /// `UNAVAILABLE` if it does not say so. It may then have stored some or all.
    pub async fn add(&self, objects: &[Value]) -> Result<(), Error> {
        let added = Box::pin(self.post(objects)).await;
        added.map_err(|error| Error::new(Reason::Unavailable, error.at(&self.http.root).message))
    }

    async fn post(&self, objects: &[Value]) -> Result<(), FetchError> {
        let http = &self.http;
        let body = json!({"objects": objects}).to_string();
        let mut status = request(http, &http.root, Some(body.as_bytes())).await?.json;
        let began = sys::clock::monotonic();
        let mut backoff = Backoff::new(POLL_MIN, POLL_MAX);
        while status["status"] == "pending" && began.elapsed() < TAXII_PENDING_MAX {
            let Some(url) = status_url(&http.root, &status) else {
                break;
            };
            tokio::time::sleep(backoff.next_pause()).await;
            let answer = request(http, &url, None).await.map_err(|error| {
                let message = "the objects were sent, but their status cannot be read";
                FetchError::new(format!("{message}: {}", error.message))
            });
            status = answer?.json;
        }
        if status["status"] != "complete" || status["pending_count"].as_u64() > Some(0) {
            return Err(FetchError::new(
                "the server has not finished storing the objects; repeat the command later",
            ));
        }
        for object in unconfirmed(&status, objects) {
            self.find(object).await.map_err(|error| {
                let id = object["id"].as_str().unwrap_or_default();
                let problem = error.message;
                FetchError::new(format!(
                    "the server does not confirm {id}, and reading it back fails: {problem}"
                ))
            })?;
        }
        Ok(())
    }

    /// Some servers report an object that they already have as a failure, and all bundles with
    /// one TLP label have the same marking.
    async fn find(&self, object: &Value) -> Result<(), FetchError> {
        let mut url = page_url(&self.http.root, "", "");
        if let Ok(mut path) = url.path_segments_mut() {
            path.pop()
                .extend([object["id"].as_str().unwrap_or_default(), ""]);
        }
        let json = request(&self.http, &url, None).await?.json;
        let mut stored = json["objects"].as_array().into_iter().flatten();
        if stored.any(|it| it["id"] == object["id"] && version(it) == version(object)) {
            return Ok(());
        }
        Err(FetchError::new("the collection lacks this version"))
    }
}

/// As a time, since servers write it with different precision.
fn version(object: &Value) -> Option<jiff::Timestamp> {
    let written = object["modified"].as_str().or(object["created"].as_str());
    written?.parse().ok()
}

fn status_url(objects: &Url, status: &Value) -> Option<Url> {
    let mut url = objects.clone();
    let id = status["id"].as_str()?;
    // An API root is followed by `collections`, the id, `objects` and an empty segment.
    (url.path_segments_mut().ok()?.pop().pop().pop().pop()).extend(["status", id, ""]);
    Some(url)
}

/// The lists of a status are optional, its counts are not.
fn unconfirmed<'a>(status: &Value, objects: &'a [Value]) -> Vec<&'a Value> {
    let list = |name: &str| status[name].as_array().map_or(&[][..], Vec::as_slice);
    let count = |name: &str| status[name].as_u64().unwrap_or(0);
    let has = |name: &str, object: &Value| list(name).iter().any(|it| it["id"] == object["id"]);
    let are_all_counted = list("successes").is_empty()
        && count("failure_count") == 0
        && count("success_count") >= objects.len() as u64;
    let is_unconfirmed =
        |object: &&Value| has("failures", object) || !(are_all_counted || has("successes", object));
    objects.iter().filter(is_unconfirmed).collect()
}

const POLL_MIN: Duration = Duration::from_millis(200);
const POLL_MAX: Duration = Duration::from_secs(5);

#[cfg(test)]
mod tests {
    use axum::routing::{get, post};
    use sys::task::{AbortOnDrop, spawn};

    use super::*;

    fn collection(url: String) -> Result<TaxiiCollection, Error> {
        TaxiiCollection::new(FollowAddressRequest {
            url,
            ..FollowAddressRequest::default()
        })
    }

    #[test]
    fn only_a_status_that_covers_all_objects_is_a_success() {
        let objects = [json!({"id": "a"}), json!({"id": "b"})];
        for (field, value, expected) in [
            ("id", json!("1"), true),
            ("successes", json!(objects), true),
            ("successes", json!([{"id": "a"}, {"id": "a"}]), false),
            ("success_count", json!(1), false),
            ("failure_count", json!(1), false),
            ("failures", json!([{"id": "b"}]), false),
        ] {
            let mut status = json!({"status": "complete", "success_count": 2});
            status[field] = value;
            let others = unconfirmed(&status, &objects);
            assert_eq!(others.is_empty(), expected, "{status}");
        }
    }

    #[test]
    fn a_destination_is_a_collection_with_tls() {
        for url in [
            "http://a.test/api/collections/c/objects/",
            "https://a.test/api/",
        ] {
            assert!(collection(url.to_owned()).is_err(), "{url}");
        }
    }

    #[tokio::test]
    async fn a_pending_status_is_followed_and_unconfirmed_objects_are_read_back() {
        let pending = || async { r#"{"id": "s", "status": "pending"}"# };
        let complete = || async { r#"{"status": "complete", "success_count": 1}"# };
        let stored =
            || async { r#"{"objects": [{"id": "a", "created": "2024-01-01T00:00:00Z"}]}"# };
        let router = axum::Router::new()
            .route("/api/collections/c/objects/a/", get(stored))
            .route("/api/collections/c/objects/", post(pending))
            .route("/api/status/s/", get(complete));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let _server = AbortOnDrop(spawn("taxii", axum::serve(listener, router).into_future()));
        let collection = collection(format!("http://{address}/api/collections/c/objects")).unwrap();
        collection.add(&[json!({"id": "a"})]).await.unwrap();
        let known = json!({"id": "a", "created": "2024-01-01T00:00:00.000Z"});
        collection
            .add(&[known.clone(), known.clone()])
            .await
            .unwrap();
        for (other, expected) in [
            (json!({"id": "b"}), "does not confirm b"),
            (
                json!({"id": "a", "modified": "2024-02-01T00:00:00Z"}),
                "lacks this version",
            ),
        ] {
            let error = collection.add(&[known.clone(), other]).await.unwrap_err();
            assert!(error.message().contains(expected), "{error}");
        }
    }
}
