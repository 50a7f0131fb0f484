//! Everything that the core shows, held against the model.

use std::collections::BTreeMap;

use ticketrail_core::row::{Counters, Row};
use ticketrail_core::state::State;
use ticketrail_core::view::{MessageState, Peeked, SessionView};
use ticketrail_core::{BodyRef, LeaseTime, Offset};

use super::super::normal;
use super::super::state::{Message, Model, Phase, Queue};
use super::{Difference, Pair, equal, equal_in};

impl Pair {
    /// What is cheap, after every entry.
    pub(super) fn compare_often(&mut self) -> Result<(), Difference> {
        let (model, core) = (&self.model, &self.core);
        equal("lease time", &model.lease_now, &core.lease_now())?;
        equal("wall time", &model.wall_now, &core.wall_now())?;
        equal("unroutable", &model.unroutable, &core.unroutable())?;
        let mut requests = model.requests.iter();
        let knows_requests = model.version >= 3 && requests.any(|r| model.wall_now < r.ends);
        equal("requests", &knows_requests, &core.knows_requests())?;
        let nodes = core
            .nodes()
            .map(|(id, node)| (id, (!node.retired).then_some(node.disk)));
        equal("nodes", &model.nodes, &nodes.collect())?;
        equal("TLS rule", &model.tls_rule(), &core.tls_rule())?;
        equal(
            "archive",
            &model.archive,
            &crate::archive::Archive::of(core),
        )?;
        let catalog = crate::shards::Catalog::of(core);
        equal("catalog", &model.catalog, &catalog)?;
        equal("producers", &model.producers.len(), &core.producers())?;
        for queue in model.queues.values() {
            if !queue.has_positions() && !queue.conserves() {
                return Err(format!("the model lost count: {:?}", queue.tally));
            }
            self.compare_queue(queue)?;
        }
        self.compare_jobs()?;
        self.compare_memberships()?;
        self.compare_transactionals()?;
        self.compare_users()?;
        self.compare_schedules()?;
        self.compare_sessions()
    }

    /// When the core wants to be asked again. It may be too early where a settlement renewed leases, or where messages expire or
    /// wait for their time: that these are gone or held it finds out when it looks, and then it is right. Never too late.
    pub(super) fn compare_deadline(&mut self, is_tick: bool) -> Result<(), Difference> {
        let (model, core) = (self.model.next_deadline(), self.core.next_deadline());
        let is_early = core.is_some_and(|core| model.is_none_or(|model| core < model));
        let is_at_once = is_early && core == Some(self.model.lease_now);
        let renewed = self.model.sessions.values().any(|s| s.renewed.is_some());
        self.restless = match is_at_once && is_tick {
            true => self.restless + 1,
            false => 0,
        };
        let may_be_early = self.model.has_times() || renewed && !is_at_once;
        // At the end of wall time nothing ages any more, so the core stops asking for entries that the model still wants.
        let is_out_of_time = self.model.wall_now.0 == u64::MAX;
        match is_early && may_be_early && self.restless < 2 || is_out_of_time {
            true => Ok(()),
            false => equal("deadline", &model, &core),
        }
    }

