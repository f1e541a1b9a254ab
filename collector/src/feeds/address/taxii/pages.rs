//! Reads the pages of a collection (TAXII 2.1, sections 3.5 and 5.4): all, or those with objects
//! that were added since the last attempt. An attempt that fails returns none of them.

use std::collections::HashSet;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use url::Url;

use super::request::{NO_TAXII, request};
use crate::feeds::address::http::{FetchError, Http, blocking};
use crate::feeds::address::settings::shown;
use crate::feeds::entry::{NewFile, sha256};
use crate::feeds::limits::{
    REVALIDATE_MS, TAXII_BYTES_MAX, TAXII_FILE_BYTES, TAXII_INCREMENTS_MAX, TAXII_PAGE_OBJECTS,
    TAXII_PAGES_MAX, TAXII_READ_MAX,
};

/// How much of a collection is stored.
#[derive(Clone, Default)]
pub(crate) struct Position {
    /// As the server wrote it; empty if it has named no time.
    added_after: String,
    /// When it was last read whole, which alone shows what the server has deleted.
    whole_ms: u64,
    increments: usize,
    files: usize,
}

/// What one attempt has read.
pub(crate) struct Objects {
    /// Envelopes.
    pub(crate) files: Vec<NewFile>,
    /// Of these files, and of the stored ones that still apply.
    pub(crate) names: HashSet<String>,
    /// It applies once the files are stored.
    pub(crate) position: Position,
}

struct Page {
    /// In JSON, with commas between them.
    objects: String,
    more: bool,
    next: String,
}

