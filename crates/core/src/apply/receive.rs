//! `Receive`.

use alloc::vec::Vec;

use super::attach_consumer::check_key_prefetch;
use super::{Answer, check};
use crate::command::Receive;
use crate::context::ApplyContext;
use crate::data::grant::Grant;
use crate::data::id::{Offset, QueueId};
use crate::data::limits;
use crate::data::outcome::Outcome;
use crate::data::trace::Recipient;
use crate::data::version::CAREFUL_DELIVERY;
use crate::group::turns::Turn;
use crate::queue::Queue;
use crate::queue::credit::Credit;
use crate::state::State;

impl State {
    /// Applies a `Receive`. `place` is the command's index in its log entry.
    pub(super) fn receive(&mut self, place: u32, command: &Receive) -> Answer {
        check_receive(command)?;
        let id = self.find_consumed(&command.namespace, &command.queue)?;
        let now = self.context.lease_now;
        let Some(queue) = self.queues.get(&id) else {
            return Ok(Outcome::Done);
        };
        queue.check_shared()?;
        let is_named = !command.offsets.is_empty();
        check(
            !is_named || queue.is_work_queue(),
            "offsets",
            "be none for a group",
        )?;
        let is_disposable = queue.ends_when_empty() && queue.unused_at().is_some();
        if (is_disposable || queue.settings.idle_expiry_ms.is_some())
            && let Some((queue, context)) = self.change(id)
        {
            queue.note_use(context);
        }
        self.cut_for_group(id);
        let Some(queue) = self.queues.get(&id) else {
            return Ok(Outcome::Done);
        };
        let max = u64::from(command.max_messages);
        if let Some(attempt) = queue.group.attempt(&command.attempt, now) {
            let grants = queue.grants_of_attempt(&self.context.messages, attempt);
            return Ok(Outcome::Received { grants });
        }
        if is_named {
            let grants = self.receive_named(id, place, command);
            return Ok(Outcome::Received { grants });
        }
        if !queue.is_receivable(&self.context) || queue.ready_count(&self.context.messages) == 0 {
            let grants = Vec::new();
            return Ok(Outcome::Received { grants });
        }
        let lease_ms = command.lease_ms.unwrap_or(queue.settings.lease_ms);
        if lease_ms == 0 {
            let grants = show(queue, max, &self.context);
            return Ok(Outcome::Received { grants });
        }
        let mut grants = Vec::new();
        if let Some((queue, context)) = self.change(id)
            && !queue.is_behind(context)
            && queue.has_grantable(context)
        {
            let max = max.min(queue.allowed(now));
            let deadline = now.plus_ms(lease_ms);
            let turn = queue.group.begin_receive();
            let mut credit = match context.has(CAREFUL_DELIVERY) {
                true => Credit::in_an_answer(turn, max),
                false => Credit::of(turn, max),
            };
            while let Some(grant) = queue.grant_front(&mut credit, deadline, None, context) {
                context.trace_grant(&grant, Recipient::Receive { place });
                grants.push(grant);
            }
            for grant in queue.grant_behind(&grants, command.key_prefetch, &mut credit, context) {
                context.trace_grant(&grant, Recipient::Receive { place });
                grants.push(grant);
            }
            let group = &mut queue.group;
            let attempt = command.attempt.clone();
            group.remember_attempt(attempt, command.client, &grants, context);
        }
        Ok(Outcome::Received { grants })
    }

    fn receive_named(&mut self, id: QueueId, place: u32, command: &Receive) -> Vec<Grant> {
        let mut grants = Vec::new();
        let Some((queue, context)) = self.change(id) else {
            return grants;
        };
        let lease_ms = command.lease_ms.unwrap_or(queue.settings.lease_ms);
        let deadline = context.lease_now.plus_ms(lease_ms);
        let may_grant = queue.grants_by_offset(context);
        for &at in command.offsets.iter().filter(|_| may_grant) {
            let mut credit = Credit::of(Turn::OUT_OF_ORDER, 1);
            let expires_at = context.messages[queue.source].expires_at(at);
            let grant = if queue.allowed(context.lease_now) == 0 {
                break;
            } else if queue.is_deferred(at) {
                queue.grant_deferred(at, &mut credit, deadline, context)
            } else if queue.is_grantable(at) && expires_at.is_none_or(|end| end > context.wall_now)
            {
                queue.grant_at(at, &mut credit, deadline, None, context)
            } else {
                None
            };
            if let Some(grant) = grant {
                context.trace_grant(&grant, Recipient::Receive { place });
                grants.push(grant);
            }
        }
        if !grants.is_empty() {
            let attempt = command.attempt.clone();
            (queue.group).remember_attempt(attempt, command.client, &grants, context);
        }
        grants
    }
}

