//! Estimates the cost of applying a command, so that a leader does not batch many expensive commands into one entry. The estimate may
//! use a state that is a few entries old, and never affects a command's outcome.

use alloc::collections::BTreeSet;

use crate::command::{
    AbortTransaction, AcknowledgePending, Among, ArchiveStep, Command, ConsumerAction,
    CreateLabelled, Declare, DeleteFromStream, EndTransaction, InitTransactional, JoinGroup,
    LeaveGroup, Publish, Settle, SettleKind,
};
use crate::data::exchange::{Destination, MessageHeaders};
use crate::data::group_name::join_group;
use crate::data::id::{ExchangeId, LeaseTime, QueueId, SessionId};
use crate::data::labels::Labelled;
use crate::data::limits;
use crate::data::limits::ENTRY_EFFORT_MAX;
use crate::data::row::RouteTarget;
use crate::exchanges::LazyMessage;
use crate::queue::Queue;
use crate::state::State;

/// The cap on items counted for an estimate. That many already use up the effort budget of a whole entry.
const COUNTED_MAX: usize = ENTRY_EFFORT_MAX as usize;
/// The effort to find a delayed message, which takes a binary search in its queue.
const SEARCH: u64 = 5;
/// The effort to change a label, which re-encodes all labels of its resource.
const LABELS: u64 = 100;
/// The effort to change a user, which copies the user with all its permissions and secrets.
const USER: u64 = 100;

