//! Reads the files of endoflife.date: `/api/v1/products/NAME`, `/api/v1/products/full`, and the old
//! API's `/api/NAME.json`.

use serde_json::Value;

use super::json::{id, invalid, items, raw, time_ms};
use crate::model::ParseError;
use crate::support::{Release, SupportDates, SupportEnd};

pub(super) fn is_format(root: &Value) -> bool {
    let result = &root["result"];
    !root[0]["cycle"].is_null() || result["releases"].is_array() || result[0]["releases"].is_array()
}

pub(super) fn read(root: &Value) -> Result<SupportDates, ParseError> {
    let mut dates = SupportDates {
        is_of_old_api: root.is_array(),
        ..SupportDates::default()
    };
    for listed in items(root) {
        dates
            .releases
            .push(release("", &listed["cycle"], &listed["eol"])?);
    }

    for product in systems(&root["result"]) {
        let name = id(&product["name"], "the name of a product")?;
        for listed in items(&product["releases"]) {
            let end = if listed["eolFrom"].is_null() {
                "isEol"
            } else {
                "eolFrom"
            };
            dates
                .releases
                .push(release(&name, &listed["name"], &listed[end])?);
        }
    }

    if !(1..=RELEASES_MAX).contains(&dates.releases.len()) {
        return Err(ParseError(format!(
            "the file has no release of an operating system, or more than {RELEASES_MAX}; use a \
             file such as https://endoflife.date/api/v1/products/windows/"
        )));
    }
    if let Some(time) = root["generated_at"].as_str() {
        dates.updated_ms = time_ms(time, "generated_at")?;
    }
    Ok(dates)
}

/// The products of an answer, without applications, services and hardware.
fn systems(result: &Value) -> impl Iterator<Item = &Value> {
    let products = items(result)
        .iter()
        .chain(result.is_object().then_some(result));
    products.filter(|product| ["os", ""].contains(&raw(&product["category"])))
}

/// `end` is a day, or says whether the support has ended.
fn release(product: &str, cycle: &Value, end: &Value) -> Result<Release, ParseError> {
    let cycle = if cycle.is_number() {
        cycle.to_string()
    } else {
        id(cycle, "the name of a release")?
    };
    let end = if end.as_bool() == Some(true) {
        SupportEnd::Past
    } else if end.is_boolean() {
        SupportEnd::NotAnnounced
    } else {
        let no_day = |_| invalid(&format!("the end of {cycle} is missing or not YYYY-MM-DD"));
        SupportEnd::On(raw(end).parse().map_err(no_day)?)
    };

    Ok(Release {
        product: product.to_lowercase(),
        cycle: cycle.to_lowercase(),
        end,
    })
}

const RELEASES_MAX: usize = 10_000;
