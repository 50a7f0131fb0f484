//! Publishing.

pub(crate) mod publish;
pub(crate) mod publish_stream;
