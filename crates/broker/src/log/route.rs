//! Routes commands to the leader in submission order: to the local proposer if this node leads, otherwise over the peer link.
//! Each node runs one routing task per lane (publishes, and all other commands). A chain that waits for the leader is overtaken by the others.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use ticketrail_core::NodeId;
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse};
use ticketrail_proto::stored::{StoredCommand, encode_commands};
use ticketrail_raft::{Leadership, Watcher};
use tokio::sync::mpsc;

use super::chain::{BatchState, ChainPlace};
use super::proposer::Proposal;
use crate::hub::Hub;
use crate::overload::Share;
use crate::runtime::in_flight::InFlight;

/// The number of commands at which a batch for the leader is full.
const BATCH_COMMANDS_MAX: usize = 512;
/// The maximum size of a batch in bytes, unless it holds a single larger command.
const BATCH_BYTES_MAX: usize = 512 * 1024;
/// The maximum number of batches in flight to the leader of one term.
const IN_FLIGHT_MAX: usize = 8;

/// Brings commands to the leader. Implemented by `server` over the peer connection, by the
/// simulator over its network.
pub trait Link: Send + Sync + 'static {
    /// Hands commands to `leader`. `Ok`: they are in the leader's queue. Calls for one leader arrive in the order in which they were
    /// made, unless one of them fails.
    fn forward(
        &self,
        leader: NodeId,
        forward: Forward,
    ) -> BoxFuture<'static, Result<(), LinkError>>;

    /// Probes `leader` for at most two seconds, without side effects. Returns how many entries this node is late in acknowledging,
    /// according to the leader's `Broker::overdue_entries`. The error says why the leader could not be reached.
    fn reach(&self, leader: NodeId) -> BoxFuture<'static, Result<u64, String>>;

    /// Asks the node at a peer address, which is of another shard. The caller limits the wait. By default no such node is reached.
    fn ask_shard(
        &self,
        address: &str,
        _: AskShardRequest,
    ) -> BoxFuture<'static, Result<AskShardResponse, Problem>> {
        let problem = Problem::wrong_cluster(format!("`{address}` is outside this group"));
        Box::pin(std::future::ready(Err(problem)))
    }
}

/// Commands for a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Forward {
    /// The only Raft term in which the commands may be proposed.
    pub term: u64,
    /// Encoded `store.v1.Command`s, in their order.
    pub commands: Vec<Bytes>,
    /// See [`Urgency::WithOthers`].
    pub urgency: Urgency,
}

/// How soon a command goes to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Urgency {
    /// No delivery depends on the command, so it may wait up to `ACKS_HELD_MAX` to share another command's entry.
    WithOthers,
    /// The command is proposed without delay.
    Now,
}

/// Why commands did not reach the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LinkError {
    /// The commands were not proposed and never will be.
    #[error("the commands were not taken")]
    NotTaken,
    /// The connection broke; the leader may or may not have received the commands.
    #[error("the connection to the leader broke")]
    Broken,
}

/// A command on its way to the leader.
#[derive(Debug)]
pub(crate) struct Outgoing {
    pub(crate) correlation: u64,
    /// Commands without an origin that go directly before `command`, into the same entry.
    pub(crate) before: Vec<StoredCommand>,
    pub(crate) command: Box<StoredCommand>,
    /// The sum of their [`StoredCommand::bytes_max`].
    pub(crate) bytes: usize,
    pub(crate) urgency: Urgency,
    pub(crate) place: Option<ChainPlace>,
    /// The command's permit from this node's byte budget for waiting commands.
    pub(crate) _share: Option<Arc<Share>>,
}

impl Outgoing {
    fn must_wait(&self, term: u64) -> bool {
        self.place
            .as_ref()
            .is_some_and(|place| place.must_wait(term))
    }
}

/// Commands that have left the lane's channel and are in no batch yet. Their shares of the byte budget bound them.
#[derive(Default)]
struct Held {
    /// Commands whose chains wait for the leader's answer. All are older than those in `next`.
    waiting: VecDeque<Outgoing>,
    next: VecDeque<Outgoing>,
}

impl Held {
    /// Puts the waiting commands first again. This must follow each answer and each new term, or a command could overtake its own chain.
    fn wake(&mut self) {
        while let Some(command) = self.waiting.pop_back() {
            self.next.push_front(command);
        }
    }
}

