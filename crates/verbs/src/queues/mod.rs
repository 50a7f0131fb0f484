//! What several verbs on queues share: naming a queue or group, and telling what becomes of its messages.

pub(crate) mod drift;
pub(crate) mod fate;
pub(crate) mod labels;
pub(crate) mod loss;
pub(crate) mod outcome;
pub(crate) mod parked;
pub(crate) mod position;
pub(crate) mod source;
pub(crate) mod target;
