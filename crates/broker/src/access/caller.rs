//! The user behind a call, and the checks of that user's rights.

use std::fmt;
use std::sync::{Arc, Weak};

use arc_swap::Guard;
use futures::future::BoxFuture;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Act, ExchangeId, NodeId, Right, SecretId, SecretKind, State, UserId, UserRow,
};
use ticketrail_oidc::Identity;
use ticketrail_proto::access_key::Verifier;
use ticketrail_proto::error::{Problem, RequiredRight};
use tokio::time::Instant;

use super::Access;
use super::directory::{Account, AccountState, without_rights};
use super::grant::Grant;
use super::resource::Resource;
use super::source::Source;
use super::tallies::Recent;
use crate::input::namespace::namespace_or_default;
use crate::runtime::lock;

/// A user who has logged in on a connection. Cheap to clone.
///
/// Checks use the user's current rights. All checks fail once the user is disabled or deleted, or the secret is no longer valid.
#[derive(Clone)]
pub struct Caller(Arc<Login>);

/// How a caller authenticated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The client presented no user's credentials. Holds the revision of the user directory at the time of that check.
    Anonymous(u64),
    Secret(SecretId, SecretKind),
    /// The initial administrator's token, presented before this node has learned of that user. It grants no rights.
    FirstToken(SecretId),
    /// The certificate of a node. It gives no right.
    Node(NodeId),
    /// The node itself, or whoever can open its data folder.
    Owner,
}

struct Login {
    access: Arc<Access>,
    account: Arc<Account>,
    /// With a JWT, it takes the place of the account.
    grant: Option<Arc<Grant>>,
    source: Arc<Source>,
    proof: Proof,
    user: UserId,
    name: String,
    key: Option<u128>,
    /// The namespace of the access key that the caller logged in with.
    key_namespace: Option<String>,
    /// The user's home at the login.
    home: String,
    /// Cached counters for the rights that `anonymous` most recently used on this connection.
    recent: Recent,
}

impl Caller {
    pub(super) fn new(
        access: &Arc<Access>,
        account: Arc<Account>,
        source: &Arc<Source>,
        proof: Proof,
        identity: Option<Identity>,
    ) -> Self {
        let row = account.row();
        let mut namespace = None;
        if let Proof::Secret(secret, _) = proof {
            access.activity.secret_opened(secret, &row.name, source);
            let secret = row.secrets.iter().find(|own| own.id == secret);
            namespace = secret.and_then(Verifier::of).map(|key| key.namespace);
        }
        let grant = identity.map(|identity| Grant::new(&account, identity));
        if let Some(grant) = &grant {
            let mut grants = lock(&source.grants);
            grants.retain(|it| it.strong_count() > 0);
            grants.push(Arc::downgrade(grant));
        }
        let home = match &grant {
            Some(grant) => grant.current(access).row.home.clone(),
            None => row.home.clone(),
        };
        Self(Arc::new(Login {
            access: Arc::clone(access),
            grant,
            account,
            source: Arc::clone(source),
            proof,
            user: row.id,
            name: row.name.clone(),
            key: matches!(proof, Proof::Secret(..)).then_some(row.key),
            home,
            key_namespace: namespace.filter(|name| !name.is_empty()).map(str::to_owned),
            recent: Recent::default(),
        }))
    }

    /// The caller's user id. The node itself and the admin socket count as `anonymous` here.
    #[must_use]
    pub fn user(&self) -> UserId {
        self.0.user
    }

    /// The caller's user name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The random key of the caller's user; `None` for `anonymous` and for the node itself.
    #[must_use]
    pub fn key(&self) -> Option<u128> {
        self.0.key
    }

    /// The caller's namespace where a protocol names none: that of its access key, or else its home, or else `of_port`. It stays the
    /// same for this login: see [`Self::home_changed`].
    #[must_use]
    pub fn namespace_or<'a>(&'a self, of_port: &'a str) -> &'a str {
        match (&self.0.key_namespace, &*self.0.home) {
            (Some(of_key), _) => of_key,
            (None, "") => of_port,
            (None, home) => home,
        }
    }

    /// The caller's current user record. It has no permissions if the login is no longer valid.
    #[must_use]
    pub fn row(&self) -> Arc<UserRow> {
        let current = self.current();
        match self.works(&current) {
            true => Arc::clone(&current.row),
            false => without_rights(&current.row),
        }
    }

