use std::future::poll_fn;

use futures::FutureExt;
use futures::channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use ticketrail_core::{BootId, Event, NodeId, QueueId};
use ticketrail_proto::stored::Origin;
use tokio::time::{Instant, advance};

use super::*;
use crate::runtime::production::NodeRuntime;
use crate::state::commit_notices::Commits;
use crate::types::{Payload, Vote, log_id};

const PEER: NodeId = NodeId(2);
const OTHER: NodeId = NodeId(3);

type Request = Append<NodeRuntime>;
/// A sent request, as (indexes of its entries, commit index).
type Told = (Vec<u64>, u64);

/// A test fixture for the appends to one peer. The first request, which carries no commit index, has already been sent.
struct Line {
    requests: UnboundedSender<Request>,
    batcher: Batcher<NodeRuntime, UnboundedReceiver<Request>>,
    commits: Commits,
    last: u64,
}

impl Line {
    fn new() -> Self {
        let (requests, source) = unbounded();
        let commits = Commits::default();
        let mut line = Self {
            requests,
            batcher: Batcher::new(source, commits.waited(PEER)),
            commits,
            last: 0,
        };
        line.commit(0);
        assert!(line.now().is_some(), "a probe goes at once");
        line
    }

    /// A fixture whose peer is lagging: entry 1 was committed before the peer answered. That commit index has been sent to the peer.
    async fn to_a_lagging_peer() -> Self {
        let mut line = Self::new();
        line.entry(0);
        assert_eq!(line.now(), Some((vec![1], 0)));
        line.commit(1);
        assert_eq!(line.next().await, (vec![], 1));
        line.batcher.answered(1);
        line
    }

    fn commit(&mut self, commit: u64) {
        self.send(None, commit);
    }

    fn entry(&mut self, commit: u64) {
        self.entry_of(1, commit);
    }

    fn entry_of(&mut self, bytes: usize, commit: u64) {
        let payload = Payload(vec![0; bytes].into());
        self.send(Some(EntryPayload::Normal(payload)), commit);
    }

    fn send(
        &mut self,
        payload: Option<EntryPayload<Payload, crate::types::Membership>>,
        commit: u64,
    ) {
        let prev_log_id = Some(log_id(1, self.last));
        self.last += u64::from(payload.is_some());
        let log_id_of_entry = log_id(1, self.last);
        let entry = payload.map(|payload| Entry {
            log_id: log_id_of_entry,
            payload,
        });
        let request = AppendEntriesRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id,
            entries: entry.into_iter().collect(),
            leader_commit: Some(log_id(1, commit)),
        };
        self.requests.unbounded_send(request).unwrap();
    }

    async fn next_if_any(&mut self) -> Option<Told> {
        let told = poll_fn(|context| self.batcher.poll_next(context)).await?;
        let indexes: Vec<_> = told.entries.iter().map(|one| one.log_id.index).collect();
        if let Some(first) = indexes.first() {
            assert_eq!(told.prev_log_id, Some(log_id(1, first - 1)));
        }
        Some((indexes, told.leader_commit?.index))
    }

    async fn next(&mut self) -> Told {
        self.next_if_any().await.unwrap()
    }

    /// What goes out now, if anything does.
    fn now(&mut self) -> Option<Told> {
        self.next_if_any().now_or_never()?
    }
}

