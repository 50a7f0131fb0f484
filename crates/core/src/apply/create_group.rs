//! `CreateGroup`.

use alloc::boxed::Box;

use super::{Answer, check_name};
use crate::command::CreateGroup;
use crate::data::group_name::join_group;
use crate::data::id::{Fence, QueueId};
use crate::data::outcome::Outcome;
use crate::data::row::{CursorRow, QueueRow};
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn create_group(&mut self, command: &CreateGroup) -> Answer {
        check_name("stream", &command.stream)?;
        check_name("group", &command.group)?;
        self.check_group_settings(&command.stream, &command.settings)?;
        let (stream, source) = self.find_stream(&command.namespace, &command.stream)?;
        let name = join_group(&command.stream, &command.group);
        if let Ok(id) = self.find_queue(&command.namespace, &name) {
            return self.same_queue(id, &command.settings);
        }
        let position = self.offset_of(source, command.start)?;
        self.check_queue_count(&command.namespace)?;
        let cursor = CursorRow {
            stream,
            position,
            seen_end: position,
            cut_below: self.context.messages[source].first_offset,
            first_fence: Fence(0),
            seeking: None,
        };
        let (settings, created_at) = (command.settings.clone(), self.creation_time());
        let row = QueueRow {
            cursor: Some(cursor),
            ..QueueRow::new(&command.namespace, &name, settings, created_at)
        };
        let id = self.next_queue;
        self.next_queue = QueueId(id.0.saturating_add(1));
        let mut queue = Box::new(Queue::new(id, row, source));
        queue.note_use(&mut self.context);
        self.insert_queue(queue);
        self.context.touch(id);
        self.count_group(source);
        if let Some(namespace) = self.namespaces.get_unmarked(&command.namespace) {
            namespace.groups.insert(name, id);
        }
        Ok(Outcome::Queue {
            id,
            revision: 1,
            created: true,
        })
    }
}
