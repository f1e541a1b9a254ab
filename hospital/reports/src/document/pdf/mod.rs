//! A document as a PDF file of A4 pages, with text that can be searched and copied.

mod arimo;
mod font;
mod layout;
mod wrap;

use std::collections::BTreeSet;

use pdf_writer::{Content, Finish, Pdf, Rect, Ref, Str, TextStr};

use self::font::Font;
use self::layout::Strip;
use crate::document::model::{Document, Label, Shape, Tone};

impl Document {
    /// The whole file. The same document always has the same bytes.
    #[must_use]
    pub fn pdf(&self) -> Vec<u8> {
        let (scale, pages) = self.fit();
        let mut next = Ref::new(1);
        let catalog = next.bump();
        let tree = next.bump();
        let info = next.bump();
        let ids: Vec<_> = pages.iter().map(|_| (next.bump(), next.bump())).collect();

        let mut pdf = Pdf::new();
        let mut root = pdf.catalog(catalog);
        root.pages(tree).lang(TextStr("en"));
        root.viewer_preferences().display_doc_title(true);
        root.finish();
        (pdf.document_info(info).title(TextStr(&self.full_title))).producer(TextStr("Ward"));
        let kids = ids.iter().map(|(page, _)| *page);
        pdf.pages(tree).kids(kids).count(ids.len() as i32);

        let is_embedded = self.texts(&pages).any(font::needs_embedding);
        let mut used = BTreeSet::new();
        for (index, (strip, (_, stream))) in pages.iter().zip(&ids).enumerate() {
            let number = format!("Page {} of {}", index + 1, pages.len());
            let mut content = Content::new();
            draw(&mut content, &mut used, &strip.shapes, scale, is_embedded);
            let footer = self.footer_of(strip, number);
            draw(&mut content, &mut used, &footer, 1.0, is_embedded);
            pdf.stream(*stream, &content.finish());
        }

        let write = |font: Font| (font.name(), font.write(&mut pdf, &mut next));
        let fonts: Vec<_> = used.into_iter().map(write).collect();
        for (id, stream) in ids {
            let mut page = pdf.page(id);
            page.media_box(Rect::new(0.0, 0.0, PAGE_WIDTH, PAGE_HEIGHT));
            page.parent(tree).contents(stream);
            page.resources().fonts().pairs(fonts.iter().copied());
        }
        pdf.finish()
    }

    /// Whether [`Self::pdf`] has `?` in place of characters that its font lacks.
    #[must_use]
    pub fn pdf_lacks_characters(&self) -> bool {
        let pages = layout::pages(self, WIDTH, HEIGHT);
        !self.texts(&pages).all(font::can_encode)
    }

    fn texts<'a>(&'a self, pages: &'a [Strip]) -> impl Iterator<Item = &'a str> {
        let shapes = pages.iter().flat_map(|page| &page.shapes);
        let labels = shapes.filter_map(|shape| match shape {
            Shape::Label(label) => Some(label.text.as_str()),
            Shape::Rect(_) => None,
        });
        labels.chain([self.footer.as_str()])
    }

    /// The largest scale at which it has two pages; if there is none, more pages at full size.
    fn fit(&self) -> (f32, Vec<Strip>) {
        let at = |scale: f32| (scale, layout::pages(self, WIDTH / scale, HEIGHT / scale));
        let full_size = at(1.0);
        // No scale halves the number of pages.
        if !(3..=4).contains(&full_size.1.len()) {
            return full_size;
        }
        let mut attempts = SMALLER_SCALES.into_iter().map(at);
        attempts
            .find(|(_, pages)| pages.len() <= 2)
            .unwrap_or(full_size)
    }

    fn footer_of(&self, page: &Strip, number: String) -> Vec<Shape> {
        let label = |x, below: f32, text| {
            Shape::Label(Label {
                x,
                y: HEIGHT + below,
                text,
                size: FOOTER_SIZE,
                tone: Tone::Muted,
                ..Label::default()
            })
        };
        let x = WIDTH - font::width(&number, FOOTER_SIZE, false);
        let mut shapes = vec![
            label(0.0, 16.0, self.footer.clone()),
            label(x, 16.0, number),
        ];
        let is_replaced =
            |it: &Shape| matches!(it, Shape::Label(it) if !font::can_encode(&it.text));
        if page.shapes.iter().any(is_replaced) {
            shapes.push(label(0.0, 26.0, REPLACED.to_owned()));
        }
        shapes
    }
}

/// Shapes count down from the top left corner of the text, and PDF counts up.
fn draw(
    content: &mut Content,
    used: &mut BTreeSet<Font>,
    shapes: &[Shape],
    scale: f32,
    is_embedded: bool,
) {
    let mut current = None;
    let mut set_tone = |content: &mut Content, tone: Tone| {
        if current.replace(tone) == Some(tone) {
            return;
        }
        let [red, green, blue] = tone.rgb().map(|it| f32::from(it) / 255.0);
        content.set_fill_rgb(red, green, blue);
    };
    content.save_state();
    content.transform([scale, 0.0, 0.0, scale, LEFT, PAGE_HEIGHT - TOP]);
    for shape in shapes {
        match shape {
            Shape::Rect(it) => {
                set_tone(content, it.tone);
                content.rect(it.x, -it.y - it.height, it.width, it.height);
                content.fill_nonzero();
            }
            Shape::Label(it) => {
                let mut x = it.x;
                if it.is_centred {
                    x -= font::width(&it.text, it.size, it.is_bold) / 2.0;
                }
                set_tone(content, it.tone);
                let font = Font {
                    is_embedded,
                    is_bold: it.is_bold,
                };
                used.insert(font);
                content.begin_text();
                content.set_font(font.name(), it.size);
                content.next_line(x, -it.y);
                content.show(Str(&font.encode(&it.text))).end_text();
            }
        }
    }
    content.restore_state();
}

/// In points, as are the following.
const PAGE_WIDTH: f32 = 595.0;
const PAGE_HEIGHT: f32 = 842.0;
const LEFT: f32 = 48.0;
const TOP: f32 = 42.0;
const WIDTH: f32 = PAGE_WIDTH - 2.0 * LEFT;
const HEIGHT: f32 = PAGE_HEIGHT - TOP - 50.0;
const FOOTER_SIZE: f32 = 7.5;

const SMALLER_SCALES: [f32; 3] = [0.97, 0.94, 0.9];

const REPLACED: &str =
    "On this page, ? stands for characters that the font lacks. The HTML form shows them.";