    /// The secret that the caller logged in with.
    #[must_use]
    pub fn secret(&self) -> Option<SecretId> {
        match self.0.proof {
            Proof::Secret(secret, _) | Proof::FirstToken(secret) => Some(secret),
            Proof::Anonymous(_) | Proof::Node(_) | Proof::Owner => None,
        }
    }

    /// Whether the caller has not logged in.
    #[must_use]
    pub fn is_anonymous(&self) -> bool {
        matches!(self.0.proof, Proof::Anonymous(_))
    }

    /// The caller's node id, if it logged in with a node certificate.
    #[must_use]
    pub fn node(&self) -> Option<NodeId> {
        match self.0.proof {
            Proof::Node(node) => Some(node),
            _ => None,
        }
    }

    /// Whether the same credentials would give the same caller now, so that its connection need not log in again.
    #[must_use]
    pub fn is_up_to_date(&self) -> bool {
        match self.0.proof {
            Proof::Anonymous(revision) => revision == self.revision(),
            Proof::Secret(..) => self.works(&self.current()),
            Proof::FirstToken(_) => false,
            Proof::Node(_) | Proof::Owner => true,
        }
    }

    /// Whether the caller has a right. No use or refusal is recorded, so lists can filter by this.
    #[must_use]
    pub fn may(&self, right: Right, resource: Resource<'_>) -> bool {
        self.holds(|row| allows(row, right, resource))
    }

    /// Whether the caller has the right on at least one name in the namespace.
    pub(crate) fn may_somewhere(&self, right: Right, namespace: &str) -> bool {
        self.holds(|row| row.may_somewhere(right, namespace_or_default(namespace)))
    }

    /// Whether the caller has the right on all names and groups in the namespace.
    #[must_use]
    pub fn may_everywhere(&self, right: Right, namespace: &str) -> bool {
        self.holds(|row| row.may_everywhere(right, namespace_or_default(namespace)))
    }

    /// Whether the caller has the `admin` right.
    #[must_use]
    pub fn is_admin(&self) -> bool {
        self.holds(|_| false)
    }

    /// Whether the caller may ask for the cluster's status: either its login is valid, or it is anonymous and has at least one right.
    #[must_use]
    pub fn is_let_in(&self) -> bool {
        let (current, directory) = (self.current(), &self.0.access.directory);
        match self.0.proof {
            Proof::Anonymous(_) => !current.row.permissions.is_empty(),
            Proof::FirstToken(secret) if directory.is_current() => {
                let account = directory.with_secret(secret);
                account.is_some_and(|account| account.current.load().working.contains(&secret))
            }
            _ => self.works(&current),
        }
    }

    /// Whether the caller may name this user as the publisher of a message. Anonymous AMQP clients use names such as `guest`.
    #[must_use]
    pub fn may_publish_as(&self, user: &str) -> bool {
        let is_unknown = || self.0.access.directory.named(user).is_none();
        user == self.name()
            || self.may(Right::Impersonate, Resource::CLUSTER)
            || (self.is_anonymous() && is_unknown())
    }

    /// An exchange that is bound to the caller's exclusive queue, although the caller has lost the right to consume it. A binding that
    /// somebody else made to an exchange that was never the caller's does not count.
    pub(crate) fn revoked_source(&self, namespace: &str, queue: &str) -> Option<String> {
        let current = self.current();
        if current.revoked.is_empty() || current.is_admin {
            return None;
        }
        let is_revoked = |exchange: &str| {
            let mut revoked = current.revoked.iter();
            !current.row.may(Right::Consume, namespace, exchange, "")
                && revoked.any(|one| one.allows(Right::Consume, namespace, exchange, ""))
        };
        self.0.access.log.replica.with_state(|state: &State| {
            let owner = state.session(state.queue(namespace, queue)?.owner?)?;
            let mut from = (owner.user == self.user()).then_some(ExchangeId(0))?;
            // One binding of each exchange is enough.
            loop {
                let to = BindingFilter::ToQueue(queue);
                let ((exchange, _), binding) = state.bindings(namespace, to, (from, 0)).next()?;
                if is_revoked(&binding.exchange) {
                    return Some(binding.exchange);
                }
                from = ExchangeId(exchange.0 + 1);
            }
        })
    }

