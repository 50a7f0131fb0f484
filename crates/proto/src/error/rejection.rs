use std::time::Duration;

use ticketrail_core::settings::Setting;
use ticketrail_core::{Cap, Rejection, split_group};

use super::{Problem, Reason, capacity, routing, streams, transactional, users};

const AFTER_A_RESTORE: &str = "If the cluster was restored from a backup, open the producer again";

/// The retry delay after a limit on the number of objects is reached. It is long, since somebody must first delete something.
const TOO_MANY_RETRY: Duration = Duration::from_secs(60);
/// The retry delay at the limit of remembered request ids. It is short, since thousands of them then expire each second.
pub(super) const REQUESTS_RETRY: Duration = Duration::from_secs(1);

/// Converts a rejection by the state machine into a client-facing error.
impl From<&Rejection> for Problem {
    fn from(rejection: &Rejection) -> Self {
        match rejection {
            Rejection::NotBootstrapped => Problem::new(
                Reason::NotBootstrapped,
                "the cluster is not bootstrapped; start its nodes with --bootstrap",
            ),
            Rejection::AlreadyBootstrapped => Problem::new(
                Reason::AlreadyBootstrapped,
                "the cluster was bootstrapped with other values; start the node without --bootstrap",
            ),
            Rejection::VersionTooLow { current } => Problem::new(
                Reason::VersionTooLow,
                format!("the state machine is at version {current} already; it never goes back"),
            )
            .with("current_version", current),
            Rejection::InvalidField { field: "placement", .. } => Problem::new(
                Reason::NoLeader,
                "this namespace belongs to another shard, or is being deleted; try again",
            ),
            Rejection::InvalidField { field: field @ "producer.epoch", must } => {
                Problem::field_must(*field, format!("{must}. {AFTER_A_RESTORE}"))
            }
            Rejection::InvalidField { field, must } | Rejection::InvalidName { field, must } => {
                Problem::field_must(public_field(field), must)
            }
            Rejection::NamespaceNotFound { namespace } => Problem::namespace_not_found(namespace),
            Rejection::NamespaceNotEmpty { queues, exchanges, schedules } => namespace_not_empty(*queues, *exchanges, *schedules),
            Rejection::QueueNotFound { namespace, queue } => {
                Problem::queue_not_found(namespace, queue)
            }
            Rejection::QueueExists { differs } => queue_exists(differs),
            Rejection::GroupNotFound {
                namespace,
                stream,
                group,
            } => Problem::group_not_found(namespace, stream, group, None),
            Rejection::GroupRequired { namespace, stream } => {
                streams::some_group_required(namespace, stream)
            }
            Rejection::NotAStream { namespace, queue } => Problem::not_a_stream(namespace, queue),
            Rejection::PositionOutOfRange {
                first_offset,
                end_offset,
            } => {
                let what = "the position is outside of the stream";
                Problem::position_out_of_range(what, first_offset.0, end_offset.0)
            }
            Rejection::QueueNotEmpty { messages } => Problem::new(
                Reason::QueueNotEmpty,
                format!("the queue is not empty (messages: {messages}); delete it with its messages, or empty it first: a purge leaves messages in flight, parked ones and, by default, delayed ones"),
            )
            .with("messages", messages),
            Rejection::PartitionNotFound { stream, partition } => streams::partition_not_found(stream, *partition),
            Rejection::WrongGroupType { stream, group, has_positions } => streams::wrong_group_type(stream, group, *has_positions),
            // Kafka's port answers these with codes of their own.
            Rejection::Member(refusal) => Problem::new(Reason::Internal, format!("the member of a group was refused: {refusal:?}")),
            Rejection::Transactional(refusal) => transactional::refused(*refusal),
            Rejection::KeyRequired { stream } => streams::key_required(stream),
            Rejection::QueueInUse { queue, consumers } if split_group(queue).1.is_some() => streams::group_in_use(queue, *consumers),
            Rejection::QueueInUse { queue, consumers } => Problem::new(
                Reason::QueueInUse,
                format!("queue `{queue}` is in use (consumers: {consumers}), and either this request or its consumer needs it alone; stop its consumers first"),
            )
            .with("queue", queue)
            .with("consumers", consumers),
            Rejection::QueueFull { queue, never_fits } => capacity::queue_full(queue, *never_fits),
            Rejection::TooManyKeys { queue, limit } => capacity::too_many_keys(queue, *limit),
            Rejection::TooManyDeduplicationIds {
                queue,
                window_ms,
                limit,
                of_namespace,
            } => {
                capacity::too_many_deduplication_ids(queue, *window_ms, *limit, *of_namespace)
            }
            Rejection::LimitTooLow { field, there } => {
                capacity::limit_too_low(public_field(field), *there)
            }
            Rejection::DeadLetterNotFound => Problem::new(
                Reason::DeadLetterNotFound,
                "the dead letter no longer exists, or a consumer has leased it; Peek shows those that remain",
            ),
            Rejection::MessageNotFound => Problem::new(
                Reason::MessageNotFound,
                "the message is not in its queue any more, or a consumer has leased it; Peek shows those that remain, and EndLeases ends a lease",
            ),
            Rejection::JobNotFound { job } => Problem::new(
                Reason::JobNotFound,
                format!("operation {job} not found; ListJobs shows those that are remembered, and only a redrive can be undone"),
            )
            .with("job_id", job),
            Rejection::JobEnded { job } => Problem::new(
                Reason::JobEnded,
                format!("operation {job} has ended and cannot be changed; start another one, or undo a redrive with UndoRedrive"),
            )
            .with("job_id", job),
            // Only the node that proposes a job's steps gets this error; it then rereads the job's progress.
            Rejection::JobElsewhere => Problem::new(
                Reason::EtagMismatch,
                "the operation has advanced, or was stopped, since it was read; read it again",
            ),
            Rejection::ScheduleNotFound { schedule } => Problem::schedule_not_found(&schedule.namespace, &schedule.name, None),
            Rejection::ScheduleExists { schedule, differs } => Problem::schedule_exists(&schedule.name, differs),
            // No client gets this error: the broker computes the step or the update again.
            Rejection::ScheduleElsewhere => Problem::new(
                Reason::EtagMismatch,
                "the schedule has changed or advanced since it was read; read it again",
            ),
            Rejection::RevisionMismatch { current } => Problem::new(
                Reason::EtagMismatch,
                "it was changed since it was read; read it again and repeat the change",
            )
            // In the format of `Queue.etag`.
            .with("current_etag", format_args!("r{current}")),
            Rejection::ExchangeNotFound {
                namespace,
                exchange,
            } => Problem::exchange_not_found(namespace, exchange, None),
            Rejection::ExchangeExists { differs } => {
                routing::exchange_exists(&public_fields(differs))
            }
            Rejection::ExchangeInUse { by, bindings } => routing::exchange_in_use(by, *bindings),
            Rejection::BindingNotFound => Problem::new(
                Reason::BindingNotFound,
                "the exchange has no such binding; ListBindings shows those that it has",
            ),
            Rejection::RoutingCycle { through } => routing::routing_cycle(through),
            Rejection::TooManyCopies { limit } => routing::too_many_copies(*limit),
            Rejection::Unroutable {
                exchange,
                routing_key,
            } => routing::unroutable(exchange, routing_key),
            Rejection::SessionNotFound => Problem::new(
                Reason::SessionNotFound,
                "the consumer session has ended, or is served elsewhere; open a new one",
            ),
            Rejection::NodeIdUsed { node, retired } => node_id_used(node.0, *retired),
            Rejection::TooMany {
                what: "requests",
                limit,
            } => too_many_requests(*limit),
            Rejection::TooMany { what: "bytes of progress notes", limit } => too_many_notes(*limit),
            Rejection::TooMany { what: "shards", limit } => too_many_shards(*limit),
            Rejection::TooMany { what: "users", limit } => users::too_many_users(*limit),
            Rejection::TooMany { what: "secrets", limit } => users::too_many_secrets(*limit),
            Rejection::TooMany { what: what @ ("partitions of one transaction" | "positions of one transaction"), limit } => transactional::too_large(what, *limit),
            Rejection::TooMany { what, limit } => too_many(what, *limit),
            Rejection::BatchRefused => Problem::new(
                Reason::BatchRefused,
                "this message was not stored, because another message of its batch was refused",
            ),
            Rejection::RequestReused => Problem::new(
                Reason::RequestIdReused,
                "the request id was used for another batch; use a new one for each batch, and repeat it only with the same one",
            ),
            Rejection::QueueIsExclusive { queue } => Problem::new(
                Reason::QueueIsExclusive,
                format!("queue `{queue}` is exclusive to another consumer; create one with CreateQueue to share it"),
            )
            .with("queue", queue),
            Rejection::UserNotFound { user } => users::user_not_found(user),
            Rejection::UserExists { user } => users::user_exists(user),
            Rejection::SecretNotFound { user, secret } => users::secret_not_found(user, *secret),
            Rejection::LastAdmin => users::last_admin(),
            Rejection::ProducerOfOtherUser { name } => users::producer_of_other_user(name),
            Rejection::QuotaExceeded { namespace, quota, limit } => capacity::quota_exceeded(namespace, quota, *limit),
            Rejection::QuotaFull { namespace, limit, never_fits } => capacity::quota_full(namespace, *limit, *never_fits),
            Rejection::ProducerFenced { current_epoch } => Problem::new(
                Reason::ProducerFenced,
                "the producer was opened again elsewhere; stop, or open it again to take over",
            )
            .with("current_epoch", current_epoch),
            Rejection::SequenceReused { sequence } => Problem::new(
                Reason::SequenceReused,
                format!("sequence {sequence} was stored with different content; never use a sequence twice"),
            )
            .with("sequence", sequence),
            Rejection::OutOfSequence { expected } => Problem::new(
                Reason::OutOfSequence,
                format!("sequence {expected} must come next: the producer skipped it, or the cluster was restored from a backup without it; send again from there"),
            )
            .with("expected_sequence", expected),
            Rejection::ProducerExists {
                name,
                last_sequence,
            } => Problem::new(
                Reason::ProducerExists,
                format!(
                    "messages up to sequence {last_sequence} were stored under the producer name `{name}`, which was expected to be new; \
                     continue after them with another expectation, choose another name, or delete this one with DeleteProducer"
                ),
            )
            .with("name", name)
            .with("last_sequence", last_sequence),
            Rejection::ProducerNotFound { name } => Problem::new(
                Reason::ProducerNotFound,
                format!(
                    "no message was ever stored under the producer name `{name}`; ListProducers shows the existing names"
                ),
            )
            .with("name", name),
            Rejection::UnknownProducer => Problem::new(
                Reason::UnknownProducer,
                "the producer is not known: it was deleted, had no name and was idle for 7 days, or is newer than the backup that the cluster was restored from; open one with OpenProducer",
            ),
        }
    }
}