impl State {
    /// Estimates how many messages, bindings or leases the command would touch individually if applied at `now`. Each takes a few microseconds.
    /// `headers` supplies the headers of the command's messages, indexed as if the command were the first of its entry.
    #[must_use]
    pub fn effort(&self, command: &Command, headers: &dyn MessageHeaders, now: LeaseTime) -> u64 {
        let named =
            |namespace: &str, name: &str| self.queues.get(&self.find_queue(namespace, name).ok()?);
        let messages = |namespace: &str, name: &str| {
            named(namespace, name).map_or(0, |queue| queue.message_count(&self.context.messages))
        };
        let effort = match command {
            Command::Publish(c) => self.effort_to_publish(c, headers),
            Command::Settle(c) | Command::Reserve(c) => self.effort_to_settle(c, now),
            // Add one unit per range, because a transaction validates each settlement before applying it.
            Command::Transact(c) => {
                self.effort_to_settle(&c.settle, now)
                    + c.settle.ranges.len() as u64
                    + self.effort_to_publish(&c.publish, headers)
            }
            Command::Push(c) => {
                self.effort_to_publish(&c.publish, headers)
                    + self.effort_to_create(&c.publish.namespace, &c.queue)
            }
            Command::SettleWithOutput(c) => self.effort_to_settle(&c.settle, now),
            Command::AdvanceSchedule(_) | Command::RunSchedule(_) => {
                (command.publish()).map_or(0, |publish| self.effort_to_publish(publish, headers))
            }
            Command::Pop(c) => {
                let target = c.to.as_ref();
                let to_create =
                    target.map_or(0, |to| self.effort_to_create(&c.namespace, &to.queue));
                c.queues.len() as u64 + u64::from(c.count) + to_create
            }
            Command::TrimList(c) => named(&c.namespace, &c.queue).map_or(0, |queue| {
                let length = queue.group.ready.len();
                let kept = c.kept(length);
                length - (kept.end - kept.start)
            }),
            Command::Together(c) => c.count.into(),
            Command::DeleteFromStream(DeleteFromStream { messages, .. })
            | Command::AcknowledgePending(AcknowledgePending { messages, .. }) => {
                messages.len() as u64
            }
            Command::AsConsumer(c) => match &c.action {
                ConsumerAction::Join => 0,
                ConsumerAction::Leave => limits::DELETED_PER_COMMAND_MAX as u64,
                ConsumerAction::Read { count, .. } => {
                    messages(&c.namespace, &join_group(&c.stream, &c.group)).min((*count).into())
                }
                ConsumerAction::Reread { count, .. } => (*count).into(),
                ConsumerAction::Claim(claim) => match &claim.among {
                    Among::Messages(messages) => messages.len() as u64,
                    Among::From { count, .. } => 2 * u64::from(*count),
                },
            },
            Command::Receive(c) => messages(&c.namespace, &c.queue)
                .min(c.max_messages.into())
                .max(c.offsets.len() as u64),
            Command::AttachConsumer(c) => messages(&c.namespace, &c.queue)
                .min(c.prefetch.into())
                .max(self.held_count(c.session))
                .max(self.effort_to_create(&c.namespace, &c.queue)),
            Command::SetPrefetch(c) => self.held_count(c.session).max(c.prefetch.into()),
            Command::DetachConsumer(c) => self.held_count(c.session),
            Command::EndLeases(_) => limits::LEASES_ENDED_MAX as u64,
            Command::CreateQueue(c) => self.effort_to_create(&c.namespace, &c.queue),
            Command::CreateGroup(c) => self.effort_to_match(&c.namespace, &c.stream),
            Command::UpdateQueue(c) => {
                messages(&c.namespace, &c.queue).max(self.effort_to_match(&c.namespace, &c.queue))
            }
            Command::ChangePolicies(_) => ENTRY_EFFORT_MAX,
            Command::PurgeQueue(c) => messages(&c.namespace, &c.queue),
            Command::DeleteQueue(c) => {
                named(&c.namespace, &c.queue).map_or(0, |queue| self.effort_to_delete(queue))
            }
            Command::SeekGroup(c) => named(&c.namespace, &c.name)
                .map_or(0, |queue| queue.effort_to_remove(&self.context)),
            Command::DeleteExchange(c) => {
                self.exchange(&c.namespace, &c.exchange)
                    .map_or(0, |exchange| {
                        exchange.bindings
                            + self.effort_to_unbind(RouteTarget::Exchange(exchange.id))
                    })
            }
            Command::DeleteNamespace(c) => self
                .namespaces
                .get(&c.namespace)
                .map_or(0, |space| space.producers.len() as u64),
            Command::CancelDelayed(c) => {
                let queues = c.queue.as_ref().map_or(self.context.scheduled.len(), |_| 1);
                SEARCH * c.messages.len() as u64 * queues as u64
            }
            Command::CreateBinding(c) => match c.binding.to {
                Destination::Exchange(_) => {
                    self.effort_to_find_cycle(&c.namespace, &c.binding.exchange)
                }
                Destination::Queue(_) => (c.binding.rule.filter.as_ref())
                    .map_or(0, |filter| LABELS + filter.condition().size() as u64 / 4),
            },
            Command::DeleteBinding(c) => c.binding.rule.filter.as_ref().map_or(0, |_| LABELS),
            Command::ReplaceBindings(c) => {
                let ends = self.binding_ends(&c.namespace, &c.exchange, &c.to);
                let replaced = ends.map_or(0, |(_, to)| self.effort_to_unbind(to));
                LABELS + replaced + self.effort(&c.single(), headers, now)
            }
            Command::UpdateExchange(c) => self.effort_to_find_cycle(&c.namespace, &c.exchange),
            Command::CreateLabelled(CreateLabelled { creation, .. })
            | Command::Declare(Declare { creation, .. }) => {
                LABELS + self.effort(&creation.clone().into(), headers, now)
            }
            Command::TrimPartitions(c) => named(&c.namespace, &c.stream)
                .map_or(0, |queue| queue.settings.partition_count().into()),
            // Ten keys take as long as one lease, and so does a look at ten members.
            Command::LoadKeys(c) => c.keys.len() as u64 / 10,
            Command::UnloadKeys(c) => u64::from(c.count) / 10,
            Command::JoinGroup(JoinGroup { group, .. })
            | Command::LeaveGroup(LeaveGroup { group, .. }) => {
                self.members(group).count() as u64 / 10
            }
            Command::SyncGroup(c) => c.assignments.len() as u64,
            Command::CommitPositions(c) => c.positions.len() as u64,
            Command::DeletePositions(c) => c.partitions.len() as u64,
            Command::RemoveRecords(c) => {
                let offsets = c.ranges.iter().map(|range| u64::from(range.count));
                2 * c.ranges.len() as u64 + offsets.sum::<u64>() / 20
            }
            Command::AddToTransaction(c) => c.partitions.values().map(|it| it.len() as u64).sum(),
            Command::AddPositions(c) => c.positions.values().map(|it| it.len() as u64).sum(),
            Command::InitTransactional(InitTransactional { id, .. })
            | Command::EndTransaction(EndTransaction { id, .. })
            | Command::AbortTransaction(AbortTransaction { id, .. }) => self
                .transactional(id)
                .and_then(|row| row.open())
                .map_or(0, |it| (it.partitions.len() + it.positions.len()) as u64),
            Command::UpdateLabels(c) => match &c.subject {
                Labelled::Queue(name) => LABELS + self.effort_to_match(&c.namespace, name),
                _ => LABELS,
            },
            Command::CreateUser(c) => USER + c.permissions.len() as u64,
            Command::UpdateUser(c) => USER + (c.allow.len() + c.disallow.len()) as u64,
            Command::AddSecret(_) | Command::EndSecret(_) | Command::DeleteUser(_) => USER,
            Command::ForwardDeadLetters(c) => effort_to_move(c.letters.len()),
            Command::AdvanceJob(c) => effort_to_move(c.letters.len()),
            Command::RetimeMessages(c) => c.count.into(),
            Command::RemoveMessages(c) => effort_to_move(c.messages.len()),
            Command::NodeBooted(_) | Command::SessionsLost(_) | Command::RetireNode(_) => {
                self.context.sessions.len() as u64
            }
            Command::ChangeArchive(change) => match &change.step {
                ArchiveStep::Forget(forget) => forget.keys.len() as u64,
                ArchiveStep::End(_) => ENTRY_EFFORT_MAX,
                _ => 0,
            },
            Command::ChangeCatalog(_) => ENTRY_EFFORT_MAX / 4,
            Command::PageIndex(_) => ENTRY_EFFORT_MAX / 4,
            Command::Fetch(fetch) => fetch.offsets.len() as u64,
            Command::Bootstrap(_)
            | Command::SetVersion(_)
            | Command::SetTlsPolicy(_)
            | Command::SetQuota(_)
            | Command::Note
            | Command::Produce(_)
            | Command::NoteCompaction(_)
            | Command::RenewMember(_)
            | Command::DeleteMembership(_)
            | Command::ReportProgress(_)
            | Command::CancelMessage(_)
            | Command::CreateSchedule(_)
            | Command::UpdateSchedule(_)
            | Command::PauseSchedule(_)
            | Command::DeleteSchedule(_)
            | Command::CreateNamespace(_)
            | Command::NoteDeclaration(_)
            | Command::CreateExchange(_)
            | Command::TrimStream(_)
            | Command::Expire(_)
            | Command::StartJob(_)
            | Command::ChangeJob(_)
            | Command::OpenProducer(_)
            | Command::DeleteProducer(_)
            | Command::AdmitNode(_) => 0,
        };
        effort.clamp(1, ENTRY_EFFORT_MAX)
    }

