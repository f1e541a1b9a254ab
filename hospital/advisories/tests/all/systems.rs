//! Operating systems as people write them, and the files of endoflife.date.

use advisories::{Catalog, SupportEnd, Systems, parse};
use serde_json::{Value, json};

fn cycles(text: &str) -> Option<String> {
    let systems = Systems::default();
    let releases = systems.candidates(text)?;
    Some(Vec::from_iter(releases.iter().map(|it| &*it.cycle)).join(" "))
}

#[test]
fn a_text_means_exactly_the_releases_that_it_leaves_open() {
    for (text, expected) in [
        ("Microsoft® Windows XP Professional", "5-sp3"),
        ("Windows XP Pro for Embedded Systems", "5-sp3"),
        ("XPe SP3", "xp-sp3"),
        ("Windows XP Embedded Standard 2009", "standard-2009"),
        ("Win 7 Pro 64-bit", "7-sp1"),
        ("WES 7", "standard-7-sp1"),
        ("Win7 Emb.", "posready-7 standard-7-sp1"),
        ("WinCE 6", "ce-6.0"),
        ("Windows CE 7.0", "compact-7"),
        ("Windows NT 4.0", "nt"),
        ("Windows 10 IoT Enterprise 2019 LTSC", "10-1809-e-lts"),
        ("Win10 IoT Ent. LTSC 2021", "10-21h2-iot-lts"),
        ("Windows 10 Enterprise LTSC 2021", "10-21h2-e-lts"),
        ("Windows 10 LTSC 2021", "10-21h2-e-lts 10-21h2-iot-lts"),
        ("Windows 10 Enterprise 1809", "10-1809-e 10-1809-e-lts"),
        ("Windows 10 Enterprise 1809 GAC", "10-1809-e"),
        ("Windows LTSB 2016", "10-1607-e-lts"),
        ("Windows 11 Pro 23H2", "11-23h2-w"),
        ("Windows Server 2012R2 Standard", "2012-r2"),
        ("Windows 2012", "2012"),
        ("Red Hat Enterprise Linux 7.9 x86_64", "7"),
        ("Ubuntu 18.04.6 LTS", "18.04"),
        ("SLES 12 SP3", "12.3"),
        ("Solaris 11.4", "11.4"),
        ("Windows 11 24H2 or XP", ""),
        ("Windows Server 2022 / 2008", ""),
        ("Windows Server 2022, CentOS 5", ""),
        ("Windows 10 LTSC 2077", ""),
    ] {
        assert_eq!(cycles(text).as_deref(), Some(expected), "{text}");
    }

    for unknown in [
        "",
        "...",
        "Embedded Linux",
        "VxWorks 6.9",
        "Wind River 7",
        "Red Hat Linux 9",
    ] {
        assert_eq!(cycles(unknown), None, "{unknown}");
    }
}

#[test]
fn a_file_of_either_api_replaces_and_adds_releases() {
    let end = |name: &str, file: Value, text: &str| {
        let document = parse(file.to_string().as_bytes()).unwrap();
        let catalog = Catalog::new([document.with_file_name(name)]);
        catalog.systems().candidates(text).unwrap()[0].end
    };
    let on = |day: &str| SupportEnd::On(day.parse().unwrap());

    let old = || json!([{"cycle": "7", "eol": "2040-01-02"}, {"cycle": 6, "eol": false}]);
    assert_eq!(end("a/rhel (1).json", old(), "RHEL 7"), on("2040-01-02"));
    assert_eq!(end("rhel.json", old(), "RHEL 6"), on("2020-11-30"));
    assert_eq!(end("rhel.json", old(), "CentOS 7"), on("2024-06-30"));

    let release = json!({"name": "6.5", "isEol": true, "eolFrom": null});
    let product = json!({"name": "qnx", "category": "os", "releases": [release]});
    for file in [json!({"result": product}), json!({"result": [product]})] {
        assert_eq!(end("download", file, "QNX 6.5.0"), SupportEnd::Past);
    }
}

#[test]
fn a_file_without_clear_days_of_a_system_is_refused() {
    let release = json!({"name": "3", "isEol": true});
    for (file, expected) in [
        (json!([{"cycle": "7", "eol": "4/3/2027"}]), "YYYY-MM-DD"),
        (json!([{"cycle": "7"}]), "YYYY-MM-DD"),
        (
            json!({"result": {"category": "app", "releases": [release]}}),
            "no release",
        ),
    ] {
        let error = parse(file.to_string().as_bytes()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}
