//! What the reader makes of files.

use crate::limits::{CELLS_MAX, PADDED_CELLS_MAX, ROW_CELLS_MAX};
use crate::row::{Row, collect_limited};
use crate::testing::{table, xlsx};
use crate::{Account, Charset, Error, Options, Origin, Outcome, ROWS_MAX, Sheet, write};

fn read_with(bytes: &[u8], options: &Options) -> Result<Sheet, String> {
    let is_column = |cell: &str| ["id", "make", "note"].contains(&cell);
    Sheet::read(bytes, options, Origin::Ward, &is_column, ROWS_MAX)
        .map_err(|error| error.to_string())?
        .ok_or_else(|| "no header".to_owned())
}

fn read(bytes: impl AsRef<[u8]>) -> Sheet {
    read_with(bytes.as_ref(), &Options::default()).unwrap()
}

fn account(sheet: &Sheet) -> Account {
    let decisions = sheet.rows.iter().map(|row| match &row.problem {
        Some(problem) => Outcome::Refused.at(row.line, problem),
        None => Outcome::Taken.at(row.line, ""),
    });
    sheet.account(decisions, |column| {
        (column == 0).then(|| "device".to_owned())
    })
}

/// `expected` has a letter for each line below the header: taken, skipped, refused, or `-`.
#[track_caller]
fn check(rows: &str, expected: &str) {
    let sheet = read(format!("id,make,model,note\n{rows}"));
    let account = account(&sheet);
    let letter = |line| match account.rows.iter().find(|row| row.line == line) {
        Some(row) if row.outcome == Outcome::Skipped => 's',
        Some(_) => 'r',
        None if sheet.rows.iter().any(|row| row.line == line) => 't',
        None => '-',
    };
    assert_eq!(
        (2..2 + rows.lines().count())
            .map(letter)
            .collect::<String>(),
        expected,
        "{rows}"
    );
}

#[test]
fn the_table_is_found_and_its_rows_have_their_lines() {
    for (text, line) in [
        ("id;make\r\n\r\n\r\n1;2\r\n", 4),
        ("id\tmake\r\t\r1\t2\r", 3),
        (
            "sep=;\nDevices, north\n\nid;make\n# note\n 1\u{a0};2\nid;make\n",
            6,
        ),
        ("\"Two\nlines\"\nid,make\n=\"1\",'2\n", 4),
        ("id, make\n\"1\", \"2\"\n", 2),
    ] {
        let rows: Vec<_> = read(text)
            .rows
            .iter()
            .map(|row| (row.line, row.cells.join("+")))
            .collect();
        assert_eq!(rows, [(line, "1+2".to_owned())], "{text:?}");
    }
}

#[test]
fn a_stray_quotation_mark_costs_its_own_row_and_a_correct_note_none() {
    check("m-1,Acme,V5,\"spare\nm-2,Acme\nm-3,Acme", "rtt");
    check("m-1,Acme,V5,\"spare\nm-2,Acme\nm-3,Acme,V5,\"a, b\"", "rtt");
    check("m-1,Acme,V5,\"spare\nm-2,Zeta\nm-3,Zeta,V5,19\"", "rtt");
    check("m-1,Acme,V5\nm-2,\",V5\nm-3,\",V5", "trr");
    check(
        "m-1,Acme,V5,\"Seen:\ncable,cuff,screen,mount\"\nm-2,Acme",
        "t-t",
    );
    check("m-1,Acme,19\" screen,\"Old\" wing", "t");
}

#[test]
fn what_surrounds_a_table_is_no_data() {
    check(
        "Ward:,ICU-2\nm-1,Acme\nTotal ICU,1\n,,Summe,1\n1 records\nSeite 1/2",
        "stssss",
    );
    check(
        "Total Care,Acme,V5\ntotal,Acme,V5\nm-1,,,Page 4\nm-2,,,see:",
        "tttt",
    );
    check(
        "m-1,Acme\nmake,id\nAcme,m-2\nid,make,model,note\nm-3,Acme",
        "tsrst",
    );
    assert_eq!(account(&read("a-1,Acme\nid,make\nm-1,Acme")).refused, 1);
}

#[test]
fn cells_in_wrong_columns_are_refused() {
    check(
        "m-1,Acme,V5,\nm-2,Acme, Inc.,V5,\nm-3,Acme,V5,,\nm-4,Acme,V5,a,b",
        "trtr",
    );
    check("m-1,Acme,V5,ICU-1\nm-2,V5,ICU-2\nm-3,Acme,V5", "trt");
}

