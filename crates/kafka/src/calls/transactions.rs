//! The calls of a transactional producer: InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit and EndTxn.
//!
//! An unknown outcome gets NOT_COORDINATOR, at which every client repeats each of these calls. Any other code could pass for an abort.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use ticketrail_broker::{Problem, TransactionError, TransactionPositions};
use ticketrail_core::command::NewPosition;
use ticketrail_core::limits::{TRANSACTION_TIMEOUT_MS_MAX, TRANSACTIONAL_ID_BYTES_MAX};
use ticketrail_core::{MemberRef, ProducerEpoch, Right, TransactionalRefusal};
use ticketrail_proto::error::Reason;

use super::members::{self, group_name, member_ref};
use super::positions::{idle_expiry_ms, position_of};
use super::unsupported;
use crate::call::{Call, NOTICES};
use crate::error::{Code, Subject};
use crate::topics::{Topics, check_name};
use crate::wire::*;

/// The first version of InitProducerId that has PRODUCER_FENCED.
const INIT_FENCED_FROM: i16 = 4;
/// The same for AddPartitionsToTxn, AddOffsetsToTxn and EndTxn. No version of TxnOffsetCommit has it.
const FENCED_FROM: i16 = 2;

/// The partitions of a TxnOffsetCommit, each with its position or its own error.
type Positions = Vec<Topic<(i32, Result<NewPosition, Code>)>>;

pub(crate) async fn init_producer_id(
    call: &Call,
    request: InitProducerIdRequest,
) -> InitProducerIdResponse {
    let initialized = match &request.transactional_id {
        Some(name) => init(call, name, &request).await,
        None => Ok(ProducerEpoch {
            id: call.broker.new_producer_id().cast_unsigned(),
            epoch: 0,
        }),
    };
    match initialized {
        Ok(ProducerEpoch { id, epoch }) => InitProducerIdResponse {
            producer_id: id.cast_signed(),
            producer_epoch: epoch as i16,
            ..Default::default()
        },
        Err(error_code) => InitProducerIdResponse {
            error_code,
            ..Default::default()
        },
    }
}

async fn init(
    call: &Call,
    name: &str,
    request: &InitProducerIdRequest,
) -> Result<ProducerEpoch, Code> {
    if !(1..=TRANSACTIONAL_ID_BYTES_MAX).contains(&name.len()) || name.contains(char::is_control) {
        NOTICES.once("a `transactional.id` must be 1 to 1,024 bytes without control characters");
        return Err(Code::InvalidRequest);
    }
    let timeout_ms = u64::try_from(request.transaction_timeout_ms).unwrap_or(0);
    if !(1..=TRANSACTION_TIMEOUT_MS_MAX).contains(&timeout_ms) {
        NOTICES.once("a `transaction.timeout.ms` must be 1 ms to 12 h");
        return Err(Code::InvalidTransactionTimeout);
    }
    let current = match (request.producer_id, request.producer_epoch) {
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(Code::InvalidRequest),
        (id, epoch) => Some(producer(id, epoch)),
    };
    let initialized = call
        .broker
        .init_transactional(
            call.for_transaction(name),
            current,
            timeout_ms,
            call.deadline,
        )
        .await;
    initialized.map_err(|error| match error {
        // Clients would retry the usual code for ever.
        TransactionError::Problem(problem) if problem.reason() == Reason::NamespaceNotFound => {
            NOTICES.once(problem.message());
            Code::TransactionalIdAuthorizationFailed
        }
        error => code_of(call, error, INIT_FENCED_FROM),
    })
}

/// Adds all partitions or none, as on Kafka.
pub(crate) async fn add_partitions(
    call: &Call,
    request: AddPartitionsToTxnRequest,
) -> Result<TxnPartitionsResponse, Problem> {
    let code = add_all(call, &request).await.err().unwrap_or_default();
    let topics = match is_about_a_topic(code) {
        true => blame(&Topics::read(call).await?, request.topics),
        false => map_partitions(request.topics, |_, index| result(index, code)),
    };
    Ok(TxnPartitionsResponse {
        topics,
        ..Default::default()
    })
}

