//! Single active consumer: only one consumer at a time gets messages, so that they are processed in order. The others
//! stand by.
//!
//! The active consumer gets nothing while anyone else holds a lease, as can happen just after the setting is enabled. If it disconnects,
//! its grace period lasts only until another consumer can take over.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::context::timer::Timer;
use crate::data::id::SessionId;
use crate::data::version::PRIORITY_TAKEOVER;
use crate::group::ConsumerGroup;

impl ConsumerGroup {
    /// Makes sure that a consumer is active, if any can take messages.
    pub(crate) fn ensure_active(&mut self, context: &mut ApplyContext) {
        let first = self.in_line().next();
        match (self.active.as_deref().copied(), first) {
            (None, Some(first)) => self.active = Some(Box::new(first)),
            // A consumer is waiting, so end the active one's grace period. If the waiting one is the active one, it is connected and unaffected.
            (Some(active), Some(first)) => {
                end_grace(active, context);
                if takes_over(first, active, context) {
                    self.active = Some(Box::new(first));
                    self.stop_keeping_free(context);
                }
            }
            (_, None) => {}
        }
    }

    /// Whether anybody other than the active consumer holds messages.
    pub(crate) fn others_hold(&self, context: &ApplyContext) -> bool {
        let active = self.active.as_deref();
        let active = active.and_then(|id| context.sessions.get(id));
        self.in_flight > active.map_or(0, |session| session.held)
    }

    /// Called when a consumer lets a lease lapse. If it is the active one, another consumer takes over if possible.
    pub(crate) fn replace_active(&mut self, id: SessionId) {
        let other = self.in_line().find(|other| *other != id);
        if let (Some(active), Some(other)) = (self.active.as_deref_mut(), other)
            && *active == id
        {
            *active = other;
        }
    }
}

/// Whether the first consumer in line replaces the active one: see [`crate::SessionMode::plain_turns`].
fn takes_over(first: SessionId, active: SessionId, context: &ApplyContext) -> bool {
    let row = |id| context.sessions.get(&id).map(|session| &session.row);
    context.has(PRIORITY_TAKEOVER)
        && row(first).zip(row(active)).is_some_and(|(first, active)| {
            first.mode.plain_turns && first.lapse.is_none() && first.priority > active.priority
        })
}

/// Ends a consumer's grace period, if it lost its connection: its session ends in this entry, or as soon as its messages
/// can go back.
fn end_grace(id: SessionId, context: &mut ApplyContext) {
    let now = context.lease_now;
    let session = context.sessions.get(&id);
    let until = session.and_then(|session| session.row.grace_until);
    if let Some(until) = until.filter(|until| *until > now)
        && let Some(session) = context.sessions.get_mut(&id)
    {
        session.row.grace_until = Some(now);
        context.timers.remove(&(until, Timer::Grace(id)));
        context.timers.insert((now, Timer::Grace(id)));
    }
}
