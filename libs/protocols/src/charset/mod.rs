//! The character sets that HL7 declares in MSH-18 and DICOM in Specific Character Set: which bytes
//! of a text are delimiters, and which letters the others are.

mod iso2022;

use encoding_rs::{BIG5, DecoderResult, EUC_KR, Encoding, GB18030, GBK, SHIFT_JIS, UTF_8};

/// A character set in which ASCII has its usual bytes. The default is UTF-8.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Charset {
    table: Table,
    /// Whether escape sequences of ISO 2022 switch to other tables.
    has_escapes: bool,
}

/// How to tell a delimiter from the same byte within a letter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scheme {
    /// No letter has a byte of ASCII.
    Bytes,
    /// Big5 and GB 18030: a byte from 0x81 on begins a pair.
    Pairs,
    /// The same, except for the katakana from 0xa1 to 0xdf.
    ShiftJis,
    /// All bytes behind an escape sequence can be parts of letters.
    Iso2022,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Table {
    #[default]
    Utf8,
    /// `encoding_rs` has only Windows-1252, which shows control characters as letters.
    Latin1,
    Other(&'static Encoding),
}

impl Charset {
    /// Reads a declaration, whose values are separated by `separator`. Unknown names count as
    /// UTF-8, so that other bytes are shown as bytes and not as wrong letters.
    #[must_use]
    pub fn declared(names: &[u8], separator: u8) -> Self {
        let mut charset = Self::default();
        if names.is_empty() {
            return charset;
        }
        // An alternate set fills the upper half only of a default that has none, such as ASCII.
        let mut is_utf8 = false;
        for (index, name) in names.split(|byte| *byte == separator).enumerate() {
            let named = Self::named(name);
            charset.has_escapes |= named.has_escapes || index > 0;
            is_utf8 |= index == 0 && UTF8_NAMES.contains(&normalized(name).as_str());
            if charset.table == Table::Utf8 && !is_utf8 {
                charset.table = named.table;
            }
            if !named.has_escapes && charset.table == named.table && named.scheme() == Scheme::Pairs
            {
                return named;
            }
        }
        charset
    }

    /// The text; a byte that is no part of a letter is written as `\xfc`.
    #[must_use]
    pub fn decode(self, bytes: &[u8]) -> String {
        if self.has_escapes {
            iso2022::decode(bytes, self.table)
        } else {
            self.table.decode(bytes)
        }
    }

    /// The same for a text that returns to its first table at each of these delimiters.
    #[must_use]
    pub fn decode_parts(self, bytes: &[u8], delimiters: &[u8]) -> String {
        let mut is_ascii = self.scheme().ascii_test(bytes);
        let parts = bytes.split_inclusive(|byte| is_ascii(*byte) && delimiters.contains(byte));
        parts.map(|part| self.decode(part)).collect()
    }

    /// A name as UTF-8; `None` for UTF-8 and Latin-1, which [`crate::text`] tells apart itself.
    pub(crate) fn convert_name(self, name: &[u8]) -> Option<String> {
        let is_needed = self.has_escapes || matches!(self.table, Table::Other(_));
        is_needed.then(|| self.decode(name))
    }

    pub(crate) fn scheme(self) -> Scheme {
        match self.table {
            _ if self.has_escapes => Scheme::Iso2022,
            Table::Other(table) if [BIG5, GB18030, GBK].contains(&table) => Scheme::Pairs,
            Table::Other(table) if table == SHIFT_JIS => Scheme::ShiftJis,
            Table::Utf8 | Table::Latin1 | Table::Other(_) => Scheme::Bytes,
        }
    }

    /// A name of HL7's table 0211, of DICOM PS3.3 C.12.1.1.2, or of IANA.
    fn named(name: &[u8]) -> Self {
        let letters = normalized(name);
        let key = letters.trim_start_matches("ISO");
        let (table, needs_escapes) = match key.trim_start_matches("2022") {
            "ASCII" | "USASCII" => (Table::Utf8, false),
            "IR87" | "IR159" | "JISX0202" | "JISX0208" | "JAS2020" => (Table::Utf8, true),
            "IR13" | "IR14" | "CP932" => (Table::Other(SHIFT_JIS), false),
            "IR149" | "KSX1001" | "KR" => (Table::Other(EUC_KR), true),
            "IR58" | "CN" => (Table::Other(GBK), true),
            "BIG5" | "CP950" => (Table::Other(BIG5), false),
            key if key.starts_with("GB") || key == "CP936" => (Table::Other(GB18030), false),
            key => {
                let registered = ISO_8859.iter().find(|(known, ..)| *known == key);
                let part = registered.map(|(_, part, _)| *part);
                let part = part.or_else(|| key.strip_prefix("8859")?.parse().ok());
                (
                    part.map_or_else(|| Table::labelled(name), Table::iso_8859),
                    false,
                )
            }
        };
        let has_escapes = needs_escapes || key.starts_with("2022");
        Self { table, has_escapes }
    }
}

impl Scheme {
    /// Splits a text at each `separator` that is no part of a letter.
    pub(crate) fn split(self, text: &[u8], separator: Option<u8>) -> impl Iterator<Item = &[u8]> {
        let mut is_ascii = self.ascii_test(text);
        let mut rest = Some(text);

        std::iter::from_fn(move || {
            let text = rest?;
            let mut bytes = text.iter().copied();
            // Each header is split several times on its way, and nearly all are of single bytes.
            // Their loop needs no test for a letter.
            let end = if self == Self::Bytes {
                bytes.position(|byte| Some(byte) == separator)
            } else {
                bytes.position(|byte| is_ascii(byte) && Some(byte) == separator)
            };

            rest = end.map(|end| &text[end + 1..]);
            Some(&text[..end.unwrap_or(text.len())])
        })
    }

    /// Whether a byte stands for itself; to be called with each byte of `text` in turn.
    fn ascii_test(self, text: &[u8]) -> impl FnMut(u8) -> bool {
        let mut sets = iso2022::sets(text, Table::Utf8);
        let mut is_second = false;
        move |byte| match self {
            Self::Bytes => true,
            Self::Iso2022 => sets.next() == Some(iso2022::Set::Ascii),
            Self::Pairs | Self::ShiftJis => {
                let ends_pair = is_second && byte >= b'0';
                let is_katakana = self == Self::ShiftJis && (0xa0..=0xdf).contains(&byte);
                is_second = !ends_pair && (0x81..=0xfe).contains(&byte) && !is_katakana;
                !ends_pair
            }
        }
    }
}

impl Table {
    fn iso_8859(part: u8) -> Self {
        match part {
            1 => Self::Latin1,
            _ => Self::labelled(format!("iso-8859-{part}").as_bytes()),
        }
    }

    fn labelled(label: &[u8]) -> Self {
        let found = Encoding::for_label(label);
        let found = found.filter(|table| table.is_ascii_compatible() && *table != UTF_8);
        found.map_or(Self::Utf8, Self::Other)
    }

    fn decode(self, bytes: &[u8]) -> String {
        match self {
            Self::Utf8 => decode(UTF_8, bytes),
            Self::Latin1 => bytes.iter().copied().map(char::from).collect(),
            Self::Other(table) => decode(table, bytes),
        }
    }
}

/// The text; a byte that is no part of a letter is written as `\xfc`.
pub(crate) fn decode(encoding: &'static Encoding, bytes: &[u8]) -> String {
    let mut decoder = encoding.new_decoder_without_bom_handling();
    let mut text = String::new();
    let mut piece = String::with_capacity(1024);
    let mut at = 0;
    loop {
        piece.clear();
        let (result, read) =
            decoder.decode_to_string_without_replacement(&bytes[at..], &mut piece, true);
        text += &piece;
        at += read;
        match result {
            DecoderResult::InputEmpty => return text,
            DecoderResult::OutputFull => {}
            DecoderResult::Malformed(length, behind) => {
                let end = at.saturating_sub(behind.into());
                let invalid = &bytes[end.saturating_sub(length.into())..end];
                text.extend(invalid.escape_ascii().map(char::from));
            }
        }
    }
}

/// The letters and digits of a name, in capitals.
fn normalized(name: &[u8]) -> String {
    let letters = name.iter().filter(|byte| byte.is_ascii_alphanumeric());
    letters
        .map(|it| char::from(it.to_ascii_uppercase()))
        .collect()
}

/// What declares UTF-8, as [`normalized`] writes it.
const UTF8_NAMES: [&str; 4] = ["UNICODEUTF8", "UNICODE", "UTF8", "ISOIR192"];

/// The registered name of a part of ISO 8859, its number, and the last byte of its escape sequence.
const ISO_8859: [(&str, u8, u8); 11] = [
    ("IR100", 1, b'A'),
    ("IR101", 2, b'B'),
    ("IR109", 3, b'C'),
    ("IR110", 4, b'D'),
    ("IR144", 5, b'L'),
    ("IR127", 6, b'G'),
    ("IR126", 7, b'F'),
    ("IR138", 8, b'H'),
    ("IR148", 9, b'M'),
    ("IR166", 11, b'T'),
    ("IR203", 15, b'b'),
];
