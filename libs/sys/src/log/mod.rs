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
        match term.trim().parse::<Directive>() {
            Ok(directive) => filter = filter.add_directive(directive),
            Err(_) => ignored.push(term),
        }
    }
    if let Ok(directive) = QUOTING.parse() {
        filter = filter.add_directive(directive);
    }
    (filter, ignored)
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
    fn what_quotes_callers_stays_off_at_every_level() {
        for text in ["", "trace", "tonic=trace"] {
            let filter = parse(text).0.to_string();
            assert!(filter.contains(QUOTING), "{filter}");
        }
    }
}