    fn effort_to_publish(&self, publish: &Publish, headers: &dyn MessageHeaders) -> u64 {
        let Some(namespace) = self.namespaces.get(&publish.namespace) else {
            return 0;
        };
        let one_by_one = !(publish.keys.is_empty() && publish.deduplication_ids.is_empty());
        let to_put = |queues: &[QueueId], count| self.effort_to_put(queues, count, one_by_one);
        let (mut effort, mut end) = (0, 0_u32);
        for run in &publish.runs {
            let mut item = end;
            end = end.saturating_add(run.count);
            let Some(exchange) = namespace.exchanges.get(&run.exchange) else {
                effort += to_put(namespace.route(&run.routing_key).as_slice(), run.count);
                continue;
            };
            while item < end {
                let read = move || headers.headers(0, item);
                let field = move |field: &_| headers.field(0, item, field);
                let mut asked = LazyMessage::new(&read, &field);
                let left = ENTRY_EFFORT_MAX.saturating_sub(effort) as usize;
                let Some(routed) =
                    self.route_from(*exchange, &run.routing_key, &mut asked, left, |_, _| {})
                else {
                    return ENTRY_EFFORT_MAX;
                };
                let alike = if asked.was_read() { 1 } else { end - item };
                effort += to_put(&routed.queues, alike).max(routed.hops as u64);
                item += alike;
            }
        }
        effort
    }

