//! Commands on lists and streams that are refused together. No episode reaches the caps on queues, labels, sessions and trimmed elements here.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ticketrail_core::command::{Command, DeleteQueue, Keep, Pop, PurgeQueue, Together};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{End, Position, join_group, limits};

use super::capacity::Load;
use super::lists::{not_found, places};
use super::publish::sizes;
use super::state::{Message, Model, Queue};
use super::{Answer, normal::invalid};

/// A queue as the members would leave it.
struct Draft<'a> {
    queue: Option<&'a Queue>,
    is_stream: bool,
    is_predictable: bool,
    /// From left to right, the size of each message, and the message if it is stored already.
    elements: VecDeque<(u64, Option<&'a Message>)>,
    gone: Vec<&'a Message>,
    freed: u128,
}

struct Rehearsal<'a> {
    model: &'a Model,
    namespace: &'a str,
    bytes_max: u64,
    used: u64,
    pushed: u128,
    drafts: BTreeMap<&'a str, Draft<'a>>,
    taken: usize,
}

impl Model {
    /// Does the first of `commands`. `verdicts` has one item for each member that is still to come.
    pub(super) fn command_among(
        &mut self,
        position: Position,
        commands: &[Command],
        verdicts: &mut Vec<Result<(), Rejection>>,
        routine: &mut Vec<u32>,
    ) -> Answer {
        if let Some(verdict) = verdicts.pop() {
            verdict?;
            self.is_admitted = true;
            let answer = self.audited_command(position, &commands[0], routine);
            self.is_admitted = false;
            return answer;
        }
        let (Command::Together(c), 5..) = (&commands[0], self.version) else {
            return self.audited_command(position, &commands[0], routine);
        };
        let members = Vec::from_iter(commands[1..].iter().take(c.count as usize));
        let verdict = self.judge_together(c, &members);
        *verdicts = vec![verdict.clone(); members.len()];
        verdict.map(|()| Outcome::Done)
    }

    fn judge_together(&mut self, c: &Together, members: &[&Command]) -> Result<(), Rejection> {
        let namespace = &c.namespace;
        if members.iter().any(|it| namespace_of(it) != Some(namespace)) {
            return Err(invalid("count"));
        }
        for member in members {
            match member {
                Command::Push(c) => self.finish_expiry(namespace, &c.queue)?,
                Command::Pop(Pop { to: Some(to), .. }) => {
                    self.finish_expiry(namespace, &to.queue)?
                }
                Command::Expire(c) => self.finish_expiry(namespace, &c.queue)?,
                _ => {}
            }
        }
        let mut new = BTreeSet::new();
        for member in members {
            self.check_member(namespace, member, &mut new)?;
        }
        let (quota, used) = self.quota(namespace).unwrap_or_default();
        let queues = used.queues + new.len() as u64;
        if !new.is_empty() && (1..queues).contains(&quota.max_queues) {
            return Err(Rejection::QuotaExceeded {
                namespace: namespace.clone(),
                quota: "max_queues",
                limit: quota.max_queues,
            });
        }
        let mut rehearsal = Rehearsal {
            model: self,
            namespace,
            bytes_max: quota.max_bytes,
            used: used.bytes,
            pushed: 0,
            drafts: BTreeMap::new(),
            taken: 0,
        };
        members.iter().for_each(|member| rehearsal.play(member));
        if rehearsal.judge()? {
            self.reached("members use the room that they free");
        }
        Ok(())
    }

    fn check_member(
        &self,
        namespace: &str,
        member: &Command,
        new: &mut BTreeSet<String>,
    ) -> Result<(), Rejection> {
        let usable = |name: &str| match self.queue(namespace, name) {
            Some(queue) => (queue.refuse_others(None))
                .and(queue.need_positions(false))
                .map(|()| Some(queue)),
            None => Ok(None),
        };
        let mut missing = |name: &str, may_create: bool| {
            self.need_namespace(namespace)?;
            if !may_create && !new.contains(name) {
                return Err(not_found(namespace, name));
            }
            match new.insert(name.to_owned()) {
                true => self.check_queue_name("queue", name),
                false => Ok(()),
            }
        };
        match member {
            Command::Push(c) => {
                let found = usable(&c.queue)?;
                self.check_push(c)?;
                match found {
                    _ if c.create.is_none() && c.only_if_filled => {}
                    None => missing(&c.queue, c.create.is_some())?,
                    Some(queue) if c.end.is_some() || !queue.is_empty_list() => {}
                    Some(_) if c.create.is_none() => return Err(not_found(namespace, &c.queue)),
                    Some(list) if self.is_disposable(list) && !self.is_bound(list) => {}
                    Some(_) => _ = self.need_stream(namespace, &c.queue)?,
                }
            }
            Command::Pop(c) => {
                c.queues.iter().try_for_each(|it| usable(it).map(drop))?;
                if let Some(to) = &c.to
                    && self.need_namespace(namespace).is_ok()
                    && usable(&to.queue)?.is_none()
                {
                    missing(&to.queue, to.create)?;
                }
            }
            Command::Expire(c) => {
                let found = usable(&c.queue)?;
                if c.after_ms > Some(limits::AGE_MS_MAX) {
                    return Err(invalid("after_ms"));
                }
                if found.is_some_and(|queue| !queue.may_expire()) {
                    return Err(invalid("queue"));
                }
            }
            Command::CreateGroup(c) => {
                let name = join_group(&c.stream, &c.group);
                if usable(&name)?.is_none() {
                    self.check_queue_name("group", &c.group)?;
                    new.insert(name);
                }
            }
            Command::AsConsumer(c) => _ = usable(&join_group(&c.stream, &c.group))?,
            Command::AcknowledgePending(c) => _ = usable(&join_group(&c.stream, &c.group))?,
            Command::SeekGroup(c) => {
                if let Some(queue) = usable(&c.name)? {
                    self.kept_by_seek(queue, c)?;
                }
            }
            Command::TrimList(c) => _ = usable(&c.queue)?,
            _ => {}
        }
        Ok(())
    }