pub(in crate::feeds::address) async fn read(
    http: &Http,
    url: &Url,
    stored: &Position,
) -> Result<Objects, FetchError> {
    let mut position = stored.start(sys::clock::wall_ms());
    let mut parts = pages(http, url, &mut position.added_after).await?;
    if position.files > 0 {
        position.increments += usize::from(!parts.is_empty());
    } else if parts.is_empty() {
        // An empty collection is a document too: it was read.
        parts.push(String::new());
    }
    let name = |number: usize| format!("{}#{number}", shown(url));
    let mut files = Vec::new();
    for part in parts {
        position.files += 1;
        let envelope = format!(r#"{{"objects":[{part}]}}"#).into_bytes();
        files.push(NewFile::local(name(position.files), Ok(envelope)));
    }
    let names = (1..=position.files).map(name).collect();
    Ok(Objects {
        files,
        names,
        position,
    })
}

impl Position {
    /// Where an attempt begins: here, or at the start of the collection.
    fn start(&self, now_ms: u64) -> Self {
        let is_recent = now_ms.abs_diff(self.whole_ms) < REVALIDATE_MS;
        if is_recent && !self.added_after.is_empty() && self.increments < TAXII_INCREMENTS_MAX {
            return self.clone();
        }
        Self {
            whole_ms: now_ms,
            ..Self::default()
        }
    }
}

impl Page {
    /// `None` for other JSON, such as an error, which must not count as an empty collection.
    fn parse(json: &Value) -> Option<Self> {
        let is_known = |key: &String| {
            ["objects", "more", "next"].contains(&key.as_str()) || key.starts_with("x_")
        };
        let is_empty = json["objects"].is_null() && json.as_object()?.keys().all(is_known);
        let objects: Vec<_> = match json["objects"].as_array() {
            Some(objects) => objects.iter().map(Value::to_string).collect(),
            None if is_empty => Vec::new(),
            None => return None,
        };
        let next = match json["next"].as_u64() {
            Some(offset) => offset.to_string(),
            None => json["next"].as_str().unwrap_or_default().to_owned(),
        };
        let more = json["more"].as_bool().unwrap_or(!next.is_empty());
        Some(Self {
            objects: objects.join(","),
            more,
            next,
        })
    }
}

/// Returns the objects of all pages, joined to the contents of files, and advances `added_after`.
async fn pages(
    http: &Http,
    url: &Url,
    added_after: &mut String,
) -> Result<Vec<String>, FetchError> {
    let began = sys::clock::monotonic();
    let mut bytes = 0;
    let mut after = added_after.clone();
    let mut next = String::new();
    let mut parts = Vec::<String>::new();
    let mut seen = HashSet::new();
    for _ in 0..TAXII_PAGES_MAX {
        let answer = request(http, &page_url(url, &after, &next), None).await?;
        let json = answer.json;
        let page = blocking(move || Page::parse(&json)).await?;
        let page = page.ok_or_else(|| FetchError::new(NO_TAXII))?;
        bytes += page.objects.len();
        if bytes > TAXII_BYTES_MAX {
            return Err(endless(&format!("{} MiB", TAXII_BYTES_MAX >> 20)));
        }
        if !answer.added_last.is_empty() {
            *added_after = answer.added_last;
        }
        let digest = sha256(page.objects.as_bytes());
        match parts.last_mut() {
            _ if page.objects.is_empty() => {}
            Some(last) if last.len() + page.objects.len() < TAXII_FILE_BYTES => {
                last.extend([",", page.objects.as_str()]);
            }
            Some(_) | None => parts.push(page.objects),
        }
        if !page.more {
            return Ok(parts);
        }
        next = page.next;
        if next.is_empty() {
            after = continuation(&after, added_after)?;
        }
        // medallion sends one `next` with all pages of a query, so that alone is no repetition.
        if !seen.insert((sha256(next.as_bytes()), after.clone(), digest)) {
            let message = "the server repeats a page in place of the next; tell its operator";
            return Err(FetchError::new(message));
        }
        if began.elapsed() > TAXII_READ_MAX {
            let minutes = TAXII_READ_MAX.as_secs() / 60;
            return Err(endless(&format!("{minutes} minutes")));
        }
    }
    Err(endless(&format!("{TAXII_PAGES_MAX} pages")))
}

/// The `added_after` of the page that follows one without `next`. That one was requested with
/// `after`, and has objects up to the date `added_last`.
///
/// More objects may have that date, so the pages overlap by it.
fn continuation(after: &str, added_last: &str) -> Result<String, FetchError> {
    let Some(earlier) = just_before(added_last) else {
        return Err(FetchError::new(
            "the server has more objects, but sends neither `next` nor a valid date to continue \
             from; tell its operator",
        ));
    };

    if earlier == after {
        return Err(FetchError::new(
            "objects of one date fill a whole page, and the server sends no `next`, so some \
             cannot be read; append a higher ?limit=NUMBER, or tell its operator",
        ));
    }
    Ok(earlier)
}

/// In milliseconds, unless the date shows that the server counts microseconds.
fn just_before(date: &str) -> Option<String> {
    let time: Timestamp = date.parse().ok()?;
    let (step, digits) = if time.subsec_microsecond() % 1_000 == 0 {
        (SignedDuration::from_millis(1), 3_usize)
    } else {
        (SignedDuration::from_micros(1), 6)
    };

    let earlier = time.checked_sub(step).ok()?;
    Some(format!("{earlier:.digits$}"))
}

/// The operator's filters and `limit` stay.
pub(super) fn page_url(objects: &Url, added_after: &str, next: &str) -> Url {
    let mut pairs: Vec<(String, String)> = objects.query_pairs().into_owned().collect();
    if !pairs.iter().any(|(name, _)| name == "limit") {
        pairs.push(("limit".to_owned(), TAXII_PAGE_OBJECTS.to_string()));
    }
    for (name, value) in [("added_after", added_after), ("next", next)] {
        if !value.is_empty() {
            pairs.retain(|(other, _)| other != name);
            pairs.push((name.to_owned(), value.to_owned()));
        }
    }
    let mut url = objects.clone();
    url.query_pairs_mut().clear().extend_pairs(pairs);
    url
}

fn endless(limit: &str) -> FetchError {
    FetchError::new(format!(
        "the collection does not end after {limit}; select a part with ?match[type]=indicator or \
         ?added_after=TIME"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_collection_is_read_whole_each_day_and_after_many_increments() {
        for (added_after, increments, now_ms, files) in [
            ("time", 1, 1_000, 2),
            ("time", 1, REVALIDATE_MS, 0),
            ("time", TAXII_INCREMENTS_MAX, 1_000, 0),
            ("", 1, 1_000, 0),
        ] {
            let stored = Position {
                added_after: added_after.to_owned(),
                whole_ms: 0,
                increments,
                files: 2,
            };
            let start = stored.start(now_ms);
            assert_eq!(start.files, files);
            assert_eq!(start.added_after.is_empty(), files == 0);
        }
    }

    #[test]
    fn pages_without_next_overlap_by_their_last_date_and_fail_if_it_fills_one() {
        for (last, expected) in [
            ("2024-01-02T00:00:00Z", "2024-01-01T23:59:59.999Z"),
            ("2024-01-02T00:00:00.000120Z", "2024-01-02T00:00:00.000119Z"),
        ] {
            assert_eq!(continuation("", last).ok().as_deref(), Some(expected));
            assert!(continuation(expected, last).is_err());
        }
        assert!(continuation("", "2024-01-02 00:00").is_err());
    }

    #[test]
    fn only_an_envelope_is_an_empty_page() {
        for (json, expected) in [
            (json!({}), true),
            (json!({"more": false, "objects": null}), true),
            (json!({"error": "log in"}), false),
            (json!({"objects": "none"}), false),
        ] {
            assert_eq!(Page::parse(&json).is_some(), expected, "{json}");
        }
    }

    #[test]
    fn a_page_has_the_filters_of_the_address_and_a_limit() {
        let url = Url::parse("https://a.test/?key=1&added_after=old").unwrap();
        let first = page_url(&url, "", "");
        let later = page_url(&url, "new", "a&b");
        assert_eq!(first.query(), Some("key=1&added_after=old&limit=1000"));
        assert_eq!(
            later.query(),
            Some("key=1&limit=1000&added_after=new&next=a%26b")
        );
    }
}
