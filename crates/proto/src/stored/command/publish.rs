//! The stored form of `Publish`.

use std::num::{NonZeroU64, NonZeroU128};

use bytes::Bytes;
use ticketrail_core::command::{
    Allowance, ExtraRouting, ProducerSequence, Publish, PublishRequest, PublishRun, RunOptions,
    Taken, Timing,
};
use ticketrail_core::limits::PRIORITY_DEFAULT;
use ticketrail_core::{DeduplicationHash, KeyHash, ProducerId, UserId, WallTime};

use crate::store;
use crate::stored::error::{DecodeError, required};
use crate::stored::parts::{id128, id128_from, message_at, message_at_from};

pub(super) fn publish(publish: &Publish, messages: &[Bytes]) -> store::Publish {
    let (takes, replaces) = match publish.takes {
        None => (None, None),
        Some(Taken::Letter(at)) => (Some(message_at(at)), None),
        Some(Taken::Message(at)) => (None, Some(message_at(at))),
    };
    store::Publish {
        namespace: publish.namespace.clone(),
        producer: publish
            .producer
            .as_ref()
            .map(|producer| store::ProducerSequence {
                producer_id: Some(id128(producer.id.0)),
                epoch: producer.epoch,
                first_sequence: producer.first_sequence,
                digests: producer.digests.clone(),
                former_digests: producer.former_digests.clone(),
                user_id: producer.user.0,
            }),
        atomic: publish.atomic,
        runs: publish.runs.iter().map(publish_run).collect(),
        messages: messages.to_vec(),
        takes,
        replaces,
        request: publish.request.map(request),
        keys: publish
            .keys
            .iter()
            .map(|key| key.map_or(0, |key| key.0.get()))
            .collect(),
        deduplication_ids: deduplication_ids(&publish.deduplication_ids),
        publisher: publish.publisher.0,
    }
}

/// An upper bound of the stored size of a publish's names and lists, without its messages.
pub(super) fn bytes_max(publish: &Publish) -> usize {
    let run = |run: &PublishRun| {
        let extra = run.options.routing.iter();
        let names = extra.flat_map(|extra| extra.more_keys.iter().chain(&extra.delayed_by));
        let names: usize = names.map(|name| 8 + name.len()).sum();
        104 + run.exchange.len() + run.routing_key.len() + names
    };
    let producer = publish.producer.as_ref();
    let digests = producer.map_or(0, |it| it.digests.len() + it.former_digests.len());
    let hashes = 16 * (digests + publish.deduplication_ids.len()) + 8 * publish.keys.len();
    publish.namespace.len() + publish.runs.iter().map(run).sum::<usize>() + hashes
}

pub(super) fn request(request: PublishRequest) -> store::PublishRequest {
    store::PublishRequest {
        id: Some(id128(request.id)),
        digest: request.digest,
    }
}

fn deduplication_ids(ids: &[Option<DeduplicationHash>]) -> Bytes {
    let numbers = ids.iter().map(|id| id.map_or(0, |id| id.0.get()));
    numbers.flat_map(u128::to_be_bytes).collect()
}

fn deduplication_ids_from(packed: &[u8]) -> Result<Vec<Option<DeduplicationHash>>, DecodeError> {
    let (ids, []) = packed.as_chunks() else {
        let field = "Publish.deduplication_ids";
        return Err(DecodeError::OutOfRange { field });
    };
    let id = |bytes: &_| NonZeroU128::new(u128::from_be_bytes(*bytes)).map(DeduplicationHash);
    Ok(ids.iter().map(id).collect())
}

fn publish_run(run: &PublishRun) -> store::PublishRun {
    store::PublishRun {
        exchange: run.exchange.clone(),
        priority: (run.priority != PRIORITY_DEFAULT).then(|| u32::from(run.priority)),
        routing_key: run.routing_key.clone(),
        count: run.count,
        bytes: run.bytes,
        mandatory: run.mandatory,
        ttl_ms: run.timing.ttl_ms,
        delay_ms: run.timing.delay_ms,
        deliver_at_ms: run.timing.deliver_at.map(|time| time.0),
        routing: run.options.routing.as_deref().map(extra_routing),
        skips_full_queues: run.options.skips_full_queues,
        stops_at_quota: run.options.stops_at_quota,
        body_bytes: run.options.body_bytes,
        allowance: match run.options.allowance {
            Allowance::None => store::QuotaAllowance::Unspecified,
            Allowance::HalfIfTemporary => store::QuotaAllowance::HalfIfTemporary,
            Allowance::HalfIfCompacted => store::QuotaAllowance::HalfIfCompacted,
            Allowance::Half => store::QuotaAllowance::Half,
            Allowance::Whole => store::QuotaAllowance::Whole,
        } as i32,
    }
}

