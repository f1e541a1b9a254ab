//! `ward case share`.

use std::net::IpAddr;
use std::path::PathBuf;

use cases::share::{Options, Request, Site, Tlp};
use clap::Args;
use kms_client::Client;
use serde::Serialize;
use sys::terminal::visible_value;

use crate::allowed_texts::AllowArguments;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::error::{Failure, Reason};
use crate::notices::print_plain;
use crate::out_file::{OutFile, file_name};
use crate::output::{self, Output, print, print_note};
use crate::taxii::{CredentialArguments, Destination};

/// Which case, what of it, and for whom.
#[derive(Args, Debug)]
pub(crate) struct ShareArguments {
    /// The case's id.
    case: String,
    /// Who may read it: clear, green, amber, amber+strict or red.
    #[arg(long, value_name = "LABEL", value_parser = parse_tlp)]
    tlp: Tlp,
    /// A public address of the attacker; may be repeated.
    #[arg(long, value_name = "IP")]
    address: Vec<IpAddr>,
    /// The digest of a malicious file; may be repeated.
    #[arg(long, value_name = "HEX", value_parser = parse_digest)]
    sha256: Vec<[u8; 32]>,
    /// What the bundle calls its sender.
    #[arg(long, value_name = "SENDER", default_value = "A hospital")]
    name: String,
    #[command(flatten)]
    allowed: AllowArguments,
    /// Print the exact bytes, without approval; store, write and send nothing.
    #[arg(long)]
    dry_run: bool,
    /// Use the bundle of the earlier request with these options, although facts have changed.
    #[arg(long)]
    as_requested: bool,
    /// Write to this file [default: standard output].
    #[arg(long, value_name = "FILE", value_parser = file_name(), conflicts_with = "taxii")]
    out: Option<PathBuf>,
    /// Send to this TAXII 2.1 collection.
    #[arg(long, value_name = "URL")]
    taxii: Option<String>,
    #[command(flatten)]
    credentials: CredentialArguments,
}

#[derive(Serialize)]
struct Shared {
    case: String,
    document: String,
    destination: String,
}

pub(super) async fn share(
    global: &GlobalOptions,
    arguments: ShareArguments,
) -> Result<(), Failure> {
    let url = arguments.taxii.as_deref();
    if url.is_some_and(|url| url.contains('?')) {
        let sentence = "write --taxii without a query, which the second operator would not see";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    }
    let server = url.map(|url| Destination::new(url, &arguments.credentials));
    let server = server.transpose()?;
    let destination = match &server {
        Some(server) => server.shown(),
        None => "a file".to_owned(),
    };
    let client = client(global)?;
    let request = Box::pin(build(&client, &arguments, &destination)).await?;
    let request = Box::pin(choose(&client, &arguments, request)).await?;
    if arguments.dry_run {
        print_note("this is a preview; do not pass it on without a second operator's approval");
        return output::stored(&request.text());
    }
    request.store(&client).await?;
    if let Some(server) = &server {
        let objects = request.bundle["objects"].as_array();
        let sent = Box::pin(server.send(objects.map_or(&[][..], Vec::as_slice))).await;
        sent.map_err(|it| it.and("to repeat it without a new approval, add --as-requested"))?;
    } else if let Some(path) = &arguments.out {
        let mut file = OutFile::create(path)?;
        file.append(&request.text())?;
        file.finish()?;
    } else {
        output::stored(&request.text())?;
    }
    let recorded = request.record(&client).await.map_err(Failure::from);
    recorded.map_err(|it| it.of("the bundle is shared, but the case may not show that"))?;
    if server.is_none() && arguments.out.is_none() {
        return Ok(());
    }
    let shared = Shared {
        document: request.name(),
        case: request.case,
        destination,
    };
    print(global.format(), &shared)
}

async fn build(
    client: &Client,
    arguments: &ShareArguments,
    destination: &str,
) -> Result<Request, Failure> {
    let invalid = |sentence: &str| Failure::new(Reason::INVALID_ARGUMENT, sentence);
    let sender = arguments.name.trim();
    if sender.is_empty() || sender.len() > cases::limits::LINE_BYTES_MAX {
        return Err(invalid("--name needs 1 to 300 bytes"));
    }
    let case = cases::load(client, &arguments.case).await?;
    if case.is_drill && !arguments.dry_run {
        return Err(invalid("a drill is not shared; --dry-run shows its bundle"));
    }
    let options = Options {
        tlp: arguments.tlp,
        sender: sender.to_owned(),
        addresses: arguments.address.iter().map(IpAddr::to_canonical).collect(),
        digests: arguments.sha256.iter().copied().collect(),
    };
    let site = Box::pin(Site::load(client)).await?;
    let mut guard = arguments.allowed.guard(&site);
    let request = Request::new(&site, &mut guard, &case, &options, destination);
    guard.notes.iter().for_each(print_plain);
    Ok(request?)
}

/// The current request or the earlier one. Facts that keep changing must not use up approvals.
async fn choose(
    client: &Client,
    arguments: &ShareArguments,
    current: Request,
) -> Result<Request, Failure> {
    if arguments.dry_run && !arguments.as_requested {
        return Ok(current);
    }
    match current.earlier(client).await? {
        Some((earlier, _)) if arguments.as_requested || earlier == current => Ok(earlier),
        Some((_, Some(id))) => Err(Failure::new(
            Reason::CONFLICT,
            format!(
                "the bundle has changed since the request {id:.8}; add --as-requested to share \
                 that one, or run `ward approval reject {id:.8}` and request the new one"
            ),
        )),
        Some((_, None)) => {
            print_note("the bundle has changed since its approval; --as-requested uses that one");
            Ok(current)
        }
        None if arguments.as_requested => Err(Failure::new(
            Reason::INVALID_ARGUMENT,
            "there is no earlier request with these options; leave out --as-requested",
        )),
        None => Ok(current),
    }
}

fn parse_tlp(text: &str) -> Result<Tlp, &'static str> {
    text.parse()
        .map_err(|_| "write clear, green, amber, amber+strict or red")
}

fn parse_digest(text: &str) -> Result<[u8; 32], &'static str> {
    let digest = text.parse::<crate::sha256::Sha256>();
    digest
        .map(|it| it.0)
        .map_err(|_| "write 64 hexadecimal digits, as `sha256sum` prints them")
}

impl Output for Shared {
    fn text(&self) -> String {
        let case = &self.case;
        let destination = visible_value(&self.destination);
        format!("the approved bundle of case {case} went to {destination}\n")
    }
}
