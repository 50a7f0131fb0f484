//! `basic.qos`. The broker knows only the credit of one consumer, so a channel's limit is divided among its consumers, and moved to
//! those whose queues have messages. No message is leased that the client may not get.

use std::task::Context;

use ticketrail_core::limits::PREFETCH_MAX;
use tokio::time::{Interval, MissedTickBehavior, interval};

use super::subscription::{Phase, Source, Subscription};
use super::{Consuming, Key};
use crate::exception::{Code, Exception};
use crate::limits::PREFETCH_SHARING_EVERY;
use crate::wire::method::BasicQos;

#[derive(Default)]
pub(super) struct Prefetch {
    /// The limit of each consumer that starts from now on.
    of_consumer: Option<u32>,
    of_channel: Option<u32>,
    /// Runs while several consumers share the channel's limit.
    sharing: Option<Interval>,
    /// Decides who gets what cannot be divided evenly. It advances with deliveries, so a stalled channel writes nothing to the log.
    turn: usize,
    tag_at_turn: u64,
}

impl Prefetch {
    pub(super) fn is_sharing_due(&mut self, cx: &mut Context<'_>) -> bool {
        let mut is_due = false;
        while self
            .sharing
            .as_mut()
            .is_some_and(|ticks| ticks.poll_tick(cx).is_ready())
        {
            is_due = true;
        }
        is_due
    }

    fn start_sharing(&mut self) {
        let ticks = self.sharing.insert(interval(PREFETCH_SHARING_EVERY));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    }
}

/// One consumer's claim on the channel's limit.
#[derive(Clone, Copy, Debug)]
struct Claim {
    /// Its own limit; 0 once it is cancelled.
    prefetch: u32,
    credit: u32,
    held: u32,
    has_backlog: bool,
}

impl Consuming<'_> {
    pub(crate) fn qos(&mut self, qos: &BasicQos) -> Result<(), Exception> {
        if qos.prefetch_size != 0 {
            let text = "`prefetch_size` must be 0, as in RabbitMQ; use `prefetch_count`";
            return Err(Exception::new(Code::NotImplemented, text));
        }
        let limit = (qos.prefetch_count > 0).then_some(qos.prefetch_count.into());
        let changes_running = !qos.global && self.shared.capabilities.qos_changes_running_consumers;
        match qos.global {
            true => self.prefetch.of_channel = limit,
            false => self.prefetch.of_consumer = limit,
        }
        let is_shared = self.prefetch.of_channel.is_some();
        self.change_each(|one| {
            if one.is_limited() && changes_running {
                one.prefetch = limit.unwrap_or(PREFETCH_MAX);
            }
            if !is_shared {
                one.set_credit(one.prefetch);
            }
        });
        self.prefetch.start_sharing();
        self.share_prefetch();
        Ok(())
    }

    /// The own limit and the first credit of a consumer that acknowledges.
    pub(super) fn prefetch_of_new_consumer(
        &mut self,
        is_stream: bool,
    ) -> Result<(u32, u32), Exception> {
        let own = self.prefetch.of_consumer.unwrap_or(PREFETCH_MAX);
        let Some(limit) = self.prefetch.of_channel else {
            return Ok((own, own));
        };
        if is_stream {
            let text = "a stream does not support global qos, as in RabbitMQ; call basic.qos without `global`";
            return Err(Exception::new(Code::NotImplemented, text));
        }
        self.prefetch.start_sharing();
        Ok((own, own.min(unclaimed(limit, &self.claims().1))))
    }

    pub(super) fn share_prefetch(&mut self) {
        let Some(limit) = self.prefetch.of_channel else {
            self.prefetch.sharing = None;
            return;
        };
        // Credit that was taken from one consumer is free only once that is committed.
        let is_changing = |one: &Subscription| matches!(&one.source, Source::Queue(consumer) if consumer.is_changing_credit());
        if self.subscriptions.values().any(is_changing) {
            return;
        }
        let prefetch = &mut self.prefetch;
        if std::mem::replace(&mut prefetch.tag_at_turn, self.ledger.last_tag)
            != self.ledger.last_tag
        {
            prefetch.turn += 1;
        }
        let (keys, claims) = self.claims();
        if claims.len() < 2 {
            self.prefetch.sharing = None;
        }
        for (key, credit) in keys
            .into_iter()
            .zip(divide(limit, &claims, self.prefetch.turn))
        {
            if let Some(subscription) = self.change(key) {
                subscription.set_credit(credit);
            }
        }
    }

    fn claims(&self) -> (Vec<Key>, Vec<Claim>) {
        let limited = self
            .subscriptions
            .iter()
            .filter(|(_, one)| one.is_limited());
        let claims = limited.filter_map(|(key, one)| {
            let Source::Queue(consumer) = &one.source else {
                return None;
            };
            let (load, active) = (consumer.load()?, u32::from(one.phase == Phase::Active));
            let claim = Claim {
                prefetch: one.prefetch * active,
                credit: one.credit * active,
                held: load.held as u32,
                has_backlog: load.ready > 0 && active > 0,
            };
            Some((*key, claim))
        });
        claims.unzip()
    }
}