fn check_receive(command: &Receive) -> Result<(), crate::data::outcome::Rejection> {
    check(
        (1..=limits::RECEIVE_MESSAGES_MAX).contains(&command.max_messages),
        "max_messages",
        "be 1 to 1,000",
    )?;
    check_key_prefetch(command.key_prefetch)?;
    check(
        command.lease_ms.unwrap_or(0) <= limits::LEASE_MS_MAX,
        "lease_ms",
        "be 0 ms to 12 h",
    )?;
    check(
        (1..=limits::ATTEMPT_ID_BYTES_MAX).contains(&command.attempt.len()),
        "attempt",
        "be 1 to 128 bytes",
    )?;
    let most = match command.lease_ms {
        Some(0) => 0,
        _ => command.max_messages as usize,
    };
    let must = "be at most `max_messages`, with a lease";
    check(command.offsets.len() <= most, "offsets", must)
}

/// Returns up to `max` ready messages without leasing them.
fn show(queue: &Queue, max: u64, context: &ApplyContext) -> Vec<Grant> {
    let mut grants = Vec::new();
    let mut left = max;
    for priority in (0..=limits::PRIORITY_PUT_BACK).rev() {
        let mut from = Offset(0);
        while let Some(grant) = queue.show(priority, from, left, context) {
            let count = u64::from(grant.count);
            left = left.saturating_sub(count);
            from = grant.first_offset.plus(count);
            grants.push(grant);
        }
    }
    grants
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::{Publish, PublishRun};
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    use std::string::ToString;
    use std::vec::Vec as StdVec;

    fn with_lease(lease_ms: u64, attempt: &str) -> Command {
        Command::Receive(Receive {
            namespace: "default".into(),
            queue: "q".into(),
            max_messages: 10,
            key_prefetch: 1,
            lease_ms: Some(lease_ms),
            attempt: attempt.as_bytes().to_vec(),
            client: None,
            consumer_name: "".into(),
            offsets: Vec::new(),
        })
    }

    fn ack(at: u64) -> crate::command::SettleRange {
        range(at, 1, at + 1, crate::command::SettleKind::Ack)
    }

    #[test]
    fn leases_in_order_what_goes_together() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 3));
        script.run(publish("q", 3));
        assert_eq!(
            in_words(&script.receive("q", 5, "a")),
            vec!["0-2@1 x1", "3-4@4 x1"]
        );
        assert_eq!(in_words(&script.receive("q", 5, "b")), vec!["5@6 x1"]);
        assert_eq!(script.receive("q", 5, "c"), vec![]);
        assert_eq!(script.counts("q"), [0, 0, 6, 0]);
        let lease = script.state.lease_now().plus_ms(limits::LEASE_MS_DEFAULT);
        assert_eq!(script.state.next_deadline(), Some(lease));
    }

    fn publish_of_size(count: u32, each: u64) -> Command {
        Command::Publish(Publish {
            namespace: "default".into(),
            producer: None,
            atomic: true,
            keys: vec![],
            deduplication_ids: vec![],
            publisher: UserId::ANONYMOUS,
            runs: vec![PublishRun {
                exchange: "".into(),
                priority: crate::data::limits::PRIORITY_DEFAULT,
                routing_key: "q".into(),
                count,
                bytes: u64::from(count) * each,
                mandatory: true,
                timing: crate::command::Timing::default(),
                options: Default::default(),
            }],
            takes: None,
            request: None,
        })
    }

    #[test]
    fn leases_no_more_than_fits_an_answer() {
        let mut script = Script::newest();
        script.run(create("q", QueueSettings::default()));
        script.run(publish_of_size(3, 5 << 20));
        script.run(publish_of_size(1_000, 20_000));
        let mut received = |n: &str| in_words(&script.receive("q", 1_000, n));
        // A message that exceeds the response's size limit is still returned, by itself.
        for n in 0..3 {
            let told = std::format!("{n}@{} x1", n + 1);
            assert_eq!(received(&std::format!("{n}")), vec![told]);
        }
        assert_eq!(received("a"), vec!["3-209@4 x1"]);
        assert_eq!(script.counts("q"), [793, 0, 210, 0]);
        // Version 1 has no size limit, so it leases all requested messages.
        let mut script = Script::with_queues(&["q"]);
        script.run(publish_of_size(9, 1 << 20));
        assert_eq!(in_words(&script.receive("q", 9, "a")), vec!["0-8@1 x1"]);
    }

    #[test]
    fn a_repeated_attempt_gets_what_it_still_holds() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 9));
        script.receive("q", 4, "a");
        script.settle(vec![
            ack(1),
            range(2, 1, 3, crate::command::SettleKind::Release { delay_ms: 0 }),
        ]);
        assert_eq!(
            in_words(&script.receive("q", 4, "a")),
            vec!["0@1 x1", "3@4 x1"]
        );
        script.receive("q", 1, "b");
        assert_eq!(
            in_words(&script.receive("q", 4, "a")),
            vec!["0@1 x1", "3@4 x1"]
        );
        let extend = crate::command::SettleKind::Extend { lease_ms: 70_000 };
        script.settle(vec![range(0, 1, 1, extend)]);
        assert_eq!(script.receive("q", 4, "a")[0].deadline, LeaseTime(70_000));
    }

    #[test]
    fn an_attempt_is_forgotten_in_time_and_an_empty_answer_at_once() {
        let mut script = Script::with_queues(&["q"]);
        script.receive("q", 1, "a");
        script.run(publish("q", 2));
        assert_eq!(in_words(&script.receive("q", 1, "a")), vec!["0@1 x1"]);
        script.settle(vec![ack(0)]);
        script.pass(limits::ATTEMPT_MEMORY_MS - 1);
        assert_eq!(script.receive("q", 1, "a"), vec![]);
        script.pass(1);
        assert_eq!(in_words(&script.receive("q", 1, "a")), vec!["1@2 x1"]);
    }

    #[test]
    fn beyond_the_cap_the_oldest_attempts_are_forgotten() {
        let mut script = Script::with_queues(&["q"]);
        let many = limits::ATTEMPTS_MAX as u32 + 2;
        for _ in 0..many / 1_000 {
            script.run(publish("q", 1_000));
        }
        script.run(publish("q", 10));
        let stamps = Stamps::default();
        let attempts = (0..limits::ATTEMPTS_MAX + 1).map(|n| receive("q", 1, &n.to_string()));
        script.entry(stamps, attempts.collect());
        assert_eq!(in_words(&script.receive("q", 1, "1")), vec!["1@2 x1"]);
        assert_eq!(
            in_words(&script.receive("q", 1, "0")),
            vec!["10001@10002 x1"]
        );
    }

    #[test]
    fn a_lease_of_nothing_shows_and_changes_nothing() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 2));
        script.run(publish("q", 1));
        for _ in 0..2 {
            match script.run(with_lease(0, "a")) {
                Outcome::Received { grants } => {
                    assert_eq!(in_words(&grants), vec!["0-1@0 x1", "2@0 x1"]);
                }
                other => panic!("{other:?}"),
            }
        }
        assert_eq!(script.counts("q"), [3, 0, 0, 0]);
        assert_eq!(
            script.settle(vec![range(0, 1, 0, crate::command::SettleKind::Ack)]),
            vec!["0 LeaseLost"]
        );
    }

    #[test]
    fn bounds_are_named() {
        let mut script = Script::with_queues(&["q"]);
        let mut field = |command| match script.refused(command) {
            Rejection::InvalidField { field, .. } => field,
            other => panic!("{other:?}"),
        };
        assert_eq!(field(receive("q", 0, "a")), "max_messages");
        assert_eq!(field(receive("q", 1_001, "a")), "max_messages");
        assert_eq!(field(with_lease(limits::LEASE_MS_MAX + 1, "a")), "lease_ms");
        assert_eq!(field(receive("q", 1, "")), "attempt");
        assert_eq!(field(receive("q", 1, &"x".repeat(129))), "attempt");
        let missing = script.refused(receive("none", 1, "a"));
        assert!(matches!(missing, Rejection::QueueNotFound { .. }));
        let names: StdVec<&str> = script
            .state
            .queues("default", None)
            .map(|q| q.name)
            .collect();
        assert_eq!(names, vec!["q"]);
    }
}
