//! The state machine version that introduced each command and each of its fields. A field matched as `_` is as old as its command,
//! unless a comment explains why older nodes may safely ignore it.

use prost::Message as _;
use ticketrail_core::command::*;
use ticketrail_core::limits::{PRIORITY_DEFAULT, TTL_MS_MAX};
use ticketrail_core::version::{
    ACCESS_KEYS, ARCHIVE, AUTO_DELETE, BINDING_ARGUMENTS, COMPACTION, CREDENTIAL_CHANGES,
    DEDUPLICATION, DEDUPLICATION_QUOTAS, DEFERRAL, DROPPED_RESULTS, EARLIER_DECLARATIONS,
    ENDING_QUEUES, EXCHANGES, FETCHED_OFFSETS, FILTERS, GROUP_REPAIRS, HOMES, IMPORTED_PASSWORDS,
    KEY_OWNERS, KEYS, LABELS, LASTING_NAMES, LETTERS_BY_FAILURE, LETTERS_BY_OFFSET, PAGED_INDEX,
    PARTITIONS, POLICIES, PRIORITIES, PURGED_LEASES, QUEUE_RETENTION, RABBITMQ_RULES,
    REFUSED_TOGETHER, RELEASE_0_4_0, RESERVED_LEASES, RESTORE_EPOCHS, RUN_OPTIONS, SCHEDULES,
    SESSION_MODES, SHARDS, SINGLE_MESSAGES, STATUSES, STREAMS, TIMES_AND_LIMITS,
    TRANSACTIONAL_PRODUCERS, TRANSACTIONS, USERS, WRAPPING_RANGES,
};
use ticketrail_core::{
    Binding, BindingRule, ExchangeSettings, HeaderMatch, Labelled, NewSecret, Permission, Progress,
    ScheduleSettings, SecretKind, SessionMode, UserId, split_group,
};
use ticketrail_proto::password::InnerHash;
use ticketrail_proto::stored::header_value_of;
use ticketrail_proto::{scram, v1};

use super::kinds::{self, A_GROUP, A_JOB, A_USER, AN_EXCHANGE, ENDING_LEASES, OVER_REDIS};
use super::needs::{Needs, each, since};
use super::settings::{of_changes, of_settings};
use crate::calendar::has_wrapping_range;
use crate::input::message::NewMessage;

/// The state machine stores any verifier, but an older node would refuse every login with a secret that has these keys.
pub(crate) const SCRAM_KEYS: Needs = since(RELEASE_0_4_0, "a credential for SCRAM");
const A_PASSWORD_HASH: Needs = since(IMPORTED_PASSWORDS, "`secret.password_hash`");
const A_HOME: Needs = since(HOMES, "`home`");
const EXTRA_RULES: Needs = since(RUN_OPTIONS, "a message with several routing keys");
const PREFETCH_BYTES: Needs = since(PRIORITIES, "`prefetch_bytes`");
const KEY_PREFETCH: Needs = since(KEYS, "`key_prefetch`");
const A_KEY: Needs = since(KEYS, "`message.properties.group_key`");
const AN_ID: Needs = since(DEDUPLICATION, "`message.properties.deduplication_id`");
const A_MODE: Needs = since(SESSION_MODES, "consuming over AMQP");
const LONG_TTL: Needs = since(RABBITMQ_RULES, "`message.properties.ttl` above a year");
const A_SCHEDULE: Needs = since(SCHEDULES, "a schedule");
const OVER_KAFKA: Needs = since(PARTITIONS, "a change over the Kafka port");
const COMPACTING: Needs = since(COMPACTION, "compaction");
const KAFKA_TRANSACTION: Needs = since(TRANSACTIONAL_PRODUCERS, "a transactional producer");
const WITH_LABELS: Needs = since(LABELS, "`labels`");

