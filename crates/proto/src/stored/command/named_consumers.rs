//! The commands of consumers that have a name and no connection.

use ticketrail_core::TimedOffset;
use ticketrail_core::command::{
    AcknowledgePending, Among, AsConsumer, Claim, ConsumerAction, Deliveries,
};

use crate::store::{self, as_consumer::Action, claim};
use crate::stored::error::{DecodeError, required};

pub(super) fn act(c: &AsConsumer) -> store::AsConsumer {
    store::AsConsumer {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        group: c.group.clone(),
        consumer: c.consumer.clone(),
        action: Some(match c.action {
            ConsumerAction::Join => Action::Join(true),
            ConsumerAction::Leave => Action::Leave(true),
            ConsumerAction::Read { count, acknowledge } => match acknowledge {
                false => Action::Read(count),
                true => Action::ReadAndAcknowledge(count),
            },
            ConsumerAction::Reread { from, count } => Action::Reread(range(from, count)),
            ConsumerAction::Claim(ref it) => Action::Claim(claim(it)),
        }),
    }
}

pub(super) fn act_from(c: store::AsConsumer) -> Result<AsConsumer, DecodeError> {
    let field = "AsConsumer.action";
    let read = |count, acknowledge| ConsumerAction::Read { count, acknowledge };
    Ok(AsConsumer {
        namespace: c.namespace,
        stream: c.stream,
        group: c.group,
        consumer: c.consumer,
        action: match required(c.action, field)? {
            Action::Join(true) => ConsumerAction::Join,
            Action::Leave(true) => ConsumerAction::Leave,
            Action::Join(false) | Action::Leave(false) => {
                return Err(DecodeError::OutOfRange { field });
            }
            Action::Read(count) => read(count, false),
            Action::ReadAndAcknowledge(count) => read(count, true),
            Action::Reread(range) => {
                let (from, count) = range_from(range)?;
                ConsumerAction::Reread { from, count }
            }
            Action::Claim(claim) => ConsumerAction::Claim(claim_from(claim)?),
        },
    })
}

pub(super) fn acknowledge(c: &AcknowledgePending) -> store::AcknowledgePending {
    store::AcknowledgePending {
        namespace: c.namespace.clone(),
        stream: c.stream.clone(),
        group: c.group.clone(),
        messages: c.messages.iter().copied().map(Into::into).collect(),
    }
}

pub(super) fn acknowledge_from(c: store::AcknowledgePending) -> AcknowledgePending {
    AcknowledgePending {
        namespace: c.namespace,
        stream: c.stream,
        group: c.group,
        messages: c.messages.into_iter().map(Into::into).collect(),
    }
}

fn claim(claim: &Claim) -> store::Claim {
    let (messages, range) = match &claim.among {
        Among::Messages(messages) => (&messages[..], None),
        Among::From { from, count } => (&[][..], Some(range(*from, *count))),
    };
    store::Claim {
        messages: messages.iter().copied().map(Into::into).collect(),
        range,
        idle_ms_min: claim.idle_ms_min,
        idle_ms: claim.idle_ms,
        deliveries: match claim.deliveries {
            Deliveries::OneMore => None,
            Deliveries::Same => Some(claim::Deliveries::Same(true)),
            Deliveries::Exactly(count) => Some(claim::Deliveries::Exactly(count)),
        },
    }
}

fn claim_from(claim: store::Claim) -> Result<Claim, DecodeError> {
    Ok(Claim {
        among: match claim.range.map(range_from).transpose()? {
            Some((from, count)) => Among::From { from, count },
            None => Among::Messages(claim.messages.into_iter().map(Into::into).collect()),
        },
        idle_ms_min: claim.idle_ms_min,
        idle_ms: claim.idle_ms,
        deliveries: match claim.deliveries {
            None => Deliveries::OneMore,
            Some(claim::Deliveries::Same(true)) => Deliveries::Same,
            Some(claim::Deliveries::Exactly(count)) => Deliveries::Exactly(count),
            Some(claim::Deliveries::Same(false)) => {
                let field = "Claim.same";
                return Err(DecodeError::OutOfRange { field });
            }
        },
    })
}

fn range(from: TimedOffset, count: u32) -> store::PendingRange {
    let from = Some(from.into());
    store::PendingRange { from, count }
}

fn range_from(range: store::PendingRange) -> Result<(TimedOffset, u32), DecodeError> {
    let from = required(range.from, "PendingRange.from")?;
    Ok((from.into(), range.count))
}
