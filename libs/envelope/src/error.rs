//! The crate's errors: one for everything that cannot be opened, one for what does not verify, one
//! for malformed input.
//!
//! There are two kinds on purpose. An error of opening secret data must not reveal its cause; an
//! error of a public structure may, without ever repeating its bytes.

use thiserror::Error;

/// The one answer to a wrong key, a wrong context, tampering and truncation.
///
/// It carries nothing, so that a caller cannot become an oracle by passing it on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("cannot be opened: wrong key or context, or the data was changed")]
pub struct OpenFailed;

/// The one answer to a wrong key, another message and a changed signature or tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("does not verify: another key, version or message, or it was changed")]
pub struct VerifyFailed;

/// What is malformed in a structure of Ward, and what to do about it.
///
/// `what` names the structure; the bytes themselves never appear.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum FormatError {
    /// The input ends before the structure does.
    #[error("{what} is cut short; fetch it again from its source")]
    Truncated {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
    },
    /// Bytes follow the end of the structure.
    #[error("{what} is followed by bytes that do not belong to it; pass exactly one")]
    TrailingBytes {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
    },
    /// The input does not begin with the magic of the structure.
    #[error("not {what}: the magic bytes differ; check what was passed")]
    Magic {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
    },
    /// A version this Ward does not know.
    #[error("{what} has version {found}, which this ward does not read; upgrade ward")]
    Version {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
        /// The format version number found in the input.
        found: u8,
    },
    /// A cipher suite this Ward does not know.
    #[error("{what} uses cipher suite {found}, which this ward does not know; upgrade ward")]
    Suite {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
        /// The cipher suite number found in the input.
        found: u8,
    },
    /// A field has a value that has no meaning.
    #[error("{what} has an unknown value in its field `{field}`; it was changed or is newer")]
    UnknownValue {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
        /// The name of the field that has the unknown value.
        field: &'static str,
    },
    /// The structure is valid, but not in the only form that is allowed.
    #[error("{what} is not in canonical form; its writer is faulty or it was changed")]
    NotCanonical {
        /// The name of the structure being read, such as "a join token".
        what: &'static str,
    },
    /// A text field is not UTF-8.
    #[error("{what} is not UTF-8 text; encode it first")]
    NotUtf8 {
        /// The name of the field that is not UTF-8.
        what: &'static str,
    },
    /// Something is longer than its limit.
    #[error("{what} is longer than the {max} bytes allowed; shorten it")]
    TooLong {
        /// The field or structure in question.
        what: &'static str,
        /// The maximum length allowed, in bytes.
        max: u64,
    },
    /// There is more of something than its limit.
    #[error("more than {max} {what}; use fewer")]
    TooMany {
        /// What there is too much of.
        what: &'static str,
        /// The maximum number allowed.
        max: usize,
    },
    /// A context key is given twice.
    #[error("an encryption context names a key twice; name each key once")]
    ContextKeyTwice,
    /// A caller's context key begins with `ward:`.
    #[error("context keys that begin with `ward:` are Ward's own; choose another name")]
    ContextKeyReserved,
    /// A reserved context key does not begin with `ward:`.
    #[error("a reserved context key begins with `ward:`; insert this one as the caller's")]
    ContextKeyNotReserved,
    /// A text or slice is no id.
    #[error("an id is 16 bytes, written as 32 lower-case hexadecimal digits")]
    Id,
    /// A slice is no key.
    #[error("a key is exactly 32 bytes")]
    KeyLength,
    /// The bytes are no private key of the algorithm.
    #[error("a signing key is PKCS#8 of its own algorithm, with its public key")]
    SigningKey,
    /// A point that is no public key.
    #[error("not a public key to wrap for; get new import parameters")]
    PublicKey,
    /// An object's context does not name its own data key.
    #[error("an object's context names its data key under `ward:dk`; insert the same id there")]
    DataKeyNotNamed,
    /// A record names the erase key of another term than its own.
    #[error("the erase epoch of a record is 0, or its term from term 2 on")]
    EraseEpoch,
    /// A text is no join token.
    #[error("not a join token; copy the whole text, beginning with `wardj1.`")]
    JoinToken,
}
