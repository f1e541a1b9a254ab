//! `ward gateway --check`: all problems that prevent a gateway from running on this host.

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;

use archive::reader::LEDGER;
use gateway_proxy::admission::SavedStateFile;
use gateway_proxy::config::file::{ArchiveMode, ConfigFile, Role};
use gateway_proxy::config::{
    AddressKind, Config, ConfigDiff, LoadedConfig, RoleConfig, SavedRoutes,
};
use gateway_proxy::socket::{self, SocketKind, udp};
use net::identity::{IdentityDir, Role as SpiffeRole};
use routes::loopback::ExposedServer;
use rustix::thread::CapabilitySet;

use super::hanging::hangs;
use super::service::{Service, UsedPaths};
use super::{archive_store, mistyped_devices, shorter_retention, stores, tls};
use crate::gateway_socket::Running;
use crate::host::checks::{self, Process};
use crate::host::nft_version;
use crate::report::Report;

/// Checks the settings, and everything they name. Binds each port and writes to the archive's
/// store for a moment; changes nothing, and connects to no server: Ward does that for a device's
/// flow alone.
pub(crate) fn report(path: &Path) -> Report {
    Service::with_settings("gateway", path).check(|paths| check(path, paths))
}

fn check(path: &Path, paths: &mut UsedPaths) -> Report {
    paths.reads("settings", path);
    let mut report = Report::default();
    let written = match ConfigFile::load(path) {
        Ok(written) => written,
        Err(error) => {
            report.error("settings", &error);
            return report;
        }
    };
    list_paths(paths, &written);
    if paths.report_hanging(&mut report) {
        return report;
    }
    list_archive_paths(paths, &written);

    identity(&mut report, &written);
    if written.state_dir.exists() {
        checks::folder(&mut report, "state_dir", &written.state_dir);
        saved_state(&mut report, &written);
    }
    listeners(&mut report, &written, process(path, &written));
    match written.role {
        Role::Edge => devices(&mut report, &written),
        Role::Core => servers(&mut report, &written),
    }
    tls::report(&mut report, &written);
    if written.inline.is_some()
        && let Some(problem) = nft_version::problem()
    {
        report.fail("inline", problem, nft_version::REMEDY);
    }
    if let Ok(config) = Config::load(path) {
        stores::report(&mut report, &gateway_proxy::stores::state(&config));
        if let Some(archive) = gateway_proxy::stores::archive(&config) {
            stores::report(&mut report, &archive);
        }
        if let Some(warning) = shorter_retention::warning(&config) {
            report.warn("archive.keep_days", warning, shorter_retention::REMEDY);
        }
        adopted_folders(&mut report, &config);
        for warning in mistyped_devices::warnings(&config) {
            report.warn("archive.device", warning, mistyped_devices::REMEDY);
        }
        cluster_routes(&mut report, &config);
        udp_ports(&mut report, &config, process(path, &written));
        for (entry, problem) in config.unmatchable_sources() {
            report.warn(&entry, problem, "correct the address, or remove it");
        }
        for (entry, exposed) in config.exposed_servers() {
            report.warn(entry, exposed.finding(), ExposedServer::REMEDY);
        }
    }
    let problems = Config::errors(written);
    if problems.is_empty() {
        report.ok("settings", format!("{} is understood", path.display()));
    }
    for problem in &problems {
        report.error("settings", problem);
    }
    report
}

fn list_paths(paths: &mut UsedPaths, written: &ConfigFile) {
    paths.owns("identity_dir", &written.identity_dir);
    paths.owns("state_dir", &written.state_dir);
    for path in tls::paths(written) {
        paths.reads("tls", path);
    }
}

/// The gateway starts without these.
fn list_archive_paths(paths: &mut UsedPaths, written: &ConfigFile) {
    let configured = written.archive.as_ref();
    let Some(archive) = configured.filter(|archive| archive.mode == ArchiveMode::On) else {
        return;
    };
    paths.owns("archive.dir", &archive.dir);
    for adopted in &archive.adopted {
        paths.owns("archive.adopt", &adopted.dir);
    }

    let adopted_stores = archive.adopted.iter().flat_map(|adopted| &adopted.store);
    for store in archive.store.iter().chain(adopted_stores) {
        for path in store.ca.iter().chain(&store.credentials) {
            paths.reads("archive.store", path);
        }
        if let Some(folder) = store.folder.as_ref().filter(|it| !hangs(it) && it.exists()) {
            paths.writes("archive.store.folder", folder);
        }
    }
}

fn adopted_folders(report: &mut Report, config: &Config) {
    let RoleConfig::Core(core) = &config.role else {
        return;
    };

    let folders = core.adopted.iter().map(|it| &it.dir);
    for dir in folders.filter(|dir| !hangs(dir) && !dir.join(LEDGER).exists()) {
        let problem = format!("{} has no ledger, so it is not adopted", dir.display());
        report.warn("archive.adopt", problem, "mount it, or correct the path");
    }
}

