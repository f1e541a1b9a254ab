//! A list of devices as people and spreadsheets save, edit and damage it.

use inventory::Field::{
    AssetNumber, Criticality, Location, Model, Serial, SoftwareVersion, Vendor,
};
use inventory::import::{DeviceList, Mapping, Outcome, Overwrite, Plan, is_known_column};
use inventory::testing::Site;
use spreadsheet::testing::{csv, saved_forms, table};
use spreadsheet::{Account, Options, Origin, Sheet};

pub(crate) fn import(site: &Site, bytes: &[u8]) -> Result<(Plan, Account), String> {
    let sheet = Sheet::read(
        bytes,
        &Options::default(),
        Origin::Foreign,
        &is_known_column,
        spreadsheet::ROWS_MAX,
    )
    .map_err(|error| error.to_string())?;
    let sheet = sheet.ok_or("no header")?;
    let mapping = Mapping::propose(&sheet.header.cells).unwrap();
    mapping
        .check_doubles(&sheet)
        .map_err(|error| error.to_string())?;
    let list = DeviceList::read(&sheet, &mapping);
    let plan = Plan::new(&site.snapshot(), &list.records, Overwrite::default());
    let account = list.account(&plan, true);
    Ok((plan, account))
}

/// Each device that is written, with its new values.
fn stored(plan: &Plan) -> Vec<String> {
    let rows = plan.with(Outcome::New).chain(plan.with(Outcome::Differs));
    let texts = rows.map(|row| {
        let values: Vec<_> = row.changes.iter().map(|change| &*change.after).collect();
        format!("{}: {}", row.device, values.join("|"))
    });
    texts.collect()
}

#[test]
fn an_inventory_means_the_same_in_every_saved_form() {
    let list = table(
        "Control No.|Vendor|Manufacturer|Serial No|Software Rev|Location|Risk|Status\n\
         10412.0|Supply, Inc.|Dräger|0088|2.10|Röntgen Süd|Life Support|In Service\n\
         10413|Supply, Inc.|Acme|123456|4.1|ICU; bed 2||To be disposed\n\
         10414||Acme|123456|n/a|||Active\n\
         10415||Acme|No S/N||||Active\n\
         10416||Acme|A7|1.0|Cellar||9 - Disposed",
    );
    let expected = [
        "10412: Dräger|0088|2.10|Röntgen Süd|life-support|10412",
        "10413: Acme|4.1|ICU; bed 2|10413",
        "10414: Acme|10414",
        "10415: Acme|10415",
    ];
    for (form, bytes) in saved_forms(&list) {
        let (plan, account) = import(&Site::new(), &bytes).unwrap();
        assert_eq!(stored(&plan), expected, "{form}");
        assert_eq!((account.taken, account.refused), (4, 0), "{form}");
    }
}

#[test]
fn a_heading_in_any_language_is_no_device() {
    for line in [
        "Kardiologie",
        "Station 3,Innere",
        "Yhteensä,2",
        "12.03.2026,jvale",
        "2,laitetta",
        "Tulostettu tänään,a,b,c",
    ] {
        let text =
            format!("Asset,Make,Model,Room\nMT-1,Acme,V5,1\n{line}\nMT-2,Acme,V5,2\nMT-3,Acme");
        let (plan, account) = import(&Site::new(), text.as_bytes()).unwrap();
        assert_eq!(
            (stored(&plan).len(), account.rows[0].line),
            (3, 3),
            "{line}"
        );
    }
}

#[test]
fn a_version_is_replaced_only_by_a_later_one() {
    let mut site = Site::new();
    site.enroll("mon-1", &[(SoftwareVersion, "2.10"), (Location, "ICU")]);
    for (version, expected, remark) in [
        ("2.12", "mon-1: 2.12|OR", "1 taken"),
        ("2.1", "mon-1: OR", "stays 2.10"),
        ("2,1", "mon-1: OR", "stays 2.10"),
        ("2.100", "mon-1: OR", "may have made"),
        ("2.4", "mon-1: OR", "is older"),
        ("2,12", "mon-1: OR", "into a number"),
        ("current", "mon-1: OR", "cannot be compared"),
    ] {
        let text = format!("device;version;location\nmon-1;{version};OR");
        let (plan, account) = import(&site, text.as_bytes()).unwrap();
        assert_eq!(stored(&plan).concat(), expected);
        assert!(
            account.lines(|_| false).concat().contains(remark),
            "{account:?}"
        );
    }
}

