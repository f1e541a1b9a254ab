//! The Common Security Advisory Framework 2.0 and 2.1, in all its profiles.

mod convert;
mod remediations;
mod statuses;
mod tree;

use std::collections::{BTreeSet, HashSet};

use serde_json::Value;

pub(super) use self::convert::convert_to_2_0;
use self::tree::Tree;
use super::cvss::highest_score;
use super::json::{self, invalid, items, raw, text, time_ms, too_many};
use super::rows::enumerated;
use crate::entry::{Mentions, Reservations, link_siblings};
use crate::limits::{ID_CHARS_MAX, LINE_CHARS_MAX, NAME_CHARS_MAX, TERMS_MAX, VULNERABILITIES_MAX};
use crate::model::{Advisory, Content, ParseError, Vulnerability};
use crate::name::split;
use crate::text::{is_among, tokens};

pub(super) fn read(root: &Value) -> Result<Advisory, ParseError> {
    let document = &root["document"];
    let tracking = &root["document"]["tracking"];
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
    let undefined = undefined_products(root);
    let note = || {
        format!(
            "it refers to products that it does not define: {}",
            enumerated(&undefined)
        )
    };
    Ok(Advisory {
        namespace: namespace(&document["publisher"]),
        is_partial: !undefined.is_empty(),
        notes: Vec::from_iter((!undefined.is_empty()).then(note)),
        vulnerabilities: numbered
            .map(|(number, it)| vulnerability(it, &id, number))
            .collect(),
        id,
        title,
        publisher: text(&document["publisher"]["name"], NAME_CHARS_MAX),
        url: url(document),
        updated_ms,
        withdrawn,
        is_disputed: false,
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

    let mut texts = Vec::new();
    for part in [
        &root["product_tree"],
        &document["notes"],
        &root["vulnerabilities"],
    ] {
        collect_prose(&mut texts, part, "");
    }
    content.mentions = Mentions::new(title, &texts, &content.entries);
    content.reservations = Reservations::find(&texts);
    content.is_for_other_sectors = is_for_other_sectors(document);
    Ok(content)
}

/// CISA lists the sectors in a note. "Multiple" is what it writes of industrial components.
fn is_for_other_sectors(document: &Value) -> bool {
    let lower = |value: &Value| value.as_str().unwrap_or_default().to_lowercase();
    let mut notes = document["notes"].as_array().into_iter().flatten();
    let sectors = notes.find(|note| lower(&note["title"]) == "critical infrastructure sectors");
    sectors.is_some_and(|note| !lower(&note["text"]).contains("health"))
}

/// All texts that can name a product, uncut. The parser of JSON bounds the depth.
fn collect_prose<'a>(texts: &mut Vec<&'a str>, value: &'a Value, key: &str) {
    match value {
        Value::String(text) if is_among(key, "name text details model_numbers skus") => {
            texts.push(text)
        }
        Value::Array(items) => items
            .iter()
            .for_each(|item| collect_prose(texts, item, key)),
        Value::Object(fields) if key != "cwe" && value["category"] != "legal_disclaimer" => {
            fields
                .iter()
                .for_each(|(key, field)| collect_prose(texts, field, key));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_) => {}
    }
}

fn vulnerability(listed: &Value, advisory: &str, number: usize) -> Vulnerability {
    let first = |texts: [String; 2]| texts.into_iter().find(|it| !it.is_empty());
    let cve = text(&listed["cve"], ID_CHARS_MAX).to_ascii_uppercase();
    let id = first([cve, text(&listed["ids"][0]["text"], ID_CHARS_MAX)]);
    let titles = [&listed["title"], &listed["cwe"]["name"]].map(|it| text(it, NAME_CHARS_MAX));
    let scores = items(&listed["scores"]).iter();
    let scores = scores.flat_map(|score| [&score["cvss_v2"], &score["cvss_v3"], &score["cvss_v4"]]);
    let (cvss, vector) = highest_score(scores).unzip();
    let notes = items(&listed["notes"]);
    let note = |category: &str| {
        let found = notes.iter().find(|it| raw(&it["category"]) == category);
        found.map_or_else(String::new, |it| text(&it["text"], LINE_CHARS_MAX))
    };
    Vulnerability {
        id: id.unwrap_or_else(|| format!("{advisory}#{number}")),
        title: first(titles).unwrap_or_default(),
        cwe: text(&listed["cwe"]["id"], ID_CHARS_MAX),
        cvss,
        cvss_vector: vector.unwrap_or_default(),
        description: first(["summary", "description"].map(note)).unwrap_or_default(),
    }
}

/// Without the parts of an address that one publisher writes in several forms; or else its name.
fn namespace(publisher: &Value) -> String {
    let address = text(&publisher["namespace"], ID_CHARS_MAX).to_lowercase();
    let rest = address
        .split_once("://")
        .map_or(&*address, |(_, rest)| rest);
    match rest.trim_start_matches("www.").trim_end_matches('/') {
        "" => text(&publisher["name"], ID_CHARS_MAX).to_lowercase(),
        namespace => namespace.to_owned(),
    }
}

/// The ids that have a status, but are not in the product tree.
fn undefined_products(root: &Value) -> Vec<String> {
    let mut defined = HashSet::new();
    let mut nodes = vec![&root["product_tree"]];
    while let Some(node) = nodes.pop() {
        defined.extend(node["product_id"].as_str());
        nodes.extend(items(node));
        nodes.extend(
            node.as_object()
                .into_iter()
                .flat_map(|fields| fields.values()),
        );
    }
    let listed = items(&root["vulnerabilities"]).iter();
    let statuses = listed.filter_map(|listed| listed["product_status"].as_object());
    let ids = statuses.flat_map(|lists| lists.values()).flat_map(items);
    let undefined = ids.filter(|id| !defined.contains(raw(id)));
    let undefined: BTreeSet<_> = undefined.map(|id| text(id, ID_CHARS_MAX)).collect();
    undefined.into_iter().collect()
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
    const PARTS: &str = "update updates patch patches fix fixes hotfix workaround mitigation";
    const GROUNDS: &str = "advisory document duplicate superseded";
    // A revision can withdraw anything, so it must name the advisory or nothing.
    let is_about_whole = |text: &str| {
        let rest = tokens(text).filter(|token| {
            !is_among(token, MARKS) && !is_among(token, "this the a is it as was because")
        });
        rest.take(1).all(|token| is_among(token, GROUNDS))
    };
    let is_marked = |text: &str| {
        let label = text
            .split([':', ']', ')', '.', '-', ','])
            .next()
            .unwrap_or_default();
        // "Withdrawn: the update to 2.4" is about that update.
        let is_about_part = !tokens(label).any(|token| is_among(token, "advisory document"))
            && tokens(text).any(|token| is_among(token, PARTS));
        let mut rest = tokens(label).filter(|it| !is_among(it, SUBJECTS));
        !is_about_part
            && rest.next().is_some_and(|it| is_among(it, MARKS))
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
        || latest
            .map(|revision| raw(&revision["summary"]))
            .is_some_and(|summary| is_marked(summary) && is_about_whole(summary))
        || notes.any(|note| note["title"] == "Reasoning for Withdrawal")
}
