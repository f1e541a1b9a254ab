//! A report for people: its heading, and a page to print.

use inventory::export::time;
use sys::talk::visible_value;

use super::{Kind, Report, SignedReport};

impl Report {
    /// The lines above the findings, each with its label.
    #[must_use]
    pub fn heading(&self, signed: Option<&SignedReport>) -> Vec<(&'static str, String)> {
        let previous = if self.previous.is_empty() {
            "none; this is the first"
        } else {
            &self.previous
        };
        let counts = Kind::ALL.map(|kind| {
            let title = kind.title().to_lowercase();
            format!("{} {title}", self.of(kind).count())
        });
        let mut lines = vec![
            ("report", self.name.clone()),
            (
                "period",
                format!("{} to {}", time(self.from_ms), time(self.to_ms)),
            ),
            ("previous", previous.to_owned()),
            ("compared with", self.against.clone()),
            ("devices", self.devices.to_string()),
            ("findings", counts.join(", ")),
            ("comment", self.comment.clone()),
        ];
        lines.extend(self.caveats.iter().map(|it| ("note", it.clone())));
        lines.push((
            "signed by",
            signed.map_or("nobody", |it| &it.signed_by).to_owned(),
        ));
        lines.extend(signed.map(|it| ("SHA-256", it.sha256.clone())));
        lines.retain(|(_, value)| !value.is_empty());
        lines
    }

    /// A page of HTML without scripts or links.
    #[must_use]
    pub fn html(&self, signed: Option<&SignedReport>) -> String {
        let name = escape(&self.name);
        let mut page = format!("{HEAD}<title>Device report {name}</title>\n");
        page += "<h1>Device report</h1>\n<table>\n";
        for (label, value) in self.heading(signed) {
            page += &format!("<tr><th scope=row>{label}<td>{}\n", escape(&value));
        }
        page += "</table>\n";
        for kind in Kind::ALL {
            let rows = self.of(kind).map(|it| {
                let cells = [&it.id, &it.what, &it.detail].map(|cell| escape(cell));
                format!("<tr><td>{}\n", cells.join("<td>"))
            });
            let rows: Vec<_> = rows.collect();
            page += &format!("<h2>{} ({})</h2>\n", kind.title(), rows.len());
            if !rows.is_empty() {
                page += "<table>\n<thead><tr><th>Device<th>What it is<th>Finding\n<tbody>\n";
                page += &(rows.concat() + "</table>\n");
            }
        }
        page + "<p class=signature>Date, name and signature</p>\n</html>\n"
    }
}

fn escape(text: &str) -> String {
    let text = visible_value(text).replace('&', "&amp;");
    text.replace('<', "&lt;").replace('>', "&gt;")
}

const HEAD: &str = r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<style>
body { font: 10pt/1.4 sans-serif; max-width: 60em; margin: 2em auto; }
table { border-collapse: collapse; width: 100%; table-layout: fixed; }
th, td { text-align: left; vertical-align: top; padding: .2em .8em .2em 0; }
th, td { border-bottom: 1px solid #ccc; overflow-wrap: anywhere; }
th:first-child { width: 12em; }
tr { break-inside: avoid; }
h2 { break-after: avoid; }
.signature { margin-top: 5em; width: 25em; border-top: 1px solid; }
</style>
"#;
