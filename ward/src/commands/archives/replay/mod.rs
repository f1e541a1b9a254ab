//! `ward archive replay`: sends archived HL7 messages or DICOM images of a device again.

pub(super) mod arguments;
mod progress;
mod summary;

use std::ops::Range;
use std::time::Duration;

use archive_access::completeness::Statement;
use archive_access::reading::Reading;
use archive_access::replay::{Omission, Options, Part, Plan, Receiver, Sender, Summary};
use archive_access::selection::Selection;
use common::archive_read::Purpose;
use common::text::counted;
use kms_client::Client;

use self::arguments::ReplayArguments;
use self::summary::PlanView;
use super::completeness;
use super::merged::Merged;
use super::search;
use super::selection::period;
use crate::arguments::GlobalOptions;
use crate::client::client;
use crate::confirm::is_at_terminal;
use crate::error::{Failure, Reason};
use crate::output::{Output, print, print_note, prompt};

/// Shows the plan, asks, and sends; exit code 0 means that nothing was refused, is unconfirmed, or
/// should have been sent and could not be.
pub(super) async fn run(
    global: &GlobalOptions,
    arguments: &ReplayArguments,
) -> Result<(), Failure> {
    let merged = Merged::open(global, &arguments.partial)?;
    let tls = (!arguments.plaintext).then(|| arguments.tls().client());
    let receiver = Receiver {
        address: arguments.to.clone(),
        tls: tls.transpose()?,
        timeout: Duration::from_secs(arguments.timeout),
    };
    let period = period(Some(&arguments.from), arguments.until.as_ref())?.range();
    let (selection, statement) = select(global, arguments, &merged, period).await?;
    let plan = Plan::new(selection, statement, options(arguments))?;
    let view = PlanView {
        device: arguments.device.as_str(),
        destination: arguments.to.to_string(),
        plaintext: arguments.plaintext,
        summary: &plan.summary,
    };
    if arguments.dry_run {
        return print(global.format(), &view);
    }
    let client = client(global)?;
    print_note(view.text().trim_end());
    if plan.summary.messages == 0 {
        check_sizes(&plan.summary).map_err(|failure| failure.of("nothing was sent"))?;
        let sentence = "nothing was sent: check device, period and kinds with `ward archive list`";
        return match arguments.after {
            // The replay had stopped at its last message.
            Some(_) => Ok(()),
            None => Err(Failure::new(Reason::INVALID_ARGUMENT, sentence)),
        };
    }
    if !arguments.yes {
        confirm()?;
    }

    let reading = reading(&client, arguments).of(plan.selection.tallies()?);
    let sender = Sender::new(&plan, &receiver, &reading)?;
    let total = plan.summary.messages as usize;
    Box::pin(progress::send_all(
        global.format(),
        arguments,
        total,
        sender,
    ))
    .await?;
    check_sizes(&plan.summary)
}

fn reading<'a>(client: &'a Client, arguments: &ReplayArguments) -> Reading<'a> {
    let reading = Reading::new(client, Purpose::Replay, arguments.reason.text());
    reading.sent_to(arguments.to.to_string(), arguments.plaintext)
}

/// Fails if a message was left out only because of its size: the receiver still lacks it.
fn check_sizes(summary: &Summary) -> Result<(), Failure> {
    let Some(kinds) = summary.left_out.get(&Omission::TooLarge) else {
        return Ok(());
    };
    let objects = counted(kinds.values().sum::<u64>(), "object");
    let sentence = format!("{objects} left out: {}", Omission::TooLarge.why());
    Err(Failure::new(Reason::CHECK_FAILED, sentence))
}

/// Fails if the statement forbids the replay.
async fn select(
    global: &GlobalOptions,
    arguments: &ReplayArguments,
    merged: &Merged,
    period_ms: Range<u64>,
) -> Result<(Selection, Statement), Failure> {
    let mut query = Plan::query(arguments.device.as_str(), period_ms);
    query.protocol = arguments.protocol.map(|it| it.as_str().to_owned());
    query.messages.clone_from(&arguments.message);

    let unread = merged.unread(global, &query).await;
    let mut selection = Selection::new(&merged.archives, query)?;
    let mut statement = Statement::read(&selection, &unread)?;
    statement.add_kinds(&selection.kinds()?);

    if let Some(mut search) = arguments.search.parse(&arguments.reason)? {
        let client = client(global)?;
        let reading = || reading(&client, arguments);
        arguments
            .search
            .follow(&mut search, &selection, reading())
            .await?;

        let people = &arguments.people;
        let searched = search::restrict(&mut selection, &mut statement, &search, people, reading());
        searched
            .await
            .map_err(|failure| failure.of("nothing was sent"))?;
        print_note(
            "The selected messages were decrypted to find the patient. The audit log has that as \
             a replay, also if nothing is sent.",
        );
    }

    completeness::warn(&statement);
    let checked = arguments.completeness.check(&statement);
    checked.map_err(|failure| failure.of("nothing was sent, since messages may be missing"))?;
    Ok((selection, statement))
}

fn options(arguments: &ReplayArguments) -> Options {
    Options {
        part: match (arguments.after, arguments.start_at, arguments.only) {
            (Some(id), _, _) => Part::After(id),
            (_, Some(id), _) => Part::StartAt(id),
            (_, _, Some(id)) => Part::Only(id),
            (None, None, None) => Part::All,
        },
        include_orders: arguments.include_orders,
        connection_per_message: arguments.connection_per_message,
        no_answers: arguments.no_answers,
        called_ae: arguments.called_ae.clone(),
        calling_ae: arguments.calling_ae.clone(),
    }
}

fn confirm() -> Result<(), Failure> {
    let sentence = if is_at_terminal() {
        let answer = prompt("To send them, type yes: ")?;
        if answer.trim().eq_ignore_ascii_case("yes") {
            return Ok(());
        }
        "nothing was sent: the answer was not yes"
    } else {
        "nothing was sent: there is no terminal to ask at; add --yes to send this"
    };
    Err(Failure::new(Reason::INVALID_ARGUMENT, sentence))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_that_is_too_large_fails_the_replay() {
        let mut summary = Summary::default();
        let kinds = || [("C-STORE-RQ".to_owned(), 2)].into();
        summary.left_out.insert(Omission::Incomplete, kinds());
        assert!(check_sizes(&summary).is_ok());
        summary.left_out.insert(Omission::TooLarge, kinds());
        let failure = check_sizes(&summary).unwrap_err();
        let expected = "2 objects left out: parts of a message larger than 256 MiB";
        assert!(failure.sentence().starts_with(expected));
    }
}