fn origin(node: NodeId) -> Option<Origin> {
    Some(Origin {
        node,
        boot: BootId(1),
        correlation: 1,
    })
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_nobody_waits_for_goes_with_the_next_entries() {
    let mut line = Line::new();
    line.commit(1);
    line.commit(2);
    assert_eq!(line.now(), None);
    line.entry(2);
    assert_eq!(line.now(), Some((vec![1], 2)));
    line.commit(3);
    line.commits.applied(3, &[None, origin(OTHER)], &[]);
    assert_eq!(line.now(), None, "the other peer is told, not this one");
}

#[tokio::test(start_paused = true)]
async fn a_commit_alone_goes_in_a_moment() {
    let mut line = Line::new();
    let begun = Instant::now();
    line.commit(1);
    assert_eq!(line.now(), None);
    advance(HELD_MAX / 2).await;
    line.commit(2);
    assert_eq!(line.next().await, (vec![], 2));
    assert_eq!(
        begun.elapsed().as_millis(),
        HELD_MAX.as_millis(),
        "the first of them counts"
    );
}

#[tokio::test(start_paused = true)]
async fn who_waits_is_told_at_once() {
    let mut line = Line::new();
    line.last = 4;
    line.commit(1);
    assert_eq!(line.now(), None);
    line.commits.applied(1, &[origin(PEER)], &[]);
    assert_eq!(line.now(), Some((vec![], 1)), "an answer");
    line.commits.read(PEER, 2);
    line.commit(2);
    assert_eq!(line.now(), Some((vec![], 2)), "a read");
    let ready = [Event::Ready { queue: QueueId(1) }];
    line.commit(3);
    line.commits.applied(3, &[None], &ready);
    assert_eq!(line.now(), None, "nobody polls there");
    line.commits.polls(PEER, true);
    line.commits.applied(3, &[None], &ready);
    assert_eq!(line.now(), Some((vec![], 3)), "a long poll");
    line.commits.polls(PEER, false);
    line.commit(4);
    line.commits.applied(4, &[None], &ready);
    assert_eq!(line.now(), None);
    line.commits.polls(PEER, true);
    assert_eq!(line.now(), Some((vec![], 4)), "one that is heard of late");
}

#[tokio::test(start_paused = true)]
async fn what_is_held_at_the_end_goes_then() {
    let mut line = Line::to_a_lagging_peer().await;
    line.entry(1);
    assert_eq!(line.now(), None);
    line.requests.close_channel();
    assert_eq!(line.now(), Some((vec![2], 1)));
    assert_eq!(line.next_if_any().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_lagging_peer_gets_several_entries_at_once() {
    let mut line = Line::to_a_lagging_peer().await;
    let begun = Instant::now();
    for index in 2..=4 {
        line.entry(index - 1);
        assert_eq!(line.now(), None);
        line.commit(index);
        assert_eq!(line.now(), None);
        advance(COMMIT_WAIT_MAX).await;
    }
    assert_eq!(line.next().await, (vec![2, 3, 4], 4));
    assert_eq!(begun.elapsed(), HELD_MAX);
    line.batcher.answered(4);
    line.entry(4);
    assert_eq!(line.now(), None, "it is still lagging");
    line.commit(5);
    line.commits.applied(5, &[origin(PEER)], &[]);
    assert_eq!(line.now(), Some((vec![5], 5)), "somebody waits there");
}

#[tokio::test(start_paused = true)]
async fn an_entry_that_the_others_do_not_commit_goes_to_the_lagging_peer() {
    let mut line = Line::to_a_lagging_peer().await;
    let begun = Instant::now();
    line.entry(1);
    assert_eq!(line.next().await, (vec![2], 1));
    assert_eq!(begun.elapsed(), COMMIT_WAIT_MAX);
    line.entry(1);
    assert_eq!(line.now(), Some((vec![3], 1)), "it is lagging no more");
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_a_commit_waits_for_is_not_lagging() {
    let mut line = Line::new();
    for index in 1..=3 {
        line.entry(index - 1);
        assert_eq!(line.now(), Some((vec![index], index - 1)));
        line.batcher.answered(index);
        line.commit(index);
    }
    let mut line = Line::to_a_lagging_peer().await;
    line.entry_of(HELD_BYTES_MAX, 1);
    assert_eq!(line.now(), Some((vec![2], 1)), "a large entry is not held");
    line.batcher.answered(2);
    line.entry(2);
    assert_eq!(line.now(), Some((vec![3], 2)), "it has answered first");
}

#[tokio::test(start_paused = true)]
async fn no_peer_is_lagging_where_commits_are_slow() {
    let mut line = Line::new();
    line.entry(0);
    assert!(line.now().is_some());
    advance(COMMIT_WAIT_MAX).await;
    line.entry(1);
    assert_eq!(line.now(), Some((vec![2], 1)));
}

#[tokio::test(start_paused = true)]
async fn the_peers_race_again_and_entries_of_raft_are_not_held() {
    let mut line = Line::to_a_lagging_peer().await;
    line.send(Some(EntryPayload::Blank), 1);
    assert_eq!(line.now(), Some((vec![2], 1)));
    advance(LAGGING_FOR).await;
    line.entry(2);
    assert_eq!(line.now(), Some((vec![3], 2)));
}

#[tokio::test(start_paused = true)]
async fn requests_with_a_gap_between_them_are_not_joined() {
    let mut line = Line::to_a_lagging_peer().await;
    line.entry(1);
    line.last += 1;
    line.entry(1);
    assert_eq!(line.next().await, (vec![2], 1));
    assert_eq!(line.next().await, (vec![4], 1));
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_went_ahead_of_its_entry_holds_nobody_up() {
    let mut line = Line::to_a_lagging_peer().await;
    line.entry_of(HELD_BYTES_MAX, 3);
    assert_eq!(line.now(), Some((vec![2], 3)));
    line.commits.applied(3, &[origin(PEER)], &[]);
    line.entry(3);
    assert_eq!(line.now(), Some((vec![3], 3)));
}
