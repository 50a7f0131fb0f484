//! Commands on dead letters, and on individually selected messages.

use ticketrail_core::command::{
    AdvanceJob, CancelDelayed, ChangeJob, EndLeases, ExtraRouting, ForwardDeadLetters, Holder,
    JobChange, Letter, MessageRef, RemoveMessages, RetimeMessages, StartJob,
};

use super::publish::{extra_routing, extra_routing_from};
use crate::store;
use crate::stored::field::{Decoded, Field, convert};

convert! {
    struct ForwardDeadLetters => store::ForwardDeadLetters { letters }
    struct Letter => store::Letter { at, routing_key, headers, fields, routing, ttl_ms }
    struct StartJob => store::StartJob { namespace, queue, task, filter, rate }
    struct AdvanceJob => store::AdvanceJob { job => job_id, from, to, letters }
    struct ChangeJob => store::ChangeJob { namespace, job => job_id, change }

    struct CancelDelayed => store::CancelDelayed { namespace, queue, messages => message_ids }
    struct EndLeases => store::EndLeases { namespace, queue, holder }
    struct RemoveMessages => store::RemoveMessages { namespace, queue, messages, to_queue }
    struct MessageRef => store::MessageRef { offset, message => message_id }
    struct RetimeMessages => store::RetimeMessages {
        namespace, queue, first => first_offset, count, raised_from_ms,
    }
}
convert! { enum JobChange => store::JobChange { Pause, Resume, Cancel } }
convert! { oneof Holder => store::end_leases::Holder { Session, Attempt } }

impl Field<store::LetterHeader> for (String, Vec<u8>) {
    fn to_stored(&self) -> store::LetterHeader {
        let (key, value) = (self.0.clone(), self.1.to_stored());
        store::LetterHeader { key, value }
    }

    fn from_stored(stored: store::LetterHeader, _: &'static str) -> Decoded<Self> {
        Ok((stored.key, stored.value.to_vec()))
    }
}

impl Field<store::ExtraRouting> for ExtraRouting {
    fn to_stored(&self) -> store::ExtraRouting {
        extra_routing(self)
    }

    fn from_stored(stored: store::ExtraRouting, _: &'static str) -> Decoded<Self> {
        Ok(*extra_routing_from(stored))
    }
}
