//! `ward segment export`.

use clap::{Args, ValueEnum};
use common::networks::parse_network;
use common::text::first_of;
use ipnet::IpNet;
use kms_client::Client;
use segments::aerleon::AuditTraffic;
use segments::{Plan, aerleon, csv, load_declared, load_plan, nft};

use super::site::invalid;
use crate::error::Failure;
use crate::notices::print_plain;
use crate::out_file::{OutArguments, OutFile};
use crate::output::json;

#[derive(Args, Debug)]
pub(crate) struct ExportArguments {
    /// What to write.
    #[arg(long, value_enum)]
    format: ExportFormat,
    /// Only the segments and addresses within this network; may be repeated [default: all].
    #[arg(long, value_name = "NETWORK", value_parser = parse_network)]
    network: Vec<IpNet>,
    /// With aerleon, for an SRX or Palo Alto without policies of its own: permit all traffic of
    /// segments in audit mode.
    #[arg(long)]
    permit_in_audit: bool,
    #[command(flatten)]
    out: OutArguments,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ExportFormat {
    /// A script for `nft -f` on a Linux router.
    Nft,
    /// The input of Aerleon for Cisco, Arista, Juniper and Palo Alto; --out names a folder.
    Aerleon,
    /// A row for each rule, for people and other firewalls.
    Csv,
}

pub(super) async fn run(client: &Client, arguments: &ExportArguments) -> Result<(), Failure> {
    let mut plan = load_plan(client, &load_declared(client).await?).await?;
    let names = Vec::from_iter(plan.segments.iter().map(|rules| rules.name.clone()));
    if !arguments.network.is_empty() {
        plan = plan.within(&arguments.network);
    }
    let now_ms = sys::clock::wall_ms();
    match arguments.format {
        ExportFormat::Nft => arguments.out.write(&nft::script(&plan, now_ms))?,
        ExportFormat::Csv => arguments.out.write(&csv::table(&plan, now_ms))?,
        ExportFormat::Aerleon => for_aerleon(&plan, arguments, now_ms)?,
    }
    for name in &names {
        match plan.segment(name) {
            None => print_plain(format!("{name} is left out: it is not within --network")),
            Some(rules) if !rules.is_enforced() => {
                print_plain(format!(
                    "{name} is in audit mode, so its rules block nothing"
                ));
            }
            Some(_) => {}
        }
    }
    for order in plan.orders.iter().filter(|it| !it.problem.is_empty()) {
        let id = &order.device_id;
        let problem = &order.problem;
        print_plain(format!(
            "{id} is contained, and its traffic may go on: {problem}"
        ));
    }
    Ok(())
}

fn for_aerleon(plan: &Plan, arguments: &ExportArguments, now_ms: u64) -> Result<(), Failure> {
    let folder = arguments.out.path();
    let folder =
        folder.ok_or_else(|| invalid("Aerleon reads two files: name a folder with --out"))?;
    if plan.segments.is_empty() {
        return Err(invalid(
            "there is no segment to export; see `ward segment add`",
        ));
    }

    let audit = if arguments.permit_in_audit {
        AuditTraffic::Permitted
    } else {
        AuditTraffic::Unchanged
    };
    for (name, content) in aerleon::files(plan, audit) {
        let path = folder.join(name);
        let created = path.parent().map_or(Ok(()), std::fs::create_dir_all);
        created.map_err(|it| Failure::io(format!("cannot write {}", path.display()), &it))?;
        let mut file = OutFile::create(&path)?;
        file.append(&json(&content)?)?;
        file.finish()?;
    }

    print_omissions(plan, audit, now_ms);
    print_plain(format!("wrote {}; run `aclgen` there", folder.display()));
    Ok(())
}

/// Names what the files for Aerleon lack.
fn print_omissions(plan: &Plan, audit: AuditTraffic, now_ms: u64) {
    let audited = plan.segments.iter().filter(|it| !it.is_enforced());
    let audited: Vec<_> = audited.map(|it| it.name.clone()).collect();
    if audit == AuditTraffic::Unchanged && !audited.is_empty() {
        print_plain(format!(
            "on SRX and Palo Alto, your own policies decide for {}: keep them, and remove those of \
             earlier exports. Without any, that traffic stops; then add --permit-in-audit",
            first_of(&audited, 10)
        ));
    }

    for rules in &plan.segments {
        for permit in rules.permits.iter().filter(|it| it.until_ms > now_ms) {
            let number = permit.number;
            let name = &rules.name;
            print_plain(format!(
                "entry {number} of {name} is left out: Aerleon cannot end it on time"
            ));
        }
    }
    let outside = plan
        .isolated
        .iter()
        .filter(|it| plan.segment_of(**it).is_none());
    let outside: Vec<_> = outside.map(ToString::to_string).collect();
    if !outside.is_empty() {
        print_plain(format!(
            "isolated, and in no segment's rules: {}",
            first_of(&outside, 10)
        ));
    }
}
