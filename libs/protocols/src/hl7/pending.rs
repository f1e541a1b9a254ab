//! The messages of one direction that the other one has not answered yet. An answer to none of them
//! came too late, or is another connection's: systems exist that take it for the answer to the next
//! message, and then lose one. It is counted; nothing is held back.

use std::collections::VecDeque;
use std::hash::{BuildHasher, RandomState};

use super::header::{Acknowledgement, Taken};

/// Nearly always there is one. With more at once the oldest ones are forgotten, and answers to them
/// are not counted as unexpected.
pub(crate) const OUTSTANDING_MAX: usize = 64;

#[derive(Default)]
pub(super) struct PendingMessages {
    messages: VecDeque<Message>,
    digest: RandomState,
    /// So many messages were forgotten whose answer was still to come.
    forgotten: u32,
    /// There may be messages that were not seen.
    lost: bool,
}

/// A message that is to be answered.
struct Message {
    /// Of its control id, which is whatever the sender makes of it.
    digest: u64,
    /// So many answers may still come.
    answers: u8,
    is_awaited: bool,
}

impl PendingMessages {
    /// A message is to be answered, so often at most.
    pub(super) fn expect_answer(&mut self, control_id: &[u8], answers: u8) {
        if self.messages.len() == OUTSTANDING_MAX {
            let oldest = self.messages.pop_front();
            let is_awaited = oldest.is_some_and(|oldest| oldest.is_awaited);
            self.forgotten = self.forgotten.saturating_add(is_awaited.into());
        }
        self.messages.push_back(Message {
            digest: self.digest.hash_one(control_id),
            answers,
            is_awaited: true,
        });
    }

    /// Whether this answers something, as far as that is known.
    pub(super) fn answer(&mut self, answer: Acknowledgement<'_>) -> bool {
        let digest = self.digest.hash_one(answer.control_id);
        let known = self.messages.iter().position(|it| it.digest == digest);
        let Some(at) = known else {
            let was_forgotten = self.forgotten > 0;
            self.forgotten = self.forgotten.saturating_sub(1);
            return was_forgotten || self.lost;
        };
        // Answers come in order, so that the next ones are for messages behind this one.
        self.lost = false;
        let message = &mut self.messages[at];
        (message.answers, message.is_awaited) = match answer.taken {
            Taken::InCustody => (1, true),
            Taken::Refused => (0, false),
            Taken::ByApplication => (message.answers - 1, false),
        };
        if message.answers == 0 {
            self.messages.remove(at);
        }
        true
    }

    /// Messages may have passed unseen.
    pub(super) fn lose(&mut self) {
        self.messages.clear();
        self.lost = true;
    }
}