    fn compare_queue(&self, queue: &Queue) -> Result<(), Difference> {
        let Some(view) = self.core.queue_by_id(queue.id) else {
            return Err(format!("the core has no queue {}", queue.id));
        };
        let c = view.counters;
        let arrived = c.published + c.dead_lettered_in + c.redriven_in + c.replayed;
        let there = view.ready + view.delayed + view.in_flight + view.parked;
        let there = there
            + view
                .stream
                .map_or(0, |it| it.kept() + it.held_back + it.aborted);
        let left = c.acknowledged + c.dead_lettered_out + c.expired + c.dropped;
        let left = left + c.purged + c.moved + c.cut + c.skipped + c.compacted;
        let mut replayed = queue.tally.replayed;
        let published = if queue.has_positions() {
            // It is what makes the counts of offsets add up.
            let ahead = self.model.ahead_of(queue).map(|(_, it)| it.end - it.start);
            let accounted_for = left + ahead.sum::<u64>();
            replayed = replayed.min(accounted_for);
            accounted_for - replayed
        } else {
            equal("conservation in the core", &arrived, &(left + there))?;
            queue.tally.published
        };
        let counters = Counters {
            published_bytes: c.published_bytes,
            published,
            replayed,
            ..queue.tally
        };
        let of = |what: &str| format!("{what} of queue `{}` ({})", queue.name, queue.id);
        equal_in(|| of("counters"), &counters, &c)?;
        self.compare_ends(queue, &view)?;
        Self::compare_key_counts(queue, &view)?;
        let ready = queue.count(|s| *s == Phase::Ready) + self.model.lag_of_positions(queue);
        equal_in(|| of("ready"), &ready, &view.ready)?;
        let waits = |s: &Phase| matches!(s, Phase::Delayed { .. } | Phase::Scheduled { .. });
        let delayed = queue.count(waits);
        equal_in(|| of("delayed"), &delayed, &view.delayed)?;
        let in_flight = queue.count(|s| matches!(s, Phase::Leased { .. }));
        equal_in(|| of("in flight"), &in_flight, &view.in_flight)?;
        let parked = queue.count(|s| matches!(s, Phase::Parked { .. }));
        equal_in(|| of("parked"), &parked, &view.parked)?;
        let mut failing = queue.messages.iter().filter(|m| m.is_failing);
        equal_in(
            || of("failing"),
            &(failing.clone().count() as u64),
            &view.failing,
        )?;
        let model = failing.next().map(|m| (m.offset, m.id, m.failures.clone()));
        let core = view
            .first_failing
            .map(|m| (m.offset, m.message_id, Some(m.failures())));
        equal_in(|| of("first failing"), &model, &core)?;
        let consumers = self.model.consumer_count(queue);
        equal_in(|| of("consumers"), &consumers, &view.consumers)?;
        let end = queue
            .stream
            .as_ref()
            .map_or(queue.end(), |it| it.readable_end());
        equal_in(|| of("next offset"), &end, &view.next_offset)?;
        let bytes = u64::try_from(queue.bytes()).unwrap_or(u64::MAX);
        equal_in(|| of("bytes"), &bytes, &view.bytes)?;
        let departed = queue.records.values().filter(|it| it.departure.is_some());
        let kept = (departed.count() as u64, queue.output_bytes());
        equal_in(
            || of("kept results"),
            &kept,
            &self.core.kept_results(queue.id),
        )?;
        let oldest = queue.messages.iter().find(|m| m.is_ready());
        let oldest = oldest
            .or(self.model.first_unread(queue))
            .map(|m| m.published_at);
        equal_in(|| of("oldest ready"), &oldest, &view.oldest_ready)?;
        equal_in(
            || of("receivable"),
            &queue.is_receivable(),
            &view.receivable,
        )?;
        equal_in(|| of("settings"), &queue.settings, view.settings)?;
        equal_in(|| of("own settings"), queue.own(), view.own_settings)?;
        let policy = queue.policy.as_ref().map(|(name, _)| name.as_str());
        equal_in(|| of("policy"), &policy, &view.policy)?;
        equal_in(
            || of("declarations"),
            &queue.declarations,
            &view.declarations.to_vec(),
        )?;
        equal_in(
            || of("exclusive"),
            &queue.exclusive.is_some(),
            &view.exclusive,
        )?;
        equal_in(|| of("entrance"), &queue.entrance, &view.entrance)?;
        equal_in(|| of("expiry"), &queue.expires_at.is_some(), &view.expires)?;
        equal_in(|| of("owner"), &queue.exclusive, &view.owner)?;
        equal_in(|| of("end"), &self.model.unused_at(queue), &view.unused_at)?;
        equal_in(
            || of("time of creation"),
            &queue.created_at,
            &view.created_at,
        )?;
        equal_in(|| of("revision"), &queue.revision, &view.revision)
    }

    fn compare_sessions(&self) -> Result<(), Difference> {
        let model = self.model.sessions.iter().map(|(id, session)| SessionView {
            key_prefetch: session.key_prefetch,
            session: *id,
            queue: session.queue,
            owner: session.owner,
            connected: session.grace.is_none(),
            prefetch: session.prefetch,
            held: self.model.queues[&session.queue].held_by(*id).len() as u64,
            client: session.client,
            user: session.user,
            mode: session.mode,
        });
        let model: Vec<SessionView> = model.collect();
        let core: Vec<SessionView> = self.core.sessions().collect();
        equal("sessions", &model, &core)
    }

