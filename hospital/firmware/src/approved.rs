//! The keys and images that the cluster has, and what each approval rests on.

use std::fmt;

use common::document::DocumentKind;
use common::error::Error;
use common::reason::Reason;
use common::text::series;
use inventory::Stored;
use kms_client::Client;
use kms_client::documents::{FirmwareImage, FirmwareKey};
use ring::digest::{SHA256, digest};
use serde::Serialize;

use crate::image_file::ImageFile;
use crate::key::PublicKey;
use crate::signature::Signature;
use inventory::documents::{Named, check_length};
use inventory::limits::{NAME_BYTES_MAX, TEXT_BYTES_MAX};
use inventory::software_version::normal_version;

/// All keys of vendors, and all images.
#[derive(Default)]
pub struct Approved {
    pub(super) keys: Vec<(Named<FirmwareKey>, PublicKey)>,
    pub(super) images: Vec<(Named<FirmwareImage>, Basis)>,
    /// Documents that are neither, and approve nothing.
    pub unreadable: usize,
}

/// The body of a document.
#[derive(Debug, Clone, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Entry {
    Key(FirmwareKey),
    Image(Box<FirmwareImage>),
}

/// Why a version is approved, or is so no longer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Basis {
    Signed {
        vendor: String,
        key_sha256: String,
    },
    /// It was signed with a key that is not trusted now, and approves nothing.
    UntrustedKey {
        vendor: String,
        key_sha256: String,
    },
    /// People have compared its digest.
    Evidence {
        evidence: String,
    },
    /// It was installed already, and there is no file.
    Baseline,
}

/// An image without its signature. Its texts were chosen by people: escape them for display.
#[derive(Debug, Clone, Serialize)]
pub struct ImageView {
    /// The name of its document: its SHA-256, unless it is a baseline.
    pub id: String,
    pub models: Vec<String>,
    pub version: String,
    pub size_bytes: u64,
    pub is_approved: bool,
    pub basis: Basis,
    /// `basis` for people.
    pub why: String,
    pub author: String,
    pub written_ms: u64,
    pub revision: u64,
}

#[derive(Debug, Clone, Serialize)]
pub struct KeyView {
    /// The name of its document.
    pub id: String,
    pub vendor: String,
    pub algorithm: &'static str,
    /// Of its SubjectPublicKeyInfo.
    pub sha256: String,
    /// Whether the signers that it certifies are trusted too.
    pub is_authority: bool,
    /// How many images it has signed.
    pub images: usize,
    pub author: String,
    pub written_ms: u64,
    pub revision: u64,
}

impl Approved {
    /// Reads the documents of the kind `firmware`.
    ///
    /// # Errors
    ///
    /// As [`Client::list_documents`].
    pub async fn load(client: &Client) -> Result<Self, Error> {
        let documents = client.list_documents(DocumentKind::Firmware).await?;
        let count = documents.len();
        let entries = documents.into_iter().filter_map(|document| {
            let stored = Stored {
                value: Entry::parse(&document.name, &document.body)?,
                revision: document.revision,
                written_ms: document.written_ms,
                author: document.author,
            };
            let name = document.name;
            Some(Named { name, stored })
        });
        let mut approved = Self::of(entries);
        approved.unreadable = count - approved.keys.len() - approved.images.len();
        Ok(approved)
    }

    /// What these stored entries approve.
    #[must_use]
    pub fn of(entries: impl IntoIterator<Item = Named<Entry>>) -> Self {
        let mut approved = Self::default();
        let mut images = Vec::new();
        for entry in entries {
            match &entry.stored.value {
                Entry::Image(image) => images.push(with_value(&entry, (**image).clone())),
                Entry::Key(key) => {
                    if let Some(public) = PublicKey::decode(key) {
                        approved
                            .keys
                            .push((with_value(&entry, key.clone()), public));
                    }
                }
            }
        }
        images.sort_by_key(|it| it.stored.written_ms);
        for image in images {
            let basis = approved.basis(&image.stored.value);
            approved.images.push((image, basis));
        }
        approved
    }

    /// The oldest first.
    #[must_use]
    pub fn images(&self) -> Vec<ImageView> {
        self.images.iter().map(ImageView::of).collect()
    }

