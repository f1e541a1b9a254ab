//! `ward console --check`: the problems that prevent a console from running on this host.

use std::net::Ipv4Addr;

use web_console::{Certificate, NetworkOptions};

use crate::arguments::GlobalOptions;
use crate::checks::client;
use crate::checks::service::Service;
use crate::report::Report;

pub(super) fn report(
    global: &GlobalOptions,
    network: Option<&NetworkOptions>,
    port: u16,
) -> Report {
    Service::with_folder("console", &global.data_dir).check(|paths| {
        let mut report = Report::default();
        client::identity(&mut report, paths, global);

        let Some(options) = network else {
            client::port(&mut report, (Ipv4Addr::LOCALHOST, port).into());
            return report;
        };
        client::port(&mut report, options.listen);

        if let Certificate::Files { chain, key } = &options.certificate {
            paths.reads("--tls-cert", chain);
            paths.reads("--tls-key", key);
        }
        if let Some(oidc) = &options.oidc {
            paths.reads("--oidc-client-secret-file", &oidc.client_secret_file);
            if let Some(ca) = &oidc.ca {
                paths.reads("--oidc-ca", ca);
            }
        }

        match options.check() {
            Ok(()) if options.oidc.is_none() => report.ok("files", "they can be used"),
            Ok(()) => report.ok("files", "they can be used; the provider was not contacted"),
            Err(error) => report.error("files", &error),
        }
        report
    })
}