    /// Whether `anonymous` has a right, whoever this caller is.
    pub(crate) fn anonymous_may(&self, right: Right, resource: Resource<'_>) -> bool {
        let current = self.0.access.directory.anonymous.current.load();
        allows(&current.row, right, resource)
    }

    /// Checks that the caller has a right. Refusals, and uses by `anonymous`, are recorded.
    ///
    /// # Errors
    /// `NOT_ALLOWED`; `NOT_LOGGED_IN` for `anonymous`, and for a login that is no longer valid.
    pub fn check(&self, right: Right, resource: Resource<'_>) -> Result<(), Problem> {
        self.verdict(self.may(right, resource), right, resource)
    }

    /// Like `check`, but this node catches up before it refuses, so a newly granted right works on every node.
    ///
    /// # Errors
    /// As [`Self::check`]; `NO_LEADER` if this node cannot catch up.
    pub async fn require(&self, right: Right, resource: Resource<'_>) -> Result<(), Problem> {
        let may = self.may(right, resource) || self.caught_up().await?.may(right, resource);
        self.verdict(may, right, resource)
    }

    /// Like `require`, but the right on at least one name in the namespace is enough.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub async fn require_somewhere(&self, right: Right, namespace: &str) -> Result<(), Problem> {
        let may = self.may_somewhere(right, namespace)
            || self.caught_up().await?.may_somewhere(right, namespace);
        self.verdict(may, right, Resource::name(namespace, ""))
    }

    /// Like `require`, for all names and groups in a namespace.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub async fn require_everywhere(&self, right: Right, namespace: &str) -> Result<(), Problem> {
        let may = self.may_everywhere(right, namespace)
            || self.caught_up().await?.may_everywhere(right, namespace);
        self.verdict(may, right, Resource::name(namespace, "*"))
    }

    /// Like `require`, for the right `admin`.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub async fn require_admin(&self) -> Result<(), Problem> {
        let may = self.is_admin() || self.caught_up().await?.is_admin();
        self.verdict(may, Right::Admin, Resource::default())
    }

    /// Requires `admin`, unless the caller is `node` itself, which asks to be added or promoted.
    ///
    /// # Errors
    /// As [`Self::require`].
    pub async fn require_admin_or_node(&self, node: NodeId) -> Result<(), Problem> {
        match self.node() == Some(node) {
            true => Ok(()),
            false => self.require_admin().await,
        }
    }

    /// Refuses a caller whose login is no longer valid, and an anonymous caller if `anonymous` has no rights.
    ///
    /// # Errors
    /// `NOT_LOGGED_IN`.
    pub fn check_login(&self) -> Result<(), Problem> {
        match self.is_let_in() {
            true => Ok(()),
            false => Err(self.shut_out_now()),
        }
    }

    /// Like `check_login`, after this node has caught up if it can.
    ///
    /// # Errors
    /// `NOT_LOGGED_IN`; `NO_LEADER` if this node has not caught up since it started.
    pub async fn require_login(&self) -> Result<(), Problem> {
        if self.is_let_in() {
            return Ok(());
        }
        // Ignore a failure to catch up, unless this node has never caught up since it started: then its users may be too stale to refuse by.
        let caught_up = self.caught_up().await;
        if !self.0.access.directory.is_current() {
            caught_up?;
        }
        self.check_login()
    }

    /// Catches up if this node may have missed a revocation.
    pub(crate) async fn refresh(&self) -> Result<(), Problem> {
        match self.0.access.is_fresh() {
            true => Ok(()),
            false => Box::pin(self.0.access.refresh()).await,
        }
    }

    /// Changes whenever this caller's rights may have changed.
    #[must_use]
    pub fn revision(&self) -> u64 {
        match &self.0.grant {
            None => self.0.access.directory.revision(),
            Some(grant) => grant.revision(&self.0.access),
        }
    }

    /// Resolves when [`Self::revision`] is not `since`. Cancel safe.
    pub async fn changed(&self, since: u64) {
        match &self.0.grant {
            None => self.0.access.directory.changed(since).await,
            Some(grant) => Box::pin(grant.changed(&self.0.access, since)).await,
        }
    }

    /// When the caller's JWT expires; `None` for any other login.
    #[must_use]
    pub fn jwt_expiry(&self) -> Option<Instant> {
        self.0.grant.as_deref().map(Grant::expires)
    }

    /// Replaces the caller's JWT, also for the calls that are open. Its connection keeps presenting the first one.
    ///
    /// # Errors
    /// As for a login. `NOT_LOGGED_IN` also if the caller has no JWT, or the new one belongs to another identity.
    pub async fn renew(&self, token: &str, deadline: Instant) -> Result<(), Problem> {
        let Login { access, source, .. } = &*self.0;
        let verified = access.verify_jwt(token, source, deadline).await;
        let identity = verified.map_err(|failure| access.record(failure, source))?;
        match self
            .0
            .grant
            .as_ref()
            .is_some_and(|it| it.renew(identity.into()))
        {
            true => self.check_login(),
            false => Err(Problem::jwt_refused(
                "it belongs to another identity than this connection; open a new one",
            )),
        }
    }

    /// Lets the earlier logins of this identity on this connection last as long as this one, if they have the same permissions. It is
    /// for a protocol whose connection has several tokens at once, all from one client.
    pub fn extend_earlier_logins(&self) {
        let Some(grant) = &self.0.grant else { return };
        let all = lock(&self.0.source.grants).clone();
        for earlier in all.iter().filter_map(Weak::upgrade) {
            grant.extend(&earlier, &self.0.access);
        }
    }

    /// Whether the caller's uses of rights are recorded: it is anonymous, and the cluster has users.
    pub(crate) fn is_noted(&self) -> bool {
        self.is_anonymous() && self.0.access.directory.has_users()
    }

    /// Records that this anonymous caller uses a right.
    pub(crate) fn note_use(&self, right: Right, resource: Resource<'_>) {
        let Login { access, source, .. } = &*self.0;
        let wanted = wanted(right, resource);
        access.activity.used(&self.0.recent, source, wanted);
    }

    /// Waits until the caller no longer has this right, and returns the error to report. Cancel safe.
    pub async fn lost(&self, right: Right, resource: Resource<'_>) -> Problem {
        self.until_not(|| self.may(right, resource)).await;
        self.refusal(right, resource)
    }

    /// Waits until [`Self::is_let_in`] is false, and returns the error to report. Cancel safe.
    pub async fn shut_out(&self) -> Problem {
        self.until_not(|| self.is_let_in()).await;
        self.shut_out_now()
    }

    /// Waits until the secret of this login no longer works. Unlike [`Self::shut_out`], it records no refusal. Cancel safe.
    pub async fn secret_revoked(&self) {
        self.until_not(|| self.works(&self.current())).await;
    }

    /// Waits until a new login with these credentials would have another namespace. Cancel safe.
    pub async fn home_changed(&self) {
        let stays = || {
            let current = self.current();
            self.0.key_namespace.is_some()
                || !self.works(&current)
                || current.row.home == self.0.home
        };
        self.until_not(stays).await;
    }

    /// Stops counting the caller's connection as one of its user's.
    pub fn release_connection(&self) {
        self.0.source.release_slot(self.0.user);
    }

    /// Builds the audit entry for an action by this caller. `action` is the name of the call. If the resource's name and namespace are
    /// both empty, as in [`Resource::default`], the entry has no namespace.
    #[must_use]
    pub fn act(&self, action: &'static str, resource: Resource<'_>, detail: String) -> Act {
        let resource = if resource.name.is_empty() {
            resource
        } else {
            resource.in_full()
        };
        Act {
            user: self.0.name.clone(),
            address: self.0.source.address(),
            node: self.0.access.log.node(),
            action: action.to_owned(),
            namespace: resource.namespace.to_owned(),
            name: resource.name.to_owned(),
            group: resource.group.to_owned(),
            detail: self.0.source.over_protocol(detail),
        }
    }

    /// Like `act`, for something that is in no namespace, such as a user or a node.
    #[must_use]
    pub fn act_in_cluster(&self, action: &'static str, name: &str, detail: String) -> Act {
        Act {
            name: name.to_owned(),
            ..self.act(action, Resource::default(), detail)
        }
    }

    /// Explains why the caller is anonymous although it has shown a certificate. `None` for any other caller.
    #[must_use]
    pub fn certificate_refusal(&self) -> Option<String> {
        let shown = self.0.source.certificate.as_ref();
        Some(match shown.filter(|_| self.is_anonymous())? {
            Ok(names) => {
                let name = names.first().map_or("", String::as_str).escape_debug();
                format!("the certificate `{name}` belongs to no user")
            }
            Err((_, sentence)) => sentence.clone(),
        })
    }

    pub(crate) fn proof(&self) -> Proof {
        self.0.proof
    }

    pub(crate) fn source(&self) -> &Source {
        &self.0.source
    }

    /// Whether the caller's connection is safe from eavesdropping.
    pub(crate) fn is_private(&self) -> bool {
        self.0.source.is_private()
    }

    fn current(&self) -> Guard<Arc<AccountState>> {
        match &self.0.grant {
            None => self.0.account.current.load(),
            Some(grant) => grant.current(&self.0.access),
        }
    }

    fn works(&self, current: &AccountState) -> bool {
        match self.0.proof {
            Proof::Secret(secret, _) => current.working.contains(&secret),
            _ => true,
        }
    }

    fn holds(&self, allows: impl FnOnce(&UserRow) -> bool) -> bool {
        let current = self.current();
        self.works(&current) && (current.is_admin || allows(&current.row))
    }

    /// Waits briefly for this node to catch up with the log. Boxed, so that this refusal path does not enlarge every call's future.
    #[inline(never)]
    fn caught_up(&self) -> BoxFuture<'_, Result<&Self, Problem>> {
        Box::pin(async move { self.0.access.catch_up_briefly().await.map(|()| self) })
    }

    async fn until_not(&self, holds: impl Fn() -> bool) {
        loop {
            let seen = self.revision();
            if !holds() {
                return;
            }
            self.changed(seen).await;
        }
    }

    fn verdict(&self, may: bool, right: Right, resource: Resource<'_>) -> Result<(), Problem> {
        if !may {
            return Err(self.refusal(right, resource));
        }
        if self.is_noted() {
            self.note_use(right, resource);
        }
        Ok(())
    }

    #[cold]
    fn refusal(&self, right: Right, resource: Resource<'_>) -> Problem {
        let Login { access, source, .. } = &*self.0;
        if !self.works(&self.current()) {
            return self.shut_out_now();
        }
        let wanted = wanted(right, resource);
        access.activity.refused(self.name(), source, wanted);
        match self.0.proof {
            Proof::Anonymous(_) => self.login_missing(Some(wanted)),
            Proof::Node(node) => Problem::only_for_itself(node.0),
            _ => Problem::not_allowed(self.name(), wanted),
        }
    }

    fn shut_out_now(&self) -> Problem {
        let (cause, problem) = match self.is_anonymous() {
            true => (
                match &self.0.source.certificate {
                    Some(Ok(_)) => "the certificate belongs to no user",
                    Some(Err((cause, _))) => cause.as_str(),
                    None => "no login",
                },
                self.login_missing(None),
            ),
            false => ("the login is over", Problem::login_over(self.name())),
        };
        let Login { access, source, .. } = &*self.0;
        access.activity.login_failed(self.name(), source, cause);
        problem
    }

    fn login_missing(&self, wanted: Option<RequiredRight<'_>>) -> Problem {
        Problem::login_missing(
            wanted,
            self.remark().as_deref(),
            self.0.source.always_logs_in(),
        )
    }

    /// Like [`Self::certificate_refusal`], for a call that is refused. May also signal `certificate_refused` to the connection.
    fn remark(&self) -> Option<String> {
        let source = &self.0.source;
        // Do not signal a connection that has logins: it may be a proxy that also carries the calls of logged-in users.
        if matches!(source.certificate, Some(Err(_))) && !self.is_let_in() && !source.has_logins() {
            source.certificate_refused.notify_one();
        }
        self.certificate_refusal()
    }
}

fn allows(row: &UserRow, right: Right, resource: Resource<'_>) -> bool {
    let resource = resource.in_full();
    row.may(right, resource.namespace, resource.name, resource.group)
}

fn wanted(right: Right, resource: Resource<'_>) -> RequiredRight<'_> {
    let resource = match right {
        Right::Admin => Resource::name("*", "*"),
        _ => resource.in_full(),
    };
    RequiredRight {
        right,
        namespace: resource.namespace,
        name: resource.name,
        group: resource.group,
    }
}

impl Drop for Login {
    fn drop(&mut self) {
        if let Proof::Secret(secret, _) = self.proof {
            self.access.activity.secret_closed(secret);
        }
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Caller({})", self.name())
    }
}
