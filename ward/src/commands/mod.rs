//! The commands: clap checks all arguments before anything runs, then each runs in the file of its
//! noun.

mod advisories;
mod agent;
mod approvals;
mod archives;
mod audit;
mod authorities;
mod backups;
mod board_report;
mod cases;
mod classes;
mod cluster;
mod collector;
mod console;
mod crypto;
#[cfg(feature = "demo")]
mod demo;
mod devices;
mod discovery;
mod doctor;
mod endpoints;
mod findings;
mod firmware;
mod gateways;
mod harden;
mod identities;
mod join;
mod keys;
mod kmip;
mod login;
mod manual;
mod models;
mod nodes;
mod patches;
mod policies;
mod quotas;
mod routes;
mod seals;
mod secrets;
mod segments;
mod stores;
mod test_message;
#[cfg(test)]
mod tests;
mod vlans;

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Command, CommandFactory, FromArgMatches, Parser, Subcommand};

use self::advisories::AdvisoryVerb;
use self::agent::AgentArguments;
use self::approvals::{ApprovalVerb, ApproveArguments};
use self::archives::ArchiveVerb;
use self::audit::AuditVerb;
use self::authorities::AuthorityVerb;
use self::backups::BackupVerb;
use self::board_report::BoardReportArguments;
use self::cases::CaseVerb;
use self::classes::ClassVerb;
use self::cluster::ClusterVerb;
use self::collector::CollectorVerb;
use self::console::ConsoleArguments;
use self::crypto::{
    DecryptArguments, EncryptArguments, RandomArguments, SignArguments, VerifySignedArguments,
};
use self::devices::verbs::DeviceVerb;
use self::discovery::DiscoveryVerb;
use self::doctor::DoctorArguments;
use self::endpoints::EndpointsVerb;
use self::findings::FindingVerb;
use self::firmware::FirmwareVerb;
use self::gateways::GatewayVerb;
use self::harden::HardenArguments;
use self::identities::IdentityCommand;
use self::join::enroll::EnrollArguments;
use self::join::init::InitArguments;
use self::join::token::TokenVerb;
use self::keys::KeyVerb;
use self::kmip::{KmipVerb, ListenerArguments};
use self::login::LoginArguments;
use self::login::provider::ProviderVerb;
use self::manual::{CompletionsArguments, ManArguments};
use self::models::ModelVerb;
use self::nodes::NodeVerb;
use self::patches::PatchVerb;
use self::policies::PolicyVerb;
use self::quotas::QuotaVerb;
use self::routes::RouteVerb;
use self::routes::services::ServiceVerb;
use self::seals::SealArguments;
use self::seals::unseal::UnsealArguments;
use self::secrets::SecretVerb;
use self::segments::SegmentVerb;
use self::stores::StoreVerb;
use self::test_message::TestMessageVerb;
use self::vlans::VlanVerb;
use crate::arguments::GlobalOptions;
use crate::client::call_kms;
use crate::context::gather;
use crate::error::Failure;
use crate::help::{self, hints, redact};
use crate::output::Format;
use crate::serve_arguments::{ServeGatewayArguments, ServeOrManage};
use crate::stack::{self, UpArguments};
use crate::{checks, gateway_revocation, runtime};

