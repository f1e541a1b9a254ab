//! `ward enroll --inline PORT`: makes this host a box. The running network is not touched, so that
//! a remote session survives; the next boot applies the files.

use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;
use common::error::Error;
use common::ids::GatewayId;
use gateway_proxy::config::Inline;
use kms_client::model::GatewayRole;
use net::identity::IdentityDir;
use serde::Serialize;

use crate::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::host::box_files::{SystemFile, settings, system_files};
use crate::host::box_ports::Uplink;
use crate::host::nft_version;
use crate::host::{ProcessFolder, gateway_file, quoted};
use crate::output::{Format, Output, print, print_note, prompt};

/// The options for a box.
#[derive(Args, Debug)]
pub(super) struct BoxArguments {
    /// Edge: make this host a box between a device, at this port, and its wall socket. Needs root.
    #[arg(long = "inline", value_name = "PORT")]
    device_port: Option<String>,
    /// With --inline: a core gateway; may be repeated.
    #[arg(long, value_name = "ID=HOST:PORT", value_parser = core_gateway, requires = "device_port")]
    core: Vec<(String, String)>,
    /// With --inline: print the files and commands, and change nothing.
    #[arg(long, requires = "device_port")]
    dry_run: bool,
    /// The folder that has /etc and /var, for tests.
    #[arg(long, value_name = "DIR", default_value = "/", hide = true)]
    system_root: PathBuf,
}

impl BoxArguments {
    /// The settings `text` of an edge, with what these options add.
    pub(super) fn settings(&self, text: &str) -> Result<String, Failure> {
        match &self.device_port {
            Some(port) => Ok(settings(text, &interfaces(port)?, &self.core)),
            None => Ok(text.to_owned()),
        }
    }
}

/// Who enrols, and where.
pub(super) struct Enrolment<'a> {
    pub(super) id: &'a str,
    pub(super) side: Option<GatewayRole>,
    pub(super) out: &'a Path,
    pub(super) is_confirmed: bool,
}

/// What is done to this host.
#[derive(Serialize)]
struct Plan {
    interfaces: Inline,
    uplink: String,
    files: Vec<SystemFile>,
    /// The arguments of each call of `systemctl`.
    systemctl: Vec<Vec<&'static str>>,
}

/// Runs `join`, which gets the identity, and makes this host a box if that is requested.
pub(super) async fn run(
    format: Format,
    arguments: &BoxArguments,
    enrolment: &Enrolment<'_>,
    join: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let Some(port) = &arguments.device_port else {
        return join.await;
    };
    let plan = Plan::new(port, &arguments.system_root, enrolment)?;
    if arguments.dry_run {
        return print(format, &plan);
    }
    if !rustix::process::geteuid().is_root() {
        return Err(refusal(
            "--inline changes this host's network; run it as root",
        ));
    }
    plan.text().lines().for_each(print_note);
    if !enrolment.is_confirmed {
        confirm()?;
    }
    if let Err(failure) = join.await {
        // The command is repeated if it was stopped after the token was used.
        let is_repeated = *failure.reason() == Reason::ALREADY_INITIALISED
            && IdentityDir::new(enrolment.out)
                .load()
                .is_ok_and(|identity| identity.id().id() == enrolment.id);
        if !is_repeated {
            return Err(plan.with_cable_hint(failure));
        }
        print_note("This host is enrolled already; the token is not used.");
    }
    let installed = plan.install(arguments, enrolment.out);
    installed.map_err(|failure| failure.and("then repeat this command"))?;
    print_note(format_args!(
        "Reboot this host now, with the device's cable in {port}. Then, unless the device has \
         routes already: ward route add DEVICE --edge EDGE --service SERVICE --from SUBNET"
    ));
    Ok(())
}

impl Plan {
    fn new(port: &str, root: &Path, enrolment: &Enrolment<'_>) -> Result<Self, Failure> {
        if enrolment.side != Some(GatewayRole::Edge) {
            return Err(refusal(
                "a box is an edge gateway: --inline needs --role edge",
            ));
        }
        let interfaces = interfaces(port)?;
        let uplink = Uplink::find(&interfaces)?;
        check_installation(root, enrolment.out)?;
        let mut systemctl = vec![[&["enable"][..], &UNITS[..]].concat()];
        let others = OTHER_MANAGERS
            .into_iter()
            .filter(|unit| has_unit(root, unit));
        systemctl.extend(others.map(|unit| vec!["mask", unit]));
        Ok(Self {
            files: system_files(&interfaces, &uplink),
            interfaces,
            uplink: uplink.name,
            systemctl,
        })
    }

    /// With a static address and swapped cables, the only sign is that no node answers.
    fn with_cable_hint(&self, failure: Failure) -> Failure {
        if !failure.may_pass() {
            return failure;
        }
        failure.and(format_args!(
            "check that the wall socket's cable is in {}",
            self.uplink
        ))
    }