/// The state machine versions that a command needs. Formatted as a table, with one command per line.
#[rustfmt::skip]
pub(crate) fn of_command(command: &Command) -> Needs {
    match command {
        Command::Bootstrap(Bootstrap { cluster_id: _, hash_seed: _ })
        | Command::SetVersion(SetVersion { version: _ })
        | Command::CreateNamespace(CreateNamespace { namespace: _ })
        | Command::DeleteNamespace(DeleteNamespace { namespace: _ })
        // `in_order` needs no check here: `consuming/attachment/` sets it only from version 2 on.
        | Command::DetachConsumer(DetachConsumer { session: _, owner: _, release: _, in_order: _ })
        | Command::NodeBooted(NodeBooted { node: _, boot: _ })
        | Command::SessionsLost(SessionsLost { node: _, boot: _ })
        | Command::AdmitNode(AdmitNode { node: _, disk: _ })
        | Command::RetireNode(RetireNode { node: _ }) => Needs::NOTHING,
        Command::ChangeCatalog(_) => since(SHARDS, "a shard"),
        Command::ChangeArchive(_) => since(ARCHIVE, "an archive"),
        Command::PageIndex(_) => since(PAGED_INDEX, "a page of a stream's index"),
        Command::SetTlsPolicy(SetTlsPolicy { cluster_id: _, policy }) => kinds::tls_policy(*policy),

        Command::CreateUser(CreateUser { name: _, description: _, permissions, secret, max_connections: _, home, key: _ }) => A_USER.and(A_HOME.when(!home.is_empty())).and(each(permissions, of_permission)).and(each(secret, of_secret)),
        Command::UpdateUser(UpdateUser { name: _, description: _, disabled: _, max_connections: _, home, replace_permissions: _, disallow, allow }) => A_USER.and(A_HOME.when(home.is_some())).and(each(disallow.iter().chain(allow), of_permission)),
        Command::AddSecret(AddSecret { user: _, secret, end_others_after_ms: _ }) => of_secret(secret),
        Command::EndSecret(EndSecret { user: _, secret: _, after_ms: _ })
        | Command::DeleteUser(DeleteUser { name: _ }) => A_USER,
        Command::SetQuota(SetQuota { namespace: _, max_queues: _, max_bytes: _, max_routes: _, max_deduplication_ids }) => since(USERS, "a quota").and(since(DEDUPLICATION_QUOTAS, "`max_deduplication_ids`").when(max_deduplication_ids.is_some())),
        Command::Note => since(USERS, "the audit log"),

        Command::DeleteQueue(DeleteQueue { namespace: _, queue, if_empty: _, if_unused, ignores_leased }) => of_name(queue).and(since(RABBITMQ_RULES, "deleting a queue on RabbitMQ's conditions").when(*if_unused || *ignores_leased)),
        // `include_parked` needs no check: version 1 ignores it, and leaves parked messages in place.
        Command::PurgeQueue(PurgeQueue { namespace: _, queue, include_delayed: _, include_parked: _, include_leased, rest: _ }) => of_name(queue).and(since(PURGED_LEASES, "purging messages in flight").when(*include_leased)),
        // Older nodes may ignore `client`, which version 1 does not store, and `consumer_name`, which no version reads.
        Command::Receive(Receive { namespace: _, queue, max_messages: _, lease_ms: _, attempt: _, client: _, consumer_name: _, key_prefetch, offsets }) => of_name(queue).and(KEY_PREFETCH.when(*key_prefetch != 1)).and(since(DEFERRAL, "receiving a deferred message").when(!offsets.is_empty())),

        Command::CreateQueue(CreateQueue { namespace: _, queue: _, settings }) => of_settings(settings),
        Command::UpdateQueue(UpdateQueue { namespace: _, queue, changes, revision: _ }) => of_name(queue).and(of_changes(changes)),
        Command::CreateGroup(CreateGroup { namespace: _, stream: _, group: _, start, settings }) => kinds::stream_position(*start).and(of_settings(settings)),
        Command::NoteDeclaration(CreateQueue { namespace: _, queue: _, settings }) => since(EARLIER_DECLARATIONS, "remembering a declaration").and(of_settings(settings)),
        // Older versions ignore `keeps_pending`, and seek as their release did.
        Command::SeekGroup(SeekGroup { namespace: _, name: _, to, keeps_pending: _ }) => kinds::stream_position(*to),
        Command::CreateExchange(CreateExchange { namespace: _, exchange: _, settings }) => of_exchange(settings),
        Command::UpdateExchange(UpdateExchange { namespace: _, exchange: _, alternate_exchange: _ }) => AN_EXCHANGE,
        Command::DeleteExchange(DeleteExchange { namespace: _, exchange: _, with_bindings: _, with_sources }) => AN_EXCHANGE.and(since(RABBITMQ_RULES, "deleting the bindings to an exchange").when(*with_sources)),
        Command::CreateBinding(CreateBinding { namespace: _, binding })
        | Command::DeleteBinding(DeleteBinding { namespace: _, binding }) => of_binding(binding),
        Command::ReplaceBindings(command) => since(FILTERS, "a filter on more than exact values of attributes").and(of_command(&command.single())),
        Command::CreateLabelled(CreateLabelled { creation, labels: _ }) => WITH_LABELS.and(of_command(&creation.clone().into())),
        Command::Declare(Declare { creation, labels: _ }) => since(RABBITMQ_RULES, "a declaration over AMQP").and(of_command(&creation.clone().into())),
        Command::UpdateLabels(UpdateLabels { namespace: _, subject, set: _, remove: _ }) => of_labelled(subject),
        Command::ChangePolicies(ChangePolicies { namespace: _, set: _, remove: _ }) => since(POLICIES, "a policy"),

        // `may_take_over` needs no check: before version 3 all producers belong to `anonymous`, so it has no effect.
        Command::OpenProducer(OpenProducer { namespace: _, name: _, fresh_id: _, expected, user, may_take_over: _ }) => each(*expected, kinds::producer_past).and(of_user(*user)),
        Command::DeleteProducer(DeleteProducer { namespace: _, name: _ }) => since(LASTING_NAMES, "the end of a producer's name"),
        Command::Publish(publish) => of_publish(publish),
        Command::Transact(Transact { namespace: _, request: _, settle, publish }) => since(TRANSACTIONS, "a transaction").and(since(KEY_OWNERS, "the state of a session").when(settle.session.is_some())).and(each(&settle.ranges, of_range)).and(of_publish(publish)),
        Command::CancelDelayed(CancelDelayed { namespace: _, queue: _, messages: _ }) => since(TIMES_AND_LIMITS, "the end of a delay"),

        Command::AttachConsumer(attach) => of_consumer(attach),
        Command::SetPrefetch(SetPrefetch { session: _, owner: _, prefetch: _, prefetch_bytes, passive }) => PREFETCH_BYTES.when(prefetch_bytes.is_some()).and(A_MODE.when(*passive)),
        Command::Fetch(Fetch { session: _, owner: _, offsets }) => A_MODE.and(since(FETCHED_OFFSETS, "a selector on a queue").when(!offsets.is_empty())),
        // `consuming/settle.rs` sets `session` and `owner` only in versions that know them, and versions before 3 ignore `reasons`.
        Command::Settle(Settle { session: _, owner: _, ranges, reasons: _ }) => each(ranges, of_range),
        Command::EndLeases(EndLeases { namespace: _, queue, holder }) => of_name(queue).and(ENDING_LEASES).and(each(holder, kinds::holder)),

        Command::Push(Push { queue: _, end, create: _, only_if_filled: _, publish }) => OVER_REDIS.and(each(*end, kinds::end)).and(of_publish(publish)),
        Command::Pop(Pop { namespace: _, queues: _, end, count: _, to, fetched }) => kinds::end(*end).and(since(ARCHIVE, "an archive").when(fetched.is_some())).and(each(to, |PopTarget { queue: _, end, create: _ }| kinds::end(*end))),
        Command::Together(Together { namespace: _, count: _ }) => since(REFUSED_TOGETHER, "refusing commands together"),
        Command::TrimStream(TrimStream { namespace: _, stream: _, keep, limit: _ }) => kinds::keep(*keep),
        Command::AsConsumer(AsConsumer { namespace: _, stream: _, group: _, consumer: _, action }) => kinds::consumer_action(action),
        Command::TrimList(TrimList { namespace: _, queue: _, start: _, stop: _ })
        | Command::DeleteFromStream(DeleteFromStream { namespace: _, stream: _, messages: _ })
        | Command::Expire(Expire { namespace: _, queue: _, after_ms: _, when: ExpireWhen { unset: _, later: _, sooner: _ } })
        | Command::AcknowledgePending(AcknowledgePending { namespace: _, stream: _, group: _, messages: _ }) => OVER_REDIS,
        Command::Produce(Produce { namespace: _, stream: _, partition: _, count: _, bytes: _, max_time_ms: _, has_keys: _, lacks_key, only_tombstones, sequence: _, transaction }) => {
            OVER_KAFKA.and(KAFKA_TRANSACTION.when(transaction.is_some())).and(COMPACTING.when(*lacks_key || *only_tombstones))
        }
        Command::TrimPartitions(TrimPartitions { namespace: _, stream: _, starts: _ })
        | Command::LoadKeys(LoadKeys { stream: _, first: _, keys: _ })
        | Command::UnloadKeys(UnloadKeys { stream: _, first: _, count: _ })
        | Command::JoinGroup(JoinGroup { group: _, member: _, is_new: _, protocol_type: _, profile: _, session_ms: _, gather_ms: _, connected_at: _ })
        | Command::SyncGroup(SyncGroup { group: _, member: _, assignments: _ })
        | Command::RenewMember(RenewMember { group: _, member: _, session_ms: _ })
        | Command::LeaveGroup(LeaveGroup { group: _, member: _ })
        | Command::DeleteMembership(DeleteMembership { group: _ })
        | Command::DeletePositions(DeletePositions { group: _, stream: _, partitions: _ }) => OVER_KAFKA,
        Command::CommitPositions(CommitPositions { group: _, member: _, stream: _, positions, idle_expiry_ms: _, connected_at: _ }) => {
            OVER_KAFKA.and(each(positions, |NewPosition { partition: _, offset: _, metadata: _, epoch }| since(RESTORE_EPOCHS, "a position's leader epoch").when(epoch.is_some())))
        }
        Command::RemoveRecords(RemoveRecords { stream: _, cause, ranges: _ }) => kinds::removal_cause(*cause),
        Command::NoteCompaction(NoteCompaction { stream: _, below: _, revisited: _, has_leftovers: _ }) => COMPACTING,
        Command::InitTransactional(InitTransactional { id: _, new_id: _, current: _, timeout_ms: _, origin: _ })
        | Command::AddToTransaction(AddToTransaction { id: _, producer: _, origin: _, partitions: _, announces_positions: _ })
        | Command::AddPositions(AddPositions { id: _, producer: _, origin: _, group: _, member: _, positions: _, idle_expiry_ms: _ })
        | Command::EndTransaction(EndTransaction { id: _, producer: _, origin: _, commits: _ })
        | Command::AbortTransaction(AbortTransaction { id: _, began_index: _ }) => KAFKA_TRANSACTION,

        Command::RetimeMessages(RetimeMessages { namespace: _, queue: _, first: _, count: _, raised_from_ms: _ }) => since(QUEUE_RETENTION, "a new time to live for stored messages"),
        Command::Reserve(Settle { session: _, owner: _, ranges, reasons: _ }) => since(RESERVED_LEASES, "a reserved lease").and(each(ranges, of_range)),
        Command::RemoveMessages(RemoveMessages { namespace: _, queue, messages, to_queue }) => of_removal(messages, to_queue.is_some()).and(since(GROUP_REPAIRS, "`group`").when(split_group(queue).1.is_some())),
        Command::ForwardDeadLetters(ForwardDeadLetters { letters })
        | Command::AdvanceJob(AdvanceJob { job: _, from: _, to: _, letters }) => A_JOB.and(each(letters, of_letter)),
        Command::StartJob(StartJob { namespace: _, queue, task, filter, rate: _ }) => of_name(queue).and(kinds::job_task(task)).and(of_filter(filter)),
        Command::ChangeJob(ChangeJob { namespace: _, job: _, change }) => kinds::job_change(*change),

        Command::SettleWithOutput(SettleWithOutput { settle, bytes: _, result_dropped }) => since(STATUSES, "a result or a traceback").and(since(DROPPED_RESULTS, "`result_dropped`").when(*result_dropped)).and(each(&settle.ranges, of_range)),
        Command::ReportProgress(ReportProgress { queue: _, offset: _, fence: _, progress: Progress { millionths: _, note: _ } }) => since(STATUSES, "`progress`"),
        Command::CancelMessage(CancelMessage { at }) => since(STATUSES, "cancelling a message").and(of_place(at)),

        Command::CreateSchedule(CreateSchedule { schedule: _, settings, first: _ })
        | Command::UpdateSchedule(UpdateSchedule { schedule: _, settings, first: _, revision: _ }) => of_schedule(settings),
        Command::PauseSchedule(PauseSchedule { schedule: _, paused: _ })
        | Command::DeleteSchedule(DeleteSchedule { schedule: _ })
        | Command::AdvanceSchedule(AdvanceSchedule { schedule: _, revision: _, due: _, step: ScheduleStep::Skip { count: _, last: _, paused: _ }, next: _ }) => A_SCHEDULE,
        Command::AdvanceSchedule(AdvanceSchedule { schedule: _, revision: _, due: _, step: ScheduleStep::Publish(publish), next: _ })
        | Command::RunSchedule(RunSchedule { schedule: _, revision: _, publish }) => A_SCHEDULE.and(of_publish(publish)),
    }
}

