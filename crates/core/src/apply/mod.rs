//! One file per command: its check, its effect, its tests.
//!
//! Each effect begins only when every check has passed, so that a [`Rejection`] leaves no trace.

mod admit_node;
mod advance_job;
mod archive;
mod attach_consumer;
mod audit_entries;
mod bootstrap;
mod cancel_delayed;
mod change_job;
mod compaction;
mod create_binding;
mod create_exchange;
mod create_group;
mod create_labelled;
mod create_namespace;
mod create_queue;
mod declare;
mod delete_binding;
mod delete_exchange;
mod delete_namespace;
mod delete_producer;
mod delete_queue;
mod detach_consumer;
mod effort;
mod end_leases;
pub(crate) mod entry;
mod expire;
mod fetch;
mod forward_dead_letters;
mod memberships;
mod named_consumers;
mod node_booted;
mod note_declaration;
mod occurrences;
mod open_producer;
mod page_index;
mod partitions;
mod pending_positions;
pub(crate) mod policies;
mod pop;
mod positions;
mod publish;
mod purge_queue;
mod push;
mod receive;
mod remove_messages;
mod replace_bindings;
mod retime_messages;
mod retire_node;
mod schedules;
mod secrets;
mod seek_group;
mod sessions_lost;
mod set_prefetch;
mod set_quota;
mod set_tls_policy;
mod set_version;
mod settings;
mod settle;
mod shards;
mod start_job;
mod statuses;
mod together;
mod transact;
mod transactional;
mod trim;
mod update_exchange;
mod update_labels;
mod update_queue;
mod users;

use self::create_binding::Strictness;
use crate::command::Command;
use crate::data::exchange::MessageHeaders;
use crate::data::id::Position;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::reserved::is_reserved;
use crate::data::settings::DeadLetter;
use crate::data::version::UNRESERVED_NAMES;
use crate::state::State;

pub(crate) type Answer = Result<Outcome, Rejection>;

impl State {
    pub(crate) fn command(
        &mut self,
        at: Position,
        command: &Command,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        if self.bootstrap.is_none() && !matches!(command, Command::Bootstrap(_)) {
            return Err(Rejection::NotBootstrapped);
        }
        match command {
            Command::Bootstrap(bootstrap) => self.bootstrap(bootstrap),
            Command::SetVersion(command) => self.set_version(command),
            Command::CreateNamespace(command) => self.create_namespace(command),
            Command::DeleteNamespace(command) => self.delete_namespace(command),
            Command::CreateQueue(command) => self.create_queue(command),
            Command::UpdateQueue(command) => self.update_queue(command),
            Command::DeleteQueue(command) => self.delete_queue(command),
            Command::PurgeQueue(command) => self.purge_queue(command),
            Command::CreateGroup(command) => self.create_group(command),
            Command::SeekGroup(command) => self.seek_group(command),
            Command::NoteDeclaration(command) => self.note_declaration(command),
            Command::ForwardDeadLetters(command) => self.forward_dead_letters(command),
            Command::StartJob(command) => self.start_job(command),
            Command::AdvanceJob(command) => self.advance_job(command),
            Command::ChangeJob(command) => self.change_job(command),
            Command::CancelDelayed(command) => self.cancel_delayed(command),
            Command::EndLeases(command) => self.end_leases_of(command),
            Command::RemoveMessages(command) => self.remove_messages(command),
            Command::RetimeMessages(command) => self.retime_messages(command),
            Command::CreateExchange(command) => self.create_exchange(command),
            Command::UpdateExchange(command) => self.update_exchange(command),
            Command::DeleteExchange(command) => self.delete_exchange(command),
            Command::CreateBinding(command) => self.create_binding(command, Strictness::OfExchange),
            Command::DeleteBinding(command) => self.delete_binding(command),
            Command::ReplaceBindings(command) => self.replace_bindings(command),
            Command::CreateLabelled(command) => self.create_labelled(command),
            Command::Declare(command) => self.declare(command),
            Command::UpdateLabels(command) => self.update_labels(command),
            Command::ChangePolicies(command) => self.change_policies(command),
            Command::OpenProducer(command) => self.open_producer(command),
            Command::DeleteProducer(command) => self.delete_producer(command),
            Command::Publish(command) => self.publish(at, command, headers),
            Command::Receive(command) => self.receive(at.place, command),
            Command::AttachConsumer(command) => self.attach_consumer(command),
            Command::SetPrefetch(command) => self.set_prefetch(command),
            Command::Fetch(command) => self.fetch(command),
            Command::DetachConsumer(command) => self.detach_consumer(command),
            Command::Settle(command) => self.settle(at.place, command),
            Command::Reserve(command) => self.reserve(at.place, command),
            Command::Transact(command) => self.transact(at, command, headers),
            Command::Push(command) => self.push(at, command, headers),
            Command::Pop(command) => self.pop(command),
            Command::TrimList(command) => self.trim_list(command),
            Command::TrimStream(command) => self.trim_stream(command),
            Command::DeleteFromStream(command) => self.delete_from_stream(command),
            Command::Expire(command) => self.expire(command),
            Command::AsConsumer(command) => self.as_consumer(at, command),
            Command::AcknowledgePending(command) => self.acknowledge_pending(command),
            // From version 5 on, `command_among` takes it.
            Command::Together(_) => Err(Rejection::InvalidField {
                field: "together",
                must: "wait until the cluster is upgraded",
            }),
            Command::SettleWithOutput(command) => self.settle_with_output(at, command),
            Command::ReportProgress(command) => self.report_progress(command),
            Command::CancelMessage(command) => Ok(self.cancel_message(command)),
            Command::CreateSchedule(command) => self.create_schedule(at.index, command),
            Command::UpdateSchedule(command) => self.update_schedule(at.index, command),
            Command::PauseSchedule(command) => self.pause_schedule(at.index, command),
            Command::DeleteSchedule(command) => self.delete_schedule(command),
            Command::AdvanceSchedule(command) => self.advance_schedule(at, command, headers),
            Command::RunSchedule(command) => self.run_schedule(at, command, headers),
            Command::Produce(command) => self.produce(at, command),
            Command::TrimPartitions(command) => self.trim_partitions(command),
            Command::LoadKeys(command) => self.load_keys(command),
            Command::UnloadKeys(command) => self.unload_keys(command),
            Command::JoinGroup(command) => self.join_group(command),
            Command::SyncGroup(command) => self.sync_group(command),
            Command::RenewMember(command) => self.renew_member(command),
            Command::LeaveGroup(command) => self.leave_group(command),
            Command::DeleteMembership(command) => self.delete_membership(command),
            Command::CommitPositions(command) => self.commit_positions(at.index, command),
            Command::DeletePositions(command) => self.delete_positions(command),
            Command::RemoveRecords(command) => self.remove_records(command),
            Command::NoteCompaction(command) => Ok(self.note_compaction(command)),
            Command::InitTransactional(command) => self.init_transactional(at.index, command),
            Command::AddToTransaction(command) => self.add_to_transaction(at.index, command),
            Command::AddPositions(command) => self.add_positions(at.index, command),
            Command::EndTransaction(command) => self.end_transaction(at.index, command),
            Command::AbortTransaction(command) => self.abort_transaction(at.index, command),
            Command::NodeBooted(command) => self.node_booted(command),
            Command::SessionsLost(command) => self.sessions_lost(command),
            Command::AdmitNode(command) => self.admit_node(command),
            Command::RetireNode(command) => self.retire_node(command),
            Command::SetTlsPolicy(command) => Ok(self.set_tls_policy(command)),
            Command::ChangeArchive(command) => self.change_archive(at.index, command),
            Command::ChangeCatalog(command) => self.change_catalog(command),
            Command::PageIndex(command) => self.page_index(at, command),
            Command::CreateUser(command) => self.create_user(command),
            Command::UpdateUser(command) => self.update_user(command),
            Command::AddSecret(command) => self.add_secret(command),
            Command::EndSecret(command) => self.end_secret(command),
            Command::DeleteUser(command) => self.delete_user(command),
            Command::SetQuota(command) => self.set_quota(command),
            Command::Note => Ok(Outcome::Done),
        }
    }

