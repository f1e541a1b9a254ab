//! All documents together.

use std::sync::Arc;

use crate::model::{Advisory, Assessment, Document, Epss, Kev, ParseError, Product};

/// Reads a file in any of the formats.
///
/// # Errors
///
/// When it is none of them, damaged, or too large.
pub fn parse(_content: &[u8]) -> Result<Document, ParseError> {
    Err(ParseError("no format is known".to_owned()))
}

/// The newest revision of each advisory, and the newest KEV catalog and EPSS scores.
#[derive(Debug, Default)]
pub struct Catalog {
    advisories: Vec<Arc<Advisory>>,
    kev: Option<Arc<Kev>>,
    epss: Option<Arc<Epss>>,
}

impl Catalog {
    /// The order of the documents does not matter.
    pub fn new(_documents: impl IntoIterator<Item = Document>) -> Self {
        Self::default()
    }

    /// By id, withdrawn ones too.
    #[must_use]
    pub fn advisories(&self) -> &[Arc<Advisory>] {
        &self.advisories
    }

    /// One assessment for each advisory that names the product or may mean it. All other
    /// advisories do not affect it.
    #[must_use]
    pub fn assess(&self, _product: &Product) -> Vec<Assessment> {
        Vec::new()
    }

    /// Whether the KEV catalog lists a CVE.
    #[must_use]
    pub fn is_known_exploited(&self, id: &str) -> bool {
        self.kev.as_ref().is_some_and(|kev| kev.ids.contains(id))
    }

    /// The probability that a CVE is exploited within 30 days.
    #[must_use]
    pub fn epss(&self, id: &str) -> Option<f64> {
        let (year, number) = id.strip_prefix("CVE-")?.split_once('-')?;
        let key = (year.parse().ok()?, number.parse().ok()?);
        self.epss.as_ref()?.scores.get(&key).copied().map(f64::from)
    }
}
