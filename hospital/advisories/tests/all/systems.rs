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
fn short_names_builds_and_code_names_are_read() {
    for (text, expected) in [
        ("W2K22", "2022"),
        ("Win2k19", "2019"),
        ("W2K12R2", "2012-r2"),
        ("W2K SP4", "2000"),
        ("Server 2008 R2", "2008-r2-sp1"),
        ("Embedded Standard 7", "standard-7-sp1"),
        ("CE 6.0 R3", "ce-6.0"),
        ("NT 4.0", "nt"),
        ("SunOS 5.10", "10"),
        ("Windows Server 2003 R2 SP2", "2003-sp2"),
        ("Windows Server 2019 1809 10.0.17763", "2019"),
        ("Windows 10 Enterprise LTSC 10.0 (17763)", "10-1809-e-lts"),
        ("Microsoft Windows 11 Pro 10.0.22631.4317", "11-23h2-w"),
        ("Windows 11 Professionnel 24H2", "11-24h2-w"),
        ("Windows 10 IoTEnterpriseS 21H2", "10-21h2-iot-lts"),
        ("Windows Embedded Standard 7601 SP1", "standard-7-sp1"),
        ("Debian stretch", "9"),
        ("Ubuntu 22.04.5 LTS (Jammy Jellyfish)", "22.04"),
        ("CentOS Linux release 7.9.2009 (Core)", "7"),
        ("Linux Kernel 5.14.0-362.el9 on RHEL 9.3 (Plow)", "9"),
        ("Mac OS X 10.15.7 (19H2)", "10.15"),
        ("macOS 15.1 (24B83)", "15"),
    ] {
        assert_eq!(cycles(text).as_deref(), Some(expected), "{text}");
    }
}

#[test]
fn a_remark_does_not_hide_a_windows_that_has_ended_in_every_edition() {
    for system in ["Windows XP", "Win7 Emb.", "Windows Server 2003 R2"] {
        let plain = cycles(system).unwrap();
        assert!(!plain.is_empty(), "{system}");
        assert_eq!(cycles(&format!("{system} (vendor image)")), Some(plain));
    }
}

#[test]
fn a_term_that_is_unknown_or_contradicts_another_leaves_no_release() {
    for text in [
        "W2K77",
        "Android API 16",
        "Windows Pro 2009",
        "Windows 1809",
        "CentOS Stream release 8",
        "Red Hat Enterprise Linux CoreOS 4.18",
        "Debian 6.12.43-1 (2025-08-27) x86_64",
        "Debian 6.12.43",
        "Debian 13 (stretch)",
        "Ubuntu Core 20",
        "Windows Server 2016 or later (64-bit)",
        "Windows Server 2016+",
        "Windows 10 Mobile 1709",
        "Windows 10 Enterprise LTSC 2021 (17763)",
        "Windows Server 2022 6.1.7601",
        "Microsoft Hyper-V Server 2012 R2",
        "Linux 3.10.0-1160.el7.x86_64",
        "MS-DOS 6.22",
        "Windwos 7",
        "Windows 7 or later",
    ] {
        assert_eq!(cycles(text).as_deref(), Some(""), "{text}");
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