/// Batches that their leader has not answered.
struct Unanswered {
    /// Each yields the term of its batch.
    batches: InFlight<u64>,
    term: u64,
    /// Only these count as in flight: a leader that has vanished answers nothing, and must not delay the next.
    of_term: usize,
}

impl Unanswered {
    fn is_full(&self) -> bool {
        self.of_term >= IN_FLIGHT_MAX
    }

    fn push(&mut self, answered: impl Future<Output = ()> + Send + 'static) {
        let term = self.term;
        self.of_term += 1;
        self.batches.push(answered.map(move |()| term));
    }

    /// Waits for an answer; `None`: no batch is unanswered. Cancel safe.
    async fn next(&mut self) -> Option<()> {
        let term = self.batches.next().await?;
        self.of_term -= usize::from(term == self.term);
        Some(())
    }
}

/// Commands that go to the leader together.
struct Batch {
    proposal: Proposal,
    correlations: Vec<u64>,
    /// The places of those commands that belong to a chain.
    places: Vec<ChainPlace>,
}

pub(crate) struct Route {
    pub(crate) hub: Arc<Hub>,
    pub(crate) leadership: Watcher<Leadership>,
    pub(crate) proposer: mpsc::Sender<Proposal>,
    pub(crate) link: Arc<dyn Link>,
}

impl Route {
    /// Runs until all senders are gone.
    pub(crate) async fn run(mut self, mut commands: mpsc::Receiver<Outgoing>) {
        let mut links = Unanswered {
            batches: InFlight::new(),
            term: 0,
            of_term: 0,
        };
        let mut held = Held::default();
        loop {
            let Leadership { term, leader, .. } = *self.leadership.borrow_and_update();
            if term != links.term {
                (links.term, links.of_term) = (term, 0);
                held.wake();
            }
            let waits = leader.is_none() || !held.waiting.is_empty() || links.is_full();
            let may_go = leader.is_some() && !held.next.is_empty() && !links.is_full();
            tokio::select! {
                biased;
                Some(()) = links.next() => {
                    held.wake();
                    continue;
                }
                next = commands.recv(), if held.next.is_empty() && !links.is_full() => {
                    match next {
                        Some(next) => held.next.push_back(next),
                        None => return,
                    }
                    continue;
                }
                // This wait needs no timeout: calls have their own deadlines, and `fill` skips the commands of calls that gave up.
                changed = self.leadership.changed(), if waits => {
                    if changed.is_err() {
                        return;
                    }
                    continue;
                }
                () = std::future::ready(()), if may_go => {}
            }
            let Some(leader) = leader else { continue };
            let batch = self.fill(&mut held, &mut commands, term);
            if batch.correlations.is_empty() {
                continue;
            }
            if leader == self.hub.owner().node {
                // This send blocks while the proposer is busy, and that backpressure bounds the queue.
                let handed = self.proposer.send(batch.proposal);
                tokio::pin!(handed);
                let handed = loop {
                    tokio::select! {
                        biased;
                        handed = &mut handed => break handed,
                        Some(()) = links.next() => held.wake(),
                    }
                };
                if handed.is_err() {
                    return;
                }
            } else {
                links.push(self.forward(leader, batch));
            }
        }
    }

    /// Sends a batch at once. The future handles the leader's answer.
    fn forward(&self, leader: NodeId, batch: Batch) -> impl Future<Output = ()> + use<> {
        let Batch {
            proposal,
            correlations,
            places,
        } = batch;
        let forward = Forward {
            term: proposal.term,
            commands: encode_commands(proposal.commands, self.hub.state_version()),
            urgency: proposal.urgency,
        };
        let note = move |state| places.iter().for_each(|place| place.note_batch(state));
        note(BatchState::Unanswered);
        let sent = self.link.forward(leader, forward);
        let hub = Arc::clone(&self.hub);
        async move {
            let sent = sent.await;
            note(sent.map_or(BatchState::Failed, |()| BatchState::Taken));
            if sent == Err(LinkError::NotTaken) {
                correlations
                    .into_iter()
                    .for_each(|correlation| hub.refused(correlation));
            }
            // The leader has, or may have, received the commands. Their callers wait until the log shows them or a later term.
        }
    }

