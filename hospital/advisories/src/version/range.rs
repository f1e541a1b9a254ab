//! Reads which versions an entry names: `vers:` ranges, comparisons, lists and English prose.

use std::cmp::Ordering;
use std::fmt;

use super::lexer::{Token, lex, without_inner_parentheses};
use super::value::Version;
use crate::text::{is_among, month_named, split_once, split_parentheses};

#[derive(Debug, Clone)]
pub(crate) enum Versions {
    All,
    Some(Range),
    Unreadable,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Range {
    pub(crate) intervals: Vec<Interval>,
    pub(crate) listed: Vec<Version>,
    /// The `!=` of a `vers:` range.
    pub(crate) excluded: Vec<Version>,
    /// Those in parentheses, which may be another numbering of the same releases.
    pub(crate) remarked: Vec<Version>,
    /// It was written for programs: what it does not contain is outside.
    pub(crate) is_complete: bool,
    /// It is about one release train, and states nothing on earlier ones.
    pub(crate) is_train: bool,
    /// Each interval ends before a fix of the same vulnerability, and has no start.
    pub(crate) ends_are_fixes: bool,
    /// Part of its text was not understood: nothing is outside for certain.
    pub(crate) is_approximate: bool,
    /// Such a part directly follows a version.
    pub(crate) has_unread_suffix: bool,
}

/// The versions between two bounds; a missing bound is open.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interval {
    pub(crate) low: Option<Bound>,
    pub(crate) high: Option<Bound>,
}

#[derive(Debug, Clone)]
pub(crate) struct Bound {
    pub(crate) version: Version,
    pub(crate) inclusion: Inclusion,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Inclusion {
    Included,
    Excluded,
    /// "Up to" is used for both.
    Unclear,
}

/// What the tokens before a version make of it.
#[derive(Debug, Clone, Copy)]
enum Relation {
    Equal,
    Unequal,
    Low(Inclusion),
    High(Inclusion),
    /// The end of an interval that the version before it begins.
    Through,
}

const EARLIER: &str = "prior earlier before below lower older less previous under";
const LATER: &str = "later newer higher above greater after subsequent";
/// Tokens that change nothing.
const NEUTRAL: &str = "version versions ver v release releases rel revision revisions rev software \
                       sw firmware fw all any every * and or & | = == the using are is affected \
                       current devices units models service pack than including inclusive based \
                       of only those equal variants products frn application as well number by";
const CONNECTIVES: &str = "to through thru - up until from since starting between \
                           < <= > >= != =<";
/// Tokens with which the versions end, and conditions or remarks begin.
const CLAUSES: &str = "with that which running on model part sn previously shipped released \
                       manufactured produced built sold delivered integrated installed when if \
                       however included";
const NEGATIONS: &str = "except excluding not but without unless";

impl Versions {
    /// Reads the version field of an entry, or the end of its text.
    pub(crate) fn parse(text: &str) -> Self {
        if text.ends_with('…') {
            // The text was cut, perhaps within a version.
            let read = text
                .rsplit_once(['|', ' ', ','])
                .map_or("", |(read, _)| read);
            let read = Self::parse_whole(read);
            return read.with(|range| range.is_approximate = true);
        }
        Self::parse_whole(text)
    }

