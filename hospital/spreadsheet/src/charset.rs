//! The character sets in which spreadsheets save text. Unlike that of a settings file, that of a
//! table is guessed if it is not Unicode, and the guess is reported.

use std::collections::BTreeSet;
use std::str::FromStr;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{
    Encoding, SHIFT_JIS, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252,
};

use crate::error::Error;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Charset {
    Standard(&'static Encoding),
    /// A code page of Excel's "CSV (MS-DOS)": its name, and its characters from 0x80.
    Dos(&'static str, &'static str),
}

/// The text of a file.
pub(crate) struct Decoded {
    /// Without a byte order mark; its lines end with LF.
    pub(crate) text: String,
    pub(crate) charset: Charset,
    pub(crate) is_guessed: bool,
    /// The lines with bytes that are not of this character set.
    pub(crate) damaged: BTreeSet<usize>,
}

/// Decodes line by line, so that a line from another file garbles no other.
pub(crate) fn decode(bytes: &[u8], stated: Option<Charset>) -> Result<Decoded, Error> {
    if let Some(encoding) = utf_16(bytes, stated) {
        let (text, is_damaged) = encoding.decode_with_bom_removal(bytes);
        if is_damaged || text.contains('\0') {
            return Err(Error::NotText);
        }
        let charset = Charset::Standard(encoding);
        return Ok(Decoded {
            charset,
            ..decode(text.as_bytes(), None)?
        });
    }
    let marked = bytes.strip_prefix(b"\xef\xbb\xbf");
    let bytes = marked.unwrap_or(bytes);
    if let Some(index) = lines(bytes).position(|line| line.contains(&0)) {
        return Err(Error::NulByte { line: index + 1 });
    }
    let is_unicode = marked.is_some() || is_mostly_utf_8(bytes);
    let charset = match stated {
        Some(charset) if str::from_utf8(bytes).is_err() || !is_clearly_utf_8(bytes) => charset,
        None if !is_unicode => guess(bytes),
        Some(_) | None => Charset::Standard(UTF_8),
    };
    let may_mix = is_unicode || charset.is_single_byte();
    let mut text = String::new();
    let mut damaged = BTreeSet::new();
    for (number, line) in (1..).zip(lines(bytes)) {
        let is_utf_8 = may_mix && is_clearly_utf_8(line);
        let of_line = if is_utf_8 {
            Charset::Standard(UTF_8)
        } else {
            charset
        };
        let (line, is_damaged) = of_line.decode(line);
        text.extend([&*line, "\n"]);
        damaged.extend(is_damaged.then_some(number));
    }
    let is_guessed = stated.is_none() && !is_unicode;
    Ok(Decoded {
        text,
        charset,
        is_guessed,
        damaged,
    })
}

impl Charset {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Standard(encoding) => encoding.name(),
            Self::Dos(name, _) => name,
        }
    }

    fn is_single_byte(self) -> bool {
        match self {
            Self::Standard(encoding) => encoding.is_single_byte(),
            Self::Dos(..) => true,
        }
    }

    /// The text, and whether a byte was not valid.
    fn decode(self, bytes: &[u8]) -> (String, bool) {
        match self {
            Self::Standard(encoding) => {
                let (text, is_damaged) = encoding.decode_without_bom_handling(bytes);
                (text.into_owned(), is_damaged)
            }
            Self::Dos(_, upper) => {
                let letter = |byte: &u8| {
                    let index = byte.checked_sub(0x80).map(usize::from);
                    index
                        .and_then(|index| upper.chars().nth(index))
                        .unwrap_or(char::from(*byte))
                };
                (bytes.iter().map(letter).collect(), false)
            }
        }
    }
}

/// A name of no character set that can be read.
#[derive(Debug, thiserror::Error)]
#[error("write a character set such as utf-8, windows-1252, windows-1250, cp850 or shift_jis")]
pub struct UnknownCharset;

impl FromStr for Charset {
    type Err = UnknownCharset;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let name = name.trim().to_lowercase();
        let page = name.trim_start_matches(|letter: char| !letter.is_ascii_digit());
        let label = match page {
            "437" => return Ok(CP437),
            "850" => return Ok(CP850),
            "852" => return Ok(CP852),
            "932" => "shift_jis",
            "936" => "gbk",
            "950" => "big5",
            "65001" | "8-sig" => "utf-8",
            _ => &name,
        };
        let labels = [
            label.to_owned(),
            label.replace('-', ""),
            format!("windows-{page}"),
        ];
        let known = |label: &String| Encoding::for_label_no_replacement(label.as_bytes());
        let found = labels.iter().find_map(known);
        found.map(Self::Standard).ok_or(UnknownCharset)
    }
}

fn utf_16(bytes: &[u8], stated: Option<Charset>) -> Option<&'static Encoding> {
    match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => Some(UTF_16LE),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => Some(UTF_16BE),
        _ => [UTF_16LE, UTF_16BE]
            .into_iter()
            .find(|wide| stated == Some(Charset::Standard(wide))),
    }
}

