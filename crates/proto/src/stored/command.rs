//! Commands, as the log holds them.

mod attach;
mod groups;
mod letters;
mod lists;
mod messages;
mod named_consumers;
mod publish;
mod schedules;
mod settle;
mod statuses;
mod topology;
mod transact;

use bytes::Bytes;
use prost::Message as _;
use ticketrail_core::command::{
    AdmitNode, Bootstrap, ConsumerAction, CreateLabelled, Declare, DeleteBinding, DeleteExchange,
    DeleteNamespace, DeleteProducer, DeleteQueue, DeleteUser, DetachConsumer, Fetch, NodeBooted,
    OpenProducer, ProducerPast, PublishRun, PurgeQueue, PurgeRest, Receive, RetireNode,
    SessionsLost, SetPrefetch, SetVersion, Timing, UpdateExchange, UpdateQueue,
};
use ticketrail_core::{
    Act, BootId, Command, DiskId, NodeId, Offset, ProducerId, QueueId, SessionId, UserId,
};

use self::attach::{attach, attach_from};
use self::publish::{publish, publish_from};
use self::settle::{settle, settle_from};
use self::transact::{transact, transact_from};
use super::error::{DecodeError, required};
use super::exchange::{binding, binding_from};
use super::parts::{
    client, client_from, id128, id128_from, key_prefetch, key_prefetch_from, owner, owner_from,
};
use super::tls::{set_tls_policy, set_tls_policy_from};
use super::{membership, partitions, users};
use crate::store;
use crate::store::advance_schedule::Step;
use crate::store::command::Kind;

/// The caller that waits for a command's outcome. The state machine never sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Origin {
    /// The node.
    pub node: NodeId,
    /// Identifies the run of the node's process; it changes with each restart.
    pub boot: BootId,
    /// A number that the process chose, and never uses twice.
    pub correlation: u64,
}

/// A command with everything that is stored beside it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredCommand {
    /// The caller that waits for the outcome, if any.
    pub origin: Option<Origin>,
    /// What the state machine sees.
    pub command: Command,
    /// The encoded messages of [`Command::publish`], as many as the sum of its runs' counts, or the output of a `SettleWithOutput`.
    /// A `Produce` has its one batch here. Empty for other commands.
    pub messages: Vec<Bytes>,
    /// Who requested the command, for the audit log.
    pub act: Option<Box<Act>>,
}

impl From<Command> for StoredCommand {
    /// A command without messages, for which nobody waits.
    fn from(command: Command) -> Self {
        Self {
            origin: None,
            command,
            messages: Vec::new(),
            act: None,
        }
    }
}

impl StoredCommand {
    /// An upper bound of the bytes that the command adds to an entry. Frequent commands need no encoding for it.
    #[must_use]
    pub fn bytes_max(&self) -> usize {
        /// Covers the origin, a call's numbers and the framing.
        const FIXED_BYTES: usize = 256;
        /// A time and an offset, with their framing.
        const PLACE_BYTES: usize = 24;
        let messages = self.messages.iter().map(|message| message.len() + 6);
        FIXED_BYTES
            + match (&self.command, &self.act) {
                (Command::Publish(c), None) => publish::bytes_max(c) + messages.sum::<usize>(),
                (Command::Settle(c) | Command::Reserve(c), None) => settle::bytes_max(c),
                (Command::Transact(c), None) => {
                    let parts = settle::bytes_max(&c.settle) + publish::bytes_max(&c.publish);
                    FIXED_BYTES + c.namespace.len() + parts + messages.sum::<usize>()
                }
                (Command::SettleWithOutput(c), None) => {
                    settle::bytes_max(&c.settle) + messages.sum::<usize>()
                }
                (Command::Receive(c), None) => {
                    c.namespace.len() + c.queue.len() + c.consumer_name.len() + 2 * c.attempt.len()
                }
                (Command::Push(c), None) => lists::push_bytes_max(c) + messages.sum::<usize>(),
                (Command::Pop(c), None) => lists::pop_bytes_max(c),
                (Command::Produce(c), None) => {
                    c.namespace.len() + c.stream.len() + messages.sum::<usize>()
                }
                (Command::AsConsumer(c), None) if !matches!(c.action, ConsumerAction::Claim(_)) => {
                    c.namespace.len() + c.stream.len() + c.group.len() + c.consumer.len()
                }
                (Command::AcknowledgePending(c), None) => {
                    c.namespace.len()
                        + c.stream.len()
                        + c.group.len()
                        + PLACE_BYTES * c.messages.len()
                }
                _ => stored_command(self).encoded_len(),
            }
    }
}

