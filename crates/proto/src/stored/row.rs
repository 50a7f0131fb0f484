//! Encodes and decodes the value of each key-value row in a checkpoint.

use std::sync::Arc;

use prost::Message as _;
use ticketrail_core::row::{
    BindingRow, ExchangeRow, Expendable, Landmark, MetaRow, NamespaceRow, NodeRow, ParkedRow,
    ProducerRow, QueueRow, Remembered, Reprieve, RouteTarget, Row,
};
use ticketrail_core::{
    Ancestor, DiskId, ExchangeId, Fence, JobId, LeaseTime, MessageId, Offset, ProducerId, QueueId,
    Quota, SequenceLosses, SessionId, UserId, WallTime,
};

use super::error::{DecodeError, required};
use super::exchange::{exchange_type, exchange_type_from, rule, rule_from};
use super::job::{job, job_from};
use super::labels::{labels, labels_from};
use super::parts::{end, end_from, id128, id128_from};
use super::row_columns::{runs, runs_from, spans, spans_from};
use super::row_consumers::{attempt, attempt_from, lease, lease_from, session, session_from};
use super::row_deduplication::{until_done_ids, until_done_ids_from, window_ids, window_ids_from};
use super::row_parts::{
    allowance, allowance_from, counters, counters_from, cursor, cursor_from, history, history_from,
    reason, reason_from, stream, stream_from,
};
use super::row_requests::{requests, requests_from, transactions, transactions_from};
use super::row_statuses::{statuses, statuses_from};
use super::schedule::{schedule, schedule_from};
use super::tls::{tls_rule, tls_rule_from};
use super::users::{audit, audit_from, user, user_from};
use super::{membership, partitions};
use crate::store;
use crate::store::binding_row::To;
use crate::store::row::Kind;

/// The id of the first exchange that is created.
const FIRST_EXCHANGE: ExchangeId = ExchangeId(1);
/// The number that the first job gets.
const FIRST_JOB: JobId = JobId(1);

/// Encodes a row.
#[must_use]
pub fn encode_row(row: &Row) -> Vec<u8> {
    let kind = match row {
        Row::Meta(row) => Kind::Meta(meta(row)),
        Row::Namespace(row) => Kind::Namespace(store::NamespaceRow {
            created_at_ms: row.created_at.map(|time| time.0),
            max_queues: row.quota.max_queues,
            max_bytes: row.quota.max_bytes,
            max_routes: row.quota.max_routes,
            excess_bytes: row.excess_bytes,
        }),
        Row::Producer(row) => Kind::Producer(producer(row)),
        Row::ProducerChunk(messages) => {
            let messages = messages.iter().map(|message| store::RememberedMessage {
                digest: message.digest,
                message_id: message.message_id.0,
            });
            Kind::ProducerChunk(store::ProducerChunkRow {
                messages: messages.collect(),
            })
        }
        Row::Queue(row) => Kind::Queue(queue(row)),
        Row::Session(row) => Kind::Session(session(row)),
        Row::Lease(row) => Kind::Lease(lease(row)),
        Row::Parked(row) => Kind::Parked(store::ParkedRow {
            reason: reason(row.reason) as i32,
            at_ms: row.at.0,
            is_unrouted: (row.expendable != Expendable::No)
                .then_some(row.expendable == Expendable::Yes),
        }),
        Row::Deaths(row) => Kind::Deaths(history(row)),
        Row::Attempt(row) => Kind::Attempt(attempt(row)),
        Row::Runs(all) => Kind::Runs(runs(all)),
        Row::Spans(all) => Kind::Spans(spans(all)),
        Row::Exchange(row) => Kind::Exchange(exchange(row)),
        Row::Binding(row) => Kind::Binding(binding(row)),
        Row::Job(row) => Kind::Job(job(row)),
        Row::Requests(all) => Kind::Requests(requests(all.iter())),
        Row::Transactions(all) => Kind::Transactions(transactions(all)),
        Row::WindowIds(all) => Kind::WindowIds(window_ids(all)),
        Row::UntilDoneIds(all) => Kind::UntilDoneIds(until_done_ids(all)),
        Row::Labels(all) => Kind::Labels(store::LabelsRow {
            labels: labels(all),
        }),
        Row::Reason(text) => Kind::Reason(store::ReasonRow { text: text.clone() }),
        Row::TlsRule(rule) => Kind::TlsRule(tls_rule(rule)),
        Row::User(row) => Kind::User(user(row)),
        Row::Audit(row) => Kind::Audit(audit(row)),
        Row::Statuses(all) => Kind::Statuses(statuses(all)),
        Row::Schedule(row) => Kind::Schedule(schedule(row)),
        Row::Pieces(row) => Kind::Pieces(partitions::pieces(row)),
        &Row::PartitionStart(offset) => Kind::PartitionStart(store::PartitionStartRow { offset }),
        Row::Sequence(row) => Kind::Sequence(partitions::sequence(row)),
        Row::Position(row) => Kind::Position(membership::position(row)),
        Row::Membership(row) => Kind::Membership(membership::membership(row)),
        Row::Member(row) => Kind::Member(membership::member(row)),
        Row::Node(row) => Kind::Node(store::NodeRow {
            disk_id: Some(id128(row.disk.0)),
            retired: row.retired,
        }),
    };
    store::Row { kind: Some(kind) }.encode_to_vec()
}

