//! `NoteDeclaration`.

use super::Answer;
use crate::command::CreateQueue;
use crate::data::limits::DECLARATIONS_MAX;
use crate::data::outcome::Outcome;
use crate::state::State;

impl State {
    pub(super) fn note_declaration(&mut self, command: &CreateQueue) -> Answer {
        let id = self.find_queue(&command.namespace, &command.queue)?;
        if let Some((queue, _)) = self.change(id)
            && !queue.declarations.is_empty()
            && !queue.declarations.contains(&command.settings)
        {
            let mut declarations = queue.declarations.to_vec();
            if declarations.len() >= DECLARATIONS_MAX {
                declarations.remove(1);
            }
            declarations.push(command.settings.clone());
            queue.declarations = declarations.into();
        }
        Ok(Outcome::Done)
    }
}
