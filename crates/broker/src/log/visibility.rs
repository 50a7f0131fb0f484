//! What one user may see. Lists, suggestions and errors are filtered by it.

use std::sync::Arc;

use ticketrail_core::view::ExchangeView;
use ticketrail_core::{
    Binding, Destination, QueueView, Right, ScheduleName, ScheduleRow, State, UserId, UserRow,
    pattern_matches, split_group,
};

use crate::input::namespace::namespace_or_default;

/// The placeholder for a name or text that the user may not see.
pub(crate) const NOT_SHOWN: &str = "(not shown)";

/// A snapshot of a user's rights. Its methods take no lock, so they may be called while the state is locked.
///
/// A `name` argument is the name of a queue or an exchange, or a group's combined stream and group name.
#[derive(Clone, Debug)]
pub(crate) struct Visibility(Arc<UserRow>);

impl Visibility {
    pub(crate) fn of(user: Arc<UserRow>) -> Self {
        Self(user)
    }

    /// The visibility of the user `anonymous`: what anybody can see without logging in.
    pub(crate) fn of_anonymous(state: &State) -> Self {
        let row = state.user_by_id(UserId::ANONYMOUS).cloned();
        Self(row.unwrap_or_else(|| Arc::new(UserRow::anonymous())))
    }

    pub(crate) fn user(&self) -> UserId {
        self.0.id
    }

    /// Whether the user has a right on a name.
    pub(crate) fn may(&self, right: Right, namespace: &str, name: &str) -> bool {
        let (name, group) = split_group(name);
        let namespace = namespace_or_default(namespace);
        self.0
            .may(right, namespace, name, group.unwrap_or_default())
    }

    /// Whether the user may know that a name exists.
    pub(crate) fn sees(&self, namespace: &str, name: &str) -> bool {
        self.may(Right::Watch, namespace, name)
    }

    /// Whether the user has any right in a namespace.
    pub(crate) fn sees_namespace(&self, namespace: &str) -> bool {
        self.0
            .may_somewhere(Right::Watch, namespace_or_default(namespace))
    }

    /// Whether nothing in a namespace is hidden from the user.
    pub(crate) fn sees_all(&self, namespace: &str) -> bool {
        self.0
            .may_everywhere(Right::Watch, namespace_or_default(namespace))
    }

    /// Whether the user may see a binding. That requires seeing both its source and its destination, since it reveals their names.
    pub(crate) fn sees_binding(&self, namespace: &str, binding: &Binding) -> bool {
        self.sees(namespace, &binding.exchange) && self.sees(namespace, name_of(&binding.to))
    }

    /// Returns `name` if the user may see it, otherwise [`NOT_SHOWN`].
    pub(crate) fn shown(&self, namespace: &str, name: &str) -> String {
        match self.sees(namespace, name) {
            true => name.to_owned(),
            false => NOT_SHOWN.to_owned(),
        }
    }

