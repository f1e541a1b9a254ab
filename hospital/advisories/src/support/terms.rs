//! Splits the name of an operating system into terms, and spells out abbreviations.

/// `windows`, `7`, `embedded` and `sp1` for `Win7 Emb. Service Pack 1 (x64)`.
pub(super) fn terms(text: &str) -> Vec<String> {
    let mut spaced = format!(" {} ", runs(&text.to_lowercase()).join(" "));
    for (spellings, standard) in SYNONYMS {
        for spelling in spellings.split('|') {
            spaced = spaced.replace(&format!(" {spelling} "), &format!(" {standard} "));
        }
    }

    // `sp1`, `r2` and `21h2` are one term each.
    let joined = spaced
        .replace(" sp ", " sp")
        .replace(" r 2 ", " r2 ")
        .replace(" h ", "h");
    joined.split_whitespace().map(str::to_owned).collect()
}

/// Such as `7` or `22.04`.
pub(super) fn is_number(term: &str) -> bool {
    !term.is_empty() && term.chars().all(is_of_number)
}

fn is_of_number(letter: char) -> bool {
    letter.is_ascii_digit() || letter == '.'
}

/// The runs of letters, and the numbers.
fn runs(text: &str) -> Vec<String> {
    let class = |letter: char| (letter.is_alphabetic(), is_of_number(letter));
    let letters = Vec::from_iter(text.chars());

    letters
        .chunk_by(|one, next| class(*one) == class(*next))
        .map(|run| String::from_iter(run).trim_matches('.').to_owned())
        .filter(|run| run.starts_with(char::is_alphanumeric))
        .collect()
}

/// They are replaced in this order.
const SYNONYMS: &[(&str, &str)] = &[
    ("x 86 64|x 64|x 86|amd 64|32 bit|64 bit", ""),
    // That is a licence for the ordinary edition.
    ("for embedded systems", ""),
    ("service pack", "sp"),
    ("w 2 k 3|win 2 k 3", "windows 2003"),
    ("w 2 k 8|win 2 k 8", "windows 2008"),
    ("w 2 k|win 2 k", "windows 2000"),
    ("w 7", "windows 7"),
    ("w 10", "windows 10"),
    ("w 11", "windows 11"),
    ("win|mswin", "windows"),
    ("winnt", "windows nt"),
    ("winxp|windowsxp|wxp", "xp"),
    ("xpe|winxpe|xp e", "xp embedded"),
    ("wes 09", "wes 2009"),
    ("wes", "windows embedded standard"),
    ("wince|wec|windows ce", "windows embedded compact"),
    ("ce", "compact"),
    ("posready|pos ready", "windows embedded posready"),
    ("emb|embed|embd", "embedded"),
    ("std", "standard"),
    ("srv|svr", "server"),
    ("ent|education", "enterprise"),
    ("professional|prof|home", "pro"),
    ("ltsb|lts", "ltsc"),
    ("sac|cbb", "gac"),
    // Red Hat Linux 9 is two decades older than RHEL 9.
    ("red hat linux|redhat linux", "rhl"),
    ("red hat|redhat", "rhel"),
    ("suse linux enterprise|suse enterprise", "sles"),
    ("cent os", "centos"),
    ("oracle solaris", "solaris"),
    ("mac os|os x|osx", "macos"),
];