    fn parse_whole(text: &str) -> Self {
        let text = without_inner_parentheses(text);
        // "Between 3.0 (including) and 3.2 (excluding)"
        let open = text
            .strip_suffix(" (excluding)")
            .and_then(|rest| rest.rsplit_once(" and "));
        let text = &open.map_or_else(
            || text.clone(),
            |(low, high)| format!("{low} before {high}"),
        );
        if let Some(("", rest)) = split_once(text.trim(), "vers:") {
            if rest.starts_with("none/") {
                return Self::Unreadable;
            }
            let constraints = rest.split_once('/').map_or("", |(_, it)| it);
            let versions = Self::of_tokens(&lex(constraints));
            return versions.with(|range| range.is_complete = true);
        }
        if lex(text)
            .iter()
            .any(|it| is_among(it.other(), "except excluding unless"))
        {
            return Self::Unreadable;
        }
        let (outside, inside) = split_parentheses(text);
        let tokens = head(&outside);
        let has_version = |tokens: &[Token]| tokens.iter().any(|it| it.other().is_empty());
        let is_clause = tokens.is_empty() && !lex(&outside).is_empty();
        match inside.first().map(|first| head(first)) {
            Some(inside) if tokens.is_empty() && has_version(&inside) => Self::of_tokens(&inside),
            Some(inside) if tokens.is_empty() && !is_clause => Self::of_tokens(&inside),
            _ if is_clause && text.trim_start().starts_with("with") => Self::All,
            _ => Self::of_tokens(&tokens).with(|range| {
                for token in inside.iter().flat_map(|remark| lex(remark)) {
                    if let Token::Version(version) = token {
                        range.remarked.push(version);
                    }
                }
                // "2.1 (and prior)"
                let is_relation = |token: &str| is_among(token, EARLIER) || is_among(token, LATER);
                range.is_approximate |= inside
                    .iter()
                    .any(|remark| remark.split(' ').any(is_relation));
            }),
        }
    }

    /// Whether all of its text was understood.
    pub(crate) fn is_read(&self) -> bool {
        match self {
            Self::All => true,
            Self::Some(range) => !range.is_approximate,
            Self::Unreadable => false,
        }
    }

    /// Changes the range, if there is one.
    pub(crate) fn with(mut self, change: impl FnOnce(&mut Range)) -> Self {
        if let Self::Some(range) = &mut self {
            change(range);
        }
        self
    }

    fn of_tokens(tokens: &[Token]) -> Self {
        let has = |list| tokens.iter().any(|it| is_among(it.other(), list));
        // The numbers after a month are a date.
        let is_date =
            |pair: &[Token]| month_named(pair[0].other()).is_some() && pair[1].other().is_empty();
        if has(NEGATIONS) || tokens.windows(2).any(is_date) {
            return Self::Unreadable;
        }
        let is_version = |token: &Token| token.other().is_empty();
        let start = tokens.iter().take(4).map(Token::other);
        if start.eq(["all", "versions", "including", ""])
            && ![EARLIER, LATER, CONNECTIVES].into_iter().any(has)
        {
            return Self::All;
        }
        // The name of the software may stand before its version: "prior to ROS V5.0".
        let is_label = |at: usize| {
            at > 0
                && is_among(tokens[at - 1].other(), "< <= from to before version")
                && tokens.get(at + 1).is_some_and(is_version)
        };
        let is_known = |(at, token): (usize, &Token)| {
            is_version(token) || is_grammar(token.other()) || is_label(at)
        };
        let mut range = Range {
            is_approximate: !tokens.iter().enumerate().all(is_known),
            has_unread_suffix: (1..tokens.len())
                .any(|at| is_version(&tokens[at - 1]) && !is_known((at, &tokens[at]))),
            ..Range::default()
        };
        // In "Version B, Firmware A.01" the first is that of the hardware.
        let firmware = tokens.iter().position(|it| it.other() == "firmware");
        let skipped = firmware.filter(|at| {
            tokens[..*at].iter().any(is_version) && tokens[*at..].iter().any(is_version)
        });
        range.is_approximate |= skipped.is_some();
        range.read(&tokens[skipped.unwrap_or(0)..]);
        if tokens.iter().any(is_version) {
            Self::Some(range)
        } else if has("all any every *") && !has(EARLIER) && !has(LATER) {
            Self::All
        } else {
            Self::Unreadable
        }
    }
}

/// The tokens before the first clause that is not about versions.
pub(crate) fn head(text: &str) -> Vec<Token> {
    let mut tokens = lex(text);
    let end = tokens.iter().position(|it| is_among(it.other(), CLAUSES));
    tokens.truncate(end.unwrap_or(tokens.len()));
    tokens.retain(|token| !token.other().starts_with("cve-"));
    tokens
}

/// Whether the grammar knows a token.
pub(crate) fn is_grammar(token: &str) -> bool {
    let lists = [NEUTRAL, CONNECTIVES, EARLIER, LATER];
    lists.iter().any(|list| is_among(token, list))
}

impl Range {
    fn read(&mut self, tokens: &[Token]) {
        let mut before: Vec<&str> = Vec::new();
        let mut rest = tokens;
        let mut is_after_listed = false;
        let mut continued = None;
        while let [token, after @ ..] = rest {
            rest = after;
            let Token::Version(version) = token else {
                before.push(token.other());
                continue;
            };
            let mut relation = leading_relation(&before);
            let is_enumerated = before.iter().all(|token| is_among(token, "and or"));
            let starts_interval = version.is_series()
                || after.first().is_some_and(|next| {
                    is_among(next.other(), "to through thru - up prior before <")
                });
            if is_enumerated && (!starts_interval || matches!(continued, Some(Relation::Through))) {
                relation = continued.unwrap_or(relation);
            }
            continued = continuation(relation, &before);
            if let Some((trailing, count)) = trailing_relation(after) {
                // "20 to 30 and earlier" names no single version 20.
                if matches!((relation, trailing), (Relation::Through, Relation::High(_))) {
                    self.listed.pop();
                }
                relation = trailing;
                rest = &after[count..];
            }
            // "6.x prior to 6.6" and "2.0 up to 2.6" begin with the version before.
            let has_start = matches!(relation, Relation::High(_))
                && is_after_listed
                && before.first().is_some_and(|it| !is_among(it, "and or | &"))
                && self
                    .listed
                    .last()
                    .is_some_and(|start| version.extends(start) || before.contains(&"up"));
            if has_start && let Some(start) = self.listed.pop() {
                self.add(Relation::Low(Inclusion::Included), start);
            }
            is_after_listed = matches!(relation, Relation::Equal);
            self.add(relation, version.clone());
            before.clear();
        }
        // "2.1 onwards" and "2.1 prior" are not read, so they must not clear anything.
        self.is_approximate |= before.iter().any(|it| !is_among(it, NEUTRAL));
    }

