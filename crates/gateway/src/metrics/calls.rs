//! Calls and streams of clients, counted by method, status and reason.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_proto::error::{Problem, Reason};

/// The number of status codes. All protocols count calls by the codes of [`Reason::code`], 0 to 16.
const CODES: usize = 17;
const OK: usize = 0;
const CANCELLED: usize = 1;
/// The label for calls of methods that no protocol has listed.
const OTHER: &str = "other";

/// The counters of all client calls.
#[derive(Debug)]
pub struct Calls {
    /// The counters of each method, sorted by name, followed by [`OTHER`].
    methods: Vec<Method>,
    /// The number of refusals for each reason, in the order of [`Reason::ALL`].
    refusals: Vec<AtomicU64>,
    dropped: AtomicU64,
}

/// The place of a method's counters.
#[derive(Clone, Copy, Debug)]
pub struct KnownMethod(usize);

#[derive(Debug, Default)]
struct Method {
    /// The method's name, such as `PublisherService/Publish`.
    name: String,
    open: AtomicU64,
    ended: [AtomicU64; CODES],
}

impl Calls {
    /// Counters for the methods with these names.
    pub fn new(mut names: Vec<String>) -> Self {
        names.sort();
        names.dedup();
        names.push(OTHER.to_owned());
        let method = |name| Method {
            name,
            ..Method::default()
        };
        Self {
            methods: names.into_iter().map(method).collect(),
            refusals: Reason::ALL.iter().map(|_| AtomicU64::new(0)).collect(),
            dropped: AtomicU64::new(0),
        }
    }

    /// Records the start of a call of the method `name`.
    pub fn begin(self: &Arc<Self>, name: &str) -> OpenCall {
        self.begin_known(self.method(name))
    }

    /// Looks a method up, for a protocol that calls it for each message.
    pub fn method(&self, name: &str) -> KnownMethod {
        let listed = &self.methods[..self.methods.len() - 1];
        let found = listed.binary_search_by(|method| method.name.as_str().cmp(name));
        KnownMethod(found.unwrap_or(listed.len()))
    }

    /// Records the start of a call of a method that was looked up.
    pub fn begin_known(self: &Arc<Self>, KnownMethod(index): KnownMethod) -> OpenCall {
        self.methods[index].open.fetch_add(1, Ordering::Relaxed);
        OpenCall {
            calls: Arc::clone(self),
            index,
            code: CANCELLED,
        }
    }

    fn refused(&self, reason: Reason) {
        // The discriminant is a valid index, since `Reason::ALL` lists the variants in declaration order.
        if let Some(count) = self.refusals.get(reason as usize) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts messages for a missing queue whose protocol hides the refusal from the publisher. The state counts only those that it accepts.
    pub fn count_dropped(&self, messages: u64) {
        self.dropped.fetch_add(messages, Ordering::Relaxed);
    }

    /// The total of [`Self::count_dropped`].
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    /// For each method: its name (`PublisherService/Publish`), how many are open, and how many ended
    /// with each code.
    pub fn methods(&self) -> impl Iterator<Item = (&str, u64, [u64; CODES])> {
        self.methods.iter().map(|method| {
            let name = method.name.as_str();
            let ended = method.ended.each_ref();
            let ended = ended.map(|count| count.load(Ordering::Relaxed));
            (name, method.open.load(Ordering::Relaxed), ended)
        })
    }

    /// How often each reason was given.
    pub fn refusals(&self) -> impl Iterator<Item = (Reason, u64)> {
        let counts = self.refusals.iter();
        let counts = counts.map(|count| count.load(Ordering::Relaxed));
        Reason::ALL.iter().copied().zip(counts)
    }
}

/// Counts a call as open until it is dropped. A call that has no status by then counts as cancelled.
#[derive(Debug)]
pub struct OpenCall {
    calls: Arc<Calls>,
    index: usize,
    code: usize,
}

impl OpenCall {
    /// Ends the call, with the problem that refused it if there is one.
    pub fn end(mut self, refusal: Option<&Problem>) {
        let reason = refusal.map(Problem::reason);
        self.set_status(reason.map_or(OK, |reason| reason.code() as usize), reason);
    }

    /// Records the status of a call that stays open until its answer is written.
    #[inline]
    pub fn set_status(&mut self, code: usize, reason: Option<Reason>) {
        self.code = code;
        if let Some(reason) = reason {
            self.calls.refused(reason);
        }
    }
}

impl Drop for OpenCall {
    fn drop(&mut self) {
        let method = &self.calls.methods[self.index];
        method.open.fetch_sub(1, Ordering::Relaxed);
        if let Some(count) = method.ended.get(self.code) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_its_place() {
        for (place, reason) in Reason::ALL.iter().enumerate() {
            assert_eq!(*reason as usize, place);
        }
    }
}
