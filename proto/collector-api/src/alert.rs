//! The kinds of alert that other tools report of a host.

/// A script of nmap says that the host is vulnerable; the id is the script's.
pub const VULNERABILITY: &str = "vulnerability";
/// Zeek has logged a connection without encryption; the id is the service, such as `ftp`.
pub const CLEAR_TEXT: &str = "clear-text";
/// A notice of Zeek; the id is its type, such as `SSH::Password_Guessing`.
pub const NOTICE: &str = "notice";
/// An alert of Suricata; the id is the generator's and the signature's number, such as `1:2018358`.
pub const SIGNATURE: &str = "signature";
