//! A member of the group with positions. It joins, assigns if it leads, fetches, commits and sends heartbeats. Until the faults end, it
//! also falls silent, leaves, and restarts without leaving. Each call comes on a new connection.
//!
//! An assignment is the number of the topic's partitions, and then the member's partitions, in one byte each.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::{GroupError, Join, Membership};
use ticketrail_core::command::{CommitPositions, NewPosition, SyncGroup};
use ticketrail_core::limits::REBALANCE_TIMEOUT_MS_MIN;
use ticketrail_core::{MemberProfile, MemberRef, MemberRefusal};
use tokio::time::Instant;

use super::{Client, TOPIC, readers};
use crate::handle::Handle;
use crate::invariants::Positions;

const SESSION_MS: u32 = 1_200;

struct Member {
    client: Client,
    /// Its id is empty while it is not in the group.
    own: MemberRef,
    positions: Positions,
}

/// Never returns.
pub(super) async fn run(client: Client, instance: Option<String>) {
    let mut member = Member {
        client,
        own: MemberRef {
            instance,
            ..MemberRef::default()
        },
        positions: Positions::new(),
    };
    loop {
        member.client.pause(1, 100).await;
        if let Err(MemberRefusal::Unknown | MemberRefusal::Fenced) = member.one_generation().await {
            member.own.id.clear();
        }
    }
}

impl Member {
    async fn one_generation(&mut self) -> Result<(), MemberRefusal> {
        let earlier = self.own.clone();
        let joined = self.join().await?;
        let assignment = self.sync(&joined).await?;
        if earlier.generation < self.own.generation && self.client.dice.percent(50) {
            // `commit` checks that this is refused.
            let _ = self.commit(earlier).await;
        }
        self.take_partitions(&assignment).await;
        let first_positions = self.positions.clone();
        // The leader begins a rebalance when the topic has grown.
        while joined.group.leader != self.own.id
            || u32::from(assignment[0]) == self.client.partition_count()
        {
            self.client.fetch_records(&mut self.positions).await;
            match self.client.dice.below(40) {
                _ if self.client.stopped() => self.client.pause(50, 150).await,
                0 | 1 => self.client.pause(SESSION_MS.into(), 2_500).await,
                2 => return self.leave().await,
                3 => {
                    self.own.id.clear();
                    break;
                }
                4..=7 => self.commit_late(&first_positions).await,
                _ => self.client.pause(50, 500).await,
            }
            self.commit(self.own.clone()).await?;
            let own = self.own.clone();
            self.ask(|broker, by| async move { broker.heartbeat(&readers(), &own, by).await })
                .await?;
        }
        Ok(())
    }

    async fn join(&mut self) -> Result<Membership, MemberRefusal> {
        let mut join = Join {
            member: self.own.id.clone(),
            is_new: self.own.id.is_empty(),
            protocol_type: "consumer".to_owned(),
            profile: MemberProfile {
                instance: self.own.instance.clone(),
                session_timeout_ms: SESSION_MS,
                rebalance_timeout_ms: REBALANCE_TIMEOUT_MS_MIN,
                protocols: vec![("random".to_owned(), Vec::new())],
                streams: vec![TOPIC.to_owned()],
                ..MemberProfile::default()
            },
            gather: Duration::from_millis(100),
            connected_at: 0,
        };
        let joined = self.ask(move |broker, by| {
            join.connected_at = broker.applied_position().index;
            if join.is_new {
                join.member = broker.new_member_id("reader");
            }
            async move {
                Ok((
                    join.member.clone(),
                    broker.join(&readers(), join, by).await?,
                ))
            }
        });
        let (id, joined) = joined.await?;
        (self.own.id, self.own.generation) = (id, joined.group.generation);
        Ok(joined)
    }

    /// Only the leader is told the members. It assigns at random, so two assignments in one generation would overlap.
    async fn sync(&mut self, joined: &Membership) -> Result<Arc<[u8]>, MemberRefusal> {
        let (count, turn) = (
            self.client.partition_count() as u8,
            self.client.dice.below(60) as usize,
        );
        let mut assignments = Vec::new();
        for (k, (id, _)) in joined.members.iter().enumerate() {
            let own = (0..count)
                .filter(|number| (usize::from(*number) + turn) % joined.members.len() == k);
            assignments.push((id.clone(), [count].into_iter().chain(own).collect()));
        }
        let sync = SyncGroup {
            group: readers(),
            member: self.own.clone(),
            assignments,
        };
        self.ask(|broker, by| async move { Ok(broker.sync(sync, by).await?.assignment) })
            .await
    }

    async fn take_partitions(&mut self, assignment: &[u8]) {
        let stored = self.client.read_positions().await;
        let (history, generation) = (&self.client.history, self.own.generation);
        self.positions.clear();
        for number in assignment[1..].iter().copied().map(u32::from) {
            history.must(history.topic(|topic| {
                topic
                    .generations
                    .assigned(generation, number, self.client.id)
            }));
            self.positions
                .insert(number, stored.get(&number).copied().unwrap_or(0));
        }
        history.count(|counts| counts.assignments += 1);
    }

    async fn commit(&mut self, member: MemberRef) -> Result<(), MemberRefusal> {
        if self.positions.is_empty() {
            return Ok(());
        }
        let (history, generation) = (self.client.history.clone(), member.generation);
        let mut commit = commit_of(member, &self.positions);
        let newest = history.topic(|topic| topic.generations.newest);
        history.count(|counts| counts.stale_commits += u64::from(generation < newest));
        self.ask(move |broker, by| {
            commit.connected_at = broker.applied_position().index;
            async move { broker.commit_positions(commit, by).await }
        })
        .await?;
        history.count(|counts| counts.commits += 1);
        history.must(history.topic(|topic| {
            topic
                .generations
                .committed(generation, newest, &self.positions)
        }));
        Ok(())
    }

    /// A commit from an old connection arrives only now, as if its node had hung. It must not take back a later one.
    async fn commit_late(&mut self, positions: &Positions) {
        let commit = commit_of(self.own.clone(), positions);
        let told = self.ask(|broker, by| async move { broker.commit_positions(commit, by).await });
        if told.await == Err(MemberRefusal::OldConnection) {
            self.client.history.count(|counts| counts.late_commits += 1);
        }
    }

    async fn leave(&mut self) -> Result<(), MemberRefusal> {
        let id = std::mem::take(&mut self.own.id);
        self.ask(|broker, by| async move { broker.leave(&readers(), &id, None, by).await })
            .await
    }

    /// Repeats a call until the group accepts or refuses it.
    async fn ask<T, F>(
        &mut self,
        make: impl FnOnce(Handle, Instant) -> F + Clone,
    ) -> Result<T, MemberRefusal>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, GroupError>> + Send + 'static,
    {
        let answered = self.client.on_any_node(move |broker, by| {
            let call = make(broker, by);
            async move {
                match call.await {
                    Ok(done) => Ok(Ok(done)),
                    Err(GroupError::Member(refusal)) => Ok(Err(refusal)),
                    Err(GroupError::Problem(problem)) => Err(problem),
                }
            }
        });
        answered.await
    }
}

fn commit_of(member: MemberRef, positions: &Positions) -> CommitPositions {
    CommitPositions {
        group: readers(),
        member: Some(member),
        stream: TOPIC.to_owned(),
        positions: positions
            .iter()
            .map(|(&partition, &offset)| NewPosition {
                partition,
                offset,
                metadata: String::new(),
                epoch: None,
            })
            .collect(),
        idle_expiry_ms: None,
        connected_at: 0,
    }
}
