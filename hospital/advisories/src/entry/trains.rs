//! Versions and release trains within the name of a product: "Portal V8", "Pump 3.1 and later".

use crate::text::{is_among, split_parentheses};
use crate::version::{Bound, Inclusion, Token, Version, Versions, lex, starts_with_addition};

pub(super) const VERSION_KEYWORDS: &str = "version versions release releases revision revisions";

/// For a product without a version field: "Pump 3.1", "Pump < 3.1", "Pump all versions".
pub(super) fn split_at_versions(text: &str) -> (String, Versions) {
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
pub(super) fn with_versions_of_name(name: String, versions: Versions) -> (String, Versions) {
    // "Portal V8 and later"
    let starts = name.match_indices(' ').map(|(at, _)| name.split_at(at));
    for (start, rest) in starts {
        if rest
            .split_whitespace()
            .next()
            .is_some_and(|first| is_dotted(first) || is_train(first))
            && !start.ends_with("hardware version")
            && let Versions::Some(mut range) = Versions::parse(rest)
            && range.has_interval()
        {
            // "V100 through V800" may be models.
            range.is_approximate |= !range.versions().any(Version::is_unmistakable)
                && range.versions().any(|bound| bound.to_string().len() > 3);
            let is_all = matches!(versions, Versions::All);
            return (
                start.to_owned(),
                if is_all {
                    Versions::Some(range)
                } else {
                    versions
                },
            );
        }
    }
    // The train may be followed by a variant: "Portal V8 (Client)".
    let ends = name.trim_end().match_indices([' ', ')']).map(|(at, _)| at);
    let is_alone = name
        .split([' ', '(', ')'])
        .filter(|piece| is_train(piece))
        .count()
        == 1;
    let inner = ends.filter(|at| is_alone && name[..*at].rsplit(' ').next().is_some_and(is_train));
    for end in inner.chain([name.len()]) {
        if let Some((start, versions)) = with_train_of_name(&name[..end], &versions) {
            return (start + &name[end..], versions);
        }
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
        Versions::All => {
            let whole = Versions::parse(last).with(|range| range.is_train = true);
            return Some((rest.to_owned(), whole));
        }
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

fn is_train(piece: &str) -> bool {
    let number = piece.strip_prefix(['V', 'v']).unwrap_or_default();
    number.len() > 1 && number.starts_with(char::is_numeric)
}

/// `3.1` and `v8.x`, but not `1.5T`.
pub(super) fn is_dotted(piece: &str) -> bool {
    let is_version = |it: &Version| it.is_unmistakable() && !piece.ends_with('T');
    matches!(lex(piece).as_slice(), [Token::Version(version)] if is_version(version))
}

/// "Portal 2014 R2" in "SP1 and prior" is "Portal" in "2014 R2 SP1 and prior".
pub(super) fn continued_release(name: &str, prose: &str) -> Option<(String, Versions)> {
    let name = name.trim_end();
    let at = name.rfind(" 20").or_else(|| name.rfind(' '))?;
    let release = &name[at + 1..];
    let whole = starts_with_addition(prose).then(|| format!("{release} {prose}"))?;
    let Some(Token::Version(first)) = lex(&whole).into_iter().next() else {
        return None;
    };
    let is_version = first.is_unmistakable() || first.is_release_of_year();
    (is_version && first.to_string() != release)
        .then(|| (name[..at].to_owned(), Versions::parse(&whole)))
}
