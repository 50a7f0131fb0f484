//! What a client says when it logs in.

use ticketrail_broker::Credentials;

/// A login. Its `Debug` leaves the secret out.
#[derive(Clone, Default)]
pub struct Connect {
    /// The user's name; may be empty.
    pub user: String,
    /// The password, or a token.
    pub password: String,
    /// The id that only one connection may have; empty for none.
    pub client_id: String,
    /// Whether other connections may have that id after all.
    pub shares_client_id: bool,
    /// An id that stays the same when a client with `failover:` connects again.
    pub connection_id: String,
    /// Whether the client has `failover:`, so that its program does not notice the end of a connection.
    pub has_failover: bool,
    /// Whether it is connecting again. It then repeats its requests, and reads none of their answers.
    pub is_restored: bool,
    /// The client's program, in the form of a user agent.
    pub program: String,
}

impl Connect {
    /// Whether Java has made up this client id, for a connection that has none. Such an id is unique, and needs no lock.
    #[must_use]
    pub fn is_made_up(client_id: &str) -> bool {
        client_id.starts_with("ID:")
    }

    /// What it presents to the gate.
    #[must_use]
    pub fn credentials(&self) -> Credentials<'_> {
        match (&*self.user, &*self.password) {
            ("", "") => Credentials::None,
            (user, password) => Credentials::Password { user, password },
        }
    }
}

impl std::fmt::Debug for Connect {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Connect({})", self.connection_id)
    }
}
