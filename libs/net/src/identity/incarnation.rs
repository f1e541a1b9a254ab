//! Which of those that had an id one after the other a certificate is of.
//!
//! An id that is enrolled again after a revocation, or a device that moves to another gateway, gets
//! another incarnation. Certificates name it, so that nodes and gateways refuse those of the former
//! one until they expire.

use std::collections::HashMap;
use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, PoisonError, RwLock};

use rustls_pki_types::CertificateDer;
use x509_parser::certificate::X509Certificate;
use x509_parser::oid_registry::OID_X509_DESCRIPTION;
use x509_parser::prelude::FromDer;

use super::certificate::CertificateInfo;
use super::spiffe::{Role, SpiffeId};
use common::error::Error;
use common::reason::Reason;

/// One of those that had an id. In text `gateway/edge#2`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Incarnation {
    /// The role of the identity, such as gateway or device.
    pub role: Role,
    /// The id of the identity, such as `edge` in `gateway/edge#2`.
    pub id: String,
    /// The incarnation's number, starting at 1; it is 2 in `gateway/edge#2`.
    pub number: u32,
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { role, id, number } = self;
        write!(f, "{role}/{id}#{number}")
    }
}

impl FromStr for Incarnation {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let malformed = || Error::new(Reason::InvalidArgument, "not written as `gateway/edge#2`");
        let (identity, number) = text.rsplit_once('#').ok_or_else(malformed)?;
        let (role, id) = identity.split_once('/').ok_or_else(malformed)?;
        let role = role.parse()?;
        // The same rules as everywhere: the domain does not matter here.
        let id = SpiffeId::new("x", role, id)?.id().to_owned();
        let number = number.parse().map_err(|_| malformed())?;
        Ok(Self { role, id, number })
    }
}

/// The incarnations of a certificate: of its subject, and for a device of the gateway whose key it
/// is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lineage(Vec<Incarnation>);

impl Lineage {
    /// Reads a certificate in DER. One that names no incarnation is of the first: so are all that
    /// versions before incarnations issued.
    ///
    /// # Errors
    ///
    /// [`Reason::CertificateForeign`] when it is not one of Ward.
    pub fn read(certificate: &CertificateDer<'_>) -> Result<Self, Error> {
        let id = CertificateInfo::read(certificate)?.id;
        let named = |role, name: &str| role == id.role() && name == id.id();
        let mut lineage = Vec::new();
        if let Ok((_, parsed)) = X509Certificate::from_der(certificate) {
            let descriptions = parsed.subject().iter_by_oid(&OID_X509_DESCRIPTION);
            let tokens = descriptions.filter_map(|text| text.as_str().ok());
            let tokens = tokens.flat_map(str::split_whitespace);
            lineage.extend(tokens.filter_map(|token| token.parse::<Incarnation>().ok()));
        }
        if !lineage.iter().any(|it| named(it.role, &it.id)) {
            lineage.push(Incarnation {
                role: id.role(),
                id: id.id().to_owned(),
                number: 1,
            });
        }
        // Each tunnel of a gateway has one.
        lineage.shrink_to_fit();
        Ok(Self(lineage))
    }

    /// Returns the incarnations of the subject and, for a device, of its gateway.
    #[must_use]
    pub fn incarnations(&self) -> &[Incarnation] {
        &self.0
    }

    /// The gateway that is its subject, or whose key it is.
    #[must_use]
    pub fn gateway(&self) -> Option<&Incarnation> {
        self.0.iter().find(|it| it.role == Role::Gateway)
    }
}

/// Incarnations whose certificates are refused. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct FormerIncarnations(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// Up to which number, by identity.
    through: RwLock<HashMap<(Role, String), u32>>,
    changes: AtomicU64,
}

impl FormerIncarnations {
    /// Refuses this one and all before it from now on. Answers whether that is new.
    pub fn refuse(&self, last: &Incarnation) -> bool {
        let through = self.0.through.write();
        let mut through = through.unwrap_or_else(PoisonError::into_inner);
        let former = through.entry((last.role, last.id.clone())).or_default();
        let is_new = *former < last.number;
        *former = last.number.max(*former);
        drop(through);
        if is_new {
            self.0.changes.fetch_add(1, Ordering::AcqRel);
        }
        is_new
    }

    /// Refuses only these and those before them from now on: a restored cluster uses the numbers
    /// again that its backup lacks.
    pub fn replace(&self, all: Vec<Incarnation>) {
        let all = all.into_iter().map(|it| ((it.role, it.id), it.number));
        let through = self.0.through.write();
        *through.unwrap_or_else(PoisonError::into_inner) = all.collect();
        self.0.changes.fetch_add(1, Ordering::AcqRel);
    }

    /// Whether a certificate of this lineage is refused.
    #[must_use]
    pub fn refuses(&self, lineage: &Lineage) -> bool {
        let through = self.0.through.read();
        let through = through.unwrap_or_else(PoisonError::into_inner);
        let is_former = |incarnation: &Incarnation| {
            let former = through.get(&(incarnation.role, incarnation.id.clone()));
            former.is_some_and(|former| incarnation.number <= *former)
        };
        !through.is_empty() && lineage.0.iter().any(is_former)
    }

    /// Returns a counter that grows whenever the refused incarnations change.
    #[must_use]
    pub fn changes(&self) -> u64 {
        self.0.changes.load(Ordering::Acquire)
    }

    /// The last one that is refused of each identity, in order.
    #[must_use]
    pub fn all(&self) -> Vec<Incarnation> {
        let through = self.0.through.read();
        let through = through.unwrap_or_else(PoisonError::into_inner);
        let last = |((role, id), number): (&(Role, String), &u32)| Incarnation {
            role: *role,
            id: id.clone(),
            number: *number,
        };
        let mut all: Vec<_> = through.iter().map(last).collect();
        all.sort();
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn incarnation(text: &str) -> Incarnation {
        text.parse().unwrap()
    }

    #[test]
    fn an_incarnation_reads_back_from_its_text() {
        for text in ["gateway/edge#1", "device/ct-1.east#4294967295"] {
            assert_eq!(incarnation(text).to_string(), text);
        }
        for text in [
            "",
            "edge#1",
            "gateway/edge",
            "gateway/#1",
            "gateway/a b#1",
            "x/edge#1",
            "gateway/edge#-1",
        ] {
            assert!(text.parse::<Incarnation>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_former_incarnation_is_refused_and_the_next_one_is_not() {
        let former = FormerIncarnations::default();
        let through = |texts: &[&str]| Lineage(texts.iter().map(|it| incarnation(it)).collect());
        let monitor = through(&["device/mon-1#1", "gateway/edge#2"]);
        assert!(!former.refuses(&monitor));
        assert!(former.refuse(&incarnation("gateway/edge#1")));
        assert!(!former.refuses(&monitor));
        assert!(former.refuse(&incarnation("gateway/edge#2")));
        assert!(former.refuses(&monitor));
        assert!(!former.refuses(&through(&["device/mon-1#1", "gateway/edge#3"])));
        assert!(
            !former.refuses(&through(&["device/edge#1"])),
            "another role"
        );
        // What is older changes nothing, in whatever order it comes.
        assert!(!former.refuse(&incarnation("gateway/edge#1")));
        assert_eq!(
            (former.changes(), former.all()),
            (2, vec![incarnation("gateway/edge#2")])
        );
    }
}
