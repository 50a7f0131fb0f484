//! Credit that each delivery uses up. The broker knows only a prefetch, which is then the rest of the credit plus what the client holds.

use crate::codec::Credit;

#[derive(Default)]
pub(super) struct Counted {
    total: u64,
    delivered: u64,
    pub(super) drain: Option<Drain>,
}

/// How far a drain has come.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Drain {
    /// The broker has not looked for messages since the client asked.
    Asked,
    /// It has, or does so with a command that is under way. What that grants is still to be delivered.
    Granted,
}

impl Counted {
    pub(super) fn set(&mut self, credit: Credit) {
        (self.total, self.drain) = (credit.total, credit.drains.then_some(Drain::Asked));
    }

    pub(super) fn left(&self) -> u32 {
        u32::try_from(self.total.saturating_sub(self.delivered)).unwrap_or(u32::MAX)
    }

    /// Uses up credit for some of these deliveries, and returns for how many.
    pub(super) fn take(&mut self, wanted: usize) -> usize {
        let taken = wanted.min(self.left() as usize);
        self.delivered += taken as u64;
        taken
    }

    pub(super) fn end_drain(&mut self) {
        (self.total, self.drain) = (self.delivered, None);
    }
}
