//! A product as a file lists it, and which of its texts has the versions.

use crate::condition::{Condition, without_system};
use crate::name::{Term, split};
use crate::text::{has_digit, is_among, split_once, split_parentheses, tokens};
use crate::version::{Bound, Inclusion, Token, Version, Versions, head, is_grammar, lex};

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
const VERSION_KEYWORDS: &str = "version versions release releases revision revisions";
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
        (is_code && !member.contains('.')).then_some(member)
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
        let (mut rest, mut excepted) = (self.clone(), String::new());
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
        let after_name = split_once(&self.text, &self.name.to_ascii_lowercase());
        let rest = match after_name {
            Some((_, rest)) if rest.trim_start().starts_with(':') => rest.split_once(':')?.1,
            Some(("", rest)) if self.field.contains('<') && is_part_number(rest) => return None,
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
        let has_lost_sign = rest.starts_with(['<', '>']) && Version::parse(&self.field).is_some();
        ((has_lost_sign || !is_symbolic) && !rest.is_empty() && !rest.contains("vers:"))
            .then_some(rest)
    }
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
            let is_year = |it: &str| {
                it.parse()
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

/// For a product without a version field: "Pump 3.1", "Pump < 3.1", "Pump all versions".
fn split_at_versions(text: &str) -> (String, Versions) {
    let is_start = |piece: &str| {
        piece.starts_with(['<', '>'])
            || is_among(piece, VERSION_KEYWORDS)
            || is_among(piece, "all prior before")
            || piece.starts_with("vers:")
            || is_dotted(piece)
    };
    let mut starts = text.match_indices(' ').map(|(at, _)| at + 1);
    match starts.find(|at| text[*at..].split(' ').next().is_some_and(is_start)) {
        Some(at) => (
            text[..at].trim_end_matches([' ', ':']).to_owned(),
            Versions::parse(&text[at..]),
        ),
        None => (text.to_owned(), Versions::All),
    }
}

/// "Portal 8.0.x" in all versions is "Portal" in the versions 8.0.x.
fn with_versions_of_name(name: String, versions: Versions) -> (String, Versions) {
    if let Some(found) = with_train_of_name(&name, &versions) {
        return found;
    }
    let (outside, _) = split_parentheses(&name);
    let is_versions = |piece: &&str| piece.split('/').all(is_dotted);
    let found: Vec<&str> = outside.split(' ').filter(is_versions).collect();
    if found.is_empty() || !matches!(versions, Versions::All) {
        return (name, versions);
    }
    let rest: Vec<&str> = name.split(' ').filter(|it| !is_versions(it)).collect();
    (rest.join(" "), Versions::parse(&found.join(" ")))
}

/// "Portal V8" before V8.2 is "Portal" from V8 to before V8.2.
fn with_train_of_name(name: &str, versions: &Versions) -> Option<(String, Versions)> {
    let (rest, last) = name.trim_end().rsplit_once(' ')?;
    let labelled = rest
        .rsplit_once(' ')
        .filter(|(_, label)| is_among(label, VERSION_KEYWORDS));
    let rest = labelled.map_or(rest, |(name, _)| name);
    // V60 is a model.
    let major = last
        .strip_prefix(['V', 'v'])
        .or(labelled.map(|_| last))
        .and_then(|number| number.parse::<u8>().ok());
    // The range tells which updates of `4.4u2` are meant.
    let numbers = last
        .split_once('u')
        .filter(|_| matches!(versions, Versions::Some(_)));
    let train = Version::parse(numbers.map_or(last, |(numbers, _)| numbers))
        .filter(|_| is_dotted(last) || major.is_some_and(|major| major <= 20))?;
    let mut range = match versions {
        Versions::All => return Some((rest.to_owned(), Versions::parse(last))),
        Versions::Some(range)
            if range.versions().all(|named| {
                named.extends(&train) || (named.has_numbers_of(&train) && !named.is(&train))
            }) =>
        {
            range.clone()
        }
        Versions::Some(_) | Versions::Unreadable => return None,
    };
    for interval in range
        .intervals
        .iter_mut()
        .filter(|interval| interval.low.is_none())
    {
        interval.low = Some(Bound {
            version: train.clone(),
            inclusion: Inclusion::Included,
        });
        range.is_train = true;
    }
    Some((rest.to_owned(), Versions::Some(range)))
}

/// `3.1` and `v8.x`, but not `1.5T`.
fn is_dotted(piece: &str) -> bool {
    let is_version = |it: &Version| it.is_unmistakable() && !piece.ends_with('T');
    matches!(lex(piece).as_slice(), [Token::Version(version)] if is_version(version))
}
