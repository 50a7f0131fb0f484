//! The connection that a login comes from, on any protocol.

use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, OnceLock, Weak};
use std::time::Duration;

use ticketrail_core::UserId;
use ticketrail_proto::error::Problem;
use tokio::sync::Notify;

use super::directory::Account;
use super::grant::Grant;
use crate::runtime::lock;
use crate::usage::Usage;

/// The text shown as the address of a client on the node's admin socket.
const ADMIN_SOCKET: &str = "admin socket";
/// The retry delay for a connection that exceeds its user's limit.
const SLOT_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// A client connection; create one per connection. It counts towards `max_connections` of each user who logs in on it,
/// until it and all its `Caller`s are dropped.
pub struct Source {
    /// The client's address; `None` on the admin socket, and for the node itself.
    address: Option<SocketAddr>,
    is_private: bool,
    is_admin_socket: bool,
    is_on_this_machine: bool,
    /// The names in the client's certificate, or why it is not trusted: see [`Self::with_certificate`].
    pub(super) certificate: Option<Result<Vec<String>, (String, String)>>,
    pub(super) certificate_refused: Notify,
    tls_scheme: &'static str,
    protocol: Option<&'static str>,
    /// `Some` if the client's protocol always sends a name and a password: the names that stand for no login.
    anonymous_names: Option<Arc<[String]>>,
    program: OnceLock<String>,
    usage: Arc<Usage>,
    slots: Mutex<BTreeMap<UserId, ConnectionSlot>>,
    /// Those of its callers that have a JWT.
    pub(super) grants: Mutex<Vec<Weak<Grant>>>,
}

/// A guard that counts one connection towards a user's connection limit.
struct ConnectionSlot(Arc<Account>);

impl Source {
    /// A connection over the network. It is private if nobody else can read it: it has TLS, or is on loopback.
    #[must_use]
    pub fn network(address: SocketAddr, is_private: bool) -> Self {
        Self {
            address: Some(address),
            is_private,
            ..Self::own()
        }
    }

    /// A connection to the socket in the data folder. Whoever can open that is an administrator.
    #[must_use]
    pub fn admin_socket() -> Self {
        Self {
            is_admin_socket: true,
            ..Self::own()
        }
    }

    /// The source of calls that the node itself makes.
    pub(super) fn own() -> Self {
        Self {
            address: None,
            is_private: true,
            is_admin_socket: false,
            is_on_this_machine: false,
            certificate: None,
            certificate_refused: Notify::new(),
            tls_scheme: "https",
            protocol: None,
            anonymous_names: None,
            program: OnceLock::new(),
            usage: Arc::default(),
            slots: Mutex::default(),
            grants: Mutex::default(),
        }
    }

    /// Records the client's certificate: `Ok` with the names in it, or `Err` with why it is not trusted: the cause by which refusals
    /// are counted together, and the sentence for the client, which may have the current time.
    #[must_use]
    pub fn with_certificate(mut self, names: Result<Vec<String>, (String, String)>) -> Self {
        self.certificate = Some(names);
        self
    }

    /// Resolves once a call was refused because the client's certificate is untrusted, it has no other login, and `anonymous` has no rights.
    pub async fn refused_for_its_certificate(&self) {
        self.certificate_refused.notified().await;
    }

    /// Sets whether the connection comes from the node's own machine.
    #[must_use]
    pub fn on_this_machine(mut self, is_here: bool) -> Self {
        self.is_on_this_machine = is_here;
        self
    }

    /// Sets the URL scheme with which the client would use TLS, for the advice in errors.
    #[must_use]
    pub fn with_tls_scheme(mut self, scheme: &'static str) -> Self {
        self.tls_scheme = scheme;
        self
    }

    /// Sets the protocol that audit entries and refusals name. Those of the cluster's own API name none.
    #[must_use]
    pub fn with_protocol(mut self, protocol: Option<&'static str>) -> Self {
        self.protocol = protocol;
        self
    }

    /// For a protocol whose clients always send a name and a password: sets the names that count as no login while no user has them.
    #[must_use]
    pub fn with_anonymous_names(mut self, names: Option<Arc<[String]>>) -> Self {
        self.anonymous_names = names;
        self
    }

    /// Sets where the broker records what the connection publishes and gets.
    #[must_use]
    pub fn with_usage(mut self, usage: Arc<Usage>) -> Self {
        self.usage = usage;
        self
    }

    pub(crate) fn usage(&self) -> &Usage {
        &self.usage
    }

    /// The URL scheme with which the client would use TLS.
    #[must_use]
    pub fn tls_scheme(&self) -> &'static str {
        self.tls_scheme
    }

    /// Records the program name that the client reports. The first report counts.
    pub fn introduce(&self, program: &str) {
        self.program.get_or_init(|| program.to_owned());
    }

    /// Whether this connection came through the admin socket.
    #[must_use]
    pub fn is_admin_socket(&self) -> bool {
        self.is_admin_socket
    }

    pub(super) fn always_logs_in(&self) -> bool {
        self.anonymous_names.is_some()
    }

    pub(super) fn is_anonymous_name(&self, name: &str) -> bool {
        let names = self.anonymous_names.as_deref().unwrap_or_default();
        names.iter().any(|anonymous| anonymous == name)
    }

    /// Whether nobody else can read the connection.
    #[must_use]
    pub fn is_private(&self) -> bool {
        self.is_private
    }

    pub(super) fn is_on_this_machine(&self) -> bool {
        self.is_on_this_machine
    }

    pub(super) fn ip(&self) -> Option<IpAddr> {
        self.address.map(|address| address.ip())
    }

    pub(super) fn host(&self) -> String {
        self.ip()
            .map_or_else(|| self.address(), |ip| ip.to_string())
    }

    pub(super) fn address(&self) -> String {
        match self.address {
            Some(address) => address.to_string(),
            None if self.is_admin_socket => ADMIN_SOCKET.to_owned(),
            None => String::new(),
        }
    }

    pub(super) fn program(&self) -> &str {
        self.program.get().map_or("", String::as_str)
    }

    pub(super) fn protocol(&self) -> Option<&'static str> {
        self.protocol
    }

    /// Puts the protocol before a text for administrators, where shortening the text keeps it.
    pub(super) fn over_protocol(&self, text: String) -> String {
        match self.protocol {
            None => text,
            Some(protocol) if text.is_empty() => format!("over {protocol}"),
            Some(protocol) => format!("over {protocol}: {text}"),
        }
    }

    /// The address and the program of a client on the network.
    pub(crate) fn client(&self) -> Option<(SocketAddr, &str)> {
        Some((self.address?, self.program()))
    }

    pub(super) fn has_logins(&self) -> bool {
        lock(&self.slots).keys().any(|id| *id != UserId::ANONYMOUS)
    }

    pub(super) fn release_slot(&self, user: UserId) {
        lock(&self.slots).remove(&user);
    }

    /// Counts this connection as one of the user's, unless it is counted already.
    pub(super) fn take_slot(&self, account: &Arc<Account>) -> Result<(), Problem> {
        let (row, mut slots) = (account.row(), lock(&self.slots));
        if slots.contains_key(&row.id) {
            return Ok(());
        }
        let max = row.max_connections;
        let one_more = |open: u32| (max == 0 || open < max).then_some(open + 1);
        let counted = &account.connections;
        if (counted.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more)).is_err() {
            return Err(Problem::too_many_connections(&row.name, max).retry_after(SLOT_AGAIN_AFTER));
        }
        slots.insert(row.id, ConnectionSlot(Arc::clone(account)));
        Ok(())
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Source({})", self.address())
    }
}
