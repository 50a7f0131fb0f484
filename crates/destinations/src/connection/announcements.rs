//! Java's client refuses to send to a temporary destination that it was not told of, and remembers each one until it is withdrawn.
//!
//! ActiveMQ tells all clients of all. We tell a client of one just before it gets a message that names it, which no race between nodes
//! can overtake.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Context;

use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::destination::Destination;
use crate::limits::{ANNOUNCED_LOOK_EVERY, ANNOUNCED_MAX};
use crate::link::Link;

pub(super) struct Announcements {
    link: Arc<Link>,
    told: BTreeSet<Destination>,
    looks: Interval,
}

impl Announcements {
    pub(super) fn new(link: Arc<Link>) -> Self {
        let mut looks = interval(ANNOUNCED_LOOK_EVERY);
        looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            link,
            told: BTreeSet::new(),
            looks,
        }
    }

    /// Whether to announce a destination now. One beyond the limit is announced each time, and never withdrawn.
    pub(super) fn is_news(&mut self, destination: &Destination) -> bool {
        let is_news = destination.is_temporary()
            && !self.told.contains(destination)
            && self.link.knows(destination);
        if is_news && self.told.len() < ANNOUNCED_MAX {
            self.told.insert(destination.clone());
        }
        is_news
    }

    /// The destinations to withdraw.
    pub(super) fn take_ended(&mut self, cx: &mut Context<'_>) -> Vec<Destination> {
        let mut ended = Vec::new();
        while !self.told.is_empty() && self.looks.poll_tick(cx).is_ready() {
            let (exist, gone) = std::mem::take(&mut self.told)
                .into_iter()
                .partition(|it| self.link.knows(it));
            self.told = exist;
            ended.extend::<BTreeSet<_>>(gone);
        }
        ended
    }
}
