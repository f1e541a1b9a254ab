//! The log of the long-running processes, on standard error; `ward up` redirects it to a file. No
//! thread waits for a line to be written.

mod queue;
mod repeats;

use std::sync::OnceLock;
use std::time::Duration;

use queue::Queue;
pub use repeats::{Line, REPEATED_LINE_PERIOD, Repeats};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::Directive;
use tracing_subscriber::fmt::writer::BoxMakeWriter;

/// One for the process, as the subscriber is.
static QUEUE: OnceLock<Queue> = OnceLock::new();

const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Information and worse from Ward, warnings from what it is made of.
pub const FILTER: &str = "warn,ward=info,kms_server=info,kms_client=info,gateway_proxy=info,\
                          collector=info,web_console=info,archive=info,protocols=info,\
                          common=info,net=info,s3=info,sys=info";

/// Never logged, whatever the filter is: it quotes what a caller sent.
const QUOTING: &str = "tonic::transport::service::grpc_timeout=off";

/// Modules that have become crates: the target that released filters name, and the present one.
const MOVED: [(&str, &str); 6] = [
    ("kms_server::audit", "kms_server_audit"),
    ("kms_server::policy", "kms_server_policy"),
    ("kms_server::raft", "kms_server_raft"),
    ("kms_server::seal", "kms_server_seal"),
    ("kms_server::state", "kms_server_state"),
    ("archive::reader::s3", "s3"),
];

/// Writes what is still waiting when it is dropped, at the end of `main`.
#[must_use = "dropped at once, the lines at the end of the process are lost"]
#[derive(Debug)]
pub struct Flush(());

impl Drop for Flush {
    fn drop(&mut self) {
        flush();
    }
}

/// Waits until every line logged so far is written, a second at most.
pub fn flush() {
    if let Some(queue) = QUEUE.get() {
        queue.flush(FLUSH_TIMEOUT);
    }
}

/// Returns how many lines were dropped because standard error did not take them fast enough.
#[must_use]
pub fn dropped() -> u64 {
    QUEUE.get().map_or(0, Queue::dropped)
}

/// Starts logging and logs `warnings` first, those of [`harden`](crate::harden). `filter` is a
/// level, or directives such as [`FILTER`]; an invalid one is logged and left out: a node starts in
/// spite of a typing error.
pub fn start(filter: &str, warnings: &[String]) -> Flush {
    let (filter, ignored) = parse(filter);
    let (writer, no_thread) = match Queue::start(std::io::stderr()) {
        Ok(queue) => (
            BoxMakeWriter::new(QUEUE.get_or_init(|| queue).clone()),
            None,
        ),
        Err(error) => (BoxMakeWriter::new(std::io::stderr), Some(error)),
    };
    let log = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_writer(writer)
        .with_ansi(false)
        // Otherwise a line that cannot be written ends in `eprintln!`, which panics where the
        // line failed already: a full disk would kill the process.
        .log_internal_errors(false)
        .finish();
    if tracing::subscriber::set_global_default(log).is_err() {
        tracing::debug!("another logger is installed");
    }
    for directive in ignored {
        tracing::warn!(
            directive,
            "invalid directive in the log filter; it is ignored"
        );
    }
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    if let Some(error) = no_thread {
        tracing::warn!(
            %error,
            "the log has no thread of its own: callers wait for their lines to be written"
        );
    }
    Flush(())
}

/// The filter, and what was not understood.
fn parse(text: &str) -> (EnvFilter, Vec<&str>) {
    let mut filter = EnvFilter::default();
    let mut ignored = Vec::new();
    for term in text.split(',').filter(|term| !term.trim().is_empty()) {
        match with_present_target(term.trim()).parse::<Directive>() {
            Ok(directive) => filter = filter.add_directive(directive),
            Err(_) => ignored.push(term),
        }
    }
    if let Ok(directive) = QUOTING.parse() {
        filter = filter.add_directive(directive);
    }
    (filter, ignored)
}

/// The same directive for the target that a module of [`MOVED`] has now.
fn with_present_target(directive: &str) -> String {
    for (former, present) in MOVED {
        if let Some(rest) = directive.strip_prefix(former) {
            return format!("{present}{rest}");
        }
    }
    directive.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_filter_is_named() {
        assert_eq!(parse(FILTER).1, Vec::<&str>::new());
        assert_eq!(parse("debug, kms_server=loud").1, [" kms_server=loud"]);
    }

    #[test]
    fn a_released_target_names_the_crate_that_its_module_has_become() {
        for (released, present) in [
            ("kms_server::raft=debug", "kms_server_raft=debug"),
            (" kms_server::audit::log=off", "kms_server_audit::log=off"),
            ("archive::reader::s3=trace", "s3=trace"),
            ("kms_server::api=debug", "kms_server::api=debug"),
        ] {
            let filter = parse(released).0.to_string();
            assert!(filter.split(',').any(|it| it == present), "{filter}");
        }
    }

    #[test]
    fn what_quotes_callers_stays_off_at_every_level() {
        for text in ["", "trace", "tonic=trace"] {
            let filter = parse(text).0.to_string();
            assert!(filter.contains(QUOTING), "{filter}");
        }
    }
}