#[test]
fn a_criticality_that_was_stored_as_typed_is_the_standard_one() {
    let mut site = Site::new();
    let device = site.enroll("mon-1", &[(Criticality, "LIFE_SUPPORT")]);
    let stored = &mut device.inventory.as_mut().unwrap().criticality;
    assert_eq!(stored, "life-support");
    *stored = "Life Support".to_owned();
    assert_eq!(site.snapshot().rows[0].criticality, "life-support");
}

#[track_caller]
fn check(site: &Site, text: &str, expected: &str, remark: &str) {
    let (plan, account) = import(site, text.as_bytes()).unwrap();
    assert_eq!(stored(&plan).concat(), expected, "{text}");
    let lines = account.lines(|_| false).concat();
    assert!(lines.contains(remark), "{lines}");
}

#[test]
fn what_is_known_is_not_replaced_silently_by_a_doubtful_value() {
    let mut site = Site::new();
    site.enroll(
        "p",
        &[
            (AssetNumber, "0815"),
            (Serial, "Z6"),
            (Vendor, "Dräger"),
            (Model, "V500"),
            (SoftwareVersion, "2.2"),
            (Criticality, "life-support"),
        ],
    );
    for (columns, cells, expected, remark) in [
        ("Model", "(blank)", "", "placeholder"),
        ("Model", "muu laite", "p: muu laite", "is unlike"),
        ("Model", "V5000", "p: V5000", "is unlike"),
        ("Model", "Evita V-500", "p: Evita V-500", ""),
        ("Make", "Dealer AG", "p: Dealer AG", "is unlike"),
        ("Make", "DRAEGER AG", "p: DRAEGER AG", ""),
        ("Serial", "Z7", "p: Z7", ""),
        ("Serial;Version", "Z7;2.3", "", "another serial"),
        ("Version", "2.2999999999999998", "", "a number"),
        ("Risk;Room", "Class 3;OR", "p: OR", "stays life-support"),
        ("Risk", "Diagnostic", "", "--lower p"),
    ] {
        check(
            &site,
            &format!("Asset;{columns}\n815;{cells}"),
            expected,
            remark,
        );
    }
}

#[test]
fn what_a_class_declares_is_known_too() {
    let mut site = Site::new();
    site.enroll("p", &[]);
    site.see("p", "N");
    let class = inventory::Class {
        name: "Pumpix".into(),
        criticality: "life-support".into(),
        ..Default::default()
    };
    site.declared
        .classes
        .insert("n".into(), inventory::testing::stored(class));
    check(&site, "device;model\np;Pump", "p: Pump", "is unlike");
    check(&site, "device;model;risk\np;PX-2;B", "p: PX-2", "stays");
}

#[test]
fn a_cell_that_matters_is_read_or_named() {
    for (columns, cells, expected, remark) in [
        ("Risk", "High (Life Support)", "1: life-support|1", ""),
        ("Risk", "Non-Life Support", "1: Non-Life Support|1", ""),
        ("Risk;Life Support", "B;Yes", "1: life-support|1", ""),
        ("Risk;Life Support", "B;No", "1: B|1", ""),
        ("MAC", "0:9:fb:cc:d:2", "1: 00:09:fb:cc:0d:02|1", ""),
        (
            "MAC",
            "LAN 0200.0000.0001 / 0200.0000.0002",
            "1: 02:00:00:00:00:01|1|02:00:00:00:00:02",
            "",
        ),
        ("Location;Room", "ICU;04. Jan", "1: ICU|1", "Room is"),
        ("Status Description", "Disposed", "", "not enrolled"),
        ("Disposal Date", "2001-01-02", "", "not enrolled"),
        ("Disposal Date", "12/31/9999", "1: 1", ""),
        ("Phase", "Disposed", "1: 1", "Phase is ignored"),
        ("Type;OEM Model", "Pump;V5", "1: Pump|1", "--map"),
    ] {
        check(
            &Site::new(),
            &format!("Asset;{columns}\n1;{cells}"),
            expected,
            remark,
        );
    }
}

