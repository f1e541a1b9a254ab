//! What the XML of a workbook states about its cells, and calamine does not report.

use std::collections::HashSet;
use std::io::BufRead;

use quick_xml::Reader;
use quick_xml::events::{BytesStart, Event};

/// Collected from all parts of a workbook.
#[derive(Default)]
pub(crate) struct Markup {
    /// The texts of which a part is struck through, without blanks.
    struck: HashSet<String>,
    /// A program wrote it, and left its formulas to be calculated when it is opened.
    pub(crate) is_uncalculated: bool,
    /// A cell refers to a shared text by something that is no index. calamine reads the first.
    pub(crate) has_wrong_index: bool,
}

impl Markup {
    /// Reads one part, as far as it is XML.
    pub(crate) fn read(&mut self, xml: impl BufRead) {
        let mut reader = Reader::from_reader(xml);
        let mut text = String::new();
        let mut is_struck = false;
        let mut is_phonetic = false;
        let mut is_shared = false;
        let mut event = Vec::new();
        loop {
            event.clear();
            match reader.read_event_into(&mut event) {
                Ok(Event::Start(tag) | Event::Empty(tag)) => match tag.local_name().as_ref() {
                    "si" | "is" => (text, is_struck, is_phonetic) = (String::new(), false, false),
                    "strike" => is_struck |= flag(&tag, "val").unwrap_or(true),
                    "c" => is_shared = refers_to_shared_text(&tag),
                    "f" => is_shared = false,
                    "rPh" => is_phonetic = true,
                    "calcPr" => self.is_uncalculated = flag(&tag, "fullCalcOnLoad") == Some(true),
                    _ => {}
                },
                Ok(Event::Text(index)) if is_shared => {
                    self.has_wrong_index |=
                        !index.trim_ascii().bytes().all(|it| it.is_ascii_digit());
                }
                Ok(Event::End(tag)) if tag.local_name().as_ref() == "c" => is_shared = false,
                Ok(Event::Text(part)) if !is_phonetic => text.push_str(&part),
                Ok(Event::GeneralRef(name)) => text.extend(["&", &name, ";"]),
                Ok(Event::End(tag))
                    if is_struck && matches!(tag.local_name().as_ref(), "si" | "is") =>
                {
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

fn refers_to_shared_text(cell: &BytesStart<'_>) -> bool {
    matches!(cell.try_get_attribute("t"), Ok(Some(kind)) if &*kind.value == "s")
}

fn flag(tag: &BytesStart<'_>, name: &str) -> Option<bool> {
    let attribute = tag.try_get_attribute(name).ok()??;
    Some(matches!(&*attribute.value, "1" | "true"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn struck_parts_and_uncalculated_workbooks_are_found() {
        let mut markup = Markup::default();
        markup.read(
            br#"<si><r><t>A&amp;</t></r><r><rPr><strike/></rPr><t>2</t></r></si>
            <si><r><rPr><strike val="0"/></rPr><t>4</t></r></si><calcPr fullCalcOnLoad="1"/>"#
                .as_slice(),
        );
        assert!(markup.is_struck("A&2") && !markup.is_struck("4"));
        assert!(markup.is_uncalculated);
    }

    #[test]
    fn a_wrong_index_of_a_shared_text_is_noticed() {
        let mut markup = Markup::default();
        let xml = br#"<c t="s"><v>12</v></c><c><v>-1</v></c><c t="s"/><c t="str"><v>a</v></c>"#;
        markup.read(xml.as_slice());
        assert!(!markup.has_wrong_index);
        markup.read(br#"<c t="s"><v>-1</v></c>"#.as_slice());
        assert!(markup.has_wrong_index);
    }
}