/// Ward secures a hospital's legacy medical devices: its gateways encrypt and archive their
/// traffic, and it shows which devices there are and what puts them at risk.
#[derive(Debug, Parser)]
#[command(name = "ward", max_term_width = 100)]
#[command(version = common::version::VERSION, propagate_version = true)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: GlobalOptions,
    #[command(subcommand)]
    pub(crate) verb: Verb,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Verb {
    /// See what Ward does in a minute; changes no cluster of yours.
    ///
    /// At a terminal it then goes on as a small hospital, with the console, until Ctrl-C. With
    /// --data-dir DIR, a new folder, the data of the demo stays there.
    #[cfg(feature = "demo")]
    Demo(demo::DemoArguments),
    /// Run all of Ward on this machine until Ctrl-C.
    ///
    /// It starts KMS nodes, gateways and the collector.
    Up(UpArguments),
    /// Send or receive an invented HL7 message, to try a route.
    #[command(subcommand)]
    TestMessage(TestMessageVerb),
    /// Run one KMS node, or remove one from the cluster.
    Node(ServeOrManage<NodeVerb>),
    /// Run one gateway, or manage one that runs.
    Gateway(ServeOrManage<GatewayVerb, ServeGatewayArguments>),
    /// Show what gateways have observed; run the collector of that.
    Collector(ServeOrManage<CollectorVerb>),
    /// Find hosts whose traffic does not pass Ward.
    #[command(subcommand)]
    Discovery(DiscoveryVerb),
    /// Load security advisories, and see which devices they concern.
    #[command(subcommand)]
    Advisory(AdvisoryVerb),
    /// Check that this host can run Ward; exits with 1 if it cannot.
    Doctor(DoctorArguments),
    /// Create a cluster with its first node, or restore one.
    Init(InitArguments),
    /// Invite hosts, applications and people into the cluster.
    #[command(subcommand)]
    Token(TokenVerb),
    /// Join a cluster from this host, with a token.
    ///
    /// Makes a key here and gets its certificate. `ward token add` prints this command with its
    /// values. Devices do not join: see `ward device add`.
    Enroll(EnrollArguments),
    /// Log in at the hospital's provider, for some hours.
    ///
    /// Prints an address and a code for any browser. The certificate is never renewed.
    Login(LoginArguments),
    /// End your login, and delete its key.
    Logout,
    /// Set where people log in, and which roles their groups give.
    #[command(subcommand)]
    Provider(ProviderVerb),
    /// See who has access, set roles, revoke access.
    #[command(subcommand)]
    Identity(IdentityCommand),
    /// Make the dangerous changes take two people.
    ///
    /// Shows the rules, what each costs and who can approve for whom, and asks before it applies
    /// them. Containment never waits.
    Harden(HardenArguments),
    /// Manage the keys that the cluster holds.
    #[command(subcommand)]
    Key(KeyVerb),
    /// Encrypt standard input to standard output.
    Encrypt(EncryptArguments),
    /// Decrypt standard input to standard output.
    Decrypt(DecryptArguments),
    /// Sign standard input.
    ///
    /// Signs exactly its bytes, at most 4096, with a key of type ed25519 or ecdsa-p256. Prints
    /// vN:BASE64, where N is the key's version.
    #[command(disable_version_flag = true)]
    Sign(SignArguments),
    /// Verify a signature of standard input.
    ///
    /// A wrong signature exits with 1 and VERIFY_FAILED.
    Verify(VerifySignedArguments),
    /// Make a message authentication code of standard input.
    ///
    /// The key has the type hmac-sha-256.
    #[command(disable_version_flag = true)]
    Mac(SignArguments),
    /// Verify a message authentication code of standard input.
    ///
    /// A wrong code exits with 1 and VERIFY_FAILED.
    VerifyMac(VerifySignedArguments),
    /// Show random bytes of the cluster, in base64.
    Random(RandomArguments),
    /// Serve an application's keys to it, with Vault's HTTP API.
    ///
    /// Runs beside one application, with the identity in --data-dir, until it is stopped. Clients
    /// of Vault use transit and KV version 2 through it. With --archive-dir it serves archives too.
    Agent(AgentArguments),
    /// Serve keys to storage arrays, hypervisors and databases.
    ///
    /// Alone, it runs a listener for KMIP 1.0 to 1.4, with the identity of an application in
    /// --data-dir, until it is stopped.
    Kmip(ServeOrManage<KmipVerb, ListenerArguments>),
    /// Keep passwords of devices, and other secrets.
    #[command(subcommand)]
    Secret(SecretVerb),
    /// Name the servers that devices send to.
    #[command(subcommand)]
    Service(ServiceVerb),
    /// Connect devices to services: one, or many from a CSV file.
    #[command(subcommand)]
    Route(RouteVerb),
    /// Keep devices apart: subnets, and their firewall rules.
    #[command(subcommand)]
    Segment(SegmentVerb),
    /// Give devices their VLAN, and quarantine them, through RADIUS.
    #[command(subcommand)]
    Vlan(VlanVerb),
    /// Keep the inventory, find faults, cut off or retire devices.
    #[command(subcommand)]
    Device(DeviceVerb),
    /// Open devices and findings in a browser.
    Console(Box<ConsoleArguments>),
    /// Write the monthly report for the board, as PDF or HTML.
    ///
    /// For the signed report of changes to the inventory, see `ward device reconcile`.
    Report(BoardReportArguments),
    /// Name a kind of device once, for all with its fingerprint.
    #[command(subcommand)]
    Class(ClassVerb),
    /// Declare names, operating system and support once for a model.
    #[command(subcommand)]
    Model(ModelVerb),
    /// See what is wrong with devices, and decide about it.
    #[command(subcommand)]
    Finding(FindingVerb),
    /// Record which fixes are planned, forbidden or installed.
    #[command(subcommand)]
    Patch(PatchVerb),
    /// Approve firmware, and check a file before it is installed.
    #[command(subcommand)]
    Firmware(FirmwareVerb),
    /// Respond to an incident: call the team, contain, recover, report.
    #[command(subcommand, alias = "incident")]
    Case(CaseVerb),
    /// Permit and forbid what people, gateways and programs may do.
    #[command(subcommand)]
    Policy(PolicyVerb),
    /// Approve a request, as the second operator.
    Approve(ApproveArguments),
    /// Show and reject requests that wait for a second operator.
    #[command(subcommand)]
    Approval(ApprovalVerb),
    /// Limit how much applications and operators may use keys.
    #[command(subcommand)]
    Quota(QuotaVerb),
    /// Show the health of nodes and gateways, and repair the cluster.
    #[command(subcommand)]
    Cluster(ClusterVerb),
    /// Save, check, list and restore backups of the cluster.
    #[command(subcommand)]
    Backup(BackupVerb),
    /// Check for a missing disk or share; accept another one.
    #[command(subcommand)]
    Store(StoreVerb),
    /// Manage the seals of the root key; alone: stop all use of keys.
    ///
    /// `ward seal` alone is for emergencies. It stops all use of keys on all nodes, also across
    /// restarts, until `ward unseal`. It names the life support that this cuts off.
    Seal(SealArguments),
    /// Undo `ward seal`, or enter a share for sealed nodes.
    Unseal(UnsealArguments),
    /// Replace the certificate authority, or have your CA certify it.
    #[command(subcommand)]
    Ca(AuthorityVerb),
    /// Point an identity or a gateway at other nodes.
    ///
    /// That is needed after a restore.
    #[command(subcommand)]
    Endpoints(EndpointsVerb),
    /// Find, read and resend the messages that devices have sent.
    #[command(subcommand)]
    Archive(ArchiveVerb),
    /// See who did what; check and export the audit logs.
    #[command(subcommand)]
    Audit(AuditVerb),
    /// Write a shell's completion script to standard output.
    Completions(CompletionsArguments),
    /// Write the manual pages.
    Man(ManArguments),
}