    #[must_use]
    pub fn keys(&self) -> Vec<KeyView> {
        let views = self.keys.iter().map(|(key, public)| {
            let vendor = &key.stored.value.vendor;
            let sha256 = public.sha256();
            let images = self.images.iter().map(|(image, _)| &image.stored.value);
            let images = images.filter(|it| names_key(it, vendor, &sha256)).count();
            KeyView {
                id: key.name.clone(),
                vendor: vendor.clone(),
                algorithm: public.algorithm(),
                sha256,
                is_authority: public.is_authority,
                images,
                author: key.stored.author.clone(),
                written_ms: key.stored.written_ms,
                revision: key.stored.revision,
            }
        });
        views.collect()
    }

    /// `image` with this signature, once for each trusted key that has made it.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` if none has, or if a signed list has the file under another name.
    pub fn signed(
        &self,
        file: &ImageFile,
        signature: &Signature,
        image: &FirmwareImage,
    ) -> Result<Vec<FirmwareImage>, Error> {
        let keys: Vec<_> = self.keys.iter().map(|(_, public)| public).collect();
        let signers = signature.verify(&file.sha256(), Some(file), &keys)?;
        if signers.is_empty() {
            return Err(signature.unverified());
        }
        if let Some(list) = signature.list() {
            list.require_name(file)?;
        }

        let images = signers.into_iter().map(|position| FirmwareImage {
            vendor: self.keys[position].0.stored.value.vendor.clone(),
            key_sha256: keys[position].sha256(),
            signature: signature.encode(),
            checksums: signature.checksums.clone(),
            ..image.clone()
        });
        Ok(images.collect())
    }

    /// Finds the image of this file, and verifies its signature again.
    ///
    /// # Errors
    ///
    /// `VERIFY_FAILED` unless it is approved.
    pub fn check(&self, file: &ImageFile) -> Result<ImageView, Error> {
        let refusal = |message: String| Error::new(Reason::VerifyFailed, message);
        let sha256 = file.sha256();
        let Some(found) = self.images.iter().find(|(image, _)| image.name == sha256) else {
            return Err(refusal(format!(
                "no approved image has the SHA-256 {sha256}: the file is changed or truncated, or \
                 it needs `ward firmware add`"
            )));
        };
        let image = &found.0.stored.value;
        match &found.1 {
            Basis::UntrustedKey { .. } => return Err(refusal(found.1.to_string())),
            Basis::Evidence { .. } | Basis::Baseline => {}
            Basis::Signed { .. } => {
                self.verify(image, Some(file))?;
            }
        }
        Ok(ImageView::of(found))
    }

    /// Verifies the signature in an image. `false` if that needs the file, and there is none.
    pub(super) fn verify(
        &self,
        image: &FirmwareImage,
        file: Option<&ImageFile>,
    ) -> Result<bool, Error> {
        let signature = Signature::parse(image.signature.as_bytes(), image.checksums.clone())?;
        if file.is_none() && signature.needs_file(&image.sha256) {
            return Ok(false);
        }
        let signers = signature.verify(&image.sha256, file, self.key_of(image).as_slice())?;
        if signers.is_empty() {
            let message = "the stored signature is not of this file, or its signer is no longer \
                           trusted; do not install it";
            return Err(Error::new(Reason::VerifyFailed, message));
        }
        Ok(true)
    }

    pub(super) fn basis(&self, image: &FirmwareImage) -> Basis {
        let vendor = image.vendor.clone();
        let key_sha256 = image.key_sha256.clone();
        if image.sha256.is_empty() {
            Basis::Baseline
        } else if image.signature.is_empty() {
            let evidence = image.evidence.clone();
            Basis::Evidence { evidence }
        } else if self.key_of(image).is_some() {
            Basis::Signed { vendor, key_sha256 }
        } else {
            Basis::UntrustedKey { vendor, key_sha256 }
        }
    }

    fn key_of(&self, image: &FirmwareImage) -> Option<&PublicKey> {
        let mut keys = self.keys.iter();
        let found =
            keys.find(|(key, public)| names_key(image, &key.stored.value.vendor, &public.sha256()));
        found.map(|(_, public)| public)
    }
}

impl Entry {
    /// The key in a file with a public key or a certificate.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for a private key, a chain, and an algorithm that Ward does not verify.
    pub fn key(vendor: &str, file: &[u8]) -> Result<Self, Error> {
        let public = PublicKey::parse(file)?;
        Ok(Self::Key(FirmwareKey {
            vendor: vendor.trim().to_owned(),
            public_key: public.encode(),
            is_authority: public.is_authority,
        }))
    }

