//! A product as a file lists it, and which of its texts has the versions.

use super::trains::{
    VERSION_KEYWORDS, continued_release, is_dotted, split_at_versions, with_versions_of_name,
};
use crate::condition::{Condition, without_system};
use crate::name::{Term, split};
use crate::text::{has_digit, is_among, month_named, split_once, split_parentheses, tokens};
use crate::version::{Token, Version, Versions, head, is_grammar, lex};

/// The texts of a product, cleaned.
#[derive(Debug, Clone, Default)]
pub(crate) struct Listing {
    /// The entry as people read it.
    pub(crate) text: String,
    pub(crate) vendor: String,
    /// The product family above the name, or empty.
    pub(crate) family: String,
    pub(crate) name: String,
    /// The version or range field, or empty.
    pub(crate) field: String,
    /// Model numbers and stock keeping units.
    pub(crate) identifiers: Vec<String>,
    /// Another product without which the entry does not apply.
    pub(crate) requires: Option<String>,
    /// The year in which the advisory was first released, or empty.
    pub(crate) year: String,
    /// The text is that of a relationship, and so about two products: it is only shown.
    pub(crate) is_related: bool,
}

/// An entry with more tokens is a narrative, of which the version field has only a part.
const NARRATIVE_TOKENS_MIN: usize = 16;
const EXCEPTIONS: [&str; 10] = [
    "not including ",
    "not incl. ",
    "excluding ",
    "excludes ",
    "excl. ",
    "except ",
    "other than ",
    "apart from ",
    "but not ",
    "with the exception of ",
];
const NO_MODELS: &str = "unknown unspecified latest various multiple some certain older legacy \
                         current none tbd see contact please refer unpatched supported";

impl Listing {
    /// The name without its versions, and the versions.
    pub(super) fn name_and_versions(&self, title: &[Term]) -> (String, Versions) {
        if self.is_named_by_version() {
            let versions = Versions::parse(&self.text.replace(": ", " "));
            return (name_in_title(title), versions);
        }
        let name = if is_among(&self.name, VERSION_KEYWORDS) {
            name_in_title(title)
        } else {
            without_system(&self.name, true)
        };
        // The versions after "except" are those that are not meant.
        if let Some((own, excepted)) = EXCEPTIONS.iter().find_map(|cue| split_once(&name, cue))
            && has_versions(&excepted.replace(')', " "))
        {
            let own = own.trim_end_matches([' ', ',', '(']);
            return (split_at_versions(own).0, Versions::Unreadable);
        }
        if self.field.is_empty() {
            return split_at_versions(&name);
        }
        if self.names_units() {
            return with_versions_of_name(name, Versions::All);
        }
        let of_field = Versions::parse(&self.field);
        let is_for_programs = matches!(&of_field, Versions::Some(range) if range.is_complete);
        let Some(prose) = self
            .prose()
            .filter(|_| !is_for_programs && !self.is_related && !self.text.ends_with('…'))
        else {
            let rest = self
                .text
                .replacen(&self.name, "", 1)
                .replacen(&self.field, "", 1);
            let is_narrative = tokens(&rest).count() >= NARRATIVE_TOKENS_MIN && !is_for_programs;
            let versions = of_field.with(|range| range.is_approximate |= is_narrative);
            return with_versions_of_name(name, versions);
        };
        continued_release(&name, prose)
            .unwrap_or_else(|| self.versions_in_prose(name, prose, of_field, title))
    }

