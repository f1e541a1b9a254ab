//! Rewrites what CSAF 2.1 has renamed into the fields of 2.0, so that one reader serves both.

use serde_json::{Map, Value, json};

use crate::formats::json::{items, raw, text, too_many};
use crate::limits::{ENTRIES_MAX, LINE_CHARS_MAX};
use crate::model::ParseError;

/// Refuses other versions, whose products and scores may be in fields that are not read.
pub(in crate::formats) fn convert_to_2_0(root: &mut Value) -> Result<(), ParseError> {
    if !["2.0", "2.1"].contains(&raw(&root["document"]["csaf_version"])) {
        return Err(ParseError::new(
            "document.csaf_version is neither 2.0 nor 2.1; get the advisory in one of these",
        ));
    }
    if let Some(Value::Object(tree)) = root.get_mut("product_tree") {
        let paths = tree.remove("product_paths").unwrap_or_default();
        append(tree, "relationships", relationships(items(&paths))?);
    }
    if let Some(Value::Array(all)) = root.get_mut("vulnerabilities") {
        all.iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(convert_vulnerability);
    }
    Ok(())
}

fn convert_vulnerability(fields: &mut Map<String, Value>) {
    let metrics = fields.remove("metrics").unwrap_or_default();
    let scores = items(&metrics)
        .iter()
        .map(|metric| metric["content"].clone());
    append(fields, "scores", scores.collect());
    if let Some(weaknesses) = fields.remove("cwes") {
        fields.insert("cwe".to_owned(), weaknesses[0].clone());
    }
    if let Some(Value::Object(statuses)) = fields.get_mut("product_status")
        && let Some(Value::Array(unknown)) = statuses.remove("unknown")
    {
        append(statuses, "under_investigation", unknown);
    }
}

/// Relates the first product of each path to each of the others.
fn relationships(paths: &[Value]) -> Result<Vec<Value>, ParseError> {
    let mut all = Vec::new();
    for path in paths {
        let product = &path["full_product_name"];
        // Each step repeats them, so they are bounded.
        let [first, id, name] = [
            &path["beginning_product_reference"],
            &product["product_id"],
            &product["name"],
        ]
        .map(|value| text(value, LINE_CHARS_MAX));
        let mut helper = Some(&product["product_identification_helper"]);
        for step in items(&path["subpaths"]) {
            if all.len() == ENTRIES_MAX {
                return Err(too_many("products", ENTRIES_MAX));
            }
            all.push(json!({
                "category": step["category"],
                "product_reference": first,
                "relates_to_product_reference": step["next_product_reference"],
                "full_product_name": {
                    "product_id": id,
                    "name": name,
                    "product_identification_helper": helper.take(),
                },
            }));
        }
    }
    Ok(all)
}

fn append(fields: &mut Map<String, Value>, name: &str, more: Vec<Value>) {
    if let Some(Value::Array(list)) = fields.get_mut(name) {
        list.extend(more);
    } else {
        fields.insert(name.to_owned(), Value::Array(more));
    }
}
