//! `ward console`: serves the web console under this identity until it is stopped.

mod check;
mod links;

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use web_console::{Access, Certificate, Console, NetworkOptions, OidcOptions, RequiredClaim};

use self::links::LinkVerb;
use crate::arguments::GlobalOptions;
use crate::client;
use crate::duration;
use crate::error::Failure;
use crate::loopback_console::{BROWSER, print_url, serve_with_addresses};
use crate::progress;
use crate::runtime;

/// Where to serve, and whom.
#[derive(Args, Debug)]
#[command(args_conflicts_with_subcommands = true)]
pub(crate) struct ConsoleArguments {
    #[command(subcommand)]
    verb: Option<LinkVerb>,
    /// The port on 127.0.0.1 [default: a free one].
    #[arg(long, conflicts_with = "listen")]
    port: Option<u16>,
    /// Only print the address.
    #[arg(long)]
    no_browser: bool,
    /// The program that opens the page.
    ///
    /// It gets the name of a private file in TMPDIR that redirects to the address.
    #[arg(long, value_name = "PROGRAM", default_value = BROWSER)]
    browser: PathBuf,
    /// When a session ends. On 127.0.0.1 under an identity that may only read, this counts from
    /// when the page was last open.
    #[arg(long, value_name = "DURATION", default_value = "12h", value_parser = duration::span)]
    session_lifetime: Duration,
    /// Check that it can run with these options, print all problems and exit.
    #[arg(long)]
    check: bool,
    /// What to log: a level, or directives such as `info,web_console=debug`.
    #[arg(long, value_name = "FILTER", env = "WARD_LOG", default_value = LOG_FILTER)]
    log: String,
    #[command(flatten)]
    network: NetworkArguments,
}

#[derive(Args, Debug)]
#[command(next_help_heading = "For colleagues without the tool")]
struct NetworkArguments {
    /// Serve HTTPS on this address. The identity may only be a viewer or an auditor.
    ///
    /// People log in at the provider that --oidc-issuer names, or else with `ward console link`.
    #[arg(long, value_name = "IP:PORT", requires = "url")]
    listen: Option<SocketAddr>,
    /// The address that people type. Register URL/callback at any provider.
    ///
    /// Requests for any other host are refused.
    #[arg(long, value_name = "URL", requires = "listen")]
    url: Option<String>,
    /// The certificate for that address and its chain, in PEM; read again every minute.
    ///
    /// Without it, the console signs its own, and prints the fingerprint.
    #[arg(long, value_name = "FILE", requires_all = ["listen", "tls_key"])]
    tls_cert: Option<PathBuf>,
    /// Its private key, in PEM.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// The issuer of the OpenID Connect provider.
    #[arg(long, value_name = "URL", requires_all = PROVIDER_OPTIONS)]
    oidc_issuer: Option<String>,
    /// The console's client id at the provider.
    #[arg(long, value_name = "ID", requires = "oidc_issuer")]
    oidc_client_id: Option<String>,
    /// A file with the client secret.
    #[arg(long, value_name = "FILE", requires = "oidc_issuer")]
    oidc_client_secret_file: Option<PathBuf>,
    /// The provider's CA, in PEM [default: the system's].
    #[arg(long, value_name = "FILE", requires = "oidc_issuer")]
    oidc_ca: Option<PathBuf>,
    /// Admit only people with this claim, such as groups=biomed; if repeated, with any of them.
    ///
    /// `realm_access.roles=ward` names a nested claim. Claims come from the ID token, or else from
    /// the user info. Without this option everybody who can log in sees every device.
    #[arg(long, value_name = "CLAIM=VALUE", requires = "oidc_issuer")]
    oidc_require: Vec<RequiredClaim>,
    /// Request this scope too, such as groups; may be repeated.
    #[arg(long, value_name = "SCOPE", requires = "oidc_issuer")]
    oidc_scope: Vec<String>,
    /// Let each person make changes, under a certificate of their own that ends with their session.
    ///
    /// Their roles come from their groups: see `ward provider show`. Without this option everybody
    /// only reads.
    #[arg(long, requires = "oidc_issuer")]
    allow_changes: bool,
}

impl ConsoleArguments {
    /// Whether it runs until it is stopped.
    pub(crate) fn serves(&self) -> bool {
        self.verb.is_none()
    }
}

impl NetworkArguments {
    /// `None` without `--listen`. Clap has required the options that belong together.
    fn options(&self, data_dir: &Path) -> Option<NetworkOptions> {
        let certificate = match self.tls_cert.clone().zip(self.tls_key.clone()) {
            Some((chain, key)) => Certificate::Files { chain, key },
            None => Certificate::SelfSigned(data_dir.to_owned()),
        };
        Some(NetworkOptions {
            listen: self.listen?,
            url: self.url.clone()?,
            certificate,
            oidc: self.provider(),
        })
    }

    fn provider(&self) -> Option<OidcOptions> {
        Some(OidcOptions {
            issuer: self.oidc_issuer.clone()?,
            client_id: self.oidc_client_id.clone()?,
            client_secret_file: self.oidc_client_secret_file.clone()?,
            ca: self.oidc_ca.clone(),
            scopes: self.oidc_scope.clone(),
            required: self.oidc_require.clone(),
            allows_changes: self.allow_changes,
        })
    }
}

/// A console runs until a signal stops it.
pub(crate) fn run(
    global: &GlobalOptions,
    arguments: ConsoleArguments,
    warnings: &[String],
) -> Result<(), Failure> {
    if let Some(verb) = arguments.verb {
        return runtime::block_on(links::run(global, verb));
    }
    if arguments.check {
        let network = arguments.network.options(&global.data_dir);
        let report = check::report(global, network.as_ref(), arguments.port.unwrap_or(0));
        return report.finish(global.format());
    }

    let _log = common::version::start_log("console", &arguments.log, warnings);
    // Says so at once if `ward up` does not run.
    let check = async { Ok(client::client(global)?.own_privileges().await.map(drop)?) };
    progress::around(|| client::call_kms(global, check))?;
    runtime::block_on_threads(Box::pin(async {
        let stopped = sys::shutdown::requested(false);
        tokio::select! {
            failure = serve(global, arguments) => failure.map(drop),
            result = stopped => result.map_err(|error| Failure::io("cannot handle signals", &error)),
        }
    }))
}

async fn serve(global: &GlobalOptions, arguments: ConsoleArguments) -> Result<Infallible, Failure> {
    let network = arguments.network.options(&global.data_dir);
    let provider = network.as_ref().and_then(|options| options.oidc.as_ref());
    if provider.is_some_and(|provider| provider.required.is_empty()) {
        tracing::warn!("without --oidc-require, every account of the provider can log in");
    }

    let access = match network {
        Some(options) => Access::Network(Box::new(options)),
        None => Access::Loopback(arguments.port.unwrap_or(0)),
    };
    let is_loopback = matches!(access, Access::Loopback(_));
    let client = client::client(global)?;
    let console = Box::pin(Console::bind(client, access, arguments.session_lifetime)).await?;
    if !is_loopback {
        print_url(global.format(), &console)?;
        return Err(Box::pin(console.serve()).await.into());
    }
    let browser = (!arguments.no_browser).then_some(arguments.browser.as_path());
    serve_with_addresses(&console, global.format(), browser).await
}

const LOG_FILTER: &str = "warn,web_console=info,common::version=info";

const PROVIDER_OPTIONS: [&str; 3] = ["listen", "oidc_client_id", "oidc_client_secret_file"];
