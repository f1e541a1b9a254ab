//! Invented reports of Nessus, for tests.

/// In the output of every plugin.
pub const SECRET: &str = "Xaveria-4711-planted";

/// A whole report, with a policy that selects these plugins; with none, it has no list of them.
#[must_use]
pub fn nessus(plugins: &str, hosts: &[String]) -> String {
    format!(
        "<?xml version=\"1.0\" ?>\n<NessusClientData_v2>\n<Policy><Preferences><ServerPreferences>\
         <preference><name>plugin_set</name><value>{plugins}</value></preference>\
         <preference><name>port_range</name><value>default</value></preference>\
         </ServerPreferences></Preferences></Policy>\n<Report name=\"ward 3\">\n{}</Report>\n\
         </NessusClientData_v2>\n",
        hosts.concat()
    )
}

/// A host on one line, whose port 22 answers. `tags` are further properties.
#[must_use]
pub fn host(address: &str, time_ms: u64, tags: &[(&str, &str)], items: &[String]) -> String {
    let seconds = (time_ms / 1000).to_string();
    let usual = [("host-ip", address), ("HOST_END_TIMESTAMP", &seconds)];
    let tags = usual.iter().chain(tags);
    let tags = tags.map(|(name, value)| format!("<tag name=\"{name}\">{value}</tag>"));

    format!(
        "<ReportHost name=\"{address}\"><HostProperties>{}</HostProperties>{}{}</ReportHost>\n",
        String::from_iter(tags),
        item(11219, 0, 22, &[]),
        items.concat()
    )
}

/// A result on a port needs no login, and one on port 0 does.
#[must_use]
pub fn item(plugin: u32, severity: u32, port: u16, cves: &[&str]) -> String {
    let kind = if port == 0 { "local" } else { "remote" };
    let cves = String::from_iter(cves.iter().map(|cve| format!("<cve>{cve}</cve>")));

    format!(
        "<ReportItem port=\"{port}\" protocol=\"tcp\" severity=\"{severity}\" \
         pluginID=\"{plugin}\" pluginName=\"Flaw {plugin} &lt;b&gt;\">{cves}\
         <plugin_type>{kind}</plugin_type><solution>Update it.</solution>\
         <plugin_output>Logged in with {SECRET}</plugin_output></ReportItem>"
    )
}
