//! Opening, listing and deleting idempotent producers. A producer name belongs to the user who opened it last.

use ticketrail_core::command::{DeleteProducer, OpenProducer, ProducerPast};
use ticketrail_core::view::NamedProducer;
use ticketrail_core::{Command, Outcome, ProducerId, Rejection, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::publish::Producer;
use crate::access::Resource;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::check;
use crate::input::names::Namespace;
use crate::input::namespace::namespace_or_default;
use crate::log::submit::unexpected;

impl AuthorizedBroker {
    /// Opens a new or a named producer, and returns it with its last sequence. Opening a named producer fences its previous holder.
    ///
    /// # Errors
    /// The caller has no publish right in the namespace; bad name; no such namespace; too many producers; the name is new or known contrary
    /// to `expected`; the name belongs to another user, and the caller lacks `operate` on the whole namespace.
    pub async fn open_producer(
        &self,
        request: v1::OpenProducerRequest,
        deadline: Instant,
    ) -> Result<Committed<(Producer, u64)>, Problem> {
        check::namespace(&request.namespace)?;
        let name = Some(request.name).filter(|name| !name.is_empty());
        if let Some(name) = &name {
            check::new_name(name, "name")?;
        }
        let expected = expectation(request.expected, name.is_some())?;
        let namespace = namespace_or_default(&request.namespace).to_owned();
        let caller = self.caller();
        caller.require_somewhere(Right::Publish, &namespace).await?;
        let may_take_over = caller.may_everywhere(Right::Operate, &namespace);
        let fresh_id = ProducerId(self.broker().random());
        let command = Command::OpenProducer(OpenProducer {
            namespace,
            name,
            fresh_id,
            expected,
            user: caller.user(),
            may_take_over,
        });
        let (position, outcome) = self.log().submit(&command, deadline).await?;
        let Outcome::Producer {
            id,
            epoch,
            last_sequence,
        } = outcome
        else {
            return Err(unexpected(&outcome));
        };
        Ok(Committed {
            position: Some(position),
            value: (Producer { id, epoch }, last_sequence),
        })
    }

    /// Passes the producers whose names sort after `after` to `take`. Other users' producers need `watch` on the whole namespace.
    ///
    /// # Errors
    /// The caller has no `watch` right in the namespace; no such namespace; no leader in time.
    pub async fn named_producers<T>(
        &self,
        Namespace(namespace): Namespace<'_>,
        (prefix, after): (&str, Option<&str>),
        deadline: Instant,
        take: impl FnOnce(&mut dyn Iterator<Item = NamedProducer<'_>>) -> T,
    ) -> Result<T, Problem> {
        let caller = self.caller();
        caller.require_somewhere(Right::Watch, namespace).await?;
        self.log().read_barrier(deadline).await?;
        let (user, sees_all) = (
            caller.user(),
            caller.may_everywhere(Right::Watch, namespace),
        );
        let found = self.replica().with_state(|state| {
            state.has_namespace(namespace).then(|| {
                let all = state.named_producers(namespace, prefix, after);
                take(&mut all.filter(|producer| sees_all || producer.user == user))
            })
        });
        found.ok_or_else(|| Problem::namespace_not_found(namespace))
    }

    /// Forgets a named producer.
    ///
    /// # Errors
    /// It is not the caller's own, and the caller may not operate everything in the namespace; no such namespace or name.
    pub async fn delete_producer(
        &self,
        namespace: &str,
        name: String,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        check::namespace(namespace)?;
        check::name(&name, "name")?;
        let (caller, namespace) = (self.caller(), namespace_or_default(namespace));
        let operates = caller.may_everywhere(Right::Operate, namespace);
        if operates || !self.owns_producer(namespace, &name, deadline).await? {
            caller.require_everywhere(Right::Operate, namespace).await?;
        }
        let act = caller.act(
            "DeleteProducer",
            Resource::name(namespace, &name),
            String::new(),
        );
        let namespace = namespace.to_owned();
        let command = Command::DeleteProducer(DeleteProducer { namespace, name });
        self.write_audited(act, command, deadline, done).await
    }

    /// Whether the caller owns the producer `name`. If it does not exist, a caller who may publish gets "not found" right here,
    /// because proposing the deletion could remove a producer that another user opens in the meantime.
    async fn owns_producer(
        &self,
        namespace: &str,
        name: &str,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        let find = |state: &State| {
            let first = state.named_producers(namespace, name, None).next();
            let owner = first.filter(|first| first.name == name);
            (
                state.has_namespace(namespace),
                owner.map(|owner| owner.user),
            )
        };
        let found = self.broker().read(deadline, find).await?;
        match found {
            _ if !self.caller().may_somewhere(Right::Publish, namespace) => Ok(false),
            (_, Some(owner)) => Ok(owner == self.caller().user()),
            (true, None) => {
                let name = name.to_owned();
                Err(Problem::from(&Rejection::ProducerNotFound { name }))
            }
            (false, None) => Err(Problem::namespace_not_found(namespace)),
        }
    }
}

/// Parses the request's `expected` field, which says whether the producer name must be new or already known.
fn expectation(expected: i32, has_name: bool) -> Result<Option<ProducerPast>, Problem> {
    use v1::ProducerExpectation as Wire;
    let field = "expected";
    let expected = match Wire::try_from(expected) {
        Ok(Wire::Unspecified) => return Ok(None),
        Ok(Wire::New) => ProducerPast::New,
        Ok(Wire::Known) => ProducerPast::Known,
        Err(_) => {
            let must = format!("NEW, KNOWN or unset, it is {expected}");
            return Err(Problem::invalid_field(field, must));
        }
    };
    match has_name {
        true => Ok(Some(expected)),
        false => Err(Problem::invalid_field(field, "unset without a `name`")),
    }
}
