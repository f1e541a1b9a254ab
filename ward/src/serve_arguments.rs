//! `ward node`, `gateway`, `collector` and `kmip`: the processes that `ward up` or systemd starts.

use std::path::PathBuf;

use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches, Subcommand};

/// The arguments of `ward node` or `ward gateway`: one process when settings are given, a verb
/// otherwise.
#[derive(Debug)]
pub(crate) enum ServeOrManage<V, S = ServeArguments> {
    Serve(S),
    /// Do something else about them.
    Verb(V),
}

/// How to run one process.
#[derive(Args, Debug)]
pub(crate) struct ServeArguments {
    /// Its settings: node.toml, gateway.toml or collector.toml.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: PathBuf,
    /// Check that it can run, print all problems and exit: with 0 when there are none.
    #[arg(long)]
    pub(crate) check: bool,
    /// Stop at the end of standard input; ignore SIGINT and SIGTERM.
    #[arg(long)]
    pub(crate) supervised: bool,
    /// What to log: a level, or directives such as `info,kms_server=debug`.
    #[arg(long, value_name = "FILTER", env = "WARD_LOG", default_value = sys::log::FILTER)]
    pub(crate) log: String,
}

/// How to run one gateway.
#[derive(Args, Debug)]
pub(crate) struct ServeGatewayArguments {
    #[command(flatten)]
    pub(crate) serve: ServeArguments,
    /// Take over from the gateway that runs with these settings, without refusing a connection;
    /// `ward gateway upgrade` performs the whole procedure.
    #[arg(long, conflicts_with_all = ["check", "supervised"])]
    pub(crate) take_over: bool,
    /// Offer no post-quantum key exchange, for benchmarks beside programs that have none. The
    /// setting `require_hybrid_key_exchange` overrides it.
    #[arg(long, hide = true, env = "WARD_CLASSICAL_KEY_EXCHANGE")]
    pub(crate) classical_key_exchange: bool,
    #[command(flatten)]
    pub(crate) machine: gateway_proxy::OneMachine,
}

// By hand: derived, the settings would be demanded of the verbs too.
impl<V: Subcommand, S: Args> Args for ServeOrManage<V, S> {
    fn augment_args(command: Command) -> Command {
        let serve = S::augment_args(command);
        V::augment_subcommands(serve)
            .subcommand_required(false)
            .arg_required_else_help(false)
            .subcommand_negates_reqs(true)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<V: Subcommand, S: Args> FromArgMatches for ServeOrManage<V, S> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let Some(verb) = matches.subcommand_name() else {
            return S::from_arg_matches(matches).map(Self::Serve);
        };

        let is_given = |id: &&str| matches.value_source(id) == Some(ValueSource::CommandLine);
        let present = matches.ids().map(clap::Id::as_str);
        let mut of_process = present.filter(|id| ["config", "listen"].contains(id));
        if let Some(option) = of_process.find(is_given) {
            let problem = format!(
                "--{option} runs a process: with `{verb}` leave it out, or write it behind that\n"
            );
            return Err(clap::Error::raw(ErrorKind::ArgumentConflict, problem));
        }
        V::from_arg_matches(matches).map(Self::Verb)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
