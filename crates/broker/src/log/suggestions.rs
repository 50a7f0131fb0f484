//! Errors for a queue, an exchange or a consumer group that does not exist. They suggest the name that may have been meant.
//!
//! An error mentions only names on which the user has the `watch` right. If the user is unknown, the rights of `anonymous` apply.

use std::sync::Mutex;
use std::time::Duration;

use ticketrail_core::{Rejection, State, UserId, join_group, split_group};
use ticketrail_hints::nearest_name;
use ticketrail_proto::error::{GROUPS_NAMED_MAX, Problem};
use tokio::time::Instant;

use super::Log;
use super::visibility::Visibility;
use crate::input::namespace::namespace_or_default;
use crate::runtime::lock;

/// The maximum names compared in each of a lookup's two scans: from the start of the namespace, and from the wanted name's first letter.
const NAMES_MAX: usize = 1_000;
/// How long a suggestion is cached, and how many lookups are made in that time: a producer may send a great many
/// messages to queues that are not there.
const ROUND: Duration = Duration::from_secs(1);
const LOOKS_MAX: usize = 10;

/// The kind of thing that a name belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Named {
    Queue,
    Exchange,
    /// A consumer group. It is looked up by the combined stream and group name, but the suggestion is the group name alone.
    Group,
}

/// A cache of recent suggestions.
#[derive(Debug, Default)]
pub(crate) struct Suggestions(Mutex<Round>);

#[derive(Debug, Default)]
struct Round {
    began: Option<Instant>,
    found: Vec<Found>,
}

#[derive(Debug)]
struct Found {
    /// The user that the lookup was for; `None` for all users from whom the namespace hides nothing.
    viewer: Option<UserId>,
    what: Named,
    namespace: String,
    wanted: String,
    nearest: Option<String>,
}

impl Suggestions {
    /// Returns the cached suggestion for `wanted`. On a cache miss it calls `look`, unless there were already `LOOKS_MAX` recent lookups.
    fn nearest(
        &self,
        viewer: Option<UserId>,
        what: Named,
        namespace: &str,
        wanted: &str,
        look: impl FnOnce() -> Option<String>,
    ) -> Option<String> {
        let mut round = lock(&self.0);
        if round.began.is_none_or(|began| began.elapsed() >= ROUND) {
            round.began = Some(Instant::now());
            round.found.clear();
        }
        let is_it = |found: &&Found| {
            (found.viewer, found.what) == (viewer, what)
                && found.wanted == wanted
                && found.namespace == namespace
        };
        if let Some(known) = round.found.iter().find(is_it) {
            return known.nearest.clone();
        }
        if round.found.len() >= LOOKS_MAX {
            return None;
        }
        drop(round);
        let nearest = look();
        lock(&self.0).found.push(Found {
            viewer,
            what,
            namespace: namespace.to_owned(),
            wanted: wanted.to_owned(),
            nearest: nearest.clone(),
        });
        nearest
    }
}

/// A placeholder for when a rejection's namespace is unknown. Only a permission for all namespaces matches it.
pub(crate) const ANY_NAMESPACE: &str = "*";

impl Log {
    /// Converts a rejection into a client error that mentions only names visible to `anonymous`.
    pub(crate) fn problem(&self, rejection: &Rejection) -> Problem {
        let visibility = self.replica.with_state(Visibility::of_anonymous);
        self.problem_in(&visibility, ANY_NAMESPACE, rejection)
    }

    /// Converts the rejection of one published message into a client error.
    pub(crate) fn refusal_for(
        &self,
        visibility: &Visibility,
        namespace: &str,
        rejection: &Rejection,
    ) -> Problem {
        match rejection {
            Rejection::Unroutable {
                exchange,
                routing_key,
            } if exchange.is_empty() && !routing_key.is_empty() => {
                let namespace = namespace_or_default(namespace);
                let nearest = self.nearest(visibility, Named::Queue, namespace, routing_key);
                Problem::unroutable(namespace, routing_key, nearest.as_deref())
            }
            other => self.problem_in(visibility, namespace, other),
        }
    }

    /// Converts the rejection of a command in `namespace` into a client error.
    pub(crate) fn problem_in(
        &self,
        visibility: &Visibility,
        namespace: &str,
        rejection: &Rejection,
    ) -> Problem {
        match rejection {
            Rejection::ExchangeNotFound {
                namespace,
                exchange,
            } => {
                let nearest = self.nearest(visibility, Named::Exchange, namespace, exchange);
                Problem::exchange_not_found(namespace, exchange, nearest.as_deref())
            }
            Rejection::GroupNotFound {
                namespace,
                stream,
                group,
            } => self.group_not_found(visibility, namespace, stream, group),
            Rejection::GroupRequired { namespace, stream } => {
                let with_groups = self.group_required(visibility, namespace, stream);
                with_groups.unwrap_or_else(|| Problem::from(rejection))
            }
            other => Problem::from(&without_hidden_names(visibility, namespace, other.clone())),
        }
    }

    /// The error that names what is missing: the group, its stream, the queue, or the namespace.
    pub(crate) fn not_found_for(
        &self,
        visibility: &Visibility,
        namespace: &str,
        name: &str,
    ) -> Problem {
        let namespace = namespace_or_default(namespace);
        let (queue, group) = split_group(name);
        let (has_namespace, is_stream) = self.replica.with_state(|state| {
            let is_stream = state
                .queue(namespace, queue)
                .map(|view| view.stream.is_some());
            (state.has_namespace(namespace), is_stream)
        });
        match (is_stream, group) {
            (Some(true), Some(group)) => self.group_not_found(visibility, namespace, queue, group),
            (Some(false), Some(_)) => Problem::not_a_stream(namespace, queue),
            _ if has_namespace => Problem::queue_not_found(namespace, queue),
            _ => Problem::namespace_not_found(namespace),
        }
    }

