//! Answers one request: its operations run in their order, and each is complete by itself.

use common::error::Error;

use crate::failure::{Failure, Refusal, ResultReason};
use crate::message::{BatchItem, Request, Version, refusal_of_message, response};
use crate::operations::{self, Context, Placeholder};
use crate::session::Session;
use crate::ttlv::Item;

pub(crate) struct Answer {
    pub(crate) response: Item,
    /// Whether the cluster does not accept the client, whose connection ends with this.
    pub(crate) is_client_unknown: bool,
}

/// # Errors
///
/// An outage. There is no response then, although earlier operations may have changed objects.
pub(crate) async fn answer(session: &Session, message: &Item) -> Result<Answer, Error> {
    let request = match Request::read(message) {
        Ok(request) => request,
        Err(refusal) => {
            return Ok(Answer {
                response: refusal_of_message(Version::of_message(message), refusal),
                is_client_unknown: false,
            });
        }
    };

    let mut context = Context {
        session,
        version: request.version,
        placeholder: Placeholder::Unset,
    };
    let mut answers = Vec::new();
    let mut bytes = response(request.version, Vec::new()).encoded_bytes();
    let mut is_client_unknown = false;

    for item in &request.items {
        let result = match Box::pin(operations::run(&mut context, item)).await {
            Ok(payload) => Ok(payload),
            Err(Failure::Refused(refusal)) => Err(refusal),
            Err(Failure::UnknownClient) => {
                is_client_unknown = true;
                Err(session.refusal_of_key())
            }
            Err(Failure::Outage(error)) => return Err(error),
        };
        let is_last = result.is_err() && (is_client_unknown || !request.continues_after_failure);

        let answer = item.answer(result);
        bytes += answer.encoded_bytes();
        if bytes > request.response_bytes_max {
            answers.push(too_large(item, bytes));
            break;
        }

        answers.push(answer);
        if is_last {
            break;
        }
    }

    Ok(Answer {
        response: response(request.version, answers),
        is_client_unknown,
    })
}

/// Refuses a request as a whole. Clients show the reason only if it comes with their operation.
pub(crate) fn refuse(message: &Item, refusal: Refusal) -> Item {
    let version = Version::of_message(message);
    let request = Request::read(message).ok();

    match request.as_ref().and_then(|request| request.items.first()) {
        Some(first) => response(version, vec![first.answer(Err(refusal))]),
        None => refusal_of_message(version, refusal),
    }
}

/// The answers before it remain, since they may have the ids of new keys.
fn too_large(item: &BatchItem<'_>, bytes: usize) -> Item {
    let message = format!("the response needs {bytes} bytes");
    item.answer(Err(ResultReason::ResponseTooLarge.because(message)))
}