/// The version that a command's queue name needs: the name may refer to a consumer group, which older versions lack.
fn of_name(queue: &str) -> Needs {
    A_GROUP.when(split_group(queue).1.is_some())
}

fn of_schedule(settings: &ScheduleSettings) -> Needs {
    let ScheduleSettings {
        recurrence,
        exchange: _,
        routing_key: _,
        message: _,
        on_missed: _,
        skip_overlapping: _,
    } = settings;
    // The state machine does not read the expression, but an older leader could not.
    let wraps = has_wrapping_range(recurrence);
    A_SCHEDULE.and(since(WRAPPING_RANGES, "a range that wraps around in `cron`").when(wraps))
}

fn of_publish(publish: &Publish) -> Needs {
    // `publisher` needs no check: only status records read it, and older versions have none.
    let Publish {
        namespace: _,
        publisher: _,
        producer,
        atomic: _,
        runs,
        keys,
        deduplication_ids,
        takes,
        request,
    } = publish;
    let of_request = |PublishRequest { id: _, digest: _ }| since(LASTING_NAMES, "`request_id`");
    each(*request, of_request)
        .and(each(takes, of_taken))
        .and(each(producer, of_producer))
        .and(each(runs, of_run))
        .and(A_KEY.when(!keys.is_empty()))
        .and(AN_ID.when(!deduplication_ids.is_empty()))
}

