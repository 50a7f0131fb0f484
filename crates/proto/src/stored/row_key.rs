//! Encodes row keys as bytes that sort as [`RowKey`] does. A key's first byte is the field number of its kind in
//! `store.v1.Row`; that proto also says what the unused numbers are reserved for.

use ticketrail_core::archive::ObjectKey;
use ticketrail_core::row::{LabelsOf, RowKey};
use ticketrail_core::{
    ExchangeId, GroupName, JobId, NodeId, Offset, ProducerId, QueueId, ReasonId, ScheduleName,
    SequenceKey, SessionId, TransactionalId, UserId,
};

use super::DecodeError;
use super::pages::{kind_number, page_key};

const META: u8 = 1;
const NAMESPACE: u8 = 2;
const PRODUCER: u8 = 3;
const PRODUCER_CHUNK: u8 = 4;
const QUEUE: u8 = 5;
const SESSION: u8 = 6;
const LEASE: u8 = 9;
const PARKED: u8 = 12;
const DEATHS: u8 = 13;
const ATTEMPT: u8 = 15;
const RUNS: u8 = 16;
const NODE: u8 = 17;
const READY_SPANS: u8 = 18;
const RETURNED_SPANS: u8 = 19;
const DELAYED_SPANS: u8 = 20;
const SETTLED_SPANS: u8 = 21;
const ALONE_SPANS: u8 = 22;
const LEFT_SPANS: u8 = 23;
const PRIORITY_SPANS: u8 = 24;
const LEVEL_SPANS: u8 = 25;
const EXCHANGE: u8 = 26;
const BINDING: u8 = 27;
const SCHEDULED_SPANS: u8 = 28;
const EXPIRY_SPANS: u8 = 29;
const JOB: u8 = 30;
const REQUESTS: u8 = 31;
const LABELS: u8 = 32;
const FAILURE_SPANS: u8 = 33;
const REASON: u8 = 34;
const KEPT_RUNS: u8 = 35;
const KEPT_DEATHS: u8 = 36;
const KEPT_EXPIRY_SPANS: u8 = 37;
const TRANSACTIONS: u8 = 38;
const WINDOW_IDS: u8 = 39;
const UNTIL_DONE_IDS: u8 = 40;
const KEY_SPANS: u8 = 41;
const KEPT_KEY_SPANS: u8 = 42;
const ASIDE_SPANS: u8 = 43;
const FOLLOWER_SPANS: u8 = 44;
const HELD: u8 = 45;
const TLS_RULE: u8 = 46;
const USER: u8 = 47;
const AUDIT: u8 = 48;
const STATUSES: u8 = 49;
const SCHEDULE: u8 = 50;
const PIECES: u8 = 51;
const PARTITION_START: u8 = 52;
const UNLOADED_KEY_SPANS: u8 = 53;
const LOADED_KEY_SPANS: u8 = 54;
const SEQUENCE: u8 = 55;
const POSITION: u8 = 56;
const MEMBERSHIP: u8 = 57;
const MEMBER: u8 = 58;
const BODY_SIZE_SPANS: u8 = 59;
const POLICIES: u8 = 60;
const GAP_SPANS: u8 = 61;
const TRANSACTIONAL: u8 = 62;
const ARCHIVE: u8 = 63;
const PACK: u8 = 64;
const POINT: u8 = 65;
const RETIRED: u8 = 66;
const PAGE: u8 = 67;
const CATALOG: u8 = 68;
const PLACEMENT: u8 = 69;

