//! Names that are known to be valid, in the broker's types.

use ticketrail_broker::{GroupRef, Name, Namespace, QueueRef};
use ticketrail_core::split_group;

pub(crate) fn namespace(namespace: &str) -> Namespace<'_> {
    Namespace::new(namespace).expect("the names are valid")
}

pub(crate) fn name<'a>(namespace: &'a str, name: &'a str) -> Name<'a> {
    Name::new(namespace, name, "name").expect("the names are valid")
}

/// A queue, or a group by its joined name.
pub(crate) fn queue<'a>(namespace: &'a str, name: &'a str) -> QueueRef<'a> {
    let (queue, group) = split_group(name);
    QueueRef::new(namespace, queue, group.unwrap_or_default()).expect("the names are valid")
}

pub(crate) fn group<'a>(namespace: &'a str, stream: &'a str, group: &'a str) -> GroupRef<'a> {
    GroupRef::new(namespace, stream, group).expect("the names are valid")
}