/// Encodes a command. If it has a [`Command::publish`], `messages` holds its encoded messages, as many as the sum of its runs' counts.
/// For a `SettleWithOutput` it holds the output, for a `Produce` the batch, and for any other command it is empty.
#[must_use]
pub fn encode_command(command: &Command, origin: Option<Origin>, messages: &[Bytes]) -> Bytes {
    let stored = store::Command {
        origin: origin.map(Into::into),
        kind: Some(kind_of(command, messages)),
        act: None,
    };
    stored.encode_to_vec().into()
}

/// The stored form of a command. Its audit record is shortened to the size that the audit log keeps.
pub(super) fn stored_command(call: &StoredCommand) -> store::Command {
    store::Command {
        origin: call.origin.map(Into::into),
        kind: Some(kind_of(&call.command, &call.messages)),
        act: call
            .act
            .as_ref()
            .map(|act| Box::new(users::act(act.shortened()))),
    }
}

pub(super) fn stored_command_from(
    mut stored: store::Command,
) -> Result<StoredCommand, DecodeError> {
    let take = |publish: &mut store::Publish| std::mem::take(&mut publish.messages);
    let messages = match &mut stored.kind {
        Some(Kind::Publish(publish)) => Some(take(publish)),
        Some(Kind::Transact(transact)) => transact.publish.as_mut().map(take),
        Some(Kind::Push(push)) => push.publish.as_mut().map(take),
        Some(Kind::SettleWithOutput(settle)) => Some(std::mem::take(&mut settle.messages)),
        Some(Kind::AdvanceSchedule(advance)) => match &mut advance.step {
            Some(Step::Publish(publish)) => Some(take(publish)),
            _ => None,
        },
        Some(Kind::RunSchedule(run)) => run.publish.as_mut().map(take),
        Some(Kind::Produce(produce)) => Some(std::mem::take(&mut produce.messages)),
        _ => None,
    };
    Ok(StoredCommand {
        messages: messages.unwrap_or_default(),
        origin: stored.origin.map(Into::into),
        act: stored.act.take().map(|act| Box::new(users::act_from(*act))),
        command: command_from(stored)?,
    })
}

/// The runs of the messages that a command stores.
pub(super) fn runs_of(command: &Command) -> &[PublishRun] {
    /// An output is found in the log as one message without a route.
    static OUTPUT: [PublishRun; 1] = [PublishRun {
        exchange: String::new(),
        routing_key: String::new(),
        priority: 0,
        count: 1,
        bytes: 0,
        mandatory: false,
        timing: Timing {
            ttl_ms: None,
            delay_ms: 0,
            deliver_at: None,
        },
        options: ticketrail_core::command::RunOptions::NONE,
    }];
    match command {
        Command::SettleWithOutput(_) => &OUTPUT,
        _ => command.publish().map_or(&[], |publish| &publish.runs),
    }
}

pub(super) fn message_count(command: &Command) -> u64 {
    if let Command::Produce(_) = command {
        return 1;
    }
    runs_of(command)
        .iter()
        .map(|run| u64::from(run.count))
        .sum()
}

impl From<Origin> for store::Origin {
    fn from(origin: Origin) -> Self {
        Self {
            node_id: origin.node.0,
            boot_id: origin.boot.0,
            correlation: origin.correlation,
        }
    }
}

impl From<store::Origin> for Origin {
    fn from(origin: store::Origin) -> Self {
        Self {
            node: NodeId(origin.node_id),
            boot: BootId(origin.boot_id),
            correlation: origin.correlation,
        }
    }
}

