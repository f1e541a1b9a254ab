//! What an entry is about: its vendor, names, versions and conditions.

use std::sync::Arc;

use super::listing::Listing;
use crate::condition::Condition;
use crate::limits::NAMES_MAX;
use crate::name::{Form, Model, Name, Role, Term, Vendor, expand, split};
use crate::text::{has_digit, is_among, split_once, split_parentheses, tokens};
use crate::version::{Typed, Versions};

/// With one of these, a name means more models than it lists.
const OPEN_ENDS: &str = "other others etc later newer higher successors similar";

/// A product of an advisory, whatever its status.
#[derive(Debug)]
pub(crate) struct Subject {
    /// The entry as people read it.
    pub(crate) text: String,
    pub(crate) field: String,
    pub(crate) name: String,
    pub(crate) vendor: Vendor,
    /// As the advisory writes it.
    pub(crate) vendor_text: String,
    /// What its name has in parentheses, which tells it from other variants.
    pub(crate) remarks: String,
    pub(crate) names: Vec<Name>,
    /// The models that it leaves out.
    pub(crate) exceptions: Vec<Name>,
    /// It names a class of its vendor's products, such as "network cameras", or their firmware.
    pub(crate) is_class: bool,
    /// It is a phrase of a description, and may be no product at all.
    pub(crate) is_phrase: bool,
    pub(crate) versions: Arc<Versions>,
    /// The version field, if it lists models.
    pub(crate) models: Option<String>,
    pub(crate) conditions: Vec<Condition>,
}

impl Subject {
    /// `title` has the terms of the advisory's title.
    pub(crate) fn read(listing: &Listing, title: &[Term]) -> Self {
        let text = listing.text.clone();
        let (listing, excepted) = listing.without_exception();
        let listing = listing.with_year();
        let vendor = Vendor::parse(&listing.vendor);
        let models = listing.models();
        let (name, versions) = match &models {
            Some(_) => (listing.name.clone(), Versions::All),
            None => listing.name_and_versions(title),
        };
        let mut names = match &models {
            Some(models) => names_of_models(&name, models, &vendor),
            None => names_of(&name, &listing.family, &vendor),
        };
        if let Some(member) = listing.member().filter(|_| models.is_none()) {
            if listing.is_heading() {
                names.iter_mut().for_each(|line| line.form = Form::Family);
            }
            names.extend(expand(member, &name, &vendor));
        }
        if let Some(former) = listing.former_name() {
            names.extend(expand(former, &name, &vendor));
        }
        let identifiers = listing
            .identifiers
            .iter()
            .map(String::as_str)
            .chain(listing.model_number());
        names.extend(identifiers.map(|it| Name::new(it, &name, &vendor, Form::Alias)));
        names.retain(|name| name.terms.iter().any(Term::is_key));
        names.truncate(NAMES_MAX);
        let mut conditions = if listing.is_related {
            Condition::find(&listing.name)
        } else if listing.text.contains(&listing.name) {
            Condition::find(&listing.text)
        } else {
            Condition::find(&format!("{}: {}", listing.name, listing.text))
        };
        if conditions.is_empty() && listing.text == listing.name {
            conditions = Condition::find(&listing.field);
        }
        conditions.extend(listing.requires.as_deref().and_then(Condition::option));
        let is_class = (listing.is_nameless() && names.iter().all(|name| name.form != Form::Full))
            || (models.is_none()
                && !matches!(&versions, Versions::Some(range) if range.is_approximate)
                && is_class(&name, &names))
            || (is_unlisted(&name) && !vendor.has_other_trades());
        let (short, remarks) = split_parentheses(&name);
        Self {
            text,
            field: listing.field.clone(),
            remarks: remarks.join(" "),
            exceptions: expand(&excepted, &name, &vendor),
            is_class,
            is_phrase: false,
            vendor_text: listing.vendor.clone(),
            name: short.split_whitespace().collect::<Vec<_>>().join(" "),
            vendor,
            names,
            versions: Arc::new(versions),
            models: models.map(|models| models.join(", ")),
            conditions,
        }
    }

    /// Whether it means more models than it names: "all other types", or a list that is cut off.
    pub(crate) fn is_open_list(&self) -> bool {
        let is_cut = self.name.ends_with([',', '…']) && self.name.matches(',').count() > 1;
        is_cut || tokens(&self.name).any(|token| is_among(token, OPEN_ENDS))
    }

    /// The first term of "wireless module" and the like in its name.
    pub(crate) fn accessory(&self) -> Option<Term> {
        let terms = split(&self.name);
        let is_accessory = |pair: &&[Term]| {
            is_among(&pair[0].text, "wifi bluetooth battery")
                && is_among(&pair[1].text, "module modules card adapter")
        };
        Some(terms.windows(2).find(is_accessory)?[0].clone())
    }

    /// Whether it names something that belongs to the model, and not the model itself: "NetCard for
    /// Orbis 100", "Orbis 100 wireless module".
    pub(crate) fn is_part_of(&self, model: &Model) -> bool {
        let lacks = |term: &Term| model.own_terms().iter().all(|own| own.text != term.text);
        let part = split_once(&self.name, " for ").map_or(Vec::new(), |(part, _)| split(part));
        let is_proper =
            |term: &&Term| term.is_proper(3) && !self.vendor.has_all(std::slice::from_ref(term));
        let mut proper = part.iter().filter(is_proper).peekable();
        (proper.peek().is_some() && proper.all(lacks))
            || self.accessory().as_ref().is_some_and(lacks)
    }

