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
        .replace(" r 3 ", " r3 ")
        .replace(" h ", "h");
    joined.split_whitespace().map(str::to_owned).collect()
}

/// Such as `7` or `22.04`.
pub(super) fn is_number(term: &str) -> bool {
    !term.is_empty() && term.chars().all(is_of_number)
}

/// `3` for `sp3`.
pub(super) fn service_pack(term: &str) -> Option<&str> {
    term.strip_prefix("sp").filter(|it| is_number(it))
}

/// Whether a term may be in the name of any system without making it another product.
pub(super) fn is_neutral(term: &str) -> bool {
    is_among(NEUTRAL, term) || service_pack(term).is_some()
}

/// `list` has blanks between its terms.
pub(super) fn is_among(list: &str, term: &str) -> bool {
    list.split(' ').any(|known| known == term)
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

const NEUTRAL: &str = "version ver v release edition build os operating system based with r tm \
    arm sparc english en us german deutsch de mui oem";

/// They are replaced in this order.
const SYNONYMS: &[(&str, &str)] = &[
    ("x 86 64|x 64|x 86|amd 64|32 bit|64 bit", ""),
    ("32 bits|64 bits|arm 64|aarch 64|i 386|i 686", ""),
    ("cpe 2.3 o|cpe o", ""),
    // That is a licence for the ordinary edition.
    ("for embedded systems", ""),
    ("service pack", "sp"),
    // Scanners write `XP SP2 or SP3`.
    ("or sp", "sp"),
    ("w 2 k", "windows 2 k"),
    ("2 k 3", "2003"),
    ("2 k 8", "2008"),
    ("2 k 12", "2012"),
    ("2 k 16", "2016"),
    ("2 k 19", "2019"),
    ("2 k 22", "2022"),
    ("2 k 25", "2025"),
    ("2 k", "2000"),
    // Both ended on one day.
    ("2003 r 2", "2003"),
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
    ("server core", "server"),
    ("industry", "embedded industry"),
    // The registry's names of editions.
    ("iotenterprises", "iot enterprise ltsc"),
    ("iotenterprise", "iot enterprise"),
    ("enterprises", "enterprise ltsc"),
    (
        "ent|education|entreprise|корпоративная|企业版",
        "enterprise",
    ),
    ("professional|professionnel|profesional|prof|home", "pro"),
    ("ltsb|lts", "ltsc"),
    ("sac|cbb", "gac"),
    // Red Hat Linux 9 is two decades older than RHEL 9.
    ("red hat linux|redhat linux", "rhl"),
    ("red hat|redhat", "rhel"),
    ("suse linux enterprise|suse enterprise", "sles"),
    ("cent os", "centos"),
    ("oracle solaris|sun solaris", "solaris"),
    ("sunos 5.8", "solaris 8"),
    ("sunos 5.9", "solaris 9"),
    ("sunos 5.10", "solaris 10"),
    ("sunos 5.11", "solaris 11"),
    ("mac os x|mac osx|macos x|mac os|os x|osx", "macos"),
];