fn of_producer(producer: &ProducerSequence) -> Needs {
    // `former_digests` needs no check: version 1 ignores it.
    let ProducerSequence {
        id: _,
        epoch: _,
        first_sequence: _,
        digests: _,
        former_digests: _,
        user,
    } = producer;
    of_user(*user)
}

fn of_user(user: UserId) -> Needs {
    A_USER.when(user != UserId::ANONYMOUS)
}

fn of_permission(permission: &Permission) -> Needs {
    let Permission {
        right,
        namespace: _,
        name: _,
        group: _,
    } = permission;
    kinds::right(*right)
}

fn of_secret(secret: &NewSecret) -> Needs {
    let NewSecret {
        id: _,
        kind,
        verifier,
        valid_for_ms: _,
        made_with,
    } = secret;
    // The state machine stores any kind of secret, but an older one would count an access key as an administrator's login.
    since(ACCESS_KEYS, "an access key")
        .when(*kind == SecretKind::ACCESS_KEY)
        .and(A_USER)
        .and(since(CREDENTIAL_CHANGES, "a session").when(made_with.is_some()))
        .and(SCRAM_KEYS.when(scram::Keys::of(*kind, verifier).is_some()))
        .and(A_PASSWORD_HASH.when(InnerHash::of(*kind, verifier).is_some()))
}

