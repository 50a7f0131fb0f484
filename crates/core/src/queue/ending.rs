//! Schedules the automatic deletion of a queue: when it is abandoned by its owner or its last consumer, when it has been idle or, as a list,
//! empty for too long, or when an `Expire` says so.
//! `timers/idle_queues.rs` performs the deletion.

use alloc::boxed::Box;

use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, SessionId, WallTime};
use crate::data::limits::{
    ABANDONED_CHECK_MS, ABANDONED_WAIT_MS_MAX, BACKLOG_AGE_MS_MIN, EMPTY_LIST_MS,
    IDLE_EXPIRY_MS_MIN,
};
use crate::data::outcome::Rejection;
use crate::data::places::End;
use crate::data::row::QueueRow;
use crate::data::session_mode::SessionMode;
use crate::data::settings::QueueSettings;
use crate::data::version::{AUTO_DELETE, PENDING_IS_USE};
use crate::queue::Queue;

/// The conditions under which a queue is deleted automatically. Most queues have none.
#[derive(Clone, Copy, Default)]
pub(crate) struct Ending {
    /// See [`QueueRow::exclusive`].
    pub(crate) exclusive: Option<SessionId>,
    /// See [`QueueRow::unused_at`].
    pub(crate) unused_at: Option<LeaseTime>,
    /// See [`QueueRow::abandoned_at`].
    pub(crate) abandoned_at: Option<LeaseTime>,
    /// See [`QueueRow::entrance`].
    entrance: Option<End>,
    /// See [`QueueRow::expires`].
    expires: bool,
}

impl Ending {
    /// Reads the conditions for automatic deletion from a queue's row; `None` if there are none.
    pub(crate) fn of(row: &QueueRow) -> Option<Box<Self>> {
        let ending = Self {
            exclusive: row.exclusive,
            unused_at: row.unused_at,
            abandoned_at: row.abandoned_at,
            entrance: row.entrance,
            expires: row.expires,
        };
        let is_any =
            ending.exclusive.is_some() || ending.unused_at.is_some() || ending.entrance.is_some();
        is_any.then(|| Box::new(ending))
    }
}

impl Queue {
    /// The session that an exclusive queue was made for.
    pub(crate) fn exclusive(&self) -> Option<SessionId> {
        self.ending.as_deref()?.exclusive
    }

    /// Whether the queue ends with its owner or its consumers.
    pub(crate) fn is_temporary(&self) -> bool {
        self.settings.auto_delete || self.exclusive().is_some()
    }

    /// When the queue is deleted unless it is used.
    pub(crate) fn unused_at(&self) -> Option<LeaseTime> {
        self.ending.as_deref()?.unused_at
    }

    pub(crate) fn abandoned_at(&self) -> Option<LeaseTime> {
        self.ending.as_deref()?.abandoned_at
    }

    /// The end at which the queue is filled, if it is a list.
    pub(crate) fn entrance(&self) -> Option<End> {
        self.ending.as_deref()?.entrance
    }

    pub(crate) fn is_empty_list(&self) -> bool {
        self.entrance().is_some() && self.group.ready.len() == 0
    }

    /// Whether this is a list that nobody would miss, apart from the bindings to it.
    pub(crate) fn is_disposable(&self) -> bool {
        self.entrance().is_some()
            && self.group.messages() == 0
            && self.group.sessions.is_empty()
            && *self.own_settings() == QueueSettings::default()
    }

    /// Whether the deletion time of a list, if it has one, comes only from its being empty.
    pub(crate) fn ends_when_empty(&self) -> bool {
        self.entrance().is_some()
            && !(self.expires() || self.settings.idle_expiry_ms.is_some() || self.is_abandoned())
    }

    /// Lets a queue that `is_new`, or a list without elements, begin as a list.
    pub(crate) fn begin_list(&mut self, entrance: End, is_new: bool, context: &mut ApplyContext) {
        if is_new || self.entrance().is_some() {
            self.ending.get_or_insert_default().entrance = Some(entrance);
        }
        if self.expires() {
            self.expire_at(None, context);
        }
    }

    /// Gives a list its deletion time, or takes that away, at the end of an entry that changed it.
    pub(crate) fn watch_list(&mut self, context: &mut ApplyContext) {
        if self.entrance().is_some() && self.expires() && self.group.messages() == 0 {
            self.expire_at(None, context);
        }
        if self.ends_when_empty() && self.is_disposable() != self.unused_at().is_some() {
            let at = context.lease_now.plus_ms(EMPTY_LIST_MS);
            self.end_at(self.unused_at().is_none().then_some(at), context);
        }
    }

    /// Whether an `Expire` has set the deletion time.
    pub(crate) fn expires(&self) -> bool {
        self.ending.as_deref().is_some_and(|ending| ending.expires)
    }

    /// Sets a deletion time that no use moves. `None` goes back to the queue's idle expiry, if it has one.
    pub(crate) fn expire_at(&mut self, at: Option<LeaseTime>, context: &mut ApplyContext) {
        self.ending.get_or_insert_default().expires = at.is_some();
        match at {
            Some(_) => self.end_at(at, context),
            None => self.note_use(context),
        }
    }

