//! The JSON of a CVE record, before the costly reading of its products.

use std::collections::BTreeSet;
use std::sync::Arc;

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec;
use serde_json::Value;

use super::cpe;
use crate::formats::encoding::decode;
use crate::formats::json::{items, raw};
use crate::limits::FILE_BYTES_MAX;
use crate::name::Makers;
use crate::text::clean;

/// A CVE record, read only as far as it takes to select it.
pub struct CveRecord {
    root: Value,
    /// The products of its `cpeApplicability`.
    applicable: Vec<Value>,
}

impl CveRecord {
    /// `None` for any other file, and for a damaged one.
    #[must_use]
    pub fn of_file(content: &[u8]) -> Option<Self> {
        let text = decode(content).ok().filter(|it| it.contains(METADATA))?;
        let root: Value = serde_json::from_str(&text).ok()?;
        Self::is_record(&root).then(|| Self::new(root))
    }

    #[must_use]
    pub fn id(&self) -> &str {
        raw(&self.metadata()["cveId"])
    }

    /// Whether its assigner, a vendor, a product, its title or its description names one of them.
    #[must_use]
    pub fn names_any(&self, makers: &Makers) -> bool {
        let is_in_product = |product: &Value| {
            makers.is_in_name(raw(&product["vendor"]))
                || makers.is_in_prose(raw(&product["product"]))
        };
        makers.is_in_name(raw(&self.metadata()["assignerShortName"]))
            || self.products().any(is_in_product)
            || makers.is_in_prose(raw(&self.cna()["title"]))
            || english(&self.cna()["descriptions"]).any(|text| makers.is_in_prose(text))
    }

    pub(crate) fn is_record(root: &Value) -> bool {
        root[METADATA].is_object()
    }

    /// Drops the largest parts that nothing reads.
    pub(crate) fn new(mut root: Value) -> Self {
        if let Some(Value::Object(cna)) = root.pointer_mut("/containers/cna") {
            cna.retain(|field, _| !field.starts_with("x_") && field != "references");
        }
        Self::with_applicable(root)
    }

    fn with_applicable(root: Value) -> Self {
        let mut record = Self {
            root,
            applicable: Vec::new(),
        };
        record.applicable = record.containers().flat_map(cpe::products).collect();
        record
    }

    pub(super) fn pack(&self) -> Arc<[u8]> {
        compress_to_vec(self.root.to_string().as_bytes(), COMPRESSION_LEVEL).into()
    }

    pub(crate) fn unpack(packed: &[u8]) -> Self {
        let json = decompress_to_vec(packed).expect("`pack` has compressed it");
        let root = serde_json::from_slice(&json);
        Self::with_applicable(root.expect("`pack` has written JSON that was parsed before"))
    }

    pub(super) fn metadata(&self) -> &Value {
        &self.root[METADATA]
    }

    /// What the CVE Numbering Authority states.
    pub(super) fn cna(&self) -> &Value {
        &self.root["containers"]["cna"]
    }

    /// What others have added, such as CISA or the maker of a product that contains the flaw.
    pub(super) fn additions(&self) -> &[Value] {
        items(&self.root["containers"]["adp"])
    }

    pub(super) fn containers(&self) -> impl Iterator<Item = &Value> {
        std::iter::once(self.cna()).chain(self.additions())
    }

    pub(super) fn applicable(&self) -> &[Value] {
        &self.applicable
    }

    pub(super) fn products(&self) -> impl Iterator<Item = &Value> {
        let listed = self.containers().flat_map(|it| items(&it["affected"]));
        listed.chain(&self.applicable)
    }

    /// Of its description and products, in whatever order the file has fields and products.
    pub(super) fn products_checksum(&self) -> u32 {
        let of_product = |product: &Value| {
            let mut product = Value::from_iter(PRODUCT_FIELDS.map(|it| product[it].clone()));
            product.sort_all_objects();
            product.to_string()
        };

        let products = BTreeSet::from_iter(self.products().map(of_product));
        crc32fast::hash((self.description() + &String::from_iter(products)).as_bytes())
    }

    /// Uncut, in one line; of a rejected record the reason.
    pub(super) fn description(&self) -> String {
        let lists = ["descriptions", "rejectedReasons"].map(|field| &self.cna()[field]);
        let texts: Vec<&str> = lists.into_iter().flat_map(english).collect();
        clean(&texts.join(" "), FILE_BYTES_MAX)
    }
}

/// The English texts of a list, or all if it has none.
pub(super) fn english(list: &Value) -> impl Iterator<Item = &str> {
    let is_english = |item: &Value| raw(&item["lang"]).starts_with("en");
    let has_english = items(list).iter().any(is_english);
    items(list)
        .iter()
        .filter(move |item| !has_english || is_english(item))
        .filter_map(|item| item["value"].as_str())
}

const PRODUCT_FIELDS: [&str; 7] = [
    "vendor",
    "product",
    "packageName",
    "modules",
    "platforms",
    "defaultStatus",
    "versions",
];
const METADATA: &str = "cveMetadata";
const COMPRESSION_LEVEL: u8 = 6;
