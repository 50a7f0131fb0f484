//! SNS's errors, whose codes differ from those of SQS.

use std::fmt::Display;

use ticketrail_broker::Problem;
use ticketrail_proto::error::Reason;

use crate::error::{Error, Kind};

pub(super) const INVALID_PARAMETER: Kind = invalid_field("InvalidParameter");
pub(super) const TAG_LIMIT_EXCEEDED: Kind = invalid_field("TagLimitExceeded");
pub(super) const NOT_FOUND: Kind = Kind::plain("NotFound", 404, Reason::ExchangeNotFound);
pub(super) const RESOURCE_NOT_FOUND: Kind =
    Kind::plain("ResourceNotFound", 404, Reason::ExchangeNotFound);

const fn invalid_field(code: &'static str) -> Kind {
    Kind::plain(code, 400, Reason::InvalidField)
}

/// The errors of the code that SNS shares with SQS, and what SNS calls them.
const RENAMED: [(Kind, Kind); 13] = [
    (Kind::INVALID_PARAMETER_VALUE, INVALID_PARAMETER),
    (Kind::MISSING_PARAMETER, INVALID_PARAMETER),
    (Kind::INVALID_ATTRIBUTE_NAME, INVALID_PARAMETER),
    (Kind::INVALID_ATTRIBUTE_VALUE, INVALID_PARAMETER),
    (Kind::INVALID_MESSAGE_CONTENTS, INVALID_PARAMETER),
    (Kind::QUEUE_DOES_NOT_EXIST, INVALID_PARAMETER),
    (Kind::UNSUPPORTED, INVALID_PARAMETER),
    (Kind::EMPTY_BATCH, invalid_field("EmptyBatchRequest")),
    (
        Kind::TOO_MANY_ENTRIES,
        invalid_field("TooManyEntriesInBatchRequest"),
    ),
    (
        Kind::IDS_NOT_DISTINCT,
        invalid_field("BatchEntryIdsNotDistinct"),
    ),
    (Kind::INVALID_ENTRY_ID, invalid_field("InvalidBatchEntryId")),
    (Kind::BATCH_TOO_LONG, invalid_field("BatchRequestTooLong")),
    (
        Kind::ACCESS_DENIED,
        Kind::plain("AuthorizationError", 403, Reason::NotAllowed),
    ),
];

/// Gives an error the code that SNS's clients know.
pub(crate) fn error(error: Error) -> Error {
    if error.reason() == Reason::ExchangeNotFound && error.kind() != RESOURCE_NOT_FOUND {
        return error.with_kind(NOT_FOUND);
    }
    match RENAMED.iter().find(|(of_sqs, _)| *of_sqs == error.kind()) {
        Some((_, of_sns)) => error.with_kind(*of_sns),
        None => error,
    }
}

pub(super) fn invalid(text: impl Display) -> Error {
    Error::new(INVALID_PARAMETER, format!("Invalid parameter: {text}"))
}

pub(super) fn invalid_attribute(name: &str, why: impl Display) -> Error {
    invalid(format_args!("Attributes Reason: {name}: {why}"))
}

/// Takes it for `None` if the exchange, queue or binding of a call does not exist.
pub(super) fn unless_missing<T>(answer: Result<T, Problem>) -> Result<Option<T>, Problem> {
    use Reason::{BindingNotFound, ExchangeNotFound, QueueNotFound};
    match answer {
        Err(problem)
            if matches!(
                problem.reason(),
                ExchangeNotFound | QueueNotFound | BindingNotFound
            ) =>
        {
            Ok(None)
        }
        answer => answer.map(Some),
    }
}