impl Cli {
    /// All commands, with their examples.
    pub(crate) fn definition() -> Command {
        help::for_terminal(Self::command())
    }

    /// Parses a command line, and refuses combinations that clap cannot check.
    pub(crate) fn read(args: impl IntoIterator<Item = OsString>) -> Result<Self, clap::Error> {
        let mut args: Vec<OsString> = args.into_iter().collect();
        help::spellings::modernize(&mut args);
        let matches = Self::definition().try_get_matches_from(&args);
        let refused = |error| {
            redact::redact(
                hints::with_hint(error, Self::command(), &args),
                Self::command(),
                &args,
            )
        };
        let matches = matches.map_err(refused)?;
        let mut cli = Self::from_arg_matches(&matches)?;
        let source = matches.value_source("data_dir");
        cli.global.data_dir_typed = source == Some(ValueSource::CommandLine);
        if cli.global.data_dir.as_os_str().is_empty() {
            // An empty variable counts as unset; an empty argument is an error of a script.
            if cli.global.data_dir_typed {
                let problem = "--data-dir is empty: name a directory";
                return Err(Self::command().error(ErrorKind::InvalidValue, problem));
            }
            cli.global.data_dir = crate::arguments::DATA_DIR.into();
        }
        let conflict = cli.conflict().or_else(|| cli.detached_wait_value(&args));
        match conflict.or_else(|| cli.global.lost_archive_dir(&args)) {
            Some(problem) => Err(verb_of(&matches).error(ErrorKind::ArgumentConflict, problem)),
            None => Ok(cli),
        }
    }

    /// The problem of a `--wait 10`, whose value would be one more device. With a single device it
    /// is its id.
    fn detached_wait_value(&self, args: &[OsString]) -> Option<String> {
        matches!(&self.verb, Verb::Device(verb) if verb.names_several())
            .then(|| hints::wait_apart(args))
            .flatten()
    }

