//! Streams: their consumer groups are created and moved in `groups`, and `read` looks at their messages without a group. `position` turns
//! what a client says of a position into an offset. `largest` names the streams that fill a disk.
//!
//! In all else a group is a queue whose name joins those of its stream and itself ([`ticketrail_core::join_group`]). So the calls of other
//! folders work on groups as they are. Protocols never see that name: they use [`crate::QueueRef`] and [`crate::QueueName`].

pub(crate) mod groups;
pub(crate) mod largest;
pub(crate) mod position;
pub(crate) mod read;
