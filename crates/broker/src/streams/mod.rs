//! Streams: `groups` creates and seeks their consumer groups, `read` reads their messages without a group, `position` resolves
//! a client's position to an offset, and `largest` finds the streams that fill a disk.
//!
//! Otherwise a group is just a queue whose name combines the stream and group names ([`ticketrail_core::join_group`]), so the calls in other
//! folders work on groups unchanged. Protocols never see the combined name: they use [`crate::QueueRef`] and [`crate::QueueName`].

pub(crate) mod groups;
pub(crate) mod largest;
pub(crate) mod position;
pub(crate) mod read;
