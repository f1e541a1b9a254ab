//! Breaks a text into lines of a width.

use super::font;
use crate::document::model::{Label, Text, Tone};

/// Labels from (0, 0) down, a line after the other.
pub(super) struct Lines {
    pub(super) labels: Vec<Label>,
    width: f32,
    size: f32,
    /// Where the current line ends; 0 if it is empty.
    x: f32,
    /// The lines above the current one.
    finished: u16,
}

impl Lines {
    pub(super) fn paragraph(text: &Text, width: f32, size: f32) -> Self {
        let mut lines = Self::new(width, size);
        lines.push(&text.strong, true, text.tone);
        lines.push(&text.rest, false, Tone::Text);
        lines
    }

    /// A text as a cell: its rest begins a line.
    pub(super) fn cell(text: &Text, width: f32, size: f32) -> Self {
        let mut lines = Self::new(width, size);
        lines.push(&text.strong, true, text.tone);
        lines.end_line();
        lines.push(&text.rest, false, Tone::Text);
        lines
    }

    pub(super) fn new(width: f32, size: f32) -> Self {
        Self {
            labels: Vec::new(),
            width,
            size,
            x: 0.0,
            finished: 0,
        }
    }

    pub(super) fn height(&self) -> f32 {
        f32::from(self.finished + u16::from(self.x > 0.0)) * self.size * LEADING
    }

    /// Appends a text. It is broken at line feeds and spaces, and anywhere if a line has none.
    pub(super) fn push(&mut self, text: &str, is_bold: bool, tone: Tone) {
        for (index, line) in text.split('\n').enumerate() {
            if index > 0 {
                self.end_line();
            }
            self.push_line(line, is_bold, tone);
        }
    }

    fn push_line(&mut self, line: &str, is_bold: bool, tone: Tone) {
        for token in line.split(' ').filter(|it| !it.is_empty()) {
            if font::width(token, self.size, is_bold) <= self.width {
                self.push_token(token, is_bold, tone);
                continue;
            }
            let mut part = String::new();
            for letter in token.chars() {
                part.push(letter);
                if font::width(&part, self.size, is_bold) > self.width {
                    part.pop();
                    self.push_token(&part, is_bold, tone);
                    self.end_line();
                    part = letter.to_string();
                }
            }
            self.push_token(&part, is_bold, tone);
        }
    }

    fn push_token(&mut self, token: &str, is_bold: bool, tone: Tone) {
        let space = font::width(" ", self.size, is_bold);
        let width = font::width(token, self.size, is_bold);
        if self.x + space + width > self.width {
            self.end_line();
        }
        let is_first = self.x == 0.0;
        let x = if is_first { 0.0 } else { self.x + space };
        self.x = x + width;
        match self.labels.last_mut() {
            Some(last) if !is_first && last.is_bold == is_bold => last.text.extend([" ", token]),
            Some(_) | None => self.labels.push(Label {
                x,
                y: (f32::from(self.finished) * LEADING + 1.0) * self.size,
                text: token.to_owned(),
                size: self.size,
                is_bold,
                is_centred: false,
                tone,
            }),
        }
    }

    fn end_line(&mut self) {
        self.finished += u16::from(self.x > 0.0);
        self.x = 0.0;
    }
}

/// The distance of lines, in sizes of the font.
const LEADING: f32 = 1.3;
