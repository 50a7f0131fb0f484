//! Commands, as the log holds them.

mod attach;
mod groups;
mod letters;
mod lists;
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
    AdmitNode, Bootstrap, ConsumerAction, DeleteProducer, NodeBooted, OpenProducer, ProducerPast,
    PublishRun, Receive, RetireNode, SessionsLost, SetVersion, Timing,
};
use ticketrail_core::{Act, BootId, Command, NodeId};

use self::attach::{attach, attach_from};
use self::publish::{publish, publish_from};
use self::settle::{settle, settle_from};
use self::transact::{transact, transact_from};
use super::error::DecodeError;
use super::field::{Decoded, Field, convert, from_message};
use super::parts::{client, client_from, key_prefetch, key_prefetch_from};
use super::{pages, partitions, users};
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
    /// A `Produce` has its one batch here, and a `PageIndex` its page. Empty for other commands.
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
                    let transaction = c.transaction.as_ref().map_or(0, |it| it.name.len() + 16);
                    c.namespace.len() + c.stream.len() + transaction + messages.sum::<usize>()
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
/// For a `SettleWithOutput` it holds the output, for a `Produce` the batch, for a `PageIndex` the page, and for any other command it is empty.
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
            .map(|act| Box::new(act.shortened().to_stored())),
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
        Some(Kind::PageIndex(page)) => Some(std::mem::take(&mut page.messages)),
        _ => None,
    };
    Ok(StoredCommand {
        messages: messages.unwrap_or_default(),
        origin: stored.origin.map(Into::into),
        act: stored
            .act
            .take()
            .map(|act| from_message(*act))
            .transpose()?,
        command: command_from(stored)?,
    })
}