async fn add_all(call: &Call, request: &AddPartitionsToTxnRequest) -> Result<(), Code> {
    let mut all = BTreeMap::<String, Vec<u32>>::new();
    for Topic { name, partitions } in &request.topics {
        if !partitions.is_empty() {
            check_name(name).map_err(|it| it.code)?;
            let indexes = partitions.iter().map(|index| index.cast_unsigned());
            all.entry(name.clone()).or_default().extend(indexes);
        }
    }
    if all.is_empty() {
        return Ok(());
    }
    let id = call.for_transaction(&request.transactional_id);
    let producer = producer(request.producer_id, request.producer_epoch);
    let added = call
        .broker
        .add_to_transaction(id, producer, all, false, call.deadline)
        .await;
    added.map_err(|error| match error {
        // Whoever may publish to a topic may also use an id, so the right that is missing is on a topic.
        TransactionError::Problem(problem)
            if is_about_a_topic(Code::of(&problem, Subject::Topics)) =>
        {
            Code::of(&problem, Subject::Topics)
        }
        error => code_of(call, error, FENCED_FROM),
    })
}

/// Tells which partitions have caused a refusal. If none is wrong any more, the client repeats the call.
fn blame(topics: &Topics<'_>, asked: Vec<Topic<i32>>) -> Vec<Topic<PartitionResult>> {
    let check = |Topic { name, partitions }: Topic<i32>| {
        let count = partition_count(topics, &name, Right::Publish);
        let check = |index| result(index, check_index(count, index).err().unwrap_or_default());
        Topic {
            name,
            partitions: partitions.into_iter().map(check).collect(),
        }
    };
    let checked: Vec<Topic<PartitionResult>> = asked.into_iter().map(check).collect();
    let mut all = checked.iter().flat_map(|topic| &topic.partitions);
    let others = match all.any(|it| it.error_code != Code::None) {
        true => Code::OperationNotAttempted,
        false => Code::CoordinatorLoadInProgress,
    };
    map_partitions(checked, |_, it| match it.error_code {
        Code::None => result(it.index, others),
        _ => it,
    })
}

/// The right to commit for the group depends on the topics, so TxnOffsetCommit checks it.
pub(crate) async fn add_offsets(call: &Call, request: AddOffsetsToTxnRequest) -> TxnResponse {
    let id = call.for_transaction(&request.transactional_id);
    let producer = producer(request.producer_id, request.producer_epoch);
    let added = call
        .broker
        .add_to_transaction(id, producer, BTreeMap::new(), true, call.deadline);
    respond(call, added.await)
}

pub(crate) async fn end(call: &Call, request: EndTxnRequest) -> TxnResponse {
    let id = call.for_transaction(&request.transactional_id);
    let producer = producer(request.producer_id, request.producer_epoch);
    let ended = call
        .broker
        .end_transaction(id, producer, request.committed, call.deadline);
    respond(call, ended.await)
}

/// A partition that is missing gets its own error, and the others are added, as on Kafka.
pub(crate) async fn commit_offsets(
    call: &Call,
    mut request: TxnOffsetCommitRequest,
) -> Result<TxnPartitionsResponse, Problem> {
    let epoch = call.broker.leader_epoch();
    let position = |topic: &str, it: TxnCommitPartition| {
        let asked = CommitPartition {
            index: it.index,
            offset: it.offset,
            leader_epoch: it.leader_epoch,
            metadata: it.metadata,
            ..Default::default()
        };
        let named = check_name(topic).map_err(|_| Code::UnknownTopicOrPartition);
        (asked.index, named.and_then(|()| position_of(&asked, epoch)))
    };
    let mut positions: Positions = map_partitions(std::mem::take(&mut request.topics), position);
    let mut added = add_positions(call, &request, &positions).await;
    if added.is_err_and(is_about_a_topic) {
        mark_missing(&Topics::read(call).await?, &mut positions);
        added = add_positions(call, &request, &positions).await;
    }
    let topics = map_partitions(positions, |_, (index, position)| {
        result(index, position.and(added).err().unwrap_or_default())
    });
    Ok(TxnPartitionsResponse {
        topics,
        ..Default::default()
    })
}