    fn conflict(&self) -> Option<String> {
        match &self.verb {
            Verb::Up(arguments) => arguments.conflict(),
            Verb::Device(verb) => verb.conflict(),
            Verb::Key(verb) => verb.conflict(),
            Verb::Report(arguments) => arguments.conflict(),
            Verb::Archive(verb) => verb.conflict(),
            Verb::Seal(arguments) => arguments.conflict(),
            Verb::Encrypt(EncryptArguments { context, .. })
            | Verb::Decrypt(DecryptArguments { context }) => {
                gather(context).err().map(|error| error.to_string())
            }
            #[cfg(feature = "demo")]
            Verb::Demo(_) => None,
            Verb::TestMessage(_)
            | Verb::Node(_)
            | Verb::Gateway(_)
            | Verb::Collector(_)
            | Verb::Discovery(_)
            | Verb::Advisory(_)
            | Verb::Doctor(_)
            | Verb::Init(_)
            | Verb::Token(_)
            | Verb::Enroll(_)
            | Verb::Login(_)
            | Verb::Logout
            | Verb::Provider(_)
            | Verb::Identity(_)
            | Verb::Harden(_)
            | Verb::Service(_)
            | Verb::Route(_)
            | Verb::Segment(_)
            | Verb::Vlan(_)
            | Verb::Console(_)
            | Verb::Class(_)
            | Verb::Model(_)
            | Verb::Finding(_)
            | Verb::Patch(_)
            | Verb::Firmware(_)
            | Verb::Case(_)
            | Verb::Sign(_)
            | Verb::Verify(_)
            | Verb::Mac(_)
            | Verb::VerifyMac(_)
            | Verb::Random(_)
            | Verb::Agent(_)
            | Verb::Kmip(_)
            | Verb::Secret(_)
            | Verb::Policy(_)
            | Verb::Approve(_)
            | Verb::Approval(_)
            | Verb::Quota(_)
            | Verb::Cluster(_)
            | Verb::Backup(_)
            | Verb::Store(_)
            | Verb::Unseal(_)
            | Verb::Ca(_)
            | Verb::Endpoints(_)
            | Verb::Audit(_)
            | Verb::Completions(_)
            | Verb::Man(_) => None,
        }
    }
}

impl Verb {
    /// Whether it runs until it is stopped and writes a log, which progress would garble.
    pub(crate) fn serves(&self) -> bool {
        #[cfg(feature = "demo")]
        if matches!(self, Self::Demo(_)) {
            return true;
        }
        if let Self::Console(arguments) = self {
            return arguments.serves();
        }
        matches!(
            self,
            Self::Up(_)
                | Self::TestMessage(TestMessageVerb::Receive(_))
                | Self::Agent(_)
                | Self::Kmip(ServeOrManage::Serve(_))
                | Self::Segment(SegmentVerb::Follow(_))
                | Self::Vlan(VlanVerb::Follow(_))
                | Self::Node(ServeOrManage::Serve(_))
                | Self::Gateway(ServeOrManage::Serve(_))
                | Self::Collector(
                    ServeOrManage::Serve(_) | ServeOrManage::Verb(CollectorVerb::Run(_))
                )
        )
    }
}

/// The definition of the command that was typed: an error shows its usage.
fn verb_of(mut matches: &ArgMatches) -> Command {
    let mut command = Cli::command();
    // Only then do the verbs know what they are called from.
    command.build();
    while let Some((name, inside)) = matches.subcommand() {
        let Some(verb) = command.find_subcommand(name) else {
            break;
        };
        (command, matches) = (verb.clone(), inside);
    }
    command
}