    /// What is slow, now and then.
    pub(crate) fn compare_rarely(&mut self) -> Result<(), Difference> {
        self.compare_names()?;
        self.compare_producers()?;
        self.compare_sequences()?;
        self.compare_transactionals_rarely()?;
        self.compare_exchanges()?;
        self.compare_routes()?;
        self.compare_labels()?;
        self.compare_rights()?;
        self.compare_audit()?;
        self.compare_deduplication_ids()?;
        self.compare_statuses()?;
        for queue in self.model.queues.values() {
            let all: Vec<Peeked> = {
                let messages = queue.messages.iter();
                messages
                    .filter(|m| queue.group.is_none() || !self.model.is_past_age(queue, m))
                    .map(|message| peeked(&self.model, queue, message))
                    .collect()
            };
            if queue.stream.is_some() {
                self.compare_stream(queue, &all)?;
                self.compare_gaps(queue)?;
                self.compare_partitions(queue)?;
            } else {
                let core = self.core.peek(queue.id, None, Offset(0), usize::MAX);
                equal_in(|| format!("messages of `{}`", queue.name), &all, &core)?;
                self.compare_page(queue, &all)?;
            }
            self.compare_letters(queue, &all)?;
            self.compare_holders(queue)?;
            self.compare_keys(queue)?;
            self.compare_places(queue)?;
            for attempt in queue.attempts.iter().take(50) {
                let recalled = self.model.recalls(attempt, &attempt.id);
                let core = self.core.remembers_attempt(queue.id, &attempt.id);
                equal("memory of an attempt", &recalled, &core)?;
            }
            let view = |core: &State| format!("{:?}", core.queue_by_id(queue.id));
            equal(
                "view after a restore",
                &view(&self.restored),
                &view(&self.core),
            )?;
        }
        self.coverage.add("check", "peeked", 1);
        for session in self.model.sessions.keys() {
            let held = self.model.grants_held(*session);
            let core = self.core.held(*session);
            let core: Vec<_> = core.iter().flat_map(normal::grants).collect();
            equal_in(|| format!("held by {session}"), &held, &core)?;
        }
        self.compare_redriven()?;
        self.compare_reasons()?;
        self.compare_bodies()?;
        self.coverage.add("check", "bodies", 1);
        Ok(())
    }

    /// The core stores exactly the texts that messages have, each once.
    fn compare_reasons(&self) -> Result<(), Difference> {
        let messages = self.model.queues.values().flat_map(|queue| &queue.messages);
        let failures = messages.flat_map(|m| m.failures.iter().chain(&m.set_aside));
        let mut model: Vec<String> = failures.map(|failures| failures.reason.clone()).collect();
        model.retain(|text| !text.is_empty());
        model.sort_unstable();
        model.dedup();
        let text = |(_, row)| match row {
            Row::Reason(text) => Some(text),
            _ => None,
        };
        let mut core: Vec<String> = self.core.rows().into_iter().filter_map(text).collect();
        core.sort_unstable();
        equal("reasons", &model, &core)
    }

    /// One page of one state, as a user would turn it.
    fn compare_page(&self, queue: &Queue, all: &[Peeked]) -> Result<(), Difference> {
        let states = [
            MessageState::Ready,
            MessageState::Delayed,
            MessageState::InFlight,
            MessageState::Parked,
        ];
        for state in states {
            let from = Offset(queue.next_offset / 2);
            let page = all.iter().filter(|m| m.state == state && m.offset >= from);
            let page: Vec<Peeked> = page.take(3).cloned().collect();
            let core = self.core.peek(queue.id, Some(state), from, 3);
            equal_in(|| format!("page of {state:?}"), &page, &core)?;
        }
        Ok(())
    }

    fn compare_names(&self) -> Result<(), Difference> {
        let mut namespaces = self.model.namespaces.clone();
        namespaces.sort();
        let core: Vec<String> = self.core.namespaces().map(str::to_owned).collect();
        equal("namespaces", &namespaces, &core)?;
        for namespace in &namespaces {
            self.compare_membership_names(namespace)?;
            let queues = self.model.queues.values();
            let queues = queues.filter(|q| q.namespace == *namespace && q.group.is_none());
            let mut model: Vec<_> = queues.map(|q| (q.name.clone(), q.id)).collect();
            model.sort();
            let core = self.core.queues(namespace, None);
            let core: Vec<_> = core.map(|q| (q.name.to_owned(), q.id)).collect();
            equal("queues", &model, &core)?;
            let names: Vec<&str> = self.core.queue_names(namespace, None).collect();
            let model_names: Vec<&str> = model.iter().map(|(name, _)| name.as_str()).collect();
            equal("names of queues", &model_names, &names)?;
            if let Some((first, _)) = model.first() {
                let after = self.core.queues(namespace, Some(first)).count();
                equal("queues after the first", &(model.len() - 1), &after)?;
            }
        }
        Ok(())
    }

