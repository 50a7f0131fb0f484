//! A settlement renews the leases that its session got later, from version 2 on.

use ticketrail_core::{Fence, Offset, QueueId, SessionId, limits};

use super::state::{Model, Phase};

impl Model {
    /// A consumer settled or extended a lease: those that it got later last as long from now on as a new one. That is noted
    /// longer than it must be, so that most settlements need no note.
    pub(super) fn renew(&mut self, id: SessionId, fence: Fence) {
        let session = &self.sessions[&id];
        let queue = session.queue;
        let lease_ms = session.lease_ms;
        let lease_ms = lease_ms.unwrap_or(self.queues[&queue].settings.lease_ms);
        let needed = self.lease_now.plus_ms(lease_ms);
        let until = match session.renewed {
            Some((after, until)) if until >= needed && after <= fence => return,
            Some((_, until)) if until >= needed => until,
            _ => needed.plus_ms(lease_ms / limits::RENEWAL_PART),
        };
        self.reached("leases renewed");
        self.sessions.get_mut(&id).expect("the holder").renewed = Some((fence, until));
        for offset in self.queues[&queue].held_by(id) {
            self.hold_on(queue, offset);
        }
    }

    /// A renewal from a time when a session's leases were longer does not hold for those that it gets now.
    pub(super) fn end_longer_renewal(&mut self, id: SessionId, lease_ms: u64) {
        let longest = lease_ms + lease_ms / limits::RENEWAL_PART;
        let longest = self.lease_now.plus_ms(longest);
        let session = self.sessions.get_mut(&id).expect("in line");
        if session.renewed.is_some_and(|(_, until)| until > longest) {
            self.reached("longer renewal ended");
            self.sessions.get_mut(&id).expect("in line").renewed = None;
        }
    }

    /// A lease that its session's last settlement renewed ends no earlier than that says.
    pub(super) fn hold_on(&mut self, id: QueueId, offset: Offset) {
        let message = &self.queues[&id].message(offset).expect("just leased");
        let renewed = message.holder().and_then(|id| self.sessions[&id].renewed);
        if let Some((after, until)) = renewed
            && message.fence > Some(after)
            && let Phase::Leased { deadline, .. } =
                &mut self.queue_mut(id).message_mut(offset).phase
        {
            *deadline = until.max(*deadline);
        }
    }
}
