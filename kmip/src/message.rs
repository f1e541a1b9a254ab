//! The envelopes of requests and responses (KMIP 1.4, sections 6 and 7).

use crate::failure::{Refusal, ResultReason, unsupported};
use crate::fields::{Fields, read};
use crate::limits::{BATCH_ITEMS_MAX, RESPONSE_BYTES_MAX};
use crate::ttlv::{Field, Item, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Version {
    major: i32,
    minor: i32,
}

/// A request whose operations are not read yet. Its credentials are ignored: the client's key has
/// identified it.
pub(crate) struct Request<'a> {
    pub(crate) version: Version,
    pub(crate) response_bytes_max: usize,
    pub(crate) continues_after_failure: bool,
    pub(crate) items: Vec<BatchItem<'a>>,
}

pub(crate) struct BatchItem<'a> {
    pub(crate) operation: u32,
    id: Option<&'a [u8]>,
    fields: Fields<'a>,
}

impl Version {
    /// The newest first.
    pub(crate) const SUPPORTED: [Self; 5] = [
        Self::v1(4),
        Self::v1(3),
        Self::v1(2),
        Self::v1(1),
        Self::v1(0),
    ];

    pub(crate) const fn v1(minor: i32) -> Self {
        Self { major: 1, minor }
    }

    pub(crate) fn read(fields: Fields<'_>) -> Result<Self, Refusal> {
        Ok(Self {
            major: fields.required(Field::ProtocolVersionMajor)?,
            minor: fields.required(Field::ProtocolVersionMinor)?,
        })
    }

    /// That of a message, as far as it can be read, and 1.0 otherwise.
    pub(crate) fn of_message(message: &Item) -> Self {
        let version = || {
            let header: Fields<'_> = read::<Fields<'_>>(message)?.required(Field::RequestHeader)?;
            Self::read(header.required(Field::ProtocolVersion)?)
        };
        version().unwrap_or(Self::v1(0))
    }

    pub(crate) fn check(self) -> Result<(), Refusal> {
        if Self::SUPPORTED.contains(&self) {
            return Ok(());
        }
        let Self { major, minor } = self;
        let message = format!("Ward does not support KMIP {major}.{minor}; choose 1.0 to 1.4");
        Err(ResultReason::InvalidMessage.because(message))
    }

    /// The version of the answer to a request of this one.
    pub(crate) fn nearest_supported(self) -> Self {
        self.clamp(Self::v1(0), Self::SUPPORTED[0])
    }

    pub(crate) fn item(self) -> Item {
        let major = Item::integer(Field::ProtocolVersionMajor, self.major);
        let minor = Item::integer(Field::ProtocolVersionMinor, self.minor);
        Item::structure(Field::ProtocolVersion, [major, minor])
    }
}

impl<'a> Request<'a> {
    pub(crate) fn read(message: &'a Item) -> Result<Self, Refusal> {
        let message: Fields<'_> = read(message)?;
        let header: Fields<'_> = message.required(Field::RequestHeader)?;
        let items: Vec<Fields<'_>> = message.all(Field::BatchItem)?;

        let count: i32 = header.required(Field::BatchCount)?;
        if usize::try_from(count) != Ok(items.len()) || items.is_empty() {
            let message = "Batch Count must be the number of the batch items, and at least 1";
            return Err(ResultReason::InvalidMessage.because(message));
        }
        if items.len() > BATCH_ITEMS_MAX {
            return Err(unsupported("more than 128 operations in one request"));
        }

        let on_failure: Option<u32> = header.optional(Field::BatchErrorContinuationOption)?;
        if on_failure == Some(UNDO) && items.len() > 1 {
            return Err(unsupported("the Batch Error Continuation Option Undo"));
        }

        // Some clients send 0 for no limit.
        let size: Option<i32> = header.optional(Field::MaximumResponseSize)?;
        let size = size.and_then(|size| usize::try_from(size).ok());
        let size = size.filter(|size| (1..RESPONSE_BYTES_MAX).contains(size));

        Ok(Self {
            version: Version::read(header.required(Field::ProtocolVersion)?)?,
            response_bytes_max: size.unwrap_or(RESPONSE_BYTES_MAX),
            continues_after_failure: on_failure == Some(CONTINUE),
            items: items
                .into_iter()
                .map(BatchItem::read)
                .collect::<Result<_, _>>()?,
        })
    }
}

impl<'a> BatchItem<'a> {
    fn read(fields: Fields<'a>) -> Result<Self, Refusal> {
        Ok(Self {
            operation: fields.required(Field::Operation)?,
            id: fields.optional(Field::UniqueBatchItemId)?,
            fields,
        })
    }

    pub(crate) fn payload(&self) -> Result<Fields<'a>, Refusal> {
        for extension in self.fields.all::<Fields<'_>>(Field::MessageExtension)? {
            if extension.optional(Field::CriticalityIndicator)? == Some(true) {
                return Err(unsupported("critical message extensions"));
            }
        }
        Ok(self
            .fields
            .optional(Field::RequestPayload)?
            .unwrap_or_default())
    }

    /// The batch item of the response. A success has the items of its payload.
    pub(crate) fn answer(&self, result: Result<Vec<Item>, Refusal>) -> Item {
        let mut items = vec![Item::enumeration(Field::Operation, self.operation)];
        items.extend(self.id.map(|id| Item::bytes(Field::UniqueBatchItemId, id)));

        match result {
            Ok(payload) => items.extend([
                Item::enumeration(Field::ResultStatus, SUCCESS),
                Item::structure(Field::ResponsePayload, payload),
            ]),
            Err(refusal) => items.extend(failure_items(refusal)),
        }
        Item::structure(Field::BatchItem, items)
    }
}

pub(crate) fn response(version: Version, answers: Vec<Item>) -> Item {
    let count = i32::try_from(answers.len()).unwrap_or(i32::MAX);
    let header = [
        version.nearest_supported().item(),
        Item::new(Field::TimeStamp, Value::DateTime(now_s())),
        Item::integer(Field::BatchCount, count),
    ];

    let header = Item::structure(Field::ResponseHeader, header);
    Item::structure(
        Field::ResponseMessage,
        std::iter::once(header).chain(answers),
    )
}

/// The response to a message of which no operation can be read.
pub(crate) fn refusal_of_message(version: Version, refusal: Refusal) -> Item {
    let answer = Item::structure(Field::BatchItem, failure_items(refusal));
    response(version, vec![answer])
}

pub(crate) fn now_s() -> i64 {
    i64::try_from(sys::clock::wall_ms() / 1_000).unwrap_or(i64::MAX)
}

fn failure_items(refusal: Refusal) -> [Item; 3] {
    [
        Item::enumeration(Field::ResultStatus, OPERATION_FAILED),
        Item::enumeration(Field::ResultReason, refusal.reason as u32),
        Item::text(Field::ResultMessage, refusal.message),
    ]
}

const SUCCESS: u32 = 0;
const OPERATION_FAILED: u32 = 1;

const CONTINUE: u32 = 1;
const UNDO: u32 = 3;