/// The key's bytes. They sort as the keys do.
#[must_use]
pub fn encode_row_key(key: &RowKey) -> Vec<u8> {
    match key {
        RowKey::Meta => vec![META],
        RowKey::Namespace(name) => joined(NAMESPACE, &[name.as_bytes()]),
        RowKey::Producer(id) => joined(PRODUCER, &[&id.0.to_be_bytes()]),
        RowKey::ProducerChunk(id, chunk) => {
            joined(PRODUCER_CHUNK, &[&id.0.to_be_bytes(), &chunk.to_be_bytes()])
        }
        RowKey::Queue(queue) => numbers(QUEUE, &[queue.0]),
        RowKey::Session(id) => joined(SESSION, &[&id.0.to_be_bytes()]),
        RowKey::Lease(queue, offset) => numbers(LEASE, &[queue.0, offset.0]),
        RowKey::Parked(queue, offset) => numbers(PARKED, &[queue.0, offset.0]),
        RowKey::Deaths(queue, offset) => numbers(DEATHS, &[queue.0, offset.0]),
        RowKey::Attempt(queue, number) => numbers(ATTEMPT, &[queue.0, *number]),
        RowKey::Runs(queue, offset) => numbers(RUNS, &[queue.0, offset.0]),
        RowKey::Node(node) => numbers(NODE, &[node.0]),
        RowKey::ReadySpans(queue, offset) => numbers(READY_SPANS, &[queue.0, offset.0]),
        RowKey::ReturnedSpans(queue, offset) => numbers(RETURNED_SPANS, &[queue.0, offset.0]),
        RowKey::DelayedSpans(queue, offset) => numbers(DELAYED_SPANS, &[queue.0, offset.0]),
        RowKey::SettledSpans(queue, bucket, offset) => {
            numbers(SETTLED_SPANS, &[queue.0, *bucket, offset.0])
        }
        RowKey::AloneSpans(queue, offset) => numbers(ALONE_SPANS, &[queue.0, offset.0]),
        RowKey::LeftSpans(queue, offset) => numbers(LEFT_SPANS, &[queue.0, offset.0]),
        RowKey::PrioritySpans(queue, offset) => numbers(PRIORITY_SPANS, &[queue.0, offset.0]),
        RowKey::LevelSpans(queue, level, offset) => {
            numbers(LEVEL_SPANS, &[queue.0, *level, offset.0])
        }
        RowKey::Exchange(exchange) => numbers(EXCHANGE, &[exchange.0]),
        RowKey::Binding(exchange, number) => numbers(BINDING, &[exchange.0, *number]),
        RowKey::ScheduledSpans(queue, offset) => numbers(SCHEDULED_SPANS, &[queue.0, offset.0]),
        RowKey::ExpirySpans(queue, offset) => numbers(EXPIRY_SPANS, &[queue.0, offset.0]),
        RowKey::Job(job) => numbers(JOB, &[job.0]),
        RowKey::Requests(chunk) => numbers(REQUESTS, &[*chunk]),
        RowKey::Labels(of) => {
            let its_own = match of {
                LabelsOf::Namespace(name) => RowKey::Namespace(name.clone()),
                LabelsOf::Queue(queue) => RowKey::Queue(*queue),
                LabelsOf::Exchange(exchange) => RowKey::Exchange(*exchange),
                LabelsOf::Binding(exchange, number) => RowKey::Binding(*exchange, *number),
            };
            joined(LABELS, &[&encode_row_key(&its_own)])
        }
        RowKey::FailureSpans(queue, offset) => numbers(FAILURE_SPANS, &[queue.0, offset.0]),
        RowKey::Reason(id) => joined(REASON, &[&id.0.to_be_bytes()]),
        RowKey::KeptRuns(queue, offset) => numbers(KEPT_RUNS, &[queue.0, offset.0]),
        RowKey::KeptDeaths(queue, offset) => numbers(KEPT_DEATHS, &[queue.0, offset.0]),
        RowKey::KeptExpirySpans(queue, offset) => numbers(KEPT_EXPIRY_SPANS, &[queue.0, offset.0]),
        RowKey::Transactions(chunk) => numbers(TRANSACTIONS, &[*chunk]),
        RowKey::WindowIds(queue, chunk) => numbers(WINDOW_IDS, &[queue.0, *chunk]),
        RowKey::UntilDoneIds(queue, offset) => numbers(UNTIL_DONE_IDS, &[queue.0, offset.0]),
        RowKey::BodySizeSpans(queue, offset) => numbers(BODY_SIZE_SPANS, &[queue.0, offset.0]),
        RowKey::KeySpans(queue, offset) => numbers(KEY_SPANS, &[queue.0, offset.0]),
        RowKey::KeptKeySpans(queue, offset) => numbers(KEPT_KEY_SPANS, &[queue.0, offset.0]),
        RowKey::AsideSpans(queue, priority, offset) => {
            numbers(ASIDE_SPANS, &[queue.0, *priority, offset.0])
        }
        RowKey::FollowerSpans(queue, offset) => numbers(FOLLOWER_SPANS, &[queue.0, offset.0]),
        RowKey::Held(queue, offset) => numbers(HELD, &[queue.0, offset.0]),
        RowKey::TlsRule => vec![TLS_RULE],
        RowKey::User(user) => numbers(USER, &[user.0]),
        RowKey::Audit(number) => numbers(AUDIT, &[*number]),
        RowKey::Statuses(queue, offset) => numbers(STATUSES, &[queue.0, offset.0]),
        RowKey::Schedule(ScheduleName { namespace, name }) => named(SCHEDULE, &[namespace, name]),
        RowKey::Pieces(stream, partition, offset) => {
            of_partition(PIECES, *stream, *partition, &[*offset])
        }
        RowKey::PartitionStart(stream, partition) => {
            of_partition(PARTITION_START, *stream, *partition, &[])
        }
        RowKey::UnloadedKeySpans(queue, offset) => {
            numbers(UNLOADED_KEY_SPANS, &[queue.0, offset.0])
        }
        RowKey::LoadedKeySpans(queue, offset) => numbers(LOADED_KEY_SPANS, &[queue.0, offset.0]),
        RowKey::Sequence(it) => {
            of_partition(SEQUENCE, it.stream, it.partition, &[it.user.0, it.producer])
        }
        RowKey::Position(group, partition) => of_partition(POSITION, *group, *partition, &[]),
        RowKey::Membership(group) => named(MEMBERSHIP, &[&group.namespace, &group.name]),
        RowKey::Member(it) => named(MEMBER, &[&it.0.namespace, &it.0.name, &it.1]),
        RowKey::Policies(namespace) => named(POLICIES, &[namespace]),
        RowKey::GapSpans(stream, offset) => numbers(GAP_SPANS, &[stream.0, offset.0]),
        RowKey::Archive => vec![ARCHIVE],
        RowKey::Catalog => vec![CATALOG],
        RowKey::Placement(namespace) => named(PLACEMENT, &[namespace]),
        RowKey::Pack(index) => numbers(PACK, &[*index]),
        RowKey::Point(index) => numbers(POINT, &[*index]),
        RowKey::Retired(key) => numbers(RETIRED, &[key.0]),
        RowKey::Page(stream, page) => {
            numbers(PAGE, &[stream.0, kind_number(page.kind), page.first])
        }
        RowKey::Transactional(id) => {
            let (namespace, user) = (id.namespace.as_bytes(), id.user.0.to_be_bytes());
            joined(TRANSACTIONAL, &[namespace, &[0], &user, id.name.as_bytes()])
        }
    }
}

