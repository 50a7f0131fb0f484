//! This node's dealings with the other shards: `copy` follows the catalog of `main`, and `answer` serves their questions.
//!
//! A shard is a group with an id and node ids of its own. It copies the catalog through its own log, so its users and placements are
//! stored, applied and read like those of `main`.

mod answer;
mod copy;
mod differences;
mod tls_policy;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_core::command::{ChangeCatalog, SetNodes};
use ticketrail_core::shard::{Shard, ShardId, ShardNode};
use ticketrail_core::{Act, Command, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{AskShardRequest, AskShardResponse};
use ticketrail_proto::stored::{StoredCommand, decode_commands, encode_commands};
use tokio::time::{Instant, sleep, timeout_at};

use crate::log::Log;
use crate::log::route::Link;
use crate::log::submit::RETRY_AFTER;
use crate::runtime::half_way;

/// How long the first node that is asked may take. Each further one gets that much more.
const FIRST_ATTEMPT: Duration = Duration::from_millis(300);
const AGAIN_AFTER: Duration = Duration::from_millis(20);
/// Longer than an election.
const ALIVE_WAIT_MAX: Duration = Duration::from_secs(3);

pub(crate) struct Shards {
    pub(crate) log: Arc<Log>,
    pub(crate) link: Arc<dyn Link>,
    /// The node's setting `shard`.
    pub(crate) name: Option<String>,
    /// [`State::has_shards`], without the state's lock.
    pub(crate) are_many: Arc<AtomicBool>,
    /// Which member is asked first. It moves on when that one fails.
    pub(crate) place: AtomicUsize,
    /// On `main`: the catalog that was last compared with a copy.
    pub(crate) hashed: Mutex<Option<Arc<differences::Rows>>>,
}

impl Shards {
    /// Whether this node belongs to a shard other than `main`, or waits to.
    pub(crate) fn follows_main(&self) -> bool {
        self.name.is_some()
            || self.are_many.load(Ordering::Relaxed)
                && self.log.replica.with_state(State::own_shard) != ShardId::MAIN
    }

    /// A shard, as this node knows it.
    pub(crate) fn known(&self, id: ShardId) -> Option<Shard> {
        (self.log.replica).with_state(|state| state.catalog()?.shard(id).cloned())
    }

    /// This shard with its committed members, and without a name.
    pub(crate) fn own(&self) -> Shard {
        let status = self.log.replica.status();
        let mut own = self.log.replica.with_state(|state| Shard {
            id: state.own_shard(),
            cluster_id: state.cluster_id().unwrap_or_default(),
            hash_seed: state.hash_seed(),
            ..Shard::default()
        });
        let index = status.members_entry.map(|(_, index)| index);
        if let Some(index) = index.filter(|it| Some(*it) <= status.applied_index) {
            let members = status.members.into_iter().map(|(id, member)| ShardNode {
                id,
                peer: member.address.peer,
                client: member.address.client,
            });
            // The first members have the index 0, which must be newer than none.
            (own.nodes, own.nodes_index) = (members.collect(), index + 1);
        }
        own
    }

    /// The change that tells the catalog of this shard's new members, if it has any.
    pub(crate) fn new_members(&self) -> Option<ChangeCatalog> {
        let own = self.own();
        let known = self.known(own.id)?;
        let is_news = known.nodes_index < own.nodes_index && known.nodes != own.nodes;
        is_news.then_some(ChangeCatalog::SetNodes(SetNodes {
            shard: own.id,
            nodes: own.nodes,
            index: own.nodes_index,
        }))
    }

    /// Commits a command in another shard. It must be safe to repeat.
    pub(crate) async fn propose(
        &self,
        shard: &Shard,
        act: Option<Act>,
        command: Command,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let question = Question::Propose(self.encode(act, command));
        self.ask(shard, question, deadline).await.map(drop)
    }

    /// Asks the members of a shard in turn, until one answers.
    pub(crate) async fn ask(
        &self,
        shard: &Shard,
        question: Question,
        deadline: Instant,
    ) -> Result<AskShardResponse, Problem> {
        if shard.nodes.is_empty() {
            return Err(not_attached(shard));
        }
        let own = |state: &State| (state.own_shard().0, state.hash_seed());
        let (from_shard, from_seed) = self.log.replica.with_state(own);
        let mut why = String::new();
        for attempt in 1.. {
            let place = self.place.load(Ordering::Relaxed);
            let node = &shard.nodes[place % shard.nodes.len()];
            if Instant::now() >= deadline {
                break;
            }
            let until = deadline.min(Instant::now() + FIRST_ATTEMPT * attempt);
            let request = AskShardRequest {
                cluster_id: Bytes::copy_from_slice(&shard.cluster_id.to_be_bytes()),
                timeout_ms: (until - Instant::now()).as_millis() as u64,
                hash_seed: shard.hash_seed,
                from_shard,
                from_seed,
                question: Some(question.clone()),
            };
            match timeout_at(until, self.link.ask_shard(&node.peer, request)).await {
                Ok(Err(problem)) if may_pass(&problem) => why = format!("{problem}"),
                Ok(Ok(answer)) if answer.is_removed => return Err(self.stop_as_removed()),
                Ok(answer) => return answer,
                Err(_) => why = "no answer in time".to_owned(),
            }
            why = format!(" (`{}`: {why})", node.peer);
            self.place.store(place.wrapping_add(1), Ordering::Relaxed);
            // An attempt that the deadline cuts short would hide this reason.
            if Instant::now() + 2 * AGAIN_AFTER >= deadline {
                break;
            }
            sleep(AGAIN_AFTER).await;
        }
        let message = format!("no leader of shard `{}` can be reached{why}", shard.name);
        Err(Problem::new(Reason::NoLeader, message).retry_after(RETRY_AFTER))
    }

    /// Whether a group has a majority, and can be reached.
    pub(crate) async fn is_alive(&self, shard: &Shard, deadline: Instant) -> bool {
        let deadline = half_way(deadline).min(Instant::now() + ALIVE_WAIT_MAX);
        let answer = self.ask(shard, Question::IsAlive(true), deadline).await;
        answer.is_ok()
    }

    fn stop_as_removed(&self) -> Problem {
        let why = "this node's shard was removed from the cluster, or replaced by a restored one; to use the machine again, empty its data directory";
        self.log.replica.fail(why);
        Problem::new(Reason::ShuttingDown, why)
    }

    fn encode(&self, act: Option<Act>, command: Command) -> Bytes {
        let stored = StoredCommand {
            act: act.map(Box::new),
            ..command.into()
        };
        let encoded = encode_commands(vec![stored], self.log.state_version()).pop();
        encoded.expect("one command has one encoding")
    }
}

fn decode(command: Bytes) -> Result<StoredCommand, Problem> {
    let decoded = decode_commands(command).ok().and_then(|mut all| all.pop());
    decoded.ok_or_else(|| Problem::not_yet("a command of another shard"))
}

pub(crate) fn change(change: ChangeCatalog) -> Command {
    Command::ChangeCatalog(Box::new(change))
}

pub(crate) fn no_shard(name: &str) -> Problem {
    let message = format!("shard `{name}` not found; `ticketrail shard list` shows all");
    Problem::new(Reason::ShardNotFound, message)
}

/// The error for a shard whose nodes a restore has forgotten.
#[must_use]
pub fn not_attached(shard: &Shard) -> Problem {
    let (who, name) = match shard.id {
        ShardId::MAIN => ("this node's shard".to_owned(), "NAME"),
        _ => (format!("shard `{}`", shard.name), shard.name.as_str()),
    };
    let message = format!(
        "{who} has not been attached since a restore: run `ticketrail shard create {name} --peer ADDR` at a node of `main`"
    );
    Problem::new(Reason::NoLeader, message).retry_after(RETRY_AFTER)
}

fn may_pass(problem: &Problem) -> bool {
    problem.reason().code() == Reason::NoLeader.code()
        || [Reason::DeadlinePassed, Reason::WrongCluster].contains(&problem.reason())
}