fn of_run(run: &PublishRun) -> Needs {
    let PublishRun {
        exchange,
        routing_key: _,
        priority,
        count: _,
        bytes: _,
        mandatory: _,
        timing,
        options,
    } = run;
    of_way(exchange, *priority, timing).and(of_options(options))
}

fn of_options(options: &RunOptions) -> Needs {
    since(COMPACTION, "a tombstone")
        .when(options.allowance == Allowance::HalfIfCompacted)
        .and(EXTRA_RULES.when(*options != RunOptions::NONE))
}

/// The state machine versions needed to publish this one message.
pub(crate) fn of_message(message: &NewMessage) -> Needs {
    of_way(&message.exchange, message.priority, &message.timing)
        .and(A_KEY.when(message.key.is_some()))
        .and(AN_ID.when(message.deduplication_id.is_some()))
        .and(of_options(&message.options))
}

/// The state machine versions that a message's exchange, priority and timing need.
fn of_way(exchange: &str, priority: u8, timing: &Timing) -> Needs {
    let Timing {
        ttl_ms,
        delay_ms,
        deliver_at,
    } = timing;
    let time = |what, is_set| since(TIMES_AND_LIMITS, what).when(is_set);
    Needs::NOTHING
        .and(since(EXCHANGES, "`exchange`").when(!exchange.is_empty()))
        .and(since(PRIORITIES, "`message.properties.priority`").when(priority != PRIORITY_DEFAULT))
        .and(time("`message.properties.ttl`", ttl_ms.is_some()))
        .and(LONG_TTL.when(*ttl_ms > Some(TTL_MS_MAX)))
        .and(time(
            "`message.properties.deliver_at`",
            deliver_at.is_some(),
        ))
        .and(time("`message.properties.delay`", *delay_ms > 0))
}