#[test]
fn no_guess_is_made_between_two_columns_of_one_name() {
    for text in [
        ";Hardware;Software\nAsset;Version;Version\n1;7.0;2.10",
        "Asset;Model;;Asset;Model\n1;V5;;2;V5",
    ] {
        let problem = import(&Site::new(), text.as_bytes()).unwrap_err();
        assert!(problem.contains("two columns"), "{problem}");
    }
    check(&Site::new(), "Asset;Model;Model\n1;V5;V5", "1: V5|1", "");
}

/// Inserts, removes or repeats something, anywhere.
fn mutate(random: &mut fastrand::Rng, bytes: &mut Vec<u8>) {
    let insertions = b"\"~\"~,\"~\",~\"\n~\n\"~,~;~\t~\n~\n# ~\xe4~\xc3~:~\nTotal,~'~ ";
    let insertions: Vec<_> = insertions.split(|byte| *byte == b'~').collect();
    let start = random.usize(..bytes.len());
    let end = (start + random.usize(1..30)).min(bytes.len());
    let (range, new) = match random.u8(..6) {
        0 => (start..start + 1, Vec::new()),
        1 => (start..end, Vec::new()),
        2 => (start..start, bytes[start..end].to_vec()),
        _ => (start..start, random.choice(insertions).unwrap().to_vec()),
    };
    bytes.splice(range, new);
}

/// The lines that the account names as further lines of a cell.
fn continued_lines(account: &Account) -> Vec<usize> {
    let notes = account.assumed.notes.iter();
    let lists = notes.filter_map(|note| Some(note.split_once("continues in line")?.1));
    let ranges = lists.flat_map(|list| list.trim_start_matches(['s', ' ']).split(", "));
    let ends = ranges.map(|range| range.split_once('-').unwrap_or((range, range)));
    ends.flat_map(|(first, last)| first.parse().unwrap()..=last.parse().unwrap())
        .collect()
}

#[test]
fn no_mutation_of_a_valid_list_loses_a_row_without_naming_it() {
    let mut random = testkit::random::generator();
    let site = Site::new();
    let mut list = table("Asset No|Make|Serial|Notes");
    for (number, note) in ["", "a, b", "19\"", "", "two\nlines", "Süd", "", ""]
        .iter()
        .enumerate()
    {
        list.push(vec![
            format!("MT-{number}"),
            "Acme".into(),
            format!("S{number}"),
            (*note).into(),
        ]);
    }
    let mut readable = 0;
    for _ in 0..1_000 {
        let mut bytes = csv(&list, random.choice([",", ";"]).unwrap(), "\n").into_bytes();
        (0..random.u8(1..5)).for_each(|_| mutate(&mut random, &mut bytes));
        let Ok((plan, account)) = import(&site, &bytes) else {
            continue;
        };
        readable += 1;
        let text = String::from_utf8_lossy(&bytes);
        let enrolled: Vec<_> = plan.with(Outcome::New).map(|row| row.line).collect();
        let named: Vec<_> = account.rows.iter().map(|row| row.line).collect();
        assert_eq!(
            (account.taken, account.read),
            (enrolled.len(), enrolled.len() + named.len()),
            "{text}"
        );
        assert!(account.rows.iter().all(|row| !row.reason.is_empty()));
        let all = [
            enrolled,
            named,
            continued_lines(&account),
            vec![account.assumed.header_line],
        ]
        .concat();
        for (number, line) in (1..).zip(text.lines()) {
            let count = all.iter().filter(|other| **other == number).count();
            assert!(
                count == 1 || !line.contains(char::is_alphanumeric),
                "line {number} of\n{text}"
            );
        }
    }
    println!("{readable} of 1000 are readable");
    assert!(readable > 800, "{readable}");
}
