//! The delivery tags of a channel. They run over all its consumers and gets, while the broker numbers each consumer's deliveries.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::Key;
use crate::exception::{Code, Exception};
use crate::shared::Counted;

/// A delivery that the client has not settled.
pub(crate) struct Unsettled<'a> {
    pub(super) tag: u64,
    pub(super) subscription: Key,
    pub(super) delivery_id: u64,
    /// Empty for a message of a stream.
    pub(super) receipt: Bytes,
    pub(super) redelivered: bool,
    pub(super) _counted: Counted<'a>,
}

#[derive(Default)]
pub(crate) struct Ledger<'a> {
    pub(super) last_tag: u64,
    unsettled: BTreeMap<u64, Unsettled<'a>>,
}

impl<'a> Ledger<'a> {
    pub(crate) fn insert(&mut self, delivery: Unsettled<'a>) {
        self.unsettled.insert(delivery.tag, delivery);
    }

    /// Removes the delivery with this tag. With `multiple`, also all earlier ones, and the tag 0 means all.
    pub(crate) fn take(
        &mut self,
        tag: u64,
        multiple: bool,
        mut each: impl FnMut(Unsettled<'a>),
    ) -> Result<(), Exception> {
        let last = match self.unsettled.remove(&tag) {
            None if !(multiple && tag == 0) => {
                let text = format!(
                    "unknown delivery tag {tag}; settle each delivery once, on the channel that it came on, and not with `no_ack`"
                );
                return Err(Exception::new(Code::PreconditionFailed, text));
            }
            last => last,
        };
        while multiple
            && let Some(first) = self.unsettled.first_entry()
            && (tag == 0 || *first.key() < tag)
        {
            each(first.remove());
        }
        last.into_iter().for_each(each);
        Ok(())
    }
}