    fn add(&mut self, relation: Relation, version: Version) {
        let bound = |version, inclusion| Some(Bound { version, inclusion });
        match relation {
            Relation::Equal => self.listed.push(version),
            Relation::Unequal => self.excluded.push(version),
            Relation::Low(inclusion) => self.intervals.push(Interval {
                low: bound(version, inclusion),
                high: None,
            }),
            Relation::High(inclusion) => self.close(Bound { version, inclusion }),
            Relation::Through => {
                let is_open = self.intervals.last().is_some_and(|it| it.high.is_none());
                if !is_open && let Some(low) = self.listed.pop() {
                    self.add(Relation::Low(Inclusion::Included), low);
                }
                self.add(Relation::High(Inclusion::Included), version);
            }
        }
    }

    /// Ends the interval that is open, or adds one without a start.
    fn close(&mut self, high: Bound) {
        // Bounds with nothing between them are a mistake of the publisher.
        if let Some(Interval {
            low: Some(low),
            high: None,
        }) = self.intervals.last()
        {
            let is_exclusive = [low.inclusion, high.inclusion].contains(&Inclusion::Excluded);
            let order = low.version.compare(&high.version);
            self.is_approximate |=
                order == Some(Ordering::Greater) || (is_exclusive && low.version.is(&high.version));
        }
        let fits = |open: &Interval| {
            let low = open.low.as_ref();
            open.high.is_none() && low.is_some_and(|low| high.version.reaches(&low.version))
        };
        match self.intervals.last_mut() {
            Some(open) if fits(open) => open.high = Some(high),
            _ => self.intervals.push(Interval {
                low: None,
                high: Some(high),
            }),
        }
    }
}

impl Interval {
    /// From `low` to the first of `ends` after it.
    pub(crate) fn ending_at_first(low: Option<Bound>, ends: &[Bound]) -> Self {
        let is_after = |end: &&Bound| {
            low.as_ref().is_none_or(|low| match end.inclusion {
                Inclusion::Excluded => end.version.compare(&low.version) == Some(Ordering::Greater),
                Inclusion::Included | Inclusion::Unclear => end.version.reaches(&low.version),
            })
        };
        let ends = ends.iter().filter(is_after);
        let high = ends.reduce(|one, other| {
            if other.version.reaches(&one.version) {
                one
            } else {
                other
            }
        });
        Self {
            high: high.cloned(),
            low,
        }
    }
}

/// What a relation makes of the next version of a list: "before 3.14.25 and 3.15.18".
fn continuation(relation: Relation, before: &[&str]) -> Option<Relation> {
    match relation {
        Relation::High(Inclusion::Included) => Some(relation),
        // It may also be one more version that is affected.
        Relation::High(_) => Some(Relation::High(Inclusion::Unclear)),
        Relation::Low(_) if before.contains(&"between") => Some(Relation::Through),
        Relation::Equal | Relation::Unequal | Relation::Low(_) | Relation::Through => None,
    }
}

fn leading_relation(before: &[&str]) -> Relation {
    let has = |list| before.iter().any(|token| is_among(token, list));
    let inclusion = if has("including inclusive equal =") {
        Inclusion::Included
    } else {
        Inclusion::Excluded
    };
    if has("<= =<") || (has("up until") && has("including inclusive")) {
        Relation::High(Inclusion::Included)
    } else if has("<") || has(EARLIER) {
        Relation::High(inclusion)
    } else if has("up until") {
        Relation::High(Inclusion::Unclear)
    } else if has(">= from since starting between") {
        Relation::Low(Inclusion::Included)
    } else if has(">") || has(LATER) {
        Relation::Low(inclusion)
    } else if has("to through thru -") {
        Relation::Through
    } else if has("!=") {
        Relation::Unequal
    } else {
        Relation::Equal
    }
}

/// "And prior" or "or later" after a version, and how many tokens it has.
fn trailing_relation(after: &[Token]) -> Option<(Relation, usize)> {
    let at = |at: usize| after.get(at).map_or("", Token::other);
    let count = 2
        + (1..3)
            .take_while(|it| is_among(at(*it), "all any versions"))
            .count();
    // In "1.0 and prior to 2.0" it belongs to the next version.
    if !is_among(at(0), "and or &") || is_among(at(count), "to than") {
        None
    } else if is_among(at(count - 1), EARLIER) {
        Some((Relation::High(Inclusion::Included), count))
    } else if is_among(at(count - 1), LATER) || at(count - 1) == "up" {
        Some((Relation::Low(Inclusion::Included), count))
    } else {
        None
    }
}

impl fmt::Display for Versions {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => out.write_str("all versions"),
            Self::Some(range) => range.fmt(out),
            Self::Unreadable => out.write_str("versions that cannot be read"),
        }
    }
}

