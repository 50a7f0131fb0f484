//! The calls that read namespaces, queues, groups and exchanges, limited to those that the caller may watch.
//!
//! The reads are linearizable, except for the `known_*` methods. These read the local state without waiting, and so are only guaranteed
//! to see the changes that this node has confirmed.

use ticketrail_core::{QueueView, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::describe;
use super::describe_positions::add_positions;
use super::pages::{Page, page};
use crate::broker::authorized::AuthorizedBroker;
use crate::input::names::{GroupRef, Name, Namespace, QueueRef};
use crate::input::valid::PageSize;
use crate::log::visibility::Visibility;

impl AuthorizedBroker {
    /// A namespace.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; no leader in time.
    pub async fn namespace(
        &self,
        Namespace(name): Namespace<'_>,
        deadline: Instant,
    ) -> Result<v1::Namespace, Problem> {
        let look = |state: &State, _: &Visibility| describe::namespace(state, name);
        Ok(self.read_namespace(name, deadline, look).await?.whole())
    }

    pub(super) fn known_namespace(&self, name: &str) -> v1::Namespace {
        let look = |state: &State| describe::namespace(state, name);
        self.replica().with_state(look).whole()
    }

    /// The namespaces in which the caller has any right.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn namespaces(
        &self,
        after: Option<&str>,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Page<v1::Namespace>, Problem> {
        let read = self.read_seen(deadline, |state, visibility| {
            let rest = state.namespaces().filter(|name| Some(*name) > after);
            let seen = rest.filter(|name| visibility.sees_namespace(name));
            let found = seen.map(|name| describe::namespace(state, name));
            found.take(size.get() + 1).collect()
        });
        Ok(page(read.await?, size, ""))
    }

    /// Like [`Self::namespaces`], with the bare names of those that other shards own.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn namespaces_of_all_shards(
        &self,
        after: Option<&str>,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Page<v1::Namespace>, Problem> {
        if !self.broker().has_shards() {
            return self.namespaces(after, size, deadline).await;
        }
        self.log().read_barrier(deadline).await?;
        // While `main` is away, this shard still lists what it knows.
        let _ = self.broker().access().catch_up_within(deadline).await;
        let visibility = self.visibility();
        let found = self.replica().with_state(|state| {
            let mut names = Vec::from_iter(state.placements().map(|(name, _)| name));
            names.retain(|name| Some(*name) > after && visibility.sees_namespace(name));
            names.sort_unstable();
            let names = names.into_iter().take(size.get() + 1);
            names.map(|name| describe::namespace(state, name)).collect()
        });
        Ok(page(found, size, ""))
    }

    /// A queue or a stream.
    ///
    /// # Errors
    /// The caller may not watch it; it does not exist; no leader in time.
    pub async fn queue(&self, name: Name<'_>, deadline: Instant) -> Result<v1::Queue, Problem> {
        let found = self.watch(name.into(), deadline, describe::queue_in_detail);
        Ok(found.await?.whole())
    }

    /// Reads a queue or a stream, without its consumers, from this node's local state.
    ///
    /// # Errors
    /// It does not exist, or the caller may not watch it.
    pub fn known_queue(&self, name: Name<'_>) -> Result<v1::Queue, Problem> {
        let found = self.known(name.into(), |state, _, view| describe::queue(state, view));
        Ok(found?.whole())
    }

    /// The counts of a queue or a group.
    ///
    /// # Errors
    /// The caller may not watch it; it does not exist; no leader in time.
    pub async fn queue_stats(
        &self,
        queue: QueueRef<'_>,
        deadline: Instant,
    ) -> Result<v1::QueueStats, Problem> {
        let found = self.watch(queue, deadline, |state, _, view| {
            describe::stats(state, view, self.log().wall_now())
        });
        found.await
    }

    /// The queues and streams of a namespace, with the labels whose keys begin with `label_prefix`.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; no leader in time.
    pub async fn queues(
        &self,
        Namespace(namespace): Namespace<'_>,
        after: Option<&str>,
        size: PageSize,
        with_stats: bool,
        label_prefix: &str,
        deadline: Instant,
    ) -> Result<Page<v1::Queue>, Problem> {
        let read = self.read_namespace(namespace, deadline, |state, visibility| {
            let now = self.log().wall_now();
            let show = |view: QueueView<'_>| {
                let mut found = describe::queue_in_detail(state, visibility, view);
                found.0.stats = with_stats.then(|| describe::stats(state, view, now));
                found
            };
            let rest = visibility.queues(state, namespace, after);
            rest.take(size.get() + 1).map(show).collect()
        });
        Ok(page(read.await?, size, label_prefix))
    }

    /// A consumer group.
    ///
    /// # Errors
    /// The caller may not watch it; it does not exist; no leader in time.
    pub async fn group(
        &self,
        group: GroupRef<'_>,
        deadline: Instant,
    ) -> Result<v1::Group, Problem> {
        let found = self.watch(group.into(), deadline, |state, visibility, view| {
            let mut group = describe::group(state, visibility, view, self.log().wall_now());
            if group.has_positions {
                add_positions(state, view.id, &mut group);
            }
            group
        });
        found.await
    }

    /// Reads a consumer group from this node's local state.
    ///
    /// # Errors
    /// It does not exist, or the caller may not watch it.
    pub fn known_group(&self, group: GroupRef<'_>) -> Result<v1::Group, Problem> {
        self.known(group.into(), |state, visibility, view| {
            describe::group(state, visibility, view, self.log().wall_now())
        })
    }

    /// A page of the groups of a namespace or of one of its streams, and the first group of the next page.
    ///
    /// # Errors
    /// The caller may not watch the namespace or stream; it does not exist; no leader in time.
    pub async fn groups(
        &self,
        Namespace(namespace): Namespace<'_>,
        stream: Option<Name<'_>>,
        after: Option<GroupRef<'_>>,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Vec<v1::Group>, Problem> {
        let stream = stream.map(|stream| stream.parts().1);
        let after = after.map(|after| after.0.joined());
        let show = |state: &State, visibility: &Visibility| {
            let now = self.log().wall_now();
            let rest = visibility.groups(state, namespace, stream, after.as_deref());
            let rest = rest.map(|view| describe::group(state, visibility, view, now));
            rest.take(size.get() + 1).collect()
        };
        let Some(stream) = stream else {
            return self.read_namespace(namespace, deadline, show).await;
        };
        self.require(Right::Watch, namespace, stream).await?;
        self.log().read_barrier(deadline).await?;
        let visibility = self.visibility();
        self.with_stream(namespace, stream, |found| {
            Ok(show(found.state, &visibility))
        })
    }

    /// An exchange.
    ///
    /// # Errors
    /// The caller may not watch it; it does not exist; no leader in time.
    pub async fn exchange(
        &self,
        name: Name<'_>,
        deadline: Instant,
    ) -> Result<v1::Exchange, Problem> {
        let (namespace, exchange) = name.parts();
        self.require(Right::Watch, namespace, exchange).await?;
        let find = |state: &State| state.find_exchange(namespace, exchange).map(drop);
        let found = self.broker().read(deadline, find).await?;
        found.map_err(|rejection| self.problem_in(namespace, &rejection))?;
        self.known_exchange(name)
    }

    /// Reads an exchange from this node's local state.
    ///
    /// # Errors
    /// It does not exist, or the caller may not watch it.
    pub fn known_exchange(&self, name: Name<'_>) -> Result<v1::Exchange, Problem> {
        let (namespace, name) = name.parts();
        let is_visible = self.visibility().sees(namespace, name);
        let found = self.replica().with_state(|state| {
            let view = state.exchange(namespace, name).filter(|_| is_visible)?;
            Some(describe::exchange(state, namespace, view))
        });
        let found = found.ok_or_else(|| Problem::exchange_not_found(namespace, name, None))?;
        Ok(found.whole())
    }

    /// The exchanges of a namespace.
    ///
    /// # Errors
    /// The caller has no right there; no such namespace; no leader in time.
    pub async fn exchanges(
        &self,
        Namespace(namespace): Namespace<'_>,
        after: Option<&str>,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Page<v1::Exchange>, Problem> {
        let read = self.read_namespace(namespace, deadline, |state, visibility| {
            let rest = visibility.exchanges(state, namespace, after);
            let rest = rest.map(|view| describe::exchange(state, namespace, view));
            rest.take(size.get() + 1).collect()
        });
        Ok(page(read.await?, size, ""))
    }

    async fn watch<T>(
        &self,
        queue: QueueRef<'_>,
        deadline: Instant,
        show: impl FnOnce(&State, &Visibility, QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let (namespace, name, visibility) = (queue.namespace(), queue.joined(), self.visibility());
        let show = |state: &State, view: QueueView<'_>| show(state, &visibility, view);
        self.read_queue(Right::Watch, namespace, &name, deadline, show)
            .await
    }

    fn known<T>(
        &self,
        queue: QueueRef<'_>,
        show: impl FnOnce(&State, &Visibility, QueueView<'_>) -> T,
    ) -> Result<T, Problem> {
        let (namespace, name, visibility) = (queue.namespace(), queue.joined(), self.visibility());
        let is_visible = visibility.sees(namespace, &name);
        let found = self.replica().with_state(|state| {
            let view = state.queue(namespace, &name).filter(|_| is_visible)?;
            Some(show(state, &visibility, view))
        });
        found.ok_or_else(|| queue.not_found())
    }
}