    /// The effort to add `count` messages to these queues. Evictions, keys, deduplication ids and status records cost one step per message; otherwise each
    /// consumer's turn costs one.
    fn effort_to_put(&self, queues: &[QueueId], count: u32, one_by_one: bool) -> u64 {
        let (count, quantum) = (u64::from(count), u64::from(limits::ROUND_ROBIN_QUANTUM));
        let queues = queues.iter().filter_map(|id| self.queues.get(id));
        let is_costly =
            |queue: &Queue| queue.settings.has_limit() || queue.settings.keep_results_ms.is_some();
        let each = queues.map(|queue| match one_by_one || is_costly(queue) {
            true => count,
            false => count
                .div_ceil(quantum)
                .max(count.min(queue.group.line.len() as u64)),
        });
        each.sum()
    }

    /// The effort of a `Settle`: the settled messages, the same-key leases that a failure may also end, and all leases of any consumer
    /// whose lease renewal must be rebuilt.
    fn effort_to_settle(&self, settle: &Settle, now: LeaseTime) -> u64 {
        let mut seen = BTreeSet::new();
        let renewed = settle.ranges.iter().filter_map(|range| {
            let queue = self.queues.get(&range.queue)?;
            let holder = settle
                .session
                .or_else(|| queue.group.lease_of(range.first_offset)?.1.session);
            let session = self
                .context
                .sessions
                .get(&holder.filter(|id| seen.insert(*id))?)?;
            let lease_ms = session.row.lease_ms.unwrap_or(queue.settings.lease_ms);
            (session.row.renewal?.until < now.plus_ms(lease_ms))
                .then_some(session.leases.len() as u64)
        });
        let messages = settle.ranges.iter().map(|range| u64::from(range.count));
        let recalled = settle.ranges.iter().filter_map(|range| {
            let fails = !matches!(range.kind, SettleKind::Ack | SettleKind::Extend { .. });
            let queue = fails.then(|| self.queues.get(&range.queue))??;
            let most = u64::from(range.count) * u64::from(limits::KEY_PREFETCH_MAX);
            Some(queue.group.keys.followers().min(most))
        });
        messages.chain(renewed).chain(recalled).sum()
    }

    fn effort_to_delete(&self, queue: &Queue) -> u64 {
        if queue.is_group() {
            return queue.effort_to_remove(&self.context);
        }
        if queue.is_stream() {
            // Assume the maximum for a stream instead of inspecting its groups, each of which may be large.
            return ENTRY_EFFORT_MAX;
        }
        let group = &queue.group;
        let others = (group.sessions.len() + group.attempts.len()) as u64;
        let bindings = self.effort_to_unbind(RouteTarget::Queue(queue.id));
        let statuses = self
            .context
            .statuses
            .of(queue.id)
            .map_or(0, |it| it.indexes.count);
        group
            .messages()
            .saturating_add(others + bindings + statuses)
    }

    fn effort_to_unbind(&self, target: RouteTarget) -> u64 {
        let bindings = self.edges.bindings_to(target, (ExchangeId(0), 0));
        bindings.take(COUNTED_MAX).count() as u64
    }

    fn effort_to_find_cycle(&self, namespace: &str, exchange: &str) -> u64 {
        let id = self.find_exchange(namespace, exchange);
        id.map_or(0, |id| self.edges.path_search_cost(id, COUNTED_MAX) as u64)
    }

    fn held_count(&self, id: SessionId) -> u64 {
        self.context
            .sessions
            .get(&id)
            .map_or(0, |session| session.held)
    }
}

/// The effort to move messages: one unit to remove each from its queue, and one to add it to its (usually single) target.
fn effort_to_move(messages: usize) -> u64 {
    2 * messages as u64
}
