//! Tells the invariants of Redis's lists and stream what the committed log does.

use ticketrail_core::{Command, End, Offset, Outcome, Removal, State};
use ticketrail_proto::stored::{decode_bodies, decode_message};
use ticketrail_raft::AppliedEntry;

use super::clients::redis::{NAMESPACE, RESULTS};
use super::counts::Counts;
use super::invariants::{Lists, NamedConsumers, Violation, Writes, message_at, multis_are_whole};

/// The invariants. For those of lists, the stream is a list that is filled at its right end.
#[derive(Default)]
pub(crate) struct RedisRecord {
    pub(crate) lists: Lists,
    pub(crate) group: NamedConsumers,
}

impl RedisRecord {
    /// An entry is applied for the first time anywhere. No other clients push or pop.
    pub(crate) fn committed(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        (writes, counts): (&mut Writes, &mut Counts),
    ) -> Result<(), Violation> {
        let (mut removals, mut results) = (Vec::new(), Vec::new());
        let answered = applied.entry.commands.iter().zip(applied.outcomes);
        for (place, pair) in (0_u32..).zip(answered) {
            match pair {
                (Command::Push(c), Outcome::Pushed { .. }) => {
                    let bodies = decode_bodies(applied.payload.clone())
                        .map_err(|error| error.to_string())?;
                    for stored in (0..).map_while(|item| message_at(&bodies, place, item)) {
                        let message = decode_message(stored).map_err(|error| error.to_string())?;
                        self.lists
                            .pushed(&c.queue, c.end.unwrap_or(End::Right), message.body)?;
                    }
                    results.extend((c.queue == RESULTS).then_some(place));
                    // The outcome has no ids, and the check of the nodes' disks needs those of all messages that are still there.
                    let queues = state
                        .queues_in_order(None)
                        .filter(|it| it.namespace == NAMESPACE);
                    for new in queues.flat_map(|it| state.peek(it.id, None, Offset(0), usize::MAX))
                    {
                        if new.body.position.place == place
                            && writes.bytes_of(new.message_id).is_none()
                        {
                            let stored = message_at(&bodies, place, new.body.item);
                            writes.got_id(new.message_id, stored.ok_or("a push has no body")?)?;
                        }
                    }
                }
                (Command::Pop(c), Outcome::Popped { queue, messages }) => {
                    let from = (c.queues[*queue as usize].as_str(), c.end);
                    let to = c.to.as_ref().map(|to| (to.queue.as_str(), to.end));
                    for message in messages {
                        self.lists.popped(from, message.id, to)?;
                    }
                }
                (Command::RemoveMessages(c), Outcome::Removed { outcomes })
                    if c.namespace == NAMESPACE =>
                {
                    removals.push(place);
                    if outcomes[0] == Removal::Done {
                        self.lists.removed(&c.queue, c.messages[0].message);
                    }
                }
                _ => {}
            }
        }
        counts.multis += removals.len() as u64;
        multis_are_whole(&removals, &results)
    }
}