    fn is_predictable(&self, queue: &Queue) -> bool {
        let usual = [limits::PRIORITY_DEFAULT, limits::PRIORITY_PUT_BACK];
        let is_plain = |m: &&Message| usual.contains(&m.priority) && !m.is_aside();
        let settings = &queue.settings;
        self.sessions_on(queue.id).is_empty()
            && !settings.paused
            && !settings.single_active_consumer
            && settings.rate.is_none()
            && settings.delivery_delay_ms.is_none()
            && queue.elements().iter().all(is_plain)
    }
}

impl<'a> Rehearsal<'a> {
    fn play(&mut self, member: &'a Command) {
        match member {
            Command::Push(c) => {
                let all = c
                    .publish
                    .runs
                    .iter()
                    .flat_map(|it| sizes(it.bytes, it.count));
                for bytes in all {
                    self.pushed += u128::from(bytes);
                    let draft = self.draft(&c.queue, Some(c.end.is_none()));
                    match c.end == Some(End::Left) && draft.is_list() {
                        true => draft.elements.push_front((bytes, None)),
                        false => draft.elements.push_back((bytes, None)),
                    }
                }
                self.draft(&c.queue, Some(c.end.is_none()));
            }
            Command::Pop(c) => self.pop(c),
            Command::TrimList(c) => {
                let length = self.draft(&c.queue, Some(false)).elements.len();
                let kept = places(length, c.start, c.stop);
                let left = kept.first().copied().unwrap_or(length);
                self.take(&c.queue, End::Left, left);
                self.take(&c.queue, End::Right, length - left - kept.len());
            }
            Command::RemoveMessages(c) if c.to_queue.is_none() => {
                let draft = self.draft(&c.queue, Some(false));
                let is_work = !draft.is_stream;
                for named in c.messages.iter().filter(|_| is_work) {
                    draft.remove(|m| (m.offset, m.id) == (named.offset, named.message), true);
                }
            }
            Command::TrimStream(c) => {
                let all = &self.draft(&c.stream, Some(true)).elements;
                let stored = all.iter().filter_map(|(_, stored)| *stored);
                let surplus = match c.keep {
                    Keep::Newest(count) => (all.len() as u64).saturating_sub(count),
                    Keep::From(at) => stored.filter(|m| m.timed_offset() < at).count() as u64,
                };
                self.take(&c.stream, End::Left, surplus.min(c.limit) as usize);
            }
            Command::DeleteFromStream(c) => {
                let is_lenient = u128::from(self.used) < 2 * u128::from(self.bytes_max);
                let draft = self.draft(&c.stream, Some(true));
                let is_predictable = draft.is_predictable;
                for at in c.messages.iter().filter(|_| is_predictable) {
                    let is_it = |m: &Message| m.timed_offset() == *at;
                    let oldest = draft.elements.front().and_then(|(_, stored)| *stored);
                    draft.remove(is_it, is_lenient || oldest.is_some_and(is_it));
                }
            }
            Command::PurgeQueue(PurgeQueue { queue, .. })
            | Command::DeleteQueue(DeleteQueue { queue, .. }) => {
                self.take(queue, End::Left, usize::MAX)
            }
            _ => {}
        }
    }

    fn pop(&mut self, c: &'a Pop) {
        let mut is_sure = c.to.is_none();
        for name in &c.queues {
            let draft = self.draft(name, Some(false));
            is_sure = is_sure && draft.is_predictable;
            draft.is_predictable = is_sure;
            if is_sure && !draft.elements.is_empty() {
                let end = if draft.is_list() { c.end } else { End::Left };
                return self.take(name, end, c.count as usize);
            }
        }
        if let Some(to) = &c.to {
            let target = self.draft(&to.queue, Some(false));
            target.is_predictable = false;
            if c.queues.iter().any(|name| *name != to.queue) {
                target.elements.push_back((1, None));
            }
        }
    }

