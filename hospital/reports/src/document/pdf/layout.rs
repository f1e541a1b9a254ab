//! Cuts a document into horizontal strips, and distributes them over pages.

use std::rc::Rc;

use super::font;
use super::wrap::Lines;
use crate::document::model::{Block, Column, Document, Label, Section, Shape, Table, Text, Tone};

/// Shapes from (0, 0) down that no page break divides; also a whole page.
#[derive(Clone, Default)]
pub(super) struct Strip {
    pub(super) shapes: Vec<Shape>,
    height: f32,
    /// The space above it, unless it begins a page.
    margin: f32,
    /// Whether the next strip must be on the same page.
    is_heading: bool,
    /// What comes before it if it begins a page: the head of its table.
    head: Option<Rc<Strip>>,
}

/// The pages of a document whose text has this width and height.
pub(super) fn pages(document: &Document, width: f32, height: f32) -> Vec<Strip> {
    let mut strips = top(document, width);
    for section in &document.sections {
        strips.extend((!section.title.is_empty()).then(|| heading(section, width)));
        strips.extend(section.blocks.iter().flat_map(|it| block(it, width)));
    }
    let mut pages = Vec::new();
    let mut page = Strip::default();
    let mut group = Vec::new();
    let mut strips = strips
        .into_iter()
        .flat_map(|it| it.divide(height))
        .peekable();
    while let Some(strip) = strips.next() {
        let is_heading = strip.is_heading;
        group.push(strip);
        if is_heading && strips.peek().is_some() {
            continue;
        }
        let needed: f32 = group.iter().map(|it| it.margin + it.height).sum();
        if page.height > 0.0 && page.height + needed > height {
            pages.push(std::mem::take(&mut page));
            if let Some(head) = group.first().and_then(|it| it.head.as_deref()) {
                page.append(head.clone());
            }
        }
        group.drain(..).for_each(|it| page.append(it));
    }
    pages.push(page);
    pages
}

impl Strip {
    fn new(margin: f32) -> Self {
        Self {
            margin,
            ..Self::default()
        }
    }

    fn with_lines(mut self, lines: Lines, x: f32, y: f32) -> Self {
        self.height = self.height.max(y + lines.height());
        let shapes = lines.labels.into_iter().map(Shape::Label);
        self.shapes.extend(shapes.map(|it| shifted(it, x, y)));
        self
    }

    fn with_rule(mut self, padding: f32, width: f32, tone: Tone) -> Self {
        self.height += padding + RULE;
        let rule = [0.0, self.height - RULE, width, RULE];
        self.shapes.push(Shape::rect(rule, tone));
        self
    }

    /// Cuts a text that is higher than a page into parts that fit below a heading.
    fn divide(self, page_height: f32) -> Vec<Self> {
        if self.height <= page_height - HEADINGS_HEIGHT {
            return vec![self];
        }
        let step = page_height - HEADINGS_HEIGHT - LINE_HEIGHT;
        let last = (self.height / step) as usize;
        let part = |index: usize| Self {
            height: (self.height - index as f32 * step).min(step) + LINE_HEIGHT,
            head: self.head.clone(),
            ..Self::new(self.margin)
        };
        let mut parts: Vec<_> = (0..=last).map(part).collect();
        for shape in self.shapes {
            let y = match &shape {
                Shape::Rect(it) => it.y,
                Shape::Label(it) => it.y,
            };
            let index = ((y / step) as usize).min(last);
            // The first baseline of a part may be at its very top.
            let down = LINE_HEIGHT - index as f32 * step;
            parts[index].shapes.push(shifted(shape, 0.0, down));
        }
        parts
    }

    fn append(&mut self, strip: Self) {
        let margin = if self.height > 0.0 { strip.margin } else { 0.0 };
        let y = self.height + margin;
        let shapes = strip.shapes.into_iter();
        self.shapes.extend(shapes.map(|it| shifted(it, 0.0, y)));
        self.height = y + strip.height;
    }
}

fn top(document: &Document, width: f32) -> Vec<Strip> {
    let line = |text: &str, size, is_bold, tone| {
        let mut lines = Lines::new(width, size);
        lines.push(text, is_bold, tone);
        Strip::new(0.0).with_lines(lines, 0.0, 0.0)
    };
    let mut strips = vec![
        line(&document.title, 21.0, true, Tone::Text),
        line(&document.subtitle, 11.5, false, Tone::Muted),
    ];
    if document.summary.is_empty() {
        return strips;
    }
    let lines = Lines::paragraph(&document.summary, width - 26.0, 10.5);
    let height = lines.height() + 18.0;
    let summary = Strip {
        shapes: vec![
            Shape::rect([0.0, 0.0, width, height], Tone::Panel),
            Shape::rect([0.0, 0.0, 3.0, height], Tone::Accent),
        ],
        height,
        ..Strip::new(10.0)
    };
    strips.push(summary.with_lines(lines, 14.0, 8.5));
    strips
}

