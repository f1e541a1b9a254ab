//! Turns the `cpeApplicability` of a CVE record into products as `affected` lists them.

use serde_json::{Value, json};

use crate::formats::json::{items, raw};

/// The fields of a CPE name that are read. Its `_` stand for blanks.
struct Cpe {
    is_hardware: bool,
    vendor: String,
    product: String,
    /// With its update; empty for any.
    version: String,
}

/// One product for each vulnerable name, and for each device on which such a product runs.
pub(super) fn products(container: &Value) -> Vec<Value> {
    let mut products = Vec::new();
    for configuration in items(&container["cpeApplicability"]) {
        let mut own = Vec::new();
        let mut platforms = Vec::new();
        for (cpe, criterion) in criteria(configuration) {
            if criterion["vulnerable"] == true {
                add_version(&mut own, &cpe, version_item(&cpe, criterion));
            } else if cpe.is_hardware {
                platforms.push(cpe);
            }
        }

        // Firmware is mostly named after its device. Otherwise its versions are not the device's.
        platforms.retain(|device| own.iter().all(|it| it["product"] != *device.product));
        if !own.is_empty() {
            own.extend(platforms.iter().map(Cpe::as_product));
        }
        products.append(&mut own);
    }
    products
}

/// Those that are not negated, and so name products.
fn criteria(configuration: &Value) -> impl Iterator<Item = (Cpe, &Value)> {
    let nodes = items(&configuration["nodes"]).iter();
    nodes
        .filter(|node| configuration["negate"] != true && node["negate"] != true)
        .flat_map(|node| items(&node["cpeMatch"]))
        .filter_map(|criterion| Some((Cpe::parse(raw(&criterion["criteria"]))?, criterion)))
}

/// Several criteria in a row have the release trains of one product.
fn add_version(products: &mut Vec<Value>, cpe: &Cpe, item: Value) {
    let is_same = |last: &Value| last["vendor"] == *cpe.vendor && last["product"] == *cpe.product;
    if !products.last().is_some_and(is_same) {
        products.push(cpe.as_product());
    }

    let versions = products.last_mut().map(|last| &mut last["versions"]);
    if let Some(Value::Array(versions)) = versions {
        versions.push(item);
    }
}

fn version_item(cpe: &Cpe, criterion: &Value) -> Value {
    let bounds = BOUNDS.iter().filter_map(|(field, relation)| {
        let version = criterion[field].as_str()?;
        Some(format!("{relation} {version}"))
    });

    let version = match Vec::from_iter(bounds).join(" ") {
        _ if !cpe.version.is_empty() => cpe.version.clone(),
        range if range.is_empty() => "all versions".to_owned(),
        range => range,
    };
    json!({"status": "affected", "version": version})
}

impl Cpe {
    /// Reads `cpe:2.3:PART:VENDOR:PRODUCT:VERSION:UPDATE:…`.
    fn parse(name: &str) -> Option<Self> {
        let name = name.strip_prefix("cpe:2.3:")?.replace("\\:", "_");
        let mut fields = name.split(':').map(|field| match field {
            "*" | "-" => String::new(),
            text => text.replace('\\', ""),
        });

        let part = fields.next()?;
        let vendor = fields.next()?;
        let product = fields.next()?;
        let version = Vec::from_iter(fields.take(2).take_while(|it| !it.is_empty()));
        Some(Self {
            is_hardware: part == "h",
            vendor,
            product: product.trim_end_matches("_firmware").to_owned(),
            version: version.join(" "),
        })
    }

    fn as_product(&self) -> Value {
        json!({"vendor": self.vendor, "product": self.product, "versions": []})
    }
}

const BOUNDS: [(&str, &str); 4] = [
    ("versionStartIncluding", ">="),
    ("versionStartExcluding", ">"),
    ("versionEndIncluding", "<="),
    ("versionEndExcluding", "<"),
];