    /// The prose counts, as far as it is understood; otherwise the field does.
    fn versions_in_prose(
        &self,
        name: String,
        prose: &str,
        of_field: Versions,
        title: &[Term],
    ) -> (String, Versions) {
        let (rest_of_name, prose) = split_rest_of_name(prose, title);
        let has_date = || {
            Condition::find(prose)
                .iter()
                .any(|it| matches!(it, Condition::Shipped(_)))
        };
        match Versions::parse(&without_system(prose, false)) {
            Versions::Unreadable if self.field.ends_with('*') && !has_digit(prose) => {
                with_versions_of_name(name, of_field)
            }
            Versions::Unreadable if self.field.ends_with('*') => (name, Versions::Unreadable),
            Versions::Unreadable => (name, of_field.with(|range| range.is_approximate = true)),
            // "All versions of Orbis M10" has a model, and no version.
            Versions::Some(range)
                if self.field.ends_with('*')
                    && range.is_approximate
                    && !range.versions().any(Version::is_unmistakable) =>
            {
                with_versions_of_name(name, of_field)
            }
            // The grammar stopped before the versions that the field has.
            Versions::Some(range)
                if range.is_approximate && !range.has_interval() && self.field.starts_with('<') =>
            {
                (name, of_field.with(|range| range.is_approximate = true))
            }
            // "All versions" with a range in the field: a limit in the text was not understood.
            Versions::All
                if matches!(&of_field, Versions::Some(_))
                    && !has_date()
                    && !prose.contains("versions including") =>
            {
                (name, of_field.with(|range| range.is_approximate = true))
            }
            versions @ (Versions::All | Versions::Some(_)) => {
                with_versions_of_name(format!("{name} {rest_of_name}"), versions)
            }
        }
    }

    /// Whether it has only versions, and so is about the product of the title.
    pub(super) fn is_nameless(&self) -> bool {
        self.is_named_by_version() || is_among(&self.name, VERSION_KEYWORDS)
    }

    /// "V3.4: build 20 and prior"
    fn is_named_by_version(&self) -> bool {
        let (label, version) = self.name.split_once(' ').unwrap_or(("version", &self.name));
        let number = version.trim_start_matches(['V', 'v']);
        (is_among(label, VERSION_KEYWORDS) || is_among(label, "firmware software"))
            && number
                .chars()
                .all(|letter| letter.is_ascii_digit() || letter == '.')
            && is_dotted(version)
    }

    /// The model that only the text names: "Orbis Series - QX5 module: 1.0".
    pub(super) fn member(&self) -> Option<&str> {
        let rest = self.text.strip_prefix(&self.name)?.strip_prefix(" - ")?;
        let (member, _) = rest.split_once(':')?;
        let first = tokens(member).next()?;
        let is_code = has_digit(first) && split(first).first()?.has_letters(2);
        let is_name = self.is_heading()
            && !is_among(first, "note")
            && split(member).iter().any(Term::is_distinctive);
        ((is_code || is_name) && !member.contains('.')).then_some(member)
    }

    /// Whether the name lists several products, of which the text names one.
    pub(super) fn is_heading(&self) -> bool {
        self.name.contains([',', '/']) || self.name.contains(" and ")
    }

    /// Whether it has dates or serial numbers in place of versions.
    fn names_units(&self) -> bool {
        let is_unit = |condition: &Condition| {
            matches!(condition, Condition::Shipped(_) | Condition::Serial(..))
        };
        let has_long_number =
            tokens(&self.field).any(|token| token.len() >= 4 && token.parse::<u64>().is_ok());
        let is_version = |token: &Token| token.other().is_empty() && is_version_token(token);
        has_long_number
            && !lex(&self.field).iter().any(is_version)
            && Condition::find(&self.text).iter().any(is_unit)
    }

    /// Without "not including Y", and the Y. Versions that are excepted stay.
    pub(super) fn without_exception(&self) -> (Self, String) {
        let mut rest = self.clone();
        let mut excepted = String::new();
        for text in [&mut rest.text, &mut rest.field, &mut rest.name] {
            let Some((before, after)) = EXCEPTIONS.iter().find_map(|cue| split_once(text, cue))
            else {
                continue;
            };
            let (models, after) =
                after.split_at(after.find([':', ')', ';', '<']).unwrap_or(after.len()));
            let is_version = |token: &str| is_dotted(token) || is_among(token, VERSION_KEYWORDS);
            if models.contains(char::is_uppercase)
                && !models.split(' ').any(is_version)
                && !models
                    .split(' ')
                    .all(|token| token.len() <= 3 && Version::parse(token).is_some())
            {
                models.clone_into(&mut excepted);
                *text =
                    format!("{}{after}", before.trim_end_matches([' ', ','])).replace(" ()", "");
            }
        }
        (rest, excepted)
    }