fn of_consumer(attach: &AttachConsumer) -> Needs {
    // Older nodes may ignore `client`, which version 1 does not store, and `consumer_name`, which no version reads.
    let AttachConsumer {
        namespace: _,
        queue,
        session: _,
        owner: _,
        prefetch: _,
        prefetch_bytes,
        lease_ms: _,
        priority,
        client: _,
        exclusive,
        consumer_name: _,
        key_prefetch,
        user,
        mode,
        declaration,
        queue_owner,
    } = attach;
    let of_declaration =
        |QueueDeclaration {
             settings,
             labels: _,
         }: &QueueDeclaration| A_MODE.and(of_settings(settings));
    of_name(queue)
        .and(since(ENDING_QUEUES, "`exclusive`").when(*exclusive))
        .and(since(PRIORITIES, "`consumer_priority`").when(*priority != 0))
        .and(PREFETCH_BYTES.when(prefetch_bytes.is_some()))
        .and(KEY_PREFETCH.when(*key_prefetch != 1))
        .and(of_user(*user))
        .and(A_MODE.when(*mode != SessionMode::default() || queue_owner.is_some()))
        .and(since(KEY_OWNERS, "a session of Service Bus").when(mode.key.is_some()))
        .and(each(declaration.as_deref(), of_declaration))
}

fn of_range(range: &SettleRange) -> Needs {
    // `reason` needs no check: versions before 3 ignore it.
    let SettleRange {
        queue: _,
        first_offset: _,
        count: _,
        first_fence: _,
        kind,
        reason: _,
    } = range;
    kinds::settlement(*kind)
}