/// The runs of the messages that a command stores.
pub(super) fn runs_of(command: &Command) -> &[PublishRun] {
    /// An output or a page is found in the log as one message without a route.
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
        Command::SettleWithOutput(_) | Command::PageIndex(_) => &OUTPUT,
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
        Command::Bootstrap(c) => Kind::Bootstrap(c.to_stored()),
        Command::SetVersion(c) => Kind::SetVersion(c.to_stored()),
        Command::CreateNamespace(c) => Kind::CreateNamespace(c.to_stored()),
        Command::DeleteNamespace(c) => Kind::DeleteNamespace(c.to_stored()),
        Command::CreateQueue(c) => Kind::CreateQueue(c.to_stored()),
        Command::NoteDeclaration(c) => Kind::NoteDeclaration(c.to_stored()),
        Command::UpdateQueue(c) => Kind::UpdateQueue(c.to_stored()),
        Command::DeleteQueue(c) => Kind::DeleteQueue(c.to_stored()),
        Command::PurgeQueue(c) => Kind::PurgeQueue(c.to_stored()),
        Command::ForwardDeadLetters(c) => Kind::ForwardDeadLetters(c.to_stored()),
        Command::StartJob(c) => Kind::StartJob(c.to_stored()),
        Command::AdvanceJob(c) => Kind::AdvanceJob(c.to_stored()),
        Command::ChangeJob(c) => Kind::ChangeJob(c.to_stored()),
        Command::CancelDelayed(c) => Kind::CancelDelayed(c.to_stored()),
        Command::EndLeases(c) => Kind::EndLeases(c.to_stored()),
        Command::RetimeMessages(c) => Kind::RetimeMessages(c.to_stored()),
        Command::RemoveMessages(c) => Kind::RemoveMessages(c.to_stored()),
        Command::CreateGroup(c) => Kind::CreateGroup(c.to_stored()),
        Command::SeekGroup(c) => Kind::SeekGroup(c.to_stored()),
        Command::CreateExchange(c) => Kind::CreateExchange(c.to_stored()),
        Command::UpdateExchange(c) => Kind::UpdateExchange(c.to_stored()),
        Command::DeleteExchange(c) => Kind::DeleteExchange(c.to_stored()),
        Command::CreateBinding(c) => Kind::CreateBinding(c.to_stored()),
        Command::DeleteBinding(c) => Kind::DeleteBinding(c.to_stored()),
        Command::ReplaceBindings(c) => Kind::ReplaceBindings(c.to_stored()),
        Command::CreateLabelled(c) => Kind::CreateLabelled(c.to_stored()),
        Command::Declare(c) => Kind::Declare(c.to_stored()),
        Command::UpdateLabels(c) => Kind::UpdateLabels(c.to_stored()),
        Command::ChangePolicies(c) => Kind::ChangePolicies(c.to_stored()),
        Command::OpenProducer(c) => Kind::OpenProducer(c.to_stored()),
        Command::DeleteProducer(c) => Kind::DeleteProducer(c.to_stored()),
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
            offsets: c.offsets.iter().map(|at| at.0).collect(),
        }),
        Command::AttachConsumer(c) => Kind::AttachConsumer(attach(c)),
        Command::SetPrefetch(c) => Kind::SetPrefetch(c.to_stored()),
        Command::Fetch(c) => Kind::Fetch(c.to_stored()),
        Command::DetachConsumer(c) => Kind::DetachConsumer(c.to_stored()),
        Command::Settle(c) => Kind::Settle(settle(c)),
        Command::Reserve(c) => Kind::Reserve(settle(c)),
        Command::Transact(c) => Kind::Transact(transact(c, messages)),
        Command::Push(c) => Kind::Push(lists::push(c, messages)),
        Command::Pop(c) => Kind::Pop(lists::pop(c)),
        Command::TrimList(c) => Kind::TrimList(c.to_stored()),
        Command::TrimStream(c) => Kind::TrimStream(lists::trim_stream(c)),
        Command::DeleteFromStream(c) => Kind::DeleteFromStream(lists::delete(c)),
        Command::Together(c) => Kind::Together(c.to_stored()),
        Command::Expire(c) => Kind::Expire(lists::expire(c)),
        Command::AsConsumer(c) => Kind::AsConsumer(named_consumers::act(c)),
        Command::AcknowledgePending(c) => Kind::AcknowledgePending(named_consumers::acknowledge(c)),
        Command::SettleWithOutput(c) => Kind::SettleWithOutput(statuses::output(c, messages)),
        Command::ReportProgress(c) => Kind::ReportProgress(c.to_stored()),
        Command::CancelMessage(c) => Kind::CancelMessage(c.to_stored()),
        Command::CreateSchedule(c) => Kind::CreateSchedule(c.to_stored()),
        Command::UpdateSchedule(c) => Kind::UpdateSchedule(c.to_stored()),
        Command::PauseSchedule(c) => Kind::PauseSchedule(c.to_stored()),
        Command::DeleteSchedule(c) => Kind::DeleteSchedule(c.to_stored()),
        Command::AdvanceSchedule(c) => Kind::AdvanceSchedule(schedules::advance(c, messages)),
        Command::RunSchedule(c) => Kind::RunSchedule(schedules::run(c, messages)),
        Command::Produce(c) => Kind::Produce(partitions::produce(c, messages)),
        Command::TrimPartitions(c) => Kind::TrimPartitions(c.to_stored()),
        Command::LoadKeys(c) => Kind::LoadKeys(c.to_stored()),
        Command::UnloadKeys(c) => Kind::UnloadKeys(c.to_stored()),
        Command::JoinGroup(c) => Kind::JoinGroup(c.to_stored()),
        Command::SyncGroup(c) => Kind::SyncGroup(c.to_stored()),
        Command::RenewMember(c) => Kind::RenewMember(c.to_stored()),
        Command::LeaveGroup(c) => Kind::LeaveGroup(c.to_stored()),
        Command::DeleteMembership(c) => Kind::DeleteMembership(c.to_stored()),
        Command::CommitPositions(c) => Kind::CommitPositions(c.to_stored()),
        Command::DeletePositions(c) => Kind::DeletePositions(c.to_stored()),
        Command::RemoveRecords(c) => Kind::RemoveRecords(c.to_stored()),
        Command::NoteCompaction(c) => Kind::NoteCompaction(c.to_stored()),
        Command::InitTransactional(c) => Kind::InitTransactional(c.to_stored()),
        Command::AddToTransaction(c) => Kind::AddToTransaction(c.to_stored()),
        Command::AddPositions(c) => Kind::AddPositions(c.to_stored()),
        Command::EndTransaction(c) => Kind::EndTransaction(c.to_stored()),
        Command::AbortTransaction(c) => Kind::AbortTransaction(c.to_stored()),
        Command::NodeBooted(c) => Kind::NodeBooted(c.to_stored()),
        Command::SessionsLost(c) => Kind::SessionsLost(c.to_stored()),
        Command::AdmitNode(c) => Kind::AdmitNode(c.to_stored()),
        Command::RetireNode(c) => Kind::RetireNode(c.to_stored()),
        Command::SetTlsPolicy(c) => Kind::SetTlsPolicy(c.to_stored()),
        Command::ChangeCatalog(c) => Kind::ChangeCatalog(c.to_stored()),
        Command::ChangeArchive(c) => Kind::ChangeArchive(c.to_stored()),
        Command::PageIndex(c) => Kind::PageIndex(pages::page_index(c, messages)),
        Command::CreateUser(c) => Kind::CreateUser(c.to_stored()),
        Command::UpdateUser(c) => Kind::UpdateUser(c.to_stored()),
        Command::AddSecret(c) => Kind::AddSecret(c.to_stored()),
        Command::EndSecret(c) => Kind::EndSecret(c.to_stored()),
        Command::SetQuota(c) => Kind::SetQuota(users::set_quota(c)),
        Command::DeleteUser(c) => Kind::DeleteUser(c.to_stored()),
        Command::Note => Kind::Note(store::Note {}),
    }
}