    fn take(&mut self, name: &'a str, end: End, count: usize) {
        for _ in 0..count.min(self.draft(name, None).elements.len()) {
            let has_steps = self.taken < limits::PLACES_PER_COMMAND_MAX;
            let draft = self.draft(name, None);
            draft.is_predictable &= has_steps;
            if draft.is_predictable {
                let place = if end == End::Left {
                    0
                } else {
                    draft.elements.len() - 1
                };
                draft.remove_at(place, true);
                self.taken += 1;
            }
        }
    }

    fn draft(&mut self, name: &'a str, is_stream: Option<bool>) -> &mut Draft<'a> {
        let (model, namespace, has_quota) = (self.model, self.namespace, self.bytes_max > 0);
        let draft = self.drafts.entry(name).or_insert_with(|| {
            let queue = model.target(namespace, name);
            let stored = queue.into_iter();
            let stored = stored.flat_map(|it| it.elements().into_iter().chain(it.undeleted()));
            Draft {
                queue,
                is_stream: queue.map_or(is_stream == Some(true), |it| it.stream.is_some()),
                is_predictable: (has_quota || queue.is_some_and(|it| it.settings.has_limit()))
                    && queue.is_none_or(|it| model.is_predictable(it)),
                elements: stored.map(|m| (m.bytes, Some(m))).collect(),
                gone: Vec::new(),
                freed: 0,
            }
        });
        if is_stream == Some(!draft.is_stream) {
            draft.is_predictable = false;
        }
        draft
    }

    /// Whether the members need the room that they free.
    fn judge(&self) -> Result<bool, Rejection> {
        if let Some((name, _)) = self.drafts.iter().find(|(_, draft)| !draft.fits()) {
            let (queue, never_fits) = ((*name).to_owned(), false);
            return Err(Rejection::QueueFull { queue, never_fits });
        }
        let freed: u128 = self.drafts.values().map(|draft| draft.freed).sum();
        let left = u128::from(self.bytes_max.saturating_sub(self.used));
        if self.bytes_max > 0 && self.pushed > left + freed {
            return Err(Rejection::QuotaFull {
                namespace: self.namespace.to_owned(),
                limit: self.bytes_max,
                never_fits: self.pushed > u128::from(self.bytes_max) + freed,
            });
        }
        Ok(self.bytes_max > 0 && self.pushed > left)
    }
}

impl Draft<'_> {
    fn is_list(&self) -> bool {
        self.queue.is_none_or(|queue| queue.entrance.is_some())
    }

    fn remove(&mut self, is_it: impl Fn(&Message) -> bool, frees: bool) {
        let mut all = self.elements.iter();
        if let Some(place) = all.position(|(_, stored)| stored.is_some_and(&is_it)) {
            self.remove_at(place, frees);
        }
    }

    fn remove_at(&mut self, place: usize, frees: bool) {
        let (bytes, stored) = self.elements.remove(place).expect("it was seen there");
        self.gone.extend(stored);
        self.freed += u128::from(bytes) * u128::from(frees);
    }

    fn fits(&self) -> bool {
        let new = self.elements.iter().filter(|(_, stored)| stored.is_none());
        let new = Vec::from_iter(new.map(|(bytes, _)| *bytes));
        let (Some(queue), Some((last, others))) = (self.queue, new.split_last()) else {
            return true;
        };
        let new_bytes: u128 = new.iter().copied().map(u128::from).sum();
        let gone_bytes: u128 = self
            .gone
            .iter()
            .map(|m| u128::from(m.counted_bytes()))
            .sum();
        let mut rest = queue.clone();
        (rest.messages).retain(|m| self.gone.iter().all(|gone| gone.offset != m.offset));
        let others = others.iter().map(|bytes| Load::one(*bytes, true));
        let others = others.fold(Load::default(), Load::and);
        new.len() <= self.gone.len() && new_bytes <= gone_bytes
            || (rest.refuse_full(others, Load::one(*last, true), None)).is_ok()
    }
}

pub(crate) fn namespace_of(command: &Command) -> Option<&String> {
    Some(match command {
        Command::Push(c) => &c.publish.namespace,
        Command::Pop(c) => &c.namespace,
        Command::TrimList(c) => &c.namespace,
        Command::TrimStream(c) => &c.namespace,
        Command::DeleteFromStream(c) => &c.namespace,
        Command::Expire(c) => &c.namespace,
        Command::AsConsumer(c) => &c.namespace,
        Command::AcknowledgePending(c) => &c.namespace,
        Command::RemoveMessages(c) => &c.namespace,
        Command::PurgeQueue(c) => &c.namespace,
        Command::DeleteQueue(c) => &c.namespace,
        Command::CreateGroup(c) => &c.namespace,
        Command::SeekGroup(c) => &c.namespace,
        _ => return None,
    })
}