fn heading(section: &Section, width: f32) -> Strip {
    let mut title = Lines::new(width, 12.0);
    title.push(&section.title, true, Tone::Accent);
    let mut strip = Strip::new(11.0).with_lines(title, 0.0, 0.0);
    strip.shapes.push(Shape::Label(Label {
        x: width - font::width(&section.period, CELL_SIZE, false),
        y: 12.0,
        text: section.period.clone(),
        size: CELL_SIZE,
        tone: Tone::Muted,
        ..Label::default()
    }));
    strip.is_heading = true;
    strip.with_rule(0.5, width, Tone::Accent)
}

fn block(block: &Block, width: f32) -> Vec<Strip> {
    let item = |marker: &str, text: &Text| {
        let marker = Lines::paragraph(&Text::new(marker, ""), INDENT, TEXT_SIZE);
        let lines = Lines::paragraph(text, width - INDENT, TEXT_SIZE);
        let strip = Strip::new(3.5).with_lines(marker, 0.0, 0.0);
        strip.with_lines(lines, INDENT, 0.0)
    };
    match block {
        Block::Paragraph(text) => {
            let lines = Lines::paragraph(text, width, TEXT_SIZE);
            vec![Strip::new(5.0).with_lines(lines, 0.0, 0.0)]
        }
        Block::Numbered(items) => {
            let items = items.iter().zip(1_u32..);
            items.map(|(it, at)| item(&format!("{at}."), it)).collect()
        }
        Block::Bullets(items) => items.iter().map(|it| item("•", it)).collect(),
        Block::Table(it) => table(it, width),
        Block::Drawing(drawing) => vec![Strip {
            shapes: drawing.shapes.clone(),
            height: drawing.height,
            ..Strip::new(6.0)
        }],
        Block::Fields(fields) => fields.iter().map(|it| field(it, width)).collect(),
        Block::Signature(caption) => {
            let lines = Lines::paragraph(&Text::plain(*caption), width, TEXT_SIZE);
            let rule = Strip::new(48.0).with_rule(0.0, width / 2.0, Tone::Text);
            vec![rule.with_lines(lines, 0.0, 3.0)]
        }
    }
}

fn field((label, value): &(&str, String), width: f32) -> Strip {
    let label = Text::new(*label, "").with_tone(Tone::Muted);
    let columns = [Column::new("", 25), Column::new("", 75)];
    row(&columns, &[label, Text::plain(value)], width)
}

fn table(table: &Table, width: f32) -> Vec<Strip> {
    let title = |it: &Column| Text::new(it.title, "").with_tone(Tone::Muted);
    let titles: Vec<_> = table.columns.iter().map(title).collect();
    let head = Strip {
        margin: 3.0,
        is_heading: true,
        ..row(&table.columns, &titles, width)
    };
    let repeated = Rc::new(head.clone());
    let rows = table.rows.iter().map(|cells| Strip {
        head: Some(Rc::clone(&repeated)),
        ..row(&table.columns, cells, width)
    });
    [head].into_iter().chain(rows).collect()
}

fn row(columns: &[Column], cells: &[Text], width: f32) -> Strip {
    let mut strip = Strip::new(0.0);
    let mut x = 0.0;
    for (column, cell) in columns.iter().zip(cells) {
        let outer = width * f32::from(column.percent) / 100.0;
        let inner = outer - GUTTER;
        let mut lines = Lines::cell(cell, inner, CELL_SIZE);
        for label in lines.labels.iter_mut().filter(|_| column.is_number) {
            label.x = inner - font::width(&label.text, label.size, label.is_bold);
        }
        strip = strip.with_lines(lines, x, 2.5);
        x += outer;
    }
    strip.with_rule(3.0, width, Tone::Rule)
}

fn shifted(mut shape: Shape, right: f32, down: f32) -> Shape {
    let (x, y) = match &mut shape {
        Shape::Rect(it) => (&mut it.x, &mut it.y),
        Shape::Label(it) => (&mut it.x, &mut it.y),
    };
    (*x, *y) = (*x + right, *y + down);
    shape
}

const TEXT_SIZE: f32 = 9.8;
const CELL_SIZE: f32 = 8.8;
const LINE_HEIGHT: f32 = 13.0;
/// Space for the heading of a section and the head of its table.
const HEADINGS_HEIGHT: f32 = 70.0;
const INDENT: f32 = 14.0;
const GUTTER: f32 = 9.0;
const RULE: f32 = 0.6;
