/// Why stored bytes could not be read. The bytes passed a checksum, so it is either a program that is
/// too old, or a bug.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes are not a protobuf encoding of this message.
    #[error("{what} does not decode: {source}")]
    Malformed {
        /// The name of the protobuf message type.
        what: &'static str,
        /// The error from prost.
        source: prost::DecodeError,
    },
    /// A field that every writer sets is not there.
    #[error("`{field}` is missing")]
    Missing {
        /// The missing field, as `Message.field`.
        field: &'static str,
    },
    /// A field has a value that no writer writes.
    #[error("`{field}` is out of range")]
    OutOfRange {
        /// The invalid field, as `Message.field`.
        field: &'static str,
    },
    /// Written by a later release.
    #[error("{what} has version {found}, this binary supports up to {known}: upgrade this node")]
    UnknownVersion {
        /// The name of the protobuf message type.
        what: &'static str,
        /// The version found in the record.
        found: u32,
        /// The highest version that this program knows.
        known: u32,
    },
    /// A command of a later release.
    #[error("the command is not known to this binary: upgrade this node")]
    UnknownCommand,
    /// A requested message body is not in its log entry.
    #[error("no message {item} in the command at place {place} of the entry")]
    MissingBody {
        /// The command's index in the entry.
        place: u32,
        /// The message's index in the command.
        item: u32,
    },
    /// The counts of a publish's runs do not add up to its number of messages.
    #[error("a publish holds {messages} messages, its runs count {counted}")]
    MessageCount {
        /// The number of messages in the publish.
        messages: usize,
        /// The sum of the counts of the publish's runs.
        counted: u64,
    },
}

impl DecodeError {
    pub(crate) fn malformed(what: &'static str) -> impl FnOnce(prost::DecodeError) -> Self {
        move |source| Self::Malformed { what, source }
    }
}

/// Returns the value of a required field, or an error if it is missing.
pub(crate) fn required<T>(value: Option<T>, field: &'static str) -> Result<T, DecodeError> {
    value.ok_or(DecodeError::Missing { field })
}

/// Refuses a record `what` whose version, in `field`, is missing or higher than `known`.
pub(crate) fn known_version(
    what: &'static str,
    field: &'static str,
    found: u32,
    known: u32,
) -> Result<(), DecodeError> {
    match found {
        0 => Err(DecodeError::Missing { field }),
        _ if found > known => Err(DecodeError::UnknownVersion { what, found, known }),
        _ => Ok(()),
    }
}
