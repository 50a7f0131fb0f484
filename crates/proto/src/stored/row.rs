//! Encodes and decodes the value of each key-value row in a checkpoint.

use prost::Message as _;
use ticketrail_core::row::{
    Expendable, Landmark, MetaRow, NamespaceRow, NodeRow, ParkedRow, ProducerRow, QueueRow,
    Remembered, Reprieve, Row,
};
use ticketrail_core::{
    Ancestor, ExchangeId, JobId, LeaseTime, MessageId, ProducerId, QueueId, Quota, SequenceLosses,
    UserId, WallTime,
};

use super::error::{DecodeError, required};
use super::field::{Decoded, Field, convert, from_message};
use super::labels::{labels, labels_from};
use super::partitions;
use super::parts::{id128, id128_from};
use super::row_columns::{runs, runs_from, spans, spans_from};
use super::row_consumers::{lease, lease_from, session, session_from};
use super::row_deduplication::{until_done_ids, until_done_ids_from, window_ids, window_ids_from};
use super::row_parts::{reason, reason_from};
use super::row_requests::{requests, requests_from, transactions, transactions_from};
use super::row_statuses::{statuses, statuses_from};
use crate::store;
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
            max_deduplication_ids: row.quota.max_deduplication_ids,
            excess_bytes: row.excess_bytes,
        }),
        Row::Producer(row) => Kind::Producer(row.to_stored()),
        Row::ProducerChunk(messages) => Kind::ProducerChunk(store::ProducerChunkRow {
            messages: messages.to_stored(),
        }),
        Row::Queue(row) => Kind::Queue(row.to_stored()),
        Row::Session(row) => Kind::Session(session(row)),
        Row::Lease(row) => Kind::Lease(lease(row)),
        Row::Parked(row) => Kind::Parked(store::ParkedRow {
            reason: reason(row.reason) as i32,
            at_ms: row.at.0,
            is_unrouted: (row.expendable != Expendable::No)
                .then_some(row.expendable == Expendable::Yes),
        }),
        Row::Deaths(row) => Kind::Deaths(row.to_stored()),
        Row::Attempt(row) => Kind::Attempt(row.to_stored()),
        Row::Runs(all) => Kind::Runs(runs(all)),
        Row::Spans(all) => Kind::Spans(spans(all)),
        Row::Exchange(row) => Kind::Exchange(row.to_stored()),
        Row::Binding(row) => Kind::Binding(row.to_stored()),
        Row::Job(row) => Kind::Job(row.to_stored()),
        Row::Requests(all) => Kind::Requests(requests(all.iter())),
        Row::Transactions(all) => Kind::Transactions(transactions(all)),
        Row::WindowIds(all) => Kind::WindowIds(window_ids(all)),
        Row::UntilDoneIds(all) => Kind::UntilDoneIds(until_done_ids(all)),
        Row::Labels(all) => Kind::Labels(store::LabelsRow {
            labels: labels(all),
        }),
        Row::Reason(text) => Kind::Reason(store::ReasonRow { text: text.clone() }),
        Row::TlsRule(row) => Kind::TlsRule(row.to_stored()),
        Row::User(row) => Kind::User(row.to_stored()),
        Row::Audit(row) => Kind::Audit(row.to_stored()),
        Row::Statuses(all) => Kind::Statuses(statuses(all)),
        Row::Schedule(row) => Kind::Schedule(row.to_stored()),
        Row::Pieces(row) => Kind::Pieces(partitions::pieces(row)),
        &Row::PartitionStart(offset) => Kind::PartitionStart(store::PartitionStartRow { offset }),
        Row::Sequence(row) => Kind::Sequence(row.to_stored()),
        Row::Position(row) => Kind::Position(row.to_stored()),
        Row::Membership(row) => Kind::Membership(row.to_stored()),
        Row::Member(row) => Kind::Member(row.to_stored()),
        Row::Policies(row) => Kind::Policies(row.to_stored()),
        Row::Transactional(row) => Kind::Transactional(row.to_stored()),
        Row::Catalog(row) => Kind::Catalog(row.to_stored()),
        Row::Placement(row) => Kind::Placement(row.to_stored()),
        Row::Archive(row) => Kind::Archive(row.to_stored()),
        Row::Pack(row) => Kind::Pack(row.to_stored()),
        Row::Point(row) => Kind::Point(row.to_stored()),
        Row::Retired(row) => Kind::Retired(row.to_stored()),
        Row::Page(row) => Kind::Page(row.to_stored()),
        Row::Node(row) => Kind::Node(row.to_stored()),
    };
    store::Row { kind: Some(kind) }.encode_to_vec()
}

