//! Each list is a double-ended queue, in the order of the log. What was confirmed is stored, once. A pop gets the outermost element, and
//! only a pop without an answer may lose one. A read shows the list as it was during its call. A `MULTI` takes effect as a whole.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use ticketrail_core::{End, MessageId};

use super::Violation;

/// The lists as the log makes them. Bodies are unique. A *moment* is the number of changes before it.
#[derive(Default)]
pub struct Lists {
    /// The list of each change, and its elements afterwards.
    changes: Vec<(String, VecDeque<Bytes>)>,
    /// The moment after each push.
    stored: BTreeMap<Bytes, usize>,
    /// What was popped or moved, which happens to an element once.
    popped: BTreeMap<MessageId, Bytes>,
    answered: BTreeSet<MessageId>,
    /// The elements that pops have asked for which have no answer, yet or ever.
    pub(crate) asked: usize,
}

impl Lists {
    /// The present moment.
    #[must_use]
    pub fn now(&self) -> usize {
        self.changes.len()
    }

    /// The log stores an element.
    ///
    /// # Errors
    /// It did so before.
    pub fn pushed(&mut self, list: &str, end: End, body: Bytes) -> Result<(), Violation> {
        self.arrived(list, end, body.clone());
        match self.stored.insert(body.clone(), self.changes.len()) {
            None => Ok(()),
            Some(_) => Err(format!("{body:?} is stored twice")),
        }
    }

    /// The log pops an element, or moves it.
    ///
    /// # Errors
    /// The list is empty.
    pub fn popped(
        &mut self,
        (list, end): (&str, End),
        id: MessageId,
        to: Option<(&str, End)>,
    ) -> Result<(), Violation> {
        let body = match end {
            End::Left => self.change(list).pop_front(),
            End::Right => self.change(list).pop_back(),
        };
        let body = body.ok_or_else(|| format!("message {id} is popped from the empty `{list}`"))?;
        self.popped.insert(id, body.clone());
        if let Some((list, end)) = to {
            self.arrived(list, end, body);
        }
        Ok(())
    }

    /// The log removes an element that was moved to this list.
    pub fn removed(&mut self, list: &str, id: MessageId) {
        let body = self.popped.get(&id).cloned();
        self.change(list).retain(|it| Some(it) != body.as_ref());
    }

    /// A client was told that its element is stored. Returns since when.
    ///
    /// # Errors
    /// It is not.
    pub fn confirmed(&self, body: &Bytes) -> Result<usize, Violation> {
        let moment = self.stored.get(body).copied();
        moment.ok_or_else(|| format!("{body:?} was confirmed, and the log does not have it"))
    }

    /// A pop of up to `asked` elements is answered, or refused.
    ///
    /// # Errors
    /// It got another element than the outermost, or one that another pop got. More are gone than pops can have taken.
    pub fn pop_answered(
        &mut self,
        asked: usize,
        got: &[(MessageId, Bytes)],
    ) -> Result<(), Violation> {
        self.asked -= asked;
        for (id, body) in got {
            if self.popped.get(id) != Some(body) || !self.answered.insert(*id) {
                return Err(format!("{body:?} is popped out of its order, or twice"));
            }
        }
        let (gone, open) = (self.popped.len() - self.answered.len(), self.asked);
        match gone <= open {
            true => Ok(()),
            false => Err(format!(
                "elements are lost: nobody got {gone}, and pops without an answer asked for {open}"
            )),
        }
    }

    /// A call that began at the moment `since` has read a whole list.
    ///
    /// # Errors
    /// The list was not so since then.
    pub fn read(&self, list: &str, since: usize, got: &[Bytes]) -> Result<(), Violation> {
        match (since..=self.now()).any(|moment| self.at(list, moment).iter().eq(got)) {
            true => Ok(()),
            false => Err(format!(
                "`{list}` is read as {got:?}, and is {:?}",
                self.at(list, self.now())
            )),
        }
    }

    fn at(&self, list: &str, moment: usize) -> VecDeque<Bytes> {
        let last = self.changes[..moment].iter().rfind(|it| it.0 == list);
        last.map(|it| it.1.clone()).unwrap_or_default()
    }

    fn change(&mut self, list: &str) -> &mut VecDeque<Bytes> {
        let now = self.now();
        let elements = self.at(list, now);
        self.changes.push((list.to_owned(), elements));
        &mut self.changes[now].1
    }

    fn arrived(&mut self, list: &str, end: End, body: Bytes) {
        match end {
            End::Left => self.change(list).push_front(body),
            End::Right => self.change(list).push_back(body),
        }
    }
}

/// Each `MULTI` removes a job and then pushes its result. These are the places in one entry at which either took effect.
///
/// # Errors
/// One is without the other.
pub fn multis_are_whole(removals: &[u32], results: &[u32]) -> Result<(), Violation> {
    match removals.iter().map(|it| it + 1).eq(results.iter().copied()) {
        true => Ok(()),
        false => Err(format!(
            "a MULTI is torn: commands {removals:?} remove jobs, and {results:?} push results"
        )),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const A: Bytes = Bytes::from_static(b"a");
    const B: Bytes = Bytes::from_static(b"b");

    #[test]
    fn a_wrong_push_pop_read_or_multi_is_told() {
        let (mut lists, id) = (Lists::default(), MessageId(1));
        assert!(lists.confirmed(&A).is_err());
        lists.pushed("l", End::Left, A).unwrap();
        lists.pushed("l", End::Left, B).unwrap();
        lists.read("l", 1, &[A]).unwrap();
        assert!(lists.read("l", 2, &[A]).is_err(), "stale");
        assert!(lists.read("l", 0, &[A, B]).is_err(), "out of order");
        lists.popped(("l", End::Right), id, None).unwrap();
        assert!(lists.pop_answered(0, &[]).is_err(), "lost");
        lists.asked = 1;
        lists.pop_answered(0, &[]).unwrap();
        assert!(lists.pop_answered(0, &[(id, B)]).is_err(), "wrong end");
        lists.pop_answered(1, &[(id, A)]).unwrap();
        assert!(lists.pop_answered(0, &[(id, A)]).is_err(), "popped twice");
        assert!(lists.pushed("l", End::Left, A).is_err(), "stored twice");
        multis_are_whole(&[1], &[2]).unwrap();
        assert!(multis_are_whole(&[1], &[]).is_err());
    }
}