fn of_exchange(settings: &ExchangeSettings) -> Needs {
    let ExchangeSettings {
        kind,
        alternate_exchange: _,
        auto_delete,
        rabbitmq_rules,
    } = settings;
    kinds::exchange_type(*kind)
        .and(since(AUTO_DELETE, "`settings.auto_delete`").when(*auto_delete))
        .and(since(RABBITMQ_RULES, "`settings.rabbitmq_rules`").when(*rabbitmq_rules))
}

fn of_binding(binding: &Binding) -> Needs {
    let Binding {
        exchange: _,
        to,
        rule,
    } = binding;
    let BindingRule {
        key: _,
        headers,
        any: _,
        filter,
    } = rule;
    let values = headers
        .iter()
        .filter_map(|HeaderMatch { name: _, value }| header_value_of(value.as_ref()?));
    let has_arguments = matches!(&headers[..], [only] if only.name == BindingRule::ARGUMENTS);
    kinds::destination(to)
        .and(each(values, of_value))
        .and(since(BINDING_ARGUMENTS, "a binding with arguments").when(has_arguments))
        .and(since(FILTERS, "a binding with a filter").when(filter.is_some()))
}

fn of_labelled(subject: &Labelled) -> Needs {
    match subject {
        Labelled::Namespace | Labelled::Queue(_) | Labelled::Exchange(_) => WITH_LABELS,
        Labelled::Binding(binding) => WITH_LABELS.and(of_binding(binding)),
    }
}

fn of_taken(taken: &Taken) -> Needs {
    match taken {
        Taken::Letter(at) => of_place(at),
        Taken::Message(at) => since(SINGLE_MESSAGES, "replacing a message").and(of_place(at)),
    }
}

fn of_removal(messages: &[MessageRef], has_target: bool) -> Needs {
    let removal = match has_target {
        true => since(SINGLE_MESSAGES, "moving a message"),
        false => since(SINGLE_MESSAGES, "deleting a message"),
    };
    removal.and(each(
        messages,
        |MessageRef {
             offset: _,
             message: _,
         }| removal,
    ))
}

fn of_letter(letter: &Letter) -> Needs {
    let Letter {
        at,
        routing_key: _,
        headers: _,
        fields,
        routing,
        ttl_ms,
    } = letter;
    of_place(at)
        .and(EXTRA_RULES.when(routing.is_some() || ttl_ms.is_some()))
        .and(since(FILTERS, "a binding with a filter").when(!fields.is_empty()))
}

fn of_place(place: &MessageAt) -> Needs {
    let MessageAt {
        queue: _,
        offset: _,
        message: _,
    } = place;
    A_JOB
}

/// The version that a stored message filter needs. The state machine does not read filters, but the leader does,
/// and an older leader that ignored a condition would delete too many dead letters.
fn of_filter(stored: &[u8]) -> Needs {
    let filter = v1::MessageFilter::decode(stored).unwrap_or_default();
    let reasons = each(filter.reasons(), kinds::death_reason);
    let v1::MessageFilter {
        message_ids: _,
        reasons: _,
        source_queue: _,
        died_after: _,
        died_before: _,
        headers,
        body_text: _,
        offsets,
        failure_kinds,
        failure_reason,
        failure_pattern,
        source_group,
    } = filter;
    let offsets = since(LETTERS_BY_OFFSET, "`filter.offsets`").when(!offsets.is_empty());
    let failure = |what, is_set| since(LETTERS_BY_FAILURE, what).when(is_set);
    let failures = failure("`filter.failure_kinds`", !failure_kinds.is_empty())
        .and(failure("`filter.failure_reason`", failure_reason.is_some()))
        .and(failure(
            "`filter.failure_pattern`",
            failure_pattern.is_some(),
        ));
    let group = since(STREAMS, "`filter.source_group`").when(!source_group.is_empty());
    reasons.and(offsets).and(failures).and(group).and(each(
        headers.into_iter().filter_map(|header| header.value),
        of_value,
    ))
}

fn of_value(value: v1::HeaderValue) -> Needs {
    each(&value.value, kinds::header_value)
}