#[test]
fn the_account_names_a_row_that_an_import_forgets() {
    let sheet = read("List\nid;make\n1;Acme\n2;Acme\n");
    let decisions = [Outcome::Taken.at(3, "")].into_iter();
    let account = sheet.account(decisions, |column| {
        (column == 0).then(|| "device".to_owned())
    });
    let expected = [
        "Assumed: character set UTF-8; separator ';'; columns id as device; ignored make.",
        "Skipped line 1: \"List\" is above the header",
        "Refused line 4: it was not processed",
        "3 rows read: 1 taken, 1 skipped, 1 refused",
    ];
    assert_eq!(account.lines(|_| false), expected);
}

fn encode(charset: Charset, text: &str) -> Vec<u8> {
    match charset {
        Charset::Standard(encoding) => encoding.encode(text).0.into_owned(),
        Charset::Dos(_, upper) => {
            let all: Vec<_> = ('\0'..='\x7f').chain(upper.chars()).collect();
            text.chars()
                .map(|letter| all.iter().position(|known| *known == letter).unwrap() as u8)
                .collect()
        }
    }
}

#[test]
fn a_code_page_is_guessed_from_one_cell_or_stated() {
    let mut garbled = Vec::new();
    for (name, texts) in [
        (
            "latin-1",
            "Dräger|Kreißsaal|Röntgen – Süd|Réanimation|Hôpital Nord 2ème|Niños|\
             Coração|Søndre|St John’s|Vita™|37 °C|Unità",
        ),
        (
            "1250",
            "Oddział Chorób Płuc|Łódź|Dětské oddělení|Příjem|Sürgősségi osztály",
        ),
        ("cp1251", "Реанимация|Хирургия 2|Отделение МРТ"),
        (
            "ibm850",
            "Dräger|Röntgen Süd|Réanimation|Quirófano|Niños|Pediatría",
        ),
        ("Shift-JIS", "集中治療室|日本光電|手術室|フクダ電子|第2病棟"),
    ] {
        let charset = name.parse().unwrap();
        for text in texts.split('|') {
            let bytes = encode(charset, &format!("id,make,note\nm-1,Acme,{text}\n"));
            let guessed = read(&bytes);
            if guessed.rows[0].cell(2) != text {
                garbled.push((name, text, account(&guessed).assumed));
            }
            assert!(
                account(&guessed)
                    .lines(|_| false)
                    .concat()
                    .contains("--encoding")
            );
            let options = Options {
                charset: Some(charset),
                sheet: None,
            };
            assert_eq!(read_with(&bytes, &options).unwrap().rows[0].cell(2), text);
        }
    }
    assert!(garbled.is_empty(), "{garbled:?}");
}

#[test]
fn a_stray_byte_garbles_no_other_row() {
    let bytes = ["id,make\n1,Dra\u{308}ger Süd\n".as_bytes(), b"2,Wei\xdf\n"].concat();
    let sheet = read(&bytes);
    assert_eq!(sheet.rows[0].cell(1), "Dräger Süd");
    assert!(
        sheet.rows[1]
            .problem
            .as_ref()
            .unwrap()
            .contains("not UTF-8")
    );
    let options = Options {
        charset: "1252".parse().ok(),
        sheet: None,
    };
    let rows = read_with(&bytes, &options).unwrap().rows;
    assert_eq!([rows[0].cell(1), rows[1].cell(1)], ["Dräger Süd", "Weiß"]);
}

#[test]
fn no_sheet_with_a_table_is_passed_over() {
    let notes = table("Read me");
    let list = table("id|make\n1|2.1");
    let sheet = read(xlsx(&[("Notes", &notes), ("North", &list)]));
    assert!(account(&sheet).assumed.notes[0].contains("\"Notes\" is not read"));
    assert!(sheet.note_on_versions(1).is_some() && sheet.note_on_versions(0).is_none());
    let both = xlsx(&[("North", &list), ("South", &table("id|make\n2|Zeta"))]);
    assert!(
        read_with(&both, &Options::default())
            .unwrap_err()
            .contains("--sheet")
    );
    let options = Options {
        charset: None,
        sheet: Some("south".to_owned()),
    };
    assert_eq!(read_with(&both, &options).unwrap().rows[0].cell(1), "Zeta");
    assert!(
        read_with(&both[..both.len() / 2], &options)
            .unwrap_err()
            .contains("damaged")
    );
}

