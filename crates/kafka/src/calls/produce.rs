//! Produce. A connection has many Produce requests in flight, and their batches are stored in their order.

use std::collections::VecDeque;

use ticketrail_broker::{BatchPublisher, BatchRefusal, MessageShare, Problem};
use ticketrail_proto::batch::BatchError;
use ticketrail_proto::error::Reason;

use super::unsupported;
use crate::call::{Call, NOTICES};
use crate::error::{Code, Error, Subject};
use crate::topics::{batch_rules, check_name};
use crate::wire::*;

/// The answer to a Produce request.
pub(crate) struct Produced {
    /// `None` with `acks=0`.
    pub(crate) response: Option<ProduceResponse>,
    /// Whether the connection takes no further request.
    pub(crate) closes: bool,
    /// The first refusal, for the metrics.
    pub(crate) problem: Option<Problem>,
}

/// The unanswered Produce requests of a connection.
#[derive(Default)]
pub(crate) struct Producing {
    publisher: BatchPublisher,
    open: VecDeque<Open>,
    /// An error after which the client repeats a batch. No later batch is sent, since it would overtake that one.
    stopped: Option<Error>,
}

struct Open {
    response: ProduceResponse,
    /// The batches that are on their way, as indexes of a topic and a partition in `response`.
    sent: VecDeque<(usize, usize)>,
    is_answered: bool,
    problem: Option<Problem>,
    _share: MessageShare,
}

impl Producing {
    pub(crate) async fn start(&mut self, call: Call, request: ProduceRequest, share: MessageShare) {
        let checked = check_request(&call, &request);
        let transaction = request.transactional_id.as_deref();
        let mut open = Open {
            response: ProduceResponse::default(),
            sent: VecDeque::new(),
            is_answered: request.acks != 0,
            problem: None,
            _share: share,
        };
        for Topic {
            name,
            partitions: batches,
        } in request.topics
        {
            let mut partitions = Vec::with_capacity(batches.len());
            for batch in batches {
                let index = batch.index;
                let sent = match &checked {
                    Ok(()) => {
                        self.send(&call, transaction, &name, batch, &mut open.problem)
                            .await
                    }
                    Err(error) => Err(refused(index, error.clone())),
                };
                open.sent.extend(
                    sent.is_ok()
                        .then_some((open.response.topics.len(), partitions.len())),
                );
                partitions.push(sent.unwrap_or_else(|refusal| refusal));
                tokio::task::consume_budget().await;
            }
            open.response.topics.push(Topic { name, partitions });
        }
        self.open.push_back(open);
    }

