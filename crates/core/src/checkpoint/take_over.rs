//! Turns the state from another cluster's backup into the initial state of a new cluster.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

use crate::apply::entry::Halt;
use crate::context::timer::Timer;
use crate::data::ancestor::Ancestor;
use crate::data::archive::{ArchiveId, ArchiveMode};
use crate::data::event::SessionEnd;
use crate::data::id::{JobId, NodeId, Offset, QueueId, SessionId, WallTime};
use crate::data::job::JobState;
use crate::data::{digest, limits};
use crate::state::State;

/// The beginning of 2025, from which [`State::date_epoch`] counts.
const EPOCHS_FROM: WallTime = WallTime(1_735_689_600_000);

impl State {
    /// Turns the state from another cluster's backup into the first state of `cluster_id`. Queues, messages, producers and clocks stay.
    ///
    /// * Node ids are free again, and sessions end.
    /// * The catalog forgets the nodes of all shards, until they are attached again.
    /// * Groups lose their members, which must join again and so go back to the restored positions.
    /// * Transactions are aborted and their ids forgotten, since their producers may have gone on in the other cluster.
    /// * A new epoch begins, and the other cluster becomes an [`Ancestor`].
    /// * Leases fail in the order of their deadlines, since this cluster refuses the old receipts.
    /// * Jobs are paused: they might move or delete the very messages that the backup is restored for.
    /// * Message ids skip far ahead of those that the other cluster may still give out.
    /// * `hash_seed` must be random, so that each restore changes [`State::stream_id`].
    ///
    /// # Errors
    /// [`Halt`] where the state belongs to no cluster, or is broken; it must not be used then.
    pub fn take_over(&mut self, cluster_id: u128, hash_seed: u64) -> Result<(), Halt> {
        let halt = |reason: &str| Halt {
            reason: String::from(reason),
        };
        let Some(ancestor) = self.cluster_id() else {
            return Err(halt("the state belongs to no cluster yet"));
        };
        // No new message may have the time of an old one, even if the new cluster's clock is behind.
        self.context.wall_now = self.context.wall_now.plus_ms(1);
        self.ancestors.push(Ancestor {
            cluster_id: ancestor,
            next_message_id: self.next_message_id,
            until: self.context.wall_now,
            next_epoch: self.epoch().saturating_add(1),
        });
        self.context.hash_seed = hash_seed;
        self.bootstrap = Some((cluster_id, hash_seed));
        for half in [cluster_id as u64, (cluster_id >> 64) as u64] {
            self.digest = digest::word(self.digest, half);
        }
        let ids = self.next_message_id.0;
        let ids = ids.checked_add(limits::MESSAGE_ID_GAP);
        self.next_message_id.0 = ids.ok_or_else(|| halt("there are no message ids left"))?;
        self.meta_dirty = true;
        if let Some(row) = self.catalog.row.get_mut(&()) {
            for shard in &mut row.shards {
                (shard.nodes, shard.nodes_index) = (Vec::new(), 0);
                if shard.id == row.own {
                    (shard.cluster_id, shard.hash_seed) = (cluster_id, hash_seed);
                }
            }
        }
        let nodes: Vec<NodeId> = self.nodes.keys().copied().collect();
        for node in nodes {
            self.nodes.remove(&node);
        }
        let jobs = self.jobs.iter();
        let running = jobs.filter(|(_, job)| job.state == JobState::Running);
        for job in running.map(|(id, _)| *id).collect::<Vec<JobId>>() {
            self.set_job_state(job, JobState::Paused);
        }
        self.end_all_leases();
        self.forget_transactionals();
        self.remove_all_members();
        let sessions: Vec<SessionId> = self.context.sessions.keys().copied().collect();
        for session in sessions {
            self.end_session(session, SessionEnd::GraceOver, false);
        }
        let ended = self.end_entry();
        // Discard the events and the trace: the new cluster has no clients to notify yet.
        self.context.events.clear();
        self.context.trace.clear();
        ended
    }

