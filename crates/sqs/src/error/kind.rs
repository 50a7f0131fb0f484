//! The names, codes and statuses of errors, as Amazon has them.

use ticketrail_proto::error::Reason::{self, *};

/// A kind of error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Kind {
    /// Its type in JSON, by which an SDK chooses the exception.
    pub(crate) name: &'static str,
    /// Its older code: the only one in XML, and in a header beside JSON.
    pub(crate) code: &'static str,
    pub(crate) status: u16,
    /// How the metrics count it.
    pub(crate) reason: Reason,
}

#[rustfmt::skip]
impl Kind {
    pub(crate) const INVALID_PARAMETER_VALUE: Self = Self::new("InvalidParameterValueException", "InvalidParameterValue", 400, InvalidField);
    pub(crate) const MISSING_PARAMETER: Self = Self::new("MissingRequiredParameterException", "MissingParameter", 400, InvalidField);
    pub(crate) const MISSING_ACTION: Self = Self::plain("MissingAction", 400, InvalidField);
    pub(crate) const INVALID_ACTION: Self = Self::plain("InvalidAction", 400, InvalidField);
    pub(crate) const MALFORMED_QUERY: Self = Self::plain("MalformedQueryString", 404, InvalidField);
    pub(crate) const SERIALIZATION: Self = Self::plain("SerializationException", 400, InvalidField);
    pub(crate) const REQUEST_TIMEOUT: Self = Self::plain("RequestTimeout", 408, NotProposed);
    pub(crate) const INVALID_ATTRIBUTE_NAME: Self = Self::plain("InvalidAttributeName", 400, InvalidField);
    pub(crate) const INVALID_ATTRIBUTE_VALUE: Self = Self::plain("InvalidAttributeValue", 400, InvalidField);
    pub(crate) const INVALID_MESSAGE_CONTENTS: Self = Self::plain("InvalidMessageContents", 400, InvalidField);
    pub(crate) const INVALID_RECEIPT: Self = Self::plain("ReceiptHandleIsInvalid", 400, InvalidField);
    pub(crate) const NOT_IN_FLIGHT: Self = Self::new("MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight", 400, LeaseLost);
    pub(crate) const QUEUE_DOES_NOT_EXIST: Self = Self::new("QueueDoesNotExist", "AWS.SimpleQueueService.NonExistentQueue", 400, QueueNotFound);
    pub(crate) const QUEUE_NAME_EXISTS: Self = Self::new("QueueNameExists", "QueueAlreadyExists", 400, AlreadyExists);
    pub(crate) const RESOURCE_NOT_FOUND: Self = Self::plain("ResourceNotFoundException", 404, QueueNotFound);
    pub(crate) const EMPTY_BATCH: Self = Self::new("EmptyBatchRequest", "AWS.SimpleQueueService.EmptyBatchRequest", 400, InvalidField);
    pub(crate) const TOO_MANY_ENTRIES: Self = Self::new("TooManyEntriesInBatchRequest", "AWS.SimpleQueueService.TooManyEntriesInBatchRequest", 400, InvalidField);
    pub(crate) const IDS_NOT_DISTINCT: Self = Self::new("BatchEntryIdsNotDistinct", "AWS.SimpleQueueService.BatchEntryIdsNotDistinct", 400, InvalidField);
    pub(crate) const INVALID_ENTRY_ID: Self = Self::new("InvalidBatchEntryId", "AWS.SimpleQueueService.InvalidBatchEntryId", 400, InvalidField);
    pub(crate) const BATCH_TOO_LONG: Self = Self::new("BatchRequestTooLong", "AWS.SimpleQueueService.BatchRequestTooLong", 400, InvalidField);
    pub(crate) const UNSUPPORTED: Self = Self::new("UnsupportedOperation", "AWS.SimpleQueueService.UnsupportedOperation", 400, InvalidField);
    pub(crate) const OVER_LIMIT: Self = Self::plain("OverLimit", 403, QuotaExceeded);
    pub(crate) const ACCESS_DENIED: Self = Self::new("AccessDeniedException", "AccessDenied", 403, NotAllowed);
    pub(crate) const INVALID_CLIENT_TOKEN: Self = Self::plain("InvalidClientTokenId", 403, NotLoggedIn);
    pub(crate) const INVALID_SECURITY: Self = Self::plain("InvalidSecurity", 403, TlsRequired);
    pub(crate) const UNAVAILABLE: Self = Self::plain("ServiceUnavailable", 503, OutcomeUnknown);
    pub(crate) const INTERNAL: Self = Self::plain("InternalFailure", 500, Internal);
}

impl Kind {
    pub(crate) const fn new(
        name: &'static str,
        code: &'static str,
        status: u16,
        reason: Reason,
    ) -> Self {
        Self {
            name,
            code,
            status,
            reason,
        }
    }

    /// A kind whose code is its name.
    pub(crate) const fn plain(name: &'static str, status: u16, reason: Reason) -> Self {
        Self::new(name, name, status, reason)
    }

    /// Whether the request is at fault. SDKs repeat the others.
    pub(crate) const fn is_senders_fault(self) -> bool {
        self.status < 500
    }

    /// Amazon's word for who is at fault.
    pub(crate) const fn fault(self) -> &'static str {
        if self.is_senders_fault() {
            "Sender"
        } else {
            "Receiver"
        }
    }
}
