//! The build and kernel numbers of Windows, which directories and scanners add to its name.

/// Replaces the numbers by the release that they stand for. A number that is unknown, or that does
/// not fit the rest of the name, stays.
pub(super) fn resolve(typed: &mut Vec<String>) {
    for (kernel, build, client, server, update) in BUILDS {
        let has = |term: &str| typed.iter().any(|own| own == term);
        let full = format!("{kernel}.{build}.");
        let is_build = |term: &String| {
            term.split('.').next() == Some(build) || format!("{term}.").starts_with(&full)
        };

        if has("server") {
            // Channels with different ends share a build, so it only confirms the year.
            if server.split(' ').all(has) {
                typed.retain(|term| !is_build(term) && term != kernel && term != update);
            }
            continue;
        }

        // A build alone could also be that of a server.
        let is_client = has(client) || ["pro", "enterprise", "embedded"].into_iter().any(has);
        if is_client && !client.is_empty() && typed.iter().any(is_build) {
            typed.retain(|term| !is_build(term) && term != kernel);
            typed.push(client.to_owned());
            typed.extend(update.split_whitespace().map(str::to_owned));
        } else if has(client) {
            typed.retain(|term| term != kernel);
        }
    }
}

/// Kernel, build, version of the client, version of the server, and feature update.
const BUILDS: [(&str, &str, &str, &str, &str); 27] = [
    ("5.1", "2600", "xp", "", ""),
    ("5.2", "3790", "", "2003", ""),
    ("6.0", "6002", "vista", "2008", ""),
    ("6.1", "7600", "7", "2008 r2", ""),
    ("6.1", "7601", "7", "2008 r2", ""),
    ("6.2", "9200", "8", "2012", ""),
    ("6.3", "9600", "8.1", "2012 r2", ""),
    ("10.0", "10240", "10", "", "1507"),
    ("10.0", "10586", "10", "", "1511"),
    ("10.0", "14393", "10", "2016", "1607"),
    ("10.0", "15063", "10", "", "1703"),
    ("10.0", "16299", "10", "", "1709"),
    ("10.0", "17134", "10", "", "1803"),
    ("10.0", "17763", "10", "2019", "1809"),
    ("10.0", "18362", "10", "", "1903"),
    ("10.0", "18363", "10", "", "1909"),
    ("10.0", "19041", "10", "", "2004"),
    ("10.0", "19042", "10", "", "20h2"),
    ("10.0", "19043", "10", "", "21h1"),
    ("10.0", "19044", "10", "", "21h2"),
    ("10.0", "19045", "10", "", "22h2"),
    ("10.0", "20348", "", "2022", "21h2"),
    ("10.0", "22000", "11", "", "21h2"),
    ("10.0", "22621", "11", "", "22h2"),
    ("10.0", "22631", "11", "", "23h2"),
    ("10.0", "26100", "11", "2025", "24h2"),
    ("10.0", "26200", "11", "", "25h2"),
];
