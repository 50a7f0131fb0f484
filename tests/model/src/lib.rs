//! A second, naive broker: the state machine once more, written from its specification alone.
//!
//! One message is one struct, every question is a linear scan, nothing is a range. It is slow and
//! meant to be obviously right; the integration test `model` feeds it and the real core the same
//! random entries and wants equal answers, equal events and equal views after each one.
//!
//! Start reading at [`Model::apply`]; the commands are in the files named after what they do. The
//! comparison is [`compare`], its commands come from [`generate`], and [`coverage`] knows whether
//! a run has seen enough to count.
//!
//! It does not know the bounds on what one entry does for streams (groups woken, steps of cuts and seeks, bodies freed, aborted records
//! removed): no episode and no scene reaches them. Nor do they reach the bounds on keys, leased followers, deduplication ids without a quota, transactions, users and audit rows,
//! on schedules and progress notes, on the messages that an update weighs, or on those that a session fetches. The core's own tests have lower ones, and do.
//! The caps on queues, labels, policies, consumer names, members, positions, the producers of partitions, transactional ids and the bytes of their
//! transactions are out of its reach, too. A change of policies reaches all queues in one step, and their patterns are matched by the core.
//! It is always the shard `main`: the core's own tests copy the catalog.
//!
//! [`key_order`] is no part of the model. It checks what keys promise, whatever the exact rules are.

mod archive;
pub mod compare;
pub mod coverage;
pub mod dice;
pub mod generate;
pub mod headers;
pub mod key_order;
mod key_owners;
pub mod lies;
pub mod normal;
pub mod scenes;

mod abandoned;
mod audit;
mod batch_keys;
mod bindings;
mod capacity;
mod consumers;
mod copies;
mod corrections;
mod deal;
mod deduplication;
mod ending;
mod exchanges;
mod failures;
mod followers;
mod gaps;
mod give_up;
mod groups;
mod holders;
mod jobs;
mod keys;
mod labels;
mod lists;
mod memberships;
mod named_consumers;
mod parked;
mod partitions;
mod policies;
mod positions;
mod producers;
mod publish;
mod queues;
mod quotas;
mod rate;
mod rebalances;
mod records;
mod removals;
mod renewals;
mod requests;
mod reservations;
mod routes;
mod schedules;
mod session_modes;
mod settings;
mod settle;
mod shards;
mod shares;
mod short_entries;
mod single_active;
mod state;
mod statuses;
mod streams;
mod timers;
mod times;
mod tls;
mod together;
mod trace;
mod transactional;
mod transactions;
mod turns;
mod users;

use std::collections::BTreeMap;

use ticketrail_core::command::{Command, Entry, Stamps};
use ticketrail_core::event::Event;
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Position, limits};

pub use abandoned::Abandoned;
pub use deduplication::Remembered;
pub use groups::Group;
pub use keys::LineRank;
pub use records::Record;
pub use state::{Exchange, Message, Model, Phase, Producer, Queue, Request, Session};
pub use streams::Stream;
pub use transactions::Transaction;

/// What a command comes to; a rejection must be decided before anything is changed.
type Answer = Result<Outcome, Rejection>;

impl Model {
    /// Applies one entry and answers each command. Answers and events speak of single messages:
    /// every grant has `count` 1 (see [`normal`]).
    pub fn apply(&mut self, index: u64, entry: &Entry) -> (Vec<Outcome>, Vec<Event>) {
        self.cycles.clear();
        self.traced.clear();
        self.expired.clear();
        self.handed_out.clear();
        (self.shed, self.accepted, self.began_short) = (0, 0, self.has_short_entries());
        self.move_clocks(entry.stamps);
        self.deal_everywhere();
        let (mut outcomes, mut routine, mut verdicts) = (Vec::new(), Vec::new(), Vec::new());
        for place in 0..entry.commands.len() {
            let commands = &entry.commands[place..];
            let place = u32::try_from(place).expect("entries of tests are small");
            let answer = self.command_among(
                Position { index, place },
                commands,
                &mut verdicts,
                &mut routine,
            );
            if let Ok(
                Outcome::Published { accepted, .. }
                | Outcome::Transacted {
                    accepted,
                    duplicate: false,
                },
            ) = &answer
            {
                let copies = accepted.iter().map(|a| (a.count * a.queues) as usize);
                self.accepted += copies.sum::<usize>();
            }
            outcomes.push(answer.unwrap_or_else(Outcome::Rejected));
            self.forget_labels();
            self.follow_policies();
            self.deal_after(commands);
        }
        self.note_acts(entry, &outcomes, &routine);
        self.fire_timers();
        self.fire_group_timers();
        self.forget_sequences();
        self.time_lists();
        self.delete_unbound_exchanges();
        self.time_out_transactions(index);
        self.forget_transactionals();
        self.forget_attempts();
        self.forget_labels();
        self.announce_ready();
        (outcomes, std::mem::take(&mut self.events))
    }

