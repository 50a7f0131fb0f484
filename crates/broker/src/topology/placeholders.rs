//! Bindings that outlive their queue, as SNS's subscriptions do. Meanwhile they lead to a *placeholder*: an exchange without bindings of its
//! own, which is named after the queue.
//!
//! Moving a binding there and back needs no permission on its source, since the same messages reach the same name as before. Each step
//! copies before anything is deleted, so a call that fails can be repeated.

use futures::future::try_join_all;
use ticketrail_core::command::{CreateBinding, CreateExchange, Creation, DeleteExchange};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::version::PLACEHOLDERS;
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{
    Binding, Command, Destination, ExchangeId, ExchangeSettings, Labels, PLACEHOLDER_PREFIX, Right,
    State,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::protocols::{created, declare};
use crate::broker::authorized::AuthorizedBroker;
use crate::input::names::Name;

/// How many bindings are read under one hold of the state's lock, and then written side by side.
const COPIED_TOGETHER: usize = 100;

impl AuthorizedBroker {
    /// Copies some bindings of a queue to its placeholder, before the queue is deleted. Does nothing during an upgrade from 0.4.0.
    ///
    /// # Errors
    /// The caller may not delete the queue; the namespace has no room for the copies; no leader in time.
    pub async fn keep_bindings(
        &self,
        queue: Name<'_>,
        is_kept: fn(&Binding) -> bool,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, queue) = queue.parts();
        self.require(Right::Configure, namespace, queue).await?;
        if !self.is_upgraded_to(PLACEHOLDERS) {
            return Ok(());
        }
        let from = BindingFilter::ToQueue(queue);
        let to = Destination::Exchange(placeholder(queue));
        match self
            .copy_bindings(namespace, from, &to, is_kept, deadline)
            .await
        {
            Err(problem) if problem.reason() == Reason::QuotaExceeded => {
                self.return_bindings(namespace, queue, deadline).await?;
                let remedy = "The queue's subscriptions need that room to outlive it, so unsubscribe it first";
                Err(Problem::new(
                    problem.reason(),
                    format!("{}. {remedy}", problem.message()),
                ))
            }
            copied => copied,
        }
    }

    /// Returns the bindings of its placeholder to a queue that the caller has just found or created, and deletes the placeholder. That
    /// needs no permission.
    ///
    /// # Errors
    /// The namespace has no room for the copies; no leader in time.
    pub async fn restore_bindings(
        &self,
        queue: Name<'_>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, queue) = queue.parts();
        // A queue that is older than its placeholder is being deleted.
        let is_due = |state: &State| {
            let since = state.exchange(namespace, &placeholder(queue))?.created_at;
            Some(state.queue(namespace, queue)?.created_at >= since)
        };
        match self.replica().with_state(is_due) {
            Some(true) => self.return_bindings(namespace, queue, deadline).await,
            _ => Ok(()),
        }
    }

    async fn return_bindings(
        &self,
        namespace: &str,
        queue: &str,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let exchange = placeholder(queue);
        let from = BindingFilter::ToExchange(&exchange);
        let to = Destination::Queue(queue.to_owned());
        self.copy_bindings(namespace, from, &to, |_| true, deadline)
            .await?;
        self.delete_placeholder(namespace, exchange, true, deadline)
            .await
    }

    /// Deletes the placeholder of a queue if no binding leads to it any more. That needs no permission.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn delete_unused_placeholder(
        &self,
        queue: Name<'_>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, queue) = queue.parts();
        self.delete_placeholder(namespace, placeholder(queue), false, deadline)
            .await
    }

    async fn delete_placeholder(
        &self,
        namespace: &str,
        exchange: String,
        with_sources: bool,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let command = Command::DeleteExchange(DeleteExchange {
            namespace: namespace.to_owned(),
            exchange,
            with_bindings: false,
            with_sources,
        });
        match self.write_whole(namespace, None, &command, deadline).await {
            Err(problem)
                if !matches!(
                    problem.reason(),
                    Reason::ExchangeNotFound | Reason::ExchangeInUse
                ) =>
            {
                Err(problem)
            }
            _ => Ok(()),
        }
    }

    /// Copies bindings with their labels to another destination. Creates that if it is an exchange.
    async fn copy_bindings(
        &self,
        namespace: &str,
        from: BindingFilter<'_>,
        to: &Destination,
        is_copied: fn(&Binding) -> bool,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let mut next: BindingCursor = (ExchangeId(0), 0);
        loop {
            let read = |state: &State| {
                let part = state.bindings(namespace, from, next).take(COPIED_TOGETHER);
                Vec::from_iter(part.map(|((of, number), binding)| {
                    let labels = state.labels(&LabelsOf::Binding(of, number));
                    ((of, number + 1), binding, labels)
                }))
            };
            let mut part = self.broker().read(deadline, read).await?;
            let Some(&(after, ..)) = part.last() else {
                return Ok(());
            };
            part.retain(|(_, binding, _)| is_copied(binding));
            if let (Destination::Exchange(exchange), false) = (to, part.is_empty()) {
                let creation = Creation::Exchange(CreateExchange {
                    namespace: namespace.to_owned(),
                    exchange: exchange.clone(),
                    settings: ExchangeSettings::default(),
                });
                self.declare_unchecked(creation, Labels::default(), deadline)
                    .await?;
            }
            let copies = part.into_iter().map(|(_, binding, labels)| {
                let (namespace, to) = (namespace.to_owned(), to.clone());
                let binding = Binding { to, ..binding };
                let creation = Creation::Binding(CreateBinding { namespace, binding });
                self.declare_unchecked(creation, labels, deadline)
            });
            match try_join_all(copies).await {
                Ok(_) => next = after,
                // A source or the placeholder was deleted meanwhile, so this part is read again.
                Err(problem) if problem.reason() == Reason::ExchangeNotFound => {}
                Err(problem) => return Err(problem),
            }
        }
    }

    async fn declare_unchecked(
        &self,
        creation: Creation,
        labels: Labels,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let namespace = creation.subject().0.to_owned();
        let command = declare(creation, labels);
        let declared = self.write_checked(&namespace, None, &command, deadline, created);
        declared.await.map(drop)
    }
}

fn placeholder(queue: &str) -> String {
    [PLACEHOLDER_PREFIX, queue].concat()
}
