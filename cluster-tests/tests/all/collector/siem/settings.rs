//! Tables `[[siem]]` that are refused.

use collector::{Config, check_destination};

#[test]
#[ignore = "ci: real processes"]
fn wrong_settings_and_unusable_files_are_named() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("empty.pem"), "").unwrap();
    let syslog = "syslog = '127.0.0.1:6514'";
    for (table, problem) in [
        (String::new(), "either `syslog"),
        (format!("{syslog}\nfile = 'a'"), "either `syslog"),
        ("syslog = '127.0.0.1'".into(), "no port"),
        (
            format!("{syslog}\nformat = 'leef'"),
            "expected one of `ocsf`",
        ),
        (format!("{syslog}\nstreams = []"), "`streams` needs"),
        (format!("{syslog}\nserver_name = '*'"), "set `server_name`"),
        (
            format!("{syslog}\nkey_file = 'a'"),
            "both `certificate_file`",
        ),
        (format!("{syslog}\nconfirm_seconds = 0"), "from 1 to 300"),
        (format!("{syslog}\nca_file = 'absent.pem'"), "absent.pem"),
        (format!("{syslog}\nca_file = 'empty.pem'"), "no certificate"),
        (
            "syslog = '192.0.2.1:514'\ntls = false".into(),
            "only for loopback",
        ),
        (
            format!("{syslog}\ntls = false\nca_file = 'a'"),
            "takes no certificates",
        ),
        (
            format!("{syslog}\nmessage_max_bytes = 2047"),
            "from 2048 to",
        ),
        ("file = 'a'\nca_file = 'b'".into(), "belongs to `syslog`"),
        ("file = 'a'\nfile_max_mib = 0".into(), "from 1 to"),
        ("file = 'absent/a'".into(), "may write to its folder"),
        (
            "file = 'a'\n[[siem]]\nname = 'b'\nfile = 'a'".into(),
            "same",
        ),
        ("file = 'a'\n[[siem]]\nname = 'B'\nfile = 'b'".into(), "a-z"),
    ] {
        let path = dir.path().join("collector.toml");
        let settings = format!("listen = '127.0.0.1:1'\n[[siem]]\nname = 'soc'\n{table}\n");
        std::fs::write(&path, settings).unwrap();
        let checked = Config::load(&path).and_then(|it| check_destination(&it.siem[0]));
        let message = checked.unwrap_err().to_string();
        assert!(message.contains(problem), "{table}: {message}");
    }
}
