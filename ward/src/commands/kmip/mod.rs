//! `ward kmip`: runs a listener, and manages its clients, objects and certificate.

mod certificate;
mod client_files;
mod clients;
mod deletion;
mod objects;
mod serve;
mod status;

use clap::{Args, Subcommand};
use common::kmip::QUOTA_MAX;
use kms_client::Client;
use kms_client::kmip::{SetKmipQuotaRequest, call};

use self::certificate::CertificateVerb;
use self::clients::ClientVerb;
use self::deletion::{DestroyArguments, EraseArguments, UndeleteArguments};
use self::objects::{ListArguments, ShowArguments};
pub(crate) use self::serve::ListenerArguments;
use crate::arguments::GlobalOptions;
use crate::client::{call_kms, client};
use crate::error::{Failure, Reason};
use crate::grant::{Grant, GrantDuration, application};
use crate::output::{print, print_note};
use crate::serve_arguments::ServeOrManage;

#[derive(Debug, Subcommand)]
pub(crate) enum KmipVerb {
    /// List the objects of a scope, with their states and last uses.
    List(ListArguments),
    /// Show one object with its attributes, and never its value.
    Show(ShowArguments),
    /// Show the listeners, their certificate and the scopes.
    Status,
    /// Add, list and revoke the arrays, hypervisors and databases.
    #[command(subcommand)]
    Client(ClientVerb),
    /// Set or export the certificate that all listeners show.
    #[command(subcommand)]
    Certificate(CertificateVerb),
    /// Let an application run listeners.
    Grant(GrantArguments),
    /// Set how many objects a scope may have.
    Quota(QuotaArguments),
    /// Bring destroyed objects back.
    Undelete(UndeleteArguments),
    /// Hide objects from their clients; that can be undone.
    Destroy(DestroyArguments),
    /// Erase objects that were destroyed 30 days ago; that cannot be undone.
    Erase(EraseArguments),
}

/// Who may serve which scopes.
#[derive(Args, Debug)]
pub(crate) struct GrantArguments {
    /// The application of the listeners, such as app:kmip.
    #[arg(value_name = "app:ID")]
    listener: String,
    /// A scope whose keys it gets; may be repeated [default: all, also later ones].
    #[arg(long, value_name = "SCOPE")]
    scope: Vec<String>,
}

#[derive(Args, Debug)]
pub(crate) struct QuotaArguments {
    /// The number of objects, with the destroyed ones.
    #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(QUOTA_MAX)))]
    objects: u32,
    /// The scope.
    #[arg(long, value_name = "SCOPE")]
    scope: String,
}

pub(crate) fn run(
    global: &GlobalOptions,
    command: ServeOrManage<KmipVerb, ListenerArguments>,
    warnings: &[String],
) -> Result<(), Failure> {
    match command {
        ServeOrManage::Serve(arguments) => serve::run(global, &arguments, warnings),
        ServeOrManage::Verb(verb) => call_kms(global, manage(global, verb)),
    }
}

async fn manage(global: &GlobalOptions, verb: KmipVerb) -> Result<(), Failure> {
    let client = &client(global)?;
    let format = global.format();

    match verb {
        KmipVerb::List(arguments) => objects::list(client, format, &arguments).await,
        KmipVerb::Show(arguments) => objects::show(client, format, &arguments).await,
        KmipVerb::Status => status::show(client, format).await,
        KmipVerb::Client(verb) => clients::run(client, format, verb).await,
        KmipVerb::Certificate(verb) => certificate::run(client, format, verb).await,
        KmipVerb::Grant(arguments) => grant(global, client, &arguments).await,
        KmipVerb::Quota(QuotaArguments { objects, scope }) => {
            let request = SetKmipQuotaRequest {
                scope,
                objects,
                write: None,
            };
            call(client, request).await?;
            status::show(client, format).await
        }
        KmipVerb::Undelete(arguments) => deletion::undelete(client, format, arguments).await,
        KmipVerb::Destroy(arguments) => deletion::destroy(client, format, arguments).await,
        KmipVerb::Erase(arguments) => deletion::erase(client, format, arguments).await,
    }
}

/// The grant has no end, since clients would lose their keys with it.
async fn grant(
    global: &GlobalOptions,
    client: &Client,
    arguments: &GrantArguments,
) -> Result<(), Failure> {
    let Some(id) = arguments.listener.strip_prefix("app:") else {
        let sentence = "a listener is an application: write app:ID";
        return Err(Failure::new(Reason::INVALID_ARGUMENT, sentence));
    };
    for scope in &arguments.scope {
        common::kmip::check_id(scope)?;
    }

    let grant = Grant::for_kmip(id, application(client, id).await?, &arguments.scope);
    let policy = grant.put(global, client, &GrantDuration::PERMANENT).await?;
    if !arguments.scope.is_empty() {
        warn_of_scopes(client, &arguments.scope, &policy.id).await?;
    }
    print(global.format(), &status::Granted { policy: policy.id })
}

async fn warn_of_scopes(client: &Client, scopes: &[String], policy: &str) -> Result<(), Failure> {
    let present = status::describe(client).await?.scopes;
    for scope in scopes {
        if present.iter().all(|it| it.name != *scope) {
            print_note(format_args!("warning: there is no scope {scope} yet"));
        }
    }

    // The ids of one application's grants differ only in their last part.
    let holder = |id: &str| id.rsplit_once('-').map(|(holder, _)| holder.to_owned());
    for other in client.list_policies().await? {
        if other.id != policy && holder(&other.id) == holder(policy) {
            print_note(format_args!(
                "warning: grants add up, and this application has another. To end that one, run \
                 `ward policy remove {}`",
                other.id
            ));
        }
    }
    Ok(())
}
