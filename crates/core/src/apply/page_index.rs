//! Applies [`PageIndex`].

use super::Answer;
use crate::command::PageIndex;
use crate::data::id::Position;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::pages::PageRef;
use crate::data::version::PAGED_INDEX;
use crate::state::State;

const OUT_OF_DATE: Rejection = Rejection::InvalidField {
    field: "page",
    must: "be a part of the stream's index that is in memory and not in use",
};

impl State {
    pub(super) fn page_index(&mut self, at: Position, command: &PageIndex) -> Answer {
        let &PageIndex {
            stream,
            page,
            end,
            checksum,
            bytes,
        } = command;
        let kept = self.queues.get(&stream).and_then(|queue| queue.kept);
        let kept = kept.filter(|_| self.has(PAGED_INDEX)).ok_or(OUT_OF_DATE)?;
        let contents = self.context.messages[kept].contents_of(page, end);
        let contents = contents.filter(|it| it.checksum() == checksum);
        let contents = contents.filter(|_| self.last_in_use(stream, page, end).is_none());
        let Position { index, place } = at;
        let stored = PageRef {
            index,
            place,
            bytes,
            checksum,
        };
        (self.context.messages).page_out(kept, page, end, &contents.ok_or(OUT_OF_DATE)?, stored);
        Ok(Outcome::Done)
    }
}