    /// Whether the version of a device is certainly that of this product.
    pub(crate) fn is_meant_by(&self, typed: &Typed) -> bool {
        typed.is_about(&self.text) || typed.is_about(&self.field)
    }

    /// A package of OSV. It has no vendor, and a model must be its name or the last part of that.
    pub(crate) fn package(name: &str, text: String, versions: Versions) -> Self {
        let vendor = Vendor::default();
        // The path of a Go module may end with its major version.
        let is_major = |part: &&str| {
            part.strip_prefix('v')
                .is_some_and(|n| n.parse::<u8>().is_ok())
        };
        let mut parts = name.rsplit(['/', ':']);
        let last = parts.find(|part| !is_major(part)).unwrap_or(name);
        let mut package = Name::new(last, name, &vendor, Form::Package);
        let own = package.terms.iter_mut().take(split(last).len());
        own.for_each(|term| term.role = Role::Key);
        Self {
            text,
            name: name.to_owned(),
            vendor,
            field: String::new(),
            remarks: String::new(),
            names: vec![package],
            exceptions: Vec::new(),
            is_class: false,
            is_phrase: false,
            vendor_text: String::new(),
            versions: Arc::new(versions),
            models: None,
            conditions: Vec::new(),
        }
    }
}

/// "Multiple printers" and "CX, MX, et al." do not say which products they are.
fn is_unlisted(name: &str) -> bool {
    let first = tokens(name).next().unwrap_or_default();
    let last = tokens(name).last().unwrap_or_default();
    (is_among(first, "multiple various several") && last.ends_with('s')) || is_among(last, "al etc")
}

fn is_class(name: &str, names: &[Name]) -> bool {
    let last = tokens(name).last().unwrap_or_default();
    let is_plural = last.ends_with('s') && !last.ends_with("ss");
    let is_generic = names
        .iter()
        .all(|name| matches!(name.form, Form::Generic | Form::Family));
    let is_system = last
        .strip_suffix("OS")
        .is_some_and(|brand| brand != "i" && !brand.ends_with(char::is_uppercase))
        && names
            .iter()
            .all(|name| name.terms.iter().filter(|term| term.is_key()).count() == 1);
    is_system || (is_generic && (is_plural || is_among(last, "firmware")))
}

/// "Station with Module" is the station, under a condition, and the module.
fn names_of(name: &str, context: &str, vendor: &Vendor) -> Vec<Name> {
    let name = &*name.replace("(R)", " ").replace("(TM)", " ");
    // The last word of a name that was cut is incomplete.
    let cut = name.rsplit_once(' ').filter(|_| name.ends_with('…'));
    let name = cut.map_or(name, |(complete, _)| complete);
    let name = name
        .trim_end()
        .trim_end_matches(" running firmware")
        .trim_end_matches(" running software");
    // "Orbis a web-based archive"
    if let Some((own, description)) = name.split_once(" a ").or_else(|| name.split_once(" an "))
        && own
            .split(' ')
            .next_back()
            .is_some_and(|last| last.contains(char::is_uppercase))
    {
        return expand(own, &format!("{description} {context}"), vendor);
    }
    if let Some((host, system)) = split_once(name, " running ")
        .filter(|(host, system)| has_digit(host) && !host.contains('(') && !has_digit(system))
    {
        return expand(host, &format!("{system} {context}"), vendor);
    }
    let is_outside =
        |(before, _): &(&str, &str)| before.matches('(').count() <= before.matches(')').count();
    let Some((host, module)) = split_once(name, " with ").filter(is_outside) else {
        return expand(name, context, vendor);
    };
    let mut names = expand(host, &format!("{module} {context}"), vendor);
    let is_integration = tokens(host)
        .last()
        .is_some_and(|it| is_among(it, "integration"));
    if !is_integration && !module.starts_with("Windows") {
        let module = module.strip_prefix("installed ").unwrap_or(module);
        let modules = expand(module, host, vendor).into_iter();
        let of_host = split(host);
        let is_new =
            |term: &Term| term.is_distinctive() && of_host.iter().all(|own| own.text != term.text);
        let is_own = |name: &Name| name.form != Form::Generic && name.terms.iter().any(is_new);
        names.extend(modules.filter(is_own));
    }
    names
}

/// A model with a name of its own stands alone; a number is added to the name of the line.
fn names_of_models(line: &str, models: &[&str], vendor: &Vendor) -> Vec<Name> {
    let of_line = names_of(line, "", vendor);
    let mut names = Vec::new();
    for model in models.iter().take(NAMES_MAX) {
        let (number, _) = split_parentheses(model);
        if split(&number).iter().any(|term| term.has_letters(4)) {
            let own = split_once(model, " with ").map_or(*model, |(own, _)| own);
            names.extend(expand(own, line, vendor));
        } else {
            let own = of_line.iter().filter(|name| name.form != Form::Family);
            names.extend(own.map(|name| name.clone().with_number(&number)));
        }
    }
    names.truncate(NAMES_MAX.saturating_sub(of_line.len()));
    for mut name in of_line {
        // "MMT-503 Remote Controller" is a model itself, whatever it is listed with.
        let is_model = name
            .terms
            .iter()
            .any(|it| it.is_key() && it.is_long_number());
        if !is_model {
            name.form = Form::Family;
        }
        names.push(name);
    }
    names
}