async fn add_positions(
    call: &Call,
    request: &TxnOffsetCommitRequest,
    asked: &Positions,
) -> Result<(), Code> {
    group_name(call, &request.group_id)?;
    let mut all = BTreeMap::<String, Vec<NewPosition>>::new();
    for Topic { name, partitions } in asked {
        let valid = partitions.iter().filter_map(|(_, it)| it.clone().ok());
        all.entry(name.clone()).or_default().extend(valid);
    }
    all.retain(|_, positions| !positions.is_empty());
    if all.is_empty() {
        return Ok(());
    }
    let positions = TransactionPositions {
        group: &request.group_id,
        member: member_of(request),
        positions: all,
        idle_expiry_ms: idle_expiry_ms(call),
    };
    let id = call.for_transaction(&request.transactional_id);
    let producer = producer(request.producer_id, request.producer_epoch);
    let added = call
        .broker
        .add_positions(id, producer, positions, call.deadline)
        .await;
    added.map_err(|error| match error {
        TransactionError::Problem(problem) if problem.reason() != Reason::NotYet => {
            match members::code_of(problem) {
                // The only such caps that this call meets are those of positions.
                Code::GroupMaxSizeReached => Code::InvalidCommitOffsetSize,
                code => code,
            }
        }
        error => code_of(call, error, i16::MAX),
    })
}

fn member_of(request: &TxnOffsetCommitRequest) -> Option<MemberRef> {
    (request.generation_id >= 0 || !request.member_id.is_empty()).then(|| {
        let (id, instance) = (&request.member_id, &request.group_instance_id);
        member_ref(id.clone(), instance.clone(), request.generation_id)
    })
}

fn mark_missing(topics: &Topics<'_>, positions: &mut Positions) {
    for Topic { name, partitions } in positions {
        let count = partition_count(topics, name, Right::Watch);
        for (index, position) in partitions {
            if let Err(code) = check_index(count, *index) {
                *position = Err(code);
            }
        }
    }
}

fn partition_count(topics: &Topics<'_>, name: &str, right: Right) -> Result<u64, Code> {
    let found = topics.by_name(name, right).map_err(|it| it.code)?;
    Ok(found.shape.partitions)
}

fn check_index(count: Result<u64, Code>, index: i32) -> Result<(), Code> {
    match u64::from(index.cast_unsigned()) < count? {
        true => Ok(()),
        false => Err(Code::UnknownTopicOrPartition),
    }
}

fn is_about_a_topic(code: Code) -> bool {
    matches!(
        code,
        Code::UnknownTopicOrPartition | Code::InvalidTopic | Code::TopicAuthorizationFailed
    )
}

/// A negative id or epoch becomes one that no producer has.
fn producer(id: i64, epoch: i16) -> ProducerEpoch {
    ProducerEpoch {
        id: id.cast_unsigned(),
        epoch: epoch.cast_unsigned().into(),
    }
}

fn result(index: i32, error_code: Code) -> PartitionResult {
    PartitionResult { index, error_code }
}

fn respond(call: &Call, done: Result<(), TransactionError>) -> TxnResponse {
    let refusal = done.err().map(|error| code_of(call, error, FENCED_FROM));
    TxnResponse {
        error_code: refusal.unwrap_or_default(),
        ..Default::default()
    }
}

/// No answer has a text, so a cause that its code does not tell goes to the node's log.
fn code_of(call: &Call, error: TransactionError, fenced_from: i16) -> Code {
    match error {
        TransactionError::Refused(refusal) => {
            if refusal == TransactionalRefusal::OldRequest {
                call.session.is_outdated.store(true, Ordering::Relaxed);
            }
            Code::of_transactional(refusal, call.version >= fenced_from)
        }
        TransactionError::Member(refusal) => members::code_of(refusal),
        TransactionError::Problem(problem) if problem.reason() == Reason::NotYet => {
            unsupported::transactions_during_upgrade().code
        }
        TransactionError::Problem(problem) => {
            let code = Code::of(&problem, Subject::Transactions);
            if matches!(
                code,
                Code::InvalidRequest | Code::PolicyViolation | Code::UnknownServerError
            ) {
                NOTICES.once(problem.message());
            }
            code
        }
    }
}