    /// The answer to the oldest request. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Produced {
        while let Some(open) = self.open.front_mut()
            && let Some(&(topic, partition)) = open.sent.front()
        {
            let answer = &mut open.response.topics[topic].partitions[partition];
            match self.publisher.next().await {
                Some(Ok(offset)) => answer.base_offset = offset as i64,
                Some(Err(problem)) => {
                    let mut error = Error::of(&problem, Subject::Writing);
                    // Kafka has no code for a full quota, so its clients report a timeout or a record that is too large.
                    if matches!(problem.reason(), Reason::QueueFull | Reason::QueueTooSmall) {
                        NOTICES.once(problem.message());
                    }
                    if is_repeated(error.code) {
                        self.stopped = Some(error.clone());
                        // After a full quota, the later batches are in the log. A client that did not learn their outcomes would
                        // store them again at each try.
                        if problem.reason() != Reason::QueueFull {
                            self.publisher = BatchPublisher::default();
                        }
                    } else if let Some(cause) = &self.stopped
                        && matches!(
                            error.code,
                            Code::OutOfOrderSequenceNumber | Code::UnknownProducerId
                        )
                    {
                        error = cause.clone();
                    }
                    *answer = ProducedPartition {
                        log_start_offset: answer.log_start_offset,
                        ..refused(answer.index, error)
                    };
                    open.problem.get_or_insert(problem);
                }
                None => {
                    *answer = refused(
                        answer.index,
                        Error::new(
                            Code::RequestTimedOut,
                            "an earlier batch failed, and this one may or may not be stored",
                        ),
                    )
                }
            }
            open.sent.pop_front();
        }
        let Open {
            response,
            is_answered,
            problem,
            ..
        } = self.open.pop_front().expect("a request was started");
        let refusal = response
            .topics
            .iter()
            .flat_map(|topic| &topic.partitions)
            .find_map(|it| it.error_message.as_ref());
        if let Some(why) = refusal.filter(|_| !is_answered) {
            NOTICES.once(&format!("records with `acks=0` are lost: {why}"));
        }
        Produced {
            // Without an answer, only the end of its connection tells a producer that something is wrong.
            closes: self.stopped.is_some() || !is_answered && refusal.is_some(),
            problem: problem.or_else(|| refusal.map(|why| Problem::new(Reason::InvalidField, why))),
            response: is_answered.then_some(response),
        }
    }

    async fn send(
        &mut self,
        call: &Call,
        transaction: Option<&str>,
        topic: &str,
        batch: ProducePartition,
        first_problem: &mut Option<Problem>,
    ) -> Result<ProducedPartition, ProducedPartition> {
        let checked = (self.stopped.clone()).map_or_else(|| check_name(topic), Err);
        checked.map_err(|error| refused(batch.index, error))?;
        let sent = self
            .publisher
            .send_in(
                transaction.map(|name| call.in_transaction(name)),
                &call.broker,
                call.partition(topic, batch.index),
                batch.records,
                &batch_rules,
                call.deadline,
            )
            .await;
        let sent = sent.map_err(|refusal| {
            let error = error_of(&refusal);
            self.stopped = is_repeated(error.code).then(|| error.clone());
            let mut answer = refused(batch.index, error);
            if let BatchRefusal::WithoutKey(_, places) = &refusal {
                let named = |place: &u32| RecordError {
                    batch_index: place.cast_signed(),
                    message: None,
                };
                answer.record_errors = places.iter().map(named).collect();
            }
            if let BatchRefusal::Problem(problem) | BatchRefusal::WithoutKey(problem, _) = refusal {
                first_problem.get_or_insert(problem);
            }
            answer
        })?;
        Ok(ProducedPartition {
            index: batch.index,
            log_append_time_ms: sent.append_time_ms.unwrap_or(-1),
            log_start_offset: sent.partition_start as i64,
            ..Default::default()
        })
    }
}

fn check_request(call: &Call, request: &ProduceRequest) -> Result<(), Error> {
    if call.version < 3 {
        let why = "Produce before version 3 has a format of records that is not supported; configure the client for Kafka 0.11 or later";
        NOTICES.once(why);
        Err(Error::new(Code::UnsupportedVersion, why))
    } else if !(-1..=1).contains(&request.acks) {
        Err(Error::new(
            Code::InvalidRequiredAcks,
            "`acks` must be 0, 1 or all",
        ))
    } else {
        Ok(())
    }
}

fn error_of(refusal: &BatchRefusal) -> Error {
    let code = match refusal {
        BatchRefusal::Problem(problem) if problem.reason() == Reason::NotYet => {
            return unsupported::transactions_during_upgrade();
        }
        BatchRefusal::Problem(problem) | BatchRefusal::WithoutKey(problem, _) => {
            return Error::of(problem, Subject::Writing);
        }
        BatchRefusal::LacksTransaction => Code::TransactionalIdAuthorizationFailed,
        BatchRefusal::OutsideTransaction => Code::InvalidTxnState,
        BatchRefusal::Time(_) => Code::InvalidTimestamp,
        BatchRefusal::Batch(BatchError::Checksum) => Code::CorruptMessage,
        BatchRefusal::Batch(BatchError::Codec(_)) => Code::UnsupportedCompressionType,
        BatchRefusal::Batch(BatchError::Format(_) | BatchError::Malformed(_)) => {
            Code::InvalidRecord
        }
        BatchRefusal::Batch(BatchError::TooLarge(_)) | BatchRefusal::TooLarge { .. } => {
            Code::MessageTooLarge
        }
    };
    Error::new(code, refusal.to_string())
}

/// Whether the cause is this node's trouble, so that the client sends the batch again.
fn is_repeated(code: Code) -> bool {
    matches!(
        code,
        Code::RequestTimedOut | Code::NotLeaderOrFollower | Code::NotEnoughReplicas
    )
}

fn refused(index: i32, error: Error) -> ProducedPartition {
    ProducedPartition {
        index,
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }
}
