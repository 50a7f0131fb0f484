//! The remaining work of a search. It is stored entirely in the page token, so any node can continue the search.
//!
//! Queues enter a bounded candidate list in id order, and the smallest *listed* queue is searched next. So large queues stay on the list
//! while small ones pass through it. Each queue is searched once, even if its size changes between calls.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use ticketrail_core::{Offset, QueueId, QueueView, State};

/// The maximum number of queues on the cursor's candidate list.
const LISTED_MAX: usize = 256;
/// How many queues are examined per lock of the state.
const LOOK_QUEUES: usize = 128;

/// The queues and offsets that remain to be searched. As text, it is a part of a page token.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchCursor {
    /// The queue that is being searched.
    pub(super) current: Option<Rest>,
    /// The candidate queues as (message count, id), smallest first. A page token stores only the ids; [`Self::measure`] restores the counts.
    listed: BTreeSet<(u64, QueueId)>,
    /// The queues that are not on the candidate list yet; `None` if there are no more.
    unlisted: Option<Unlisted>,
}

/// The unsearched part of a queue. Messages that arrive after the queue's search began are left out, so that the search terminates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Rest {
    pub(super) queue: QueueId,
    pub(super) from: Offset,
    pub(super) end: Offset,
    /// The approximate number of messages left to search.
    pub(super) messages: u64,
}

/// The queues with ids above `after`. Their queue and message totals were counted when the search began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Unlisted {
    after: QueueId,
    queues: u64,
    messages: u64,
}

impl Rest {
    /// Advances to a later offset of the same run. Returns the number of messages in between.
    pub(super) fn skip_to(&mut self, to: Offset) -> u64 {
        let skipped = to.0.saturating_sub(self.from.0);
        (self.from, self.messages) = (to, self.messages.saturating_sub(skipped));
        skipped
    }
}

impl Unlisted {
    /// Adds the next batch of queues in the search's scope to the totals. Returns `false` once all are counted.
    pub(super) fn count(
        &mut self,
        state: &State,
        is_asked: impl Fn(&QueueView<'_>) -> bool,
    ) -> bool {
        let mut looked = 0;
        for view in state.queues_in_order(Some(self.after)).take(LOOK_QUEUES) {
            (self.after, looked) = (view.id, looked + 1);
            if messages(&view) > 0 && is_asked(&view) {
                self.queues += 1;
                self.messages = self.messages.saturating_add(messages(&view));
            }
        }
        looked == LOOK_QUEUES
    }
}

impl SearchCursor {
    /// A cursor for one whole queue.
    pub(super) fn of_queue(view: &QueueView<'_>) -> Self {
        Self {
            listed: BTreeSet::from([(messages(view), view.id)]),
            ..Self::default()
        }
    }

    /// A cursor for all queues that were counted.
    pub(super) fn of_all(counted: Unlisted) -> Self {
        let after = QueueId(0);
        Self {
            unlisted: Some(Unlisted { after, ..counted }),
            ..Self::default()
        }
    }

