//! The command that moves a part of a stream's index out of the memory.

use crate::data::id::QueueId;
use crate::data::pages::PageKey;

/// Replaces a range of a stream's runs, keys or pieces by one row, a *page*. The command's only body has that range. From version 5 on.
///
/// Readers get the same messages whether a range is in a page or not: whoever needs it reads it through the [`crate::PageSource`]. A page becomes rows again,
/// and its body dies, when one of its messages is freed or removed, when a cut ends in it, when its keys are loaded or unloaded, and at the
/// end of an entry that leaves a group with an unfinished message in it. So a restore of the state reads no page.
///
/// Answer: `Done`. Rejected with `InvalidField` for `page` unless the range is in memory as `checksum` says, has at most twice
/// [`crate::limits::PAGE_ITEMS`], and is not cut; and, for runs and keys, if a group has an unfinished message in it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PageIndex {
    /// The stream.
    pub stream: QueueId,
    /// What the page has, and where it begins.
    pub page: PageKey,
    /// Where it ends.
    pub end: u64,
    /// See [`crate::PageContents::checksum`].
    pub checksum: u64,
    /// The size of the body.
    pub bytes: u32,
}
