//! Walks through XML, element by element. No entity is expanded, and no other file is read.

use std::io::BufRead;

use common::error::Error;
use quick_xml::Reader;
use quick_xml::errors::{Error as XmlError, IllFormedError};
use quick_xml::escape::unescape;
use quick_xml::events::{BytesStart, Event};

use super::input::{Input, Stop};
use crate::limits::{DEPTH_MAX, ITEM_BYTES_MAX};

/// After [`Xml::child`] has returned an element, the caller reads to its end: with [`Xml::skip`],
/// with [`Xml::text`], or child by child.
pub(super) struct Xml<R> {
    reader: Reader<Input<R>>,
    buffer: Vec<u8>,
    depth: usize,
}

pub(super) struct Element {
    tag: BytesStart<'static>,
    pub(super) line: u64,
}

impl<R: BufRead> Xml<R> {
    pub(super) fn new(input: Input<R>) -> Self {
        let mut reader = Reader::from_reader(input);
        reader.config_mut().expand_empty_elements = true;
        reader.config_mut().allow_dangling_amp = true;
        Self {
            reader,
            buffer: Vec::new(),
            depth: 0,
        }
    }

    pub(super) fn line(&self) -> u64 {
        self.reader.get_ref().line
    }

    /// The next element within the current one; `None` at its end.
    pub(super) fn child(&mut self) -> Result<Option<Element>, Stop> {
        self.next(None)
    }

    /// As [`Xml::child`], and adds the text before that element.
    pub(super) fn child_after(&mut self, text: &mut String) -> Result<Option<Element>, Stop> {
        self.next(Some(text))
    }

    /// The current element's own text, without blanks at its ends.
    pub(super) fn text(&mut self) -> Result<String, Stop> {
        let mut text = String::new();
        while self.child_after(&mut text)?.is_some() {
            self.skip()?;
        }
        Ok(text.trim().to_owned())
    }

    /// The texts of the children with these names; empty for those that it lacks.
    pub(super) fn fields<const N: usize>(&mut self, names: [&str; N]) -> Result<[String; N], Stop> {
        let mut texts = [const { String::new() }; N];
        while let Some(child) = self.child()? {
            match names.iter().position(|name| *name == child.name()) {
                Some(position) => texts[position] = self.text()?,
                None => self.skip()?,
            }
        }
        Ok(texts)
    }

    pub(super) fn skip(&mut self) -> Result<(), Stop> {
        while self.child()?.is_some() {
            self.skip()?;
        }
        Ok(())
    }

    fn next(&mut self, mut text: Option<&mut String>) -> Result<Option<Element>, Stop> {
        loop {
            self.buffer.clear();
            self.reader.get_mut().begin_item();
            let line = self.line();
            let event = self.reader.read_event_into(&mut self.buffer);

            match (event.map_err(stop_of)?, &mut text) {
                (Event::Start(_), _) if self.depth == DEPTH_MAX => return Err(Stop::Damaged),
                (Event::Start(tag), _) => {
                    self.depth += 1;
                    let tag = tag.into_owned();
                    return Ok(Some(Element { tag, line }));
                }
                (Event::End(_), _) => {
                    self.depth -= 1;
                    return Ok(None);
                }
                (Event::Eof, _) if self.depth == 0 => return Ok(None),
                (Event::Eof, _) => return Err(Stop::CutOff),
                (Event::DocType(declared), _) if declared.contains("<!ENTITY") => {
                    return Err(Stop::Refused(Error::invalid(HAS_ENTITIES)));
                }
                (_, Some(text)) if text.len() as u64 > ITEM_BYTES_MAX => {
                    return Err(Stop::ItemTooLong);
                }
                (Event::Text(part), Some(text)) => text.push_str(&part),
                (Event::CData(part), Some(text)) => text.push_str(&part),
                (Event::GeneralRef(name), Some(text)) => {
                    text.push_str(&unescaped(&format!("&{};", &*name)));
                }
                _ => {}
            }
        }
    }
}

impl Element {
    /// Without the prefix of a namespace.
    pub(super) fn name(&self) -> &str {
        self.tag.local_name().into_inner()
    }

    /// Empty if it has none of this name.
    pub(super) fn attribute(&self, name: &str) -> String {
        let attribute = self.tag.try_get_attribute(name).ok().flatten();
        attribute.map_or_else(String::new, |it| unescaped(it.value.trim()))
    }
}

/// Replaces XML's own entities and numbers of characters. A text with any other stays as it is.
fn unescaped(text: &str) -> String {
    unescape(text).map_or_else(|_| text.to_owned(), String::from)
}

fn stop_of(error: XmlError) -> Stop {
    if let XmlError::Io(error) = &error {
        return Stop::from(&**error);
    }

    // The errors of syntax are those of a tag or comment that the file does not close.
    let is_cut_off = matches!(
        error,
        XmlError::Syntax(_) | XmlError::IllFormed(IllFormedError::MissingEndTag(_))
    );
    if is_cut_off {
        Stop::CutOff
    } else {
        Stop::Damaged
    }
}

const HAS_ENTITIES: &str =
    "the file declares XML entities, which no scanner does: export the report again";