    fn fill(&self, held: &mut Held, commands: &mut mpsc::Receiver<Outgoing>, term: u64) -> Batch {
        let (mut correlations, mut places, mut bytes) = (Vec::new(), Vec::new(), 0);
        let mut proposal = Proposal {
            term,
            commands: Vec::with_capacity(BATCH_COMMANDS_MAX.min(1 + commands.len())),
            urgency: Urgency::WithOthers,
            _share: None,
        };
        while let Some(next) = held.next.pop_front().or_else(|| commands.try_recv().ok()) {
            if next.must_wait(term) {
                held.waiting.push_back(next);
                continue;
            }
            let with_next = bytes + next.bytes;
            let is_full = !proposal.commands.is_empty() && with_next > BATCH_BYTES_MAX;
            if is_full {
                held.next.push_front(next);
                break;
            }
            if next
                .place
                .as_ref()
                .is_some_and(|place| !place.is_next(term))
            {
                self.hub.refused(next.correlation);
            } else if self.hub.hand_over(next.correlation, term) {
                if let Some(place) = next.place {
                    place.note_sent(term);
                    places.push(place);
                }
                bytes = with_next;
                correlations.push(next.correlation);
                proposal.commands.extend(next.before);
                proposal.commands.push(*next.command);
                proposal.urgency = proposal.urgency.max(next.urgency);
            }
            if proposal.commands.len() >= BATCH_COMMANDS_MAX {
                break;
            }
        }
        Batch {
            proposal,
            correlations,
            places,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use ticketrail_core::command::CreateNamespace;
    use ticketrail_core::{BootId, Command, Owner};
    use ticketrail_raft::Watched;
    use tokio::sync::oneshot;

    use super::*;
    use crate::hub::waiters::Answer;
    use crate::log::chain::Chain;

    /// A link that accepts every batch and never responds.
    #[derive(Default)]
    struct Silent(AtomicUsize);

    impl Link for Silent {
        fn reach(&self, _: NodeId) -> BoxFuture<'static, Result<u64, String>> {
            Box::pin(std::future::pending())
        }

        fn forward(&self, _: NodeId, _: Forward) -> BoxFuture<'static, Result<(), LinkError>> {
            self.0.fetch_add(1, Ordering::Relaxed);
            Box::pin(std::future::pending())
        }
    }

    /// A link that answers every batch with the given result.
    struct Says(Result<(), LinkError>);

    impl Link for Says {
        fn reach(&self, _: NodeId) -> BoxFuture<'static, Result<u64, String>> {
            Box::pin(std::future::pending())
        }

