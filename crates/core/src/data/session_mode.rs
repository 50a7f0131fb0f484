//! How a session differs from an ordinary consumer.

use crate::data::id::KeyHash;

/// The mode of a session. It is fixed when the session begins, except that a session can turn passive. Requires state version 4.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SessionMode {
    /// The session lives and dies with its connection: its grace period is 0 ms, and no other connection can resume it.
    ///
    /// While it is connected, its leases never expire. The timer that would expire a lease sets its deadline to one lease duration from
    /// now instead. As with a [`crate::row::Renewal`], that counts against the entry's limit once for each range of leases.
    pub bound: bool,
    /// The consumer is served in plain round robin.
    ///
    /// * It is never kept free. Where it would be, it gets the message at once, in addition to what it holds.
    /// * A message that is granted alone takes one turn, after which the consumer rejoins the line as after any other turn.
    /// * Where its turn would be part of a round, and at most [`crate::limits::ROUND_ROBIN_QUANTUM`] messages are grantable, it gets one
    ///   message, and the turn is not part of the round.
    /// * From version 5 on, it does not stand by for a single active consumer of a lower priority. It becomes the active one when it is the
    ///   first in line, unless it has let leases lapse. Nobody is kept free then.
    pub plain_turns: bool,
    /// The session is its queue's only consumer, until it ends or turns passive. Passive sessions and `Receive` are not affected.
    pub sole: bool,
    /// The session holds leases, but is no *consumer*. Its prefetch is always 0, so it gets messages only by [`crate::command::Fetch`].
    /// It is in no count of consumers, and `sole` has no effect on it. Neither its presence nor its end is a use of its queue.
    pub passive: bool,
    /// The key that the session *owns* until it ends. Requires state version 5, and a session that is bound and passive.
    ///
    /// * The key counts as busy, even without messages. Its line has no head: all its ready messages wait aside, by offset.
    /// * Only the owner gets them, by [`crate::command::Fetch`]. Those that it holds are in no line, so none of its leases recalls another.
    /// * They return without a delay, unless they are deferred. One that is given up is never held.
    /// * When the session ends, its messages return first. Then the first ready message of the key is its head.
    pub key: Option<KeyHash>,
}

impl SessionMode {
    /// The prefetch of a session that asks for `wanted`.
    pub(crate) fn prefetch(self, wanted: u32) -> u32 {
        if self.passive { 0 } else { wanted }
    }
}