    /// After [`Self::take_over`]: goes on with the packs of the other cluster, in a new folder `id` below `url`. Its restore points and
    /// retired objects stay its own. Returns the archives in which this cluster needs a claim.
    pub fn inherit_archive(&mut self, id: ArchiveId, url: &str) -> Vec<ArchiveId> {
        let Some(mut row) = self.archive().cloned() else {
            return Vec::new();
        };
        let owners = self.archive.packs.values().map(|pack| pack.archive);
        let claims = Vec::from_iter(BTreeSet::from_iter(owners));
        (row.id, row.settings.url) = (id, url.into());
        (row.mode, row.upload, row.claims) = (ArchiveMode::Off, None, claims.clone());
        self.set_mode(&mut row, ArchiveMode::On, self.applied_index);
        self.archive.forget_history();
        self.archive.row.insert((), row);
        claims
    }

    /// After [`Self::take_over`]: turns the archive off, for a cluster that gets all bodies on its disks.
    pub fn drop_archive(&mut self) {
        if let Some(mut row) = self.archive().cloned() {
            self.end_archive(&mut row, self.applied_index);
            self.archive.row.insert((), row);
        }
    }

    /// Raises the epoch that [`Self::take_over`] has begun to the seconds since 2025. So it also exceeds the epochs of earlier restores
    /// that the backup does not know of.
    pub fn date_epoch(&mut self, now: WallTime) {
        let seconds = i32::try_from(now.0.saturating_sub(EPOCHS_FROM.0) / 1_000);
        if let (Some(last), Ok(seconds)) = (self.ancestors.last_mut(), seconds) {
            last.next_epoch = last.next_epoch.max(seconds.unsigned_abs());
        }
    }

    fn forget_transactionals(&mut self) {
        while let Some((_, id)) = self.transactionals.open.first().cloned() {
            self.abort(&id, self.applied_index);
        }
        self.context.aborted_left = usize::MAX;
        self.remove_aborted();
        while self.transactionals.forget_first() {}
    }

    fn remove_all_members(&mut self) {
        let all = &mut self.context.memberships;
        for (group, id) in all.members.keys().cloned().collect::<Vec<_>>() {
            all.leave(&group, &id, self.context.lease_now);
        }
        self.use_emptied_groups();
    }

    fn end_all_leases(&mut self) {
        // Disconnect all consumers first, so that none is given the messages whose leases end below.
        self.disconnect_all(|_| true);
        let timers = self.context.timers.iter();
        let leases: Vec<(QueueId, Offset, u32)> = timers
            .filter_map(|(_, timer)| match timer {
                Timer::Lease(queue, first) => {
                    let lease = self.queues.get(queue)?.group.leases.get(first)?;
                    Some((*queue, *first, lease.count))
                }
                _ => None,
            })
            .collect();
        for (id, first, count) in leases {
            for at in (0..count).map(|k| first.plus(k.into())) {
                // The lease may already have ended together with that of an earlier message of the same key.
                let queue = self.queues.get(&id);
                if queue.is_some_and(|queue| queue.group.lease_of(at).is_some()) {
                    self.expire_one(id, at);
                }
            }
        }
        self.hand_out();
    }
}

#[cfg(test)]
mod tests {
    use crate::command::{AdmitNode, SettleKind};
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    const NEW: u128 = 77;

    /// Takes the state over for a new cluster, and rebuilds it from its rows, as a restored cluster does.
    fn taken_over(script: &mut Script) -> State {
        script.state.take_over(NEW, SEED).unwrap();
        State::restore(script.state.rows()).unwrap()
    }

    #[test]
    fn a_stream_has_another_id_after_each_restore_and_keeps_it_at_a_restart() {
        let rows = Script::new().state.rows();
        let id = |state: &State| state.stream_id(QueueId(1));
        let mut seen = vec![id(&State::restore(rows.clone()).unwrap())];
        assert_eq!(
            seen,
            [14_879_225_752_590_389_494],
            "readers have stored ids that were computed in this way"
        );
        for seed in [1, 2] {
            let mut state = State::restore(rows.clone()).unwrap();
            state.take_over(NEW, seed).unwrap();
            assert!(!seen.contains(&id(&state)));
            assert_eq!(id(&State::restore(state.rows()).unwrap()), id(&state));
            seen.push(id(&state));
        }
    }