fn identity(report: &mut Report, written: &ConfigFile) {
    let dir = &written.identity_dir;
    if !checks::folder(report, "identity_dir", dir) {
        return;
    }
    checks::identity(report, dir);
    let Ok(identity) = IdentityDir::new(dir).load() else {
        return;
    };
    let id = identity.id();
    if id.role() != SpiffeRole::Gateway || id.id() != written.id {
        let finding = format!("{} is {id}, not gateway `{}`", dir.display(), written.id);
        report.fail(
            "id",
            finding,
            "set id to what the certificate says, or enrol this gateway",
        );
    }
    match IdentityDir::new(dir).load_endpoints() {
        Ok(nodes) => report.ok(
            "KMS",
            format!("{} node(s) are known; none was contacted", nodes.len()),
        ),
        Err(error) => report.error("KMS", &error),
    }
}

/// Checks what a start without the KMS needs. The gateway starts without it too.
fn saved_state(report: &mut Report, written: &ConfigFile) {
    SavedStateFile::new(&written.state_dir)
        .load_or_report(|finding| report.warn("saved orders", finding, NEEDS_KMS));

    // Those of the settings' own routes are checked with them.
    let routed = written.routes.iter().map(|route| &route.device);
    let reverse = written.reverse_routes.iter().map(|route| &route.device);
    let checked: Vec<_> = routed.chain(reverse).collect();

    let folders = std::fs::read_dir(written.state_dir.join("devices"));
    for folder in folders.into_iter().flatten().flatten() {
        let path = folder.path();
        let dir = IdentityDir::new(&path);
        if !dir.has_certificate() || checked.iter().any(|device| path.ends_with(device)) {
            continue;
        }

        if let Err(error) = dir.load() {
            let finding = format!("the certificate in {} is unusable: {error}", path.display());
            report.warn("device certificate", finding, NEEDS_KMS);
        }
    }
}

/// A gateway reloads its settings, so it is asked for them.
fn process(path: &Path, written: &ConfigFile) -> Process {
    if !gateway_proxy::is_running(&written.state_dir) {
        return Process::Stopped;
    }
    let is_current = || {
        let running = Running::of(path).ok()?.settings().ok()?;
        Some(ConfigDiff::between(&running, LoadedConfig::load(path).ok()?.raw()).is_empty())
    };
    if is_current() == Some(true) {
        Process::Current
    } else {
        Process::Outdated
    }
}

fn listeners(report: &mut Report, written: &ConfigFile, running: Process) {
    let mut port = |name: &str, address: SocketAddr, purpose: SocketKind| {
        let bind = || socket::listen(address, purpose);
        checks::port(report, name, &address.to_string(), running, SYSTEMD, bind);
    };
    port("ops.listen", written.ops.listen, SocketKind::Tunnels);
    for (at, route) in written.routes.iter().enumerate() {
        // Another host's address cannot be tried by everybody who may check: see below.
        if !route.transparent && route.protocol != "udp" {
            let kind = if written.floating.contains(&route.listen.ip()) {
                SocketKind::Floating
            } else {
                SocketKind::Local
            };
            port(&format!("route[{at}].listen"), route.listen, kind);
        }
    }
    for (at, reverse) in written.reverse_listeners.iter().enumerate() {
        let name = format!("reverse_listener[{at}].listen");
        if reverse.protocol != "udp" {
            port(&name, reverse.listen, SocketKind::Local);
        }
    }
    if let Some(tunnel) = &written.tunnel {
        port("tunnel.listen", tunnel.listen, SocketKind::Tunnels);
    }
    transparent(report, written);
}

fn udp_ports(report: &mut Report, config: &Config, running: Process) {
    for (address, kind) in config.udp_listeners() {
        if kind != AddressKind::Transparent {
            let shown = address.to_string();
            let bind = || udp::bind(address, kind);
            checks::port(report, "UDP listener", &shown, running, "", bind);
        }
    }
}

/// Checks that addresses of other hosts may be used, if the settings need that.
fn transparent(report: &mut Report, written: &ConfigFile) {
    let takes = written.routes.iter().any(|route| route.transparent)
        || written.route_profiles.values().any(|it| it.transparent);
    let preserves_source = written.services.iter().any(|it| it.preserve_source)
        || written
            .service_profiles
            .values()
            .any(|it| it.preserve_source);
    let subject = match (takes, preserves_source) {
        (false, false) => return,
        (true, _) => "transparent",
        (false, true) => "keep_source",
    };
    match socket::check_transparent() {
        Ok(()) => report.ok(subject, "this user may use addresses of other hosts"),
        Err(error) => {
            let finding = format!("this user may not use addresses of other hosts: {error}");
            let remedy = "the service needs CAP_NET_ADMIN: install ward-gateway-transparent.conf";
            report.warn(subject, finding, remedy);
            report.last_lacks(CapabilitySet::NET_ADMIN);
        }
    }
}