/// Decodes the key of a row.
///
/// # Errors
/// When the bytes are not a key that [`encode_row_key`] makes.
pub fn decode_row_key(bytes: &[u8]) -> Result<RowKey, DecodeError> {
    const BAD: DecodeError = DecodeError::OutOfRange { field: "row key" };
    let (kind, mut rest) = bytes.split_first().ok_or(BAD)?;
    let rest = &mut rest;
    let key = match *kind {
        META => RowKey::Meta,
        TLS_RULE => RowKey::TlsRule,
        ARCHIVE => RowKey::Archive,
        PACK => RowKey::Pack(number(rest)?),
        POINT => RowKey::Point(number(rest)?),
        RETIRED => RowKey::Retired(ObjectKey(number(rest)?)),
        PAGE => RowKey::Page(
            QueueId(number(rest)?),
            page_key(number(rest)?, number(rest)?).ok_or(BAD)?,
        ),
        NAMESPACE => {
            let name = std::str::from_utf8(std::mem::take(rest)).map_err(|_| BAD)?;
            RowKey::Namespace(name.to_owned())
        }
        CATALOG => RowKey::Catalog,
        PLACEMENT => {
            let [namespace] = names(rest).ok_or(BAD)?;
            RowKey::Placement(namespace.to_owned())
        }
        POLICIES => {
            let [namespace] = names(rest).ok_or(BAD)?;
            RowKey::Policies(namespace.to_owned())
        }
        SCHEDULE => {
            let [namespace, name] = names(rest).ok_or(BAD)?;
            RowKey::Schedule(ScheduleName::new(namespace, name))
        }
        MEMBERSHIP => {
            let [namespace, name] = names(rest).ok_or(BAD)?;
            RowKey::Membership(GroupName::new(namespace, name).into())
        }
        MEMBER => {
            let [namespace, name, id] = names(rest).ok_or(BAD)?;
            RowKey::Member((GroupName::new(namespace, name), id.to_owned()).into())
        }
        TRANSACTIONAL => RowKey::Transactional(transactional_id(rest).ok_or(BAD)?.into()),
        PIECES => RowKey::Pieces(QueueId(number(rest)?), partition(rest)?, number(rest)?),
        PARTITION_START => RowKey::PartitionStart(QueueId(number(rest)?), partition(rest)?),
        POSITION => RowKey::Position(QueueId(number(rest)?), partition(rest)?),
        SEQUENCE => RowKey::Sequence(SequenceKey {
            stream: QueueId(number(rest)?),
            partition: partition(rest)?,
            user: UserId(number(rest)?),
            producer: number(rest)?,
        }),
        PRODUCER => RowKey::Producer(ProducerId(id(rest)?)),
        PRODUCER_CHUNK => RowKey::ProducerChunk(ProducerId(id(rest)?), number(rest)?),
        QUEUE => RowKey::Queue(QueueId(number(rest)?)),
        SESSION => RowKey::Session(SessionId(id(rest)?)),
        SETTLED_SPANS => {
            let (queue, bucket) = (QueueId(number(rest)?), number(rest)?);
            RowKey::SettledSpans(queue, bucket, Offset(number(rest)?))
        }
        LEVEL_SPANS => {
            let (queue, level) = (QueueId(number(rest)?), number(rest)?);
            RowKey::LevelSpans(queue, level, Offset(number(rest)?))
        }
        ASIDE_SPANS => {
            let (queue, priority) = (QueueId(number(rest)?), number(rest)?);
            RowKey::AsideSpans(queue, priority, Offset(number(rest)?))
        }
        EXCHANGE => RowKey::Exchange(ExchangeId(number(rest)?)),
        BINDING => RowKey::Binding(ExchangeId(number(rest)?), number(rest)?),
        ATTEMPT => RowKey::Attempt(QueueId(number(rest)?), number(rest)?),
        NODE => RowKey::Node(NodeId(number(rest)?)),
        USER => RowKey::User(UserId(number(rest)?)),
        AUDIT => RowKey::Audit(number(rest)?),
        JOB => RowKey::Job(JobId(number(rest)?)),
        REQUESTS => RowKey::Requests(number(rest)?),
        TRANSACTIONS => RowKey::Transactions(number(rest)?),
        WINDOW_IDS => RowKey::WindowIds(QueueId(number(rest)?), number(rest)?),
        REASON => RowKey::Reason(ReasonId(u32::from_be_bytes(take(rest)?))),
        // Refuse nested label keys, which would let damaged bytes cause unbounded recursion.
        LABELS if rest.first() != Some(&LABELS) => {
            RowKey::Labels(match decode_row_key(std::mem::take(rest))? {
                RowKey::Namespace(name) => LabelsOf::Namespace(name),
                RowKey::Queue(queue) => LabelsOf::Queue(queue),
                RowKey::Exchange(exchange) => LabelsOf::Exchange(exchange),
                RowKey::Binding(exchange, number) => LabelsOf::Binding(exchange, number),
                _ => return Err(BAD),
            })
        }
        kind => {
            let of_offset = by_offset(kind).ok_or(BAD)?;
            of_offset(QueueId(number(rest)?), Offset(number(rest)?))
        }
    };
    if rest.is_empty() { Ok(key) } else { Err(BAD) }
}

