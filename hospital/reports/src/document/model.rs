//! A report as it is read: sentences, tables and a drawing, without a layout.

use serde::Serialize;

/// What HTML, PDF and the console show. Its texts are plain text without control characters,
/// except for line feeds in the `rest` of a text.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Document {
    pub(crate) title: String,
    /// The title of a window or a file.
    #[serde(skip)]
    pub(crate) full_title: String,
    /// Whose it is, and of which period. Like the summary and the footer, it may be empty.
    pub(crate) subtitle: String,
    pub(crate) summary: Text,
    pub(crate) sections: Vec<Section>,
    /// Who made it, and when.
    pub(crate) footer: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Section {
    /// Without one it has no heading.
    pub(crate) title: String,
    /// The time that it describes; may be empty.
    pub(crate) period: String,
    pub(crate) blocks: Vec<Block>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "kind", content = "value", rename_all = "snake_case")]
pub(crate) enum Block {
    Paragraph(Text),
    Numbered(Vec<Text>),
    Bullets(Vec<Text>),
    Table(Table),
    Drawing(Drawing),
    /// Values, each with its label.
    Fields(Vec<(&'static str, String)>),
    /// A line to sign on, and what to write there.
    Signature(&'static str),
}

/// An emphasised beginning and the rest; either may be empty. In a cell each has its own lines.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Text {
    pub(crate) strong: String,
    pub(crate) rest: String,
    pub(crate) tone: Tone,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Table {
    pub(crate) columns: Vec<Column>,
    pub(crate) rows: Vec<Vec<Text>>,
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Column {
    pub(crate) title: &'static str,
    pub(crate) percent: u8,
    pub(crate) is_number: bool,
}

/// Shapes in points, from the top left corner.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Drawing {
    pub(crate) width: f32,
    pub(crate) height: f32,
    /// Its numbers, for those who cannot see it.
    pub(crate) description: String,
    pub(crate) shapes: Vec<Shape>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Shape {
    Rect(Rect),
    Label(Label),
}

#[derive(Debug, Clone, Copy, Serialize)]
pub(crate) struct Rect {
    pub(crate) x: f32,
    pub(crate) y: f32,
    pub(crate) width: f32,
    pub(crate) height: f32,
    pub(crate) tone: Tone,
}

/// One line of text; `y` is its baseline.
#[derive(Debug, Clone, Default, Serialize)]
pub(crate) struct Label {
    pub(crate) x: f32,
    pub(crate) y: f32,
    pub(crate) text: String,
    pub(crate) size: f32,
    pub(crate) is_bold: bool,
    /// Whether `x` is its middle, and not its start.
    pub(crate) is_centred: bool,
    pub(crate) tone: Tone,
}

/// A colour by its use. None is the only sign of a meaning.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Tone {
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
}

impl Text {
    pub(crate) fn new(strong: impl Into<String>, rest: impl Into<String>) -> Self {
        Self {
            strong: strong.into(),
            rest: rest.into(),
            tone: Tone::Text,
        }
    }

    pub(crate) fn plain(rest: impl Into<String>) -> Self {
        Self::new("", rest)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.strong.is_empty() && self.rest.is_empty()
    }

    pub(crate) fn with_tone(self, tone: Tone) -> Self {
        Self { tone, ..self }
    }
}

impl Column {
    pub(crate) const fn new(title: &'static str, percent: u8) -> Self {
        Self {
            title,
            percent,
            is_number: false,
        }
    }
}

impl Shape {
    pub(crate) fn rect([x, y, width, height]: [f32; 4], tone: Tone) -> Self {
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
    pub(crate) fn rgb(self) -> [u8; 3] {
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