    /// Looks up the sizes of the listed queues. Drops the queues that are gone or not `is_asked`, since a token comes from the client.
    pub(super) fn measure(&mut self, state: &State, is_asked: impl Fn(&QueueView<'_>) -> bool) {
        let view = |id| state.queue_by_id(id).filter(&is_asked);
        let views = self.listed.iter().filter_map(|(_, id)| view(*id));
        self.listed = views.map(|view| (messages(&view), view.id)).collect();
        self.current = self.current.filter(|rest| view(rest.queue).is_some());
    }

    /// Does a bounded step towards choosing the next queue: lists more candidates, or else makes the smallest candidate current.
    pub(super) fn advance(&mut self, state: &State, is_asked: impl Fn(&QueueView<'_>) -> bool) {
        if self.listed.len() < LISTED_MAX
            && let Some(unlisted) = self.unlisted
        {
            self.unlisted = self.list(unlisted, state, is_asked);
            return;
        }
        let next = self.listed.pop_first();
        let view = next.and_then(|(_, id)| state.queue_by_id(id));
        self.current = view.map(|view| Rest {
            queue: view.id,
            from: Offset(0),
            end: view.next_offset,
            messages: messages(&view),
        });
    }

    pub(super) fn is_done(&self) -> bool {
        self.current.is_none() && self.listed.is_empty() && self.unlisted.is_none()
    }

    /// About how many messages are left.
    #[must_use]
    pub fn messages(&self) -> u64 {
        let listed = self.listed.iter().map(|(messages, _)| *messages);
        let current = self.current.map(|rest| rest.messages);
        let unlisted = self.unlisted.map(|unlisted| unlisted.messages);
        let all = listed.chain(current).chain(unlisted);
        all.fold(0, u64::saturating_add)
    }

    /// The number of non-empty queues left to search.
    #[must_use]
    pub fn queues(&self) -> u64 {
        let unlisted = self.unlisted.map_or(0, |unlisted| unlisted.queues);
        unlisted.saturating_add(self.listed.len() as u64 + u64::from(self.current.is_some()))
    }

    fn list(
        &mut self,
        mut rest: Unlisted,
        state: &State,
        is_asked: impl Fn(&QueueView<'_>) -> bool,
    ) -> Option<Unlisted> {
        let mut views = state.queues_in_order(Some(rest.after));
        for _ in 0..LOOK_QUEUES {
            let view = views.next()?;
            rest.after = view.id;
            if messages(&view) > 0 && is_asked(&view) {
                rest.queues = rest.queues.saturating_sub(1);
                rest.messages = rest.messages.saturating_sub(messages(&view));
                self.listed.insert((messages(&view), view.id));
                if self.listed.len() >= LISTED_MAX {
                    break;
                }
            }
        }
        Some(rest)
    }
}

/// The number of messages to search in a queue. 0 for a consumer group, since its messages are searched once, in its stream.
fn messages(view: &QueueView<'_>) -> u64 {
    match (view.stream, view.group) {
        (Some(stream), _) => stream.kept(),
        (_, Some(_)) => 0,
        (None, None) => view.ready + view.delayed + view.in_flight + view.parked,
    }
}

/// Formats the cursor as `current:unlisted:listed`, each a list of numbers, such as `7.100.900.800:12.3.5000:9.11`.
impl fmt::Display for SearchCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fn dotted(numbers: impl Iterator<Item = u64>) -> String {
            let numbers: Vec<_> = numbers.map(|number| number.to_string()).collect();
            numbers.join(".")
        }
        let current = self.current.iter();
        let current = current.flat_map(|at| [at.queue.0, at.from.0, at.end.0, at.messages]);
        let unlisted = self.unlisted.iter();
        let unlisted = unlisted.flat_map(|rest| [rest.after.0, rest.queues, rest.messages]);
        let listed = dotted(self.listed.iter().map(|(_, id)| id.0));
        write!(f, "{}:{}:{listed}", dotted(current), dotted(unlisted))
    }
}

impl FromStr for SearchCursor {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        let mut lists = text.splitn(3, ':');
        let mut numbers = || -> Result<Vec<u64>, ()> {
            let numbers = lists.next().ok_or(())?.split_terminator('.');
            let numbers = numbers.take(LISTED_MAX + 1);
            numbers.map(|number| number.parse().map_err(drop)).collect()
        };
        let current = match numbers()?[..] {
            [] => None,
            [queue, from, end, messages] => Some(Rest {
                queue: QueueId(queue),
                from: Offset(from),
                end: Offset(end),
                messages,
            }),
            _ => return Err(()),
        };
        let unlisted = match numbers()?[..] {
            [] => None,
            [after, queues, messages] => Some(Unlisted {
                after: QueueId(after),
                queues,
                messages,
            }),
            _ => return Err(()),
        };
        let listed = numbers()?;
        if listed.len() > LISTED_MAX {
            return Err(());
        }
        Ok(Self {
            current,
            listed: listed.into_iter().map(|id| (0, QueueId(id))).collect(),
            unlisted,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_comes_back_from_its_text_and_nothing_else_is_one() {
        for text in [
            "7.100.900.800:12.3.5000:9.11",
            "::4",
            "1.2.3.4::",
            ":0.0.0:",
        ] {
            let cursor: SearchCursor = text.parse().unwrap();
            assert_eq!(cursor.to_string(), text);
        }
        let cursor: SearchCursor = "7.100.900.800:12.3.5000:9.11".parse().unwrap();
        assert_eq!((cursor.queues(), cursor.messages()), (6, 5_800));
        let too_many = format!("::{}", "1.".repeat(LISTED_MAX + 1));
        for text in ["", ":", "1::", ":1:", "::x", "::1..2", "::1:", &too_many] {
            assert_eq!(text.parse::<SearchCursor>(), Err(()), "{text}");
        }
    }
}