        fn forward(&self, _: NodeId, _: Forward) -> BoxFuture<'static, Result<(), LinkError>> {
            Box::pin(std::future::ready(self.0))
        }
    }

    /// A route of node 1 to node 2, which leads in term 1.
    struct Started {
        hub: Arc<Hub>,
        commands: mpsc::Sender<Outgoing>,
        running: tokio::task::JoinHandle<()>,
        leads: Watched<Leadership>,
        _proposals: mpsc::Receiver<Proposal>,
    }

    impl Started {
        fn over(link: Arc<dyn Link>) -> Self {
            let hub = Arc::new(Hub::new(Owner {
                node: NodeId(1),
                boot: BootId(1),
                connection: 0,
            }));
            let leads = Watched::new(Leadership {
                term: 1,
                leader: Some(NodeId(2)),
                ..Leadership::default()
            });
            let (proposer, _proposals) = mpsc::channel(1);
            let route = Route {
                hub: Arc::clone(&hub),
                leadership: leads.subscribe(),
                proposer,
                link,
            };
            let (commands, outgoing) = mpsc::channel(64);
            Self {
                hub,
                commands,
                running: tokio::spawn(route.run(outgoing)),
                leads,
                _proposals,
            }
        }

        /// Sends a command of this size, and returns the receiver of its answer.
        async fn send(&self, bytes: usize) -> oneshot::Receiver<Answer> {
            self.send_at(None, bytes).await
        }

        /// Sends a command of a chain, and lets the route work.
        async fn send_chained(&self, place: ChainPlace) -> oneshot::Receiver<Answer> {
            let answer = self.send_at(Some(place), 1).await;
            self.settle().await;
            answer
        }

        async fn send_at(
            &self,
            place: Option<ChainPlace>,
            bytes: usize,
        ) -> oneshot::Receiver<Answer> {
            let (correlation, answer) = self.hub.wait(None);
            let outgoing = Outgoing {
                correlation,
                before: Vec::new(),
                bytes,
                command: Box::new(
                    Command::CreateNamespace(CreateNamespace {
                        namespace: "n".repeat(bytes),
                    })
                    .into(),
                ),
                urgency: Urgency::Now,
                place,
                _share: None,
            };
            self.commands.send(outgoing).await.unwrap();
            answer
        }

        /// Waits until all other tasks are idle: the paused test clock advances only then.
        async fn settle(&self) {
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_commands_wait_for_those_before_them() {
        let link = Arc::new(Silent::default());
        let route = Started::over(Arc::clone(&link) as _);
        let mut answers = Vec::new();
        for _ in 0..3 * IN_FLIGHT_MAX {
            answers.push(route.send(BATCH_BYTES_MAX / 2 + 1).await);
        }
        route.settle().await;
        assert_eq!(link.0.load(Ordering::Relaxed), IN_FLIGHT_MAX);
        route.running.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn unanswered_batches_of_an_old_leader_do_not_delay_the_next() {
        let link = Arc::new(Silent::default());
        let route = Started::over(Arc::clone(&link) as _);
        let mut answers = Vec::new();
        for _ in 0..3 * IN_FLIGHT_MAX {
            answers.push(route.send(1).await);
            route.settle().await;
        }
        assert_eq!(link.0.load(Ordering::Relaxed), IN_FLIGHT_MAX);
        route.leads.send_modify(|leadership| leadership.term = 2);
        route.settle().await;
        assert_eq!(link.0.load(Ordering::Relaxed), IN_FLIGHT_MAX + 1);
        route.running.abort();
    }

    /// A command that may have reached the leader must not be proposed again, or it could be applied twice.
    #[tokio::test(start_paused = true)]
    async fn only_what_was_surely_not_taken_is_given_back() {
        for (says, is_lost) in [
            (Err(LinkError::NotTaken), true),
            (Err(LinkError::Broken), false),
            (Ok(()), false),
        ] {
            let route = Started::over(Arc::new(Says(says)));
            let mut answer = route.send(1).await;
            route.settle().await;
            let answered = matches!(answer.try_recv(), Ok(Answer::Lost));
            assert_eq!(answered, is_lost, "{says:?}");
            route.running.abort();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_chain_goes_on_without_a_commit_unless_its_link_fails() {
        for says in [Ok(()), Err(LinkError::Broken), Err(LinkError::NotTaken)] {
            let (route, mut chain) = (Started::over(Arc::new(Says(says))), Chain::default());
            let _first = route.send_chained(chain.append()).await;
            let mut second = route.send_chained(chain.append()).await;
            let is_lost = matches!(second.try_recv(), Ok(Answer::Lost));
            assert_eq!(is_lost, says.is_err(), "{says:?}");
            route.running.abort();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_chain_waits_for_its_leader_and_ends_with_its_term() {
        let link = Arc::new(Silent::default());
        let (route, mut chain) = (Started::over(Arc::clone(&link) as _), Chain::default());
        let _first = route.send_chained(chain.append()).await;
        let mut second = route.send_chained(chain.append()).await;
        assert!(second.try_recv().is_err());
        route.leads.send_modify(|leadership| leadership.term = 2);
        route.settle().await;
        assert!(matches!(second.try_recv(), Ok(Answer::Lost)));
        assert_eq!(link.0.load(Ordering::Relaxed), 1);
        route.running.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn a_waiting_chain_does_not_stop_other_commands() {
        let link = Arc::new(Silent::default());
        let (route, mut chain) = (Started::over(Arc::clone(&link) as _), Chain::default());
        let _first = route.send_chained(chain.append()).await;
        let mut second = route.send_chained(chain.append()).await;
        let _other = route.send(1).await;
        route.settle().await;
        assert_eq!(link.0.load(Ordering::Relaxed), 2);
        assert!(second.try_recv().is_err());
        route.running.abort();
    }

    /// Commands can overtake each other while they wait for this node's byte budget.
    #[tokio::test(start_paused = true)]
    async fn a_command_that_overtakes_is_lost_with_the_rest_of_its_chain() {
        let (route, mut chain) = (Started::over(Arc::new(Says(Ok(())))), Chain::default());
        let [first, second, third] = std::array::from_fn(|_| chain.append());
        for (place, is_lost) in [(second, true), (first, false), (third, true)] {
            let mut answer = route.send_chained(place).await;
            assert_eq!(matches!(answer.try_recv(), Ok(Answer::Lost)), is_lost);
        }
        route.running.abort();
    }
}