fn unclaimed(limit: u32, claims: &[Claim]) -> u32 {
    let less = |left: u32, claim: &Claim| left.saturating_sub(claim.credit.max(claim.held));
    claims.iter().fold(limit, less)
}

/// The next credit of each consumer. Those with a backlog share what the others do not hold; without any backlog, all share.
/// A credit grows only by what is unclaimed now, so moving it takes two calls.
fn divide(limit: u32, claims: &[Claim], turn: usize) -> Vec<u32> {
    let has_backlog = claims.iter().any(|claim| claim.has_backlog);
    let shares = |claim: &Claim| claim.prefetch > 0 && claim.has_backlog == has_backlog;
    let mut credits: Vec<u32> = claims
        .iter()
        .map(|claim| claim.credit.min(claim.held))
        .collect();
    let others = claims.iter().filter(|claim| !shares(claim));
    let mut left = others.fold(limit, |left, claim| left.saturating_sub(claim.held));
    let mut sharing: Vec<usize> = (0..claims.len()).filter(|&k| shares(&claims[k])).collect();
    let count = sharing.len();
    match has_backlog {
        true => sharing.rotate_left(turn % count.max(1)),
        // The remainder stays where the last messages came.
        false => sharing.sort_by_key(|&k| std::cmp::Reverse(claims[k].credit)),
    }
    // Those that cannot take a whole share come first, so that the others get the rest.
    sharing.sort_by_key(|&k| claims[k].prefetch.min(left.div_ceil(count as u32)));
    let mut free = unclaimed(limit, claims);
    for (served, k) in sharing.into_iter().enumerate() {
        let (claim, share) = (claims[k], left.div_ceil((count - served) as u32));
        let (wanted, claimed) = (share.min(claim.prefetch), claim.credit.max(claim.held));
        left -= wanted;
        credits[k] = wanted.min(claimed + free);
        free -= credits[k].saturating_sub(claimed);
    }
    credits
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(credit: u32, held: u32, has_backlog: bool) -> Claim {
        Claim {
            prefetch: PREFETCH_MAX,
            credit,
            held,
            has_backlog,
        }
    }

    #[test]
    fn credit_is_taken_from_an_idle_consumer_before_a_busy_one_gets_it() {
        assert_eq!(
            divide(10, &[claim(5, 1, false), claim(5, 5, true)], 0),
            [1, 5]
        );
        assert_eq!(
            divide(10, &[claim(1, 1, false), claim(5, 5, true)], 0),
            [1, 9]
        );
    }

    #[test]
    fn consumers_take_turns_when_there_are_more_than_the_limit() {
        assert_eq!(
            divide(1, &[claim(1, 1, true), claim(0, 0, true)], 1),
            [0, 0]
        );
        assert_eq!(
            divide(1, &[claim(0, 0, true), claim(0, 0, true)], 1),
            [0, 1]
        );
    }

    #[test]
    fn an_idle_channel_changes_nothing() {
        let idle = [claim(1, 0, false), claim(2, 0, false)];
        assert!((0..4).all(|turn| divide(3, &idle, turn) == [1, 2]));
    }

    #[test]
    fn a_consumer_with_a_small_limit_leaves_the_rest_to_the_others() {
        let small = Claim {
            prefetch: 2,
            ..claim(0, 0, true)
        };
        assert_eq!(divide(10, &[claim(0, 0, true), small], 0), [8, 2]);
    }
}
