//! `Together`. The tests are in `stories/together.rs`.
//!
//! The state has no rollback, so the members are judged first. Limits do not apply to them afterwards: a prediction that is a little off may
//! overfill a queue, but never leaves a part undone.

mod draft;
mod rehearsal;

use alloc::collections::BTreeSet;
use alloc::string::String;

use self::rehearsal::Rehearsal;
use super::expire::check_time;
use super::push::{check_publish, not_found};
use super::{Answer, check};
use crate::command::{Command, ConsumerAction, Together};
use crate::data::cap::Cap;
use crate::data::exchange::MessageHeaders;
use crate::data::group_name::join_group;
use crate::data::id::Position;
use crate::data::labels::Labels;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::version::REFUSED_TOGETHER;
use crate::queue::Queue;
use crate::state::State;

/// What a `Together` has decided for its members that are still to come.
#[derive(Default)]
pub(super) struct Admission {
    members_left: usize,
    refusal: Option<Rejection>,
}

/// What the members may create.
#[derive(Default)]
struct Creations<'a> {
    queues: BTreeSet<String>,
    /// Each with the joined name of its group.
    consumers: BTreeSet<(String, &'a str)>,
    label_bytes: usize,
}

impl State {
    /// Applies a command of an entry, in which `later` follow it.
    pub(super) fn command_among(
        &mut self,
        at: Position,
        (command, later): (&Command, &[Command]),
        admission: &mut Admission,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        if admission.members_left > 0 {
            admission.members_left -= 1;
            if let Some(refusal) = &admission.refusal {
                return Err(refusal.clone());
            }
            self.context.is_admitted = true;
            let answer = self.command(at, command, headers);
            self.context.is_admitted = false;
            return answer;
        }
        match command {
            Command::Together(together) if self.has(REFUSED_TOGETHER) => {
                let members = &later[..later.len().min(together.count as usize)];
                let judged = self.judge_members(together, members);
                *admission = Admission {
                    members_left: members.len(),
                    refusal: judged.clone().err(),
                };
                judged.map(|()| Outcome::Done)
            }
            _ => self.command(at, command, headers),
        }
    }

    fn judge_members(&mut self, command: &Together, members: &[Command]) -> Result<(), Rejection> {
        let namespace = command.namespace.as_str();
        let is_member = |member: &Command| namespace_of(member) == Some(namespace);
        let must = "cover only commands on lists and streams of the namespace";
        check(members.iter().all(is_member), "count", must)?;
        for member in members {
            let written = match member {
                Command::Push(push) => Some(&push.queue),
                Command::Pop(pop) => pop.to.as_ref().map(|to| &to.queue),
                Command::Expire(expire) => Some(&expire.queue),
                _ => None,
            };
            if let Some(name) = written {
                self.finish_expiry(namespace, name)?;
            }
        }
        let mut creations = Creations::default();
        for member in members {
            self.check_member(namespace, member, &mut creations)?;
        }
        self.check_creations(namespace, &creations)?;
        let mut rehearsal = Rehearsal::new(self, namespace);
        members.iter().for_each(|member| rehearsal.play(member));
        rehearsal.judge()
    }

    fn check_member<'a>(
        &self,
        namespace: &str,
        member: &'a Command,
        creations: &mut Creations<'a>,
    ) -> Result<(), Rejection> {
        let usable = |name: &str| self.usable(namespace, name);
        match member {
            Command::Push(push) => {
                let found = usable(&push.queue)?;
                check_publish(push, self.version())?;
                let create = push.create.as_ref();
                let is_needed = create.is_some() || !push.only_if_filled;
                match found {
                    Some(list) if is_needed && push.end.is_none() && list.is_empty_list() => {
                        if create.is_none() {
                            return Err(not_found(namespace, &push.queue));
                        } else if !self.is_disposable(list.id) {
                            self.find_stream(namespace, &push.queue)?;
                        }
                    }
                    None if is_needed => {
                        self.note_missing(namespace, &push.queue, create, creations)?;
                    }
                    _ => {}
                }
            }
            Command::Pop(pop) => {
                for name in &pop.queues {
                    usable(name)?;
                }
                if let Some(to) = &pop.to
                    && self.has_namespace(namespace)
                    && usable(&to.queue)?.is_none()
                {
                    let create = to.create.then(Labels::default);
                    self.note_missing(namespace, &to.queue, create.as_ref(), creations)?;
                }
            }
            Command::Expire(expire) => {
                let found = usable(&expire.queue)?;
                check_time(expire)?;
                found.map_or(Ok(()), Queue::check_may_expire)?;
            }
            Command::CreateGroup(create) => {
                let name = join_group(&create.stream, &create.group);
                if usable(&name)?.is_none() {
                    self.check_queue_name("group", &create.group)?;
                    creations.queues.insert(name);
                }
            }
            Command::AsConsumer(call) => {
                let name = join_group(&call.stream, &call.group);
                let known = usable(&name)?.and_then(|group| group.group.named(&call.consumer));
                if known.is_none() && call.action != ConsumerAction::Leave {
                    creations.consumers.insert((name, &call.consumer));
                }
            }
            Command::AcknowledgePending(ack) => _ = usable(&join_group(&ack.stream, &ack.group))?,
            Command::SeekGroup(seek) => {
                if let Some(group) = usable(&seek.name)?.filter(|queue| queue.is_group())
                    && let (true, Ok(to)) =
                        (seek.keeps_pending, self.offset_of(group.source, seek.to))
                {
                    group.kept_by_seek(to, &self.context)?;
                }
            }
            Command::TrimList(trim) => _ = usable(&trim.queue)?,
            _ => {}
        }
        Ok(())
    }

    /// The queue or group, if it exists. Fails for one that members cannot use.
    fn usable(&self, namespace: &str, name: &str) -> Result<Option<&Queue>, Rejection> {
        let id = self.find_queue(namespace, name).ok();
        let Some(queue) = id.and_then(|id| self.queues.get(&id)) else {
            return Ok(None);
        };
        queue.check_shared()?;
        queue.check_group_type(false)?;
        Ok(Some(&**queue))
    }

    fn note_missing(
        &self,
        namespace: &str,
        name: &str,
        create: Option<&Labels>,
        creations: &mut Creations<'_>,
    ) -> Result<(), Rejection> {
        self.find_namespace(namespace)?;
        if !creations.queues.contains(name) {
            let labels = create.ok_or_else(|| not_found(namespace, name))?;
            self.check_queue_name("queue", name)?;
            creations.queues.insert(name.into());
            creations.label_bytes += labels.weight();
        }
        Ok(())
    }

    fn check_creations(&self, namespace: &str, new: &Creations<'_>) -> Result<(), Rejection> {
        if let Some(others) = new.queues.len().checked_sub(1) {
            self.check_share(Cap::Queues, namespace, new.queues.len())?;
            self.check_queue_quota_after(namespace, others as u64)?;
        }
        self.check_share(Cap::LabelBytes, namespace, new.label_bytes)?;
        self.check_room_for_names(namespace, new.consumers.len())
    }
}

/// `None` for a command that cannot be a member.
fn namespace_of(command: &Command) -> Option<&str> {
    let namespace = match command {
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
    };
    Some(namespace)
}
