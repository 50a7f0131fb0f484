//! Machines that are put back to snapshots of their disks, while those who know better are away.
//!
//! One disk must keep what was confirmed, or no broker could. So one node is spared, and the next snapshots wait until all are verified.

use super::node::End;
use super::world::{Trouble, World};

/// Longest virtual time for all disks to be verified once nothing is wrong any more: a snapshot may have to be fetched twice.
const VERIFIED_MS_MAX: u64 = 60_000;
/// So long the fault waits for all nodes to be there.
const CALM_WAIT_MS_MAX: u64 = 3_000;

impl World {
    pub(crate) async fn put_disks_back(&mut self) {
        let until = self.history.now_ms() + CALM_WAIT_MS_MAX;
        while !(self.all_are_verified() && self.leader().is_some()) && self.history.now_ms() < until
        {
            self.pause(50, 50).await;
            self.look().await;
        }
        let Some(spared) = self
            .leader()
            .filter(|_| self.all_are_verified() && self.operation.is_none())
        else {
            return;
        };
        let mut others: Vec<u64> = self.ids().into_iter().filter(|id| *id != spared).collect();
        others.sort_by_cached_key(|_| self.dice.next());
        let (victims, bystanders) =
            others.split_at(others.len().min(self.dice.between(1, 2) as usize));
        let images: Vec<_> = victims
            .iter()
            .map(|id| (*id, self.node(*id).image()))
            .collect();
        // They miss what comes now, and can tell nobody of it.
        for id in bystanders.iter().take(others.len() / 2) {
            let end = if self.dice.percent(50) {
                End::Killed
            } else {
                End::PowerLost
            };
            self.end_process(*id, end);
        }
        self.pause(50, 1_500).await;
        if !self.leads_the_newest_term(spared) {
            return;
        }
        for (id, image) in images {
            self.crash(id);
            self.node(id).put_back(image);
            self.history.membership_kept(id, None);
        }
        let what = format!("{} put back", victims.len());
        self.history.note(format_args!("{what}: {victims:?}"));
        self.history
            .count(|counts| *counts.faults.entry(what).or_default() += 1);
        // Followers may have synced an entry before their leader did.
        self.pause(20, 20).await;
        if self.dice.percent(70) {
            self.crash(spared);
            self.lasts(Trouble::Off(spared), 10, 4_000);
        }
        for id in others {
            self.lasts(Trouble::Off(id), 1, 1_000);
        }
    }

    /// Then it has all that was confirmed, and syncs it.
    fn leads_the_newest_term(&self, id: u64) -> bool {
        let running = self.network.running();
        let views = running
            .iter()
            .map(|node| *node.broker.replica().leadership().borrow());
        let newest = views
            .max_by_key(|view| view.term)
            .and_then(|view| view.leader);
        let is_paused = self
            .ongoing
            .iter()
            .any(|ongoing| ongoing.trouble == Trouble::Paused(id));
        newest.is_some_and(|leader| leader.0 == id) && !is_paused
    }

    fn all_are_verified(&self) -> bool {
        let running = self.network.running();
        let verified = running
            .iter()
            .filter(|node| node.broker.replica().is_disk_verified());
        verified.count() == self.ids().len()
    }

    /// Once all are there, none waits for ever.
    pub(crate) async fn await_verified_disks(&mut self) {
        let until = self.history.now_ms() + VERIFIED_MS_MAX;
        while !self.all_are_verified() && !self.history.is_violated() {
            if self.history.now_ms() > until {
                let running = self.network.running();
                let doubts: Vec<_> = running
                    .iter()
                    .map(|node| (node.id, node.broker.replica().status().disk_doubt))
                    .collect();
                self.history
                    .violation(format!("disks are not verified: {doubts:?}"));
            }
            self.pause(50, 50).await;
            self.look().await;
        }
    }
}