pub(super) fn extra_routing(extra: &ExtraRouting) -> store::ExtraRouting {
    store::ExtraRouting {
        more_keys: extra.more_keys.clone(),
        delayed_by: extra.delayed_by.clone(),
        delay_ms: extra.delay_ms,
    }
}

pub(super) fn extra_routing_from(stored: store::ExtraRouting) -> Box<ExtraRouting> {
    Box::new(ExtraRouting {
        more_keys: stored.more_keys,
        delayed_by: stored.delayed_by,
        delay_ms: stored.delay_ms,
    })
}

pub(super) fn publish_from(publish: store::Publish) -> Result<Publish, DecodeError> {
    let producer = publish.producer.map(producer_from).transpose()?;
    let runs = publish.runs.into_iter().map(publish_run_from);
    let request = publish.request.map(request_from).transpose()?;
    let takes = match (publish.takes, publish.replaces) {
        (None, None) => None,
        (Some(at), None) => Some(Taken::Letter(message_at_from(at))),
        (None, Some(at)) => Some(Taken::Message(message_at_from(at))),
        (Some(_), Some(_)) => {
            let field = "Publish.replaces";
            return Err(DecodeError::OutOfRange { field });
        }
    };
    Ok(Publish {
        namespace: publish.namespace,
        producer,
        atomic: publish.atomic,
        runs: runs.collect::<Result<_, _>>()?,
        takes,
        request,
        keys: publish
            .keys
            .into_iter()
            .map(|key| NonZeroU64::new(key).map(KeyHash))
            .collect(),
        deduplication_ids: deduplication_ids_from(&publish.deduplication_ids)?,
        publisher: UserId(publish.publisher),
    })
}

pub(super) fn request_from(request: store::PublishRequest) -> Result<PublishRequest, DecodeError> {
    let id = required(request.id, "PublishRequest.id")?;
    Ok(PublishRequest {
        id: id128_from(id),
        digest: request.digest,
    })
}

fn publish_run_from(run: store::PublishRun) -> Result<PublishRun, DecodeError> {
    let priority = run.priority.map_or(Ok(PRIORITY_DEFAULT), u8::try_from);
    let field = "PublishRun.priority";
    Ok(PublishRun {
        exchange: run.exchange,
        routing_key: run.routing_key,
        priority: priority.map_err(|_| DecodeError::OutOfRange { field })?,
        count: run.count,
        bytes: run.bytes,
        mandatory: run.mandatory,
        timing: Timing {
            ttl_ms: run.ttl_ms,
            delay_ms: run.delay_ms,
            deliver_at: run.deliver_at_ms.map(WallTime),
        },
        options: RunOptions {
            routing: run.routing.map(extra_routing_from),
            skips_full_queues: run.skips_full_queues,
            stops_at_quota: run.stops_at_quota,
            allowance: allowance_from(run.allowance)?,
            body_bytes: run.body_bytes,
        },
    })
}

fn allowance_from(stored: i32) -> Result<Allowance, DecodeError> {
    let field = "PublishRun.allowance";
    let known =
        store::QuotaAllowance::try_from(stored).map_err(|_| DecodeError::OutOfRange { field });
    Ok(match known? {
        store::QuotaAllowance::Unspecified => Allowance::None,
        store::QuotaAllowance::HalfIfTemporary => Allowance::HalfIfTemporary,
        store::QuotaAllowance::HalfIfCompacted => Allowance::HalfIfCompacted,
        store::QuotaAllowance::Half => Allowance::Half,
        store::QuotaAllowance::Whole => Allowance::Whole,
    })
}

fn producer_from(producer: store::ProducerSequence) -> Result<ProducerSequence, DecodeError> {
    let id = required(producer.producer_id, "ProducerSequence.producer_id")?;
    Ok(ProducerSequence {
        id: ProducerId(id128_from(id)),
        epoch: producer.epoch,
        first_sequence: producer.first_sequence,
        digests: producer.digests,
        former_digests: producer.former_digests,
        user: UserId(producer.user_id),
    })
}
