//! DICOM as lines for people: a tag a line, and what an association proposes or accepts.

use dicom_core::Tag;
use dicom_core::dictionary::{DataDictionary, DataDictionaryEntry};
use dicom_dictionary_std::StandardDataDictionary;
use protocols::dicom::association::Association;
use protocols::dicom::data_set::{Element, Elements, Encoding, ITEM};
use protocols::dicom::dimse::DimseMessage;

use super::{escaped, is_text, latin1};
use crate::text::counted;

/// The lines of whole messages or of an A-ASSOCIATE; `None` for anything else.
pub(super) fn lines(bytes: &[u8]) -> Option<Vec<String>> {
    if let Some(association) = Association::parse(bytes) {
        return Some(association_lines(&association));
    }
    let mut lines = Vec::new();
    for message in DimseMessage::parse_all(bytes)? {
        add_elements(&message.command, Encoding::Implicit, &mut lines);
        add_elements(
            &message.data_set,
            Encoding::of(&message.data_set),
            &mut lines,
        );
    }
    Some(lines)
}

fn association_lines(association: &Association) -> Vec<String> {
    let mut lines = vec![
        format!("calling {}", escaped(&association.calling)),
        format!("called {}", escaped(&association.called)),
    ];
    lines.extend(association.contexts.iter().map(|context| {
        let (id, syntaxes) = (context.id, context.transfer_syntaxes.join(", "));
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
    let mut decode: fn(&[u8]) -> String = escaped;
    for element in elements.by_ref().take(ELEMENTS_MAX) {
        if element.tag == SPECIFIC_CHARACTER_SET && element.value == Some(b"ISO_IR 100") {
            decode = latin1;
        }
        lines.push(line(&element, encoding, decode));
    }
    if !elements.rest().is_empty() {
        lines.push(format!(
            "{} more are not shown as tags; `ward archive get` writes them",
            counted(elements.rest().len() as u64, "byte")
        ));
    }
}

fn line(element: &Element<'_>, encoding: Encoding, decode: fn(&[u8]) -> String) -> String {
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
    let value = element.value.map(|it| value(vr, it, encoding, decode));
    let line = format!(
        "{}({group:04X},{number:04X}) {} {name} {}",
        "  ".repeat(element.depth),
        vr.escape_ascii(),
        value.unwrap_or_default()
    );
    line.trim_end().to_owned()
}

fn value(vr: [u8; 2], bytes: &[u8], encoding: Encoding, decode: fn(&[u8]) -> String) -> String {
    let numbers = |width: usize, format: fn(u64) -> String| {
        let numbers = bytes.chunks(width).map(|it| format(encoding.number(it)));
        numbers.collect::<Vec<_>>().join("\\")
    };
    let end = bytes.iter().rposition(|byte| !b"\0 ".contains(byte));
    let text = &bytes[..end.map_or(0, |end| end + 1)];
    let size = || format!("({})", counted(bytes.len() as u64, "byte"));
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
        _ => decode(text),
    }
}

const SPECIFIC_CHARACTER_SET: (u16, u16) = (0x0008, 0x0005);

/// Longer lists of numbers, such as lookup tables, are shown by their size.
const NUMBERS_BYTES_MAX: usize = 256;

/// Of one data set; an enhanced image of thousands of frames has a few hundred thousand.
const ELEMENTS_MAX: usize = 2_000_000;
