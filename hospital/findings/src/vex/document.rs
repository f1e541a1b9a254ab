//! The whole document, in the profile `csaf_vex`: section 4.5 of CSAF 2.0.

use common::error::Error;
use common::reason::Reason;
use inventory::Field;
use serde::Serialize;
use serde_json::{Value, json};

use super::statement::{PRODUCT, Statement, Status, is_plain_url, note};
use super::subject::{Subject, time};

#[derive(Debug)]
pub struct Publisher {
    name: String,
    namespace: String,
}

/// The document of one device, and its statements in numbers.
#[derive(Debug, Serialize)]
pub struct Vex {
    pub device: String,
    /// The name that section 5.1 of CSAF 2.0 gives its file.
    pub file: String,
    /// Vulnerabilities that affect the device.
    pub affected: usize,
    /// Those of them that Ward mitigates.
    pub mitigated: usize,
    /// Those with an open question.
    pub under_investigation: usize,
    /// Those that a person has ruled out.
    pub not_affected: usize,
    #[serde(skip)]
    pub document: Value,
}

impl Publisher {
    /// The hospital; what is not given is made from the cluster's trust domain.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an empty name, and a namespace that is no web address.
    pub fn new(domain: &str, name: Option<&str>, namespace: Option<&str>) -> Result<Self, Error> {
        let is_empty = name.is_some_and(|it| it.trim().is_empty());
        if is_empty || namespace.is_some_and(|it| !is_plain_url(it)) {
            let message = "the publisher needs a name, and a namespace such as \
                           https://hospital.example";
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        Ok(Self {
            name: name.map_or_else(|| format!("The operators of {domain}"), str::to_owned),
            namespace: namespace.map_or_else(|| format!("spiffe://{domain}"), str::to_owned),
        })
    }
}

impl Vex {
    /// `None` if the device's advisories name no vulnerability.
    #[must_use]
    pub fn new(subject: &Subject, publisher: &Publisher) -> Option<Self> {
        let statements = Statement::all(subject);
        if statements.is_empty() {
            return None;
        }
        let count = |status| statements.iter().filter(|it| it.status == status).count();
        let claims = statements.iter().filter_map(|it| it.mitigation.as_ref());
        // A file's name has no dots, and `a.b` must not get the file of `a_b`.
        let id = format!("ward-vex-{}", subject.row.id.replace('.', "+"));
        let vulnerabilities: Vec<_> = statements.iter().map(Statement::to_json).collect();
        Some(Self {
            device: subject.row.id.clone(),
            file: format!("{id}.json"),
            affected: count(Status::Affected),
            mitigated: claims.filter(|it| it.is_ok()).count(),
            under_investigation: count(Status::UnderInvestigation),
            not_affected: count(Status::NotAffected),
            document: json!({
                "document": head(subject, publisher, &id),
                "product_tree": {"full_product_names": [product(subject)]},
                "vulnerabilities": vulnerabilities,
            }),
        })
    }

    /// Whether a file has the name of such a document.
    #[must_use]
    pub fn is_file_name(name: &str) -> bool {
        name.starts_with("ward-vex-") && name.ends_with(".json")
    }
}

fn head(subject: &Subject, publisher: &Publisher, id: &str) -> Value {
    // The former document may not be at hand, so the time orders the versions.
    let now = time(subject.now_ms);
    let version = subject.now_ms / 1_000;
    let version = format!("1.0.{version}");
    let mut notes = vec![
        note("summary", "Scope", SCOPE),
        note("details", "Policy in force", &subject.rules()),
        note("details", "Evidence", &subject.observations()),
    ];
    if !subject.warnings.is_empty() {
        notes.push(note("details", "Warnings", &subject.warnings.join("\n")));
    }
    json!({
        "category": "csaf_vex",
        "csaf_version": "2.0",
        "title": format!("Vulnerabilities of the device {}", subject.row.id),
        "lang": "en",
        "distribution": {"tlp": {"label": "AMBER"}},
        "publisher": {"category": "user", "name": publisher.name, "namespace": publisher.namespace},
        "notes": notes,
        "tracking": {
            "id": id,
            "status": "final",
            "version": version,
            "initial_release_date": now,
            "current_release_date": now,
            "revision_history": [{"date": now, "number": version, "summary": "Current state."}],
            "generator": {"engine": {"name": "Ward", "version": common::version::VERSION}},
        },
    })
}

fn product(subject: &Subject) -> Value {
    let matched = subject.findings.iter().take(1);
    let make = matched.flat_map(|(_, on)| [&*on.vendor, &on.model, &on.version]);
    let make: Vec<_> = make.filter(|it| !it.is_empty()).collect();
    let name = format!("{} ({})", make.join(" "), subject.row.id);
    let mut product = json!({"name": name, "product_id": PRODUCT});
    let serial = subject.row.declared.get(Field::Serial);
    if !serial.is_empty() {
        product["product_identification_helper"] = json!({"serial_numbers": [serial]});
    }
    product
}

const SCOPE: &str = "What the advisories known to Ward say about this one device, as of the date \
                     of this document. A vulnerability that Ward mitigates still affects the \
                     device. \"Not affected\" is always a person's answer. Ward sees traffic that \
                     goes past its gateways only where discovery is set up.";