fn kind_of(command: &Command, messages: &[Bytes]) -> Kind {
    match command {
        Command::Bootstrap(c) => Kind::Bootstrap(store::Bootstrap {
            cluster_id: Some(id128(c.cluster_id)),
            hash_seed: c.hash_seed,
        }),
        Command::SetVersion(c) => Kind::SetVersion(store::SetVersion { version: c.version }),
        Command::CreateNamespace(c) => Kind::CreateNamespace(topology::create_namespace(c)),
        Command::DeleteNamespace(c) => Kind::DeleteNamespace(store::DeleteNamespace {
            namespace: c.namespace.clone(),
        }),
        Command::CreateQueue(c) => Kind::CreateQueue(topology::create_queue(c)),
        Command::NoteDeclaration(c) => Kind::NoteDeclaration(topology::create_queue(c)),
        Command::UpdateQueue(c) => Kind::UpdateQueue(store::UpdateQueue {
            namespace: c.namespace.clone(),
            queue: c.queue.clone(),
            changes: Some((&c.changes).into()),
            revision: c.revision,
        }),
        Command::DeleteQueue(c) => Kind::DeleteQueue(store::DeleteQueue {
            namespace: c.namespace.clone(),
            queue: c.queue.clone(),
            if_empty: c.if_empty,
            if_unused: c.if_unused,
            ignores_leased: c.ignores_leased,
        }),
        Command::PurgeQueue(c) => Kind::PurgeQueue(store::PurgeQueue {
            namespace: c.namespace.clone(),
            queue: c.queue.clone(),
            include_delayed: c.include_delayed,
            include_parked: c.include_parked,
            include_leased: c.include_leased,
            rest: c.rest.map(|rest| store::PurgeRest {
                queue_id: rest.queue.0,
                below: rest.below.0,
            }),
        }),
        Command::ForwardDeadLetters(c) => Kind::ForwardDeadLetters(letters::forward(c)),
        Command::StartJob(c) => Kind::StartJob(letters::start_job(c)),
        Command::AdvanceJob(c) => Kind::AdvanceJob(letters::advance_job(c)),
        Command::ChangeJob(c) => Kind::ChangeJob(letters::change_job(c)),
        Command::CancelDelayed(c) => Kind::CancelDelayed(letters::cancel_delayed(c)),
        Command::EndLeases(c) => Kind::EndLeases(letters::end_leases(c)),
        Command::RetimeMessages(c) => Kind::RetimeMessages(messages::retime(c)),
        Command::RemoveMessages(c) => Kind::RemoveMessages(messages::remove(c)),
        Command::CreateGroup(c) => Kind::CreateGroup(groups::create(c)),
        Command::SeekGroup(c) => Kind::SeekGroup(groups::seek(c)),
        Command::CreateExchange(c) => Kind::CreateExchange(topology::create_exchange(c)),
        Command::UpdateExchange(c) => Kind::UpdateExchange(store::UpdateExchange {
            namespace: c.namespace.clone(),
            exchange: c.exchange.clone(),
            alternate_exchange: c.alternate_exchange.clone(),
        }),
        Command::DeleteExchange(c) => Kind::DeleteExchange(store::DeleteExchange {
            namespace: c.namespace.clone(),
            exchange: c.exchange.clone(),
            with_bindings: c.with_bindings,
            with_sources: c.with_sources,
        }),
        Command::CreateBinding(c) => Kind::CreateBinding(topology::create_binding(c)),
        Command::DeleteBinding(c) => Kind::DeleteBinding(store::DeleteBinding {
            namespace: c.namespace.clone(),
            binding: Some(binding(&c.binding)),
        }),
        Command::CreateLabelled(c) => {
            Kind::CreateLabelled(topology::create_labelled(&c.creation, &c.labels))
        }
        Command::Declare(c) => Kind::Declare(topology::create_labelled(&c.creation, &c.labels)),
        Command::UpdateLabels(c) => Kind::UpdateLabels(topology::update_labels(c)),
        Command::OpenProducer(c) => Kind::OpenProducer(store::OpenProducer {
            namespace: c.namespace.clone(),
            name: c.name.clone(),
            fresh_id: Some(id128(c.fresh_id.0)),
            expected: match c.expected {
                None => store::ProducerPast::Unspecified,
                Some(ProducerPast::New) => store::ProducerPast::New,
                Some(ProducerPast::Known) => store::ProducerPast::Known,
            } as i32,
            user_id: c.user.0,
            may_take_over: c.may_take_over,
        }),
        Command::DeleteProducer(c) => Kind::DeleteProducer(store::DeleteProducer {
            namespace: c.namespace.clone(),
            name: c.name.clone(),
        }),
        Command::Publish(c) => Kind::Publish(publish(c, messages)),
        Command::Receive(c) => Kind::Receive(store::Receive {
            namespace: c.namespace.clone(),
            queue: c.queue.clone(),
            max_messages: c.max_messages,
            lease_ms: c.lease_ms,
            attempt: Bytes::copy_from_slice(&c.attempt),
            client: client(c.client),
            consumer_name: c.consumer_name.clone(),
            key_prefetch: key_prefetch(c.key_prefetch),
        }),
        Command::AttachConsumer(c) => Kind::AttachConsumer(attach(c)),
        Command::SetPrefetch(c) => Kind::SetPrefetch(store::SetPrefetch {
            session: Some(id128(c.session.0)),
            owner: Some(owner(c.owner)),
            prefetch: c.prefetch,
            prefetch_bytes: c.prefetch_bytes,
            passive: c.passive,
        }),
        Command::Fetch(c) => Kind::Fetch(store::Fetch {
            session: Some(id128(c.session.0)),
            owner: Some(owner(c.owner)),
        }),
        Command::DetachConsumer(c) => Kind::DetachConsumer(store::DetachConsumer {
            session: Some(id128(c.session.0)),
            owner: Some(owner(c.owner)),
            release: c.release,
            in_order: c.in_order,
        }),
        Command::Settle(c) => Kind::Settle(settle(c)),
        Command::Reserve(c) => Kind::Reserve(settle(c)),
        Command::Transact(c) => Kind::Transact(transact(c, messages)),
        Command::Push(c) => Kind::Push(lists::push(c, messages)),
        Command::Pop(c) => Kind::Pop(lists::pop(c)),
        Command::TrimList(c) => Kind::TrimList(lists::trim_list(c)),
        Command::TrimStream(c) => Kind::TrimStream(lists::trim_stream(c)),
        Command::DeleteFromStream(c) => Kind::DeleteFromStream(lists::delete(c)),
        Command::Together(c) => Kind::Together(lists::together(c)),
        Command::Expire(c) => Kind::Expire(lists::expire(c)),
        Command::AsConsumer(c) => Kind::AsConsumer(named_consumers::act(c)),
        Command::AcknowledgePending(c) => Kind::AcknowledgePending(named_consumers::acknowledge(c)),
        Command::SettleWithOutput(c) => Kind::SettleWithOutput(statuses::output(c, messages)),
        Command::ReportProgress(c) => Kind::ReportProgress(statuses::report(c)),
        Command::CancelMessage(c) => Kind::CancelMessage(statuses::cancel(c)),
        Command::CreateSchedule(c) => Kind::CreateSchedule(schedules::create(c)),
        Command::UpdateSchedule(c) => Kind::UpdateSchedule(schedules::update(c)),
        Command::PauseSchedule(c) => Kind::PauseSchedule(schedules::pause(c)),
        Command::DeleteSchedule(c) => Kind::DeleteSchedule(schedules::delete(c)),
        Command::AdvanceSchedule(c) => Kind::AdvanceSchedule(schedules::advance(c, messages)),
        Command::RunSchedule(c) => Kind::RunSchedule(schedules::run(c, messages)),
        Command::Produce(c) => Kind::Produce(partitions::produce(c, messages)),
        Command::TrimPartitions(c) => Kind::TrimPartitions(partitions::trim_partitions(c)),
        Command::LoadKeys(c) => Kind::LoadKeys(partitions::load_keys(c)),
        Command::UnloadKeys(c) => Kind::UnloadKeys(partitions::unload_keys(c)),
        Command::JoinGroup(c) => Kind::JoinGroup(membership::join_group(c)),
        Command::SyncGroup(c) => Kind::SyncGroup(membership::sync_group(c)),
        Command::RenewMember(c) => Kind::RenewMember(membership::renew_member(c)),
        Command::LeaveGroup(c) => Kind::LeaveGroup(membership::leave_group(c)),
        Command::DeleteMembership(c) => Kind::DeleteMembership(membership::delete_membership(c)),
        Command::CommitPositions(c) => Kind::CommitPositions(membership::commit_positions(c)),
        Command::DeletePositions(c) => Kind::DeletePositions(membership::delete_positions(c)),
        Command::NodeBooted(c) => Kind::NodeBooted(store::NodeBooted {
            node_id: c.node.0,
            boot_id: c.boot.0,
        }),
        Command::SessionsLost(c) => Kind::SessionsLost(store::SessionsLost {
            node_id: c.node.0,
            boot_id: c.boot.0,
        }),
        Command::AdmitNode(c) => Kind::AdmitNode(store::AdmitNode {
            node_id: c.node.0,
            disk_id: Some(id128(c.disk.0)),
        }),
        Command::RetireNode(c) => Kind::RetireNode(store::RetireNode { node_id: c.node.0 }),
        Command::SetTlsPolicy(c) => Kind::SetTlsPolicy(set_tls_policy(c)),
        Command::CreateUser(c) => Kind::CreateUser(users::create_user(c)),
        Command::UpdateUser(c) => Kind::UpdateUser(users::update_user(c)),
        Command::AddSecret(c) => Kind::AddSecret(users::add_secret(c)),
        Command::EndSecret(c) => Kind::EndSecret(users::end_secret(c)),
        Command::SetQuota(c) => Kind::SetQuota(users::set_quota(c)),
        Command::DeleteUser(c) => Kind::DeleteUser(store::DeleteUser {
            name: c.name.clone(),
        }),
        Command::Note => Kind::Note(store::Note {}),
    }
}

