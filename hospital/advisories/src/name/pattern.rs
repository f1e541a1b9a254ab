//! Terms that stand for several: `MX400-MX850`, `7XX`, and the `600` of a family.

/// What a term stands for besides itself.
#[derive(Debug, Clone)]
pub(super) enum Pattern {
    /// The numbers between these, both included.
    Span(u64, u64),
    /// The terms that begin so, where `x` is any character.
    Placeholders(Box<str>),
}

impl Pattern {
    pub(super) fn covers(&self, text: &str) -> bool {
        match self {
            Self::Span(low, high) => text
                .parse()
                .is_ok_and(|number| (*low..=*high).contains(&number)),
            Self::Placeholders(pattern) => {
                // Placeholders at the end may stand for letters, which are a term of their own.
                let fixed = pattern.trim_end_matches('x').len();
                // The X of the model `7213X` is a letter.
                let is_suffixed = text.len() > pattern.len() && text.starts_with(char::is_numeric);
                let text = if is_suffixed {
                    text.trim_end_matches(char::is_alphabetic)
                } else {
                    text
                };
                let fits_length = text.len() == pattern.len()
                    || text.len() == fixed
                    || (fixed >= 2 && text.len() > fixed);
                let mut pairs = pattern.bytes().zip(text.bytes());
                fits_length && pairs.all(|(own, other)| own == b'x' || own == other)
            }
        }
    }
}

/// Whether `number` is among the hundreds or thousands of `round`, as 612 is of 600.
pub(super) fn rounds_to(number: &str, round: &str) -> bool {
    round.ends_with("00")
        && number.len() == round.len()
        && number.starts_with(round.trim_end_matches('0'))
}

/// Whether `number` is `short` with the digits of an order code, as 5510 is 55.
pub(super) fn continues(number: &str, short: &str) -> bool {
    short.len() >= 2 && number.len() >= short.len() + 2 && number.starts_with(short)
}

/// The pattern with which a part of a name begins: `7xx`, `1x1`, `8z`, `axx`.
pub(super) fn leading(part: &str) -> Option<&str> {
    if !part.starts_with(|first: char| first.is_ascii_digit()) {
        let is_pattern = part.ends_with("xx")
            && !part.starts_with('x')
            && part.bytes().all(|byte| byte.is_ascii_lowercase());
        return is_pattern.then_some(part);
    }
    let rest = part.trim_start_matches(|letter| matches!(letter, '0'..='9' | 'x' | 'y' | 'z'));
    let run = &part[..part.len() - rest.len()];
    // The X of `1050XC` is a letter.
    let is_letter = !rest.is_empty()
        && run.bytes().filter(u8::is_ascii_alphabetic).count() == 1
        && run.ends_with(char::is_alphabetic)
        && run.len() > 3;
    (run.contains(char::is_alphabetic) && !is_letter).then_some(run)
}