    /// Checks the name of a queue, a stream or a group.
    fn check_queue_name(&self, field: &'static str, name: &str) -> Result<(), Rejection> {
        let is_free = self.has(UNRESERVED_NAMES) && !is_reserved(name);
        check_name(field, name).or_else(|refusal| match is_free {
            true => check_client_name(field, name).map_err(|_| refusal),
            false => Err(refusal),
        })
    }
}

/// Is this a name that a namespace, queue, exchange or producer may have?
fn is_name(name: &str) -> bool {
    let length = 1..=limits::NAME_BYTES_MAX;
    length.contains(&name.len())
        && !name.chars().any(char::is_control)
        && !name.starts_with(limits::RESERVED_PREFIX)
}

fn check_name(field: &'static str, name: &str) -> Result<(), Rejection> {
    if is_name(name) {
        return Ok(());
    }
    let must = "be 1 to 255 bytes without control characters and not begin with `tr.`";
    Err(Rejection::InvalidName { field, must })
}

/// Checks a name that a client has chosen for itself, which has no reserved prefix.
fn check_client_name(field: &'static str, name: &str) -> Result<(), Rejection> {
    if (1..=limits::NAME_BYTES_MAX).contains(&name.len()) && !name.chars().any(char::is_control) {
        return Ok(());
    }
    let must = "be 1 to 255 bytes without control characters";
    Err(Rejection::InvalidName { field, must })
}

/// `InvalidField` unless `good`.
fn check(good: bool, field: &'static str, must: &'static str) -> Result<(), Rejection> {
    if good {
        return Ok(());
    }
    Err(Rejection::InvalidField { field, must })
}

/// Checks how many messages a command takes or names by their places.
fn check_places(field: &'static str, count: usize) -> Result<(), Rejection> {
    let is_in_bounds = (1..=limits::PLACES_PER_COMMAND_MAX).contains(&count);
    check(is_in_bounds, field, "be 1 to 10,000")
}

/// `TooMany` if `count` has reached the cap `max`, so that nothing can be added.
fn check_cap(what: &'static str, count: usize, max: usize) -> Result<(), Rejection> {
    if count < max {
        return Ok(());
    }
    let limit = max as u64;
    Err(Rejection::TooMany { what, limit })
}

/// Checks the exchange name and routing key of a dead-letter target, but not that the target exists.
fn check_target(
    target: &DeadLetter,
    exchange: &'static str,
    routing_key: &'static str,
) -> Result<(), Rejection> {
    let key = target.routing_key.as_deref();
    if target.exchange.is_empty() {
        return check(key.is_some_and(is_name), routing_key, "be a queue's name");
    }
    check(is_name(&target.exchange), exchange, "be an exchange's name")?;
    check(
        key.is_none_or(|key| key.len() <= limits::ROUTING_KEY_BYTES_MAX),
        routing_key,
        "be up to 255 bytes",
    )
}
