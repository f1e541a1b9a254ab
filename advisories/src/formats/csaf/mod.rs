//! The Common Security Advisory Framework 2.0, in all its profiles.

mod remediations;
mod statuses;
mod tree;

use serde_json::Value;

use self::tree::Tree;
use super::cvss::base_score;
use super::json::{self, invalid, items, raw, text, time_ms, too_many};
use crate::entry::{Mentions, link_siblings};
use crate::limits::{
    ID_CHARS_MAX, LINE_CHARS_MAX, NAME_CHARS_MAX, TERMS_MAX, TEXT_CHARS_MAX, VULNERABILITIES_MAX,
};
use crate::model::{Advisory, Content, ParseError, Vulnerability};
use crate::name::split;
use crate::text::{is_among, tokens};

pub(super) fn read(root: &Value) -> Result<Advisory, ParseError> {
    let (document, tracking) = (&root["document"], &root["document"]["tracking"]);
    if !raw(&document["csaf_version"]).starts_with("2.") {
        return Err(invalid("document.csaf_version is not 2.0"));
    }
    let id = json::id(&tracking["id"], "document.tracking.id")?;
    let released = raw(&tracking["current_release_date"]);
    let updated_ms = time_ms(released, "document.tracking.current_release_date")?;
    let listed = items(&root["vulnerabilities"]);
    if listed.len() > VULNERABILITIES_MAX {
        return Err(too_many("vulnerabilities", VULNERABILITIES_MAX));
    }
    let title = text(&document["title"], NAME_CHARS_MAX);
    let content = content(root, &title)?;
    let withdrawn = is_withdrawn(document);
    if content.entries.is_empty() && !listed.is_empty() && !withdrawn {
        return Err(invalid(
            "the advisory has vulnerabilities, but its product tree is empty",
        ));
    }
    let numbered = (1..).zip(listed);
    Ok(Advisory {
        vulnerabilities: numbered
            .map(|(number, it)| vulnerability(it, &id, number))
            .collect(),
        id,
        title,
        publisher: text(&document["publisher"]["name"], NAME_CHARS_MAX),
        url: url(document),
        updated_ms,
        withdrawn,
        content,
    })
}

fn content(root: &Value, title: &str) -> Result<Content, ParseError> {
    let document = &root["document"];
    let version = text(&document["tracking"]["version"], ID_CHARS_MAX);
    let mut content = Content {
        title: split(title).into_iter().take(TERMS_MAX).collect(),
        revision: tokens(&version).map_while(|it| it.parse().ok()).collect(),
        ..Content::default()
    };
    let tree = Tree::read(root, &content.title)?;
    let products: Vec<usize>;
    (content.entries, products) = statuses::entries(root, &tree)?.into_iter().unzip();
    remediations::attach(&mut content, root, &tree, &products)?;
    link_siblings(&mut content.entries);

    let notes = |of: &Value| -> Vec<String> {
        let notes = items(&of["notes"]).iter();
        notes
            .map(|note| text(&note["text"], TEXT_CHARS_MAX))
            .collect()
    };
    let summaries: Vec<String> = items(&root["vulnerabilities"])
        .iter()
        .flat_map(notes)
        .collect();
    let texts = [title]
        .into_iter()
        .chain(content.entries.iter().map(|it| &*it.subject.text));
    let texts = texts.chain(content.remediations.iter().map(|(it, _)| &*it.details));
    let texts = texts.chain(summaries.iter().map(String::as_str));
    content.mentions = Mentions::new(texts, notes(document).iter().map(String::as_str));
    Ok(content)
}

fn vulnerability(listed: &Value, advisory: &str, number: usize) -> Vulnerability {
    let first = |texts: [String; 2]| texts.into_iter().find(|it| !it.is_empty());
    let cve = text(&listed["cve"], ID_CHARS_MAX).to_ascii_uppercase();
    let id = first([cve, text(&listed["ids"][0]["text"], ID_CHARS_MAX)]);
    let titles = [&listed["title"], &listed["cwe"]["name"]].map(|it| text(it, NAME_CHARS_MAX));
    let scores = items(&listed["scores"]).iter();
    let scores = scores.flat_map(|score| [&score["cvss_v2"], &score["cvss_v3"]]);
    let scored = scores.filter_map(|score| {
        let vector = text(&score["vectorString"], NAME_CHARS_MAX);
        let stated = score["baseScore"]
            .as_f64()
            .filter(|it| (0.0..=10.0).contains(it));
        Some((stated.or_else(|| base_score(&vector))?, vector))
    });
    let (cvss, vector) = scored
        .max_by(|one, other| one.0.total_cmp(&other.0))
        .unzip();
    Vulnerability {
        id: id.unwrap_or_else(|| format!("{advisory}#{number}")),
        title: first(titles).unwrap_or_default(),
        cwe: text(&listed["cwe"]["id"], ID_CHARS_MAX),
        cvss,
        cvss_vector: vector.unwrap_or_default(),
    }
}

/// The advisory's own address, one for people if there is one.
fn url(document: &Value) -> String {
    let own = items(&document["references"])
        .iter()
        .filter(|it| it["category"] == "self");
    let urls = own.map(|it| text(&it["url"], LINE_CHARS_MAX));
    let urls = urls.filter(|url| url.starts_with("https://") || url.starts_with("http://"));
    urls.min_by_key(|url| url.ends_with(".json"))
        .unwrap_or_default()
}

/// CSAF 2.0 has no field for it. Since a withdrawn advisory affects nothing, only statements
/// about the whole advisory count, and not "Withdrawn the patch for X".
fn is_withdrawn(document: &Value) -> bool {
    const MARKS: &str = "withdrawn withdrawal retracted";
    const SUBJECTS: &str = "this the advisory document is was has been";
    let is_marked = |text: &str| {
        let label = text
            .split([':', ']', ')', '.', '-', ','])
            .next()
            .unwrap_or_default();
        let mut rest = tokens(label).filter(|it| !is_among(it, SUBJECTS));
        rest.next().is_some_and(|it| is_among(it, MARKS))
            && rest
                .next()
                .is_none_or(|it| is_among(it, "because as since due"))
    };
    let title = raw(&document["title"]);
    let date = |revision: &&Value| time_ms(raw(&revision["date"]), "date").ok();
    let latest = items(&document["tracking"]["revision_history"])
        .iter()
        .max_by_key(date);
    let mut notes = items(&document["notes"]).iter();
    document["category"] == "csaf_withdrawn"
        || is_among(raw(&document["tracking"]["status"]), MARKS)
        || is_marked(title)
        || title
            .rsplit_once(['(', '['])
            .is_some_and(|(_, end)| is_marked(end))
        || latest.is_some_and(|revision| is_marked(raw(&revision["summary"])))
        || notes.any(|note| note["title"] == "Reasoning for Withdrawal")
}