/// The name of a command's field in the public requests.
#[must_use]
pub fn public_field(field: &'static str) -> &'static str {
    match field {
        "settings.retry_backoff.base_ms" => "settings.retry_backoff.base",
        "settings.retry_backoff.max_ms" => "settings.retry_backoff.max",
        "settings.retry_backoff.factor_percent" => "settings.retry_backoff.factor",
        "attempt" => "receive_attempt_id",
        "runs" | "runs.count" | "publish" => "items",
        "keys" => "message.properties.group_key",
        "deduplication_ids" => "message.properties.deduplication_id",
        "settle.ranges" => "settlements",
        "runs.priority" => "message.properties.priority",
        "runs.timing.ttl_ms" => "message.properties.ttl",
        "runs.timing.delay_ms" => "message.properties.delay",
        "messages" => "message_ids",
        "priority" => "consumer_priority",
        "kind" => "type",
        "secret.valid_for_ms" => "secret.valid_for",
        "end_others_after_ms" => "end_others_after",
        "after_ms" => "after",
        other => public_setting(other).unwrap_or(other),
    }
}

/// Maps a queue setting's name or path in the core to its public name or path.
fn public_setting(field: &str) -> Option<&'static str> {
    let rows = Setting::ALL.iter().map(|setting| setting.descriptor());
    rows.flat_map(|row| [(row.name, row.public_name), (row.path, row.public_path)])
        .find_map(|(core, public)| (core == field).then_some(public))
}