/// The command for the state machine; messages that a publish holds are not part of it.
fn command_from(stored: store::Command) -> Result<Command, DecodeError> {
    Ok(match stored.kind.ok_or(DecodeError::UnknownCommand)? {
        // Only `calls::split` reads merged calls, and they do not nest.
        Kind::Calls(_) => return Err(DecodeError::UnknownCommand),
        Kind::Bootstrap(c) => Command::Bootstrap(from_message(c)?),
        Kind::SetVersion(c) => Command::SetVersion(from_message(c)?),
        Kind::CreateNamespace(c) => Command::CreateNamespace(from_message(c)?),
        Kind::DeleteNamespace(c) => Command::DeleteNamespace(from_message(c)?),
        Kind::CreateQueue(c) => Command::CreateQueue(from_message(c)?),
        Kind::NoteDeclaration(c) => Command::NoteDeclaration(from_message(c)?),
        Kind::UpdateQueue(c) => Command::UpdateQueue(from_message(c)?),
        Kind::DeleteQueue(c) => Command::DeleteQueue(from_message(c)?),
        Kind::PurgeQueue(c) => Command::PurgeQueue(from_message(c)?),
        Kind::ForwardDeadLetters(c) => Command::ForwardDeadLetters(from_message(c)?),
        Kind::StartJob(c) => Command::StartJob(from_message(c)?),
        Kind::AdvanceJob(c) => Command::AdvanceJob(from_message(c)?),
        Kind::ChangeJob(c) => Command::ChangeJob(from_message(c)?),
        Kind::CancelDelayed(c) => Command::CancelDelayed(from_message(c)?),
        Kind::EndLeases(c) => Command::EndLeases(from_message(c)?),
        Kind::RetimeMessages(c) => Command::RetimeMessages(from_message(c)?),
        Kind::RemoveMessages(c) => Command::RemoveMessages(from_message(c)?),
        Kind::CreateGroup(c) => Command::CreateGroup(from_message(c)?),
        Kind::SeekGroup(c) => Command::SeekGroup(from_message(c)?),
        Kind::CreateExchange(c) => Command::CreateExchange(from_message(c)?),
        Kind::UpdateExchange(c) => Command::UpdateExchange(from_message(c)?),
        Kind::DeleteExchange(c) => Command::DeleteExchange(from_message(c)?),
        Kind::CreateBinding(c) => Command::CreateBinding(from_message(c)?),
        Kind::DeleteBinding(c) => Command::DeleteBinding(from_message(c)?),
        Kind::ReplaceBindings(c) => Command::ReplaceBindings(from_message(c)?),
        Kind::CreateLabelled(c) => Command::CreateLabelled(from_message(c)?),
        Kind::Declare(c) => Command::Declare(from_message(c)?),
        Kind::UpdateLabels(c) => Command::UpdateLabels(from_message(c)?),
        Kind::ChangePolicies(c) => Command::ChangePolicies(from_message(c)?),
        Kind::OpenProducer(c) => Command::OpenProducer(from_message(c)?),
        Kind::DeleteProducer(c) => Command::DeleteProducer(from_message(c)?),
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
            offsets: c.offsets.into_iter().map(ticketrail_core::Offset).collect(),
        }),
        Kind::AttachConsumer(c) => Command::AttachConsumer(attach_from(c)?),
        Kind::SetPrefetch(c) => Command::SetPrefetch(from_message(c)?),
        Kind::Fetch(c) => Command::Fetch(from_message(c)?),
        Kind::DetachConsumer(c) => Command::DetachConsumer(from_message(c)?),
        Kind::Settle(c) => Command::Settle(settle_from(c)?),
        Kind::Reserve(c) => Command::Reserve(settle_from(c)?),
        Kind::Transact(c) => Command::Transact(transact_from(c)?),
        Kind::Push(c) => Command::Push(lists::push_from(c)?),
        Kind::Pop(c) => Command::Pop(lists::pop_from(c)?),
        Kind::TrimList(c) => Command::TrimList(from_message(c)?),
        Kind::TrimStream(c) => Command::TrimStream(lists::trim_stream_from(c)?),
        Kind::DeleteFromStream(c) => Command::DeleteFromStream(lists::delete_from(c)),
        Kind::Together(c) => Command::Together(from_message(c)?),
        Kind::Expire(c) => Command::Expire(lists::expire_from(c)),
        Kind::AsConsumer(c) => Command::AsConsumer(named_consumers::act_from(c)?),
        Kind::AcknowledgePending(c) => {
            Command::AcknowledgePending(named_consumers::acknowledge_from(c))
        }
        Kind::SettleWithOutput(c) => Command::SettleWithOutput(statuses::output_from(c)?),
        Kind::ReportProgress(c) => Command::ReportProgress(from_message(c)?),
        Kind::CancelMessage(c) => Command::CancelMessage(from_message(c)?),
        Kind::CreateSchedule(c) => Command::CreateSchedule(from_message(c)?),
        Kind::UpdateSchedule(c) => Command::UpdateSchedule(from_message(c)?),
        Kind::PauseSchedule(c) => Command::PauseSchedule(from_message(c)?),
        Kind::DeleteSchedule(c) => Command::DeleteSchedule(from_message(c)?),
        Kind::AdvanceSchedule(c) => Command::AdvanceSchedule(schedules::advance_from(c)?),
        Kind::RunSchedule(c) => Command::RunSchedule(schedules::run_from(c)?),
        Kind::Produce(c) => Command::Produce(partitions::produce_from(c)),
        Kind::TrimPartitions(c) => Command::TrimPartitions(from_message(c)?),
        Kind::LoadKeys(c) => Command::LoadKeys(from_message(c)?),
        Kind::UnloadKeys(c) => Command::UnloadKeys(from_message(c)?),
        Kind::JoinGroup(c) => Command::JoinGroup(from_message(c)?),
        Kind::SyncGroup(c) => Command::SyncGroup(from_message(c)?),
        Kind::RenewMember(c) => Command::RenewMember(from_message(c)?),
        Kind::LeaveGroup(c) => Command::LeaveGroup(from_message(c)?),
        Kind::DeleteMembership(c) => Command::DeleteMembership(from_message(c)?),
        Kind::CommitPositions(c) => Command::CommitPositions(from_message(c)?),
        Kind::DeletePositions(c) => Command::DeletePositions(from_message(c)?),
        Kind::RemoveRecords(c) => Command::RemoveRecords(from_message(c)?),
        Kind::NoteCompaction(c) => Command::NoteCompaction(from_message(c)?),
        Kind::InitTransactional(c) => Command::InitTransactional(from_message(c)?),
        Kind::AddToTransaction(c) => Command::AddToTransaction(from_message(c)?),
        Kind::AddPositions(c) => Command::AddPositions(from_message(c)?),
        Kind::EndTransaction(c) => Command::EndTransaction(from_message(c)?),
        Kind::AbortTransaction(c) => Command::AbortTransaction(from_message(c)?),
        Kind::NodeBooted(c) => Command::NodeBooted(from_message(c)?),
        Kind::SessionsLost(c) => Command::SessionsLost(from_message(c)?),
        Kind::AdmitNode(c) => Command::AdmitNode(from_message(c)?),
        Kind::SetTlsPolicy(c) => Command::SetTlsPolicy(from_message(c)?),
        Kind::ChangeCatalog(c) => Command::ChangeCatalog(from_message(c)?),
        Kind::ChangeArchive(c) => Command::ChangeArchive(from_message(c)?),
        Kind::PageIndex(c) => Command::PageIndex(pages::page_index_from(&c)?),
        Kind::CreateUser(c) => Command::CreateUser(from_message(c)?),
        Kind::UpdateUser(c) => Command::UpdateUser(from_message(c)?),
        Kind::AddSecret(c) => Command::AddSecret(from_message(c)?),
        Kind::EndSecret(c) => Command::EndSecret(from_message(c)?),
        Kind::SetQuota(c) => Command::SetQuota(users::set_quota_from(c)),
        Kind::DeleteUser(c) => Command::DeleteUser(from_message(c)?),
        Kind::Note(store::Note {}) => Command::Note,
        Kind::RetireNode(c) => Command::RetireNode(from_message(c)?),
    })
}