    /// `None` unless the body is valid, and belongs under this name.
    pub(super) fn parse(name: &str, body: &[u8]) -> Option<Self> {
        let entry = if name.starts_with("key-") {
            Self::Key(serde_json::from_slice(body).ok()?)
        } else {
            Self::Image(serde_json::from_slice(body).ok()?)
        };
        (entry.name().ok()? == name).then_some(entry)
    }

    /// The name of its document, if it is valid.
    pub(super) fn name(&self) -> Result<String, Error> {
        let hash = |text: &str| hex::encode(digest(&SHA256, text.to_lowercase().as_bytes()));
        let image = match self {
            Self::Image(image) => image,
            Self::Key(key) => {
                check_text("vendor", &key.vendor, NAME_BYTES_MAX)?;
                let public = PublicKey::decode(key);
                let sha256 = public
                    .ok_or_else(|| Error::invalid("the key is damaged"))?
                    .sha256();
                return Ok(format!("key-{sha256:.16}-{:.4}", hash(&key.vendor)));
            }
        };
        check_text("version", &image.version, NAME_BYTES_MAX)?;
        check_text("list of models", &image.models.concat(), TEXT_BYTES_MAX)?;
        for model in &image.models {
            check_text("model", model, NAME_BYTES_MAX)?;
        }
        if image.sha256.is_empty() {
            let text = format!(
                "{}\n{}",
                image.models.join("\n"),
                normal_version(&image.version)
            );
            return Ok(format!("baseline-{:.12}", hash(&text)));
        }
        if !hex::decode(&image.sha256).is_ok_and(|bytes| bytes.len() == SHA256.output_len()) {
            return Err(Error::invalid("a SHA-256 has 64 hexadecimal digits"));
        }
        if image.signature.is_empty() {
            check_text("evidence", &image.evidence, TEXT_BYTES_MAX)?;
        } else {
            check_text("vendor", &image.vendor, NAME_BYTES_MAX)?;
        }
        Ok(image.sha256.clone())
    }
}

impl Basis {
    #[must_use]
    pub fn is_approved(&self) -> bool {
        !matches!(self, Self::UntrustedKey { .. })
    }
}

impl fmt::Display for Basis {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Signed { vendor, key_sha256 } => {
                write!(out, "signed by {vendor} (key {key_sha256:.16})")
            }
            Self::UntrustedKey { vendor, key_sha256 } => {
                write!(
                    out,
                    "not approved: the key {key_sha256:.16} is not trusted for {vendor}"
                )
            }
            Self::Evidence { evidence } => write!(out, "not verified by Ward: {evidence}"),
            Self::Baseline => out.write_str("not verified by Ward: a baseline without a file"),
        }
    }
}

impl ImageView {
    pub(super) fn of((image, basis): &(Named<FirmwareImage>, Basis)) -> Self {
        let stored = &image.stored;
        Self {
            id: image.name.clone(),
            models: stored.value.models.clone(),
            version: stored.value.version.clone(),
            size_bytes: stored.value.size_bytes,
            is_approved: basis.is_approved(),
            basis: basis.clone(),
            why: basis.to_string(),
            author: stored.author.clone(),
            written_ms: stored.written_ms,
            revision: stored.revision,
        }
    }

    /// Such as `version 4.2 of Acme P3`.
    #[must_use]
    pub fn title(&self) -> String {
        title(&self.version, &self.models)
    }
}

pub(super) fn title(version: &str, models: &[String]) -> String {
    format!("version {version} of {}", series(models, "and"))
}

/// Case is ignored, as in the name of a key's document: `trust acme` replaces `trust Acme`.
pub(super) fn names_key(image: &FirmwareImage, vendor: &str, key_sha256: &str) -> bool {
    image.key_sha256 == key_sha256 && image.vendor.to_lowercase() == vendor.to_lowercase()
}

fn with_value<T>(entry: &Named<Entry>, value: T) -> Named<T> {
    Named {
        name: entry.name.clone(),
        stored: Stored {
            value,
            revision: entry.stored.revision,
            written_ms: entry.stored.written_ms,
            author: entry.stored.author.clone(),
        },
    }
}

fn check_text(name: &str, text: &str, bytes_max: usize) -> Result<(), Error> {
    if !text.contains(char::is_alphanumeric) || text.contains(char::is_control) {
        let message = format!("the {name} must be one line with a letter or a digit");
        return Err(Error::invalid(message));
    }
    check_length(name, text, bytes_max)
}
