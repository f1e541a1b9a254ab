//! The files of the page, compiled into the program.

use inventory::{FIELDS, Field};
use serde_json::{Value, json};

use crate::exchange::{self, Response};

pub(super) fn find(path: &str) -> Option<Response> {
    // The provider sends the browser back to `/callback`, where the page completes the login.
    if path == "/" || path == "/callback" {
        return Some(exchange::content("text/html; charset=utf-8", INDEX));
    }
    if path == "/js/device-fields.js" {
        return Some(exchange::content(JAVASCRIPT, device_fields()));
    }
    let (_, text) = FILES.iter().find(|(name, _)| *name == path)?;
    let content_type = match path.rsplit('.').next() {
        Some("js") => JAVASCRIPT,
        Some("css") => "text/css; charset=utf-8",
        _ => "image/svg+xml",
    };
    Some(exchange::content(content_type, *text))
}

/// The table of a device's fields, as the module that `device-fields.d.ts` declares.
fn device_fields() -> String {
    let rows = FIELDS.iter();
    let rows = rows.map(|row| {
        json!({
            "name": row.field,
            "label": row.label,
            "values": row.values,
            "is_of_model": Field::OF_MODEL.contains(&row.field),
        })
    });
    format!("export const DEVICE_FIELDS = {};\n", Value::from_iter(rows))
}

const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

const INDEX: &str = include_str!("../../assets/index.html");

#[rustfmt::skip]
const FILES: &[(&str, &str)] = &[
    ("/icon.svg", include_str!("../../assets/icon.svg")),
    ("/css/base.css", include_str!("../../assets/css/base.css")),
    ("/css/changes.css", include_str!("../../assets/css/changes.css")),
    ("/css/findings.css", include_str!("../../assets/css/findings.css")),
    ("/css/pages.css", include_str!("../../assets/css/pages.css")),
    ("/css/print.css", include_str!("../../assets/css/print.css")),
    ("/js/advisories.js", include_str!("../../assets/js/advisories.js")),
    ("/js/api.js", include_str!("../../assets/js/api.js")),
    ("/js/approvals.js", include_str!("../../assets/js/approvals.js")),
    ("/js/assign.js", include_str!("../../assets/js/assign.js")),
    ("/js/case-changes.js", include_str!("../../assets/js/case-changes.js")),
    ("/js/case-endings.js", include_str!("../../assets/js/case-endings.js")),
    ("/js/case.js", include_str!("../../assets/js/case.js")),
    ("/js/cases.js", include_str!("../../assets/js/cases.js")),
    ("/js/changes.js", include_str!("../../assets/js/changes.js")),
    ("/js/columns.js", include_str!("../../assets/js/columns.js")),
    ("/js/controls.js", include_str!("../../assets/js/controls.js")),
    ("/js/decide-several.js", include_str!("../../assets/js/decide-several.js")),
    ("/js/decisions.js", include_str!("../../assets/js/decisions.js")),
    ("/js/device-selection.js", include_str!("../../assets/js/device-selection.js")),
    ("/js/device-tasks.js", include_str!("../../assets/js/device-tasks.js")),
    ("/js/device.js", include_str!("../../assets/js/device.js")),
    ("/js/devices.js", include_str!("../../assets/js/devices.js")),
    ("/js/dialog.js", include_str!("../../assets/js/dialog.js")),
    ("/js/dom.js", include_str!("../../assets/js/dom.js")),
    ("/js/edit-several.js", include_str!("../../assets/js/edit-several.js")),
    ("/js/feed-changes.js", include_str!("../../assets/js/feed-changes.js")),
    ("/js/feeds.js", include_str!("../../assets/js/feeds.js")),
    ("/js/fields.js", include_str!("../../assets/js/fields.js")),
    ("/js/files.js", include_str!("../../assets/js/files.js")),
    ("/js/finding-filters.js", include_str!("../../assets/js/finding-filters.js")),
    ("/js/finding.js", include_str!("../../assets/js/finding.js")),
    ("/js/findings.js", include_str!("../../assets/js/findings.js")),
    ("/js/format.js", include_str!("../../assets/js/format.js")),
    ("/js/graph.js", include_str!("../../assets/js/graph.js")),
    ("/js/history.js", include_str!("../../assets/js/history.js")),
    ("/js/import.js", include_str!("../../assets/js/import.js")),
    ("/js/kmip.js", include_str!("../../assets/js/kmip.js")),
    ("/js/labels.js", include_str!("../../assets/js/labels.js")),
    ("/js/layout.js", include_str!("../../assets/js/layout.js")),
    ("/js/lists.js", include_str!("../../assets/js/lists.js")),
    ("/js/live.js", include_str!("../../assets/js/live.js")),
    ("/js/main.js", include_str!("../../assets/js/main.js")),
    ("/js/model-import.js", include_str!("../../assets/js/model-import.js")),
    ("/js/models.js", include_str!("../../assets/js/models.js")),
    ("/js/overview.js", include_str!("../../assets/js/overview.js")),
    ("/js/plot.js", include_str!("../../assets/js/plot.js")),
    ("/js/ratings.js", include_str!("../../assets/js/ratings.js")),
    ("/js/report.js", include_str!("../../assets/js/report.js")),
    ("/js/restricted.js", include_str!("../../assets/js/restricted.js")),
    ("/js/routes.js", include_str!("../../assets/js/routes.js")),
    ("/js/scope.js", include_str!("../../assets/js/scope.js")),
    ("/js/search.js", include_str!("../../assets/js/search.js")),
    ("/js/segments.js", include_str!("../../assets/js/segments.js")),
    ("/js/selection.js", include_str!("../../assets/js/selection.js")),
    ("/js/session.js", include_str!("../../assets/js/session.js")),
    ("/js/several.js", include_str!("../../assets/js/several.js")),
    ("/js/standing.js", include_str!("../../assets/js/standing.js")),
    ("/js/storage.js", include_str!("../../assets/js/storage.js")),
    ("/js/system.js", include_str!("../../assets/js/system.js")),
    ("/js/warnings.js", include_str!("../../assets/js/warnings.js")),
];