/// LibreOffice has saved it: formats, dates, formulas, a merged cell, and a row struck through.
#[test]
fn the_cells_of_a_workbook_are_read_as_they_are_shown() {
    let sheet = read(include_bytes!("../samples/formats.xlsx"));
    let rows: Vec<_> = sheet.rows.iter().map(|row| row.cells.join("|")).collect();
    let expected = [
        "000815|Dräger|2.10",
        "10412|Dräger|2027-03-05",
        "10413|Acme",
        "4|Acme|#DIV/0!",
        "5|Acme",
    ];
    assert_eq!(rows, expected);
    assert_eq!(
        account(&sheet)
            .rows
            .iter()
            .map(|row| row.line)
            .collect::<Vec<_>>(),
        [6]
    );
}

#[test]
fn formulas_are_written_as_text_and_read_back() {
    let rows = table("id|make\n=1;=1|+/x, 'y");
    let text = write::table(rows.iter().cloned());
    assert_eq!(text, "id,make\n\"'=1;'=1\",\"'+/x, 'y\"\n");
    assert_eq!(read(text).rows[0].cells, rows[1]);
}

#[test]
fn a_subtotal_in_any_language_is_no_data() {
    check("101,Acme,V5,ICU\n1,,,ICU Count\n1,,,Grand Count", "tss");
    check("101,Acme,V5,ICU\n1,,,Nombre ICU\n1,,,Nbval", "trr");
    check(
        "101,Acme,V5,ICU\n102,,,ICU North\n1,,,ICU 2\n2,,Cell Count",
        "tttt",
    );
}

#[test]
fn a_row_beyond_the_limit_refuses_the_file() {
    let count = |bytes: &[u8], rows_max| {
        let is_column = |cell: &str| ["id", "make"].contains(&cell);
        let sheet = Sheet::read(
            bytes,
            &Options::default(),
            Origin::Ward,
            &is_column,
            rows_max,
        );
        sheet.map(|sheet| sheet.unwrap().rows.len())
    };
    let list = table("id|make\n1|A\n2|B\n3|C");
    let other = table("a\nb\nc\nd\ne\nf");
    for bytes in [
        b"id,make\n1,A\n\n,\n2,B\n3,C\n".to_vec(),
        // Two stray quotation marks hide a row from the first reading.
        b"id,make\n1,A\n2,\"B\n3,C\"\n".to_vec(),
        xlsx(&[("Other", &other), ("List", &list)]),
    ] {
        assert_eq!(count(&bytes, 3), Ok(3));
        assert_eq!(count(&bytes, 2), Err(Error::TooManyRows { rows_max: 2 }));
    }
}

#[test]
fn reading_ends_at_the_limit_of_cells() {
    let row = Row {
        cells: vec![String::new(); CELLS_MAX / 100],
        ..Row::default()
    };
    // Empty cells count half.
    assert!(collect_limited(std::iter::repeat_n(row.clone(), 101), ROWS_MAX).is_ok());
    let endless = std::iter::repeat(row);
    assert_eq!(
        collect_limited(endless, 300).err(),
        Some(Error::TooManyCells)
    );
}

#[test]
fn padding_is_not_stored_and_still_shows_a_shifted_row() {
    let lines = ["id,make,note", "1,A,x", "2,B,y", "3,A,B,x"];
    let sheet = read(
        lines
            .map(|line| format!("{line}{}\n", ",".repeat(1_000)))
            .concat(),
    );
    assert_eq!(sheet.header.cells.len(), 1_003);
    assert_eq!(sheet.rows[0].cells.len(), PADDED_CELLS_MAX);
    let refused: Vec<_> = sheet.rows.iter().map(|row| row.problem.is_some()).collect();
    assert_eq!(refused, [false, false, true]);
}

#[test]
fn a_row_that_is_wider_than_a_spreadsheet_is_refused() {
    let sheet = read(format!("id,make\n1,A{}\n2,B", ",".repeat(ROW_CELLS_MAX)));
    assert_eq!(sheet.rows[0].width(), ROW_CELLS_MAX);
    assert!(
        sheet.rows[0]
            .problem
            .as_ref()
            .unwrap()
            .contains("16384 cells")
    );
    assert_eq!(sheet.rows[1].problem, None);
}
