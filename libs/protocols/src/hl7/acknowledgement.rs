//! Which acknowledgements the messages of a frame request, and which ones a frame has (HL7 v2,
//! chapter 2): for a replay.

use super::declaration::{self, Declaration};
use super::message::{Message, field};

/// What one message requests of its receiver.
#[derive(Clone, Debug, Default)]
pub struct AnswerRequest {
    /// MSH-10.
    pub control_id: Vec<u8>,
    /// MSH-15: when the receiver says that it has stored the message.
    pub commit: Condition,
    /// MSH-16: when its application says that it has processed the message.
    pub application: Condition,
}

/// When an acknowledgement is sent (table 0155).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Condition {
    /// The field is empty; in the original mode both are.
    #[default]
    Unstated,
    /// `AL` or `SU`.
    OnSuccess,
    /// `ER`.
    OnlyOnError,
    /// `NE`.
    Never,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// `AA`, `AE`, `AR`, `CA`, `CE` or `CR` (table 0008); `COMMIT-ACK` or `COMMIT-NAK` of MLLP
    /// release 2.
    pub code: &'static str,
    /// The control id of the message that is answered.
    pub control_id: Vec<u8>,
}

impl AnswerRequest {
    /// One for each message of the frame; at least one.
    #[must_use]
    pub fn all_in(frame: &Message<'_>) -> Vec<Self> {
        let mut requests = Vec::from_iter(frame.named(b"MSH").map(Self::of));
        requests.extend(requests.is_empty().then(Self::default));
        requests
    }

    /// Whether a receiver that accepts the message must answer.
    #[must_use]
    pub fn requests_answer(&self) -> bool {
        matches!(self.commit, Condition::Unstated | Condition::OnSuccess)
            || self.application == Condition::OnSuccess
    }

    fn of(msh: &[u8]) -> Self {
        let scheme = Declaration::of(msh).scheme;
        let condition = |number| match declaration::field(msh, scheme, number) {
            b"" => Condition::Unstated,
            b"ER" => Condition::OnlyOnError,
            b"NE" => Condition::Never,
            _ => Condition::OnSuccess,
        };
        Self {
            control_id: declaration::field(msh, scheme, 10).to_vec(),
            commit: condition(15),
            application: condition(16),
        }
    }
}

impl Answer {
    /// All answers of a frame; `None` if it is no acknowledgement, or has an unknown code. Only a
    /// batch without messages has none.
    #[must_use]
    pub fn all_in(frame: &Message<'_>) -> Option<Vec<Self>> {
        let new = |code, control_id: &[u8]| Self {
            code,
            control_id: control_id.to_vec(),
        };
        if let Some(code) = super::header::commit_block(&frame.text) {
            return Some(vec![new(code, b"")]);
        }
        let read = |msa| Some(new(super::header::code(field(msa, 1))?, field(msa, 2)));
        let answers: Vec<_> = frame.named(b"MSA").map(read).collect::<Option<_>>()?;
        let is_whole_batch = frame.is_batch() && frame.named(b"BTS").next().is_some();
        let needed = frame
            .named(b"MSH")
            .count()
            .max(usize::from(!is_whole_batch));
        (answers.len() >= needed).then_some(answers)
    }

    #[must_use]
    pub fn is_positive(&self) -> bool {
        matches!(self.code, "AA" | "CA" | "COMMIT-ACK")
    }

    /// Whether it says only whether the message was stored.
    #[must_use]
    pub fn is_commit(&self) -> bool {
        self.code.starts_with('C')
    }

    /// Whether it is a block of MLLP release 2, which answers the last frame.
    #[must_use]
    pub fn is_of_transport(&self) -> bool {
        self.code.starts_with("COMMIT-")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_requested_unless_both_modes_decline_it() {
        for (modes, expected) in [
            ("|", true),
            ("NE|AL", true),
            ("NE|NE", false),
            ("ER|", false),
        ] {
            let text = format!("MSH|^~\\&|||||||ORU^R01|7|P|2.5|||{modes}");
            assert_eq!(
                AnswerRequest::of(text.as_bytes()).requests_answer(),
                expected
            );
        }
    }
}
