//! Saves a table as people and spreadsheets do, for the tests of each import.

use std::io::{Cursor, Write};

use encoding_rs::WINDOWS_1252;
use zip::write::SimpleFileOptions;

pub type Table = Vec<Vec<String>>;

/// The table of a text whose cells are separated by `|`.
#[must_use]
pub fn table(text: &str) -> Table {
    text.lines()
        .map(|line| line.split('|').map(str::to_owned).collect())
        .collect()
}

/// Files that all mean the same table, each with the name of its form.
#[must_use]
pub fn saved_forms(table: &Table) -> Vec<(String, Vec<u8>)> {
    let mut forms = Vec::new();
    for (layout, table) in layouts(table) {
        forms.push((format!("{layout}, xlsx"), xlsx(&[("List", &table)])));
        for (separator, end) in [(",", "\n"), (";", "\r\n"), ("\t", "\r"), (", ", "\r\n")] {
            let text = csv(&table, separator, end);
            let marked = format!("\u{feff}{text}");
            for (charset, bytes) in [
                ("UTF-8", text.trim_end().into()),
                ("UTF-8 with a mark", marked.as_bytes().to_vec()),
                (
                    "UTF-16",
                    marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
                ),
                ("Windows-1252", WINDOWS_1252.encode(&text).0.into_owned()),
            ] {
                forms.push((format!("{layout}, {separator:?}, {charset}"), bytes));
            }
        }
    }
    forms
}

fn layouts(plain: &Table) -> [(&'static str, Table); 8] {
    let each = |change: &dyn Fn(&mut Vec<String>)| {
        let mut changed = plain.clone();
        changed.iter_mut().for_each(change);
        changed
    };
    let (header, rows) = plain.split_at(1);
    let capitals = [header[0].iter().map(|name| name.to_uppercase()).collect()];
    let mut noted =
        each(&|row| row.push("Seen:\nbattery, cable, cuff; 19\" screen, alarm, mount".into()));
    noted[0] = [&header[0][..], &["Inspection".to_owned()]].concat();
    let report = [
        &table("North wing, 2nd floor\n\n")[..],
        header,
        &table("Department:|Cardiology"),
        &rows[..1],
        &table("Subtotal|1\n|||\nPage 1 of 2"),
        header,
        &rows[1..],
        &table("-----|-----\nTotal:|3\nPrinted by jvale||Page 2 of 2"),
    ];
    [
        ("plain", plain.clone()),
        ("capitals", [&capitals[..], rows].concat()),
        ("reversed", each(&|row| row.reverse())),
        ("indented", each(&|row| row.insert(0, String::new()))),
        ("empty last column", each(&|row| row.push(String::new()))),
        (
            "padded",
            each(&|row| row.iter_mut().for_each(|cell| *cell = format!(" {cell} "))),
        ),
        ("notes of two lines", noted),
        ("report", report.concat()),
    ]
}

#[must_use]
pub fn csv(table: &Table, separator: &str, end: &str) -> String {
    let cell = |cell: &String| {
        if cell.contains([',', ';', '"', '\n']) {
            format!("\"{}\"", cell.replace('"', "\"\""))
        } else {
            cell.clone()
        }
    };
    table
        .iter()
        .map(|row| row.iter().map(cell).collect::<Vec<_>>().join(separator) + end)
        .collect()
}

/// A workbook with these sheets. A cell is a number if that changes none of its digits.
///
/// # Panics
///
/// Never: it writes to memory.
#[must_use]
pub fn xlsx(sheets: &[(&str, &Table)]) -> Vec<u8> {
    const TYPES: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |id: usize, kind: &str, target: &str| {
        format!(r#"<Relationship Id="r{id}" Type="{TYPES}/{kind}" Target="{target}"/>"#)
    };
    let mut archive = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, root: &str, body: &str| {
        let options =
            SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        archive.start_file(name, options).expect("a new name");
        write!(archive, r#"<{root} xmlns:r="{TYPES}">{body}</{root}>"#).expect("memory");
    };
    let mut names = String::new();
    let mut links = String::new();
    for (id, (name, table)) in (1..).zip(sheets) {
        names += &format!(r#"<sheet name="{name}" sheetId="{id}" r:id="r{id}"/>"#);
        links += &link(id, "worksheet", &format!("worksheets/sheet{id}.xml"));
        add(
            &format!("xl/worksheets/sheet{id}.xml"),
            "worksheet",
            &sheet_data(table),
        );
    }
    add(
        "_rels/.rels",
        "Relationships",
        &link(1, "officeDocument", "xl/workbook.xml"),
    );
    add("xl/_rels/workbook.xml.rels", "Relationships", &links);
    add(
        "xl/workbook.xml",
        "workbook",
        &format!("<sheets>{names}</sheets>"),
    );
    archive.finish().expect("memory").into_inner()
}

fn sheet_data(table: &Table) -> String {
    let cell = |text: &String| {
        if text
            .parse::<f64>()
            .is_ok_and(|number| number.to_string() == *text)
        {
            return format!("<c><v>{text}</v></c>");
        }
        let text = text.replace('&', "&amp;").replace('<', "&lt;");
        format!(r#"<c t="inlineStr"><is><t>{text}</t></is></c>"#)
    };
    let rows: Vec<String> = table
        .iter()
        .map(|row| row.iter().map(cell).collect())
        .collect();
    format!(
        "<sheetData><row>{}</row></sheetData>",
        rows.join("</row><row>")
    )
}
