//! Reads the pages of streams' indexes for a state, and caches them.
//!
//! A read blocks with the state locked. That is bearable since pages never leave the local disk, and each serves thousands of messages.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use ticketrail_core::{Page, PageRef, PageSource};
use ticketrail_proto::stored::{decode_bodies, decode_page};

/// A page takes 50 to 200 KB.
const CACHED_PAGES_MAX: usize = 128;

type ReadEntry = Box<dyn Fn(u64) -> Result<Bytes, String> + Send + Sync>;

/// The source of a state's pages.
pub(crate) struct PageCache {
    read_entry: ReadEntry,
    /// Is called before the process ends because a page cannot be read.
    on_loss: Box<dyn Fn() + Send + Sync>,
    /// The most recently used first.
    cached: Mutex<VecDeque<(PageRef, Arc<Page>)>>,
    /// How many pages were not in the cache.
    pub(crate) reads: AtomicU64,
}

impl PageCache {
    pub(crate) fn new(
        read_entry: impl Fn(u64) -> Result<Bytes, String> + Send + Sync + 'static,
        on_loss: impl Fn() + Send + Sync + 'static,
    ) -> Arc<Self> {
        Arc::new(Self {
            read_entry: Box::new(read_entry),
            on_loss: Box::new(on_loss),
            cached: Mutex::default(),
            reads: AtomicU64::default(),
        })
    }

    #[cfg(test)]
    pub(crate) fn empty() -> Arc<Self> {
        Self::new(|_| Err("there is no log".to_owned()), || ())
    }
}

impl PageSource for PageCache {
    fn read(&self, wanted: &PageRef) -> Arc<Page> {
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let found = cached.iter().position(|(page, _)| page == wanted);
        let page = found.and_then(|at| cached.remove(at)).map(|(_, page)| page).unwrap_or_else(|| {
            self.reads.fetch_add(1, Ordering::Relaxed);
            match (self.read_entry)(wanted.index).and_then(|payload| page_in(payload, wanted)) {
                Ok(page) => Arc::new(page),
                // The caller may be a reader, who would take missing messages for a gap. A panic ends the process before any answer.
                Err(why) => {
                    (self.on_loss)();
                    panic!(
                        "the page of a stream's index in log entry {} cannot be read: {why}. At its next start this node takes its state \
                         from another; a cluster of one node must be restored",
                        wanted.index
                    )
                }
            }
        });
        cached.truncate(CACHED_PAGES_MAX - 1);
        cached.push_front((*wanted, Arc::clone(&page)));
        page
    }
}

/// Decodes and checks a page, given the payload of its entry.
pub(crate) fn page_in(payload: Bytes, page: &PageRef) -> Result<Page, String> {
    let bodies = decode_bodies(payload).map_err(|error| error.to_string())?;
    let body = bodies.get(page.place, 0).ok_or("the entry lacks it")?;
    let contents = decode_page(body.message).map_err(|error| error.to_string())?;
    Page::new(contents, page).ok_or_else(|| "its checksum is wrong".to_owned())
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn a_page_that_cannot_be_read_is_reported_and_gives_no_answer() {
        for entry in [Err("the disk fails".to_owned()), Ok(Bytes::new())] {
            let (lost, losses) = channel();
            let cache = PageCache::new(move |_| entry.clone(), move || lost.send(()).unwrap());
            let read = catch_unwind(AssertUnwindSafe(|| cache.read(&PageRef::default())));
            assert!(read.is_err());
            assert_eq!(losses.try_iter().count(), 1);
        }
    }
}