pub(crate) fn run(cli: Cli, warnings: &[String]) -> Result<(), Failure> {
    let Cli { global, verb } = cli;
    match verb {
        #[cfg(feature = "demo")]
        Verb::Demo(arguments) => demo::run(&global, &arguments),
        Verb::Up(arguments) => stack::run(&global.data_dir, arguments),
        Verb::TestMessage(verb) => test_message::run(global.format(), &verb),
        Verb::Node(command) => run_node(&global, command, warnings),
        Verb::Gateway(command) => serve_or_manage_gateway(&global, command, warnings),
        Verb::Advisory(verb) => advisories::run(&global, verb),
        Verb::Discovery(verb) => discovery::run(&global, verb),
        Verb::Collector(command) => collector::run(&global, command, warnings),
        Verb::Doctor(arguments) => doctor::run(&global, &arguments, warnings),
        Verb::Init(arguments) => run_init(&global, arguments),
        Verb::Token(TokenVerb::Add(arguments)) => {
            call_kms(&global, join::token::create(&global, arguments))
        }
        Verb::Enroll(arguments) => runtime::block_on(join::enroll::run(&global, arguments)),
        Verb::Login(arguments) => runtime::block_on(login::log_in(&global, arguments)),
        Verb::Logout => runtime::block_on(login::log_out(&global)),
        Verb::Provider(verb) => call_kms(&global, login::provider::run(&global, verb)),
        Verb::Key(verb) => call_kms(&global, keys::run(&global, verb)),
        Verb::Encrypt(arguments) => call_kms(&global, crypto::encrypt(&global, arguments)),
        Verb::Decrypt(arguments) => call_kms(&global, crypto::decrypt(&global, arguments)),
        Verb::Sign(arguments) => call_kms(&global, crypto::sign(&global, arguments)),
        Verb::Verify(arguments) => call_kms(&global, crypto::verify(&global, arguments)),
        Verb::Mac(arguments) => call_kms(&global, crypto::mac(&global, arguments)),
        Verb::VerifyMac(arguments) => call_kms(&global, crypto::verify_mac(&global, arguments)),
        Verb::Random(arguments) => call_kms(&global, crypto::random(&global, arguments)),
        Verb::Agent(arguments) => agent::run(&global, arguments, warnings),
        Verb::Kmip(command) => kmip::run(&global, command, warnings),
        Verb::Secret(verb) => call_kms(&global, secrets::run(&global, verb)),
        Verb::Identity(command) => identities::run(&global, command),
        Verb::Harden(arguments) => call_kms(&global, harden::run(&global, arguments)),
        Verb::Service(verb) => call_kms(&global, routes::services::run(&global, verb)),
        Verb::Route(verb) => call_kms(&global, routes::run(&global, verb)),
        Verb::Segment(verb) => call_kms(&global, segments::run(&global, verb)),
        Verb::Vlan(verb) => vlans::run(&global, verb),
        Verb::Device(verb) => call_kms(&global, devices::verbs::run(&global, verb)),
        Verb::Console(arguments) => console::run(&global, *arguments, warnings),
        Verb::Report(arguments) => call_kms(&global, board_report::run(&global, arguments)),
        Verb::Class(verb) => call_kms(&global, classes::run(&global, verb)),
        Verb::Model(verb) => call_kms(&global, models::run(&global, verb)),
        Verb::Finding(verb) => call_kms(&global, findings::run(&global, verb)),
        Verb::Patch(verb) => call_kms(&global, patches::run(&global, verb)),
        Verb::Firmware(verb) => call_kms(&global, firmware::run(&global, verb)),
        Verb::Case(verb) => call_kms(&global, cases::run(&global, verb)),
        Verb::Policy(verb) => call_kms(&global, policies::run(&global, verb)),
        Verb::Approve(arguments) => call_kms(&global, approvals::approve(&global, arguments)),
        Verb::Approval(verb) => call_kms(&global, approvals::run(&global, verb)),
        Verb::Quota(verb) => call_kms(&global, quotas::run(&global, verb)),
        Verb::Cluster(verb) => run_cluster(&global, verb),
        Verb::Backup(verb) => run_backup(&global, verb),
        Verb::Seal(arguments) => call_kms(&global, seals::run(&global, arguments)),
        Verb::Unseal(arguments) => run_unseal(&global, &arguments),
        Verb::Ca(verb) => call_kms(&global, authorities::run(&global, verb)),
        Verb::Endpoints(EndpointsVerb::Edit(arguments)) => {
            runtime::block_on(endpoints::set(&global, arguments))
        }
        Verb::Store(verb) => stores::run(&verb, global.format()),
        Verb::Archive(verb) => archives::run(&global, verb),
        Verb::Audit(verb) => audit::run(&global, verb),
        Verb::Completions(arguments) => manual::completions(Cli::command(), &arguments),
        Verb::Man(arguments) => manual::man(Cli::command(), &arguments),
    }
}

fn serve_or_manage_gateway(
    global: &GlobalOptions,
    command: ServeOrManage<GatewayVerb, ServeGatewayArguments>,
    warnings: &[String],
) -> Result<(), Failure> {
    match command {
        ServeOrManage::Serve(arguments) if arguments.serve.check => {
            checks::gateway::report(&arguments.serve.config).finish(global.format())
        }
        ServeOrManage::Serve(arguments) => gateways::serve::run(&arguments, warnings),
        ServeOrManage::Verb(verb) => run_gateway(&verb, global.format()),
    }
}