convert! {
    struct Bootstrap => store::Bootstrap { cluster_id, hash_seed }
    struct SetVersion => store::SetVersion { version }
    struct NodeBooted => store::NodeBooted { node => node_id, boot => boot_id }
    struct SessionsLost => store::SessionsLost { node => node_id, boot => boot_id }
    struct AdmitNode => store::AdmitNode { node => node_id, disk => disk_id }
    struct RetireNode => store::RetireNode { node => node_id }

    struct OpenProducer => store::OpenProducer {
        namespace, name, fresh_id, expected, user => user_id, may_take_over,
    }
    struct DeleteProducer => store::DeleteProducer { namespace, name }
}

impl Field<i32> for Option<ProducerPast> {
    fn to_stored(&self) -> i32 {
        i32::from(match self {
            None => store::ProducerPast::Unspecified,
            Some(ProducerPast::New) => store::ProducerPast::New,
            Some(ProducerPast::Known) => store::ProducerPast::Known,
        })
    }

    fn from_stored(stored: i32, field: &'static str) -> Decoded<Self> {
        match store::ProducerPast::try_from(stored) {
            Ok(store::ProducerPast::Unspecified) => Ok(None),
            Ok(store::ProducerPast::New) => Ok(Some(ProducerPast::New)),
            Ok(store::ProducerPast::Known) => Ok(Some(ProducerPast::Known)),
            Err(_) => Err(DecodeError::OutOfRange { field }),
        }
    }
}
