//! Stores a key or an image, and describes that for both operators.
//!
//! A body has no time and no author, so a command that is repeated after its approval makes the
//! same request.

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use inventory::phrases::make;
use inventory::same_model;
use kms_client::Client;
use kms_client::documents::FirmwareImage;
use serde::Serialize;

use crate::approved::{Approved, Entry, names_key, title};
use crate::key::PublicKey;
use inventory::limits::DOCUMENT_BYTES_MAX;
use inventory::software_version::same_version;

/// A document that is to be written.
pub struct Change {
    /// The name of the document.
    pub id: String,
    /// What it does, then what to beware of; a clause each.
    pub effects: Vec<String>,
    body: Vec<u8>,
    revision: u64,
    is_stored: bool,
}

/// Who has approved a write besides its author.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", content = "operator", rename_all = "snake_case")]
pub enum Approver {
    Operator(String),
    /// The cluster belongs to one person, as under `ward up`.
    Nobody,
    /// Only the audit log has the answer.
    Unknown,
    /// Nothing was written, because the cluster has it already.
    Unchanged,
}

impl Change {
    /// Plans to store `entry`. An image that is added again replaces its models and version.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a text that is empty or too long.
    pub fn new(approved: &Approved, entry: Entry) -> Result<Self, Error> {
        let id = entry.name()?;
        let former = former(approved, &id);
        let body = serde_json::to_vec(&entry);
        let body = body.map_err(|error| Error::new(Reason::Internal, error.to_string()))?;
        if body.len() > DOCUMENT_BYTES_MAX || Entry::parse(&id, &body).is_none() {
            return Err(Error::invalid(
                "signature, checksums and models are too long for a document of 36 KiB; approve \
                 the image with --sha256 and --evidence",
            ));
        }
        Ok(Self {
            effects: effects(approved, &id, &entry),
            is_stored: former.as_ref().is_some_and(|(stored, _)| *stored == entry),
            revision: former.map_or(0, |(_, revision)| revision),
            id,
            body,
        })
    }

    /// The effects of a request that waits for a second operator.
    #[must_use]
    pub fn effects_of_request(approved: &Approved, name: &str, body: &[u8]) -> Vec<String> {
        let Some(entry) = Entry::parse(name, body) else {
            return vec!["this is no valid key or image; reject the request".to_owned()];
        };
        let mut effects = effects(approved, name, &entry);
        if let Entry::Image(image) = &entry
            && !image.signature.is_empty()
        {
            let Ok(is_verified) = approved.verify(image, None) else {
                return vec!["no trusted key has signed this image; reject the request".to_owned()];
            };
            effects.push(if is_verified { VERIFIED } else { UNVERIFIED }.to_owned());
        }
        effects
    }

    /// Writes the document.
    ///
    /// # Errors
    ///
    /// `APPROVAL_REQUIRED` until a second operator has approved this change.
    pub async fn store(&self, client: &Client) -> Result<Approver, Error> {
        if self.is_stored {
            return Ok(Approver::Unchanged);
        }
        // The answer to a write names no approver, but the write uses up its approval.
        let before = client.list_approvals().await;
        let kind = DocumentKind::Firmware;
        client
            .put_document(kind, &self.id, &self.body, self.revision)
            .await?;
        let (Ok(mut used), Ok(after)) = (before, client.list_approvals().await) else {
            return Ok(Approver::Unknown);
        };
        let resource = format!("document/{kind}/{}", self.id);
        used.retain(|it| it.resource == resource);
        if used.is_empty() {
            return Ok(Approver::Nobody);
        }
        used.retain(|request| after.iter().all(|waiting| waiting.id != request.id));
        let approver = used
            .pop()
            .filter(|_| used.is_empty())
            .and_then(|it| it.approver);
        Ok(approver.map_or(Approver::Unknown, Approver::Operator))
    }
}

/// The stored entry of this name, and its revision.
fn former(approved: &Approved, name: &str) -> Option<(Entry, u64)> {
    if let Some((key, _)) = approved.keys.iter().find(|(key, _)| key.name == name) {
        return Some((Entry::Key(key.stored.value.clone()), key.stored.revision));
    }
    let (image, _) = approved
        .images
        .iter()
        .find(|(image, _)| image.name == name)?;
    let entry = Entry::Image(Box::new(image.stored.value.clone()));
    Some((entry, image.stored.revision))
}