/// The command for the state machine; messages that a publish holds are not part of it.
fn command_from(stored: store::Command) -> Result<Command, DecodeError> {
    Ok(match stored.kind.ok_or(DecodeError::UnknownCommand)? {
        // Only `calls::split` reads merged calls, and they do not nest.
        Kind::Calls(_) => return Err(DecodeError::UnknownCommand),
        Kind::Bootstrap(c) => Command::Bootstrap(Bootstrap {
            cluster_id: id128_from(required(c.cluster_id, "Bootstrap.cluster_id")?),
            hash_seed: c.hash_seed,
        }),
        Kind::SetVersion(c) => Command::SetVersion(SetVersion { version: c.version }),
        Kind::CreateNamespace(c) => Command::CreateNamespace(topology::create_namespace_from(c)),
        Kind::DeleteNamespace(c) => Command::DeleteNamespace(DeleteNamespace {
            namespace: c.namespace,
        }),
        Kind::CreateQueue(c) => Command::CreateQueue(topology::create_queue_from(c)?),
        Kind::NoteDeclaration(c) => Command::NoteDeclaration(topology::create_queue_from(c)?),
        Kind::UpdateQueue(c) => Command::UpdateQueue(UpdateQueue {
            namespace: c.namespace,
            queue: c.queue,
            changes: required(c.changes, "UpdateQueue.changes")?.try_into()?,
            revision: c.revision,
        }),
        Kind::DeleteQueue(c) => Command::DeleteQueue(DeleteQueue {
            namespace: c.namespace,
            queue: c.queue,
            if_empty: c.if_empty,
            if_unused: c.if_unused,
            ignores_leased: c.ignores_leased,
        }),
        Kind::PurgeQueue(c) => Command::PurgeQueue(PurgeQueue {
            namespace: c.namespace,
            queue: c.queue,
            include_delayed: c.include_delayed,
            include_parked: c.include_parked,
            include_leased: c.include_leased,
            rest: c.rest.map(|rest| PurgeRest {
                queue: QueueId(rest.queue_id),
                below: Offset(rest.below),
            }),
        }),
        Kind::ForwardDeadLetters(c) => Command::ForwardDeadLetters(letters::forward_from(c)?),
        Kind::StartJob(c) => Command::StartJob(letters::start_job_from(c)?),
        Kind::AdvanceJob(c) => Command::AdvanceJob(letters::advance_job_from(c)?),
        Kind::ChangeJob(c) => Command::ChangeJob(letters::change_job_from(c)?),
        Kind::CancelDelayed(c) => Command::CancelDelayed(letters::cancel_delayed_from(c)),
        Kind::EndLeases(c) => Command::EndLeases(letters::end_leases_from(c)),
        Kind::RetimeMessages(c) => Command::RetimeMessages(messages::retime_from(c)),
        Kind::RemoveMessages(c) => Command::RemoveMessages(messages::remove_from(c)),
        Kind::CreateGroup(c) => Command::CreateGroup(groups::create_from(c)?),
        Kind::SeekGroup(c) => Command::SeekGroup(groups::seek_from(c)?),
        Kind::CreateExchange(c) => Command::CreateExchange(topology::create_exchange_from(c)?),
        Kind::UpdateExchange(c) => Command::UpdateExchange(UpdateExchange {
            namespace: c.namespace,
            exchange: c.exchange,
            alternate_exchange: c.alternate_exchange,
        }),
        Kind::DeleteExchange(c) => Command::DeleteExchange(DeleteExchange {
            namespace: c.namespace,
            exchange: c.exchange,
            with_bindings: c.with_bindings,
            with_sources: c.with_sources,
        }),
        Kind::CreateBinding(c) => Command::CreateBinding(topology::create_binding_from(c)?),
        Kind::DeleteBinding(c) => Command::DeleteBinding(DeleteBinding {
            namespace: c.namespace,
            binding: binding_from(required(c.binding, "DeleteBinding.binding")?)?,
        }),
        Kind::CreateLabelled(c) => Command::CreateLabelled(topology::create_labelled_from(c)?),
        Kind::Declare(c) => {
            let CreateLabelled { creation, labels } = topology::create_labelled_from(c)?;
            Command::Declare(Declare { creation, labels })
        }
        Kind::UpdateLabels(c) => Command::UpdateLabels(topology::update_labels_from(c)?),
        Kind::OpenProducer(c) => Command::OpenProducer(OpenProducer {
            namespace: c.namespace,
            name: c.name,
            fresh_id: ProducerId(id128_from(required(c.fresh_id, "OpenProducer.fresh_id")?)),
            expected: match store::ProducerPast::try_from(c.expected) {
                Ok(store::ProducerPast::Unspecified) => None,
                Ok(store::ProducerPast::New) => Some(ProducerPast::New),
                Ok(store::ProducerPast::Known) => Some(ProducerPast::Known),
                Err(_) => {
                    let field = "OpenProducer.expected";
                    return Err(DecodeError::OutOfRange { field });
                }
            },
            user: UserId(c.user_id),
            may_take_over: c.may_take_over,
        }),
        Kind::DeleteProducer(c) => Command::DeleteProducer(DeleteProducer {
            namespace: c.namespace,
            name: c.name,
        }),
        Kind::Publish(c) => Command::Publish(publish_from(c)?),
        Kind::Receive(c) => Command::Receive(Receive {
            namespace: c.namespace,
            queue: c.queue,
            max_messages: c.max_messages,
            lease_ms: c.lease_ms,
            attempt: c.attempt.to_vec(),
            client: client_from(&c.client, "Receive.client")?,
            consumer_name: c.consumer_name,
            key_prefetch: key_prefetch_from(c.key_prefetch),
        }),
        Kind::AttachConsumer(c) => Command::AttachConsumer(attach_from(c)?),
        Kind::SetPrefetch(c) => Command::SetPrefetch(SetPrefetch {
            session: session_from(c.session, "SetPrefetch.session")?,
            owner: owner_from(required(c.owner, "SetPrefetch.owner")?),
            prefetch: c.prefetch,
            prefetch_bytes: c.prefetch_bytes,
            passive: c.passive,
        }),
        Kind::Fetch(c) => Command::Fetch(Fetch {
            session: session_from(c.session, "Fetch.session")?,
            owner: owner_from(required(c.owner, "Fetch.owner")?),
        }),
        Kind::DetachConsumer(c) => Command::DetachConsumer(DetachConsumer {
            session: session_from(c.session, "DetachConsumer.session")?,
            owner: owner_from(required(c.owner, "DetachConsumer.owner")?),
            release: c.release,
            in_order: c.in_order,
        }),
        Kind::Settle(c) => Command::Settle(settle_from(c)?),
        Kind::Reserve(c) => Command::Reserve(settle_from(c)?),
        Kind::Transact(c) => Command::Transact(transact_from(c)?),
        Kind::Push(c) => Command::Push(lists::push_from(c)?),
        Kind::Pop(c) => Command::Pop(lists::pop_from(c)?),
        Kind::TrimList(c) => Command::TrimList(lists::trim_list_from(c)),
        Kind::TrimStream(c) => Command::TrimStream(lists::trim_stream_from(c)?),
        Kind::DeleteFromStream(c) => Command::DeleteFromStream(lists::delete_from(c)),
        Kind::Together(c) => Command::Together(lists::together_from(c)),
        Kind::Expire(c) => Command::Expire(lists::expire_from(c)),
        Kind::AsConsumer(c) => Command::AsConsumer(named_consumers::act_from(c)?),
        Kind::AcknowledgePending(c) => {
            Command::AcknowledgePending(named_consumers::acknowledge_from(c))
        }
        Kind::SettleWithOutput(c) => Command::SettleWithOutput(statuses::output_from(c)?),
        Kind::ReportProgress(c) => Command::ReportProgress(statuses::report_from(c)?),
        Kind::CancelMessage(c) => Command::CancelMessage(statuses::cancel_from(c)?),
        Kind::CreateSchedule(c) => Command::CreateSchedule(schedules::create_from(c)?),
        Kind::UpdateSchedule(c) => Command::UpdateSchedule(schedules::update_from(c)?),
        Kind::PauseSchedule(c) => Command::PauseSchedule(schedules::pause_from(c)?),
        Kind::DeleteSchedule(c) => Command::DeleteSchedule(schedules::delete_from(c)?),
        Kind::AdvanceSchedule(c) => Command::AdvanceSchedule(schedules::advance_from(c)?),
        Kind::RunSchedule(c) => Command::RunSchedule(schedules::run_from(c)?),
        Kind::Produce(c) => Command::Produce(partitions::produce_from(c)),
        Kind::TrimPartitions(c) => Command::TrimPartitions(partitions::trim_partitions_from(c)),
        Kind::LoadKeys(c) => Command::LoadKeys(partitions::load_keys_from(c)),
        Kind::UnloadKeys(c) => Command::UnloadKeys(partitions::unload_keys_from(c)),
        Kind::JoinGroup(c) => Command::JoinGroup(membership::join_group_from(c)?),
        Kind::SyncGroup(c) => Command::SyncGroup(membership::sync_group_from(c)?),
        Kind::RenewMember(c) => Command::RenewMember(membership::renew_member_from(c)?),
        Kind::LeaveGroup(c) => Command::LeaveGroup(membership::leave_group_from(c)?),
        Kind::DeleteMembership(c) => {
            Command::DeleteMembership(membership::delete_membership_from(c)?)
        }
        Kind::CommitPositions(c) => Command::CommitPositions(membership::commit_positions_from(c)?),
        Kind::DeletePositions(c) => Command::DeletePositions(membership::delete_positions_from(c)?),
        Kind::NodeBooted(c) => Command::NodeBooted(NodeBooted {
            node: NodeId(c.node_id),
            boot: BootId(c.boot_id),
        }),
        Kind::SessionsLost(c) => Command::SessionsLost(SessionsLost {
            node: NodeId(c.node_id),
            boot: BootId(c.boot_id),
        }),
        Kind::AdmitNode(c) => Command::AdmitNode(AdmitNode {
            node: NodeId(c.node_id),
            disk: DiskId(id128_from(required(c.disk_id, "AdmitNode.disk_id")?)),
        }),
        Kind::SetTlsPolicy(c) => Command::SetTlsPolicy(set_tls_policy_from(c)?),
        Kind::CreateUser(c) => Command::CreateUser(users::create_user_from(c)?),
        Kind::UpdateUser(c) => Command::UpdateUser(users::update_user_from(c)?),
        Kind::AddSecret(c) => Command::AddSecret(users::add_secret_from(c)?),
        Kind::EndSecret(c) => Command::EndSecret(users::end_secret_from(c)),
        Kind::SetQuota(c) => Command::SetQuota(users::set_quota_from(c)),
        Kind::DeleteUser(c) => Command::DeleteUser(DeleteUser { name: c.name }),
        Kind::Note(store::Note {}) => Command::Note,
        Kind::RetireNode(c) => Command::RetireNode(RetireNode {
            node: NodeId(c.node_id),
        }),
    })
}

fn session_from(
    session: Option<store::Id128>,
    field: &'static str,
) -> Result<SessionId, DecodeError> {
    Ok(SessionId(id128_from(required(session, field)?)))
}
