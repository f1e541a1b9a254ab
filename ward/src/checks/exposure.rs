//! The warnings of `ward doctor` about what one person or one copied file can do. None of them
//! fails the command.

use std::path::Path;
use std::time::Duration;

use kms_client::model::SecurityWarning;

use crate::arguments::GlobalOptions;
use crate::client::{client, identity_dir};
use crate::error::{Failure, Reason};
use crate::host::settings_kind::is_collector;
use crate::output::{Format, print_note};
use crate::report::Report;
use crate::{runtime, screen, security_warnings};

pub(crate) fn report(global: &GlobalOptions, config: Option<&Path>) -> Report {
    let mut report = Report::default();

    // The host of a service should have no operator's key, so that is nothing to warn of.
    // JSON keeps the released entry.
    if global.format() == Format::Text && config.is_some() && identity_dir(global).is_err() {
        print_note("note: the cluster was not reviewed; run `ward doctor` as an operator for that");
    } else {
        cluster(&mut report, global);
    }

    if sys::text::read(CONSOLE_OPTIONS.as_ref()).is_ok_and(|text| admits_every_account(&text)) {
        report.warn(
            "console",
            "with --listen and without --oidc-require, every account of the provider can log in",
            format!("add --oidc-require CLAIM=VALUE in {CONSOLE_OPTIONS}"),
        );
    }
    let settings = config.filter(|config| is_collector(config));
    let settings = settings.and_then(|config| collector::Config::load(config).ok());
    if settings.is_some_and(|settings| !settings.bounds.is_set()) {
        report.warn(
            "bounds",
            "whoever may add a feed can make the collector request any address",
            "list the servers and folders of your feeds under [bounds]",
        );
    }
    report
}

fn cluster(report: &mut Report, global: &GlobalOptions) {
    let subject = "cluster";
    let unknown = "what one person can do alone is unknown";
    if identity_dir(global).is_err() {
        let remedy = "once there is a cluster, name an operator's folder with --data-dir";
        return report.warn(subject, unknown, remedy);
    }
    let review = runtime::block_on(async {
        let client = client(global)?;
        let review = Box::pin(client.security_review());
        match tokio::time::timeout(REVIEW_TIMEOUT, review).await {
            Ok(review) => Ok(review?),
            Err(_) => Err(Failure::new(Reason::DEADLINE, "no node answered")),
        }
    });
    match review {
        Ok(review) if review.warnings.is_empty() => {
            report.ok(
                subject,
                "its policies and nodes were reviewed, with no warning",
            );
        }
        Ok(review) => add_warnings(report, global.format(), &review.warnings),
        Err(failure) => {
            let finding = format!("{unknown}: {failure}");
            report.warn(subject, finding, "see `ward cluster status`");
        }
    }
}

fn add_warnings(report: &mut Report, format: Format, warnings: &[SecurityWarning]) {
    let entries = if format == Format::Text && screen::get().is_some() {
        security_warnings::combined(warnings)
    } else {
        security_warnings::separate(warnings)
    };

    for entry in entries {
        if entry.is_accepted {
            report.ok(entry.id, format!("accepted risk: {}", entry.text));
        } else {
            report.warn(entry.id, entry.text, entry.remedy);
        }
    }
}

fn admits_every_account(options: &str) -> bool {
    let has = |option: &str| {
        let mut lines = options.lines().map(str::trim_start);
        lines.any(|line| !line.starts_with('#') && line.contains(option))
    };
    has("--listen") && !has("--oidc-require")
}

/// Where ward-console.service reads its options.
const CONSOLE_OPTIONS: &str = "/etc/ward/console.env";
/// The host is often checked because its cluster is down.
const REVIEW_TIMEOUT: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_console_on_the_network_needs_a_required_claim() {
        for (options, expected) in [
            ("OPTIONS=\"--listen 10.0.0.1:1\"", true),
            (
                "# --oidc-require a=b\nOPTIONS=\"--listen 10.0.0.1:1\"",
                true,
            ),
            ("OPTIONS=\"--listen 10.0.0.1:1 --oidc-require a=b\"", false),
            ("OPTIONS=\"--port 1\"", false),
        ] {
            assert_eq!(admits_every_account(options), expected, "{options}");
        }
    }
}