fn meta(row: &MetaRow) -> store::MetaRow {
    let ancestor = |it: &Ancestor| store::Ancestor {
        cluster_id: Some(id128(it.cluster_id)),
        next_message_id: it.next_message_id.0,
        until_ms: it.until.0,
        next_epoch: it.next_epoch,
    };
    store::MetaRow {
        applied_index: row.applied_index,
        lease_now_ms: row.lease_now.0,
        wall_now_ms: row.wall_now.0,
        digest: row.digest,
        version: row.version,
        bootstrap: row
            .bootstrap
            .map(|(cluster_id, hash_seed)| store::Bootstrap {
                cluster_id: Some(id128(cluster_id)),
                hash_seed,
            }),
        next_queue_id: row.next_queue.0,
        next_message_id: row.next_message_id.0,
        unroutable: row.unroutable,
        // Store the initial ids as 0 (absent), so that the bytes match those of release 0.1.0, which had no exchanges or jobs.
        next_exchange_id: match row.next_exchange {
            FIRST_EXCHANGE => 0,
            next => next.0,
        },
        next_job_id: match row.next_job {
            FIRST_JOB => 0,
            next => next.0,
        },
        reprieve: row.reprieve.map(|reprieve| store::Reprieve {
            stored_from_ms: reprieve.stored_from.0,
            until_ms: reprieve.until.0,
        }),
        last_user_id: row.last_user.0,
        ancestors: row.ancestors.iter().map(ancestor).collect(),
        sequences_forgotten_through_ms: row.sequence_losses.forgotten_through.map(|it| it.0),
        stream_deleted_at_ms: row.sequence_losses.stream_deleted_at.map(|it| it.0),
    }
}

fn exchange(row: &ExchangeRow) -> store::ExchangeRow {
    store::ExchangeRow {
        namespace: row.namespace.clone(),
        name: row.name.clone(),
        r#type: exchange_type(row.kind) as i32,
        alternate_id: row.alternate.map(|id| id.0),
        alternate_name: row.alternate_name.clone(),
        auto_delete: row.auto_delete,
        rabbitmq_rules: row.rabbitmq_rules,
        next_binding: row.next_binding,
        unroutable: row.unroutable,
        created_at_ms: row.created_at.map(|time| time.0),
    }
}

fn binding(row: &BindingRow) -> store::BindingRow {
    store::BindingRow {
        to: Some(match row.to {
            RouteTarget::Queue(id) => To::QueueId(id.0),
            RouteTarget::Exchange(id) => To::ExchangeId(id.0),
        }),
        rule: Some(rule(&row.rule)),
    }
}

fn producer(row: &ProducerRow) -> store::ProducerRow {
    let openers = row
        .openers
        .iter()
        .map(|(fresh_id, epoch)| store::ProducerOpener {
            fresh_id: Some(id128(fresh_id.0)),
            epoch: *epoch,
        });
    store::ProducerRow {
        namespace: row.namespace.clone(),
        name: row.name.clone(),
        epoch: row.epoch,
        openers: openers.collect(),
        last_sequence: row.last_sequence,
        first_remembered: row.first_remembered,
        used_at_ms: row.used_at.0,
        landmarks: row.landmarks.iter().map(landmark).collect(),
        rests: row.rests,
        user_id: row.user.0,
    }
}

fn landmark(landmark: &Landmark) -> store::Landmark {
    store::Landmark {
        sequence: landmark.sequence,
        digest: landmark.digest,
    }
}