    fn install(&self, arguments: &BoxArguments, out: &Path) -> Result<(), Failure> {
        let root = &arguments.system_root;
        let home = ProcessFolder::create(out)?;
        let path = home.join("gateway.toml");
        let text = sys::text::read(&path);
        let text = text.map_err(|error| Failure::io(path.display(), &error))?;
        let text = settings(&text, &self.interfaces, &arguments.core);
        home.write(&path, &text)?;
        if gateway_file::load(&path)?.meant.inline.as_ref() != Some(&self.interfaces) {
            return Err(refusal(
                "gateway.toml has another `[inline]`; remove that table",
            ));
        }
        if !text.lines().any(|line| line.starts_with("[[core]]")) {
            print_note("Routes lead nowhere until gateway.toml has a [[core]]; --core writes it.");
        }
        for (id, address) in &arguments.core {
            if !text.contains(&quoted(id)) || !text.contains(&quoted(address)) {
                print_note(format_args!(
                    "warning: --core {id}={address} is not used: edit [[core]] in gateway.toml"
                ));
            }
        }
        // The gateway's user owns the folder above its own, which root may have made beforehand.
        // The path is not resolved, so that no link is followed.
        let mut chown = Command::new("chown");
        chown.args(["-hR", "--reference"]).arg(root.join(STATE));
        execute(chown.arg(root.join(STATE).join("gateway")))?;
        for file in &self.files {
            let path = root.join(file.path);
            sys::file::create_dirs(path.parent().unwrap_or(root), 0o755)
                .and_then(|()| sys::file::write_atomic(&path, file.text.as_bytes(), 0o644))
                .map_err(|error| Failure::io("the box is not set up", &error))?;
        }
        self.systemctl.iter().try_for_each(|call| {
            execute(Command::new("systemctl").arg("--root").arg(root).args(call))
        })
    }
}

impl Output for Plan {
    fn text(&self) -> String {
        let bridge = &self.interfaces.bridge;
        let port = &self.interfaces.device_port;
        let mut text = format!(
            "This host becomes a box: the device is at {port}, the wall socket at {}.\n\
             From the next boot on, the bridge {bridge} has its address.\n\n\
             enrol, and write [inline], [bounds] and [[core]] to /{STATE}/gateway/gateway.toml\n",
            self.uplink
        );
        for file in &self.files {
            text += &format!("write /{}\n", file.path);
            text.extend(file.text.lines().map(|line| format!("    {line}\n")));
        }
        for call in &self.systemctl {
            text += &format!("systemctl {}\n", call.join(" "));
        }
        text
    }
}

/// Checks before the token is used that the units can run.
fn check_installation(root: &Path, out: &Path) -> Result<(), Failure> {
    let home = root.join(STATE).join("gateway");
    if !std::path::absolute(out).is_ok_and(|out| out == home) {
        let sentence = format!("the units of a box need --out {}", home.display());
        return Err(refusal(sentence));
    }

    let is_absent = |program: &&str| Command::new(program).arg("-V").output().is_err();
    let missing = UNITS.into_iter().find(|unit| !has_unit(root, unit));
    let missing = missing.or((!root.join(STATE).is_dir()).then_some("/var/lib/ward"));
    if let Some(missing) = missing.or_else(|| ["nft", "tc"].into_iter().find(is_absent)) {
        return Err(refusal(format!(
            "this host lacks {missing}; install Ward's package, nftables, iproute2 (or iproute-tc) \
             and systemd-networkd"
        )));
    }

    match nft_version::problem() {
        Some(problem) => Err(refusal(format!("{problem}; {}", nft_version::REMEDY))),
        None => Ok(()),
    }
}

fn interfaces(port: &str) -> Result<Inline, Failure> {
    Inline::new(BRIDGE, port).map_err(|error| refusal(error.to_string()))
}

fn has_unit(root: &Path, unit: &str) -> bool {
    let in_folder = |folder: &str| root.join(folder).join("systemd/system").join(unit);
    let paths = ["etc", "usr/lib", "lib"].map(in_folder);
    paths.iter().any(|path| path.is_file())
}

fn confirm() -> Result<(), Failure> {
    if !is_at_terminal() {
        return Err(refusal(
            "nothing was changed: there is no terminal to ask at; add --yes",
        ));
    }
    if !prompt("To do this, type yes: ")?
        .trim()
        .eq_ignore_ascii_case("yes")
    {
        return Err(refusal("nothing was changed: the answer was not yes"));
    }
    Ok(())
}

fn execute(command: &mut Command) -> Result<(), Failure> {
    let why = match command.output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    let sentence = format!("{command:?} has failed ({why}); correct that");
    Err(Failure::new(Reason::NOT_APPLIED, sentence))
}

fn core_gateway(text: &str) -> Result<(String, String), Error> {
    let (id, address) = text
        .split_once('=')
        .ok_or_else(|| Error::invalid("write ID=HOST:PORT, such as core-1=10.20.0.5:7200"))?;
    let id = id
        .parse::<GatewayId>()
        .map_err(|error| Error::invalid(error.to_string()))?;
    Ok((
        id.to_string(),
        net::typed_address::parse(address)?.to_string(),
    ))
}

fn refusal(sentence: impl Into<String>) -> Failure {
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

const BRIDGE: &str = "ward0";
/// The folder of the user `ward`, from the root folder.
const STATE: &str = "var/lib/ward";
const UNITS: [&str; 4] = [
    "systemd-networkd.service",
    "ward-gateway-rules.service",
    "ward-gateway-rules-follow.service",
    "ward-gateway.service",
];
/// They would give the two ports addresses of their own.
const OTHER_MANAGERS: [&str; 4] = [
    "NetworkManager.service",
    "networking.service",
    "ifup@.service",
    "dhcpcd.service",
];
