//! The shards of a run. Each has one namespace for the workloads.

/// A shard, by the number that the cluster gives it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shard(pub(crate) usize);

/// Each shard counts its ids from its number, shifted by so many bits.
const ID_BITS: u32 = 48;

impl Shard {
    pub(crate) const MAIN: Self = Self(0);
    pub(crate) const SECOND: Self = Self(1);

    /// The shards of a cluster with so many.
    pub(crate) fn all(count: usize) -> impl Iterator<Item = Self> + Clone {
        (0..count).map(Self)
    }

    /// The one whose namespace the ports of other brokers' protocols serve.
    pub(crate) fn of_ports(count: usize) -> Self {
        Self(count - 1)
    }

    /// The one that has stored a message.
    pub(crate) fn of_message(id: u64) -> Self {
        Self((id >> ID_BITS) as usize)
    }

    pub(crate) fn name(self) -> &'static str {
        ["main", "second"][self.0]
    }

    pub(crate) fn namespace(self) -> &'static str {
        ["default", "elsewhere"][self.0]
    }
}