impl fmt::Display for Range {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        const SHOWN_MAX: usize = 8;
        let intervals = self.intervals.iter().map(Interval::to_string);
        let listed = self.listed.iter().map(Version::to_string);
        let excluded = self.excluded.iter().map(|it| format!("not {it}"));
        let mut items = intervals.chain(listed).chain(excluded);
        let shown: Vec<String> = items.by_ref().take(SHOWN_MAX).collect();
        let more = if items.next().is_some() { ", …" } else { "" };
        write!(out, "{}{more}", shown.join(", "))
    }
}

impl fmt::Display for Interval {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Bound { version, inclusion }) = &self.low {
            let is_excluded = *inclusion == Inclusion::Excluded;
            write!(out, "{}{version}", if is_excluded { "after " } else { "" })?;
            if self.high.is_none() && !is_excluded {
                out.write_str(" and later")?;
            }
        }
        let Some(Bound { version, inclusion }) = &self.high else {
            return Ok(());
        };
        match (self.low.is_some(), inclusion) {
            (false, Inclusion::Included) => write!(out, "{version} and earlier"),
            (false, Inclusion::Excluded) => write!(out, "versions before {version}"),
            (false, Inclusion::Unclear) => write!(out, "versions up to {version}"),
            (true, Inclusion::Included) => write!(out, " to {version}"),
            (true, Inclusion::Excluded) => write!(out, " to before {version}"),
            (true, Inclusion::Unclear) => write!(out, " up to {version}"),
        }
    }
}