    /// Like [`State::queues`], but only those visible to the user. Hidden queues are skipped without being scanned.
    pub(crate) fn queues<'a>(
        &'a self,
        state: &'a State,
        namespace: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = QueueView<'a>> {
        let one = move |name| state.queue(namespace, name);
        let one = move |name| one(name).filter(|view| view.group.is_none());
        let from = move |after| state.queues(namespace, after);
        self.walk(namespace, after, one, from, |view| view.name)
    }

    /// The names of the queues visible to the user. Much cheaper than [`Self::queues`].
    pub(crate) fn queue_names<'a>(
        &'a self,
        state: &'a State,
        namespace: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = &'a str> {
        let one = move |name| state.queue(namespace, name).map(|view| view.name);
        let from = move |after| state.queue_names(namespace, after);
        self.walk(namespace, after, one, from, |name| *name)
    }

    /// Those of [`State::exchanges`] that the user sees.
    pub(crate) fn exchanges<'a>(
        &'a self,
        state: &'a State,
        namespace: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = ExchangeView<'a>> {
        let one = move |name| state.exchange(namespace, name);
        let from = move |after| state.exchanges(namespace, after);
        let matching = self.walk(namespace, after, one, from, |view| view.name);
        // A placeholder has the permissions of its queue, whatever matches its own name.
        matching.filter(move |view| self.sees(namespace, view.name))
    }

    /// Those of [`State::schedules`] that the user sees, with their names.
    pub(crate) fn schedules<'a>(
        &'a self,
        state: &'a State,
        namespace: &'a str,
        after: Option<&'a str>,
    ) -> impl Iterator<Item = (&'a str, &'a ScheduleRow)> {
        let one = move |name| {
            Some((
                name,
                state.schedule(&ScheduleName::new(namespace, name)).ok()?,
            ))
        };
        let from = move |after: Option<&'a str>| {
            let rest = state.schedules(namespace, after.unwrap_or_default());
            rest.map(|(schedule, row)| (&*schedule.name, row))
        };
        self.walk(namespace, after, one, from, |(name, _)| *name)
    }

    /// Those of [`State::groups`] that the user sees.
    pub(crate) fn groups<'a>(
        &'a self,
        state: &'a State,
        namespace: &'a str,
        stream: Option<&'a str>,
        after: Option<&'a str>,
    ) -> Box<dyn Iterator<Item = QueueView<'a>> + 'a> {
        let is_seen = move |view: &QueueView<'a>| self.sees(namespace, view.name);
        if stream.is_some() || self.sees_all(namespace) {
            return Box::new(state.groups(namespace, stream, after).filter(is_seen));
        }
        // Iterate over the visible streams only, to avoid scanning the groups of other users' streams.
        let begun = after.map(|after| split_group(after).0);
        let rest = begun.into_iter();
        let rest = rest.flat_map(move |stream| state.groups(namespace, Some(stream), after));
        let later = self.queue_names(state, namespace, begun);
        let later = later.flat_map(move |stream| state.groups(namespace, Some(stream), None));
        Box::new(rest.chain(later).filter(is_seen))
    }

    /// Iterates over the items of a name-sorted list that match the user's `watch` patterns.
    /// `one` looks up an item by name, and `from` iterates over the items after a name.
    fn walk<'a, T: 'a, I: Iterator<Item = T> + 'a>(
        &'a self,
        namespace: &'a str,
        after: Option<&'a str>,
        one: impl Fn(&'a str) -> Option<T> + 'a,
        from: impl Fn(Option<&'a str>) -> I + 'a,
        name: fn(&T) -> &'a str,
    ) -> impl Iterator<Item = T> + 'a {
        let permissions = self.0.permissions.iter();
        let permissions = permissions.filter(|given| given.right.includes(Right::Watch));
        let here = permissions.filter(|given| pattern_matches(&given.namespace, namespace));
        let spans = spans(here.map(|given| given.name.as_str()));
        spans.into_iter().flat_map(move |span| {
            let first = one(span.stem).filter(|_| after < Some(span.stem));
            let longer = (!span.is_exact).then(|| from(after.max(Some(span.stem))));
            let longer = longer.into_iter().flatten();
            let longer = longer.take_while(move |item| name(item).starts_with(span.stem));
            first.into_iter().chain(longer)
        })
    }
}

/// The queue or exchange that a binding leads to.
pub(crate) fn name_of(to: &Destination) -> &str {
    match to {
        Destination::Queue(name) | Destination::Exchange(name) => name,
    }
}

/// The range of names that a pattern matches: exactly `stem`, or every name with that prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Span<'a> {
    stem: &'a str,
    is_exact: bool,
}

/// Converts patterns into sorted, non-overlapping spans that match the same names.
fn spans<'a>(patterns: impl Iterator<Item = &'a str>) -> Vec<Span<'a>> {
    let span = |pattern: &'a str| Span {
        stem: pattern.strip_suffix('*').unwrap_or(pattern),
        is_exact: !pattern.ends_with('*'),
    };
    let mut spans: Vec<Span<'a>> = patterns.map(span).collect();
    spans.sort_unstable();
    spans.dedup_by(|later, kept| match kept.is_exact {
        true => later == kept,
        false => later.stem.starts_with(kept.stem),
    });
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_that_overlap_give_each_name_once_and_in_order() {
        let stems = |patterns: &[&'static str]| -> Vec<(&'static str, bool)> {
            let found = spans(patterns.iter().copied()).into_iter();
            found.map(|span| (span.stem, span.is_exact)).collect()
        };
        let patterns = ["orders", "mail", "orders.eu*", "orders*", "mail", "mails*"];
        let wanted = [("mail", true), ("mails", false), ("orders", false)];
        assert_eq!(stems(&patterns), wanted);
        assert_eq!(stems(&["orders", "*", "a*"]), [("", false)]);
    }
}
