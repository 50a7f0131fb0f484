//! Streams: queues that keep their messages. Consumer groups read them, and readers look at them without a group.

mod group;
mod groups;
mod position;
mod reader;

pub use group::ConsumerGroup;
pub use position::{ResumePosition, StreamPosition};
pub use reader::{KeptMessage, StreamReader};