fn devices(report: &mut Report, written: &ConfigFile) {
    if written.bounds.is_none() && written.routes.is_empty() && written.reverse_routes.is_empty() {
        let remedy = "write [bounds] and use `ward route add`, or add a [[route]] for each port \
                      that a device connects to";
        report.warn("route", "no device has a route", remedy);
    }
    if written.bounds.is_some() && written.cores.is_empty() {
        let remedy = "add a [[core]] for each core gateway";
        report.warn("core", "routes of the cluster lead nowhere", remedy);
    }
    for (at, core) in written.cores.iter().enumerate() {
        name(report, &format!("core[{at}].address"), &core.address);
    }
    for (at, route) in written.routes.iter().enumerate() {
        if let Some(core) = &route.core {
            name(report, &format!("route[{at}].core"), core);
        }
        let subject = format!("route[{at}].device");
        device(report, written, &subject, &route.device);
    }
    for (at, route) in written.reverse_routes.iter().enumerate() {
        if let Some(core) = &route.core {
            name(report, &format!("reverse_route[{at}].core"), core);
        }
        let target = format!("reverse_route[{at}].target");
        name(report, &target, &route.target);
        let subject = format!("reverse_route[{at}].device");
        device(report, written, &subject, &route.device);
    }
}

fn device(report: &mut Report, written: &ConfigFile, subject: &str, device: &str) {
    let dir = written.state_dir.join("devices").join(device);
    if IdentityDir::new(&dir).has_certificate() {
        checks::identity(report, &dir);
        return;
    }
    let finding = format!("{device} has no certificate here yet");
    let remedy =
        format!("enrol it with `ward device add {device}`; the edge then gets one from the KMS");
    report.warn(subject, finding, remedy);
}

fn servers(report: &mut Report, written: &ConfigFile) {
    if written.bounds.is_none() && written.services.is_empty() {
        let remedy = "write [bounds] and use `ward service add`, or add a [[service]] for each \
                      server behind this core";
        report.warn("service", "no server is named", remedy);
    }
    for (at, service) in written.services.iter().enumerate() {
        name(
            report,
            &format!("service[{at}].upstream"),
            &service.upstream,
        );
        if service.devices.is_empty() {
            let finding = format!("no device may reach `{}`", service.name);
            let remedy = "name the devices in `devices`";
            report.warn(format!("service[{at}].devices"), finding, remedy);
        }
    }
    let configured = written.archive.as_ref();
    if let Some(archive) = configured.filter(|archive| archive.mode == ArchiveMode::On) {
        // The check of the stores reports one that hangs.
        if !hangs(&archive.dir) && archive.dir.exists() {
            checks::folder(report, "archive.dir", &archive.dir);
        }
        if let Some(store) = &archive.store {
            archive_store::report(report, store, &archive.dir);
        }
    }
}

/// Checks the bounds, and the settings against what the gateway has saved of the cluster's routes.
/// None of this prevents a start.
fn cluster_routes(report: &mut Report, config: &Config) {
    let Some(bounds) = &config.cluster.bounds else {
        return;
    };
    let tables = [
        ("bounds", "the cluster", Some(bounds)),
        ("reverse_bounds", "reverse routes", bounds.reverse()),
    ];
    for (table, user, bounds) in tables {
        let Some(bounds) = bounds else { continue };
        let usable = bounds.usable();
        if !usable.is_empty() {
            report.ok(table, format!("{user} may use {}", usable.join(", ")));
        }
        for network in bounds.useless() {
            let remedy = "remove it; only this file can name loopback and link-local addresses";
            report.warn(table, format!("{network} is never allowed"), remedy);
        }
    }
    let subject = "cluster routes";
    let saved = match SavedRoutes::load(&config.state_dir) {
        Ok(saved) => saved,
        Err(error) => {
            let path = SavedRoutes::path(&config.state_dir);
            let finding = format!("{} cannot be read: {error}", path.display());
            return report.warn(subject, finding, NEEDS_KMS);
        }
    };
    let refusals = saved.merged_with(config).1;
    let routes = saved.requested.routes.len();
    let services = saved.requested.services.len();
    let routes = routes + saved.requested.reverse_routes.len();
    match &refusals[..] {
        [] => report.ok(
            subject,
            format!("{routes} route(s) and {services} service(s) are saved"),
        ),
        [first, ..] => {
            let finding = format!("{} do not fit these settings", refusals.len());
            report.warn(subject, finding, sys::terminal::visible_value(first));
        }
    }
}

/// Resolves a name, as each connection will; a name server may be down temporarily.
fn name(report: &mut Report, subject: &str, address: &str) {
    match address.to_socket_addrs() {
        Ok(found) if found.len() > 0 => {
            report.ok(subject, format!("{address} is known; it was not contacted"))
        }
        Ok(_) => report.warn(subject, format!("{address} has no address"), NAME),
        // The check of the settings reports what is not HOST:PORT.
        Err(error) if error.kind() == std::io::ErrorKind::InvalidInput => {}
        Err(error) => report.warn(subject, format!("{address} is not found: {error}"), NAME),
    }
}

/// Who may have a port while the gateway does not run.
const SYSTEMD: &str = "; if it is systemd, for ward-gateway.socket, this is as it should be";

const NEEDS_KMS: &str = "after a start, its devices are not served until the KMS has replaced it";

const NAME: &str = "check the name, /etc/hosts and the name server, or write an address";
