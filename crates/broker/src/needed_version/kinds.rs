//! The state machine version that introduced each enum variant. Give a new variant its own match arm, with an unreleased version and a
//! name that identifies it in errors: ``since(HASH_EXCHANGES, "`settings.type` HASH")``.

use ticketrail_core::command::{
    Among, Claim, ConsumerAction, Deliveries, Holder, JobChange, Keep, ProducerPast, RemovalCause,
    SettleKind,
};
use ticketrail_core::version::{
    CAREFUL_DELIVERY, COMPACTION, DEAD_LETTERS, DEDUPLICATION, DEFERRAL, EXCHANGES, IMPERSONATION,
    KEYS, LASTING_NAMES, LISTS_AND_NAMES, NARROW_RIGHTS, STREAMS, TIMES_AND_LIMITS, TLS_POLICY,
    USERS,
};
use ticketrail_core::{
    DeadLetter, Deduplication, Destination, End, ExchangeType, JobTask, OnKeyFailure, OnReject,
    Overflow, QueueKind, Right, StreamPosition, TlsPolicy,
};
use ticketrail_proto::v1::DeathReason;
use ticketrail_proto::v1::header_value::Value;

use super::needs::{Needs, each, since};

pub(super) const AN_EXCHANGE: Needs = since(EXCHANGES, "an exchange");
pub(super) const A_BINDING: Needs = since(EXCHANGES, "a binding");
pub(super) const A_JOB: Needs = since(DEAD_LETTERS, "work on dead letters");
pub(super) const ENDING_LEASES: Needs = since(DEAD_LETTERS, "the end of somebody's leases");
pub(super) const A_GROUP: Needs = since(STREAMS, "a consumer group");
pub(super) const A_USER: Needs = since(USERS, "a user");
pub(super) const OVER_REDIS: Needs = since(LISTS_AND_NAMES, "a change over the Redis port");

pub(super) fn removal_cause(cause: RemovalCause) -> Needs {
    match cause {
        RemovalCause::Compaction => since(COMPACTION, "compaction"),
        RemovalCause::Retention => since(COMPACTION, "`settings.max_partition_bytes`"),
    }
}

pub(super) fn queue_kind(kind: QueueKind) -> Needs {
    match kind {
        QueueKind::Work => Needs::NOTHING,
        QueueKind::Stream => since(STREAMS, "`settings.kind` STREAM"),
    }
}

pub(super) fn stream_position(position: StreamPosition) -> Needs {
    match position {
        StreamPosition::Earliest | StreamPosition::Latest | StreamPosition::Offset(_) => A_GROUP,
        StreamPosition::From(_) => OVER_REDIS,
    }
}

pub(super) fn end(end: End) -> Needs {
    match end {
        End::Left | End::Right => OVER_REDIS,
    }
}

pub(super) fn keep(keep: Keep) -> Needs {
    match keep {
        Keep::Newest(_) | Keep::From(_) => OVER_REDIS,
    }
}

#[rustfmt::skip]
pub(super) fn consumer_action(action: &ConsumerAction) -> Needs {
    match action {
        ConsumerAction::Join
        | ConsumerAction::Leave
        | ConsumerAction::Read { count: _, acknowledge: _ }
        | ConsumerAction::Reread { from: _, count: _ }
        | ConsumerAction::Claim(Claim {
            among: Among::Messages(_) | Among::From { from: _, count: _ },
            idle_ms_min: _,
            idle_ms: _,
            deliveries: Deliveries::OneMore | Deliveries::Same | Deliveries::Exactly(_),
        }) => OVER_REDIS,
    }
}

pub(super) fn exchange_type(kind: ExchangeType) -> Needs {
    match kind {
        ExchangeType::Direct
        | ExchangeType::Fanout
        | ExchangeType::Topic
        | ExchangeType::Headers => AN_EXCHANGE,
    }
}

pub(super) fn destination(to: &Destination) -> Needs {
    match to {
        Destination::Queue(_) | Destination::Exchange(_) => A_BINDING,
    }
}

pub(super) fn overflow(overflow: Overflow) -> Needs {
    match overflow {
        Overflow::RejectPublish => Needs::NOTHING,
        Overflow::DropHead | Overflow::DeadLetterHead => {
            since(TIMES_AND_LIMITS, "`settings.overflow`")
        }
    }
}