fn run_node(
    global: &GlobalOptions,
    command: ServeOrManage<NodeVerb>,
    warnings: &[String],
) -> Result<(), Failure> {
    match command {
        ServeOrManage::Serve(arguments) if arguments.check => {
            checks::node::report(&arguments.config).finish(global.format())
        }
        ServeOrManage::Serve(arguments) => nodes::serve(&arguments, warnings),
        ServeOrManage::Verb(NodeVerb::Remove(which)) => {
            call_kms(global, nodes::remove(global, which))
        }
    }
}

fn run_gateway(verb: &GatewayVerb, format: Format) -> Result<(), Failure> {
    match verb {
        GatewayVerb::Status(which) => gateways::admin::status(&which.config, format),
        GatewayVerb::Flows(which) => gateways::admin::flows(&which.config, format),
        GatewayVerb::Diff(arguments) => gateways::admin::diff(arguments, format),
        GatewayVerb::Reload(which) => gateways::admin::reload(&which.config, format),
        GatewayVerb::Drain(arguments) => gateways::admin::drain(arguments),
        GatewayVerb::Upgrade(arguments) => gateways::admin::upgrade(arguments),
        GatewayVerb::Isolate(arguments) => gateways::local_orders::isolate(arguments, format),
        GatewayVerb::Release(arguments) => gateways::local_orders::release(arguments, format),
        GatewayVerb::Refuse(arguments) => gateways::local_orders::refuse(arguments, format),
        GatewayVerb::Accept(arguments) => gateways::local_orders::accept(arguments, format),
        GatewayVerb::FirewallRules(arguments) => gateways::firewall_rules::run(arguments, format),
    }
}

fn run_cluster(global: &GlobalOptions, verb: ClusterVerb) -> Result<(), Failure> {
    match verb {
        ClusterVerb::Status(check) => {
            let global = cluster::local_node::or_local_node(global)?;
            call_kms(&global, cluster::status::run(&global, check))
        }
        ClusterVerb::TransferLeadership(whom) => {
            call_kms(global, cluster::transfer::run(global, whom))
        }
        ClusterVerb::ConfirmTime(time) => {
            call_kms(global, cluster::confirm_time::run(global, time))
        }
        ClusterVerb::ArchiveFormat(format) => {
            call_kms(global, cluster::archive_format::run(global, format))
        }
        ClusterVerb::OfflineAllowance(allowance) => {
            call_kms(global, cluster::offline_allowance::run(global, allowance))
        }
        ClusterVerb::ConfirmGatewayOff(gateway) => {
            call_kms(global, gateway_revocation::confirm_off(global, &gateway))
        }
        ClusterVerb::RevokeGateway(gateway) => {
            call_kms(global, gateway_revocation::run(global, &gateway))
        }
    }
}

fn run_backup(global: &GlobalOptions, verb: BackupVerb) -> Result<(), Failure> {
    match verb {
        BackupVerb::Save(arguments) => call_kms(global, backups::save::run(global, arguments)),
        BackupVerb::List => call_kms(global, backups::list::run(global)),
        BackupVerb::Remove(arguments) => call_kms(global, backups::delete::run(global, arguments)),
        // These work without a cluster.
        BackupVerb::Show { file } => backups::inspect::run(global, &file),
        BackupVerb::Verify(arguments) => backups::verify::run(global, arguments),
        BackupVerb::Download(arguments) => backups::download::run(global, arguments),
        BackupVerb::Restore(arguments) => {
            runtime::block_on(backups::restore::run(global, arguments))
        }
    }
}

fn run_unseal(global: &GlobalOptions, arguments: &UnsealArguments) -> Result<(), Failure> {
    match &arguments.config {
        Some(config) => seals::unseal::with_share(global, config, arguments.at),
        None => call_kms(global, seals::unseal::by_hand(global)),
    }
}

fn run_init(global: &GlobalOptions, arguments: InitArguments) -> Result<(), Failure> {
    match arguments.as_restore() {
        Some(arguments) => runtime::block_on(backups::restore::run(global, arguments)),
        None => runtime::block_on(join::init::run(global, arguments)),
    }
}