    fn move_clocks(&mut self, stamps: Stamps) {
        let limit = self.lease_now.plus_ms(limits::LEASE_STEP_MS_MAX);
        let before = self.lease_now;
        self.lease_now = self.lease_now.max(stamps.lease_now.min(limit));
        self.fill_up(self.lease_now.0 - before.0);
        let leap_ms = stamps.wall_now.0.saturating_sub(self.wall_now.0);
        self.wall_now = self.wall_now.max(stamps.wall_now);
        if self.version >= 3 && leap_ms > limits::OUTAGE_MS {
            self.spare_requests();
        }
        self.forget_settled();
        self.forget_requests();
        self.forget_transactions();
        self.forget_ids();
        self.forget_records();
        self.cut_by_age();
    }

    fn command(&mut self, position: Position, command: &Command) -> Answer {
        if self.bootstrapped.is_none() && !matches!(command, Command::Bootstrap(_)) {
            return Err(Rejection::NotBootstrapped);
        }
        match command {
            Command::Bootstrap(c) => self.bootstrap(c),
            Command::SetVersion(c) => self.set_version(c),
            Command::CreateNamespace(c) => self.create_namespace(c),
            Command::DeleteNamespace(c) => self.delete_namespace(c),
            Command::CreateQueue(c) => self.create_queue(c),
            Command::UpdateQueue(c) => self.update_queue(c),
            Command::DeleteQueue(c) => self.delete_queue(c),
            Command::PurgeQueue(c) => self.purge_queue(c),
            Command::CreateGroup(c) => self.create_group(c),
            Command::SeekGroup(c) => self.seek_group(c),
            Command::NoteDeclaration(c) => self.note_declaration(c),
            Command::ForwardDeadLetters(c) => self.forward_dead_letters(c),
            Command::StartJob(c) => self.start_job(c),
            Command::AdvanceJob(c) => self.advance_job(c),
            Command::ChangeJob(c) => self.change_job(c),
            Command::CancelDelayed(c) => self.cancel_delayed(c),
            Command::EndLeases(c) => self.end_leases(c),
            Command::RemoveMessages(c) => self.remove_messages(c),
            Command::RetimeMessages(c) => self.retime_messages(c),
            Command::CreateExchange(c) => self.create_exchange(c),
            Command::UpdateExchange(c) => self.update_exchange(c),
            Command::DeleteExchange(c) => self.delete_exchange(c),
            Command::CreateBinding(c) => self.create_binding(c, false),
            Command::DeleteBinding(c) => self.delete_binding(c),
            Command::ReplaceBindings(c) => self.replace_bindings(c),
            Command::CreateLabelled(c) => self.create_labelled(position, c),
            Command::Declare(c) => self.declare(position, c),
            Command::UpdateLabels(c) => self.update_labels(c),
            Command::ChangePolicies(c) => self.change_policies(c),
            Command::OpenProducer(c) => self.open_producer(c),
            Command::DeleteProducer(c) => self.delete_producer(c),
            Command::Publish(c) => self.publish(position, c),
            Command::Transact(c) => self.transact(position, c),
            Command::Receive(c) => self.receive(position.place, c),
            Command::AttachConsumer(c) => self.attach(c),
            Command::SetPrefetch(c) => self.set_prefetch(c),
            Command::Fetch(c) => self.fetch(c),
            Command::DetachConsumer(c) => self.detach(c),
            Command::Settle(c) => self.settle(position.place, c),
            Command::Reserve(c) => self.reserve(position.place, c),
            Command::Push(c) => self.push(position, c),
            Command::Pop(c) => self.pop(position, c),
            Command::TrimList(c) => self.trim_list(c),
            Command::TrimStream(c) => self.trim_stream(c),
            Command::DeleteFromStream(c) => self.delete_from_stream(c),
            Command::Expire(c) => self.set_expiry(c),
            Command::AsConsumer(c) => self.act_as_consumer(position, c),
            Command::AcknowledgePending(c) => self.acknowledge_pending(c),
            Command::Together(_) => Err(normal::invalid("together")),
            Command::SettleWithOutput(c) => self.settle_with_output(position, c),
            Command::ReportProgress(c) => self.report_progress(c),
            Command::CancelMessage(c) => Ok(self.cancel_message(c)),
            Command::CreateSchedule(c) => self.create_schedule(position.index, c),
            Command::UpdateSchedule(c) => self.update_schedule(position.index, c),
            Command::PauseSchedule(c) => self.pause_schedule(position.index, c),
            Command::DeleteSchedule(c) => self.delete_schedule(c),
            Command::AdvanceSchedule(c) => self.advance_schedule(position, c),
            Command::RunSchedule(c) => self.run_schedule(position, c),
            Command::Produce(c) => self.produce(position, c),
            Command::TrimPartitions(c) => self.trim_partitions(c),
            Command::LoadKeys(c) => self.load_keys(c),
            Command::UnloadKeys(c) => self.unload_keys(c),
            Command::JoinGroup(c) => self.join_group(c),
            Command::SyncGroup(c) => self.sync_group(c),
            Command::RenewMember(c) => self.renew_member(c),
            Command::LeaveGroup(c) => self.leave_group(c),
            Command::DeleteMembership(c) => self.delete_membership(c),
            Command::CommitPositions(c) => self.commit_positions(position.index, c),
            Command::DeletePositions(c) => self.delete_positions(c),
            Command::RemoveRecords(c) => self.remove_records(c),
            Command::NoteCompaction(c) => Ok(self.note_compaction(c)),
            Command::InitTransactional(c) => self.init_transactional(position.index, c),
            Command::AddToTransaction(c) => self.add_to_transaction(position.index, c),
            Command::AddPositions(c) => self.add_positions(position.index, c),
            Command::EndTransaction(c) => self.end_transaction(position.index, c),
            Command::AbortTransaction(c) => self.abort_transaction(position.index, c),
            Command::NodeBooted(c) => self.node_booted(c),
            Command::SessionsLost(c) => self.sessions_lost(c),
            Command::AdmitNode(c) => self.admit_node(c),
            Command::RetireNode(c) => self.retire_node(c),
            Command::SetTlsPolicy(c) => Ok(self.set_tls_policy(c)),
            Command::ChangeCatalog(c) => self.change_catalog(c),
            Command::ChangeArchive(c) => self.change_archive(position.index, c),
            // Only the core can make a page's checksum, and its test `pages_change_no_answer` covers those.
            Command::PageIndex(_) => Err(normal::invalid("page")),
            Command::CreateUser(c) => self.create_user(c),
            Command::UpdateUser(c) => self.update_user(c),
            Command::AddSecret(c) => self.add_secret(c),
            Command::EndSecret(c) => self.end_secret(c),
            Command::DeleteUser(c) => self.delete_user(c),
            Command::SetQuota(c) => self.set_quota(c),
            Command::Note => Ok(Outcome::Done),
        }
    }

    /// `Ready` for every queue where something became ready in this entry and is left over, and for every stream that got a message.
    fn announce_ready(&mut self) {
        for queue in self.queues.values() {
            let is_left = queue.messages.iter().any(Message::is_ready);
            let may_receive = queue.is_receivable() && !self.is_behind(queue);
            if queue.became_ready && (is_left && may_receive || queue.stream.is_some()) {
                self.events.push(Event::Ready { queue: queue.id });
            }
        }
        for queue in self.queues.values_mut() {
            queue.became_ready = false;
        }
    }

    /// Notes that a rare place was reached, so that a run can prove what it exercised.
    fn reached(&mut self, place: &'static str) {
        *self.places.entry(place).or_default() += 1;
    }

    /// How often each noteworthy place was reached since this was last asked.
    pub fn take_places(&mut self) -> BTreeMap<&'static str, u64> {
        std::mem::take(&mut self.places)
    }
}
