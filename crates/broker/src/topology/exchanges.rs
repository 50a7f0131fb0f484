//! The calls that create, update, delete and list exchanges and bindings.

use std::collections::BTreeSet;

use ticketrail_core::command::{
    CreateBinding, CreateExchange, Creation, DeleteBinding, DeleteExchange, ReplaceBindings,
    UpdateExchange,
};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::view::{BindingCursor, BindingFilter};
use ticketrail_core::{
    Binding, Command, Destination, ExchangeId, ExchangeSettings, Labelled, Labels, Rejection,
    Right, State,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::limits::{ANSWER_BYTES_MAX, PAGE_MAX};
use crate::input::names::{Name, Namespace};
use crate::input::routing;
use crate::input::valid::{PageSize, Valid};
use crate::log::visibility::Visibility;

/// In a scan budget, a binding costs 1 unit, plus 1 for every this many bytes of its headers and its filter (each can reach 64 KiB).
const BUDGET_UNIT_BYTES: usize = 1_024;
/// The budget for skipping bindings hidden from the caller, per lock of the state, while listing.
const PASSED_BUDGET: usize = 2_000;

/// An item in a list of bindings, as (paging cursor, binding, labels).
type Listed = (BindingCursor, Binding, Labels);

impl AuthorizedBroker {
    /// Creates an exchange, and returns whether it is new. Writes nothing if it exists with the same settings.
    ///
    /// # Errors
    /// Bad name; no such namespace or alternate exchange; the exchange exists with other settings; too many exchanges.
    pub async fn create_exchange(
        &self,
        exchange: Name<'_>,
        Valid(settings): Valid<ExchangeSettings>,
        Valid(labels): Valid<Labels>,
        deadline: Instant,
    ) -> Result<Committed<bool>, Problem> {
        let (namespace, exchange) = exchange.parts();
        let creation = Creation::Exchange(CreateExchange {
            namespace: namespace.to_owned(),
            exchange: exchange.to_owned(),
            settings,
        });
        self.declare(creation, labels, deadline).await
    }

    /// Sets or clears an exchange's alternate exchange.
    ///
    /// # Errors
    /// The exchange or its new alternate does not exist; the change would create a routing cycle.
    pub async fn update_exchange(
        &self,
        exchange: Name<'_>,
        alternate_exchange: Option<String>,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let alternate_exchange =
            routing::alternate_exchange(alternate_exchange.unwrap_or_default())?;
        let (namespace, exchange) = exchange.parts();
        let command = Command::UpdateExchange(UpdateExchange {
            namespace: namespace.to_owned(),
            exchange: exchange.to_owned(),
            alternate_exchange,
        });
        self.perform(namespace, &command, deadline, done).await
    }

    /// Removes an exchange. Returns how many bindings were removed with it.
    ///
    /// # Errors
    /// Not found; other exchanges lead to it, or it has bindings (unless `with_bindings`).
    pub async fn delete_exchange(
        &self,
        exchange: Name<'_>,
        with_bindings: bool,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        self.delete_exchange_with(exchange, with_bindings, false, deadline)
            .await
    }

    /// Like [`Self::delete_exchange`]. `with_sources` also removes the bindings that lead to the exchange.
    ///
    /// # Errors
    /// Those of [`Self::delete_exchange`].
    pub async fn delete_exchange_with(
        &self,
        exchange: Name<'_>,
        with_bindings: bool,
        with_sources: bool,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        let (namespace, exchange) = exchange.parts();
        let command = Command::DeleteExchange(DeleteExchange {
            namespace: namespace.to_owned(),
            exchange: exchange.to_owned(),
            with_bindings,
            with_sources,
        });
        let mut line = self.removal_log("deleted an exchange", namespace, exchange);
        let deleting = self.perform_whole(namespace, &command, deadline);
        let committed = line.outcome(deleting).await?;
        line.done(None);
        Ok(committed.map(|deleted| deleted.bindings))
    }

    /// Adds a binding, and returns whether it is new, along with all its labels. Writes nothing if it exists.
    ///
    /// # Errors
    /// Its source or destination does not exist; it does not suit the exchange's type; it would create a routing cycle; too many bindings.
    pub async fn create_binding(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(binding): Valid<Binding>,
        Valid(labels): Valid<Labels>,
        deadline: Instant,
    ) -> Result<Committed<(bool, Labels)>, Problem> {
        routing::check_can_match(&binding.rule).map_err(|problem| problem.inside("binding"))?;
        let subject = Labelled::Binding(binding.clone());
        let creation = Creation::Binding(CreateBinding {
            namespace: namespace.to_owned(),
            binding,
        });
        let committed = self.declare(creation, labels, deadline).await?;
        let look = |state: &State| state.labels_by_name(namespace, &subject);
        let labels = self.replica().with_state(look).unwrap_or_default();
        Ok(committed.map(|created| (created, labels)))
    }

    /// Removes the binding that is equal to this one.
    ///
    /// # Errors
    /// The binding or one of its ends does not exist.
    pub async fn delete_binding(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(binding): Valid<Binding>,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let is_hidden = !self.visibility().sees_binding(namespace, &binding);
        let command = Command::DeleteBinding(DeleteBinding {
            namespace: namespace.to_owned(),
            binding,
        });
        let deleted = self.perform(namespace, &command, deadline, done).await;
        // A right on one end of the binding is enough to delete it, so the error must not reveal whether the other end exists.
        deleted.map_err(|problem| match problem.reason() {
            Reason::QueueNotFound | Reason::ExchangeNotFound if is_hidden => {
                Problem::from(&Rejection::BindingNotFound)
            }
            _ => problem,
        })
    }

    /// Replaces the bindings between the ends of `binding` whose keys begin with `key_prefix`, in one step. With `labels`, `binding` takes
    /// their place. Without, they are only removed.
    ///
    /// # Errors
    /// `BINDING_NOT_FOUND` unless their keys are `expected_keys`; those of [`Self::create_binding`].
    pub async fn replace_bindings(
        &self,
        Namespace(namespace): Namespace<'_>,
        (key_prefix, expected_keys): (&str, BTreeSet<String>),
        Valid(binding): Valid<Binding>,
        labels: Option<Valid<Labels>>,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let command = Command::ReplaceBindings(ReplaceBindings {
            namespace: namespace.to_owned(),
            exchange: binding.exchange,
            to: binding.to,
            key_prefix: key_prefix.to_owned(),
            expected_keys: expected_keys.into_iter().collect(),
            rule: labels.is_some().then_some(binding.rule),
            labels: labels.map(|Valid(labels)| labels).unwrap_or_default(),
        });
        self.perform(namespace, &command, deadline, done).await
    }

    /// All pages of [`Self::list_bindings`].
    ///
    /// # Errors
    /// The same, or `filter` has an invalid name.
    pub async fn all_bindings(
        &self,
        namespace: Namespace<'_>,
        filter: BindingFilter<'_>,
        deadline: Instant,
    ) -> Result<Vec<(Binding, Labels)>, Problem> {
        let (mut all, mut from) = (Vec::new(), (ExchangeId(0), 0));
        loop {
            let (filter, size) = (
                Valid::binding_filter(filter)?,
                PageSize::new(None, PAGE_MAX)?,
            );
            let page = self.list_bindings(namespace, filter, from, size, deadline);
            let page = page.await?;
            let Some(&((exchange, last), ..)) = page.last() else {
                return Ok(all);
            };
            all.extend(page.into_iter().map(|(_, it, labels)| (it, labels)));
            from = (exchange, last + 1);
        }
    }

    /// Lists bindings with their labels in creation order. Returns up to one more than the page size, or fewer if the response would be too
    /// large. A binding is listed only if the caller may watch both its source and its destination.
    ///
    /// # Errors
    /// No such namespace; the queue or exchange in `filter` does not exist; no leader in time.
    pub async fn list_bindings(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(filter): Valid<BindingFilter<'_>>,
        from: BindingCursor,
        size: PageSize,
        deadline: Instant,
    ) -> Result<Vec<Listed>, Problem> {
        let limit = size.get() + 1;
        if let BindingFilter::Of(name)
        | BindingFilter::ToQueue(name)
        | BindingFilter::ToExchange(name) = filter
        {
            self.require(Right::Watch, namespace, name).await?;
        }
        let check = |state: &State, _: &Visibility| check_filter(state, namespace, filter);
        let checked = self.read_namespace(namespace, deadline, check).await?;
        checked.map_err(|rejection| self.problem_in(namespace, &rejection))?;
        let (visibility, mut listed, mut from) = (self.visibility(), Vec::new(), from);
        // Allow enough budget for `limit` bindings plus a full response's worth of header bytes.
        let mut budget = limit + ANSWER_BYTES_MAX / BUDGET_UNIT_BYTES;
        loop {
            let look = |state: &State| {
                let mut passed = PASSED_BUDGET;
                for (place, binding) in state.bindings(namespace, filter, from) {
                    if !visibility.sees_binding(namespace, &binding) {
                        if fits_budget(&mut passed, &binding) {
                            continue;
                        }
                        return Some(place);
                    }
                    if listed.len() == limit || !fits_budget(&mut budget, &binding) {
                        break;
                    }
                    let labels = state.labels(&LabelsOf::Binding(place.0, place.1));
                    listed.push((place, binding, labels));
                }
                None
            };
            match self.replica().with_state(look) {
                Some(rest) => from = rest,
                None => return Ok(listed),
            }
            yield_now().await;
        }
    }

    /// Reads up to `limit` bindings of an exchange from this node's local state, from the number `from` on; with a `queue`, only those that
    /// lead to it.
    ///
    /// A protocol needs them to give a message the form that a binding's labels ask for. A publisher seldom has a right on the queues, or a
    /// consumer on the exchange, so any right in the namespace will do, and **the protocol must not show them to its client**.
    #[must_use]
    pub fn known_bindings(
        &self,
        exchange: Name<'_>,
        queue: Option<&str>,
        from: u64,
        limit: usize,
    ) -> Vec<Listed> {
        let (namespace, name) = exchange.parts();
        if !self.visibility().sees_namespace(namespace) {
            return Vec::new();
        }
        let filter = queue.map_or(BindingFilter::Of(name), BindingFilter::ToQueue);
        let look = |state: &State| {
            let id = state.exchange(namespace, name)?.id;
            let found = state.bindings(namespace, filter, (id, from));
            let found = found.take_while(|((of, _), _)| *of == id).take(limit);
            let labelled = found.map(|(place, binding)| {
                (
                    place,
                    binding,
                    state.labels(&LabelsOf::Binding(id, place.1)),
                )
            });
            Some(labelled.collect())
        };
        self.replica().with_state(look).unwrap_or_default()
    }
}

/// Charges a binding to the budget, and returns whether any budget was left. The budget bounds how long copying holds the state's lock;
/// bindings with large headers cost more.
pub(crate) fn fits_budget(budget: &mut usize, binding: &Binding) -> bool {
    let headers = binding.rule.headers.iter();
    let bytes = headers.map(|header| header.name.len() + header.value.as_ref().map_or(0, Vec::len));
    let filter = binding.rule.filter.iter().map(|filter| filter.text().len());
    let fits = *budget > 0;
    *budget = budget.saturating_sub(1 + bytes.chain(filter).sum::<usize>() / BUDGET_UNIT_BYTES);
    fits
}

/// The bindings from one exchange to one destination, oldest first.
pub(crate) fn bindings_between<'a>(
    state: &'a State,
    namespace: &'a str,
    exchange: &'a str,
    to: &'a Destination,
) -> impl Iterator<Item = Binding> + 'a {
    let to = match to {
        Destination::Queue(name) => BindingFilter::ToQueue(name),
        Destination::Exchange(name) => BindingFilter::ToExchange(name),
    };
    let exchange = state.exchange(namespace, exchange);
    exchange.into_iter().flat_map(move |exchange| {
        // Bindings are ordered by exchange, and then by number.
        let found = state.bindings(namespace, to, (exchange.id, 0));
        let found = found.take_while(move |((of, _), _)| *of == exchange.id);
        found.map(|(_, binding)| binding)
    })
}