pub(super) fn on_reject(on_reject: OnReject) -> Needs {
    match on_reject {
        OnReject::Drop => Needs::NOTHING,
        OnReject::Park => since(CAREFUL_DELIVERY, "`settings.on_reject`"),
    }
}

pub(super) fn on_key_failure(on_key_failure: OnKeyFailure) -> Needs {
    match on_key_failure {
        OnKeyFailure::GoOn => Needs::NOTHING,
        OnKeyFailure::Hold => since(KEYS, "`settings.on_key_failure`"),
    }
}

pub(super) fn deduplication(deduplication: Deduplication) -> Needs {
    match deduplication {
        Deduplication::Window => Needs::NOTHING,
        Deduplication::UntilDone => since(DEDUPLICATION, "`settings.deduplication`"),
    }
}

pub(super) fn dead_letter_target(target: &DeadLetter) -> Needs {
    let DeadLetter {
        exchange: _,
        routing_key: _,
    } = target;
    since(DEAD_LETTERS, "`settings.dead_letter.exchange`").when(target.to_queue().is_none())
}

pub(crate) fn settlement(kind: SettleKind) -> Needs {
    match kind {
        SettleKind::Ack
        | SettleKind::Nack { delay_ms: _ }
        | SettleKind::Reject
        | SettleKind::Release { delay_ms: 0 }
        | SettleKind::Extend { lease_ms: _ } => Needs::NOTHING,
        SettleKind::DEFER => since(DEFERRAL, "deferring a message"),
        SettleKind::Release { delay_ms: 1.. } => since(LASTING_NAMES, "`delay` of a release"),
    }
}

pub(super) fn job_task(task: &JobTask) -> Needs {
    match task {
        JobTask::Redrive { to } => A_JOB.and(each(to, dead_letter_target)),
        JobTask::Delete | JobTask::Undo { job: _ } => A_JOB,
    }
}

pub(super) fn job_change(change: JobChange) -> Needs {
    match change {
        JobChange::Pause | JobChange::Resume | JobChange::Cancel => A_JOB,
    }
}

/// The version that a death reason needs in the filter of a job.
pub(super) fn death_reason(reason: DeathReason) -> Needs {
    match reason {
        DeathReason::Unspecified
        | DeathReason::Rejected
        | DeathReason::Expired
        | DeathReason::MaxDeliveries
        | DeathReason::MaxLength => A_JOB,
    }
}

/// The version that a header value needs in a filter or a binding. Published messages are not decoded here, so a new kind of value needs a
/// separate check for them.
pub(super) fn header_value(value: &Value) -> Needs {
    match value {
        Value::Text(_)
        | Value::Integer(_)
        | Value::Real(_)
        | Value::Boolean(_)
        | Value::Bytes(_)
        | Value::Time(_) => Needs::NOTHING,
    }
}

pub(super) fn holder(holder: &Holder) -> Needs {
    match holder {
        Holder::Session(_) | Holder::Attempt(_) => ENDING_LEASES,
    }
}

pub(super) fn producer_past(past: ProducerPast) -> Needs {
    match past {
        ProducerPast::New | ProducerPast::Known => since(LASTING_NAMES, "`expected`"),
    }
}

pub(super) fn tls_policy(policy: TlsPolicy) -> Needs {
    match policy {
        TlsPolicy::AllowPlain | TlsPolicy::RequireForClients | TlsPolicy::Require => {
            since(TLS_POLICY, "a TLS policy")
        }
    }
}

pub(super) fn right(right: Right) -> Needs {
    match right {
        Right::Watch
        | Right::Publish
        | Right::Consume
        | Right::Peek
        | Right::Configure
        | Right::Operate
        | Right::Admin => A_USER,
        Right::Redrive => since(NARROW_RIGHTS, "the permission `redrive`"),
        Right::Pause => since(NARROW_RIGHTS, "the permission `pause`"),
        Right::Backup => since(NARROW_RIGHTS, "the permission `backup`"),
        Right::Audit => since(NARROW_RIGHTS, "the permission `audit`"),
        Right::Impersonate => since(IMPERSONATION, "the permission `impersonate`"),
    }
}
