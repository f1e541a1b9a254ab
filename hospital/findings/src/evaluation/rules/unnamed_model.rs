//! A model of which only an order number is known. Any advisory of its vendor may mean it, so one
//! question for its name replaces a question from each (ADR 0104).

use std::collections::HashMap;

use advisories::Product;
use inventory::phrases::make;

use super::evidence::detection;
use crate::evaluation::detection::{Detection, Input};
use crate::evaluation::product;
use crate::severity::Severity;

pub(super) fn detect<'a>(input: &Input<'a>) -> Vec<Detection<'a>> {
    let mut known = HashMap::new();
    let mut detections = Vec::new();
    for row in input.devices() {
        let unnamed = product::possible(row).find(|product| {
            let entry = known.entry(product.clone());
            *entry.or_insert_with_key(Product::needs_name)
        });
        let Some(unnamed) = unnamed else {
            continue;
        };

        let name = make(&unnamed.vendor, &unnamed.model);
        let title = format!("which model is {name}?");
        detections.push(Detection {
            subject: name.to_lowercase(),
            ..detection(
                row,
                Severity::Unrated,
                (title.as_str(), REMEDY),
                WHY.to_owned(),
            )
        });
    }
    detections
}

const WHY: &str = "only its order number is known, which most advisories do not list";
const REMEDY: &str = "Find the product's name on the device or in its manual. Declare it as the \
    model, or with `ward model edit MODEL --other-names NAME`. If it has no other name, accept \
    this finding.";
