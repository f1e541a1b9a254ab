//! The font Arimo, which has Helvetica's widths and also the letters that Helvetica lacks.
//! `fonts/subset.py` makes its files.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use pdf_writer::types::{CidFontType, FontFlags, SystemInfo, UnicodeCmap};
use pdf_writer::{Finish, Name, Pdf, Rect, Ref, Str};

/// One weight.
pub(super) struct Arimo {
    pub(super) name: Name<'static>,
    file: &'static [u8],
    /// Sorted by character.
    glyphs: Vec<Glyph>,
}

#[derive(Clone, Copy)]
pub(super) struct Glyph {
    letter: char,
    pub(super) id: u16,
    /// In thousandths of the size.
    pub(super) width: u16,
}

impl Arimo {
    pub(super) fn of_weight(is_bold: bool) -> &'static Self {
        &WEIGHTS[usize::from(is_bold)]
    }

    fn new(name: &'static [u8], file: &'static [u8], table: &[u8]) -> Self {
        let glyphs = table.chunks(6).filter_map(|row| {
            let number = |at: usize| u16::from_be_bytes([row[at], row[at + 1]]);
            Some(Glyph {
                letter: char::from_u32(number(0).into())?,
                id: number(2),
                width: number(4),
            })
        });
        Self {
            name: Name(name),
            file,
            glyphs: glyphs.collect(),
        }
    }

    pub(super) fn glyph(&self, letter: char) -> Option<Glyph> {
        let position = self.glyphs.binary_search_by_key(&letter, |it| it.letter);
        Some(self.glyphs[position.ok()?])
    }

    /// Writes it as a font whose codes are the ids of its glyphs, and returns that object.
    pub(super) fn embed(&self, pdf: &mut Pdf, next: &mut Ref) -> Ref {
        let descriptor = self.write_descriptor(pdf, next);
        // Of the characters that share a glyph, the first is the usual one.
        let by_id: BTreeMap<_, _> = self.glyphs.iter().rev().map(|it| (it.id, it)).collect();

        let descendant = next.bump();
        let mut font = pdf.cid_font(descendant);
        font.subtype(CidFontType::Type2)
            .base_font(self.name)
            .system_info(IDENTITY)
            .font_descriptor(descriptor)
            .cid_to_gid_map_predefined(Name(b"Identity"));
        let mut widths = font.widths();
        for (id, glyph) in &by_id {
            widths.consecutive(*id, [f32::from(glyph.width)]);
        }
        widths.finish();
        font.finish();

        // Readers need this to search and copy the text.
        let to_unicode = next.bump();
        let mut letters = UnicodeCmap::<u16>::new(Name(b"Letters"), IDENTITY);
        for (id, glyph) in &by_id {
            letters.pair(*id, glyph.letter);
        }
        pdf.cmap(to_unicode, &letters.finish());

        let id = next.bump();
        pdf.type0_font(id)
            .base_font(self.name)
            .encoding_predefined(Name(b"Identity-H"))
            .descendant_font(descendant)
            .to_unicode(to_unicode);
        id
    }

    fn write_descriptor(&self, pdf: &mut Pdf, next: &mut Ref) -> Ref {
        let file = next.bump();
        pdf.stream(file, self.file)
            .pair(Name(b"Length1"), self.file.len() as i32);

        let id = next.bump();
        pdf.font_descriptor(id)
            .name(self.name)
            .flags(FontFlags::SYMBOLIC)
            .bbox(Rect::new(-600.0, -400.0, 1_500.0, 1_100.0))
            .italic_angle(0.0)
            .ascent(905.0)
            .descent(-212.0)
            .cap_height(688.0)
            .stem_v(80.0)
            .font_file2(file);
        id
    }
}

/// PDF marks the name of a subset with six capitals.
static WEIGHTS: LazyLock<[Arimo; 2]> = LazyLock::new(|| {
    [
        Arimo::new(
            b"WARDAA+Arimo-Regular",
            include_bytes!("../../../fonts/Arimo-Regular.ttf"),
            include_bytes!("../../../fonts/Arimo-Regular.glyphs"),
        ),
        Arimo::new(
            b"WARDAB+Arimo-Bold",
            include_bytes!("../../../fonts/Arimo-Bold.ttf"),
            include_bytes!("../../../fonts/Arimo-Bold.glyphs"),
        ),
    ]
});

const IDENTITY: SystemInfo<'static> = SystemInfo {
    registry: Str(b"Adobe"),
    ordering: Str(b"Identity"),
    supplement: 0,
};
