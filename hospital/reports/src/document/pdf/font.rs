//! Chooses the font of a document: Helvetica, which every reader of PDF has, or else the
//! embedded Arimo. A character that both lack becomes `?`.

use pdf_writer::{Name, Pdf, Ref};
use unicode_normalization::UnicodeNormalization;

use super::arimo::{Arimo, Glyph};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Font {
    pub(super) is_embedded: bool,
    pub(super) is_bold: bool,
}

impl Font {
    pub(super) fn name(self) -> Name<'static> {
        if self.is_embedded {
            Arimo::of_weight(self.is_bold).name
        } else if self.is_bold {
            Name(b"Helvetica-Bold")
        } else {
            Name(b"Helvetica")
        }
    }

    pub(super) fn encode(self, text: &str) -> Vec<u8> {
        if self.is_embedded {
            return glyphs(text, self.is_bold)
                .flat_map(|glyph| glyph.id.to_be_bytes())
                .collect();
        }
        text.nfc().map(|it| code(it).unwrap_or(b'?')).collect()
    }

    /// Writes its objects, and returns the one that pages refer to.
    pub(super) fn write(self, pdf: &mut Pdf, next: &mut Ref) -> Ref {
        if self.is_embedded {
            return Arimo::of_weight(self.is_bold).embed(pdf, next);
        }

        let id = next.bump();
        pdf.type1_font(id)
            .base_font(self.name())
            .encoding_predefined(Name(b"WinAnsiEncoding"));
        id
    }
}

pub(super) fn needs_embedding(text: &str) -> bool {
    let arimo = Arimo::of_weight(false);
    text.nfc()
        .any(|letter| code(letter).is_none() && arimo.glyph(letter).is_some())
}

pub(super) fn can_encode(text: &str) -> bool {
    let arimo = Arimo::of_weight(false);
    text.nfc().all(|letter| arimo.glyph(letter).is_some())
}

/// The width of a text in points, in either font.
pub(super) fn width(text: &str, size: f32, is_bold: bool) -> f32 {
    let widths = glyphs(text, is_bold).map(|glyph| f32::from(glyph.width));
    widths.sum::<f32>() * size / 1000.0
}

fn glyphs(text: &str, is_bold: bool) -> impl Iterator<Item = Glyph> {
    let arimo = Arimo::of_weight(is_bold);
    text.nfc()
        .filter_map(move |letter| arimo.glyph(letter).or_else(|| arimo.glyph('?')))
}

/// In Helvetica's encoding, WinAnsi.
fn code(letter: char) -> Option<u8> {
    if matches!(letter, ' '..='~' | '\u{a0}'..='\u{ff}') {
        return u8::try_from(letter).ok();
    }
    let mut codes = (0x80..).zip(FROM_0X80.chars());
    let found = codes.find(|(_, it)| *it == letter);
    found.map(|(code, _)| code)
}

/// The characters of the codes 0x80 to 0x9f, where WinAnsi is not Latin-1; a space if it has none.
const FROM_0X80: &str = "€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ";
