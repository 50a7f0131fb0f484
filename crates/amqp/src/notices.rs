//! Logs each refused or ignored request once.

use ticketrail_gateway::runtime::Notices;

use crate::exception::{Code, Exception};

static NOTICES: Notices = Notices::new("AMQP client");

/// Logs a warning, unless this process has logged the same one.
pub(crate) fn once(text: impl AsRef<str>) {
    NOTICES.once(text.as_ref());
}

/// Logs a refusal, except those that correct programs get, too: they probe for queues, and nodes stop.
pub(crate) fn refused(exception: &Exception) {
    if !matches!(exception.code, Code::NotFound | Code::ConnectionForced) {
        once(format!("refused: {}", exception.text));
    }
}