    /// "Made prior to August 28" means the year of the advisory.
    pub(super) fn with_year(mut self) -> Self {
        for text in [&mut self.text, &mut self.field] {
            let mut last = text.rsplit([' ', '<']);
            if last.next().is_some_and(|day| day.parse::<u8>().is_ok())
                && last.next().and_then(month_named).is_some()
            {
                *text = format!("{text} {}", self.year);
            }
        }
        self
    }

    /// The product that the text names with its own versions: "4.0 included in Orbis 2.1".
    pub(crate) fn host(&self) -> Option<Self> {
        let (_, host) = split_once(&self.text, " included in ")?;
        (split_at_versions(host).0 != host).then(|| Self {
            name: host.to_owned(),
            field: String::new(),
            identifiers: Vec::new(),
            is_related: true,
            ..self.clone()
        })
    }

    /// The code of "v8.x model 35700BAX".
    pub(super) fn model_number(&self) -> Option<&str> {
        let (_, versions) = self.text.rsplit_once(':')?;
        let (_, code) = split_once(versions, " model ")?;
        (code.len() >= 5 && has_digit(code) && !code.contains(' ')).then_some(code)
    }

    /// The name after "formerly known as".
    pub(super) fn former_name(&self) -> Option<&str> {
        let (_, rest) = split_once(&self.text, "formerly ")
            .or_else(|| split_once(&self.text, "including former "))?;
        let name = rest
            .trim_start_matches("known as ")
            .trim_start_matches("called ");
        name.split([')', ':', '<']).next()
    }

    /// The models in the version field, if it has no versions.
    pub(super) fn models(&self) -> Option<Vec<&str>> {
        let field = self.field.as_str();
        let leading = head(&split_parentheses(field).0);
        let is_labelled = tokens(field)
            .next()
            .is_some_and(|it| is_among(it, "model models"));
        let is_versions = field.contains(['<', '>', '*'])
            || field.starts_with("vers:")
            || self.names_units()
            || self.is_named_by_version()
            || tokens(field)
                .next()
                .is_some_and(|token| is_among(token, VERSION_KEYWORDS))
            || (field.starts_with(['V', 'v']) && field[1..].starts_with(char::is_numeric))
            || leading.iter().any(is_version_token);
        if (is_versions || !leading.iter().any(is_model_token)) && !is_labelled {
            return None;
        }
        let items = field.split(['|', ',']).flat_map(|item| item.split(" and "));
        let items = items.map(|item| {
            let labels = ["number ", "models ", "model "].into_iter();
            let mut unlabelled = labels.filter_map(|label| split_once(item, label));
            unlabelled.next().map_or(item, |(_, number)| number).trim()
        });
        Some(items.filter(|item| !item.is_empty()).collect())
    }