fn by_offset(kind: u8) -> Option<fn(QueueId, Offset) -> RowKey> {
    Some(match kind {
        LEASE => RowKey::Lease,
        PARKED => RowKey::Parked,
        DEATHS => RowKey::Deaths,
        RUNS => RowKey::Runs,
        READY_SPANS => RowKey::ReadySpans,
        RETURNED_SPANS => RowKey::ReturnedSpans,
        DELAYED_SPANS => RowKey::DelayedSpans,
        ALONE_SPANS => RowKey::AloneSpans,
        LEFT_SPANS => RowKey::LeftSpans,
        PRIORITY_SPANS => RowKey::PrioritySpans,
        SCHEDULED_SPANS => RowKey::ScheduledSpans,
        EXPIRY_SPANS => RowKey::ExpirySpans,
        FAILURE_SPANS => RowKey::FailureSpans,
        KEPT_RUNS => RowKey::KeptRuns,
        KEPT_DEATHS => RowKey::KeptDeaths,
        KEPT_EXPIRY_SPANS => RowKey::KeptExpirySpans,
        UNTIL_DONE_IDS => RowKey::UntilDoneIds,
        BODY_SIZE_SPANS => RowKey::BodySizeSpans,
        KEY_SPANS => RowKey::KeySpans,
        KEPT_KEY_SPANS => RowKey::KeptKeySpans,
        FOLLOWER_SPANS => RowKey::FollowerSpans,
        HELD => RowKey::Held,
        STATUSES => RowKey::Statuses,
        UNLOADED_KEY_SPANS => RowKey::UnloadedKeySpans,
        LOADED_KEY_SPANS => RowKey::LoadedKeySpans,
        GAP_SPANS => RowKey::GapSpans,
        _ => return None,
    })
}

