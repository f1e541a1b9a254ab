//! DICOM as lines for people: a tag a line, and what an association proposes or accepts.

use common::text::counted;
use dicom_core::Tag;
use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry};
use dicom_dictionary_std::StandardDataDictionary;
use protocols::charset::Charset;
use protocols::dicom::association::Association;
use protocols::dicom::data_set::{Element, Elements, Encoding, ITEM, inflated};
use protocols::dicom::dimse::DimseMessage;
use sys::terminal::visible_value;

use super::{escaped, is_text};

/// The lines of whole messages or of an A-ASSOCIATE; `None` for anything else.
pub(super) fn lines(bytes: &[u8]) -> Option<Vec<String>> {
    if let Some(association) = Association::parse(bytes) {
        return Some(association_lines(&association));
    }
    let mut lines = Vec::new();
    for message in DimseMessage::parse_all(bytes)? {
        add_elements(&message.command, Encoding::Implicit, &mut lines);
        let content = inflated(&message.data_set, INFLATED_BYTES_MAX);
        let data_set = content.as_ref().unwrap_or(&message.data_set);
        add_elements(data_set, Encoding::of(data_set), &mut lines);
        if content.is_some_and(|content| content.len() == INFLATED_BYTES_MAX) {
            lines.push("the rest of the deflated data set is not shown".to_owned());
        }
    }
    Some(lines)
}

fn association_lines(association: &Association) -> Vec<String> {
    let mut lines = vec![
        format!("calling {}", escaped(&association.calling)),
        format!("called {}", escaped(&association.called)),
    ];
    lines.extend(association.contexts.iter().map(|context| {
        let id = context.id;
        let syntaxes = context.transfer_syntaxes.join(", ");
        match (context.abstract_syntax.as_str(), context.result) {
            ("", 0) => format!("context {id}: accepted with {syntaxes}"),
            ("", result) => format!("context {id}: rejected with result {result}"),
            (class, _) => format!("context {id}: {class} with {syntaxes}"),
        }
    }));
    lines
}

fn add_elements(bytes: &[u8], encoding: Encoding, lines: &mut Vec<String>) {
    let mut elements = Elements::new(bytes, encoding);
    // By depth: an item has the character set of what it is in, until it declares its own.
    let mut charsets = vec![Charset::default()];
    for element in elements.by_ref().take(ELEMENTS_MAX) {
        charsets.resize(element.depth + 1, charsets[charsets.len() - 1]);
        if let (SPECIFIC_CHARACTER_SET, Some(names)) = (element.tag, element.value) {
            charsets[element.depth] = Charset::declared(names, b'\\');
        }
        lines.push(line(&element, encoding, charsets[element.depth]));
    }
    if !elements.rest().is_empty() {
        lines.push(format!(
            "{} more are not shown as tags; `ward archive get` writes them",
            counted(elements.rest().len() as u64, "byte")
        ));
    }
}

fn line(element: &Element<'_>, encoding: Encoding, charset: Charset) -> String {
    let (group, number) = element.tag;
    let entry = StandardDataDictionary.by_tag(Tag(group, number));
    let vr = element.vr.or(entry.map(|it| it.vr().relaxed().to_bytes()));
    let (vr, name) = match element.tag {
        ITEM => (*b"--", "Item"),
        _ => (
            vr.unwrap_or(*b"UN"),
            entry.map_or("Unknown", |it| it.alias()),
        ),
    };
    let value = element.value.map(|it| value(vr, it, encoding, charset));
    let line = format!(
        "{}({group:04X},{number:04X}) {} {name} {}",
        "  ".repeat(element.depth),
        vr.escape_ascii(),
        value.unwrap_or_default()
    );
    line.trim_end().to_owned()
}

fn value(vr: [u8; 2], bytes: &[u8], encoding: Encoding, charset: Charset) -> String {
    let numbers = |width: usize, format: fn(u64) -> String| {
        let numbers = bytes.chunks(width).map(|it| format(encoding.number(it)));
        numbers.collect::<Vec<_>>().join("\\")
    };
    let end = bytes.iter().rposition(|byte| !b"\0 ".contains(byte));
    let text = &bytes[..end.map_or(0, |end| end + 1)];
    let size = || format!("({})", counted(bytes.len() as u64, "byte"));
    let decode = |ends: &[u8]| visible_value(&charset.decode_parts(text, ends)).into_owned();
    match &vr {
        _ if bytes.is_empty() => String::new(),
        b"OB" | b"OD" | b"OF" | b"OL" | b"OV" | b"OW" | b"--" => size(),
        b"UN" if text.is_empty() || !is_text(text) => size(),
        b"US" | b"SS" | b"UL" | b"SL" | b"FL" | b"FD" if bytes.len() > NUMBERS_BYTES_MAX => size(),
        b"US" => numbers(2, |it| it.to_string()),
        b"UL" => numbers(4, |it| it.to_string()),
        b"UV" => numbers(8, |it| it.to_string()),
        b"SS" => numbers(2, |it| (it as i16).to_string()),
        b"SL" => numbers(4, |it| (it as i32).to_string()),
        b"SV" => numbers(8, |it| (it as i64).to_string()),
        b"FL" => numbers(4, |it| f32::from_bits(it as u32).to_string()),
        b"FD" => numbers(8, |it| f64::from_bits(it).to_string()),
        b"AT" => numbers(2, |it| format!("{it:04X}")),
        // Where a text returns to its first character set: PS3.5, 6.1.2.5.3.
        b"PN" => decode(b"\\^="),
        b"LT" | b"ST" | b"UT" => decode(b"\t\n\x0c\r"),
        _ => decode(b"\\"),
    }
}

const SPECIFIC_CHARACTER_SET: (u16, u16) = (0x0008, 0x0005);

/// Longer lists of numbers, such as lookup tables, are shown by their size.
const NUMBERS_BYTES_MAX: usize = 256;

/// Of one data set; an enhanced image of thousands of frames has a few hundred thousand.
const ELEMENTS_MAX: usize = 2_000_000;

/// A deflated data set can grow a thousandfold.
const INFLATED_BYTES_MAX: usize = 256 * 1024 * 1024;
