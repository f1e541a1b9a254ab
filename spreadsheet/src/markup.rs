//! What the XML of a workbook states about its cells, and calamine does not report.

use std::collections::HashSet;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

/// Collected from all parts of a workbook.
#[derive(Default)]
pub(crate) struct Markup {
    /// The texts of which a part is struck through, without blanks.
    struck: HashSet<String>,
    /// A program wrote it, and left its formulas to be calculated when it is opened.
    pub(crate) is_uncalculated: bool,
}

impl Markup {
    /// Reads one part, as far as it is XML.
    pub(crate) fn read(&mut self, xml: &[u8]) {
        let mut reader = Reader::from_reader(xml);
        let (mut text, mut is_struck, mut is_phonetic) = (Vec::new(), false, false);
        loop {
            match reader.read_event() {
                Ok(Event::Start(tag) | Event::Empty(tag)) => match tag.local_name().as_ref() {
                    b"si" | b"is" => (text, is_struck, is_phonetic) = (Vec::new(), false, false),
                    b"strike" => is_struck |= flag(&tag, "val").unwrap_or(true),
                    b"rPh" => is_phonetic = true,
                    b"calcPr" => self.is_uncalculated = flag(&tag, "fullCalcOnLoad") == Some(true),
                    _ => {}
                },
                Ok(Event::Text(part)) if !is_phonetic => text.extend_from_slice(&part),
                Ok(Event::GeneralRef(name)) => text.extend([b"&", &name[..], b";"].concat()),
                Ok(Event::End(tag))
                    if is_struck && matches!(tag.local_name().as_ref(), b"si" | b"is") =>
                {
                    let text = String::from_utf8_lossy(&text);
                    let text = quick_xml::escape::unescape(&text).unwrap_or_default();
                    self.struck.insert(key(&crate::cell::clean(&text)));
                }
                Ok(Event::Eof) | Err(_) => return,
                Ok(_) => {}
            }
        }
    }

    /// Whether a cell of the workbook has this text with a part struck through.
    pub(crate) fn is_struck(&self, text: &str) -> bool {
        !self.struck.is_empty() && self.struck.contains(&key(text))
    }
}

fn key(text: &str) -> String {
    text.replace("_x000D_", "").split_whitespace().collect()
}

fn flag(tag: &BytesStart<'_>, name: &str) -> Option<bool> {
    let attribute = tag.try_get_attribute(name).ok()??;
    Some(matches!(&*attribute.value, b"1" | b"true"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn struck_parts_and_uncalculated_workbooks_are_found() {
        let mut markup = Markup::default();
        markup.read(
            br#"<si><r><t>A&amp;</t></r><r><rPr><strike/></rPr><t>2</t></r></si>
            <si><r><rPr><strike val="0"/></rPr><t>4</t></r></si><calcPr fullCalcOnLoad="1"/>"#,
        );
        assert!(markup.is_struck("A&2") && !markup.is_struck("4"));
        assert!(markup.is_uncalculated);
    }
}