/// Lines end with LF, CR LF or CR.
fn lines(bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = bytes.split(|byte| *byte == b'\n');
    lines.flat_map(|line| {
        line.strip_suffix(b"\r")
            .unwrap_or(line)
            .split(|byte| *byte == b'\r')
    })
}

fn is_mostly_utf_8(bytes: &[u8]) -> bool {
    let clear = lines(bytes).filter(|line| is_clearly_utf_8(line)).count();
    let is_other = |line: &[u8]| str::from_utf8(line).is_err() && !is_clearly_utf_8(line);
    clear >= lines(bytes).filter(|line| is_other(line)).count()
}

/// Whether it has more valid sequences of UTF-8 than other character sets produce by chance.
fn is_clearly_utf_8(bytes: &[u8]) -> bool {
    if bytes.is_ascii() {
        return false;
    }
    let letters = || bytes.utf8_chunks().flat_map(|chunk| chunk.valid().chars());
    let invalid = bytes
        .utf8_chunks()
        .filter(|chunk| !chunk.invalid().is_empty())
        .count();
    let latin = letters()
        .filter(|letter| matches!(letter, '\u{a0}'..='ž' | '–'..='™'))
        .count();
    let all = letters().filter(|letter| !letter.is_ascii()).count();
    latin >= invalid.max(1) || all >= 2 + 3 * invalid
}

/// The detector knows no DOS code page, and errs on a few letters. So a usual character set wins
/// over its answer if that gives a more plausible text.
fn guess(bytes: &[u8]) -> Charset {
    let others = lines(bytes).filter(|line| str::from_utf8(line).is_err());
    let mut sample = others
        .take(SAMPLE_LINES_MAX)
        .collect::<Vec<_>>()
        .join(&b'\n');
    sample.push(b'\n');
    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(&sample, true);
    let detected = Charset::Standard(detector.guess(None, Utf8Detection::Deny));
    let [western, central, cyrillic, japanese] =
        [WINDOWS_1252, WINDOWS_1250, WINDOWS_1251, SHIFT_JIS].map(Charset::Standard);
    if detected.decode(&sample) == western.decode(&sample)
        && penalty(&western.decode(&sample).0) == 0
    {
        return western;
    }
    let candidates = [detected, western, central, CP850, cyrillic, japanese].into_iter();
    candidates
        .min_by_key(|charset| penalty(&charset.decode(&sample).0))
        .unwrap_or(detected)
}

/// How many characters are unlikely between their neighbours.
fn penalty(text: &str) -> usize {
    let is_accented = |letter: char| ('\u{80}'..'\u{370}').contains(&letter);
    let is_hungarian = text.contains('á') && text.contains(['ö', 'ü']) && !text.contains('ç');
    let is_unlikely = |before: char, letter: char, after: char| match letter {
        '\0'..='\x7f' | '’' | '´' | '–' | '—' | '\u{a0}' | 'µ' => false,
        '\u{80}'..='\u{9f}' | '─'..='▓' | '\u{fffd}' | 'ƒ' | 'ˆ' | 'ˇ' | '‚' | '‡' | '¤' => {
            true
        }
        '\u{3000}'..='\u{30ff}' | '\u{ff01}'..='\u{ff5e}' => {
            before.is_ascii_lowercase() || after.is_ascii_lowercase()
        }
        // Windows-1252 has these for the Hungarian ő and ű.
        'õ' | 'û' => is_hungarian,
        '™' | '”' => after.is_alphabetic(),
        _ if !letter.is_alphabetic() => before.is_alphabetic() && after.is_alphabetic(),
        _ if before.is_lowercase() && letter.is_uppercase() => true,
        _ if is_accented(letter) => {
            is_accented(before) && is_accented(after) && letter <= 'ÿ' && before <= 'ÿ'
        }
        _ => before.is_ascii_lowercase() || after.is_ascii_lowercase(),
    };
    let letters: Vec<_> = [' '].into_iter().chain(text.chars()).collect();
    letters
        .windows(3)
        .filter(|three| is_unlikely(three[0], three[1], three[2]))
        .count()
}

const SAMPLE_LINES_MAX: usize = 2_000;
const CP437: Charset = Charset::Dos(
    "cp437",
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐\
     └┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}",
);
const CP850: Charset = Charset::Dos(
    "cp850",
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐\
     └┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}",
);
const CP852: Charset = Charset::Dos(
    "cp852",
    "ÇüéâäůćçłëŐőîŹÄĆÉĹĺôöĽľŚśÖÜŤťŁ×čáíóúĄąŽžĘę¬źČş«»░▒▓│┤ÁÂĚŞ╣║╗╝Żż┐\
     └┴┬├─┼Ăă╚╔╩╦╠═╬¤đĐĎËďŇÍÎě┘┌█▄ŢŮ▀ÓßÔŃńňŠšŔÚŕŰýÝţ´\u{ad}˝˛ˇ˘§÷¸°¨˙űŘř■\u{a0}",
);
