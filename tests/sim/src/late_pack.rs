//! A leader uploads a pack and is deposed, and its command arrives when the successor has begun an upload of the same range.
//!
//! A real leader stops such work as soon as it hears of its successor, so chance hardly ever leads there. The simulator takes its steps for it.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_broker::{Forward, Urgency};
use ticketrail_core::archive::{ArchiveRow, ObjectKey, ObjectKind};
use ticketrail_core::command::{ArchiveStep, BeginUpload, ChangeArchive, SetPack};
use ticketrail_core::{Command, NodeId};
use ticketrail_proto::stored::encode_command;
use ticketrail_raft::Objects;
use tokio::time::{sleep, timeout};

use super::members::leading;
use super::network::{Network, Reachable};
use super::planted::Planted;
use super::world::World;

/// Other faults may keep it from happening. It is given up after so long.
const WAIT_MAX: Duration = Duration::from_secs(5);

impl World {
    pub(crate) fn send_late_pack(&mut self, successor: u64) {
        let (network, key) = (self.network.clone(), ObjectKey(self.dice.next()));
        let is_accepted = self.options.planted == Some(Planted::LatePackAccepted);
        let sent = async move { send(&network, NodeId(successor), key, is_accepted).await };
        drop(tokio::spawn(timeout(WAIT_MAX, sent)));
    }
}

async fn send(
    network: &Network,
    successor: NodeId,
    key: ObjectKey,
    is_accepted: bool,
) -> Option<()> {
    let (old, row) = leader_when(network, |row| row.upload.is_none()).await;
    let replica = old.broker.replica().clone();
    let (first, end) = (
        row.packed_end,
        replica.with_state(|it| it.applied_index() + 1),
    );
    let archiver = replica.archiver().clone();
    let packed = old
        .life
        .spawn(async move { archiver.pack(first..end).await });
    let packed = packed.await.ok()?.ok()?;
    let (new_pack, kind) = (packed.pack?, ObjectKind::Pack);
    let begin = |uploads| ArchiveStep::BeginUpload(BeginUpload { uploads, key, kind });
    let is_pending = |row: &ArchiveRow| row.upload.is_some_and(|it| it.key == key);
    propose(&old, &row, vec![begin(row.uploads)]);
    leader_when(network, is_pending).await;

    let objects = Objects::new(network.bucket_for(old.id).ok()?, Arc::default());
    let uploaded = objects.put_pack(row.id, key, new_pack, packed.live_bytes);
    let (pack, end) = (Some(uploaded.await.ok()?), packed.indexes.end);
    let transfer = async move { replica.transfer_leadership(successor).await };
    drop(old.life.spawn(transfer));

    let (new, now) = leader_when(network, |row| !is_pending(row)).await;
    let mut steps = Vec::from_iter(is_accepted.then(|| begin(now.uploads)));
    steps.push(ArchiveStep::SetPack(SetPack { first, end, pack }));
    propose(&new, &row, steps);
    Some(())
}

async fn leader_when(
    network: &Network,
    is_so: impl Fn(&ArchiveRow) -> bool,
) -> (Reachable, ArchiveRow) {
    loop {
        if let Some(leader) = leading(network)
            && let Some(row) = (leader.broker.replica()).with_state(|it| it.archive().cloned())
            && is_so(&row)
        {
            return (leader, row);
        }
        sleep(Duration::from_millis(2)).await;
    }
}

fn propose(leader: &Reachable, row: &ArchiveRow, steps: Vec<ArchiveStep>) {
    let command = |step| Command::ChangeArchive(Box::new(ChangeArchive { id: row.id, step }));
    let commands = steps.into_iter().map(command);
    let forward = Forward {
        term: leader.broker.replica().leadership().borrow().term,
        commands: commands.map(|it| encode_command(&it, None, &[])).collect(),
        urgency: Urgency::Now,
    };
    let broker = leader.broker.clone();
    drop((leader.life).spawn(async move { broker.accept_forward(forward) }));
}
