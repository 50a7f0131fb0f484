//! `Expire`. The tests are in `stories/lists.rs`.

use super::push::not_found;
use super::{Answer, check};
use crate::command::Expire;
use crate::data::limits::AGE_MS_MAX;
use crate::data::outcome::{Outcome, Rejection};
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn expire(&mut self, command: &Expire) -> Answer {
        check_time(command)?;
        self.finish_expiry(&command.namespace, &command.queue)?;
        let id = self.find_target(&command.namespace, &command.queue)?;
        let queue = self.queues.get(&id).filter(|queue| !queue.is_empty_list());
        let queue = queue.ok_or_else(|| not_found(&command.namespace, &command.queue))?;
        queue.check_may_expire()?;
        let new = command.after_ms.map(|ms| self.lease_now().plus_ms(ms));
        let changed = match queue.unused_at().filter(|_| queue.expires()) {
            None => command.when.unset,
            Some(old) if new.is_none_or(|new| new > old) => command.when.later,
            Some(_) => command.when.sooner,
        };
        if changed && let Some((queue, context)) = self.change(id) {
            queue.expire_at(new, context);
        }
        Ok(Outcome::ExpirySet { changed })
    }

    /// Deletes a queue whose time has come. Its timer may need many entries, and would take along what is pushed meanwhile.
    pub(super) fn finish_expiry(&mut self, namespace: &str, name: &str) -> Result<(), Rejection> {
        let id = self.namespaces.get(namespace);
        let id = id.and_then(|namespace| namespace.queues.get(name));
        let queue = id.and_then(|id| self.queues.get(id));
        let is_due = |at| at <= self.lease_now();
        if let Some(queue) = queue.filter(|it| it.expires() && it.unused_at().is_some_and(is_due)) {
            let id = queue.id;
            let is_last = self.delete_part_of_queue(id).is_none();
            check(is_last, "queue", "have finished expiring; try again")?;
            self.remove_with_all(id);
        }
        Ok(())
    }
}

impl Queue {
    pub(super) fn check_may_expire(&self) -> Result<(), Rejection> {
        let may_expire = self.is_stream() || self.entrance().is_some() && !self.is_abandoned();
        check(may_expire, "queue", "be a list or a stream")
    }
}

pub(super) fn check_time(command: &Expire) -> Result<(), Rejection> {
    let is_near = command.after_ms.unwrap_or(0) <= AGE_MS_MAX;
    check(is_near, "after_ms", "be 0 ms to 100 years")
}
