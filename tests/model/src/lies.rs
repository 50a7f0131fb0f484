//! The comparison is tested first: small lies told to the model, each of which must be found.

use ticketrail_core::{Fence, LeaseTime, SessionId, WallTime, limits};

use super::state::{Message, Model, Phase, Queue, Session};

/// Changes the model where that can be told from the core; false where there is nothing to change.
pub type Lie = fn(&mut Model) -> bool;

/// Lies about work queues and all else, by name.
pub const LIES: [(&str, Lie); 39] = [
    ("a traceback is gone", |m| {
        let mut records = m.queues.values_mut().flat_map(|q| q.records.values_mut());
        records.any(|record| record.traceback.take().is_some())
    }),
    ("an occurrence is counted twice", |m| {
        let row = m.schedules.values_mut().next();
        row.map(|row| row.published += 1).is_some()
    }),
    ("a user has lost a permission", |m| {
        let mut users = m.users.values_mut();
        users.any(|user| user.permissions.pop().is_some())
    }),
    ("the first act was somebody else's", |m| {
        let row = m.audit.first_mut();
        row.map(|row| row.act.user.push('x')).is_some()
    }),
    ("a quota is gone", |m| m.quotas.pop_first().is_some()),
    ("an ack is counted twice", |m| {
        let queue = m.queues.values_mut().next();
        queue.map(|q| q.tally.acknowledged += 1).is_some()
    }),
    ("a message is gone", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| !q.messages.is_empty());
        queue.map(|q| q.messages.pop()).is_some()
    }),
    ("a ready message is in flight", |m| {
        let deadline = m.lease_now.plus_ms(1 << 40);
        let holder = None;
        change(m, Message::is_ready, |message| {
            message.fence = Some(Fence(u64::MAX));
            message.phase = Phase::Leased { deadline, holder };
        })
    }),
    ("a lease has another fence", |m| {
        change(m, is_leased, |message| {
            message.fence = message.fence.map(|fence| Fence(fence.0 + 1));
        })
    }),
    ("a lease ends earlier", |m| {
        change(m, is_leased, |message| {
            if let Phase::Leased { deadline, .. } = &mut message.phase {
                *deadline = LeaseTime(deadline.0 - 1);
            }
        })
    }),
    ("a delivery is not counted", |m| {
        change(
            m,
            |message| message.deliveries > 1,
            |message| message.deliveries -= 1,
        )
    }),
    ("a death is forgotten", |m| {
        change(
            m,
            |message| !message.history.deaths.is_empty(),
            |message| {
                message.history.deaths.pop();
            },
        )
    }),
    ("a failure is not counted", |m| {
        change(
            m,
            |message| message.failures.is_some(),
            |message| message.failures = None,
        )
    }),
    ("a message that failed twice is not failing", |m| {
        change(
            m,
            |message| message.is_failing,
            |message| message.is_failing = false,
        )
    }),
    ("a message was published earlier", |m| {
        change(
            m,
            |message| message.published_at.0 > 0,
            |message| {
                message.published_at = WallTime(0);
            },
        )
    }),
    ("nobody remembers what was settled", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.settled.len() > 3);
        queue.map(|q| q.settled.clear()).is_some()
    }),
    ("a producer forgot what it stored", |m| {
        let mut producers = m.producers.values_mut();
        let producer = producers.find(|p| p.window.len() > 3);
        producer.map(|p| p.window.clear()).is_some()
    }),
    ("a producer has no landmarks", |m| {
        let mut producers = m.producers.values_mut();
        let producer = producers.find(|p| p.rests && p.last_sequence > 3);
        producer.map(|p| p.landmarks.clear()).is_some()
    }),
    ("a request was for other messages", |m| {
        let request = m.requests.last_mut();
        request.map(|request| request.digest ^= 1).is_some()
    }),
    ("a queue is no consumer's own", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.exclusive.is_some());
        queue.map(|q| q.exclusive = None).is_some()
    }),
    ("a queue was used a moment later", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.settings.idle_expiry_ms.is_some());
        queue.map(|q| q.used_at = q.used_at.plus_ms(1)).is_some()
    }),
    ("nobody said goodbye", |m| {
        let queues = &m.queues;
        let holds = |(id, s): &(&SessionId, &mut Session)| {
            s.in_order && queues[&s.queue].held_by(**id).len() > 1
        };
        let session = m.sessions.iter_mut().find(holds);
        session.map(|(_, s)| s.in_order = false).is_some()
    }),
    ("the line of consumers is turned round", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.line.len() > 1);
        queue.map(|q| q.line.reverse()).is_some()
    }),
    ("a session takes more", |m| {
        let session = m.sessions.values_mut().next();
        session.map(|s| s.prefetch += 1).is_some()
    }),
    ("a session never ends", |m| {
        let mut sessions = m.sessions.values_mut();
        let session = sessions.find(|s| s.grace.is_some());
        session
            .map(|s| s.grace = Some(LeaseTime(u64::MAX)))
            .is_some()
    }),
    ("a renewal is forgotten", |m| {
        let mut sessions = m.sessions.values_mut();
        let session = sessions.find(|s| s.renewed.is_some_and(|(_, until)| until > m.lease_now));
        session.map(|s| s.renewed = None).is_some()
    }),
    ("who let leases end is trusted", |m| {
        let mut sessions = m.sessions.values_mut();
        let session = sessions.find(|s| s.lapsed.is_some());
        session.map(|s| s.lapsed = None).is_some()
    }),
    ("a consumer is kept free for a moment only", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.kept_free.is_some());
        queue
            .map(|q| q.kept_free_until = Some(m.lease_now))
            .is_some()
    }),
    ("nobody was kept free in vain", |m| {
        let (now, pause) = (m.lease_now, limits::KEPT_FREE_PAUSE_MS / 2);
        let mut queues = m.queues.values_mut();
        let lately = |until: LeaseTime| now < until.plus_ms(pause);
        let queue = queues.find(|q| q.kept_free.is_none() && q.kept_free_until.is_some_and(lately));
        queue.map(|q| q.kept_free_until = None).is_some()
    }),
    ("a message that is granted alone is one of many", |m| {
        let alone = |message: &Message| message.is_ready() && message.alone;
        change(m, alone, |message| message.alone = false)
    }),
    ("nobody remembers whose a message was", |m| {
        let back = |message: &Message| !is_leased(message) && message.fence.is_some();
        change(m, back, |message| message.fence = None)
    }),
    ("a binding is gone", |m| {
        let mut exchanges = m.exchanges.iter_mut();
        let exchange = exchanges.find(|e| !e.bindings.is_empty());
        exchange.map(|e| e.bindings.pop()).is_some()
    }),
    ("what no binding takes is lost", |m| {
        let mut exchanges = m.exchanges.iter_mut();
        let exchange = exchanges.find(|e| e.settings.alternate_exchange.is_some());
        exchange
            .map(|e| e.settings.alternate_exchange = None)
            .is_some()
    }),
    ("a message is more urgent", |m| {
        change(m, Message::is_ready, |message| message.priority += 1)
    }),
    ("a message is larger", |m| {
        change(m, is_leased, |message| message.bytes += 1_000)
    }),
    ("a consumer has a higher priority", |m| {
        let session = m.sessions.values_mut().next();
        session.map(|s| s.priority += 1).is_some()
    }),
    ("a consumer may hold any number of bytes", |m| {
        let mut sessions = m.sessions.values_mut();
        let session = sessions.find(|s| s.prefetch_bytes.is_some());
        session.map(|s| s.prefetch_bytes = None).is_some()
    }),
    ("nobody is the single active consumer", |m| {
        let mut queues = m.queues.values_mut();
        let queue = queues.find(|q| q.active.is_some() && q.line.len() > 1);
        queue.map(|q| q.active = None).is_some()
    }),
    ("an id is skipped", |m| {
        m.last_message += 1;
        true
    }),
];