fn joined(kind: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + parts.iter().map(|part| part.len()).sum::<usize>());
    key.push(kind);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

fn numbers(kind: u8, numbers: &[u64]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + numbers.len() * 8);
    key.push(kind);
    numbers
        .iter()
        .for_each(|number| key.extend_from_slice(&number.to_be_bytes()));
    key
}

fn of_partition(kind: u8, queue: QueueId, partition: u32, numbers: &[u64]) -> Vec<u8> {
    let mut key = joined(kind, &[&queue.0.to_be_bytes(), &partition.to_be_bytes()]);
    key.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
    key
}

/// No name contains a zero byte.
fn named(kind: u8, names: &[&str]) -> Vec<u8> {
    joined(kind, &[names.join("\0").as_bytes()])
}

fn names<'a, const N: usize>(rest: &mut &'a [u8]) -> Option<[&'a str; N]> {
    let all = std::str::from_utf8(std::mem::take(rest)).ok()?;
    all.splitn(N, '\0').collect::<Vec<_>>().try_into().ok()
}

fn transactional_id(rest: &mut &[u8]) -> Option<TransactionalId> {
    let all = std::mem::take(rest);
    let end = all.iter().position(|byte| *byte == 0)?;
    let (user, name) = all[end + 1..].split_first_chunk::<8>()?;
    Some(TransactionalId {
        namespace: std::str::from_utf8(&all[..end]).ok()?.to_owned(),
        user: UserId(u64::from_be_bytes(*user)),
        name: std::str::from_utf8(name).ok()?.to_owned(),
    })
}

fn partition(rest: &mut &[u8]) -> Result<u32, DecodeError> {
    take(rest).map(u32::from_be_bytes)
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], DecodeError> {
    let (head, tail) = rest
        .split_first_chunk()
        .ok_or(DecodeError::OutOfRange { field: "row key" })?;
    *rest = tail;
    Ok(*head)
}

fn number(rest: &mut &[u8]) -> Result<u64, DecodeError> {
    take(rest).map(u64::from_be_bytes)
}

fn id(rest: &mut &[u8]) -> Result<u128, DecodeError> {
    take(rest).map(u128::from_be_bytes)
}