fn meta(row: &MetaRow) -> store::MetaRow {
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
        reprieve: row.reprieve.to_stored(),
        last_user_id: row.last_user.0,
        ancestors: row.ancestors.to_stored(),
        sequences_forgotten_through_ms: row.sequence_losses.forgotten_through.map(|it| it.0),
        stream_deleted_at_ms: row.sequence_losses.stream_deleted_at.map(|it| it.0),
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
                max_deduplication_ids: row.max_deduplication_ids,
            },
            excess_bytes: row.excess_bytes,
        }),
        Kind::Producer(row) => Row::Producer(from_message(row)?),
        Kind::ProducerChunk(row) => Row::ProducerChunk(Field::from_stored(
            row.messages,
            "ProducerChunkRow.messages",
        )?),
        Kind::Queue(row) => Row::Queue(from_message(row)?),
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
        Kind::Deaths(row) => Row::Deaths(from_message(row)?),
        Kind::Attempt(row) => Row::Attempt(from_message(row)?),
        Kind::Runs(row) => Row::Runs(runs_from(&row)?),
        Kind::Spans(row) => Row::Spans(spans_from(&row)?),
        Kind::Labels(row) => Row::Labels(labels_from(&row.labels)),
        Kind::Reason(row) => Row::Reason(row.text),
        Kind::Exchange(row) => Row::Exchange(from_message(row)?),
        Kind::Binding(row) => Row::Binding(from_message(row)?),
        Kind::Job(row) => Row::Job(from_message(row)?),
        Kind::Requests(row) => Row::Requests(requests_from(&row)?),
        Kind::Transactions(row) => Row::Transactions(transactions_from(row)?),
        Kind::WindowIds(row) => Row::WindowIds(window_ids_from(&row)?),
        Kind::UntilDoneIds(row) => Row::UntilDoneIds(until_done_ids_from(&row)?),
        Kind::TlsRule(row) => Row::TlsRule(from_message(row)?),
        Kind::User(row) => Row::User(from_message(row)?),
        Kind::Audit(row) => Row::Audit(from_message(row)?),
        Kind::Statuses(row) => Row::Statuses(statuses_from(row)?),
        Kind::Schedule(row) => Row::Schedule(from_message(row)?),
        Kind::Pieces(row) => Row::Pieces(partitions::pieces_from(&row)?),
        Kind::PartitionStart(row) => Row::PartitionStart(row.offset),
        Kind::Sequence(row) => Row::Sequence(from_message(row)?),
        Kind::Position(row) => Row::Position(from_message(row)?),
        Kind::Membership(row) => Row::Membership(from_message(row)?),
        Kind::Member(row) => Row::Member(from_message(row)?),
        Kind::Policies(row) => Row::Policies(from_message(row)?),
        Kind::Transactional(row) => Row::Transactional(from_message(row)?),
        Kind::Catalog(row) => Row::Catalog(from_message(row)?),
        Kind::Placement(row) => Row::Placement(from_message(row)?),
        Kind::Archive(row) => Row::Archive(from_message(row)?),
        Kind::Pack(row) => Row::Pack(from_message(row)?),
        Kind::Point(row) => Row::Point(from_message(row)?),
        Kind::Retired(row) => Row::Retired(from_message(row)?),
        Kind::Page(row) => Row::Page(from_message(row)?),
        Kind::Node(row) => Row::Node(from_message(row)?),
    })
}

fn meta_from(row: store::MetaRow) -> Result<MetaRow, DecodeError> {
    let bootstrap = row.bootstrap.map(|bootstrap| {
        let cluster_id = required(bootstrap.cluster_id, "Bootstrap.cluster_id")?;
        Ok((id128_from(cluster_id), bootstrap.hash_seed))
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
        reprieve: Field::from_stored(row.reprieve, "MetaRow.reprieve")?,
        last_user: UserId(row.last_user_id),
        ancestors: Field::from_stored(row.ancestors, "MetaRow.ancestors")?,
        sequence_losses: SequenceLosses {
            forgotten_through: row.sequences_forgotten_through_ms.map(WallTime),
            stream_deleted_at: row.stream_deleted_at_ms.map(WallTime),
        },
    })
}

convert! {
    struct Ancestor => store::Ancestor {
        cluster_id, next_message_id, until => until_ms, next_epoch,
    }
    struct Reprieve => store::Reprieve { stored_from => stored_from_ms, until => until_ms }
    struct NodeRow => store::NodeRow { disk => disk_id, retired }
    struct QueueRow => store::QueueRow {
        namespace, name, revision, settings, declarations, counters, next_offset, next_fence,
        next_turn, next_attempt, alone_next, is_handing_out, allowance, entrance, expires,
        last_delayed_with_key, stream, cursor, policy,
        active => active_session,
        exclusive => exclusive_session,
        created_at => created_at_ms,
        kept_free_until => kept_free_until_ms,
        unused_at => unused_at_ms,
        abandoned_at => abandoned_at_ms,
    }
    struct ProducerRow => store::ProducerRow {
        namespace, name, epoch, openers, last_sequence, first_remembered, used_at => used_at_ms,
        landmarks, rests, user => user_id,
    }
    struct Landmark => store::Landmark { sequence, digest }
    struct Remembered => store::RememberedMessage { digest, message_id }
}

impl Field<store::ProducerOpener> for (ProducerId, u32) {
    fn to_stored(&self) -> store::ProducerOpener {
        let (fresh_id, epoch) = (self.0.to_stored(), self.1);
        store::ProducerOpener { fresh_id, epoch }
    }

    fn from_stored(stored: store::ProducerOpener, _: &'static str) -> Decoded<Self> {
        let fresh_id = Field::from_stored(stored.fresh_id, "ProducerOpener.fresh_id")?;
        Ok((fresh_id, stored.epoch))
    }
}