/// Lies about streams and groups.
pub const STREAM_LIES: [(&str, Lie); 4] = [
    ("a stream keeps another message", |m| {
        let mut streams = m.queues.values_mut().filter_map(|q| q.stream.as_mut());
        let message = streams.find_map(|stream| stream.kept.last_mut());
        message.map(|message| message.id.0 += 1).is_some()
    }),
    ("a stream never cut anything", |m| {
        let mut streams = m.queues.values_mut().filter_map(|q| q.stream.as_mut());
        streams.any(|stream| stream.last_cut.take().is_some())
    }),
    ("a group is one message further", |m| {
        let group = m.queues.values_mut().find_map(|q| q.group.as_mut());
        group.map(|group| group.position.0 += 1).is_some()
    }),
    ("what was cut counts as skipped", |m| {
        let mut queues = m.queues.values_mut();
        let group = queues.find(|q| q.group.is_some() && q.tally.cut > 0);
        let recount = |q: &mut Queue| q.tally.skipped += std::mem::take(&mut q.tally.cut);
        group.map(recount).is_some()
    }),
];

/// Lies about keys, deduplication and transactions.
pub const KEY_LIES: [(&str, Lie); 4] = [
    ("a message that waits for its key has none", |m| {
        change(m, Message::is_aside, |message| {
            (message.key, message.place) = (None, None);
        })
    }),
    ("a window has another message", |m| {
        let ids = m.queues.values_mut().flat_map(|q| &mut q.window);
        ids.map(|id| id.message.0 += 1).count() > 0
    }),
    ("a job that is not done has freed its id", |m| {
        change(
            m,
            |message| message.until_done.is_some(),
            |message| message.until_done = None,
        )
    }),
    ("transactions are forgotten early", |m| {
        !std::mem::take(&mut m.transactions).is_empty()
    }),
];

fn change(
    model: &mut Model,
    wanted: impl Fn(&Message) -> bool,
    change: impl FnOnce(&mut Message),
) -> bool {
    let messages = model.queues.values_mut();
    let mut messages = messages.flat_map(|queue| queue.messages.iter_mut());
    let found = messages.find(|message| wanted(message));
    found.map(change).is_some()
}

fn is_leased(message: &Message) -> bool {
    matches!(message.phase, Phase::Leased { .. })
}