pub(super) fn public_fields(fields: &[&'static str]) -> Vec<&'static str> {
    fields.iter().map(|field| public_field(field)).collect()
}

fn namespace_not_empty(queues: u64, exchanges: u64, schedules: u64) -> Problem {
    let more = match schedules {
        0 => String::new(),
        _ => format!(", schedules: {schedules}"),
    };
    let message = format!(
        "the namespace is not empty (queues: {queues}, exchanges: {exchanges}{more}); delete them first"
    );
    Problem::new(Reason::NamespaceNotEmpty, message)
        .with("queues", queues)
        .with("exchanges", exchanges)
        .with("schedules", schedules)
}

fn queue_exists(differs: &[&'static str]) -> Problem {
    if differs.contains(&"kind") {
        let message = "the queue exists with another kind, which never changes: one is a stream and the other a work queue; choose another name, \
             or delete it with DeleteQueue and create it again";
        return Problem::already_exists(message.to_owned(), &["kind"], "queue");
    }
    let names = public_fields(differs);
    let message = format!(
        "the queue exists with other settings ({}); change them with UpdateQueue, or declare the same",
        names.join(", ")
    );
    Problem::already_exists(message, &names, "queue")
}

fn node_id_used(node: u64, retired: bool) -> Problem {
    let message = if retired {
        format!(
            "node {node} was removed from the cluster and its id is never used again; start it with an empty data directory under a new \
             id with --join"
        )
    } else {
        format!(
            "the cluster knows node {node} with another disk, which has its votes and its log; start this one with an empty data \
             directory under a new id with --join, then remove node {node}"
        )
    };
    Problem::new(Reason::NodeIdUsed, message).with("node_id", node)
}

fn too_many(what: &str, limit: u64) -> Problem {
    let way_out = match what {
        "producers" => "open one for many messages, not one for each",
        "jobs" => "wait until one has ended, or cancel one",
        "producer names" => "delete some with DeleteProducer",
        "sessions" => "close some consumers",
        "consumer names" => {
            "acknowledge their pending entries, or delete some with XGROUP DELCONSUMER"
        }
        "groups with members" | "members" | "members of one group" => "stop some Kafka consumers",
        "bytes of positions" => {
            "delete Kafka groups that are no longer used, or commit less metadata"
        }
        "bytes of members" => "stop some Kafka consumers, or subscribe them to fewer topics",
        "bytes of open transactions" => {
            "wait until some have ended, or abort some with `ticketrail transaction abort`"
        }
        _ => "remove some first",
    };
    let reason = match what {
        "namespaces" => Reason::TooManyNamespaces,
        "queues" => Reason::TooManyQueues,
        "exchanges" => Reason::TooManyExchanges,
        "bindings" => Reason::TooManyBindings,
        "bytes of labels" => Reason::TooManyLabels,
        "producers" | "producer names" => Reason::TooManyProducers,
        "nodes" => Reason::TooManyNodes,
        "jobs" => Reason::TooManyJobs,
        "schedules" | "bytes of scheduled messages" => Reason::TooManySchedules,
        _ => Reason::TooManySessions,
    };
    let whose = match Cap::ALL.iter().any(|cap| cap.name() == what) {
        true => "; `ticketrail cluster caps` shows an administrator who holds the most",
        false => "",
    };
    Problem::new(
        reason,
        format!("the cluster has {limit} {what}, its limit; {way_out}{whose}"),
    )
    .with("limit", limit)
    .quota(what, format!("at most {limit} {what} in a cluster"))
    .retry_after(TOO_MANY_RETRY)
}

fn too_many_shards(limit: u64) -> Problem {
    let message = format!(
        "the cluster has had {limit} shards, its limit, and removed ones count; create the namespace on a shard that exists"
    );
    Problem::new(Reason::ShardNotReady, message).with("limit", limit)
}

fn too_many_notes(limit: u64) -> Problem {
    let message = format!(
        "the cluster has {limit} bytes of progress notes, its limit; try again when messages have ended, or report a shorter note"
    );
    Problem::new(Reason::Overloaded, message)
        .with("limit", limit)
        .quota(
            "progress notes",
            format!("at most {limit} bytes in a cluster"),
        )
        .retry_after(REQUESTS_RETRY)
}

fn too_many_requests(limit: u64) -> Problem {
    let message = format!(
        "the cluster remembers {limit} request ids, its limit; try again after a pause, or publish with a producer"
    );
    Problem::new(Reason::Overloaded, message)
        .with("limit", limit)
        .field("request_id", "can be left out")
        .quota(
            "request ids",
            format!("at most {limit} remembered in a cluster"),
        )
        .retry_after(REQUESTS_RETRY)
}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic::{Code, Status};
    use tonic_types::StatusExt;

    #[test]
    fn a_field_is_named_as_in_the_request() {
        let rejection = Rejection::InvalidField {
            field: "lease_ms",
            must: "be 1 ms to 12 h",
        };
        let status: Status = Problem::from(&rejection).into();
        assert_eq!(status.message(), "`lease_duration` must be 1 ms to 12 h");
        let bad = status.get_details_bad_request().unwrap();
        assert_eq!(bad.field_violations[0].field, "lease_duration");
        assert_eq!(bad.field_violations[0].description, "must be 1 ms to 12 h");
    }

    #[test]
    fn a_declaration_that_differs_names_each_setting() {
        let rejection = Rejection::QueueExists {
            differs: vec![
                "lease_ms",
                "dead_letter",
                "message_ttl_ms",
                "rate",
                "idle_expiry_ms",
            ],
        };
        let status: Status = Problem::from(&rejection).into();
        assert_eq!(status.code(), Code::AlreadyExists);
        let failure = status.get_details_precondition_failure().unwrap();
        let subjects: Vec<_> = failure
            .violations
            .iter()
            .map(|v| v.subject.as_str())
            .collect();
        assert_eq!(
            subjects,
            [
                "settings.lease_duration",
                "settings.dead_letter",
                "settings.message_ttl",
                "settings.messages_per_second",
                "settings.idle_expiry"
            ]
        );
    }

    #[test]
    fn a_change_that_comes_too_late_is_told_the_present_etag() {
        let status: Status = Problem::from(&Rejection::RevisionMismatch { current: 3 }).into();
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.metadata["current_etag"], "r3");
    }

    #[test]
    fn too_many_names_the_limit_and_when_to_come_back() {
        for (what, reason) in [
            ("namespaces", "TOO_MANY_NAMESPACES"),
            ("queues", "TOO_MANY_QUEUES"),
            ("exchanges", "TOO_MANY_EXCHANGES"),
            ("bindings", "TOO_MANY_BINDINGS"),
            ("producers", "TOO_MANY_PRODUCERS"),
            ("producer names", "TOO_MANY_PRODUCERS"),
            ("nodes", "TOO_MANY_NODES"),
            ("sessions", "TOO_MANY_SESSIONS"),
            ("jobs", "TOO_MANY_JOBS"),
            ("schedules", "TOO_MANY_SCHEDULES"),
            ("bytes of scheduled messages", "TOO_MANY_SCHEDULES"),
        ] {
            let status: Status = Problem::from(&Rejection::TooMany { what, limit: 7 }).into();
            assert_eq!(status.code(), Code::ResourceExhausted);
            let info = status.get_details_error_info().unwrap();
            assert_eq!(
                (info.reason.as_str(), info.metadata["limit"].as_str()),
                (reason, "7")
            );
            let retry = status.get_details_retry_info().unwrap();
            assert_eq!(retry.retry_delay, Some(TOO_MANY_RETRY));
            let quota = status.get_details_quota_failure().unwrap();
            assert_eq!(quota.violations[0].subject, what);
        }
    }

    #[test]
    fn too_many_requests_are_soon_forgotten() {
        let what = "requests";
        let problem = Problem::from(&Rejection::TooMany { what, limit: 7 });
        assert!(problem.reason().invites_retry());
        assert_eq!(
            problem.message(),
            "the cluster remembers 7 request ids, its limit; try again after a pause, or publish with a producer"
        );
        let retry = Status::from(problem).get_details_retry_info().unwrap();
        assert_eq!(retry.retry_delay, Some(REQUESTS_RETRY));
    }

    #[test]
    fn what_was_expected_otherwise_is_named() {
        let name = || "importer".to_owned();
        let exists = Rejection::ProducerExists {
            name: name(),
            last_sequence: 902,
        };
        let not_found = Rejection::ProducerNotFound { name: name() };
        let exclusive = Rejection::QueueIsExclusive {
            queue: "answers".to_owned(),
        };
        for (rejection, reason, metadata) in [
            (&exists, "PRODUCER_EXISTS", ("name", "importer")),
            (&exists, "PRODUCER_EXISTS", ("last_sequence", "902")),
            (&not_found, "PRODUCER_NOT_FOUND", ("name", "importer")),
            (&exclusive, "QUEUE_IS_EXCLUSIVE", ("queue", "answers")),
        ] {
            let status: Status = Problem::from(rejection).into();
            let info = status.get_details_error_info().unwrap();
            let (key, value) = metadata;
            assert_eq!(
                (info.reason.as_str(), info.metadata[key].as_str()),
                (reason, value)
            );
            assert!(status.message().contains(value), "{status}");
        }
    }

    #[test]
    fn a_request_id_of_another_batch_says_what_to_do() {
        let problem = Problem::from(&Rejection::RequestReused);
        assert_eq!(problem.reason(), Reason::RequestIdReused);
        assert!(
            problem.message().contains("a new one for each batch"),
            "{problem}"
        );
    }

    #[test]
    fn a_job_is_named_where_it_is_not_there_or_has_ended() {
        let job = ticketrail_core::JobId(7);
        for (rejection, reason, code) in [
            (
                Rejection::JobNotFound { job },
                "JOB_NOT_FOUND",
                Code::NotFound,
            ),
            (
                Rejection::JobEnded { job },
                "JOB_ENDED",
                Code::FailedPrecondition,
            ),
        ] {
            let status: Status = Problem::from(&rejection).into();
            assert_eq!(status.code(), code);
            assert!(status.message().starts_with("operation 7 "), "{status}");
            let info = status.get_details_error_info().unwrap();
            assert_eq!(
                (info.reason.as_str(), info.metadata["job_id"].as_str()),
                (reason, "7")
            );
        }
    }

    #[test]
    fn the_limit_of_shards_advises_neither_a_removal_nor_a_retry() {
        let (what, limit) = ("shards", 32);
        let status: Status = Problem::from(&Rejection::TooMany { what, limit }).into();
        assert!(status.message().contains("removed ones count"), "{status}");
        assert!(status.get_details_retry_info().is_none());
    }

    #[test]
    fn a_gap_says_what_must_come_next() {
        let status: Status = Problem::from(&Rejection::OutOfSequence { expected: 42 }).into();
        let info = status.get_details_error_info().unwrap();
        assert_eq!(info.reason, "OUT_OF_SEQUENCE");
        assert_eq!(info.metadata["expected_sequence"], "42");
        assert!(
            status.get_details_retry_info().is_none(),
            "a retry as it is cannot help"
        );
    }
}
