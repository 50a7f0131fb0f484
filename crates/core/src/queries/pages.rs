//! Finds the parts of streams' indexes that the leader should move into pages.

use crate::command::PageIndex;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::ROWS_PER_HOLD;
use crate::data::pages::{PageContents, PageKey, PageKind, PageRow};
use crate::messages::Messages;
use crate::state::State;

/// Where a search for pages goes on. The default is its beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PageCursor {
    stream: QueueId,
    page: PageKey,
}

/// One step of a search for pages.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageSearch {
    /// A page to propose. The caller sets `bytes`.
    pub found: Option<(PageIndex, PageContents)>,
    /// Where the search goes on.
    pub next: PageCursor,
}

impl State {
    /// Looks at one range that could be a page of `items` keys or pieces, or as many bytes of runs. Its messages must be in log entries before
    /// `before_index`. `None` at the end of the search.
    #[must_use]
    pub fn find_page(
        &self,
        from: PageCursor,
        items: usize,
        before_index: u64,
    ) -> Option<PageSearch> {
        let go_on = |stream, page| {
            let next = PageCursor { stream, page };
            Some(PageSearch { found: None, next })
        };
        let mut queues = self.queues.range(from.stream..).enumerate();
        // A compacted stream does not grow, and its pages would not last.
        let (stream, messages) = loop {
            let (looked, (id, queue)) = queues.next()?;
            match self
                .kept_by(*id)
                .filter(|it| it.kept() >= items as u64 && !queue.settings.compact)
            {
                Some(messages) => break (*id, messages),
                None if looked == ROWS_PER_HOLD => return go_on(*id, PageKey::default()),
                None => {}
            }
        };
        let from = if stream == from.stream {
            from.page
        } else {
            PageKey::default()
        };
        let (kind, old_end) = (
            from.kind,
            messages
                .runs
                .end_before_entry(before_index, messages.readable_end()),
        );
        let (page, end) = match next_range(messages, from, items, old_end) {
            Ok(range) => range,
            Err(Some(first)) => return go_on(stream, PageKey { kind, first }),
            Err(None) => {
                return match kind_after(kind, self.partition_count(stream)) {
                    Some(kind) => go_on(stream, PageKey { kind, first: 0 }),
                    None => go_on(QueueId(stream.0.checked_add(1)?), PageKey::default()),
                };
            }
        };
        // A group would bring the page back with its next message.
        let positions = self
            .groups_of(stream)
            .filter_map(|it| it.reads_from(&self.context.messages));
        let positions =
            positions.filter(|at| kind <= PageKind::Keys && (page.first..end).contains(&at.0));
        if let Some(used) = positions.chain(self.last_in_use(stream, page, end)).max() {
            return go_on(
                stream,
                PageKey {
                    kind,
                    first: used.0 + 1,
                },
            );
        }
        let found = messages.contents_of(page, end).map(|contents| {
            let (checksum, bytes) = (contents.checksum(), 0);
            (
                PageIndex {
                    stream,
                    page,
                    end,
                    checksum,
                    bytes,
                },
                contents,
            )
        });
        Some(PageSearch {
            found,
            ..go_on(stream, PageKey { kind, first: end })?
        })
    }

    /// The number of pages of all streams.
    #[must_use]
    pub fn page_count(&self) -> u64 {
        self.context.messages.live.pages
    }

    /// The rows of all pages.
    pub fn pages(&self) -> impl Iterator<Item = &PageRow> {
        let streams = self.queues.keys().filter_map(|id| self.kept_by(*id));
        streams.flat_map(|messages| messages.pages().rows.values().map(|row| &**row))
    }

    /// An offset in a range of runs or keys up to which a group has unfinished messages, if any group has one in that range.
    pub(crate) fn last_in_use(&self, stream: QueueId, page: PageKey, end: u64) -> Option<Offset> {
        let groups = self
            .groups_of(stream)
            .filter(|_| page.kind <= PageKind::Keys);
        let begun = groups.filter_map(|group| group.next_begun(Offset(page.first)));
        let begun = begun.filter(|(first, _)| first.0 < end);
        begun.map(|(first, count)| first.plus(count - 1)).max()
    }
}

/// The first range from `from` on with enough items, as its key and its end. If a page comes first, the error has the offset behind it.
fn next_range(
    messages: &Messages,
    from: PageKey,
    items: usize,
    old_end: Offset,
) -> Result<(PageKey, u64), Option<u64>> {
    let old_end = match from.kind {
        PageKind::Runs | PageKind::Keys => old_end.0,
        PageKind::Pieces(partition) => messages.chunks_end_before(partition, old_end),
    };
    let mut units = messages.units_from(from).peekable();
    let first = units.peek().ok_or(None)?.0.start;
    let (next_page, mut found) = (messages.pages().from(from.kind, first).next(), 0);
    for (unit, more) in units.take_while(|(unit, _)| unit.end <= old_end) {
        if next_page.is_some_and(|(start, _)| start < unit.end) {
            return Err(Some(unit.start.max(first + 1)));
        }
        found += more;
        if found >= items {
            return Ok((PageKey { first, ..from }, unit.end));
        }
    }
    Err(None)
}

fn kind_after(kind: PageKind, partitions: u32) -> Option<PageKind> {
    let partition = match kind {
        PageKind::Runs => return Some(PageKind::Keys),
        PageKind::Keys => 0,
        PageKind::Pieces(partition) => partition + 1,
    };
    (partition < partitions).then_some(PageKind::Pieces(partition))
}
