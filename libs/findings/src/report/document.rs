//! A report as it is read: sentences, tables and a drawing, without a layout.

use serde::Serialize;

/// What HTML, PDF and the console show. Its texts are plain text without control characters.
#[derive(Debug, Clone, Serialize)]
pub struct Document {
    pub(super) title: String,
    /// Whose it is, and of which period.
    pub(super) subtitle: String,
    pub(super) summary: Text,
    pub(super) sections: Vec<Section>,
    /// Who made it, and when.
    pub(super) footer: String,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Section {
    pub(super) title: String,
    /// The time that it describes; may be empty.
    pub(super) period: String,
    pub(super) blocks: Vec<Block>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "kind", content = "value", rename_all = "snake_case")]
pub(super) enum Block {
    Paragraph(Text),
    Numbered(Vec<Text>),
    Bullets(Vec<Text>),
    Table(Table),
    Drawing(Drawing),
}

/// An emphasised beginning and the rest; either may be empty. In a cell each has its own lines.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Text {
    pub(super) strong: String,
    pub(super) rest: String,
    pub(super) tone: Tone,
}

#[derive(Debug, Clone, Serialize)]
pub(super) struct Table {
    pub(super) columns: Vec<Column>,
    pub(super) rows: Vec<Vec<Text>>,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Column {
    pub(super) title: &'static str,
    pub(super) percent: u8,
    pub(super) is_number: bool,
}

/// Shapes in points, from the top left corner.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Drawing {
    pub(super) width: f32,
    pub(super) height: f32,
    /// Its numbers, for those who cannot see it.
    pub(super) description: String,
    pub(super) shapes: Vec<Shape>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(super) enum Shape {
    Rect(Rect),
    Label(Label),
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Rect {
    pub(super) x: f32,
    pub(super) y: f32,
    pub(super) width: f32,
    pub(super) height: f32,
    pub(super) tone: Tone,
}

/// One line of text; `y` is its baseline.
#[derive(Debug, Clone, Default, Serialize)]
pub(super) struct Label {
    pub(super) x: f32,
    pub(super) y: f32,
    pub(super) text: String,
    pub(super) size: f32,
    pub(super) is_bold: bool,
    /// Whether `x` is its middle, and not its start.
    pub(super) is_centred: bool,
    pub(super) tone: Tone,
}

/// A colour by its use. None is the only sign of a meaning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Tone {
    #[default]
    Text,
    Muted,
    Accent,
    Bad,
    Warn,
    /// The area that belongs to `Warn`.
    Amber,
    Rule,
    Panel,
}

impl Document {
    /// The conclusion, as plain text.
    #[must_use]
    pub fn summary(&self) -> String {
        format!("{} {}", self.summary.strong, self.summary.rest)
    }

    /// The title of a window or a file.
    pub(super) fn full_title(&self) -> String {
        format!("{}: {}", self.title, self.subtitle)
    }
}

impl Text {
    pub(super) fn new(strong: impl Into<String>, rest: impl Into<String>) -> Self {
        Self {
            strong: strong.into(),
            rest: rest.into(),
            tone: Tone::Text,
        }
    }

    pub(super) fn plain(rest: impl Into<String>) -> Self {
        Self::new("", rest)
    }

    pub(super) fn with_tone(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }
}

impl Column {
    pub(super) const fn new(title: &'static str, percent: u8) -> Self {
        Self {
            title,
            percent,
            is_number: false,
        }
    }
}

impl Shape {
    pub(super) fn rect([x, y, width, height]: [f32; 4], tone: Tone) -> Self {
        Self::Rect(Rect {
            x,
            y,
            width,
            height,
            tone,
        })
    }
}

impl Tone {
    /// Red, green and blue on white paper.
    pub(super) fn rgb(self) -> [u8; 3] {
        match self {
            Self::Text => [0x17, 0x23, 0x2c],
            Self::Muted => [0x55, 0x64, 0x6f],
            Self::Accent => [0x0b, 0x6b, 0x69],
            Self::Bad => [0xb3, 0x26, 0x1e],
            Self::Warn => [0x85, 0x50, 0x00],
            Self::Amber => [0xf0, 0xb4, 0x4c],
            Self::Rule => [0xcf, 0xd7, 0xdd],
            Self::Panel => [0xec, 0xf4, 0xf4],
        }
    }
}
