//! Applies the `SeekGroup` command. The seek itself is carried out in the delivery pass that follows: see `queue/seek.rs`.

use super::Answer;
use crate::command::SeekGroup;
use crate::data::outcome::Outcome;
use crate::state::State;

impl State {
    pub(super) fn seek_group(&mut self, command: &SeekGroup) -> Answer {
        let (outcome, kept_below) = self.plan_seek(command)?;
        let id = self.find_queue(&command.namespace, &command.name)?;
        let Outcome::PositionMoved { offset, .. } = outcome else {
            return Ok(outcome);
        };
        if self
            .queues
            .get(&id)
            .is_some_and(|queue| queue.has_positions())
        {
            self.seek_positions(id, offset)?;
        } else if let Some((queue, context)) = self.change(id) {
            queue.begin_seek(offset, kept_below);
            queue.note_use(context);
        }
        self.list_group(id);
        Ok(outcome)
    }
}
