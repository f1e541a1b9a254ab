//! What is declared once for all devices of a model, and which devices those are (ADR 0102).

use std::collections::{BTreeMap, BTreeSet, HashMap};

use advisories::may_be_same_maker;
use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use kms_client::Client;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::field::{Field, model_letters, names_in, standard_value};
use crate::folding::folded;

/// The body of a document of the kind `model`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// Empty for any vendor.
    pub vendor: String,
    pub model: String,
    /// By the names of [`Field::OF_MODEL`], and those of later versions, which an edit retains.
    #[serde(flatten)]
    values: Map<String, Value>,
    /// The name of its document.
    #[serde(skip)]
    pub(crate) name: String,
    /// That of its document; 0 if it is not stored.
    #[serde(skip)]
    pub revision: u64,
}

/// The profiles of all models.
#[derive(Debug, Clone, Default)]
pub struct Profiles {
    by_document: BTreeMap<String, Profile>,
    /// The documents that may have a name, by its [`keys`].
    by_key: HashMap<String, BTreeSet<String>>,
    /// How many documents this version cannot read.
    pub unreadable: usize,
}

/// Why a profile applies to a device, the surest first. Another name that both have is no reason,
/// since that may be the name of a family.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Link {
    SameModel,
    OtherNameOfProfile,
    OtherNameOfDevice,
}

impl Profile {
    /// One that declares nothing yet.
    #[must_use]
    pub fn new(vendor: &str, model: &str) -> Self {
        let vendor_key = vendor_terms(vendor).concat();
        let model_key = String::from_iter(model_letters(model));
        let sum = digest(&SHA256, format!("{vendor_key}\n{model_key}").as_bytes());
        let values = Field::OF_MODEL.map(|field| (field.as_str().to_owned(), Value::from("")));

        Self {
            vendor: vendor.trim().to_owned(),
            model: model.trim().to_owned(),
            values: Map::from_iter(values),
            name: hex::encode(&sum.as_ref()[..16]),
            revision: 0,
        }
    }

    /// Empty if it is not declared.
    #[must_use]
    pub fn get(&self, field: Field) -> &str {
        let value = self.values.get(field.as_str());
        value.and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn set(&mut self, field: Field, value: &str) {
        let value = standard_value(field, value.trim().to_owned());
        self.values.insert(field.as_str().to_owned(), value.into());
    }

    /// Its model, then its other names.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        std::iter::once(&*self.model).chain(names_in(self.get(Field::OtherNames)))
    }

    fn link(&self, model_keys: &[String], other_keys: &[String]) -> Option<Link> {
        let is_in =
            |name: &str, all: &[String]| keys(&self.vendor, name).any(|key| all.contains(&key));

        if is_in(&self.model, model_keys) {
            Some(Link::SameModel)
        } else if self.names().any(|name| is_in(name, model_keys)) {
            Some(Link::OtherNameOfProfile)
        } else {
            is_in(&self.model, other_keys).then_some(Link::OtherNameOfDevice)
        }
    }
}

impl Profiles {
    /// Reads all of them.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let documents = match client.list_documents(DocumentKind::Model).await {
            // The nodes of earlier versions do not know this kind.
            Err(error) if error.reason() == Reason::InvalidArgument => Vec::new(),
            read => read?,
        };

        let mut profiles = Self::default();
        for document in documents {
            match document.json::<Profile>() {
                Ok(body) => profiles.insert(Profile {
                    name: document.name,
                    revision: document.revision,
                    ..body
                }),
                Err(_) => profiles.unreadable += 1,
            }
        }
        Ok(profiles)
    }

    /// Adds a profile, or replaces its former revision.
    pub fn insert(&mut self, profile: Profile) {
        for key in profile.names().flat_map(|name| keys(&profile.vendor, name)) {
            self.by_key
                .entry(key)
                .or_default()
                .insert(profile.name.clone());
        }
        self.by_document.insert(profile.name.clone(), profile);
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Profile> {
        self.by_document.values()
    }

    /// Those that fit a device best. If there are several, none of them applies.
    pub(crate) fn matching(&self, vendor: &str, model: &str, other_names: &str) -> Vec<&Profile> {
        if self.by_document.is_empty() {
            return Vec::new();
        }

        let model_keys = Vec::from_iter(keys(vendor, model));
        let other_keys = Vec::from_iter(names_in(other_names).flat_map(|name| keys(vendor, name)));
        let all_keys = model_keys.iter().chain(&other_keys);
        let documents: BTreeSet<_> = all_keys
            .filter_map(|key| self.by_key.get(key))
            .flatten()
            .collect();

        // Two spellings of one maker may each have a profile of the model.
        let mut by_link = BTreeMap::<_, Vec<_>>::new();
        for profile in documents
            .into_iter()
            .filter_map(|name| self.by_document.get(name))
        {
            if may_be_same_maker(vendor, &profile.vendor)
                && let Some(link) = profile.link(&model_keys, &other_keys)
            {
                let is_other_name = !begin_alike(vendor, &profile.vendor);
                let rank = (is_other_name, link);
                by_link.entry(rank).or_default().push(profile);
            }
        }
        by_link.into_values().next().unwrap_or_default()
    }
}

/// True for `Philips` and `Philips Healthcare`, and if one is empty.
fn begin_alike(one: &str, other: &str) -> bool {
    let one = vendor_terms(one);
    let other = vendor_terms(other);
    one.is_empty() || other.is_empty() || one.first() == other.first()
}

fn vendor_terms(vendor: &str) -> Vec<String> {
    let vendor = folded(&vendor.to_lowercase());
    let runs = vendor.split(|letter: char| !letter.is_alphanumeric());
    runs.filter(|run| !run.is_empty())
        .map(str::to_owned)
        .collect()
}

/// A model's name as it is compared, also without a leading name of its vendor.
fn keys(vendor: &str, name: &str) -> impl Iterator<Item = String> {
    let without_vendor = name
        .split_once(' ')
        .filter(|(first, _)| vendor_terms(first).first() == vendor_terms(vendor).first())
        .map(|(_, rest)| rest);

    std::iter::once(name)
        .chain(without_vendor)
        .map(|name| String::from_iter(model_letters(name)))
        .filter(|key| !key.is_empty())
}