    /// The error for a name that cannot be consumed from: either it is a stream, which requires a group, or it does not exist.
    pub(crate) fn no_deliveries_for(
        &self,
        visibility: &Visibility,
        namespace: &str,
        name: &str,
    ) -> Problem {
        let namespace = namespace_or_default(namespace);
        let group_required = self.group_required(visibility, namespace, name);
        group_required.unwrap_or_else(|| self.not_found_for(visibility, namespace, name))
    }

    /// The error for consuming from a stream without naming a group; `None` if there is no such stream.
    fn group_required(
        &self,
        visibility: &Visibility,
        namespace: &str,
        stream: &str,
    ) -> Option<Problem> {
        let look = |state: &State| {
            let all = state.queue(namespace, stream)?.stream?.groups;
            let is_seen = |group: &&str| visibility.sees(namespace, &join_group(stream, group));
            let seen = || state.group_names(namespace, stream).filter(is_seen);
            let total = match visibility.sees_all(namespace) {
                true => all,
                false => seen().map(|_| 1).sum(),
            };
            let names = seen().take(GROUPS_NAMED_MAX);
            Some((names.map(str::to_owned).collect::<Vec<_>>(), total))
        };
        let (names, total) = self.replica.with_state(look)?;
        Some(Problem::group_required(namespace, stream, &names, total))
    }

    fn group_not_found(
        &self,
        visibility: &Visibility,
        namespace: &str,
        stream: &str,
        group: &str,
    ) -> Problem {
        let nearest = self.nearest(
            visibility,
            Named::Group,
            namespace,
            &join_group(stream, group),
        );
        Problem::group_not_found(namespace, stream, group, nearest.as_deref())
    }

    /// Suggests an existing name of this kind for one that does not exist.
    pub(crate) fn nearest(
        &self,
        visibility: &Visibility,
        what: Named,
        namespace: &str,
        wanted: &str,
    ) -> Option<String> {
        let viewer = (!visibility.sees_all(namespace)).then(|| visibility.user());
        let look = || self.look_for(visibility, what, namespace, wanted);
        let nearest = self
            .suggestions
            .nearest(viewer, what, namespace, wanted, look);
        // Check visibility again: the suggestion may have been cached before the user lost a right.
        nearest.filter(|name| match what {
            Named::Group => visibility.sees(namespace, &join_group(split_group(wanted).0, name)),
            Named::Queue | Named::Exchange => visibility.sees(namespace, name),
        })
    }

    fn look_for(
        &self,
        visibility: &Visibility,
        what: Named,
        namespace: &str,
        wanted: &str,
    ) -> Option<String> {
        let (stream, wanted) = match (what, split_group(wanted)) {
            (Named::Group, (stream, Some(group))) => (stream, group),
            _ => ("", wanted),
        };
        let letter: String = wanted.chars().take(1).collect();
        let mut names: Vec<String> = Vec::new();
        for after in [None, Some(letter.as_str())] {
            // Only copy the names here, and compare them later: no entry can be applied while the state is locked.
            self.replica.with_state(|state| match what {
                Named::Queue => {
                    let found = visibility
                        .queue_names(state, namespace, after)
                        .take(NAMES_MAX);
                    names.extend(found.map(str::to_owned));
                }
                Named::Group => {
                    let after = after.map(|after| join_group(stream, after));
                    let found = visibility.groups(state, namespace, Some(stream), after.as_deref());
                    let found = found
                        .take(NAMES_MAX)
                        .filter_map(|view| split_group(view.name).1);
                    names.extend(found.map(str::to_owned));
                }
                Named::Exchange => {
                    let found = visibility
                        .exchanges(state, namespace, after)
                        .take(NAMES_MAX);
                    names.extend(found.map(|exchange| exchange.name.to_owned()));
                }
            });
            if names.len() < NAMES_MAX {
                break; // These are all that there are.
            }
        }
        // The wanted name may have been created meanwhile, and must not be suggested for itself.
        let others = names.iter().filter(|name| *name != wanted);
        nearest_name(wanted, others.map(String::as_str)).map(str::to_owned)
    }
}

/// Redacts the names in a rejection that the user may not see, such as a queue behind an exchange, or other exchanges on the route.
fn without_hidden_names(
    visibility: &Visibility,
    namespace: &str,
    mut rejection: Rejection,
) -> Rejection {
    let names = match &mut rejection {
        Rejection::QueueFull { queue, .. }
        | Rejection::KeyRequired { stream: queue }
        | Rejection::TooManyKeys { queue, .. }
        | Rejection::TooManyDeduplicationIds { queue, .. } => std::slice::from_mut(queue),
        Rejection::ExchangeInUse { by: names, .. } | Rejection::RoutingCycle { through: names } => {
            names.as_mut_slice()
        }
        _ => &mut [],
    };
    for name in names {
        *name = visibility.shown(namespace, name);
    }
    rejection
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn what_was_found_is_remembered_a_moment_and_looks_are_bounded() {
        let suggestions = Suggestions::default();
        let mut looks = 0;
        let mut ask = |wanted: &str| {
            suggestions.nearest(None, Named::Queue, "default", wanted, || {
                looks += 1;
                Some(format!("{wanted}s"))
            })
        };
        for _ in 0..3 {
            assert_eq!(ask("order").as_deref(), Some("orders"));
        }
        let found = (0..2 * LOOKS_MAX).filter_map(|n| ask(&n.to_string()));
        assert_eq!(found.count(), LOOKS_MAX - 1);
        tokio::time::advance(ROUND).await;
        assert!(ask("99").is_some());
        assert_eq!(looks, LOOKS_MAX + 1);
    }
}