    #[test]
    fn what_was_held_goes_back_as_failed_and_nobody_is_known_any_more() {
        let mut script = Script::with_queues(&["q"]);
        script.run(Command::AdmitNode(AdmitNode {
            node: NodeId(3),
            disk: DiskId(30),
        }));
        script.run(publish("q", 5));
        script.run(attach("q", 1, 2));
        script.receive("q", 1, "a");
        assert_eq!(script.counts("q"), [2, 0, 3, 0]);
        let ids = script.state.rows();
        let state = taken_over(&mut script);
        assert_ne!(state.rows(), ids);
        assert_eq!(state.cluster_id(), Some(NEW));
        assert_eq!((state.nodes().count(), state.sessions().count()), (0, 0));
        let queue = state.queue("default", "q").unwrap();
        assert_eq!(queue.counters.leases_expired, 3);
        let counted: vec::Vec<u32> = state
            .peek(queue.id, None, Offset(0), 9)
            .iter()
            .map(|peeked| peeked.delivery_count)
            .collect();
        assert_eq!(counted, vec![1, 1, 1, 0, 0]);
        assert_eq!(state.next_deadline(), None);
    }

    #[test]
    fn a_last_delivery_that_was_held_is_a_dead_letter() {
        let mut script = Script::new();
        script.run(create("q", dead_to("dead", 1)));
        script.run(create("dead", QueueSettings::default()));
        script.run(publish("q", 2));
        script.receive("q", 1, "a");
        script.state = taken_over(&mut script);
        assert_eq!(script.counts("q"), [1, 0, 0, 0]);
        assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    }

    #[test]
    fn delays_parked_dead_letters_and_what_was_settled_stay() {
        let mut script = Script::new();
        script.run(create("q", dead_to("dead", 9)));
        script.run(publish("q", 3));
        script.receive("q", 3, "a");
        let reject = range(0, 1, 1, SettleKind::Reject);
        let nack = range(
            1,
            1,
            2,
            SettleKind::Nack {
                delay_ms: Some(60_000),
            },
        );
        let ack = range(2, 1, 3, SettleKind::Ack);
        script.settle(vec![reject, nack, ack]);
        let before = script.counts("q");
        let deadline = script.state.next_deadline();
        script.state = taken_over(&mut script);
        assert_eq!(script.counts("q"), before);
        assert_eq!(script.state.next_deadline(), deadline);
        // Once the dead-letter queue is created, the parked message moves there.
        script.run(create("dead", QueueSettings::default()));
        assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    }

    #[test]
    fn work_on_dead_letters_waits_for_somebody() {
        let mut script = Script::with_queues(&["dead"]);
        script.run(start_job("dead", JobTask::Delete));
        let state = taken_over(&mut script);
        assert_eq!(state.job(JobId(1)).unwrap().state, JobState::Paused);
    }

    #[test]
    fn message_ids_of_the_old_clusters_future_are_not_given_out() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 2));
        script.state = taken_over(&mut script);
        script.run(publish("q", 1));
        let queue = script.state.queue("default", "q").unwrap().id;
        let peeked = script.state.peek(queue, None, Offset(0), 9);
        let ids: vec::Vec<u64> = peeked.iter().map(|peeked| peeked.message_id.0).collect();
        assert_eq!(ids, vec![1, 2, 3 + limits::MESSAGE_ID_GAP]);
        let is_new = |it: &Peeked| script.state.cluster_of_message(it.message_id) == Some(NEW);
        assert!(peeked.iter().map(is_new).eq([false, false, true]));
    }

    #[test]
    fn a_state_without_a_cluster_cannot_be_taken_over() {
        assert!(State::new().take_over(NEW, SEED).is_err());
    }
}