fn check_filter(
    state: &State,
    namespace: &str,
    filter: BindingFilter<'_>,
) -> Result<(), Rejection> {
    match filter {
        BindingFilter::All if !state.has_namespace(namespace) => {
            return Err(Rejection::NamespaceNotFound {
                namespace: namespace.to_owned(),
            });
        }
        BindingFilter::All => {}
        BindingFilter::Of(exchange) | BindingFilter::ToExchange(exchange) => {
            state.find_exchange(namespace, exchange)?;
        }
        BindingFilter::ToQueue(queue) => {
            state.find_queue(namespace, queue)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use ticketrail_core::{BindingRule, HeaderMatch};

    use super::*;

    #[test]
    fn a_large_binding_takes_more_of_the_budget() {
        let with_header = |bytes| {
            let header = HeaderMatch {
                name: String::new(),
                value: Some(vec![0; bytes]),
            };
            Binding {
                exchange: "x".to_owned(),
                to: Destination::Queue("q".to_owned()),
                rule: BindingRule {
                    headers: vec![header],
                    ..BindingRule::default()
                },
            }
        };
        let fit = |bytes, mut budget| {
            let binding = with_header(bytes);
            (0..100)
                .take_while(|_| fits_budget(&mut budget, &binding))
                .count()
        };
        assert_eq!(fit(0, 10), 10);
        assert_eq!(fit(4 * BUDGET_UNIT_BYTES, 10), 2);
        assert_eq!(fit(4 * BUDGET_UNIT_BYTES, 0), 0);
    }
}