    /// The end of the text, if it states the versions in prose. The field is derived from that
    /// prose, and often wrongly: `2.20` becomes `2.2`, and "through" becomes `<`.
    fn prose(&self) -> Option<&str> {
        // A heading before the name may have the name too.
        let name = self.name.to_ascii_lowercase();
        let repeated = self.text.to_ascii_lowercase().rfind(&name).filter(|at| {
            let before = &self.text[..*at];
            let after = &self.text[at + name.len()..];
            (before.ends_with(": ") || before.ends_with(" - "))
                && after.starts_with([':', ' '])
                && !has_versions(before)
        });
        let after_name = split_once(&self.text[repeated.unwrap_or(0)..], &name);
        let rest = match after_name {
            Some((_, rest)) if rest.trim_start().starts_with(':') => rest.split_once(':')?.1,
            Some(("", rest)) if self.field.contains(['<', '*']) && is_part_number(rest) => {
                return None;
            }
            Some(("", rest)) if !rest.contains(':') => rest,
            Some(_) | None => self.text.split_once(':')?.1,
        };
        // The name may be repeated before the versions.
        let mut rest = rest.trim().trim_start_matches("- ");
        let is_repeated = |token: &str| {
            !is_grammar(token)
                && tokens(token).next().is_some()
                && tokens(token).all(|part| {
                    tokens(&self.name)
                        .chain(tokens(&self.vendor))
                        .any(|own| own == part)
                })
        };
        while let Some((_, after)) = rest.split_once(' ').filter(|(token, _)| {
            is_repeated(token) && token.starts_with(char::is_alphabetic) && !is_dotted(token)
        }) {
            rest = after;
        }
        if let Some((verb, after)) = rest.split_once(' ')
            && is_among(verb, "with running")
            && tokens(after).next().is_some_and(|next| {
                is_among(next, "software firmware") || is_among(next, VERSION_KEYWORDS)
            })
        {
            rest = after;
        }
        let is_symbolic = rest.starts_with(['<', '>', '=', '*']) || rest.starts_with("all/");
        let has_lost_sign = rest.starts_with(['<', '>'])
            && self
                .field
                .split(' ')
                .next()
                .and_then(Version::parse)
                .is_some();
        ((has_lost_sign || !is_symbolic) && !rest.is_empty() && !rest.contains("vers:"))
            .then_some(rest)
    }
}

fn has_versions(text: &str) -> bool {
    text.split([' ', ':']).any(is_dotted)
}

/// One code in parentheses: `(7QB9501-0AA01)`.
fn is_part_number(text: &str) -> bool {
    let text = text.trim();
    text.starts_with('(') && text.ends_with(')') && !text.contains([' ', '.', '<', '>'])
}

/// The product of an entry that has only versions.
fn name_in_title(title: &[Term]) -> String {
    let texts = title.iter().map(|term| term.text.as_str());
    let name = texts.take_while(|text| !is_among(text, "vulnerability vulnerabilities update"));
    name.collect::<Vec<_>>().join(" ")
}

fn is_version_token(token: &Token) -> bool {
    match token {
        Token::Version(version) => version.is_unmistakable(),
        Token::Other(text) => is_among(text, NO_MODELS) || is_among(text, "all prior earlier"),
    }
}

/// A name, a long code, or a number of three digits that is neither a year nor padded.
fn is_model_token(token: &Token) -> bool {
    match token {
        Token::Version(version) => {
            let text = version.to_string();
            let mut numbers = text.split(|letter: char| !letter.is_ascii_digit());
            let is_year = |digits: &str| {
                digits
                    .parse()
                    .is_ok_and(|year: u32| (1990..2050).contains(&year))
            };
            let first = numbers
                .find(|number| !number.is_empty())
                .unwrap_or_default();
            let is_code = text.len() >= 7
                && !text.contains(' ')
                && text.starts_with(|letter: char| {
                    letter.is_uppercase() && !matches!(letter, 'V' | 'R')
                })
                && text.matches(char::is_uppercase).count() >= 3;
            is_code || ((3..8).contains(&first.len()) && !first.starts_with('0') && !is_year(first))
        }
        Token::Other(text) => text.len() >= 3 && !is_grammar(text),
    }
}

/// The first token, if it belongs to the name: "SP Versions 3.2" or "VS4 A.07 and prior".
fn split_rest_of_name<'a>(prose: &'a str, title: &[Term]) -> (&'a str, &'a str) {
    let Some((first, rest)) = prose.split_once(' ') else {
        return ("", prose);
    };
    let is_in_title = |term: &Term| title.iter().any(|it| it.text == term.text);
    let terms = split(first);
    let is_name = terms.first().is_some_and(|term| term.has_letters(2))
        && !is_grammar(first.trim_start_matches('('))
        && !first.contains('.')
        && (terms.iter().all(is_in_title)
            || tokens(rest)
                .next()
                .is_some_and(|it| is_among(it, VERSION_KEYWORDS)));
    if is_name { (first, rest) } else { ("", prose) }
}
