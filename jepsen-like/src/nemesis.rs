//! The faults, whom they hit, and the order in which they come.

use anyhow::Result;
use clap::ValueEnum;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use ticketrail_tests::cluster::{NodeId, Program, millis, secs};
use tokio::time::sleep;

use crate::context::State;
use crate::shard::Shard;
use crate::testbed::{BucketFault, Impairment, Isolation, Testbed, faketime_library};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Nemesis {
    /// SIGKILL for one node, a majority, or all
    Kill,
    /// The same, and unsynced writes are lost
    PowerCut,
    /// An orderly shutdown, after which the disk is mounted again
    Reboot,
    /// SIGSTOP, and later SIGCONT
    Pause,
    /// A machine drops off the network without closing its connections
    Vanish,
    /// A partition into a majority and a minority
    Halves,
    /// The leader is cut off from its peers, but not from its clients
    IsolateLeader,
    /// A node can call its peers but cannot be called, or the reverse
    OneWay,
    /// Each node reaches only its neighbours in a ring
    Ring,
    /// Two halves that are connected only through one node
    Bridge,
    /// The links of some nodes are slow and lose packets
    Slow,
    /// The links of a minority go down and up several times
    Flap,
    /// The wall clocks of a minority jump by up to 12 hours
    Clock,
    /// Disks are full to the last byte
    FullDisk,
    /// The namespace gets a quota of bytes that is already full
    FullQuota,
    /// Bits flip in the files of a minority, which is then replaced
    BitFlip,
    /// A node joins, and later the oldest one leaves
    AddNode,
    /// A running node is removed, and later a new one joins
    RemoveNode,
    /// A node is lost with its disk, and a new one joins
    ReplaceNode,
    /// The cluster starts on the last release, and is upgraded node by node
    Upgrade,
    /// With --archive: the bucket answers no request, and carries out half of them
    BucketAway,
    /// With --archive: each request to the bucket waits for up to four seconds
    BucketSlow,
    /// With --archive: a bit flips in all that is read from the bucket
    BucketDamage,
    /// With --shards 2: the shards cannot reach each other, or one cannot call the other
    SplitShards,
}

/// The nodes that a fault hits.
pub(crate) struct Victims {
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) role: &'static str,
    shard: Shard,
    /// All members of that shard in random order, the victims first.
    order: Vec<NodeId>,
    /// Whether a fault of the network also hits the links to the other shard. If not, that still relays to a minority.
    reaches_out: bool,
}

pub(crate) fn on_each_shard(nemeses: &[Nemesis], shards: usize) -> Vec<(Nemesis, Shard)> {
    let on_each = |&nemesis| Shard::all(shards).map(move |shard| (nemesis, shard));
    nemeses.iter().flat_map(on_each).collect()
}

/// One pass: each nemesis alone on each shard, and half as many rounds of two or three together. The upgrade is not part of it.
pub(crate) fn rounds(
    nemeses: &[Nemesis],
    shards: usize,
    rng: &mut StdRng,
) -> Vec<Vec<(Nemesis, Shard)>> {
    let mut repeatable = on_each_shard(nemeses, shards);
    repeatable.retain(|(nemesis, _)| *nemesis != Nemesis::Upgrade);
    let mut rounds: Vec<_> = repeatable.iter().map(|nemesis| vec![*nemesis]).collect();
    for _ in 0..repeatable.len() / 2 {
        let count = rng.random_range(2..=3);
        let mut round: Vec<_> = repeatable.sample(rng, count).copied().collect();
        // Setting a quota needs a majority. Flapping ends all other faults of the network.
        round.sort_by_key(|(nemesis, _)| {
            (
                *nemesis != Nemesis::FullQuota,
                !nemesis.changes_members(),
                *nemesis != Nemesis::Flap,
            )
        });
        // Two changes of members could destroy a majority of the disks.
        round.dedup_by(|(one, _), (other, _)| one.changes_members() && other.changes_members());
        rounds.push(round);
    }
    rounds.shuffle(rng);
    rounds
}

