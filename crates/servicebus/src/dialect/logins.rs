//! The tokens that a connection has put to `$cbs`.

use std::sync::Arc;

use futures::FutureExt as _;
use ticketrail_broker::Caller;
use ticketrail_destinations::{Connect, Port};

use crate::entity::Access;
use crate::error::{NOT_ALLOWED, Result, UNAUTHORIZED};
use crate::limits::CBS_TOKENS_MAX;
use crate::login::{Grant, Login};

pub(super) struct Logins {
    pub(super) port: Port,
    /// It counts only until the first token.
    own: Option<Arc<Login>>,
    grants: Vec<(Grant, Arc<Login>, Caller)>,
}

impl Logins {
    pub(super) fn new(port: Port, own: Connect) -> Self {
        let (own, grants) = (Some(Arc::new(Login::Sasl(own))), Vec::new());
        Self { port, own, grants }
    }

    /// Replaces the token for the same entity.
    pub(super) fn add(&mut self, mut grant: Grant, caller: Caller) -> Result<()> {
        grant.expire_with(&caller);
        caller.extend_earlier_logins();
        self.own = None;
        self.grants
            .retain(|(it, ..)| it.path != grant.path && !it.has_expired());
        if self.grants.len() == CBS_TOKENS_MAX {
            return Err(UNAUTHORIZED.because(format!(
                "a connection may have {CBS_TOKENS_MAX} tokens; open another one"
            )));
        }
        let login = Arc::new(grant.login.clone());
        self.grants.push((grant, login, caller));
        Ok(())
    }

    /// Fails once the secret or the user of a token has ended, or all JWTs have expired.
    pub(super) fn check(&self) -> Result<()> {
        let has_valid = self.grants.iter().any(|(it, ..)| !it.has_expired());
        let ended = self
            .grants
            .iter()
            .filter(|(grant, ..)| !has_valid || !grant.has_expired())
            .find_map(|(.., caller)| caller.shut_out().now_or_never());
        ended.map_or(Ok(()), |problem| Err(problem.into()))
    }

    pub(super) fn has_tokens(&self) -> bool {
        self.own.is_none()
    }

    /// The newest login for an entity.
    pub(super) fn access(&self, path: &Arc<str>) -> Result<Access> {
        let grant = self
            .grants
            .iter()
            .rfind(|(it, ..)| it.covers(path) && !it.has_expired());
        let login = grant.map(|(_, login, _)| login).or(self.own.as_ref());
        let caller = grant.map(|(.., caller)| caller.clone());
        let caller = caller.or_else(|| self.port.connection.login.last_caller());
        let lacking = || {
            UNAUTHORIZED.because(format!(
                "this connection has no token for `{path}`, or that has expired; put one to `$cbs`"
            ))
        };
        let login = Arc::clone(login.ok_or_else(lacking)?);
        let port = caller.map_or_else(|| self.port.clone(), |it| self.port.for_caller(&it));
        if port.gateway.has_shards() && port.gateway.other_owner(&port.namespace).is_some() {
            return Err(NOT_ALLOWED.because(format!(
                "namespace `{}` is in another shard than this connection; use a new connection for it",
                port.namespace
            )));
        }
        Ok(Access {
            port,
            login,
            path: Arc::clone(path),
        })
    }
}