    /// A body that a message refers to is live, exactly, to within a bucket.
    fn compare_bodies(&self) -> Result<(), Difference> {
        use ticketrail_core::limits::BODY_BUCKET_INDEXES as WIDTH;
        let live: std::collections::BTreeSet<u64> = bodies(&self.model)
            .map(|body| body.position.index / WIDTH)
            .collect();
        let last = self.core.applied_index() / WIDTH;
        for bucket in last.saturating_sub(40)..=last + 1 {
            let (first, end) = (bucket * WIDTH, bucket * WIDTH + WIDTH - 1);
            let core = self.core.body_is_live(first, end);
            let what = || format!("liveness of bodies in {first}..={end}");
            equal_in(what, &live.contains(&bucket), &core)?;
        }
        let any = self.core.body_is_live(0, u64::MAX);
        equal("liveness of any body", &!live.is_empty(), &any)?;
        self.compare_survey()
    }

    /// A survey tells exactly the bodies that messages refer to.
    fn compare_survey(&self) -> Result<(), Difference> {
        let mut model: Vec<_> = bodies(&self.model).collect();
        model.sort_unstable();
        let mut core = Vec::new();
        let mut tell = |run: ticketrail_core::LiveRun| {
            core.extend((0..run.count).map(|k| BodyRef {
                item: run.body.item + k,
                ..run.body
            }));
        };
        let mut at = Some(ticketrail_core::SurveyCursor::default());
        while let Some(from) = at {
            at = self.core.survey(from, 7, &mut tell);
        }
        core.sort_unstable();
        equal("bodies that a survey tells", &model, &core)?;
        // Many queues may have a message in common, and its body is there once.
        model.dedup();
        // What a group gave up, or an operator moved out of it, is a copy that may be counted beside the stream's message.
        let is_copy = |(body, m): &(_, &Message)| {
            m.history.deaths.iter().any(|death| death.offset.is_some())
                || self.model.moved_from_groups.contains(body)
        };
        let copies = stored(&self.model).into_iter().filter(is_copy).count();
        let (least, most) = (model.len() as u64, (model.len() + copies) as u64);
        for core in [&self.core, &self.restored] {
            let (live, rest) = core.live_in(0, u64::MAX, usize::MAX);
            let all = (live.messages.clamp(least, most), None);
            equal("live bodies", &all, &(live.messages, rest))?;
        }
        Ok(())
    }
}

/// The bodies of all messages, results and tracebacks.
fn bodies(model: &Model) -> impl Iterator<Item = BodyRef> {
    let outputs = model.queues.values().flat_map(Queue::outputs);
    let messages = stored(model).into_iter().map(|(body, _)| body);
    messages.chain(outputs.map(|output| output.body()))
}

/// The bodies that are referred to, each with its message. Groups share those of their stream, also one that is cut and still leased.
fn stored(model: &Model) -> Vec<(BodyRef, &Message)> {
    let (mut stored, mut leased) = (Vec::new(), BTreeMap::new());
    for queue in model.queues.values() {
        let messages = queue.messages.iter();
        match queue.group {
            None => stored.extend(messages.chain(queue.kept()).map(|m| (m.body, m))),
            Some(group) => {
                let corrected = messages.clone().filter(|m| m.corrected.is_some());
                stored.extend(corrected.map(|m| (m.body, m)));
                for m in messages.filter(|m| model.is_cut(queue.id, m.offset)) {
                    let body = m.corrected.map_or(m.body, |(in_stream, _)| in_stream);
                    leased.insert((group.stream, m.offset), (body, m));
                }
            }
        }
    }
    stored.extend(leased.into_values());
    stored
}

pub(super) fn peeked(model: &Model, queue: &Queue, message: &Message) -> Peeked {
    let history = model.history(queue.id, message);
    let (state, due): (MessageState, Option<LeaseTime>) = match message.phase {
        Phase::Ready => (MessageState::Ready, None),
        Phase::Delayed { due } => (MessageState::Delayed, Some(due)),
        Phase::Scheduled { at } => {
            let left_ms = at.0.saturating_sub(model.wall_now.0);
            (
                MessageState::Delayed,
                Some(model.lease_now.plus_ms(left_ms)),
            )
        }
        Phase::Leased { deadline, .. } => (MessageState::InFlight, Some(deadline)),
        Phase::Parked { .. } => (MessageState::Parked, None),
    };
    Peeked {
        offset: message.offset,
        message_id: message.id,
        body: message.body,
        state,
        delivery_count: message.deliveries,
        deaths: history.deaths,
        published_at: message.published_at,
        due,
        expires_at: message.expires_at,
        redriven_by: history.redriven_by,
        failures: message.failures.clone(),
    }
}