fn effects(approved: &Approved, name: &str, entry: &Entry) -> Vec<String> {
    match entry {
        Entry::Image(image) => effects_of_image(approved, name, image),
        Entry::Key(key) => {
            let Some(public) = PublicKey::decode(key) else {
                return Vec::new();
            };
            let vendor = &key.vendor;
            let algorithm = public.algorithm();
            let sha256 = public.sha256();
            let mut effects = vec![format!(
                "trusts the {algorithm} key with the SHA-256 {sha256} for the models of {vendor}"
            )];
            if key.is_authority {
                effects.push(AUTHORITY.to_owned());
            }
            for other in approved.keys().iter().filter(|other| other.id != name) {
                if other.sha256 == sha256 {
                    effects.push(format!("warning: this is also the key of {}", other.vendor));
                } else if same_model(&other.vendor, vendor) {
                    effects.push(format!("{} stays trusted for {vendor} too", other.id));
                }
            }
            for (image, basis) in &approved.images {
                let image = &image.stored.value;
                if !basis.is_approved() && names_key(image, vendor, &sha256) {
                    let described = title(&image.version, &image.models);
                    effects.push(format!("warning: this approves {described} again"));
                }
            }
            effects
        }
    }
}

fn effects_of_image(approved: &Approved, name: &str, image: &FirmwareImage) -> Vec<String> {
    let mut effects = vec![format!("approves {}", title(&image.version, &image.models))];
    if !image.sha256.is_empty() {
        effects.push(format!("the file has the SHA-256 {}", image.sha256));
    }
    effects.push(approved.basis(image).to_string());
    for (stored, basis) in &approved.images {
        let other = &stored.stored.value;
        let described = title(&other.version, &other.models);
        if stored.name == name {
            if other != image {
                effects.push(format!("warning: this replaces {described}, {basis}"));
            }
            for model in &other.models {
                if !image.models.iter().any(|new| same_model(new, model)) {
                    effects.push(format!(
                        "warning: it no longer names {model}; for several models, repeat --model"
                    ));
                }
            }
        } else if !other.sha256.is_empty()
            && same_version(&other.version, &image.version)
            && have_common_model(image, other)
        {
            let id = &stored.name;
            effects.push(format!(
                "warning: another image, {id:.12}, is {described} too"
            ));
        }
    }
    effects
}

/// Also where only one names the model with its vendor.
fn have_common_model(image: &FirmwareImage, other: &FirmwareImage) -> bool {
    let vendor = if image.vendor.is_empty() {
        &other.vendor
    } else {
        &image.vendor
    };
    image.models.iter().any(|own| {
        let mut models = other.models.iter();
        models.any(|model| same_model(&make(vendor, own), &make(vendor, model)))
    })
}

const AUTHORITY: &str = "it is a CA, so this also trusts the signers that it certifies; it must be \
    the vendor's own, and no public one";
const VERIFIED: &str = "the signature of this SHA-256 is verified";
const UNVERIFIED: &str = "warning: this signature cannot be verified without the file; `ward \
    firmware check` verifies it before each installation";

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use inventory::Stored;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, KeyPair};

    use super::*;
    use inventory::documents::Named;

    const SPKI_HEADER: &str = "3059301306072a8648ce3d020106082a8648ce3d030107034200";

    #[test]
    fn an_approver_is_not_told_of_a_signature_that_the_vendor_has_not_made() {
        let algorithm = &ECDSA_P256_SHA256_ASN1_SIGNING;
        let random = SystemRandom::new();
        let private = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        let pair = EcdsaKeyPair::from_pkcs8(algorithm, private.as_ref(), &random).unwrap();
        let mut spki = hex::decode(SPKI_HEADER).unwrap();
        spki.extend_from_slice(pair.public_key().as_ref());
        let stored = Stored {
            value: Entry::key("Acme", &spki).unwrap(),
            revision: 1,
            written_ms: 1,
            author: "eve".to_owned(),
        };
        let name = "key".to_owned();
        let approved = Approved::of([Named { name, stored }]);
        let [genuine, other] = ["ab", "cd"].map(|byte| byte.repeat(32));
        let signature = pair.sign(&random, genuine.as_bytes()).unwrap();
        let effects = |sha256: &str, checksums: &str| {
            let image = FirmwareImage {
                models: vec!["P3".to_owned()],
                version: "4.2".to_owned(),
                sha256: sha256.to_owned(),
                vendor: "Acme".to_owned(),
                key_sha256: approved.keys()[0].sha256.clone(),
                signature: STANDARD.encode(signature.as_ref()),
                checksums: checksums.to_owned(),
                ..FirmwareImage::default()
            };
            let body = serde_json::to_vec(&image).unwrap();
            Change::effects_of_request(&approved, sha256, &body).join("\n")
        };
        assert!(effects(&genuine, &genuine).ends_with(VERIFIED));
        assert!(effects(&other, "").ends_with(UNVERIFIED));
        for (sha256, checksums) in [(&*other, &*genuine), (&*other, &*other), ("ab", "")] {
            let shown = effects(sha256, checksums);
            assert!(shown.ends_with("reject the request"), "{shown}");
        }
    }
}