impl Nemesis {
    /// Why it cannot be used here, if so.
    #[must_use]
    pub fn obstacle(
        self,
        isolation: Isolation,
        has_archive: bool,
        shards: usize,
    ) -> Option<&'static str> {
        match (self, isolation) {
            _ if self.hits_bucket() && !has_archive => Some("it needs --archive"),
            (Self::Upgrade, _) if has_archive => Some("the last release has no archive"),
            (Self::Upgrade, _) if shards > 1 => Some("the last release has no shards"),
            (Self::SplitShards, _) if shards == 1 => Some("it needs --shards 2"),
            (Self::Kill | Self::Pause | Self::Vanish, _) => None,
            (_, Isolation::Compose) => Some("--compose supports kill, pause and vanish"),
            (Self::FullDisk, Isolation::Proxies) => Some("it needs root"),
            (Self::Clock, _) if faketime_library().is_none() => {
                Some("it needs Debian's package libfaketime")
            }
            _ => None,
        }
    }

    /// Whether it is a fault of the archive's bucket.
    #[must_use]
    pub fn hits_bucket(self) -> bool {
        matches!(
            self,
            Self::BucketAway | Self::BucketSlow | Self::BucketDamage
        )
    }

    fn changes_members(self) -> bool {
        matches!(
            self,
            Self::BitFlip | Self::AddNode | Self::RemoveNode | Self::ReplaceNode
        )
    }

    /// All are of one shard. Its leader is the first victim about two times in three.
    pub(crate) fn victims(self, shard: Shard, state: &State, rng: &mut StdRng) -> Victims {
        let (_, leader) = state.leadership.get(&shard).copied().unwrap_or_default();
        let mut order = state.members(shard);
        order.shuffle(rng);
        if rng.random() || self == Self::IsolateLeader {
            order.sort_by_key(|id| *id != leader);
        }
        let (minority, all) = ((order.len() - 1) / 2, order.len());
        let count = match self {
            Self::Kill
            | Self::PowerCut
            | Self::Reboot
            | Self::Pause
            | Self::Slow
            | Self::FullDisk => [1, 1, minority, minority + 1, all][rng.random_range(0..5)],
            Self::Halves | Self::Bridge | Self::Flap | Self::Clock | Self::BitFlip => minority,
            Self::Vanish
            | Self::IsolateLeader
            | Self::OneWay
            | Self::RemoveNode
            | Self::ReplaceNode => 1,
            Self::Ring
            | Self::FullQuota
            | Self::Upgrade
            | Self::BucketAway
            | Self::BucketSlow
            | Self::BucketDamage
            | Self::SplitShards => all,
            Self::AddNode => 0,
        };
        let nodes = order[..count].to_vec();
        let role = match count {
            0 => "new node",
            _ if count == all => "all",
            _ if count > minority => "majority",
            _ if nodes.contains(&leader) => "leader",
            _ => "followers",
        };
        // Each node of a ring would be cut off from the other shard.
        let reaches_out = all < state.addresses.len()
            && self != Self::Ring
            && (self == Self::SplitShards || rng.random());
        Victims {
            nodes,
            role,
            shard,
            order,
            reaches_out,
        }
    }

    /// Starts the fault. It lasts until [`Testbed::heal`]. `program` is what an upgrade installs.
    pub(crate) async fn inject(
        self,
        testbed: &mut Testbed,
        victims: &mut Victims,
        program: Program,
        rng: &mut StdRng,
    ) -> Result<()> {
        let Victims { nodes, order, .. } = victims;
        let (shard, reaches_out) = (victims.shard, victims.reaches_out);
        let impair = |testbed: &mut Testbed, how, is_hit: &dyn Fn(NodeId, NodeId) -> bool| {
            let is_within = |from, to| order.contains(&from) && order.contains(&to);
            let is_hit = |from, to| (reaches_out || is_within(from, to)) && is_hit(from, to);
            testbed.machines()?.impair(how, is_hit)
        };
        let crosses = |from, to| nodes.contains(&from) != nodes.contains(&to);
        match self {
            Self::Kill => testbed.kill(nodes).await?,
            Self::Pause => testbed.pause(nodes).await?,
            Self::Vanish => testbed.unplug(nodes).await?,
            Self::PowerCut => testbed.machines()?.cut_power(nodes).await?,
            Self::Reboot => testbed.machines()?.shut_down(nodes).await?,
            Self::Halves | Self::IsolateLeader => impair(testbed, Impairment::Cut, &crosses)?,
            Self::OneWay => {
                let outgoing = rng.random();
                let is_hit = |from, to| nodes[0] == if outgoing { from } else { to };
                impair(testbed, Impairment::NoCalls, &is_hit)?;
            }
            // In a ring of three all are neighbours, so there the calls go around in one direction only.
            Self::Ring if order.len() == 3 => impair(testbed, Impairment::NoCalls, &|from, to| {
                !follows(order, from, to)
            })?,
            Self::Ring => {
                let is_hit = |from, to| !follows(order, from, to) && !follows(order, to, from);
                impair(testbed, Impairment::Cut, &is_hit)?;
            }
            Self::Bridge => {
                let is_hit =
                    |from, to| crosses(from, to) && ![from, to].contains(&order[nodes.len()]);
                impair(testbed, Impairment::Cut, &is_hit)?;
            }
            Self::Slow => {
                let is_hit = |from, to| nodes.contains(&from) || nodes.contains(&to);
                impair(testbed, Impairment::Slow, &is_hit)?;
            }
            Self::SplitShards if rng.random() => impair(testbed, Impairment::Cut, &crosses)?,
            Self::SplitShards => {
                let is_hit = |from, to| nodes.contains(&from) && crosses(from, to);
                impair(testbed, Impairment::NoCalls, &is_hit)?;
            }
            Self::Flap => {
                for _ in 0..5 {
                    impair(testbed, Impairment::Cut, &crosses)?;
                    sleep(millis(rng.random_range(100..900))).await;
                    testbed.machines()?.heal_network()?;
                    sleep(millis(rng.random_range(100..500))).await;
                }
            }
            Self::Clock => {
                for id in nodes {
                    let offsets = [-43_200, -3_600, -10, 3, 10, 3_600, 43_200];
                    testbed
                        .machines()?
                        .set_clock(*id, offsets[rng.random_range(0..offsets.len())])?;
                }
            }
            Self::FullDisk => nodes
                .iter()
                .try_for_each(|id| testbed.machines()?.fill_disk(*id))?,
            Self::FullQuota => testbed.machines()?.fill_quota(shard).await,
            Self::BitFlip => {
                for id in nodes {
                    testbed.machines()?.flip_bits(*id, rng).await?;
                }
            }
            Self::AddNode => nodes.push(testbed.machines()?.add_node(shard)?),
            Self::RemoveNode => testbed.machines()?.remove_node(nodes[0]).await,
            Self::ReplaceNode => testbed.machines()?.replace_node(nodes[0]).await?,
            Self::BucketAway => testbed.machines()?.fail_bucket(BucketFault::Away)?,
            Self::BucketSlow => testbed.machines()?.fail_bucket(BucketFault::Slow)?,
            Self::BucketDamage => testbed.machines()?.fail_bucket(BucketFault::Damaged)?,
            Self::Upgrade => {
                for id in nodes {
                    // Each mix of versions gets its share of the load.
                    sleep(secs(2)).await;
                    testbed.machines()?.upgrade(*id, program).await?;
                }
            }
        }
        Ok(())
    }
}

fn follows(ring: &[NodeId], from: NodeId, to: NodeId) -> bool {
    (0..ring.len()).any(|at| (ring[at], ring[(at + 1) % ring.len()]) == (from, to))
}