    /// Whether the queue is to be deleted, whatever it holds.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.abandoned_at().is_some() || self.has_lost_owner()
    }

    /// Whether the queue is exclusive, and its owning session has ended.
    pub(crate) fn has_lost_owner(&self) -> bool {
        self.exclusive()
            .is_some_and(|owner| !self.group.sessions.contains(&owner))
    }

    /// Fails if the queue is exclusive: only its owning consumer may get its messages.
    pub(crate) fn check_shared(&self) -> Result<(), Rejection> {
        match self.exclusive() {
            None => Ok(()),
            Some(_) => Err(Rejection::QueueIsExclusive {
                queue: self.name.clone().into(),
            }),
        }
    }

    /// The rejection of a command that the queue's consumers prevent.
    pub(crate) fn in_use(&self) -> Rejection {
        Rejection::QueueInUse {
            queue: self.name.clone().into(),
            consumers: self.group.consumers.into(),
        }
    }

    /// Restarts the queue's idle timer, if it has one.
    pub(crate) fn note_use(&mut self, context: &mut ApplyContext) {
        self.restart_idle_timer(self.settings.idle_expiry_ms, context);
    }

    /// Restarts the idle timer of a queue that was in use when it fired. A very short idle time must not cause a tick each time.
    pub(crate) fn note_lasting_use(&mut self, context: &mut ApplyContext) {
        let idle_ms = self.settings.idle_expiry_ms;
        self.restart_idle_timer(idle_ms.map(|ms| ms.max(IDLE_EXPIRY_MS_MIN)), context);
    }

    fn restart_idle_timer(&mut self, idle_ms: Option<u64>, context: &mut ApplyContext) {
        let unused_at = idle_ms.map(|ms| context.lease_now.plus_ms(ms));
        if unused_at == self.unused_at() || self.is_abandoned() || self.expires() {
            return;
        }
        // A queue whose owner consumes is never idle.
        let owner = self.exclusive().and_then(|id| context.sessions.get(&id));
        if owner.is_none_or(|owner| owner.row.mode.passive) {
            self.end_at(unused_at, context);
        }
    }

    /// Notes a use that also cancels the deletion by `auto_delete`.
    pub(crate) fn note_wanted(&mut self, context: &mut ApplyContext) {
        if !self.has_lost_owner()
            && let Some(ending) = &mut self.ending
        {
            ending.abandoned_at = None;
        }
        self.note_use(context);
    }

    /// Restarts the idle timer when a delay or pause ends or a dead letter arrives, so consumers get the full idle time to take the messages.
    pub(crate) fn note_arrival(&mut self, context: &mut ApplyContext) {
        if context.has(PENDING_IS_USE) {
            self.note_use(context);
        }
    }

    /// Notes that a session of this mode has ended, or that a consumer has turned passive.
    pub(crate) fn note_departure(&mut self, mode: SessionMode, context: &mut ApplyContext) {
        let was_last = !mode.passive && self.group.consumers == 0;
        if self.has_lost_owner() || was_last && self.settings.auto_delete {
            self.abandon(context);
        } else if !mode.passive {
            self.note_use(context);
        }
    }

    fn abandon(&mut self, context: &mut ApplyContext) {
        if self.abandoned_at().is_none() {
            let now = context.lease_now;
            let ending = self.ending.get_or_insert_default();
            (ending.abandoned_at, ending.expires) =
                (context.has(AUTO_DELETE).then_some(now), false);
            self.end_at(Some(now), context);
        }
    }

    /// Whether dead letters are parked here on their way to the dead-letter target.
    pub(crate) fn has_outgoing_letters(&self) -> bool {
        self.settings.dead_letter.is_some() && !self.group.parked.unheld.is_empty()
    }

    /// Notes that a parked letter leaves. An abandoned queue goes on waiting while its backlog moves.
    pub(crate) fn note_letter_left(&mut self, parked_at: WallTime, context: &ApplyContext) {
        if self.is_abandoned()
            && context.has(AUTO_DELETE)
            && parked_at.plus_ms(BACKLOG_AGE_MS_MIN) <= context.wall_now
        {
            self.ending.get_or_insert_default().abandoned_at = Some(context.lease_now);
        }
    }

    /// Postpones the deletion of an abandoned queue while its dead letters may still leave. Returns whether it did.
    pub(crate) fn wait_for_letters(&mut self, context: &mut ApplyContext) -> bool {
        let now = context.lease_now;
        let has_time = |since: LeaseTime| now < since.plus_ms(ABANDONED_WAIT_MS_MAX);
        let waits = self.has_outgoing_letters() && self.abandoned_at().is_some_and(has_time);
        if waits {
            self.end_at(Some(now.plus_ms(ABANDONED_CHECK_MS)), context);
        }
        waits
    }

    /// Schedules the queue's automatic deletion for `unused_at`; `None` cancels it.
    fn end_at(&mut self, unused_at: Option<LeaseTime>, context: &mut ApplyContext) {
        if let Some(before) = self.unused_at() {
            context.ends.remove(&(before, self.id));
        }
        if let Some(unused_at) = unused_at {
            context.ends.insert((unused_at, self.id));
        }
        if unused_at.is_some() || self.ending.is_some() {
            self.ending.get_or_insert_default().unused_at = unused_at;
        }
    }
}