fn queue(row: &QueueRow) -> store::QueueRow {
    store::QueueRow {
        namespace: row.namespace.clone(),
        name: row.name.clone(),
        revision: row.revision,
        settings: Some((&row.settings).into()),
        declarations: row.declarations.iter().map(Into::into).collect(),
        counters: Some(counters(&row.counters)),
        next_offset: row.next_offset.0,
        next_fence: row.next_fence.0,
        next_turn: row.next_turn,
        next_attempt: row.next_attempt,
        created_at_ms: row.created_at.map(|time| time.0),
        alone_next: row.alone_next,
        is_handing_out: row.is_handing_out,
        kept_free_until_ms: row.kept_free_until.map(|time| time.0),
        active_session: row.active.map(|session| id128(session.0)),
        allowance: row.allowance.map(allowance),
        exclusive_session: row.exclusive.map(|session| id128(session.0)),
        unused_at_ms: row.unused_at.map(|time| time.0),
        abandoned_at_ms: row.abandoned_at.map(|time| time.0),
        entrance: end(row.entrance),
        expires: row.expires,
        last_delayed_with_key: row.last_delayed_with_key.map(|offset| offset.0),
        stream: row.stream.map(stream),
        cursor: row.cursor.map(cursor),
    }
}

/// Decodes a row.
///
/// # Errors
/// When the bytes are not a row that this program knows.
pub fn decode_row(bytes: &[u8]) -> Result<Row, DecodeError> {
    let row = store::Row::decode(bytes).map_err(DecodeError::malformed("Row"))?;
    Ok(match required(row.kind, "Row.kind")? {
        Kind::Meta(row) => Row::Meta(meta_from(row)?),
        Kind::Namespace(row) => Row::Namespace(NamespaceRow {
            created_at: row.created_at_ms.map(WallTime),
            quota: Quota {
                max_queues: row.max_queues,
                max_bytes: row.max_bytes,
                max_routes: row.max_routes,
            },
            excess_bytes: row.excess_bytes,
        }),
        Kind::Producer(row) => Row::Producer(producer_from(row)?),
        Kind::ProducerChunk(row) => {
            let messages = row.messages.into_iter().map(|message| Remembered {
                digest: message.digest,
                message_id: MessageId(message.message_id),
            });
            Row::ProducerChunk(messages.collect())
        }
        Kind::Queue(row) => Row::Queue(Box::new(queue_from(row)?)),
        Kind::Session(row) => Row::Session(session_from(row)?),
        Kind::Lease(row) => Row::Lease(lease_from(row)),
        Kind::Parked(row) => Row::Parked(ParkedRow {
            reason: reason_from(row.reason)?,
            at: WallTime(row.at_ms),
            expendable: match row.is_unrouted {
                None => Expendable::No,
                Some(false) => Expendable::IfUnrouted,
                Some(true) => Expendable::Yes,
            },
        }),
        Kind::Deaths(row) => Row::Deaths(history_from(row)?),
        Kind::Attempt(row) => Row::Attempt(attempt_from(row)?),
        Kind::Runs(row) => Row::Runs(runs_from(&row)?),
        Kind::Spans(row) => Row::Spans(spans_from(&row)?),
        Kind::Labels(row) => Row::Labels(labels_from(&row.labels)),
        Kind::Reason(row) => Row::Reason(row.text),
        Kind::Exchange(row) => Row::Exchange(ExchangeRow {
            namespace: row.namespace,
            name: row.name,
            kind: exchange_type_from(row.r#type)?,
            alternate: row.alternate_id.map(ExchangeId),
            alternate_name: row.alternate_name,
            auto_delete: row.auto_delete,
            rabbitmq_rules: row.rabbitmq_rules,
            next_binding: row.next_binding,
            unroutable: row.unroutable,
            created_at: row.created_at_ms.map(WallTime),
        }),
        Kind::Binding(row) => Row::Binding(BindingRow {
            to: match required(row.to, "BindingRow.to")? {
                To::QueueId(id) => RouteTarget::Queue(QueueId(id)),
                To::ExchangeId(id) => RouteTarget::Exchange(ExchangeId(id)),
            },
            rule: rule_from(required(row.rule, "BindingRow.rule")?),
        }),
        Kind::Job(row) => Row::Job(Box::new(job_from(row)?)),
        Kind::Requests(row) => Row::Requests(requests_from(&row)?),
        Kind::Transactions(row) => Row::Transactions(transactions_from(row)?),
        Kind::WindowIds(row) => Row::WindowIds(window_ids_from(&row)?),
        Kind::UntilDoneIds(row) => Row::UntilDoneIds(until_done_ids_from(&row)?),
        Kind::TlsRule(row) => Row::TlsRule(tls_rule_from(row)?),
        Kind::User(row) => Row::User(Arc::new(user_from(row)?)),
        Kind::Audit(row) => Row::Audit(Box::new(audit_from(row)?)),
        Kind::Statuses(row) => Row::Statuses(statuses_from(row)?),
        Kind::Schedule(row) => Row::Schedule(Box::new(schedule_from(row)?)),
        Kind::Pieces(row) => Row::Pieces(partitions::pieces_from(&row)?),
        Kind::PartitionStart(row) => Row::PartitionStart(row.offset),
        Kind::Sequence(row) => Row::Sequence(partitions::sequence_from(&row)),
        Kind::Position(row) => Row::Position(membership::position_from(row)),
        Kind::Membership(row) => Row::Membership(membership::membership_from(row)?),
        Kind::Member(row) => Row::Member(membership::member_from(row)?),
        Kind::Node(row) => Row::Node(NodeRow {
            disk: DiskId(id128_from(required(row.disk_id, "NodeRow.disk_id")?)),
            retired: row.retired,
        }),
    })
}

fn meta_from(row: store::MetaRow) -> Result<MetaRow, DecodeError> {
    let bootstrap = row.bootstrap.map(|bootstrap| {
        let cluster_id = required(bootstrap.cluster_id, "Bootstrap.cluster_id")?;
        Ok((id128_from(cluster_id), bootstrap.hash_seed))
    });
    let ancestors = row.ancestors.into_iter().map(|it| {
        Ok(Ancestor {
            cluster_id: id128_from(required(it.cluster_id, "Ancestor.cluster_id")?),
            next_message_id: MessageId(it.next_message_id),
            until: WallTime(it.until_ms),
            next_epoch: it.next_epoch,
        })
    });
    Ok(MetaRow {
        applied_index: row.applied_index,
        lease_now: LeaseTime(row.lease_now_ms),
        wall_now: WallTime(row.wall_now_ms),
        digest: row.digest,
        version: row.version,
        bootstrap: bootstrap.transpose()?,
        next_queue: QueueId(row.next_queue_id),
        next_exchange: ExchangeId(row.next_exchange_id).max(FIRST_EXCHANGE),
        next_job: JobId(row.next_job_id).max(FIRST_JOB),
        next_message_id: MessageId(row.next_message_id),
        unroutable: row.unroutable,
        reprieve: row.reprieve.map(|reprieve| Reprieve {
            stored_from: WallTime(reprieve.stored_from_ms),
            until: WallTime(reprieve.until_ms),
        }),
        last_user: UserId(row.last_user_id),
        ancestors: ancestors.collect::<Result<_, DecodeError>>()?,
        sequence_losses: SequenceLosses {
            forgotten_through: row.sequences_forgotten_through_ms.map(WallTime),
            stream_deleted_at: row.stream_deleted_at_ms.map(WallTime),
        },
    })
}

fn producer_from(row: store::ProducerRow) -> Result<ProducerRow, DecodeError> {
    let openers = row.openers.into_iter().map(|opener| {
        let fresh_id = required(opener.fresh_id, "ProducerOpener.fresh_id")?;
        Ok((ProducerId(id128_from(fresh_id)), opener.epoch))
    });
    Ok(ProducerRow {
        namespace: row.namespace,
        name: row.name,
        epoch: row.epoch,
        openers: openers.collect::<Result<_, _>>()?,
        last_sequence: row.last_sequence,
        first_remembered: row.first_remembered,
        used_at: WallTime(row.used_at_ms),
        landmarks: row.landmarks.iter().map(landmark_from).collect(),
        rests: row.rests,
        user: UserId(row.user_id),
    })
}

fn landmark_from(landmark: &store::Landmark) -> Landmark {
    Landmark {
        sequence: landmark.sequence,
        digest: landmark.digest,
    }
}

fn queue_from(row: store::QueueRow) -> Result<QueueRow, DecodeError> {
    let declarations = row.declarations.into_iter().map(TryInto::try_into);
    Ok(QueueRow {
        namespace: row.namespace,
        name: row.name,
        revision: row.revision,
        settings: required(row.settings, "QueueRow.settings")?.try_into()?,
        declarations: declarations.collect::<Result<_, _>>()?,
        counters: counters_from(&required(row.counters, "QueueRow.counters")?),
        next_offset: Offset(row.next_offset),
        next_fence: Fence(row.next_fence),
        next_turn: row.next_turn,
        next_attempt: row.next_attempt,
        alone_next: row.alone_next,
        is_handing_out: row.is_handing_out,
        kept_free_until: row.kept_free_until_ms.map(LeaseTime),
        active: row
            .active_session
            .map(|session| SessionId(id128_from(session))),
        allowance: row.allowance.map(allowance_from),
        created_at: row.created_at_ms.map(WallTime),
        exclusive: row
            .exclusive_session
            .map(|session| SessionId(id128_from(session))),
        unused_at: row.unused_at_ms.map(LeaseTime),
        abandoned_at: row.abandoned_at_ms.map(LeaseTime),
        entrance: end_from(row.entrance, "QueueRow.entrance")?,
        expires: row.expires,
        last_delayed_with_key: row.last_delayed_with_key.map(Offset),
        stream: row.stream.map(stream_from),
        cursor: row.cursor.map(cursor_from),
    })
}
