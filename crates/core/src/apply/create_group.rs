//! `CreateGroup`.

use alloc::boxed::Box;

use super::Answer;
use crate::command::CreateGroup;
use crate::data::group_name::join_group;
use crate::data::id::QueueId;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{CursorRow, QueueRow};
use crate::data::settings::QueueSettings;
use crate::messages::store::Source;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn create_group(&mut self, command: &CreateGroup) -> Answer {
        self.check_queue_name("stream", &command.stream)?;
        self.check_queue_name("group", &command.group)?;
        self.check_group_settings(&command.stream, &command.settings)?;
        let (stream, source) = self.find_stream(&command.namespace, &command.stream)?;
        let name = join_group(&command.stream, &command.group);
        if let Ok(id) = self.find_queue(&command.namespace, &name) {
            return self.same_queue(self.of_group_type(id, false)?, &command.settings);
        }
        let position = self.offset_of(source, command.start)?;
        let cursor = CursorRow {
            stream,
            position,
            seen_end: position,
            seen_aborted: self.context.messages[source].aborted_readable(),
            cut_below: self.context.messages[source].first_offset,
            ..CursorRow::default()
        };
        let id = self.add_group(
            &command.namespace,
            &name,
            command.settings.clone(),
            cursor,
            source,
        )?;
        if let Some(group) = self.queues.get_mut(&id) {
            group.leave_out_gaps(position, &self.context.messages);
        }
        self.follow_policy(id);
        Ok(Outcome::Queue {
            id,
            revision: 1,
            created: true,
        })
    }

    /// Adds a group under its joined name, unless there are too many queues.
    pub(super) fn add_group(
        &mut self,
        namespace: &str,
        name: &str,
        settings: QueueSettings,
        cursor: CursorRow,
        source: Source,
    ) -> Result<QueueId, Rejection> {
        self.check_queue_count(namespace)?;
        let row = QueueRow {
            cursor: Some(cursor),
            ..QueueRow::new(namespace, name, settings, self.creation_time())
        };
        let id = self.next_queue;
        self.next_queue = QueueId(id.0.saturating_add(1));
        let mut queue = Box::new(Queue::new(id, row, source));
        queue.note_use(&mut self.context);
        if let Some(namespace) = self.namespaces.get_unmarked(namespace) {
            namespace.index(&queue);
        }
        self.insert_queue(queue);
        self.context.touch(id);
        self.count_group(source);
        Ok(id)
    }
}
